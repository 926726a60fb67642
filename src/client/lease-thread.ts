// The one thread that renews the leases of all clients of a process while its event loop is blocked, as the main thread
// sees it. In: each client's sessions. Out: orders and a pulse for the thread, and its reports for each client. It
// starts the thread on demand, and again after a failure. Must not know how a thread is created.

import type { Timer, Timers } from '../connection/core/timers.js'
import {
  newSharedTime,
  PULSE_MS,
  type RenewalOrder,
  type RenewalReport,
  type SharedTime,
  type ThreadOrder,
  type ThreadReport,
  writeSharedTime,
} from './shared-leases.js'

/** The thread outlasts the last client, so that a process that connects for each task starts it only once. */
const IDLE_MS = 10_000
/** The interval between starts that no request has asked for, in case the thread keeps failing. */
const RESTART_MS = 5000
/** Counted in pulses, so that a blocked event loop is not mistaken for a thread that hangs. */
const START_MS = 30_000

export interface ThreadPort {
  postMessage(order: ThreadOrder): void
  terminate(): void
}

/** Starts a thread that runs `serveRenewals`. It may throw, and may call `ended` more than once. */
export type StartThread = (reported: (report: ThreadReport) => void, ended: (cause: Error) => void) => ThreadPort

export interface RenewedClient {
  order(): Omit<RenewalOrder, 'pulseAt'>
  reported(report: RenewalReport): void
}

interface Run {
  readonly port: ThreadPort
  readonly pulseAt: SharedTime
  /** Undefined once the thread is ready. */
  start: { readonly promise: Promise<void>; settle(error?: Error): void; ms: number } | undefined
}

export class LeaseThread {
  readonly #timers: Timers
  readonly #startThread: StartThread
  readonly #ids = new Map<RenewedClient, number>()
  readonly #clients = new Map<number, RenewedClient>()
  #lastId = 0
  #run: Run | undefined
  #restartedAt = Number.NEGATIVE_INFINITY
  #usedAt = 0
  #timer: Timer | undefined

  constructor(timers: Timers, startThread: StartThread) {
    this.#timers = timers
    this.#startThread = startThread
  }

  /** Serves the client until `remove`. Undefined if the thread is ready. Otherwise it settles with its start. */
  serve(client: RenewedClient): Promise<void> | undefined {
    if (!this.#ids.has(client)) {
      this.#ids.set(client, ++this.#lastId)
      this.#clients.set(this.#lastId, client)
      // The thread reads the clock of the main thread from the pulse.
      this.#pulse()
      this.update(client)
    }
    return this.#run === undefined ? this.#start() : this.#run.start?.promise
  }

  /** Sends the client's current order, if the thread serves it. */
  update(client: RenewedClient): void {
    const id = this.#ids.get(client)
    if (id !== undefined) this.#run?.port.postMessage({ id, order: { ...client.order(), pulseAt: this.#run.pulseAt } })
  }

  remove(client: RenewedClient): void {
    const id = this.#ids.get(client)
    if (id === undefined) return
    this.#ids.delete(client)
    this.#clients.delete(id)
    this.#usedAt = this.#timers.now()
    this.#run?.port.postMessage({ id, order: undefined })
  }

  async #start(): Promise<void> {
    const pulseAt = newSharedTime(this.#timers.now())
    const port = this.#startThread(
      report => this.#run === run && this.#reported(run, report),
      cause => this.#run === run && this.#failed(run, cause),
    )
    let settle: (error?: Error) => void = () => {}
    const promise = new Promise<void>((resolve, reject) => {
      settle = error => (error === undefined ? resolve() : reject(error))
    })
    const run: Run = { port, pulseAt, start: { promise, settle, ms: 0 } }
    this.#run = run
    for (const client of this.#ids.keys()) this.update(client)
    return promise
  }

  #reported(run: Run, report: ThreadReport): void {
    if (report === 'ready') {
      run.start?.settle()
      run.start = undefined
    } else this.#clients.get(report.id)?.reported(report)
  }

  #failed(run: Run, cause: Error): void {
    this.#end(run, cause)
    if (run.start !== undefined) return
    this.#restartIfDue()
    const message = `The thread that renews leases while the event loop is blocked has failed, and restarts: ${cause.message}.`
    for (const client of [...this.#ids.keys()]) client.reported({ kind: 'warning', message })
  }

  #end({ port, start }: Run, cause: Error): void {
    this.#run = undefined
    port.terminate()
    start?.settle(cause)
  }

  /** A failure is reported by the next request for a lock, which tries again. */
  #restartIfDue(): void {
    const now = this.#timers.now()
    if (this.#ids.size === 0 || now < this.#restartedAt + RESTART_MS) return
    this.#restartedAt = now
    this.#start().catch(() => {})
  }

  #pulse(): void {
    if (this.#run !== undefined) writeSharedTime(this.#run.pulseAt, this.#timers.now())
    this.#timer?.cancel()
    this.#timer = this.#timers.after(PULSE_MS, () => this.#tick()).unref()
  }

  #tick(): void {
    const run = this.#run
    if (this.#ids.size === 0 && this.#timers.now() >= this.#usedAt + IDLE_MS) {
      if (run !== undefined) this.#end(run, new Error('no client needs it'))
      return
    }
    this.#pulse()
    if (run === undefined) this.#restartIfDue()
    else if (run.start !== undefined) {
      run.start.ms += PULSE_MS
      if (run.start.ms >= START_MS) this.#end(run, new Error(`it was not ready after ${START_MS} ms`))
    }
  }
}
