// The simulated attacker. It builds datagrams from captured traffic or from scratch, in four modes ("tempers"):
//
// - garbage: invalid for every member at all times. This holds by construction; no decoder is consulted.
// - replay: an exact copy of an honest member's datagram, sent to one of its original recipients.
// - outsider: membership messages with any claimed sender, and messages of rings that have no members.
// - insider: tokens, multicasts and commit tokens of live rings, spliced, bit-flipped or altered.
//
// Input: a random generator and captures. Output: one datagram at a time, in a reused buffer. Must not depend on nodes
// or checkers.

import { copyRingId, FRAME_SIZE_MAX, PROCESSOR_COUNT_MAX, type WireGeneration } from '../../base/wire/generation.js'
import { MERGE_LENGTH } from '../../base/wire/generation3.js'
import { WRAPPER } from '../../engine/totem/ordering/receive-log.js'
import type { Prng } from '../prng.js'
import { type Captured, type Captures, EVERYBODY, FAST_PATH_KINDS, KINDS, type Kind } from './captures.js'
import { type Layout, layoutOf, setCount } from './layout.js'
import { MessageForge } from './message-forge.js'
import type { Payload, PayloadForge } from './payload.js'
import type { Values } from './values.js'

/** The category under which a datagram is counted: its kind, or the kind of the datagram it was derived from. */
export type Label = Kind | Payload

/** A datagram built by the attacker. Its buffer is reused for the next one. */
export interface Shot {
  label: Label
  readonly buf: Uint8Array
  len: number
  /** Index of the receiving host, or EVERYBODY. */
  to: number
}

export interface AttackerOptions {
  readonly prng: Prng
  /** The wire codecs, one for each byte order. */
  readonly wires: readonly [WireGeneration, WireGeneration]
  readonly captures: Captures
  readonly values: Values
  readonly payloads: PayloadForge
  readonly hosts: number
  /** Longest datagram that members send. */
  readonly frameSize: number
  readonly hasFastPath?: boolean
}

const BUFFER_LENGTH = FRAME_SIZE_MAX + 4096
/** The largest datagram of UDP over IPv4. */
const LONGEST = 65507

type Flaw = 'truncated' | 'header' | 'type' | 'count' | 'number' | 'nobody' | 'non-member'

/** For each message kind, the flaws that make it invalid for every receiver. */
const FLAWS: Readonly<Record<Kind, readonly Flaw[]>> = {
  orf_token: ['truncated', 'header', 'type', 'count', 'count', 'number'],
  mcast: ['truncated', 'header', 'type', 'number', 'nobody', 'non-member'],
  'mcast (wrapper)': ['truncated', 'header', 'type', 'number', 'nobody', 'non-member'],
  memb_merge_detect: ['truncated', 'header', 'type', 'number', 'nobody'],
  'fast path probe': ['truncated', 'header', 'type', 'number', 'nobody'],
  memb_join: ['truncated', 'header', 'type', 'count', 'count', 'number', 'nobody'],
  'memb_join (leave)': ['truncated', 'header', 'type', 'count', 'number', 'nobody'],
  memb_commit_token: ['truncated', 'header', 'type', 'count', 'count', 'number', 'nobody'],
  token_hold_cancel: ['truncated', 'header', 'type', 'number'],
}

const TASTES: readonly (readonly Kind[])[] = [
  ...KINDS.map(kind => [kind]),
  ['orf_token', 'mcast'],
  ['orf_token', 'mcast', 'mcast (wrapper)', 'token_hold_cancel'],
  ['memb_join', 'memb_commit_token'],
  ['memb_commit_token', 'orf_token', 'mcast (wrapper)'],
]

const FAST_PATH_TASTES: readonly (readonly Kind[])[] = [
  ...TASTES,
  ['fast path probe'],
  ['fast path probe'],
  ['fast path probe', 'mcast'],
  ['fast path probe', 'orf_token', 'token_hold_cancel'],
]

