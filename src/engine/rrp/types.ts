// The interface of the redundant ring protocol, which connects a node to up to two networks as in corosync 1.x and 2.x
// (spec: legacy 13). `RedundantRings` in redundant-rings.ts implements it. The node is above it, and below it is a
// driver with one set of sockets per ring: the executive's transport, the simulator or a test.
//
//   out   node -> driver, which sends the packet on the rings that `multicastRings` or `tokenRings` returns
//   in    driver -> `receive`, once for each decrypted and validated packet -> `RingsOutput.deliver` -> node
//
// The state machine owns the ring state: counters, FAULTY flags, timers, the token waiting for its second copy, and the
// last token's destination. The driver owns sockets, addresses and packet security. Time is a number of milliseconds.
// Bytes are (buffer, offset, length), valid only during a call; nothing is allocated per packet.

export const RINGS_MAX = 2

/** The redundant ring mode, set by totem.rrp_mode. */
export type RrpMode = 'none' | 'passive' | 'active'

/** The totem.rrp_* settings, with derived defaults filled in. */
export interface RrpParameters {
  /** In active mode, a ring's problem counter rises if a token arrives this much later than on the other ring. */
  readonly tokenExpiredTimeoutMs: number
  /** In active mode, each ring's problem counter is decremented at this interval. */
  readonly problemCountTimeoutMs: number
  /**
   * The limit for marking a ring FAULTY: problems in active mode, or tokens missing relative to the other ring in
   * passive mode.
   */
  readonly problemCountThreshold: number
  /** In passive mode, the limit for non-token packets missing relative to the other ring. */
  readonly problemCountMcastThreshold: number
  /** How often a FAULTY ring is tested. */
  readonly autorecoveryCheckTimeoutMs: number
}

/** A change in a ring's status. The corresponding texts are in words.ts. */
export type RrpEvent =
  /** In active mode, a token arrived only on the other ring. */
  | { readonly kind: 'problem'; readonly ring: number; readonly tokenSeq: number; readonly problems: number }
  /** In active mode, the problem counter was decremented after a timeout; `problems` is its new value. */
  | { readonly kind: 'forgiven'; readonly ring: number; readonly problems: number }
  /** The ring was marked FAULTY and is no longer used. `tokenSeq` is set in active mode only. */
  | { readonly kind: 'faulty'; readonly ring: number; readonly tokenSeq?: number }
  /** The ring is back in use, because a test message passed through all its nodes. */
  | { readonly kind: 'recovered'; readonly ring: number }
  /** The ring was enabled by an administrator or by another node's test, regardless of its previous state. */
  | { readonly kind: 'enabled'; readonly ring: number }

/**
 * The state machine's callbacks to the driver and the node. They may send packets, but must not call `receive` or
 * `expire`.
 */
export interface RingsOutput {
  /**
   * Delivers a packet to the node. It may be a delayed token whose other copy never arrived. `from` is as passed to
   * `receive`.
   */
  deliver(now: number, buf: Uint8Array, off: number, len: number, from: string): void
  /** Immediately sends a ring test or activate message to a node on one ring, encrypted like any other packet. */
  sendTest(ring: number, nodeId: number, buf: Uint8Array, off: number, len: number): void
  event(now: number, event: RrpEvent): void
}

export interface RedundantRingsOptions {
  readonly mode: RrpMode
  /** The number of rings: 1 or 2. */
  readonly rings: number
  readonly parameters: RrpParameters
  /** Identifies this node in ring tests. Any cluster-unique number works, such as the node id. */
  readonly activatorId: number
  /** If true, a ring's recovery is logged even if it was not FAULTY on this node, as in corosync 1.4. */
  readonly tellsEveryRecovery: boolean
  readonly output: RingsOutput
}

export interface RingStatus {
  readonly faulty: boolean
  /** The ring's most recent event, if any. */
  readonly last: RrpEvent | undefined
}

/** The interface that drivers, status sources and the simulator call. */
export interface RedundantRingsApi {
  /** Returns the bit mask of rings for the next multicast; bit 0 is ring 0. Each call counts as one packet. */
  multicastRings(): number
  /**
   * Returns the bit mask of rings for a token or commit token to `nodeId`, which also becomes the target of ring tests.
   */
  tokenRings(nodeId: number): number
  /**
   * Processes a packet from one ring; in 1.x and 2.x its first byte is the type. Before a token, the driver must pass
   * in the multicasts queued on all rings' sockets, because they may have been sent earlier.
   */
  receive(now: number, ring: number, buf: Uint8Array, off: number, len: number, from: string): void
  /**
   * Reports that this node is the ring's only member, until it next sends a token to another node. With no peer to test
   * with, FAULTY rings are re-enabled after one test interval.
   */
  alone(): void
  expire(now: number): void
  /** Returns when `expire` is next due, or Infinity if never. */
  nextDeadline(): number
  /** Re-enables all rings at an administrator's request (corosync-cfgtool -r, which acts on all nodes). */
  enableAll(now: number): void
  status(ring: number): RingStatus
}

/** The behaviour that differs between the modes. `rrp_mode: none` is passive mode with one ring. */
export interface RingAlgorithm {
  multicastRings(): number
  tokenRings(): number
  receiveToken(now: number, ring: number, seq: number, buf: Uint8Array, off: number, len: number, from: string): void
  receiveOther(now: number, ring: number, buf: Uint8Array, off: number, len: number, from: string): void
  /** Called when a ring is enabled, regardless of its previous state. */
  enabled(ring: number): void
  expire(now: number): void
  nextDeadline(): number
}
