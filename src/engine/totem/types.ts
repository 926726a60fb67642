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

/** A ring id for people, both numbers in hexadecimal, as the C engine shows it in its log and tools. */
export function ringText(ring: RingIdentity): string {
  return `${ring.nodeId.toString(16)}.${ring.seq.toString(16)}`
}

/** Every installation of a ring delivers two of these (spec: totem 4.6). The lists hold node ids. */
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
  /** The regular ring left behind; node id 0 when there was none. */
  readonly previous: RingIdentity
}

/** What a transport knows of other nodes. Times are those that the ring is told; -Infinity: never. */
export interface LifeSigns {
  /** When the last datagram of the node's daemon came. */
  heardAt(nodeId: number): number
  /** Asks the daemon for an answer on every link. Left out where C daemons answer nothing of that kind. */
  ping?(nodeId: number): void
  /** Asks the node's host, whose kernel answers also while the daemon is paused. */
  askHost(nodeId: number): void
  hostAnsweredAt(nodeId: number): number
  /** Datagrams wait to be read, so the times above may be out of date. */
  hasUnread(): boolean
}

/** This node's death notice, which its host sends after the process has exited. */
export interface OwnDeathNotice {
  /** Announced in joins. */
  readonly hash: Uint8Array
  /** Replaces the list of nodes that get the notice. */
  setRecipients(nodeIds: readonly number[]): void
}

/** Predictions of the quorum provider's decisions. Nodes are named by node id. */
export interface QuorumRules {
  /** Whether this node has quorum now. */
  isQuorate(): boolean
  votesOf(nodeId: number): number
  /** Whether a ring of exactly these nodes would have quorum. */
  wouldHaveQuorum(nodeIds: readonly number[]): boolean
  /** The node whose side wins an even split, if there is one. */
  tieBreaker(): number | undefined
}

/** The layer below. Byte ranges are valid during the call: a layer that keeps them copies them. */
export interface TotemLower {
  /**
   * To one processor, named by node id: tokens and probes. Everything multicast before has to leave first.
   * The node itself may be the target (a ring of one).
   */
  unicast(nodeId: number, buf: Uint8Array, off: number, len: number): void
  /**
   * To all other processors. With `loopback`, also to this one, after the current call has returned
   * (joins and hold cancels need it, spec: totem 7.6).
   */
  multicast(buf: Uint8Array, off: number, len: number, loopback: boolean): void
  /** Discards every datagram that was received but not handed to the ring yet. Returns their number. */
  discardInput(): number
  /** Stores the ring sequence number before the ring is used. Synchronous. A failure is fatal, and throws. */
  persistRingSequence(seq: number): void
  /** How many bytes the receive buffers hold before something is lost. Left out: more than any window has. */
  receiveRoom?(): number
  /** A member requests lost messages. Called before they are retransmitted. */
  lossReported?(): void
  /** A counter of the datagrams that the receive buffers have dropped. Left out: they drop none. */
  droppedInput?(): number
  /** Left out where the transport reports no refusals. Only timeouts find failed nodes then. */
  readonly signs?: LifeSigns | undefined
  /** Absent if this node announces none. */
  readonly deathNotice?: OwnDeathNotice | undefined
  /** A node that does not hear another one stops sending to it, as over knet. */
  readonly cutsAreMutual?: boolean
  /**
   * The datagram being received is a join of that node (0: a leave message). Called before the ring acts on it, so that
   * the answer finds an address that was learned from its source.
   */
  joinReceived?(nodeId: number): void
}

/** The layer above. Deliveries and configuration changes come in the order of the ring. */
export interface TotemUpper {
  /** A token has arrived: messages that are being packed should be queued now (spec: totem 4.7 step 8). */
  tokenReceived(): void
  /**
   * Whether the messages of this visit may be delivered here before they are sent: none of them changes how this node
   * sends.
   */
  deliversEarly?(): boolean
  /** They were delivered, and the token is still here. Programs that wait for them can be told. */
  deliveredEarly?(): void
  /** The token has left: one-shot work of the synchronisation barrier (spec: totem 4.7 step 18). */
  tokenSent(): void
  /**
   * A packet in total order: the payload behind the multicast header. `foreign`: the originator's byte order differs.
   */
  deliver(buf: Uint8Array, off: number, len: number, originNodeId: number, foreign: boolean): void
  /** The transitional phase is about to begin or end: messages being packed must be queued now (spec: totem 6.6). */
  flushPacking(): void
  /** Reassembly switches to the contexts of the transitional phase (spec: totem 4.6 step 8). */
  useTransitionalContexts(): void
  configurationChanged(change: ConfigurationChange): void
  /**
   * Every member of the ring has the messages that were delivered up to this position (SingleRing.position). Nothing is
   * said, then or later, of messages that were not safe when the transitional configuration came.
   */
  safeReached?(position: number): void
  /** Whether somebody waits for delivered messages to become safe. If so, an idle ring does not hold its token. */
  awaitsSafe?(): boolean
}

/** Watches the ring, and changes nothing: the simulator's checker, the recorder, tests. */
export interface TotemObserver {
  /** A message of this processor got its number at the token. */
  numbered?(ring: RingIdentity, seq: number, buf: Uint8Array, off: number, len: number): void
  /** A packet is delivered. `ring` is the regular ring on which it was numbered. */
  delivered?(ring: RingIdentity, seq: number, originNodeId: number, buf: Uint8Array, off: number, len: number): void
  configured?(change: ConfigurationChange): void
  /**
   * A visit of the token begins: it is of this ring, and not old. `ringNodeId`: the ring's representative. The token is
   * valid during the call.
   */
  tokenAccepted?(ringNodeId: number, token: OrfToken): void
  /**
   * The visit ends: the token is as it will leave, which a held one does later. `aru`, `high`: those of this node.
   * `multicasts`: sent in this visit, retransmissions included.
   */
  tokenSent?(token: OrfToken, aru: number, high: number, multicasts: number): void
  /** Messages of the installed ring up to and including `seq` are released. */
  released?(seq: number): void
  /** Every member has the messages of the installed ring up to and including `seq`. */
  safe?(seq: number): void
  /** The node entered this state. `cause`: the reason for a GATHER, else empty. */
  entered?(state: TotemState, cause: string): void
  /** The events that also go to the log. */
  event?(event: TotemEvent): void
}

export type TotemState = 'operational' | 'gather' | 'commit' | 'recovery'
