// The recorded packets of one ring in sequence number order, and the merge's progress through them. Sequence numbers
// wrap, so they are compared relative to one recorded number.

import type { RingIdentity } from '../../engine/totem/types.js'

/** The largest plausible gap in sequence numbers. A ring has at most a window of a few hundred packets in flight. */
const HOLE_MAX = 1 << 16

export interface Packet {
  readonly seq: number
  /** The number of recorded events that assign this packet's sequence number and have not been merged yet. */
  numberings: number
  /** The sender according to the first recorded delivery, or undefined if no delivery was recorded. */
  origin: number | undefined
}

export class RingOrder {
  readonly ring: RingIdentity
  /** The number of recorded installations of this ring that have not been merged yet. */
  installations = 0
  /** The number of this ring's packets that have been merged into the common event order. */
  passed = 0
  packets: readonly Packet[] = []
  readonly #seen = new Map<number, Packet>()
  #places = new Map<number, number>()

  constructor(ring: RingIdentity) {
    this.ring = ring
  }

  saw(seq: number, origin: number | undefined): void {
    let packet = this.#seen.get(seq)
    if (packet === undefined) {
      packet = { seq, numberings: 0, origin: undefined }
      this.#seen.set(seq, packet)
    }
    if (origin === undefined) packet.numberings++
    else packet.origin ??= origin
  }

  /**
   * Sorts the packets once all recordings are scanned. Returns those whose numbers are too distant to belong to this
   * ring.
   */
  close(): readonly Packet[] {
    const seen = [...this.#seen.values()]
    const reference = seen[0]?.seq ?? 0
    seen.sort((a, b) => ((a.seq - reference) | 0) - ((b.seq - reference) | 0))
    const packets: Packet[] = []
    let strange: readonly Packet[] = []
    for (const [i, packet] of seen.entries()) {
      const last = packets.at(-1)
      if (last !== undefined) {
        const hole = ((packet.seq - last.seq) >>> 0) - 1
        if (hole > HOLE_MAX) {
          strange = seen.slice(i)
          break
        }
        for (let k = 1; k <= hole; k++) packets.push({ seq: (last.seq + k) >>> 0, numberings: 0, origin: undefined })
      }
      packets.push(packet)
    }
    this.packets = packets
    this.#places = new Map(packets.map(({ seq }, place) => [seq, place]))
    this.#seen.clear()
    return strange
  }

  /** Whether the merge can advance to `place` without skipping a recorded numbering. */
  canPass(place: number): boolean {
    for (let i = this.passed; i < place; i++) if (this.packets[i]!.numberings > 0) return false
    return true
  }

  /** The position of a packet, or undefined if it does not belong to this ring. */
  placeOf(seq: number): number | undefined {
    return this.#places.get(seq)
  }
}
