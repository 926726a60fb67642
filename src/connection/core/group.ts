// A process's membership in a closed process group. It sends messages, and delivers messages and membership changes in
// total order, through an async iterator or a callback. Unread events wait in the connection to the node; if there are
// too many, the node ends the membership.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { Fifo } from '../../base/fifo.js'
import { JOIN_SAFELY, JOIN_SAFETY_FLAGS } from '../../base/wire/cpg-safety-ipc.js'
import { textBytes } from '../../base/wire/text.js'
import {
  CPG_DELIVER_INITIAL_TOTEM_CONF,
  CPG_MAX_NAME_LENGTH,
  CPG_MEMBERS_MAX,
} from '../../engine/services/cpg/types.js'
import { MAX_GROUP_MESSAGE_BYTES } from './assembly.js'
import { invokeCallback, reportUncaught } from './callbacks.js'
import type { EngineConnection } from './engine-connection.js'
import {
  ClosedError,
  ClusterError,
  callError,
  DeliveryUnknownError,
  NotJoinedError,
  QueueFullError,
  SlowConsumerError,
  serviceError,
} from './errors.js'
import type { GroupEvent, Member, MembershipEvent, RingEvent, SafeGroupEvent } from './events.js'
import type { ConnectionEnd, MemberConnection } from './member-connection.js'
import type { SendAnswer } from './open-sends.js'
import { TimeSlices } from './time-slices.js'
import { argumentBytes, type Bytes, checkBoolean, checkFunction, checkText, checkWord } from './validation/arguments.js'
import type { Strictness } from './validation/ignored-input.js'
import { checkOptions } from './validation/options.js'

interface EventOptions<Event> {
  /** Called with every event, in order, after `join` has resolved. The group then has no iterator. */
  readonly onEvent?: (event: Event) => void
  /** Used with `onEvent`. Called when the membership ends, with an error unless `leave` or `close` ended it. */
  readonly onEnd?: (error: Error | undefined) => void
  /**
   * Called when this process missed a large message from `from`, because its node lacks the first fragments. The
   * call takes the place of the message in the order of events. The default is a process warning.
   */
  readonly onMissed?: (from: Member) => void
}

/** The options of `cluster.cpg.join()` with agreed delivery, which is the default. */
export interface JoinOptions extends EventOptions<GroupEvent> {
  /** Events are delivered as soon as their position in the order is known. */
  readonly delivery?: 'agreed'
}

/** The options of `cluster.cpg.join()` with safe delivery. */
export interface SafeJoinOptions extends EventOptions<SafeGroupEvent> {
  /** Events are delivered when every node of the ring has them. C corosync does not support this. */
  readonly delivery: 'safe'
}

/** The options of `send` of a `Group`. */
export interface SendOptions {
  /** `send` resolves when every node of the ring has the message. C corosync does not support this. */
  readonly safe?: boolean
}

const JOIN_CHECKS = { onEvent: checkFunction, onEnd: checkFunction, onMissed: checkFunction, delivery: checkDelivery }
const SEND_CHECKS = { safe: checkBoolean }

/** An internal join option that only replicas use. It sets JOIN_EARLY_RECEIPTS and JOIN_DIRECT_RECEIPTS. */
export const EARLY_RECEIPTS: unique symbol = Symbol('early receipts')

/** An internal join option: the membership ends with the daemon, even with `reconnect`. Replicas cannot have a gap. */
export const NO_REJOIN: unique symbol = Symbol('no rejoin')

/** An internal join option: the TimeSlices in which the callbacks run. */
export const TIME_SLICES: unique symbol = Symbol('time slices')

const SAFE_LIMIT = 'this daemon (C corosync or an older corosync-ts) does not support safe delivery'
const MEMBERS_LIMIT = `the group has ${CPG_MEMBERS_MAX} members, its limit while a node of C corosync is in the ring`

/** By default, a group yields to the event loop after a number of callbacks, however long they take. */
const UNTIMED = { now: (): number => 0 }

/**
 * This process's membership in a closed process group (CPG), from `cluster.cpg.join()`. Iterate over it to receive
 * messages and membership changes. Members that stay connected receive them in the same order.
 *
 * If unread events exceed `maxQueuedBytes`, the process is removed from the group, and the loop throws
 * `SlowConsumerError`.
 */
