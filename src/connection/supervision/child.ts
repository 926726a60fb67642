// The supervised process's side of supervision: heartbeats, stored data, and exiting with the supervisor. In:
// application calls, the supervisor's responses. Out: messages on the IPC channel. Must not know: what the supervisor
// decides (recovery.ts).

import { CsError } from '../../base/cs-errors.js'
import { ClusterError, ConnectionLostError } from '../core/errors.js'
import { type Bytes, checkBoolean, checkFunction } from '../core/validation/arguments.js'
import { LENIENT } from '../core/validation/ignored-input.js'
import { checkOptions } from '../core/validation/options.js'
import {
  markedMessage,
  SUPERVISOR_VARIABLE,
  type SupervisedMessage,
  type SupervisedRequest,
  type SupervisedTerms,
  type SupervisorAnswer,
  storedData,
  supervisorAnswer,
} from './messages.js'

/** The options of `supervised`: how this process reports that it is healthy. */
export interface SupervisedOptions {
  /** If true, the application calls `alive` itself. Otherwise a timer sends heartbeats while the event loop runs. */
  readonly manual?: boolean
  /**
   * A health check that runs before each timer heartbeat. None is sent if it returns false, throws or is still running.
   */
  readonly check?: () => boolean | Promise<boolean>
}

/** A supervised process's interface to its supervisor. */
export interface Supervised {
  /** The instance number, which starts at 1 and increases with each restart. */
  readonly instance: number
  /** The data last stored by this process or an earlier instance; initially empty. */
  readonly data: Uint8Array
  /** Sends a heartbeat. The supervisor expects one in every interval. */
  alive(): void
  /** Resolves when the supervisor has the data, which then survives a restart of this process. */
  store(data: Bytes): Promise<void>
  /** Resolves when the process may exit on purpose. Before that, any exit is a failure, whatever the exit code. */
  finish(): Promise<void>
  /** Reports a permanent failure: the process is killed and not restarted. Never resolves. */
  failed(): Promise<never>
}

/** The number of heartbeats per interval. */
const SIGNS = 4
/** This module's own listeners on `process`: one for messages, and one for the supervisor's exit. */
const OWN_LISTENERS = 2
/** The grace period to use until the supervisor has sent its own value. */
const GRACE_MS = 5000
const MAX_TIMER_MS = 2 ** 31 - 1

let present: Promise<Supervised> | undefined

/** Remove the variable from the environment, so that child processes do not think that they are supervised. */
const supervisorPid = process.env[SUPERVISOR_VARIABLE]
delete process.env[SUPERVISOR_VARIABLE]

/** True if this process was started by `supervise`, and its supervisor is still connected. */
export function isSupervised(): boolean {
  return process.connected === true && supervisorPid === `${process.ppid}`
}

/** Throws if this process's supervisor exited before the connection was opened. */
export function checkSupervisor(): void {
  if (supervisorPid === undefined || process.send === undefined || isSupervised()) return
  throw new ConnectionLostError(`the supervisor of this program, process ${supervisorPid}, has exited`)
}

/**
 * Connects a script to the `supervise` call that started it, and resolves when it is being supervised. Further calls
 * return the same object.
 *
 * @throws If `supervise` did not start this process.
 * @example
 * ```ts
 * import { supervised } from 'corosync-ts'
 *
 * const me = await supervised()
 * await me.store('progress') // me.data of the next instance
 * await me.finish() // the process may now exit without a restart
 * ```
 */
export function supervised(options: SupervisedOptions = {}): Promise<Supervised> {
  present ??= begin(options).catch(error => {
    // Allow a retry, which may succeed with other options.
    present = undefined
    throw error
  })
  return present
}

async function begin(options: SupervisedOptions): Promise<Supervised> {
  checkOptions(options, { manual: checkBoolean, check: checkFunction }, 'supervised', LENIENT)
  const connection = await SupervisorConnection.open()
  await connection.watch(options)
  return {
    instance: connection.terms.instance,
    get data() {
      return connection.data.slice()
    },
    alive: () => connection.alive(),
    store: data => connection.store(data),
    finish: () => connection.release(),
    failed: () => connection.failed(),
  }
}

interface Asking {
  readonly resolve: (answer: SupervisorAnswer) => void
  readonly reject: (error: Error) => void
}

export class SupervisorConnection {
  readonly #waiting = new Map<number, Asking>()
  #last = 0
  #terms: SupervisedTerms | undefined
  #data: Uint8Array = new Uint8Array()
  #timer: NodeJS.Timeout | undefined
  /** The number of calls of `release`, which lets a pending `watch` detect that it was cancelled. */
  #releases = 0
  /** True while a heartbeat or its health check is in progress. */
  #isBusy = false
  /** Messages for the application that arrived before it added a listener. */
  #unheard: unknown[] = []

