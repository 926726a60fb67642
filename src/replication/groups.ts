// The two process groups of a replica. One carries its messages; the other only shows which members are replicas.
// Messages are taken from the algorithm as fast as the ring accepts them, and events are passed to it.

import { CsError } from '../base/cs-errors.js'
import { releaseBytes } from '../base/spare-bytes.js'
import { invokeCallback, invokeSoon } from '../connection/core/callbacks.js'
import { FeatureKey } from '../connection/core/context.js'
import { ClusterError, SlowConsumerError } from '../connection/core/errors.js'
import type { MessageEvent, SafeGroupEvent } from '../connection/core/events.js'
import { EARLY_RECEIPTS, type Group, NO_REJOIN, type SafeJoinOptions, TIME_SLICES } from '../connection/core/group.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { TimeSlices } from '../connection/core/time-slices.js'
import type { Timer } from '../connection/core/timers.js'
import { isStateChunk } from './consensus/messages.js'
import type { ReplicationAlgorithm } from './machine/types.js'
import { ReplicaPresence } from './presence.js'

/** Maximum number of messages, and of bytes, that are sent before the ring accepts the first one. */
const SEND_WINDOW = 64
const SEND_WINDOW_BYTES = 1 << 20
/** Long enough for the elections of other groups, and well below the time after which a replica is excluded. */
export const ELECTION_DELAY_MS = 200
const EVENT_SLICES = new FeatureKey<TimeSlices>()

/** The part of `ReplicaDriver` to which the groups pass their events. */
export interface Algorithms {
  readonly algorithm: ReplicationAlgorithm<unknown>
  readonly survivesOverflow: boolean
  readonly delaysElection: boolean
  ringChanged(ringSeq: number, nodes: readonly number[]): void
}

export class ReplicaGroups {
  /** Shows which processes are replicas. A process that has joined only the message group is not one. */
  readonly presence: ReplicaPresence
  /** Runs the events of the message groups of all replicas. Those of the presence groups do not wait for it. */
  readonly #eventSlices: TimeSlices
  /** The chunks of a state are encoded as they are taken, so a whole window can take long. */
  readonly #sendSlices: TimeSlices
  readonly #name: string
  readonly #cluster: ClusterHandle
  readonly #algorithms: Algorithms
  readonly #onEnd: (error: Error | undefined) => void
  #messages: Group<SafeGroupEvent> | undefined
  #lostBy: Error | undefined
  #rejoining: Promise<void> | undefined
  #unacceptedMessages = 0
  #unacceptedBytes = 0
  /** Without safe delivery, the algorithm retains messages until they are confirmed. */
  #isSafe = false
  #pumping = false
  #awaitsSlice = false
  #deferred: (() => void) | undefined
  /** Nothing is sent while this timer runs. To the algorithm, that is the same as a full send window. */
  #delay: Timer | undefined

  constructor(cluster: ClusterHandle, name: string, algorithms: Algorithms, onEnd: (error: Error | undefined) => void) {
    this.#cluster = cluster
    this.#name = name
    this.#algorithms = algorithms
    this.#onEnd = onEnd
    this.#sendSlices = new TimeSlices(cluster.context.timers)
    this.#eventSlices = cluster.context.feature(EVENT_SLICES, () => new TimeSlices(cluster.context.timers))
    this.presence = new ReplicaPresence(cluster, name, error => this.#presenceLost(error))
  }

  /** True while events of this replica's message group wait for a time slice. */
  get hasBacklog(): boolean {
    return this.#messages?.hasBacklog === true
  }

  /** The majority algorithm needs safe delivery. A C daemon lacks it, so the replicas then confirm by message. */
  async join(): Promise<void> {
    const { algorithm } = this.#algorithms
    if (algorithm.confirmByMessage === undefined) return this.#join('agreed')
    try {
      await this.#join('safe')
    } catch (error) {
      if (!(error instanceof ClusterError) || error.number !== CsError.NOT_SUPPORTED) throw error
      algorithm.confirmByMessage()
      await this.#join('agreed')
    }
  }

  async #join(delivery: 'agreed' | 'safe'): Promise<void> {
    const { cpg } = this.#cluster
    this.#isSafe = delivery === 'safe'
    // Join the presence group first, so that other replicas recognize this process when it joins the message group.
    await this.presence.join()
    const onEnd = (error: Error | undefined): void => this.#ended(delivery, error)
    // The cast is safe: agreed delivery produces a subset of the events.
    const options = {
      delivery,
      [EARLY_RECEIPTS]: true,
      [NO_REJOIN]: true,
      [TIME_SLICES]: this.#eventSlices,
      onEvent: this.#onEvent,
      onEnd,
    } as SafeJoinOptions
    this.#messages = await cpg.join(this.#name, options)
    if (this.#messages.hasDirectReceipts) this.#algorithms.algorithm.useDirectReceipts?.()
    this.wake()
  }

  readonly #onEvent = (event: SafeGroupEvent): void => {
    const { algorithm } = this.#algorithms
    if (event.type === 'message') this.#deliver(event)
    else if (event.type === 'membership') algorithm.membershipChanged(event.members, event.left, event.joined)
    else if (event.type === 'ring') algorithm.ringChanged?.(event.ring, event.members)
    else algorithm.uncertain?.(event.nodes, event.torn)
    this.#messages?.deferReceipts(algorithm.idleReceipts ?? 0)
    if (event.type === 'ring') this.#algorithms.ringChanged(event.ring.seq, event.members)
    // Any later event ends the delay, such as the first message of a replica that has a call waiting.
    if (this.#delay !== undefined) this.#endDelay()
    else if (event.type === 'ring' && this.#algorithms.delaysElection) {
      this.#delay = this.#cluster.context.timers.after(ELECTION_DELAY_MS, () => this.#endDelay()).unref()
    }
  }

  /** Every member gets the chunks of a transfer, but only a receiver retains them. */
  #deliver(event: MessageEvent): void {
    const { algorithm } = this.#algorithms
    const control = this.#isSafe && isStateChunk(event.data) ? algorithm.control : undefined
    const isUnused = control !== undefined && control.activity !== 'receiving'
    algorithm.messageDelivered(event, event.data)
    if (isUnused) releaseBytes(event.data)
  }

