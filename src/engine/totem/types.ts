// The interfaces of the single ring: the layer below (TotemLower), the layer above (TotemUpper), and observers such as
// the simulator's checker and the recorder. They do not depend on the wire generation.

import type { OrfToken, RingId, WireGeneration } from '../../base/wire/generation.js'
import type { TotemEvent } from './events.js'

/** A ring id as the layers above see it: the representative's node id and the ring sequence number. */
export interface RingIdentity {
  readonly nodeId: number
  readonly seq: number
}

export function ringIdentity(wire: WireGeneration, ring: RingId): RingIdentity {
  return { nodeId: wire.nodeIdOf(wire.processorOf(ring.rep)), seq: ring.seq }
}

/** Formats a ring id with both numbers in hexadecimal, as in the C engine's log and tools. */
export function ringText(ring: RingIdentity): string {
  return `${ring.nodeId.toString(16)}.${ring.seq.toString(16)}`
}

/**
 * A configuration change. Each ring installation delivers a transitional and a regular one (spec: totem 4.6). The lists
 * hold node ids.
 */
export interface ConfigurationChange {
  readonly kind: 'transitional' | 'regular'
  /** Members in ring order (ascending). */
  readonly members: readonly number[]
  /** Members of the old ring that are not in the transitional configuration (transitional only). */
  readonly left: readonly number[]
  /** Members that were not in the transitional configuration (regular only). */
  readonly joined: readonly number[]
  /** The ring being installed; both changes carry it. */
  readonly ring: RingIdentity
  /** The previous regular ring. Its node id is 0 if there was none. */
  readonly previous: RingIdentity
}

/** The transport's liveness information about other nodes. Times use the ring's clock, and -Infinity means never. */
export interface LifeSigns {
  /**
   * Returns the arrival time of the last datagram from the node's daemon. Its pings arrive even when a
   * knet link is down, because of a one-way cut; `exceptPings` leaves them out.
   */
  heardAt(nodeId: number, only?: 'exceptPings'): number
  /** Pings the node's daemon on every link. Omitted by transports on which C daemons do not answer pings. */
  ping?(nodeId: number): void
  /** Pings the node's host, whose kernel responds even while the daemon is paused. */
  askHost(nodeId: number): void
  hostAnsweredAt(nodeId: number): number
  /** The earliest time at which libknet would have brought up a link to the node, since its last outage. */
  libknetUpAt?(nodeId: number): number
  /** Whether datagrams are waiting to be read, in which case the times above may be stale. */
  hasUnread(): boolean
}

/** This node's death notice, which its host sends after the process has exited. */
export interface OwnDeathNotice {
  /** The hash of the notice, which this node announces in its joins. */
  readonly hash: Uint8Array
  /** Replaces the list of nodes that get the notice. */
  setRecipients(nodeIds: readonly number[]): void
}

/** Predictions of the quorum provider's decisions. Nodes are named by node id. */
export interface QuorumRules {
  /** Whether this node has quorum now. */
  isQuorate(): boolean
  votesOf(nodeId: number): number
  /** The votes of the whole cluster, if the provider knows them. */
  expectedVotes?(): number
  /** Whether a ring of exactly these nodes would have quorum. */
  wouldHaveQuorum(nodeIds: readonly number[]): boolean
  /** The node whose side wins an even split, if there is one. */
  tieBreaker(): number | undefined
}

/** The layer below. Byte ranges are valid during the call: a layer that keeps them copies them. */
export interface TotemLower {
  /**
   * Sends a token or probe to one node, after flushing all earlier multicasts. In a single-node ring, the target is
   * this node. `isRepeat` marks a token that was sent before and may have been lost.
   */
  unicast(nodeId: number, buf: Uint8Array, off: number, len: number, isRepeat?: boolean): void
  /**
   * Sends a datagram to all other processors. With `loopback`, this node also receives it after the current call
   * returns, as joins and hold cancels require (spec: totem 7.6).
   */
  multicast(buf: Uint8Array, off: number, len: number, loopback: boolean): void
  /** See `NodeNetwork.query`. */
  query?(nodeId: number, buf: Uint8Array, off: number, len: number): void
  /** See `NodeNetwork.forward`. */
  readonly forward?: ((nodeId: number, buf: Uint8Array, off: number, len: number, waitMs: number) => void) | undefined
  /** Discards every datagram that was received but not handed to the ring yet. Returns their number. */
  discardInput(): number
  /** Stores the ring sequence number before the ring is used. Synchronous. A failure is fatal, and throws. */
  persistRingSequence(seq: number): void
  /** Returns the capacity of the receive buffers in bytes. If omitted, the capacity is unlimited. */
  receiveRoom?(): number
  /** Called when a member requests lost messages, before they are retransmitted. */
  lossReported?(): void
  /** Returns the number of datagrams that the receive buffers have dropped. If omitted, none are dropped. */
  droppedInput?(): number
  /** Liveness information about peers. If the transport omits it, failed nodes are detected only by timeouts. */
  readonly signs?: LifeSigns | undefined
  /** See `NodeOutput.runId`. */
  readonly runId?: number | undefined
  /** This node's own death notice, if it announces one. */
  readonly deathNotice?: OwnDeathNotice | undefined
  /** True if link failures are symmetric: a node stops sending to a peer that it cannot hear, as knet does. */
  readonly cutsAreMutual?: boolean
  /**
   * Called when the current datagram is a join from this node id, or with 0 for a leave message. It is called before
   * the ring processes the join, so that the reply can use an address learned from its source.
   */
  joinReceived?(nodeId: number): void
  /** Likewise for a merge detect or probe from a non-member. No join passes between a ring and a node on probation. */
  outsiderReceived?(nodeId: number): void
}