  static async open(): Promise<SupervisorConnection> {
    checkSupervisor()
    if (!isSupervised()) {
      throw new ClusterError(CsError.BAD_HANDLE, 'this program is not supervised: start it with supervise()')
    }
    const connection = new SupervisorConnection()
    process.on('message', message => connection.#received(message))
    process.on('disconnect', () => connection.#orphaned())
    for (const event of ['newListener', 'removeListener']) {
      process.on(event, () => queueMicrotask(() => connection.#listenersChanged()))
    }
    const { terms } = await connection.#request({ call: 'hello' })
    if (terms === undefined)
      throw new ClusterError(CsError.MESSAGE_ERROR, 'the supervisor runs an incompatible version')
    connection.#terms = terms
    connection.#data = terms.data
    return connection
  }

  get terms(): SupervisedTerms {
    return this.#terms!
  }

  get data(): Uint8Array {
    return this.#data
  }

  /** Resolves when the process is being watched, which may wait for quorum. */
  async watch({ manual = false, check }: SupervisedOptions): Promise<void> {
    const releases = this.#releases
    await this.#request({ call: 'watch' })
    const { intervalMs } = this.terms
    if (manual || intervalMs === 0 || releases !== this.#releases) return
    const isWell = check ?? (() => true)
    this.#timer = setInterval(() => this.#sign(isWell), Math.min(intervalMs / SIGNS, MAX_TIMER_MS))
    // The heartbeat timer must not keep an idle process alive.
    this.#timer.unref()
  }

  alive(): void {
    if (this.#isBusy) return
    this.#isBusy = true
    // Send one heartbeat at a time, so that they do not pile up if the supervisor stalls.
    this.#send({ call: 'alive' }, () => {
      this.#isBusy = false
    })
  }

  async store(data: unknown): Promise<void> {
    const copy = storedData('data', data)
    await this.#request({ call: 'store', data: copy })
    this.#data = copy
  }

  async warnBy(signal: NodeJS.Signals): Promise<void> {
    await this.#request({ call: 'warn', signal })
    this.#terms = { ...this.terms, warnSignal: signal }
  }

  async release(): Promise<void> {
    this.#releases++
    clearInterval(this.#timer)
    // Ignore errors: without a supervisor, an exit cannot count as a failure.
    await this.#request({ call: 'release' }).catch(() => {})
  }

  failed(): Promise<never> {
    clearInterval(this.#timer)
    process.channel?.ref()
    this.#send({ call: 'failed' })
    return new Promise(() => {})
  }

  async #sign(check: () => boolean | Promise<boolean>): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    let isWell = false
    try {
      isWell = await check()
    } catch {
      // A check that throws counts as failed.
    }
    this.#isBusy = false
    if (isWell) this.alive()
  }

  /** Sends a request, and keeps the process alive until the response. Rejects if the supervisor has exited. */
  #request(request: SupervisedRequest): Promise<SupervisorAnswer> {
    const id = ++this.#last
    process.channel?.ref()
    return new Promise((resolve, reject) => {
      if (!process.connected) throw supervisorLost()
      this.#waiting.set(id, { resolve, reject })
      this.#send({ ...request, id })
    })
  }

  #send(message: SupervisedMessage, sent: () => void = () => {}): void {
    // Without a supervisor this process is about to exit, so the message is dropped.
    if (process.connected) process.send?.(markedMessage(message), undefined, undefined, sent)
  }

  #received(message: unknown): void {
    const answer = supervisorAnswer(message)
    if (answer === undefined) {
      if (process.listenerCount('message') === 1) this.#unheard.push(message)
      return
    }
    this.#waiting.get(answer.id)?.resolve(answer)
    this.#waiting.delete(answer.id)
    this.#hold()
  }

  /** Replays early messages once the application listens, as Node.js would without this module's listener. */
  #listenersChanged(): void {
    this.#hold()
    if (process.listenerCount('message') === 1) return
    for (const message of this.#unheard.splice(0)) process.emit('message', message, undefined)
  }

  /** Keeps the process alive while it awaits a response, or while the application has its own channel listeners. */
  #hold(): void {
    const listeners = process.listenerCount('message') + process.listenerCount('disconnect')
    if (this.#waiting.size > 0 || listeners > OWN_LISTENERS) process.channel?.ref()
    else process.channel?.unref()
  }

  /** Terminates this process after its supervisor has exited, because nothing else would stop or restart it. */
  #orphaned(): void {
    for (const { reject } of this.#waiting.values()) reject(supervisorLost())
    this.#waiting.clear()
    const { warnSignal, graceMs } = this.#terms ?? { warnSignal: 'SIGTERM', graceMs: GRACE_MS }
    process.kill(process.pid, warnSignal)
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), Math.min(graceMs, MAX_TIMER_MS)).unref()
  }
}

function supervisorLost(): Error {
  return new ConnectionLostError('the supervisor of this program has exited')
}
