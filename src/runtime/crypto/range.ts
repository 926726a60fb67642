// Range checks for memory that is passed to C libraries, which do not check it themselves.

/** Throws RangeError unless the range of `length` bytes at `off` lies within `bytes`. */
export function checkRange(bytes: Uint8Array, off: number, length: number): void {
  if (!(off >= 0 && length >= 0 && off + length <= bytes.length)) {
    throw new RangeError(`${length} bytes at ${off} are not within ${bytes.length}`)
  }
}
