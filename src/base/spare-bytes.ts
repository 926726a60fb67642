// Reuses the arrays of a stream of messages of one size, because V8 lets tens of megabytes of dropped buffers pile up.
// In: arrays that their owners no longer need. Out: the same arrays, each to one new owner.

/** More than the chunks that a transfer has in flight. */
const SPARE_BYTES_MAX = 1 << 20

/** Released arrays, all of one length. */
const spares: Uint8Array[] = []

/** Takes ownership of the array. */
export function releaseBytes(bytes: Uint8Array): void {
  const { length } = bytes
  if (spares[0]?.length !== length) spares.length = 0
  const isSeparate = length > 0 && length === bytes.buffer.byteLength
  if (isSeparate && (spares.length + 1) * length <= SPARE_BYTES_MAX) spares.push(new Uint8Array(bytes.buffer))
}

/** The result still has its old content. */
export function takeSpare(length: number): Uint8Array | undefined {
  return spares[0]?.length === length ? spares.pop() : undefined
}

/** Copies a range into an array that has its buffer to itself. */
export function separateCopy(source: Uint8Array, at: number, length: number): Uint8Array {
  const spare = takeSpare(length)
  spare?.set(source.subarray(at, at + length))
  return spare ?? source.slice(at, at + length)
}
