// Distinguishes a path that drops large packets from one that loses packets at random, and finds its MTU. Each round
// sends two probes: one of the size under test, then a companion of a size that is known to pass. A size counts as too
// large only after its companions got many replies. In: replies. Out: the next pair of probes, and finally a result. No
// I/O.

/** The initial IP size of the control probe that accompanies each test probe. Every path carries this size. */
export const SMALL_PROBE_BYTES = 96
/**
 * A size is proven too large once this many control probes got a reply while it got none. At any rate of random loss,
 * the chance of a false proof is 1 in 2^16.
 */
const PROOF_ANSWERS = 16
/** The number of control probe replies needed to reject an intermediate size. The final proof corrects any mistake. */
const STEP_ANSWERS = 2
/** The search gives up after this many rounds in a row without any answer. */
const SILENT_ROUNDS_MAX = 30

/**
 * The result of an MTU search. `mtu` is the largest IP packet that passes, if that is less than the size under test.
 */
export type MtuResult = { readonly mtu: number } | 'passes' | 'unanswered'

export interface ProbePair {
  readonly bytes: number
  readonly controlBytes: number
}

export class MtuSearch {
  /** The outcome of the MTU search, or undefined while it is running. */
  result: MtuResult | undefined
  readonly #fullBytes: number
  #good = SMALL_PROBE_BYTES
  #bad: number
  #size: number
  #needed = PROOF_ANSWERS
  #answers = 0
  #silentRounds = 0

  /** `fullBytes`: the IP size that the path should carry. */
  constructor(fullBytes: number) {
    this.#fullBytes = fullBytes
    this.#bad = fullBytes
    this.#size = fullBytes
  }

  /** The probe sizes for the next round; undefined once there is a result. */
  nextRound(): ProbePair | undefined {
    if (this.#silentRounds++ >= SILENT_ROUNDS_MAX) this.result ??= 'unanswered'
    return this.result === undefined ? { bytes: this.#size, controlBytes: this.#good } : undefined
  }

  /** A probe of `bytes` got a reply. It was sent in a round for the size `roundBytes`. */
  answered(roundBytes: number, bytes: number): void {
    if (this.result !== undefined) return
    this.#silentRounds = 0
    if (bytes === this.#fullBytes) this.result = 'passes'
    else if (bytes > this.#good) {
      this.#good = bytes
      if (bytes >= this.#bad) this.#bad = this.#fullBytes
      this.#narrow()
    } else if (roundBytes === this.#size && ++this.#answers >= this.#needed) this.#tooLarge()
  }

  #tooLarge(): void {
    if (this.#size === this.#good + 1 && this.#needed === PROOF_ANSWERS) {
      this.result = { mtu: this.#good }
      return
    }
    this.#bad = this.#size
    this.#narrow()
  }

  #narrow(): void {
    this.#size = Math.ceil((this.#good + this.#bad) / 2)
    this.#needed = this.#size === this.#bad ? PROOF_ANSWERS : STEP_ANSWERS
    this.#answers = 0
  }
}