  afterWriteStarted(call: () => void): void {
    this.#deferred = call
    // The directory starts a write in a microtask, which may not be queued yet.
    invokeSoon(() => invokeSoon(() => this.#eventSlices.run(this.#runDeferred)))
  }

  readonly #runDeferred = (): false => {
    const call = this.#deferred
    this.#deferred = undefined
    if (call !== undefined) invokeCallback(call)
    return false
  }

  #endDelay(): void {
    this.#delay?.cancel()
    this.#delay = undefined
    this.wake()
  }

  #ended(delivery: 'agreed' | 'safe', error: Error | undefined): void {
    this.#runDeferred()
    const { algorithm, survivesOverflow } = this.#algorithms
    // rule: overflow-rejoins
    if (!(error instanceof SlowConsumerError) || !survivesOverflow || algorithm.control === undefined) {
      this.#onEnd(error ?? this.#lostBy)
      return
    }
    this.#cluster.context.log('notice', `The replica '${this.#name}' has fallen behind, and is catching up.`)
    this.#messages = undefined
    algorithm.control.missedEvents()
    this.#rejoining = this.#join(delivery).catch(this.#onEnd)
  }

  /**
   * This process was removed from the presence group. The other replicas assume that it exited, so its replica closes.
   */
  #presenceLost(error: Error): void {
    this.#lostBy = error
    this.leave().catch(() => {})
  }

  async leave(): Promise<void> {
    if (this.#messages === undefined) await this.#rejoining
    await this.#messages?.leave()
    await this.presence.leave()
  }

  /** Schedules the sending of any messages that the algorithm has queued. */
  wake(): void {
    if (this.#pumping || this.#messages === undefined) return
    this.#pumping = true
    // Deferred, so that the current event is handled completely first.
    invokeSoon(this.#woken)
  }

  readonly #woken = (): void => {
    this.#pumping = false
    this.#messages?.together(this.#pump)
  }

  readonly #pump = (): void => {
    if (this.#algorithms.algorithm.control?.activity !== 'sending') {
      while (this.#sendNext());
      return
    }
    this.#awaitsSlice ||= this.#sendSlices.run(() => {
      const hasSent = this.#sendNext()
      this.#awaitsSlice &&= hasSent
      return hasSent
    })
  }

  get #isWindowOpen(): boolean {
    return this.#unacceptedMessages < SEND_WINDOW && this.#unacceptedBytes < SEND_WINDOW_BYTES
  }

  #sendNext(): boolean {
    const group = this.#messages
    if (group === undefined || !this.#isWindowOpen) return false
    if (this.#delay !== undefined && this.#algorithms.delaysElection) return false
    const { algorithm } = this.#algorithms
    const message = algorithm.take()
    if (message === undefined) return false
    this.#unacceptedMessages++
    this.#unacceptedBytes += message.length
    // The delivery of the message wakes this thread anyway. Only a full window needs an earlier wake-up.
    group.post(message, this.#isWindowOpen, algorithm.placed).then(() => {
      if (!this.#isWindowOpen) this.wake()
      this.#unacceptedMessages--
      this.#unacceptedBytes -= message.length
      if (isStateChunk(message)) releaseBytes(message)
    })
    return true
  }
}