export class Group<Event extends SafeGroupEvent = GroupEvent> implements AsyncIterable<Event> {
  /** The name of the group. */
  readonly name: string
  readonly #nameBytes: Uint8Array
  readonly #engine: EngineConnection
  readonly #strictness: Strictness
  readonly #options: EventOptions<SafeGroupEvent>
  readonly #isSafe: boolean
  readonly #hasEarlyReceipts: boolean
  readonly #slices: TimeSlices
  readonly #member: MemberConnection
  readonly #onFinish: () => void
  /** Events that arrived while joining, not yet delivered. */
  readonly #early = new Fifo<SafeGroupEvent>()
  /** A ring event that preceded the first membership event, and may be repeated right after it. */
  #earlyRing: RingEvent | undefined
  #state: 'joining' | 'joined' | 'leaving' | 'ended' = 'joining'
  #members: readonly Member[] = []
  /** Why the membership ended, unless the application ended it. */
  #endError: Error | undefined
  /** The engine has stopped or the membership was abandoned: no more events will arrive. */
  #cut = false
  #iterating = false
  #scheduled = false
  /** The number of safe sends that are waiting for confirmation from all nodes. */
  #safeSends = 0
  /** True if the application has called `leave`. */
  #left = false
  /** Wakes the iterator, or a pending `join` or `leave`. */
  #wake: (() => void)[] = []

  /** Created by `cluster.cpg.join`. `onFinish` is called when no more events will be delivered. */
  constructor(
    engine: EngineConnection,
    name: string,
    options: JoinOptions | SafeJoinOptions,
    strictness: Strictness,
    onFinish: () => void,
  ) {
    checkText('name', name)
    checkOptions(options, JOIN_CHECKS, 'cpg.join', strictness)
    this.#strictness = strictness
    this.name = name
    this.#nameBytes = textBytes(name)
    if (this.#nameBytes.length > CPG_MAX_NAME_LENGTH) {
      const limit = `a group name may have at most ${CPG_MAX_NAME_LENGTH} bytes, not ${this.#nameBytes.length}`
      throw callError(CsError.NAME_TOO_LONG, `joining '${name}'`, limit)
    }
    this.#engine = engine
    // The cast is safe: agreed delivery produces only the events of its type.
    this.#options = options as EventOptions<SafeGroupEvent>
    this.#isSafe = options.delivery === 'safe'
    this.#hasEarlyReceipts = options.delivery === 'safe' && EARLY_RECEIPTS in options
    this.#slices = TIME_SLICES in options ? (options[TIME_SLICES] as TimeSlices) : new TimeSlices(UNTIMED)
    this.#onFinish = onFinish
    this.#member = engine.open(() => this.service(), !(NO_REJOIN in options))
  }

  /** All members of the group, as of the last event that was read. */
  get members(): readonly Member[] {
    return this.#members
  }