export class Attacker {
  readonly #prng: Prng
  readonly #wires: readonly [WireGeneration, WireGeneration]
  readonly #layouts: readonly [Layout, Layout]
  readonly #captures: Captures
  readonly #values: Values
  readonly #payloads: PayloadForge
  readonly #hosts: number
  readonly #frameSize: number
  readonly #shot: Shot = { label: 'orf_token', buf: new Uint8Array(BUFFER_LENGTH), len: 0, to: 0 }
  readonly #kinds: readonly Kind[]
  readonly #tastes: readonly (readonly Kind[])[]
  #order: 0 | 1 = 0
  /** The message kinds currently forged in insider mode. */
  #taste: readonly Kind[] = KINDS
  readonly #forge: MessageForge

  constructor(options: AttackerOptions) {
    this.#prng = options.prng
    this.#wires = options.wires
    this.#layouts = [layoutOf(options.wires[0]), layoutOf(options.wires[1])]
    this.#captures = options.captures
    this.#values = options.values
    this.#payloads = options.payloads
    this.#hosts = options.hosts
    this.#frameSize = options.frameSize
    this.#kinds = options.hasFastPath ? FAST_PATH_KINDS : KINDS
    this.#tastes = options.hasFastPath ? FAST_PATH_TASTES : TASTES
    this.#forge = new MessageForge({ ...options, wire: options.wires[0], datagram: this.#shot })
  }

