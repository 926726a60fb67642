// Congestion control for the larger window that a ring has agreed on (../membership/window-offer.ts): how much of it is
// used, between the configured window and the agreed one. A larger window saves token rotations, which helps only while
// the links have capacity to spare. On a slow link it fills queues, delays the other members and causes loss. In: the
// token and the time, at every visit. Out: the window. Every member sees the same rotations and the same aru, so all
// reach about the same window without exchanging it.

import type { OrfToken } from '../../../base/wire/generation.js'
import type { TotemParameters } from '../parameters.js'
import { seqLess } from '../sequence.js'

/** The threshold for a fast network, 200 Mbit/s. Below it, the configured window already saturates the links. */
const FAST_BYTES_PER_MS = 25_000
/** The window grows by this fraction per rotation: from 50 to 300 in 15 rotations. */
const GROWTH = 1 / 8
/**
 * After a loss, the window is capped at half its size for this many rotations, within the bounds below. A lost message
 * delays delivery by about 7 rotations. A lost token stalls the ring, and gets the longest pause.
 */
const PAUSE_ROTATIONS = 200
export const PAUSE_MIN_MS = 1000
export const PAUSE_MAX_MS = 10_000

export type WindowTuning = Pick<TotemParameters, 'netMtu' | 'tokenRetransmitMs'>
type TokenMarks = Pick<OrfToken, 'seq' | 'aru' | 'fcc'>

/**
 * The messages that a member may send per token visit with an agreed window: about a third, like the default 17 of 50.
 */
export function visitShare(window: number): number {
  return Math.ceil(window / 3)
}

export class AdaptiveWindow {
  /** The current window: the number of messages that the whole ring may send in one rotation. */
  size: number
  readonly #min: number
  readonly #max: number
  /** The cap on the window after the last loss, and when it expires. */
  #ceiling: number
  #ceilingUntil = Number.NEGATIVE_INFINITY
  #wasLosing = false
  #wasSlow = false
  /** The shortest token rotation time seen on this ring, which is its latency without queueing. */
  #baseRotationMs = Number.POSITIVE_INFINITY
  /**
   * The time of the last token visit; undefined before the first visit, and while the ring is idle and may hold the
   * token.
   */
  #visitedAt: number | undefined
  /** The token's seq at the end of the last visit, and of the one before. */
  #lastSeq: number | undefined
  #earlierSeq: number | undefined

  constructor(min: number, max: number) {
    this.size = min
    this.#min = min
    this.#max = max
    this.#ceiling = max
  }

  /** Adjusts the window to the rotation that ends with this token. */
  visitBegins(now: number, token: TokenMarks, { netMtu, tokenRetransmitMs }: WindowTuning): void {
    const rotationMs = this.#visitedAt === undefined ? undefined : now - this.#visitedAt
    // Treat a message as lost if it is still missing two rotations after it was sent. A retransmit request would reveal
    // the loss only after `miss_count_const` rotations.
    const lostMessage = this.#earlierSeq !== undefined && seqLess(token.aru, this.#earlierSeq)
    const lostToken = rotationMs !== undefined && rotationMs >= tokenRetransmitMs && token.fcc > 0
    if (lostMessage || lostToken) this.#backOff(now, rotationMs ?? 0, lostToken)
    else if (rotationMs !== undefined) this.#followDelay(now, rotationMs, token.fcc, netMtu)
    this.#wasLosing = lostMessage || lostToken
  }

  /**
   * Records the end of a token visit. If `isHeld`, the ring is idle and the next rotation time is not a useful sample.
   */
  visitEnds(now: number, token: TokenMarks, isHeld: boolean): void {
    this.#visitedAt = isHeld ? undefined : now
    this.#earlierSeq = this.#lastSeq
    this.#lastSeq = token.seq
  }

  #backOff(now: number, rotationMs: number, lostToken: boolean): void {
    const isNew = !this.#wasLosing
    const wasLarger = this.size > this.#min
    this.#halve()
    if (isNew) this.#ceiling = this.size
    if (wasLarger) {
      const pauseMs = Math.min(Math.max(PAUSE_ROTATIONS * rotationMs, PAUSE_MIN_MS), PAUSE_MAX_MS)
      this.#ceilingUntil = Math.max(this.#ceilingUntil, now + pauseMs)
    } else if (isNew || lostToken) {
      // The network loses packets even at the configured window, so capping the window for longer would not prevent
      // loss.
      this.#ceilingUntil = now + PAUSE_MIN_MS
    }
  }

  #followDelay(now: number, rotationMs: number, messages: number, netMtu: number): void {
    const baseMs = Math.min(this.#baseRotationMs, rotationMs)
    this.#baseRotationMs = baseMs
    if (messages < visitShare(this.#min)) return
    // A rotation is slow if its queueing delay exceeds both the base latency and the transmission time on a fast
    // network. Between distant sites, the window can thus grow until it doubles the rotation time.
    const isSlow = rotationMs - baseMs > Math.max(baseMs, (messages * netMtu) / FAST_BYTES_PER_MS)
    // A single slow rotation is usually just a process waiting for a CPU.
    if (isSlow && this.#wasSlow) this.#halve()
    else if (isSlow) this.size = Math.max(this.#min, Math.floor(this.size / (1 + GROWTH)))
    else if (messages >= visitShare(this.size)) {
      this.size = Math.min(Math.ceil(this.size * (1 + GROWTH)), now < this.#ceilingUntil ? this.#ceiling : this.#max)
    }
    this.#wasSlow = isSlow
  }

  #halve(): void {
    this.size = Math.max(this.#min, this.size >> 1)
  }
}
