// The process group that shows which processes run a replica. It carries only heartbeats and few notices, so a process
// stays a member even when it is busy or its replica is excluded. In: events of that group. Out: its members, and why
// others left.

import { createHash } from 'node:crypto'
import { CsError } from '../base/cs-errors.js'
import { textBytes, textLength } from '../base/wire/text.js'
import { FieldReader, FieldWriter } from '../connection/codecs/fields.js'
import {
  AlreadyJoinedError,
  ClosedError,
  ClusterError,
  DeliveryUnknownError,
  SlowConsumerError,
} from '../connection/core/errors.js'
import type { GroupEvent, Member } from '../connection/core/events.js'
import { type Group, NO_REJOIN, type SendOptions } from '../connection/core/group.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import type { Timer } from '../connection/core/timers.js'
import { CPG_MAX_NAME_LENGTH } from '../engine/services/cpg/types.js'

/** The retransmission interval of a round trip. A C daemon may drop a message when its queue is full. */
const RESEND_MS = 2000
/** A message starts with its number. A notice has the number 0, or one of those below. */
const NUMBER_BYTES = 8
export const LEASE_NOTICE = 1
export const MEMORY_NOTICE = 2
export const COMPARISON_NOTICE = 3
export const REPLICAS_GROUP_PREFIX = 'replicas of '

/** The nodes of the ring on which a message of this process was delivered. Undefined if it never will be. */
type Delivery = readonly number[] | undefined

export class ReplicaPresence {
  /** Called after each event of the group. */
  onEvent: (event: GroupEvent) => void = () => {}
  onNotice: (from: Member, bytes: Uint8Array) => void = () => {}
  /** Called after a change of the ring or the members. */
  onMembers: (event: GroupEvent) => void = () => {}
  /** Receives the notices about leases, and the same changes. */
  leases: Pick<ReplicaPresence, 'onNotice' | 'onMembers'> | undefined
  /** The same for the notices about memory. */
  memory: ReplicaPresence['leases']
  /** The same for the notices that compare the replicas of an application. */
  comparison: ReplicaPresence['leases']
  /** The sequence number of the last ring event. */
  ringSeq = 0
  readonly #cluster: ClusterHandle
  readonly #name: string
  #group: Group | undefined
  /** The nodes for which the member list is complete. */
  #nodes: readonly number[] = []
  /** The awaited deliveries, by the number of their message. Any later message also completes them. */
  readonly #awaited = new Map<number, (delivery: Delivery) => void>()
  #lastNumber = 0
  /** False once the daemon has refused a safe send. */
  #hasSafeSend = true
  readonly #onOverflow: (error: Error) => void
  #leaving: Promise<void> | undefined

  constructor(cluster: ClusterHandle, name: string, onOverflow: (error: Error) => void) {
    this.#onOverflow = onOverflow
    this.#cluster = cluster
    this.#name = name
  }

  /** The processes that run a replica; undefined until this process has joined the group. */
  get members(): readonly Member[] | undefined {
    return this.#group?.members
  }

  /** The nodes of the ring, as of the same event as `members`. */
  get nodes(): readonly number[] {
    return this.#nodes
  }

  async join(): Promise<void> {
    const onEnd = (error: Error | undefined): void => {
      this.#delivered(undefined)
      if (error instanceof SlowConsumerError) this.#onOverflow(error)
    }
    const options = { [NO_REJOIN]: true, onEvent: this.#onEvent, onEnd }
    try {
      this.#group ??= await this.#cluster.cpg.join(replicasGroup(this.#name), options)
    } catch (error) {
      throw error instanceof AlreadyJoinedError ? new AlreadyJoinedError(this.#name, error.pid) : error
    }
  }

  readonly #onEvent = (event: GroupEvent): void => {
    if (event.type === 'message') {
      const isOwn = event.nodeId === this.#cluster.nodeId && event.pid === process.pid
      if (event.data.length > NUMBER_BYTES)
        this.#receiverOf(event.data[0]!)?.onNotice(event, event.data.subarray(NUMBER_BYTES))
      else if (isOwn) this.#delivered(this.#nodes, new FieldReader(event.data).u53())
    } else if (event.type === 'ring') {
      this.#nodes = event.members
      this.ringSeq = event.ring.seq
    } else {
      // Remove lost nodes now, because the ring event that reports them arrives later.
      const isDown = (node: number): boolean =>
        event.left.some(({ nodeId, reason }) => nodeId === node && reason === 'nodedown')
      // rule: lost-node-leaves-with-its-members
      this.#nodes = this.#nodes.filter(node => !isDown(node))
    }
    this.onEvent(event)
    if (event.type === 'message') return
    this.memory?.onMembers(event)
    this.onMembers(event)
    this.leases?.onMembers(event)
    this.comparison?.onMembers(event)
  }

  #receiverOf(number: number): ReplicaPresence['leases'] {
    if (number === LEASE_NOTICE) return this.leases
    return number === MEMORY_NOTICE ? this.memory : number === COMPARISON_NOTICE ? this.comparison : this
  }