  get #wire(): WireGeneration {
    return this.#wires[this.#order]
  }

  get #layout(): Layout {
    return this.#layouts[this.#order]
  }

  /**
   * Picks new message kinds for insider mode. A single kind reaches states that a mixture would disrupt immediately.
   */
  choose(): void {
    this.#taste = this.#prng.chance(0.3) ? this.#kinds : this.#prng.pick(this.#tastes)
  }

  // ---- garbage ---------------------------------------------------------------------------------------------------

  /**
   * Builds an invalid datagram. `settled` means that all members are on the most recently seen ring and will stay
   * there.
   */
  garbage(settled: boolean): Shot {
    const prng = this.#prng
    const shot = this.#begin(prng.pick(this.#kinds))
    this.#aim()
    const kind = shot.label as Kind
    this.#load(kind)
    let flaw = prng.pick(FLAWS[kind])
    if (flaw === 'non-member' && !settled) flaw = 'truncated'
    // Remove optional fields, because truncating them leaves a valid message: the target in legacy generations, and the
    // notes of a join.
    if (flaw === 'truncated') this.#forge.merge.targetNodeId = 0
    this.#forge.join.notes = undefined
    if (flaw === 'nobody') this.#forge.nameNobody(kind)
    if (flaw === 'non-member') this.#asNonMember()
    this.#forge.encode(kind)
    switch (flaw) {
      case 'truncated':
        // A probe is valid without its values.
        if (kind === 'fast path probe') shot.len = MERGE_LENGTH
        shot.len = prng.int(isMcast(kind) ? this.#wire.mcastHeaderLength : shot.len)
        break
      case 'header':
        shot.buf[prng.pick(this.#layout.marks)]! ^= 1 + prng.int(255)
        break
      case 'type':
        shot.buf[this.#layout.typeAt] = 6 + prng.int(250)
        break
      case 'count':
        this.#miscount(kind)
        break
      case 'number':
        // Make the ring sequence number exceed the safe integer range, which no real ring reaches.
        shot.buf[this.#layout.ringSeqHigh[kind]] = 1 + prng.int(255)
        break
    }
    return shot
  }

  /** Corrupts a count: it either exceeds the entries present, or exceeds the limit with all entries present. */
  #miscount(kind: Kind): void {
    const prng = this.#prng
    const shot = this.#shot
    const field = prng.pick(this.#layout.counts[kind]!)
    if (field.entryLength === 0) {
      // This field is an index, so point it past the end of the list.
      setCount(field, shot.buf, this.#forge.commit.members.length + 1 + prng.int(1000), this.#wire.littleEndian)
    } else if (prng.chance(0.5)) {
      const most = Math.floor((LONGEST - shot.len) / field.entryLength)
      const count = PROCESSOR_COUNT_MAX + 1 + prng.int(Math.max(1, most - 2 * PROCESSOR_COUNT_MAX))
      const end = Math.min(LONGEST, shot.len + count * field.entryLength)
      shot.buf.fill(1 + prng.int(255), shot.len, end)
      shot.len = end
      setCount(field, shot.buf, count, this.#wire.littleEndian)
    } else {
      const most = Math.ceil(shot.len / field.entryLength)
      setCount(
        field,
        shot.buf,
        most + prng.pick([1, 1000, 0x3fffffff, 0x7fffffff - most, 0xffffffff - most]),
        this.#wire.littleEndian,
      )
    }
  }

  /** Makes the multicast claim the current ring and a non-member sender, or two different senders. */
  #asNonMember(): void {
    const mcast = this.#forge.mcast
    const nonMember = this.#values.nonMemberId()
    copyRingId(this.#captures.rings[this.#captures.rings.length - 1]!, mcast.ring)
    mcast.nodeId = nonMember
    if (this.#prng.chance(0.7)) mcast.systemFrom = this.#values.processorOf(nonMember)
    else mcast.systemFrom = this.#values.processorOf(this.#values.memberId())
  }

  // ---- replay ----------------------------------------------------------------------------------------------------

  /** Copies a captured datagram. Returns undefined if there is none yet. */
  replay(): Shot | undefined {
    const shot = this.#begin(this.#prng.pick(this.#kinds))
    const captured = this.#pick(shot.label as Kind)
    if (captured === undefined) return undefined
    shot.buf.set(captured.bytes)
    shot.len = captured.bytes.length
    shot.to = captured.to
    if (captured.to === EVERYBODY) {
      // Pick one of the original recipients, which exclude the sender.
      shot.to = (captured.from + 1 + this.#prng.int(this.#hosts - 1)) % this.#hosts
    }
    return shot
  }

  // ---- outsider --------------------------------------------------------------------------------------------------

  /** Builds an outsider's datagram. All members have left every ring with a sequence number below `oldest`. */
  outsider(oldest: number): Shot {
    const prng = this.#prng
    const kind = prng.pick([...this.#kinds, 'memb_join', 'memb_join', 'memb_merge_detect'] as const)
    const shot = this.#begin(kind)
    this.#aim()
    this.#load(kind)
    this.#forge.change(kind)
    switch (kind) {
      case 'orf_token':
        this.#values.deadRing(this.#forge.token.ring, oldest)
        break
      case 'mcast':
      case 'mcast (wrapper)':
        this.#values.deadRing(this.#forge.mcast.ring, oldest)
        break
      case 'fast path probe':
        if (prng.chance(0.5)) this.#values.deadRing(this.#forge.probe.ring, oldest)
        else this.#forge.probe.nodeId = this.#values.nonMemberId()
        break
      case 'memb_commit_token':
        // A node in the gather state would accept a higher number as a proposed ring.
        this.#values.deadRing(this.#forge.commit.ring, oldest)
        this.#forge.commit.ring.seq = prng.int(Math.max(1, oldest))
        break
    }
    this.#forge.encode(kind)
    return shot
  }

  // ---- insider ---------------------------------------------------------------------------------------------------

  insider(): Shot {
    const prng = this.#prng
    const kind = prng.pick(this.#taste)
    const shot = this.#begin(kind)
    this.#aim()
    if (prng.chance(0.15)) {
      // Send an unmodified datagram to the wrong receiver or at the wrong time.
      const captured = this.#pick(kind)
      if (captured !== undefined) {
        shot.buf.set(captured.bytes)
        shot.len = captured.bytes.length
        return shot
      }
    }
    this.#load(kind)
    this.#forge.change(kind)
    this.#forge.encode(kind)
    if (isMcast(kind) && prng.chance(0.6)) {
      const header = this.#wire.mcastHeaderLength
      const little = prng.chance(0.95) ? this.#wire.littleEndian : !this.#wire.littleEndian
      shot.len = header + this.#payloads.write(shot.buf, header, this.#frameSize - 2 * header, little)
      shot.label = this.#payloads.about
      if (kind === 'mcast (wrapper)') this.#wrap()
    }
    if (prng.chance(0.25)) this.#damage()
    return shot
  }

  /**
   * Builds an insider's datagram that is wrong only in what the fast path reads. Unlike other forgeries, most of these
   * leave the ring working, so they reach its loans and rounds.
   */
  shortcut(): Shot {
    const prng = this.#prng
    const kind = prng.chance(0.9) ? 'fast path probe' : prng.pick(['mcast', 'mcast', 'orf_token'] as const)
    const shot = this.#begin(kind)
    this.#aim()
    const captured = prng.chance(0.7) ? this.#captures.latest(kind) : this.#pick(kind)
    if (captured === undefined || !this.#forge.decode(kind, captured.bytes)) this.#forge.invent(kind)
    this.#forge.changeFastPath(kind)
    this.#forge.encode(kind)
    return shot
  }

  /** Encapsulates the multicast in the buffer in another multicast. */
  #wrap(): void {
    const shot = this.#shot
    const header = this.#wire.mcastHeaderLength
    shot.buf.copyWithin(header, 0, shot.len)
    shot.len += header
    const mcast = this.#forge.mcast
    this.#values.ring(mcast.ring)
    mcast.seq = this.#values.seq()
    mcast.encapsulated = WRAPPER
    this.#wire.writeMcast(mcast, shot.buf, 0)
  }

  /** Corrupts the raw bytes: flips bits, changes the length or splices two datagrams. */
  #damage(): void {
    const prng = this.#prng
    const shot = this.#shot
    switch (prng.int(4)) {
      case 0:
        for (let i = 1 + prng.int(8); i > 0 && shot.len > 0; i--) shot.buf[prng.int(shot.len)]! ^= 1 << prng.int(8)
        break
      case 1:
        shot.len = prng.int(shot.len + 1)
        break
      case 2: {
        const end = Math.min(LONGEST, shot.len + (prng.chance(0.9) ? prng.int(400) : prng.int(LONGEST)))
        shot.buf.fill(prng.u32(), shot.len, end)
        shot.len = end
        break
      }
      default: {
        const tail = this.#pick(prng.pick(this.#kinds))?.bytes
        if (tail === undefined) break
        const at = prng.int(Math.min(shot.len, tail.length) + 1)
        shot.buf.set(tail.subarray(at), at)
        shot.len = tail.length
      }
    }
  }

  /** Whether the decoder accepts the datagram as well formed. */
  isLegible(shot: Shot): boolean {
    return this.#forge.isLegible(shot)
  }

  // ---- the parts -------------------------------------------------------------------------------------------------

  #begin(kind: Kind): Shot {
    this.#order = this.#prng.chance(0.5) ? 0 : 1
    this.#forge.wire = this.#wire
    this.#shot.label = kind
    this.#shot.len = 0
    return this.#shot
  }

  #aim(): void {
    this.#shot.to = this.#prng.chance(0.5) ? EVERYBODY : this.#prng.int(this.#hosts)
  }

  #pick(kind: Kind): Captured | undefined {
    const recent = this.#captures.recent(kind)
    if (recent.length === 0) return undefined
    if (this.#prng.chance(0.3)) return this.#captures.latest(kind)
    return this.#prng.pick(this.#prng.chance(0.7) ? recent : this.#captures.old(kind))
  }

  /**
   * Fills the record for `kind` from a captured datagram or from scratch. A multicast's payload is left in the buffer.
   */
  #load(kind: Kind): void {
    const captured = this.#prng.chance(0.85) ? this.#pick(kind) : undefined
    if (captured === undefined || !this.#forge.decode(kind, captured.bytes)) this.#forge.invent(kind)
  }
}

function isMcast(kind: Kind): boolean {
  return kind === 'mcast' || kind === 'mcast (wrapper)'
}

/** Formats a datagram as hex, truncated to 1500 bytes. */
export function hexOf({ buf, len }: Shot): string {
  let text = ''
  for (let i = 0; i < Math.min(len, 1500); i++) text += buf[i]!.toString(16).padStart(2, '0')
  return len > 1500 ? `${text}... (${len} bytes)` : text
}
