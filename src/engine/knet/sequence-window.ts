// Detects duplicate packets from one peer (spec: knet 4.2). A peer numbers its packets from 1 to 65535 and wraps
// around; a packet has the same number for all nodes and on all links. In: sequence numbers. Out: whether each is new.
//
// The window covers the last 16384 numbers. A number outside it could follow heavy loss or be a replay, so only a ping
// can move the window that far. (Libknet's window is 4096, and it treats a number outside it as a restarted sequence.)

/**
 * The window is twice the number of packets between two pings, so one lost ping is tolerated. Each token pass uses a
 * sequence number, and all nodes except the successor learn of those numbers only from pings.
 */
const WINDOW = 16_384
const NUMBERS = 0x1_0000

/** Whether `number` precedes `other` in serial number arithmetic. Always false if `other` is 0 (none). */
export function isBehind(number: number, other: number): boolean {
  const distance = (other - number + NUMBERS) % NUMBERS
  return other !== 0 && distance > 0 && distance < NUMBERS / 2
}

export class SequenceWindow {
  /** The highest sequence number seen, or 0 if there is none. */
  #last = 0
  readonly #delivered = new Uint8Array(WINDOW)
  readonly #begun = new Uint8Array(WINDOW)

  get last(): number {
    return this.#last
  }

  /** Resets the window after the peer restarted its sequence. */
  clear(): void {
    this.#last = 0
    this.#forget()
  }

  /**
   * Advances the window to a sequence number. Returns false if that packet was already delivered or is outside the
   * window.
   */
  isNew(number: number): boolean {
    if (this.#isFar(number)) return false
    this.moveTo(number)
    return this.#delivered[number % WINDOW] === 0
  }

  /** Whether reassembly of this packet has never been started. */
  isUnbegun(number: number): boolean {
    return this.#begun[number % WINDOW] === 0
  }

  delivered(number: number): void {
    this.#delivered[number % WINDOW] = 1
  }

  begun(number: number): void {
    this.#begun[number % WINDOW] = 1
  }

  /** Whether a number is among the `count` most recent ones, including the highest. */
  isWithin(number: number, count: number): boolean {
    return (this.#last - number + NUMBERS) % NUMBERS < count
  }

  /**
   * Makes a sequence number the highest seen, unless it is already in the window. A jump of a whole window or more
   * clears the window.
   */
  moveTo(number: number): void {
    if (this.#last === 0) {
      this.#last = number
      return
    }
    if (this.isWithin(number, WINDOW)) return
    const ahead = (number - this.#last + NUMBERS) % NUMBERS
    if (ahead >= WINDOW) this.#forget()
    else {
      for (let i = 1; i <= ahead; i++) {
        const place = (this.#last + i) % WINDOW
        this.#delivered[place] = 0
        this.#begun[place] = 0
      }
    }
    this.#last = number
  }

  /** Whether a number is more than one window ahead of or behind the highest. */
  #isFar(number: number): boolean {
    if (this.#last === 0 || this.isWithin(number, WINDOW)) return false
    return (number - this.#last + NUMBERS) % NUMBERS >= WINDOW
  }

  #forget(): void {
    this.#delivered.fill(0)
    this.#begun.fill(0)
  }
}
