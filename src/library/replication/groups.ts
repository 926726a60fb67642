// The two process groups of a replica: one carries its messages, and the other one says which members are replicas. In:
// messages, taken from the replica while the ring accepts them. Out: events of the first group.

import { createHash } from 'node:crypto'
import { CsError } from '../../base/cs-errors.js'
import { textBytes, textLength } from '../../base/wire/text.js'
import { CPG_MAX_NAME_LENGTH } from '../../engine/services/cpg/types.js'
import { AlreadyJoinedError, ClusterError } from '../core/errors.js'
import type { Member, SafeGroupEvent } from '../core/events.js'
import type { Group, SafeJoinOptions } from '../core/group.js'
import type { ClusterHandle } from '../core/handle.js'
import type { ReplicationAlgorithm } from './machine/types.js'

/** Maximum number of messages, and of bytes, that are sent before the ring accepts the first one. */
const SEND_WINDOW = 64
const SEND_WINDOW_BYTES = 1 << 20

export interface ReplicaGroupsOwner {
  take(): Uint8Array | undefined
  /** To be called when the message that was taken last has its place in the order. */
  placed?(): (() => void) | undefined
  event(event: SafeGroupEvent): void
  ended(error: Error | undefined): void
}

export class ReplicaGroups {
  readonly #name: string
  readonly #cluster: ClusterHandle
  readonly #owner: ReplicaGroupsOwner
  #messages: Group<SafeGroupEvent> | undefined
  /** Whoever is only in the other group is no replica. */
  #replicas: Group | undefined
  #leaving: Promise<void> | undefined
  #unacceptedMessages = 0
  #unacceptedBytes = 0
  #pumping = false

  constructor(cluster: ClusterHandle, name: string, owner: ReplicaGroupsOwner) {
    this.#cluster = cluster
    this.#name = name
    this.#owner = owner
  }

  /** Undefined before this process is one of them. */
  get replicas(): readonly Member[] | undefined {
    return this.#replicas?.members
  }

  async join(delivery: 'agreed' | 'safe'): Promise<void> {
    const { cpg } = this.#cluster
    // First this one: others that see this process in the group of the name know at once that it is a replica.
    try {
      this.#replicas ??= await cpg.join(replicasGroup(this.#name), { onEvent: () => {} })
    } catch (error) {
      throw error instanceof AlreadyJoinedError ? new AlreadyJoinedError(this.#name, error.pid) : error
    }
    // Those of agreed delivery get fewer kinds of events.
    const options = {
      delivery,
      onEvent: (event: SafeGroupEvent) => this.#owner.event(event),
      onEnd: (error: Error | undefined) => this.#owner.ended(error),
    } as SafeJoinOptions
    this.#messages = await cpg.join(this.#name, options)
    this.wake()
  }

  /** With safe delivery. Where a C daemon has none, the replica has to do more, and is told so first. */
  async joinCommitted(confirmByMessage: () => void): Promise<void> {
    try {
      await this.join('safe')
    } catch (error) {
      if (!(error instanceof ClusterError) || error.number !== CsError.NOT_SUPPORTED) throw error
      confirmByMessage()
      await this.join('agreed')
    }
  }

  async leave(): Promise<void> {
    await this.#messages?.leave()
    await this.leaveReplicas()
  }

  /** The other one is over. Whoever calls this later waits for the same end. */
  leaveReplicas(): Promise<void> {
    this.#leaving ??= this.#replicas?.leave() ?? Promise.resolve()
    return this.#leaving
  }

  /** There may be something to take. */
  wake(): void {
    if (this.#pumping || this.#messages === undefined) return
    this.#pumping = true
    // Not from within the event that woke it: its other consequences come first.
    queueMicrotask(() => {
      this.#pumping = false
      this.#messages?.together(() => this.#pump())
    })
  }

  #pump(): void {
    const group = this.#messages
    if (group === undefined) return
    while (this.#unacceptedMessages < SEND_WINDOW && this.#unacceptedBytes < SEND_WINDOW_BYTES) {
      const message = this.#owner.take()
      if (message === undefined) return
      this.#unacceptedMessages++
      this.#unacceptedBytes += message.length
      // The message itself comes back soon. Until then there is room for others, unless this one takes the last.
      const isQuiet = this.#unacceptedMessages < SEND_WINDOW && this.#unacceptedBytes < SEND_WINDOW_BYTES
      group.post(message, isQuiet, this.#owner.placed?.()).then(() => {
        this.#unacceptedMessages--
        this.#unacceptedBytes -= message.length
        this.wake()
      })
    }
  }
}

export function passEvent(core: ReplicationAlgorithm<unknown>, event: SafeGroupEvent): void {
  if (event.type === 'message') core.messageDelivered(event, event.data)
  else if (event.type === 'membership') core.membershipChanged(event.members, event.left, event.joined)
  else if (event.type === 'ring') core.ringChanged?.(event.ring, event.members)
  else core.uncertain?.(event.nodes, event.torn)
}

/** The group by which replicas tell each other from other members of the group of their name. */
function replicasGroup(name: string): string {
  const group = `replicas of ${name}`
  if (textLength(group) <= CPG_MAX_NAME_LENGTH) return group
  return `replicas of ${createHash('sha256').update(textBytes(name)).digest('hex')}`
}
