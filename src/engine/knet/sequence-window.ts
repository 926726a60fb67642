// Detects duplicate packets of one peer (spec: knet 4.2). A peer numbers its packets from 1 to 65535 and starts again;
// a packet has the same number for all nodes and on all links. In: numbers. Out: new or not. Must not know: the
// contents.
//
// The last 16384 numbers are remembered. What to make of one further away, ahead or behind, only a ping can tell: it
// may be a packet after many that were lost, or one that somebody recorded and sends again. (libknet remembers 4096,
// and takes one further away for the first of a new count.)

/**
 * Twice as many as pass between two pings, of which one may get lost: a node that passes the token on uses a number
 * each time, and all but its successor hear of these by pings alone.
 */
const WINDOW = 16_384
const NUMBERS = 0x1_0000

/**
 * Whether a number comes before another, where that is one (not 0); half the round is behind it, the other half ahead.
 */
export function isBehind(number: number, other: number): boolean {
  const distance = (other - number + NUMBERS) % NUMBERS
  return other !== 0 && distance > 0 && distance < NUMBERS / 2
}

export class SequenceWindow {
  /** The highest number so far; 0 for none. */
  #last = 0
  readonly #delivered = new Uint8Array(WINDOW)
  readonly #begun = new Uint8Array(WINDOW)

  get last(): number {
    return this.#last
  }

  /** The count begins anew: nothing has come. */
  clear(): void {
    this.#last = 0
    this.#forget()
  }

  /** Moves on to this number. False when it was delivered before, or is far from the others. */
  isNew(number: number): boolean {
    if (this.#isFar(number)) return false
    this.moveTo(number)
    return this.#delivered[number % WINDOW] === 0
  }

  /** For the first fragment of a packet that is new: false when it was begun before. */
  isUnbegun(number: number): boolean {
    return this.#begun[number % WINDOW] === 0
  }

  delivered(number: number): void {
    this.#delivered[number % WINDOW] = 1
  }

  begun(number: number): void {
    this.#begun[number % WINDOW] = 1
  }

  /** Whether a number is among the `count` before the highest, itself included. */
  isWithin(number: number, count: number): boolean {
    return (this.#last - number + NUMBERS) % NUMBERS < count
  }

  /** Makes this number the highest, unless it is one of the last; far from them, all are forgotten. */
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

  /** Further ahead of the highest, or behind it, than is remembered. */
  #isFar(number: number): boolean {
    if (this.#last === 0 || this.isWithin(number, WINDOW)) return false
    return (number - this.#last + NUMBERS) % NUMBERS >= WINDOW
  }

  #forget(): void {
    this.#delivered.fill(0)
    this.#begun.fill(0)
  }
}