/** The layer above. Deliveries and configuration changes come in the order of the ring. */
export interface TotemUpper {
  /** Called when a token arrives. Messages that are being packed should be queued now (spec: totem 4.7 step 8). */
  tokenReceived(): void
  /**
   * Whether this visit's messages may be delivered locally before they are sent. That is safe only if none of them
   * changes how this node sends.
   */
  deliversEarly?(): boolean
  /** Called after early delivery, while this node still holds the token, so that waiting clients can be notified. */
  deliveredEarly?(): void
  /**
   * Called after the token is forwarded, to run the synchronisation barrier's pending work (spec: totem 4.7 step 18).
   */
  tokenSent(): void
  /** Delivers a packet's payload in total order. `foreign` is true if the originator uses the opposite byte order. */
  deliver(buf: Uint8Array, off: number, len: number, originNodeId: number, foreign: boolean): void
  /**
   * Called before the transitional phase begins or ends. Messages being packed must be queued now (spec: totem 6.6).
   */
  flushPacking(): void
  /** Reassembly switches to the contexts of the transitional phase (spec: totem 4.6 step 8). */
  useTransitionalContexts(): void
  configurationChanged(change: ConfigurationChange): void
  /**
   * Called when every member has the messages delivered up to this position (SingleRing.position). Messages that were
   * not yet safe at a transitional configuration are never reported as safe.
   */
  safeReached?(position: number): void
  /**
   * Whether any client is waiting for delivered messages to become safe. If so, an idle ring does not hold its token.
   */
  awaitsSafe?(): boolean
  /**
   * Called when every member has been found in this ring after the start of each of its rounds up to `id`
   * (SingleRing.startRound). All messages that any member knew to be safe at that start have been delivered.
   */
  roundCompleted?(id: number): void
  /** Delivers another member's direct message (SingleRing.sendDirect), while both are in the same ring. */
  deliverDirect?(buf: Uint8Array, off: number, len: number, originNodeId: number, foreign: boolean): void
}

/** A read-only observer of the ring, used by the simulator's checker, the recorder and tests. */
export interface TotemObserver {
  /** Called when one of this processor's messages is assigned its sequence number. */
  numbered?(ring: RingIdentity, seq: number, buf: Uint8Array, off: number, len: number): void
  /** Called when a packet is delivered. `ring` is the regular ring on which it was numbered. */
  delivered?(ring: RingIdentity, seq: number, originNodeId: number, buf: Uint8Array, off: number, len: number): void
  configured?(change: ConfigurationChange): void
  /**
   * Called when a visit starts with a new token of this ring. `ringNodeId` is the ring's representative. The token is
   * valid only during the call.
   */
  tokenAccepted?(ringNodeId: number, token: OrfToken): void
  /**
   * Called when a visit ends, with the outgoing token; a held token is sent later. `aru` and `high` are this node's
   * values. `multicasts` is the number sent in this visit, including retransmissions.
   */
  tokenSent?(token: OrfToken, aru: number, high: number, multicasts: number): void
  /** Called when the installed ring's messages up to and including `seq` are released. */
  released?(seq: number): void
  /** Called when every member has the installed ring's messages up to and including `seq`. */
  safe?(seq: number): void
  /** Called when this node is about to number the messages after `seq` with a loan of the token. */
  loanUsed?(seq: number): void
  /** Called when this node starts a round, and when the rounds up to `id` of the installed ring are complete. */
  roundStarted?(id: number): void
  roundCompleted?(id: number): void
  /** Called when the node enters a state. `cause` is the reason for entering GATHER, and empty for other states. */
  entered?(state: TotemState, cause: string): void
  /** Receives the same events as the log. */
  event?(event: TotemEvent): void
}

export type TotemState = 'operational' | 'gather' | 'commit' | 'recovery'
