// The two process groups of a replica. One carries its messages; the other only shows which members are replicas.
// Messages are taken from the algorithm as fast as the ring accepts them, and events are passed to it.

import { createHash } from 'node:crypto'
import { CsError } from '../../base/cs-errors.js'
import { textBytes, textLength } from '../../base/wire/text.js'
import { CPG_MAX_NAME_LENGTH } from '../../engine/services/cpg/types.js'
import { AlreadyJoinedError, ClusterError } from '../core/errors.js'
import type { GroupEvent, Member, SafeGroupEvent } from '../core/events.js'
import { EARLY_RECEIPTS, type Group, type SafeJoinOptions } from '../core/group.js'
import type { ClusterHandle } from '../core/handle.js'
import type { ReplicationAlgorithm } from './machine/types.js'
import { concernsUpgrade } from './upgrade/messages.js'

/** Maximum number of messages, and of bytes, that are sent before the ring accepts the first one. */
const SEND_WINDOW = 64
const SEND_WINDOW_BYTES = 1 << 20

/** See the fields of ReplicaDriver. */
export interface Algorithms {
  readonly front: ReplicationAlgorithm<unknown>
  readonly algorithm: ReplicationAlgorithm<unknown>
}

export class ReplicaGroups {
  readonly #name: string
  readonly #cluster: ClusterHandle
  readonly #algorithms: Algorithms
  readonly #onEnd: (error: Error | undefined) => void
  #messages: Group<SafeGroupEvent> | undefined
  /** A process that is only in the group of messages is not a replica. */
  #replicas: Group | undefined
  #leaving: Promise<void> | undefined
  #unacceptedMessages = 0
  #unacceptedBytes = 0
  #pumping = false
  #onRoundTrip: (() => void) | undefined

  constructor(cluster: ClusterHandle, name: string, algorithms: Algorithms, onEnd: (error: Error | undefined) => void) {
    this.#cluster = cluster
    this.#name = name
    this.#algorithms = algorithms
    this.#onEnd = onEnd
  }

  /** Undefined until this process has joined. */
  get replicas(): readonly Member[] | undefined {
    return this.#replicas?.members
  }

  /** The majority algorithm needs safe delivery. A C daemon lacks it, so the replicas then confirm by message. */
  async join(): Promise<void> {
    const { front } = this.#algorithms
    if (front.confirmByMessage === undefined) return this.#join('agreed')
    try {
      await this.#join('safe')
    } catch (error) {
      if (!(error instanceof ClusterError) || error.number !== CsError.NOT_SUPPORTED) throw error
      front.confirmByMessage()
      await this.#join('agreed')
    }
  }

  async #join(delivery: 'agreed' | 'safe'): Promise<void> {
    const { cpg } = this.#cluster
    // This group comes first, so that the others know at once that the new member of the other is a replica.
    try {
      this.#replicas ??= await cpg.join(replicasGroup(this.#name), { onEvent: this.#onReplicasEvent })
    } catch (error) {
      throw error instanceof AlreadyJoinedError ? new AlreadyJoinedError(this.#name, error.pid) : error
    }
    // The cast is safe: agreed delivery produces a subset of the events.
    const options = { delivery, [EARLY_RECEIPTS]: true, onEvent: this.#onEvent, onEnd: this.#onEnd } as SafeJoinOptions
    this.#messages = await cpg.join(this.#name, options)
    this.wake()
  }

  readonly #onEvent = (event: SafeGroupEvent): void => {
    const { front, algorithm } = this.#algorithms
    if (event.type === 'message') (concernsUpgrade(event.data) ? front : algorithm).messageDelivered(event, event.data)
    else if (event.type === 'membership') front.membershipChanged(event.members, event.left, event.joined)
    else if (event.type === 'ring') front.ringChanged?.(event.ring, event.members)
    else front.uncertain?.(event.nodes, event.torn)
  }

  readonly #onReplicasEvent = (event: GroupEvent): void => {
    const isOwn = event.type === 'message' && event.nodeId === this.#cluster.nodeId && event.pid === process.pid
    if (isOwn) this.#onRoundTrip?.()
  }

  /** Resolves when a message has passed through the ring, which waits for any membership change in progress. */
  roundTrip(): Promise<void> {
    return new Promise(resolve => {
      this.#onRoundTrip = resolve
      if (this.#replicas === undefined) resolve()
      else this.#replicas.send(Uint8Array.of(0)).catch(() => resolve())
    })
  }

  async leave(): Promise<void> {
    await this.#messages?.leave()
    await this.leaveReplicas()
  }

  /** For when the group of messages has been left. Later calls return the same promise. */
  leaveReplicas(): Promise<void> {
    this.#leaving ??= this.#replicas?.leave() ?? Promise.resolve()
    return this.#leaving
  }

  /** The algorithm may have messages to send. */
  wake(): void {
    if (this.#pumping || this.#messages === undefined) return
    this.#pumping = true
    // Deferred, so that the current event is handled completely first.
    queueMicrotask(() => {
      this.#pumping = false
      this.#messages?.together(() => this.#pump())
    })
  }

  #pump(): void {
    const group = this.#messages
    if (group === undefined) return
    while (this.#unacceptedMessages < SEND_WINDOW && this.#unacceptedBytes < SEND_WINDOW_BYTES) {
      const { algorithm } = this.#algorithms
      const message = algorithm.take()
      if (message === undefined) return
      this.#unacceptedMessages++
      this.#unacceptedBytes += message.length
      // The delivery of the message wakes this thread anyway. Only a full window needs an earlier wake-up.
      const isQuiet = this.#unacceptedMessages < SEND_WINDOW && this.#unacceptedBytes < SEND_WINDOW_BYTES
      group.post(message, isQuiet, algorithm.placed).then(() => {
        this.#unacceptedMessages--
        this.#unacceptedBytes -= message.length
        this.wake()
      })
    }
  }
}

/** The name of the group that only replicas join. */
export function replicasGroup(name: string): string {
  const group = `replicas of ${name}`
  if (textLength(group) <= CPG_MAX_NAME_LENGTH) return group
  return `replicas of ${createHash('sha256').update(textBytes(name)).digest('hex')}`
}
