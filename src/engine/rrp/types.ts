// The interface of redundant rings: one node on up to two networks, as corosync 1.x and 2.x have them (spec: legacy
// 13). `RedundantRings` in redundant-rings.ts is the machine. Above it is the node, below it a driver with one set of
// sockets per ring: the executive's transport, the simulator or a test.
//
//   out   node -> driver, which asks `multicastRings` or `tokenRings` and sends the packet on the rings in the answer
//   in    driver -> `receive`, one call for each packet, opened and checked -> `RingsOutput.deliver` -> node
//
// The machine owns what is known of the rings: counters, FAULTY, timers, the token that waits for its second copy, and
// to which node the last token went. The driver owns sockets, addresses and packet security. Time is a number of
// milliseconds, bytes are (buffer, offset, length), valid for the length of a call; nothing is allocated per packet.

export const RINGS_MAX = 2

/** totem.rrp_mode */
export type RrpMode = 'none' | 'passive' | 'active'

/** totem.rrp_*, with the defaults of derivation filled in. */
export interface RrpParameters {
  /** active: a ring has a problem if no token comes on it within this time after one on the other. */
  readonly tokenExpiredTimeoutMs: number
  /** active: after this time one problem of each ring is forgiven. */
  readonly problemCountTimeoutMs: number
  /** active: problems; passive: tokens that are missing against the other ring. */
  readonly problemCountThreshold: number
  /** passive: other packets that are missing against it. */
  readonly problemCountMcastThreshold: number
  /** How often a FAULTY ring is tested. */
  readonly autorecoveryCheckTimeoutMs: number
}

/** What happened to a ring. Each event changes the ring's status; words.ts has the texts. */
export type RrpEvent =
  /** active: tokens came on the other ring only. */
  | { readonly kind: 'problem'; readonly ring: number; readonly tokenSeq: number; readonly problems: number }
  /** active: time has passed, and one problem is forgiven; `problems` are left. */
  | { readonly kind: 'forgiven'; readonly ring: number; readonly problems: number }
  /** Nothing is sent on the ring any more. `tokenSeq`: active only. */
  | { readonly kind: 'faulty'; readonly ring: number; readonly tokenSeq?: number }
  /** The ring is used again: a test has passed all nodes on it. */
  | { readonly kind: 'recovered'; readonly ring: number }
  /** The ring is used from now on, as an administrator says or another node has found, whatever it was before. */
  | { readonly kind: 'enabled'; readonly ring: number }

/**
 * The driver and the node, as the machine sees them. Within these calls packets may be sent, but neither `receive` nor
 * `expire` is to be called.
 */
export interface RingsOutput {
  /** One packet for the node. It may be an earlier token, whose copy did not come. `from`: as given to `receive`. */
  deliver(now: number, buf: Uint8Array, off: number, len: number, from: string): void
  /** A ring test or activate message leaves at once, on this ring, to this node, sealed like any other packet. */
  sendTest(ring: number, nodeId: number, buf: Uint8Array, off: number, len: number): void
  event(now: number, event: RrpEvent): void
}

export interface RedundantRingsOptions {
  readonly mode: RrpMode
  /** 1 or 2. */
  readonly rings: number
  readonly parameters: RrpParameters
  /** Names this node in ring tests; any number that no other node has, node ids for example. */
  readonly activatorId: number
  /** 1.4 logs the recovery of a ring also if it was not FAULTY here. */
  readonly tellsEveryRecovery: boolean
  readonly output: RingsOutput
}

export interface RingStatus {
  readonly faulty: boolean
  /** What happened to it last; undefined as long as nothing did. */
  readonly last: RrpEvent | undefined
}

/** What a driver, a status source and the simulator may call. */
export interface RedundantRingsApi {
  /** On which rings the next multicast leaves: bit 0 is ring 0. Every call counts as one packet. */
  multicastRings(): number
  /** The same for a token or commit token, which goes to this node. Ring tests go there too from now on. */
  tokenRings(nodeId: number): number
  /**
   * A packet has come on this ring: 1.x and 2.x name its kind in the first byte. Before a token, the driver hands in
   * the multicasts that wait in the sockets of all rings: they may have been sent earlier.
   */
  receive(now: number, ring: number, buf: Uint8Array, off: number, len: number, from: string): void
  /**
   * This node has formed a ring of its own, until it sends another node a token. There is nobody to test FAULTY rings
   * with: they are used again after the time of a test.
   */
  alone(): void
  expire(now: number): void
  /** When `expire` is wanted; Infinity if never. */
  nextDeadline(): number
  /** An administrator calls all rings sound (corosync-cfgtool -r, on all nodes). */
  enableAll(now: number): void
  status(ring: number): RingStatus
}

/** What differs between the modes. One ring without redundancy is passive with one ring. */
export interface RingAlgorithm {
  multicastRings(): number
  tokenRings(): number
  receiveToken(now: number, ring: number, seq: number, buf: Uint8Array, off: number, len: number, from: string): void
  receiveOther(now: number, ring: number, buf: Uint8Array, off: number, len: number, from: string): void
  /** The ring is used from now on, whatever it was before. */
  enabled(ring: number): void
  expire(now: number): void
  nextDeadline(): number
}
