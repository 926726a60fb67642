// A Uint8Array substitute that throws when a decoder reads outside its (off, len) range. A plain array cannot detect
// this: reading past its end gives undefined, and reading adjacent data gives a number.

export class OutOfRange extends Error {}

/** Spare bytes before and behind the range; nothing may read them. */
export const GUARD_LENGTH = 64

export interface Guarded {
  /** Hand this to the decoder, with `off` and the length that was given. */
  readonly buf: Uint8Array
  readonly off: number
}

/** A copy of `bytes` that throws on out-of-range reads. */
export function guard(bytes: Uint8Array): Guarded {
  const off = GUARD_LENGTH
  const end = off + bytes.length
  const memory = new Uint8Array(end + GUARD_LENGTH).fill(0xee)
  memory.set(bytes, off)
  const check = (from: number, to: number) => {
    if (!(from >= off && from <= to && to <= end)) {
      throw new OutOfRange(`read ${from - off}..${to - off} of ${bytes.length} bytes`)
    }
  }
  const buf = new Proxy(memory, {
    get(target, key) {
      const index = typeof key === 'string' ? Number(key) : Number.NaN
      if (Number.isInteger(index)) {
        check(index, index + 1)
        return target[index]
      }
      if (key === 'subarray' || key === 'slice') {
        return (from: number, to: number) => {
          check(from, to)
          return target[key](from, to)
        }
      }
      if (key === 'length') return target.length
      throw new OutOfRange(`a decoder used ${String(key)}, which this test cannot watch`)
    },
  })
  return { buf, off }
}
