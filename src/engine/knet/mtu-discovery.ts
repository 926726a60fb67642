// Finds the largest IP packet that one path carries, with probes that the peer answers (spec: knet 7.4). In: the send
// result of each probe, answers, the time. Out: the next size to probe, finally the largest one that works. Must not
// know: packets, the data that waits for the result.
//
// The kernel usually knows the size, and one probe confirms it. If larger packets are lost silently, a binary search
// finds the limit. A probe without an answer is repeated, because a single packet may be lost by chance.

import type { ProbeResult } from './types.js'

/** Asks for everything, so that the kernel says what there is. */
export const MTU_MAX = 65535
/** Probes of a size before it counts as too large. */
const TRIES = 3
/** The least that a probe waits for its answer, and how often the measured latency. */
const WAIT_MIN_MS = 100
const WAIT_LATENCIES = 8
/** Sizes without an answer, in measurements that agree, after which the path counts as a black hole. */
const BLACK_HOLE_SIZES = 2

export class MtuDiscovery {
  /** Idle, about to send a probe of `size`, waiting for its answer, or done: `size` is the result. */
  state: 'idle' | 'probe' | 'waiting' | 'done' = 'idle'
  size = 0
  deadline = Number.POSITIVE_INFINITY
  /** When the first probe of this size left. */
  askedAt = 0
  /** For explanations: the path drops packets above this size without an ICMP error. 0 if it is not known to. */
  blackHoleMtu = 0
  /** The sizes that got no reply in this measurement, and whether a size got one only when repeated. */
  #unansweredSizes = 0
  #sawLoss = false
  /** The last result without such loss, and the unanswered sizes of all measurements in a row that had it. */
  #evidence = { mtu: 0, sizes: 0 }
  #good = 0
  #bad = 0
  #tries = 0
  /** One size is to be confirmed; only if it is not there is more to find out. */
  #confirming = false
  #round: (size: number) => number = size => size

  /** `good` is known to work. `round`: sizes that probes can have; with a cipher they end on a block. */
  measure(good: number, round: (size: number) => number): void {
    this.#begin(good, round, false)
    this.#try(round(MTU_MAX))
  }

  /** Whether `size` still works; measures again if it does not. */
  confirm(size: number, good: number, round: (size: number) => number): void {
    this.#begin(good, round, true)
    this.#try(size)
  }

  stop(): void {
    this.state = 'idle'
    this.deadline = Number.POSITIVE_INFINITY
  }

  /** How the probe left. */
  sent(now: number, result: ProbeResult, latencyMs: number): void {
    if (result === 'sent' || result === 'failed') {
      this.state = 'waiting'
      // Twice as long each time, for a peer that is busy.
      this.deadline = now + Math.max(WAIT_MIN_MS, WAIT_LATENCIES * latencyMs) * 2 ** Math.min(this.#tries, TRIES - 1)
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

  /** The peer has received a probe of this size. */
  answered(size: number): void {
    if (this.state !== 'waiting' || size !== this.size) return
    this.#good = size
    if (this.#tries > 1) this.#sawLoss = true
    if (this.#confirming) this.#finish()
    else this.#next()
  }

  /** No answer in time. A peer that has not answered pings either since `askedAt` says nothing about sizes. */
  expired(pingsAnswered: boolean): void {
    if (this.#tries < TRIES || !pingsAnswered) this.state = 'probe'
    else {
      this.#unansweredSizes++
      this.#tooLarge()
    }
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
    if (!this.#confirming) this.#judgeBlackHole()
  }

  #judgeBlackHole(): void {
    if (this.#unansweredSizes > 0 && this.#sawLoss) return
    const earlier = this.#unansweredSizes > 0 && this.#evidence.mtu === this.size ? this.#evidence.sizes : 0
    this.#evidence = { mtu: this.size, sizes: earlier + this.#unansweredSizes }
    this.blackHoleMtu = this.#evidence.sizes >= BLACK_HOLE_SIZES ? this.size : 0
  }

  #try(size: number): void {
    this.size = size
    this.#tries = 0
    this.state = 'probe'
    this.deadline = Number.NEGATIVE_INFINITY
  }
}
