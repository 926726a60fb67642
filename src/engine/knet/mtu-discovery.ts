// Path MTU discovery: finds the largest IP packet that one path carries, using probes that the peer answers (spec: knet
// 7.4). In: each probe's send result, replies and the time. Out: the next size to probe, and finally the largest size
// that works. It knows nothing about packet formats or queued data.
//
// The kernel usually knows the MTU, and one probe confirms it. If larger packets are dropped silently, a binary search
// finds the limit. An unanswered probe is retried many times, because packets may be lost by chance.

import type { ProbeResult } from './types.js'

/** The size of the first probe. It is the maximum, so that the kernel rejects it and reports the known path MTU. */
export const MTU_MAX = 65535
/** The first probes of a size wait for the full timeout, which doubles this many times, in case the peer is busy. */
const SLOW_TRIES = 2
/**
 * If the peer answers pings meanwhile, this many probes follow quickly before the size counts as too large. With 30 %
 * loss in each direction, all of them fail once in ten million times.
 */
const QUICK_TRIES = 24
const QUICK_TRIES_PER_WAIT = 8
/** The probe timeout: a minimum in milliseconds, and a multiple of the measured latency. */
const WAIT_MIN_MS = 100
const WAIT_LATENCIES = 8
/**
 * A path counts as an MTU black hole once this many probe sizes got no reply, over consecutive searches that found the
 * same MTU.
 */
const BLACK_HOLE_SIZES = 2

export class MtuDiscovery {
  /**
   * The search state: `idle`, `probe` (a probe of `size` must be sent), `waiting` (for its reply), or `done` (`size` is
   * the MTU).
   */
  state: 'idle' | 'probe' | 'waiting' | 'done' = 'idle'
  size = 0
  deadline = Number.POSITIVE_INFINITY
  /** The time at which the first probe of the current size was sent. */
  askedAt = 0
  /** For diagnostics: the size above which the path drops packets without an ICMP error, or 0 if none is known. */
  blackHoleMtu = 0
  /** The number of probe sizes that got no reply in the current MTU search, and whether any probe needed a retry. */
  #unansweredSizes = 0
  #sawLoss = false
  /**
   * Evidence of an MTU black hole: the last MTU found without random loss, and the number of unanswered probe sizes in
   * consecutive searches that found it.
   */
  #evidence = { mtu: 0, sizes: 0 }
  #good = 0
  #bad = 0
  #tries = 0
  #quickTries = 0
  /** True while confirming a known MTU. A full search starts only if the confirmation fails. */
  #confirming = false
  #round: (size: number) => number = size => size

  /**
   * Starts a full search. `good` is a size known to work. `round` rounds to a valid probe size, such as a cipher block
   * boundary.
   */
  measure(good: number, round: (size: number) => number): void {
    this.#begin(good, round, false)
    this.#try(round(MTU_MAX))
  }

  /** Checks that `size` still works, and starts a full search if it does not. */
  confirm(size: number, good: number, round: (size: number) => number): void {
    this.#begin(good, round, true)
    this.#try(size)
  }

  /** Whether a ping should follow the next probe, to tell a lost probe from a slow or absent peer. */
  get needsPing(): boolean {
    return this.#tries > 0 && this.#quickTries === 0
  }

  stop(): void {
    this.state = 'idle'
    this.deadline = Number.POSITIVE_INFINITY
  }

  /** Records the result of sending a probe. */
  sent(now: number, result: ProbeResult, latencyMs: number): void {
    if (result === 'sent' || result === 'failed') {
      this.state = 'waiting'
      this.deadline = now + Math.max(WAIT_MIN_MS, WAIT_LATENCIES * latencyMs) * this.#waitFactor
      if (this.#tries++ === 0) this.askedAt = now
      return
    }
    const offered = typeof result === 'number' ? this.#round(result) : 0
    if (offered <= this.#good || offered >= this.size) {
      this.#tooLarge()
      return
    }
    this.#confirming = false
    this.#bad = (result as number) + 1
    this.#try(offered)
  }

  /** Records that the peer received a probe of this size. */
  answered(size: number): void {
    if (this.state !== 'waiting' || size !== this.size) return
    this.#good = size
    if (this.#tries > 1) this.#sawLoss = true
    if (this.#confirming) this.#finish()
    else this.#next()
  }

  /** Handles a probe timeout. The probe counts as too large only if the peer answered a ping sent after `askedAt`. */
  expired(pingsAnswered: boolean): void {
    if (this.#tries >= SLOW_TRIES && pingsAnswered) this.#quickTries++
    // rule: repeat-lost-probes
    if (this.#quickTries <= QUICK_TRIES) this.state = 'probe'
    else {
      this.#unansweredSizes++
      this.#tooLarge()
    }
  }

  get #waitFactor(): number {
    if (this.#quickTries === 0) return 2 ** Math.min(this.#tries, SLOW_TRIES)
    return this.#quickTries < QUICK_TRIES ? 1 / QUICK_TRIES_PER_WAIT : 1
  }

  #begin(good: number, round: (size: number) => number, confirming: boolean): void {
    this.#good = good
    this.#bad = MTU_MAX + 1
    this.#unansweredSizes = 0
    this.#sawLoss = false
    this.#round = round
    this.#confirming = confirming
  }

  #tooLarge(): void {
    this.#confirming = false
    this.#bad = this.size
    this.#next()
  }

  #next(): void {
    const largest = this.#round(this.#bad - 1)
    if (largest <= this.#good) {
      this.#finish()
      return
    }
    const middle = this.#round(Math.floor((this.#good + this.#bad) / 2))
    this.#try(middle > this.#good ? middle : largest)
  }

  #finish(): void {
    this.stop()
    this.state = 'done'
    this.size = this.#good
    if (!this.#confirming) this.#evaluateBlackHole()
  }

  #evaluateBlackHole(): void {
    if (this.#unansweredSizes > 0 && this.#sawLoss) return
    const earlier = this.#unansweredSizes > 0 && this.#evidence.mtu === this.size ? this.#evidence.sizes : 0
    this.#evidence = { mtu: this.size, sizes: earlier + this.#unansweredSizes }
    this.blackHoleMtu = this.#evidence.sizes >= BLACK_HOLE_SIZES ? this.size : 0
  }

  #try(size: number): void {
    this.size = size
    this.#tries = 0
    this.#quickTries = 0
    this.state = 'probe'
    this.deadline = Number.NEGATIVE_INFINITY
  }
}