  /** This process as a member of the group. */
  get self(): Member {
    return { nodeId: this.#engine.nodeId, pid: process.pid }
  }

  // Figures: MAX_GROUP_MESSAGE_BYTES
  /**
   * Sends a message of up to 256 MiB to every member, including this one. Resolves when the ring or the daemon has
   * accepted it, and waits while the ring is busy. Do not change the bytes before it resolves.
   *
   * Members that stay connected receive messages in one total order, at most once. The last messages before a partition
   * may reach one side only. With `safe`, the call resolves when every node of the ring has the message.
   *
   * @throws `NotJoinedError` after `leave`, and `ClosedError` after `close` of the cluster.
   * @throws `QueueFullError` if too many messages are waiting.
   * @throws `DeliveryUnknownError` with `safe`, if a node drops out first, or joins while a long message is being sent.
   * @example
   * ```ts
   * const group = await cluster.cpg.join('orders')
   * await group.send(JSON.stringify({ item: 'nail', count: 100 }))
   * ```
   */
  async send(data: Bytes, options?: SendOptions): Promise<void> {
    const bytes = argumentBytes('data', data)
    if (options !== undefined) checkOptions(options, SEND_CHECKS, 'group.send', this.#strictness)
    if (this.#state !== 'joined') throw this.#endError ?? this.#notJoined()
    if (bytes.length > MAX_GROUP_MESSAGE_BYTES) {
      const limit = `a message may have at most ${MAX_GROUP_MESSAGE_BYTES} bytes, not ${bytes.length}`
      throw callError(CsError.TOO_BIG, `sending to '${this.name}'`, limit)
    }
    const code = options?.safe === true ? await this.#sendSafely(bytes) : await this.#member.mcast(bytes)
    if (code !== CsError.OK) throw this.#failure(code, 'sending to')
  }

  async #sendSafely(bytes: Uint8Array): Promise<CsErrorCode> {
    this.#safeSends++
    let answer: SendAnswer
    try {
      answer = await this.#member.mcastSafely(bytes)
    } finally {
      this.#safeSends--
      this.#changed()
    }
    if (typeof answer !== 'number') throw new DeliveryUnknownError(answer)
    if (answer === CsError.NOT_SUPPORTED) throw callError(answer, `sending to '${this.name}'`, SAFE_LIMIT)
    return answer
  }

  /**
   * Leaves the group, once messages sent with `safe` are acknowledged. Resolves when the leave is delivered. An
   * iterator or callback still receives the earlier events, and the leave event as the last one.
   */
  async leave(): Promise<void> {
    if (this.#state === 'joined') {
      this.#state = 'leaving'
      this.#left = true
      while (this.#safeSends > 0) await this.#change()
      const code = await this.#member.leave(this.#nameBytes, process.pid)
      if (code !== CsError.OK) throw this.#failure(code, 'leaving')
    }
    while (!this.released) await this.#change()
    if (!this.#iterating && this.#options.onEvent === undefined) this.#finish(undefined)
  }

  /** Yields the events in order. Only one iterator may be active; leaving the loop does not leave the group. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Event, void, undefined> {
    if (this.#iterating || this.#options.onEvent !== undefined) {
      throw new ClusterError(CsError.BUSY, `the events of the group '${this.name}' are already being read`)
    }
    this.#iterating = true
    try {
      for (;;) {
        const event = this.#take()
        if (event !== undefined) yield event as Event
        else if (this.#state !== 'ended') await this.#change()
        else if (this.#endError !== undefined) throw this.#endError
        else return
      }
    } finally {
      this.#iterating = false
    }
  }

  /**
   * Sends a message, and resolves when it is accepted or has failed. See `MemberConnection.mcast` for the arguments.
   * @internal
   */
  async post(bytes: Uint8Array, isQuiet: boolean, placed?: () => void): Promise<void> {
    if (this.#state === 'joined') await this.#member.mcast(bytes, isQuiet, placed)
  }

  /**
   * Wakes the node once for all messages that are posted during `act`.
   * @internal
   */
  together(act: () => void): void {
    if (this.#member.together === undefined) act()
    else this.#member.together(act)
  }

  /**
   * True while events wait for a time slice.
   * @internal
   */
  get hasBacklog(): boolean {
    return this.#scheduled
  }

  /**
   * True if the node has accepted JOIN_DIRECT_RECEIPTS.
   * @internal
   */
  get hasDirectReceipts(): boolean {
    return this.#hasEarlyReceipts && this.#member.hasDirectReceipts === true
  }

  /**
   * See `MemberConnection.deferReceipts`. Call it only from `onEvent`.
   * @internal
   */
  deferReceipts(count: number): void {
    if (this.#state !== 'ended') this.#member.deferReceipts?.(count)
  }

  // The methods below are for the cluster handle that created the group.

  /**
   * True when the process can join the same group again.
   * @internal
   */
  get released(): boolean {
    return this.#state === 'ended' || this.#cut || this.#member.ended
  }

  /**
   * True when no more events will be delivered.
   * @internal
   */
  get finished(): boolean {
    return this.#state === 'ended'
  }

  /**
   * Joins, and resolves when the join is delivered.
   * @internal
   */
  async start(): Promise<void> {
    const safety = this.#hasEarlyReceipts ? JOIN_SAFETY_FLAGS : this.#isSafe ? JOIN_SAFELY : 0
    const flags = CPG_DELIVER_INITIAL_TOTEM_CONF | safety
    const code = await this.#member.join(this.#nameBytes, process.pid, flags)
    if (code !== CsError.OK) {
      const isFull = code === CsError.NO_RESOURCES && this.#endError === undefined && !this.#member.ended
      const limit = isFull ? MEMBERS_LIMIT : this.#isSafe && code === CsError.NOT_SUPPORTED ? SAFE_LIMIT : undefined
      const failure =
        limit === undefined ? this.#failure(code, 'joining') : callError(code, `joining '${this.name}'`, limit)
      this.#finish(failure)
      throw failure
    }
    // The initial ring event is sent after the next membership change of any group, so it may arrive before this
    // group's first membership event.
    let ring: RingEvent | undefined
    while (this.#state === 'joining') {
      const event = this.#read()
      if (event === undefined) {
        // Reading may have closed the membership.
        if (this.#state === 'joining') await this.#change()
      } else if (event.type === 'ring') ring = event
      else if (event.type === 'uncertain') ring = undefined
      else if (event.type === 'membership') {
        this.#state = 'joined'
        this.#members = event.members
        this.#early.push(event)
        if (ring !== undefined) this.#early.push(ring)
        this.#earlyRing = ring
      }
    }
    if (this.#state === 'ended') throw this.#endError ?? new ClosedError(`the group '${this.name}'`)
    this.service()
  }

  /**
   * Handles completed requests and new events.
   * @internal
   */
  service(): void {
    if (this.#state === 'ended') return
    this.#member.service()
    // The node has closed the membership, so queued messages will not be sent. The last event has the reason.
    if (this.#member.ended && (!this.#left || this.#safeSends > 0)) this.#member.refuse(CsError.NO_RESOURCES)
    const { onEvent } = this.#options
    if (onEvent !== undefined && this.#state !== 'joining') {
      this.#scheduled ||= this.#slices.run(() => this.#callOnce(onEvent))
    }
    this.#changed()
  }

  /**
   * The engine has stopped. Events that have arrived can still be read.
   * @internal
   */
  cut(error: Error): void {
    if (this.#state === 'ended') return
    this.#endError ??= error
    this.#cut = true
    this.service()
    this.#member.refuse(CsError.LIBRARY)
    if (this.#state === 'joining') this.#finish(error)
  }

  /**
   * The daemon has exited, and the cluster handle waits for the next one.
   * @internal
   */
  interrupt(error: Error): void {
    if (!this.#member.rejoins) this.cut(error)
  }

  /**
   * The application has closed the cluster.
   * @internal
   */
  close(): void {
    this.#finish(undefined)
  }

  /** Returns false if there was no event. */
  #callOnce(onEvent: (event: SafeGroupEvent) => void): boolean {
    let event: SafeGroupEvent | undefined
    try {
      event = this.#take()
      if (event !== undefined) onEvent(event)
    } catch (error) {
      reportUncaught(error)
    }
    if (event === undefined) this.#scheduled = false
    return event !== undefined
  }

  #take(): SafeGroupEvent | undefined {
    if (this.#state === 'ended') return undefined
    const event = this.#early.shift() ?? this.#read()
    if (event?.type === 'membership') this.#apply(event)
    else if (event === undefined && this.#cut) this.#finish(this.#endError)
    return event
  }

  #apply(event: MembershipEvent): void {
    this.#members = event.members
    const { nodeId, pid } = this.self
    const own = event.left.find(member => member.nodeId === nodeId && member.pid === pid)
    if (own === undefined || (own.reason === 'nodedown' && this.#member.rejoins)) return
    // A live process sees its own `procdown` only if it was expelled from a full group when a C node joined.
    const isExpelled = own.reason === 'procdown' && !this.#left
    this.#finish(
      isExpelled ? callError(CsError.NO_RESOURCES, `membership of '${this.name}'`, MEMBERS_LIMIT) : undefined,
    )
  }

  /** Reads the next event from the connection, and skips a duplicate of the first ring event. */
  #read(): SafeGroupEvent | undefined {
    const event = this.#next()
    const early = this.#earlyRing
    if (early !== undefined && event !== undefined) {
      this.#earlyRing = undefined
      if (event.type === 'ring' && event.ring.seq === early.ring.seq && event.ring.nodeId === early.ring.nodeId) {
        return this.#read()
      }
    }
    if (event?.type !== 'end') return event
    this.#finish(event.reason === 'slow' ? new SlowConsumerError(this.name) : event.reason)
    return undefined
  }

  #next(): SafeGroupEvent | ConnectionEnd | undefined {
    for (;;) {
      const event = this.#member.next()
      if (event?.type !== 'missed') return event
      const { nodeId, pid } = event.from
      if (this.#options.onMissed !== undefined) invokeCallback(() => this.#options.onMissed?.(event.from))
      else process.emitWarning(`Missed a fragmented group message from process ${pid} on node ${nodeId}.`)
    }
  }

  #finish(error: Error | undefined): void {
    if (this.#state === 'ended') return
    const joined = this.#state !== 'joining'
    this.#state = 'ended'
    this.#endError = error
    this.#member.close(CsError.BAD_HANDLE)
    this.#onFinish()
    this.#changed()
    const { onEnd } = this.#options
    // Deferred until the current event has been delivered.
    if (onEnd !== undefined && joined) queueMicrotask(() => onEnd(error))
  }

  #notJoined(): Error {
    return this.#left ? new NotJoinedError(this.name) : new ClosedError(`the group '${this.name}'`)
  }

  #failure(code: CsErrorCode, what: string): Error {
    const ended = this.#endError ?? this.#member.lostBy
    if (ended !== undefined) return ended
    if (code === CsError.BAD_HANDLE) return this.#notJoined()
    if (code === CsError.QUEUE_FULL) return new QueueFullError()
    return serviceError(code, what, this.name)
  }

  #change(): Promise<void> {
    return new Promise(resolve => this.#wake.push(resolve))
  }

  #changed(): void {
    if (this.#wake.length === 0) return
    const waiting = this.#wake
    this.#wake = []
    for (const resolve of waiting) resolve()
  }
}

function checkDelivery(name: string, value: unknown): void {
  checkWord(name, value, ['agreed', 'safe'])
}
