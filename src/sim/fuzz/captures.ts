// Traffic captured from the simulated ring: the datagrams of honest members by kind, and the ring state that they
// reveal. Input: every datagram sent. Output: datagrams to replay or mutate, ring ids and current sequence numbers.
// Must not depend on how they are used.

import {
  copyRingId,
  createCommitToken,
  createJoin,
  createMcastHeader,
  createMergeDetect,
  createOrfToken,
  createRingId,
  MessageType,
  type RingId,
  sameRingId,
  type WireGeneration,
} from '../../base/wire/generation.js'
import { isShortcutProbe } from '../packet-tap.js'

/**
 * The datagram kinds that the fuzzer distinguishes: the message types, with two variants each of mcast and memb_join.
 */
export const KINDS = [
  'orf_token',
  'mcast',
  'mcast (wrapper)',
  'memb_merge_detect',
  'memb_join',
  'memb_join (leave)',
  'memb_commit_token',
  'token_hold_cancel',
] as const
/** On a ring with the fast path, its probes are one more kind. */
export const FAST_PATH_KINDS = [...KINDS, 'fast path probe'] as const
export type Kind = (typeof FAST_PATH_KINDS)[number]

/** Destination of a datagram that was sent to all others. */
export const EVERYBODY = -1

export interface Captured {
  readonly bytes: Uint8Array
  /** Index of the sending host. */
  readonly from: number
  /** Index of the receiving host, or EVERYBODY. */
  readonly to: number
}

/** The number of recent and of older datagrams kept for each kind. */
const RECENT = 16
const OLD = 32
/** Every Nth datagram replaces one of the older datagrams. */
const OLD_INTERVAL = 20
/** The number of recent ring ids kept. */
const RINGS = 16
const WRAPPED = 1

class Shelf {
  readonly recent: Captured[] = []
  readonly old: Captured[] = []
  latest: Captured | undefined
  #count = 0

  add(captured: Captured): void {
    if (this.#count % OLD_INTERVAL === 0) this.old[(this.#count / OLD_INTERVAL) % OLD] = captured
    this.recent[this.#count % RECENT] = captured
    this.latest = captured
    this.#count++
  }
}

export class Captures {
  readonly #wire: WireGeneration
  readonly #shelves = new Map<Kind, Shelf>(FAST_PATH_KINDS.map(kind => [kind, new Shelf()]))
  /** Ring ids seen, the latest last. */
  readonly rings: RingId[] = []
  /** The most recently captured token. */
  readonly token = createOrfToken()
  /** The header of the most recently captured multicast. */
  readonly mcast = createMcastHeader()
  readonly #merge = createMergeDetect()
  readonly #join = createJoin()
  readonly #commit = createCommitToken()

  /** `wire` is used only to decode the captured datagrams. */
  constructor(wire: WireGeneration) {
    this.#wire = wire
  }

  note(from: number, to: number, buf: Uint8Array, off: number, len: number): void {
    const kind = this.#kindOf(buf, off, len)
    if (kind !== undefined) this.#shelves.get(kind)!.add({ bytes: buf.slice(off, off + len), from, to })
  }

  latest(kind: Kind): Captured | undefined {
    return this.#shelves.get(kind)!.latest
  }

  recent(kind: Kind): readonly Captured[] {
    return this.#shelves.get(kind)!.recent
  }

  old(kind: Kind): readonly Captured[] {
    return this.#shelves.get(kind)!.old
  }

  #kindOf(buf: Uint8Array, off: number, len: number): Kind | undefined {
    const wire = this.#wire
    switch (wire.open(buf, off, len)) {
      case MessageType.orfToken:
        if (wire.readToken(buf, off, len, this.token)) this.#noteRing(this.token.ring)
        return 'orf_token'
      case MessageType.mcast:
        if (wire.readMcast(buf, off, len, this.mcast)) this.#noteRing(this.mcast.ring)
        return this.mcast.encapsulated === WRAPPED ? 'mcast (wrapper)' : 'mcast'
      case MessageType.mergeDetect:
        wire.readMergeDetect(buf, off, len, this.#merge)
        return isShortcutProbe(this.#merge.probe) ? 'fast path probe' : 'memb_merge_detect'
      case MessageType.join:
        wire.readJoin(buf, off, len, this.#join)
        return this.#join.leave ? 'memb_join (leave)' : 'memb_join'
      case MessageType.commitToken:
        if (wire.readCommitToken(buf, off, len, this.#commit)) this.#noteRing(this.#commit.ring)
        return 'memb_commit_token'
      case MessageType.tokenHoldCancel:
        return 'token_hold_cancel'
      default:
        return undefined
    }
  }

  #noteRing(ring: RingId): void {
    const { rings } = this
    const last = rings[rings.length - 1]
    if (last !== undefined && sameRingId(last, ring)) return
    const at = rings.findIndex(known => sameRingId(known, ring))
    const kept = at >= 0 ? rings.splice(at, 1)[0]! : rings.length >= RINGS ? rings.shift()! : createRingId()
    copyRingId(ring, kept)
    rings.push(kept)
    this.#wire.hold?.([], rings, false)
  }
}
