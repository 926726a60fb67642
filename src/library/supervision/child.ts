// The side of the supervised process: life signs, stored data, the end with the supervisor. In: calls of the program,
// answers of the supervisor. Out: messages on the channel to the supervisor. Must not know: what the supervisor decides
// (recovery.ts).

import { CsError } from '../../base/cs-errors.js'
import { type Bytes, checkBoolean, checkFunction } from '../core/arguments.js'
import { ClusterError, ConnectionLostError } from '../core/errors.js'
import { LENIENT } from '../core/ignored-input.js'
import { checkOptions } from '../core/options.js'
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

export interface SupervisedOptions {
  /** The program calls `alive` itself. Otherwise a timer does, as long as the event loop runs. */
  readonly manual?: boolean
  /** Asked before each life sign of the timer. No sign is sent if it gives false, throws or takes long. */
  readonly check?: () => boolean | Promise<boolean>
}

/** What a supervised program knows of its supervision. */
export interface Supervised {
  /** From 1; each restart adds one. */
  readonly instance: number
  /** What this process or an earlier one has stored last; empty at first. */
  readonly data: Uint8Array
  /** A life sign. The supervisor expects one in every interval. */
  alive(): void
  /** Resolves when the supervisor has the data, which then survive this process. */
  store(data: Bytes): Promise<void>
  /** Resolves when the program may end on purpose. Before that, any end is a failure, whatever the exit code. */
  finish(): Promise<void>
  /** The process is killed and no other one is started. Does not return. */
  failed(): Promise<never>
}

/** Life signs per interval. */
const SIGNS = 4
/** For messages and for the end of the supervisor. */
const OWN_LISTENERS = 2
/** Until the supervisor has told its own. */
const GRACE_MS = 5000
const MAX_TIMER_MS = 2 ** 31 - 1

let present: Promise<Supervised> | undefined

/** Taken out of the environment: programs that this one starts would take it for theirs. */
const supervisorPid = process.env[SUPERVISOR_VARIABLE]
delete process.env[SUPERVISOR_VARIABLE]

/** Whether this process was started by `supervise`, and its supervisor is there. */
export function isSupervised(): boolean {
  return process.connected === true && supervisorPid === `${process.ppid}`
}

/** Throws in a process whose supervisor has ended before the two had met. */
export function checkSupervisor(): void {
  if (supervisorPid === undefined || process.send === undefined || isSupervised()) return
  throw new ConnectionLostError(`the supervisor of this program, process ${supervisorPid}, has ended`)
}

/**
 * Resolves when this process is watched. Further calls give the same object. Rejects if `supervise` has not started
 * this program.
 */
export function supervised(options: SupervisedOptions = {}): Promise<Supervised> {
  present ??= begin(options).catch(error => {
    // With other options it may succeed.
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
  /** How often the program has ended the watch. */
  #releases = 0
  /** A life sign or its check is under way. */
  #isBusy = false
  /** Messages for the program, which does not listen yet. */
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
    if (terms === undefined) throw new ClusterError(CsError.MESSAGE_ERROR, 'the supervisor has another version')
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

  /** Resolves when the process is watched, which may take until there is quorum. */
  async watch({ manual = false, check }: SupervisedOptions): Promise<void> {
    const releases = this.#releases
    await this.#request({ call: 'watch' })
    const { intervalMs } = this.terms
    if (manual || intervalMs === 0 || releases !== this.#releases) return
    const isWell = check ?? (() => true)
    this.#timer = setInterval(() => this.#sign(isWell), Math.min(intervalMs / SIGNS, MAX_TIMER_MS))
    // A program that has nothing left to do ends as it would alone.
    this.#timer.unref()
  }

  alive(): void {
    if (this.#isBusy) return
    this.#isBusy = true
    // One at a time: a supervisor that stands still would let them pile up here.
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
    // Without a supervisor, nobody takes the end for a failure.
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
      // As if it had said no.
    }
    this.#isBusy = false
    if (isWell) this.alive()
  }

  /** The program does not end while it waits for an answer. Rejects when the supervisor has ended. */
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
    // Without a supervisor this process is about to end.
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

  /** As Node.js does where nobody else listens: early messages wait for the program. */
  #listenersChanged(): void {
    this.#hold()
    if (process.listenerCount('message') === 1) return
    for (const message of this.#unheard.splice(0)) process.emit('message', message, undefined)
  }

  /** The program goes on while it waits for an answer, or listens to its supervisor by itself. */
  #hold(): void {
    const listeners = process.listenerCount('message') + process.listenerCount('disconnect')
    if (this.#waiting.size > 0 || listeners > OWN_LISTENERS) process.channel?.ref()
    else process.channel?.unref()
  }

  /** Nobody would end this process, or start another one, so it does not outlive its supervisor. */
  #orphaned(): void {
    for (const { reject } of this.#waiting.values()) reject(supervisorLost())
    this.#waiting.clear()
    const { warnSignal, graceMs } = this.#terms ?? { warnSignal: 'SIGTERM', graceMs: GRACE_MS }
    process.kill(process.pid, warnSignal)
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), Math.min(graceMs, MAX_TIMER_MS)).unref()
  }
}

function supervisorLost(): Error {
  return new ConnectionLostError('the supervisor of this program has ended')
}