  /** Sends a notice to all members. Rejects if it cannot be sent. */
  async notify(bytes: Uint8Array, number = 0): Promise<void> {
    await this.#joined.send(Buffer.concat([Uint8Array.of(number), new Uint8Array(NUMBER_BYTES - 1), bytes]))
  }

  /**
   * Sends a message, and resolves with the nodes of a ring that have all received it. `members` and `nodes` are then at
   * least as recent as that message. It waits for the ring only: for no other process, and no disk. The ring may be a
   * minority, and may have changed since. Undefined if the message could not be sent.
   *
   * The delivery of its own message tells a node nothing about the others. For example, nodes 1 and 2 of five have just
   * been partitioned, and 1 holds the token. It lends it to 2, whose message is delivered on both.
   */
  async reachAll(): Promise<readonly number[] | undefined> {
    for (;;) {
      try {
        return await (this.#hasSafeSend ? this.#sendSafely() : this.#sendTwice())
      } catch (error) {
        if (error instanceof ClusterError && error.number === CsError.NOT_SUPPORTED) this.#hasSafeSend = false
        // A node has left the ring first, so the message is repeated on the next one.
        else if (!(error instanceof DeliveryUnknownError)) return undefined
      }
    }
  }

  async #sendSafely(): Promise<Delivery> {
    // The acknowledgement can overtake the events or lag behind them, so only the delivery shows its ring.
    const delivery = this.#nextDelivery()
    // rule: heartbeat-reaches-every-node
    await this.#send({ safe: true })
    return delivery
  }

  /**
   * A C daemon has no safe send, but no fast path either. It numbers the second message at a later visit of the token,
   * so every node has passed the token on since the first.
   */
  async #sendTwice(): Promise<Delivery> {
    for (let first = await this.#roundTrip(); first !== undefined; ) {
      const second = await this.#roundTrip()
      if (second === first) return second
      first = second
    }
    return undefined
  }

  async #roundTrip(): Promise<Delivery> {
    let resend: Timer | undefined
    const send = (): void => {
      resend = this.#cluster.context.timers.after(RESEND_MS, send).unref()
      this.#send().catch(() => this.#delivered(undefined))
    }
    const delivery = this.#nextDelivery()
    send()
    return delivery.finally(() => resend?.cancel())
  }

  #nextDelivery(): Promise<Delivery> {
    return new Promise(resolve => this.#awaited.set(this.#lastNumber + 1, resolve))
  }

  async #send(options?: SendOptions): Promise<void> {
    const fields = new FieldWriter(NUMBER_BYTES)
    fields.u53(++this.#lastNumber)
    await this.#joined.send(fields.finish(), options)
  }

  #delivered(nodes: Delivery, last = this.#lastNumber): void {
    for (const [number, resolve] of this.#awaited) {
      if (number > last) return
      this.#awaited.delete(number)
      resolve(nodes)
    }
  }

  get #joined(): Group {
    if (this.#group === undefined) throw new ClosedError(`the group '${replicasGroup(this.#name)}'`)
    return this.#group
  }

  /** Leaves the group. Repeated calls return the same promise. */
  leave(): Promise<void> {
    this.#leaving ??= this.#group?.leave() ?? Promise.resolve()
    return this.#leaving
  }
}

/** The name of the group that only replicas join. */
export function replicasGroup(name: string): string {
  const group = `${REPLICAS_GROUP_PREFIX}${name}`
  if (textLength(group) <= CPG_MAX_NAME_LENGTH) return group
  return `${REPLICAS_GROUP_PREFIX}${createHash('sha256').update(textBytes(name)).digest('hex')}`
}
