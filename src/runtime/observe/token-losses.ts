// Locates packet loss from the hops on which tokens were lost. In: lost tokens, which every member learns of. Out: the
// lossy node or path. Example: in the ring 1, 2, 3, losses on 1-2 and 2-3 but not on 3-1 point at node 2. Node 2 itself
// comes to the same result, although all its peers look lossy to it.

import type { Suspect } from './sickness.js'

/** No hop is judged before one has lost this many tokens. With fewer, a lossy hop could look clean by chance. */
export const LOSSES_NEEDED = 20
/** A hop is clean if it has lost less than this share of what the worst hop has lost. */
const CLEAN_SHARE = 0.2
/** Less loss than this is not reported. */
const LOSS_MIN = 0.005
/** When a hop has lost this many tokens, all counts are halved, so that they follow a change. */
const LOSSES_MAX = 200
/** A hop is forgotten after this long without a loss. */
const FORGET_MS = 60_000

interface Hop {
  readonly from: number
  readonly to: number
  lost: number
  lastAt: number
  /** The rotation from which `lost` counts. */
  firstRotation: number
  /** The delay that has not been reported yet. */
  delayMs: number
}

export interface LocatedLoss extends Suspect {
  /** The share of lost packets in one direction, from 0 to 1. */
  readonly loss: number
  readonly stallMs: number
}

export class TokenLosses {
  /** The hops of the current ring that have lost tokens. */
  #hops: Hop[] = []

  /** Forgets all hops, because the ring has other members. */
  clear(): void {
    this.#hops = []
  }

  /** Counts a lost token, and returns where the loss is once that is known. `rotation` counts the token's visits. */
  add(now: number, rotation: number, from: number, to: number, delayMs: number): LocatedLoss | undefined {
    // The count of rotations restarts when the statistics are cleared.
    this.#hops = this.#hops.filter(({ lastAt, firstRotation }) => now - lastAt < FORGET_MS && firstRotation < rotation)
    let hop = this.#hops.find(known => known.from === from && known.to === to)
    if (hop === undefined) {
      hop = { from, to, lost: 0, lastAt: now, firstRotation: rotation - 1, delayMs: 0 }
      this.#hops.push(hop)
    }
    hop.lastAt = now
    hop.delayMs += delayMs
    if (++hop.lost >= LOSSES_MAX) this.#halve(rotation)
    return this.#locate(hop, rotation)
  }

  #halve(rotation: number): void {
    for (const hop of this.#hops) {
      hop.lost /= 2
      hop.delayMs /= 2
      hop.firstRotation = (hop.firstRotation + rotation) / 2
    }
  }

  #locate(hop: Hop, rotation: number): LocatedLoss | undefined {
    const most = Math.max(...this.#hops.map(({ lost }) => lost))
    const lossy = this.#hops.filter(({ lost }) => lost >= CLEAN_SHARE * most)
    const loss = Math.min(1, hop.lost / (rotation - hop.firstRotation))
    if (hop.lost < LOSSES_NEEDED || !lossy.includes(hop) || loss < LOSS_MIN) return undefined
    const before = ({ from }: Hop): Hop | undefined => lossy.find(({ to }) => to === from)
    const after = ({ to }: Hop): Hop | undefined => lossy.find(({ from }) => from === to)
    const first = before(hop) ?? hop
    const second = after(first)
    const stallMs = hop.delayMs
    hop.delayMs = 0
    // In a longer series of lossy hops, a healthy node can lie between two lossy ones.
    const isOneNode = second !== undefined && before(first) === undefined && after(second) === undefined
    return isOneNode ? { nodeId: first.to, loss, stallMs } : { nodeId: hop.to, from: hop.from, loss, stallMs }
  }
}
