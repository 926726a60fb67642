// Lends the memory for large messages that only pass through the process. V8 starts a full collection after every 8 MB
// of dropped buffers, which costs many times as much as copying them. In: a length. Out: an array, which its last user
// returns. An array that is never returned is collected as usual.

/** Shorter messages are sent in batches, and cause little garbage. */
export const BORROWED_BYTES_MIN = 16 << 10
/** The returned memory that is kept: enough for the buffers of a connection in both directions. */
export const RETURNED_BYTES_MAX = 4 << 20
const PAGE_BYTES = 4096

class LentBuffer extends ArrayBuffer {
  isLent = false
}

/** Oldest first. */
const returned: LentBuffer[] = []
let returnedBytes = 0

/** The array may have old content, so overwrite all of it. It covers at least half of its buffer. */
export function borrowBytes(length: number): Uint8Array {
  if (length < BORROWED_BYTES_MIN || length > RETURNED_BYTES_MAX / 2) return new Uint8Array(length)
  const index = returned.findLastIndex(({ byteLength }) => byteLength >= length && byteLength <= 2 * length)
  const buffer = index < 0 ? new LentBuffer(Math.ceil(length / PAGE_BYTES) * PAGE_BYTES) : take(index)
  buffer.isLent = true
  return new Uint8Array(buffer, 0, length)
}

function take(index: number): LentBuffer {
  const buffer = returned.splice(index, 1)[0]!
  returnedBytes -= buffer.byteLength
  return buffer
}

export function isBorrowed({ buffer }: Uint8Array): boolean {
  return buffer instanceof LentBuffer
}

/** Takes any view of a borrowed array; none of its views may be used afterwards. Ignores other arrays. */
export function returnBytes({ buffer }: Uint8Array): void {
  if (!(buffer instanceof LentBuffer) || !buffer.isLent) return
  buffer.isLent = false
  returned.push(buffer)
  returnedBytes += buffer.byteLength
  while (returnedBytes > RETURNED_BYTES_MAX) take(0)
}

/** Frees an array that has its buffer to itself, which leaves it empty. Node.js 20 leaves that to the collector. */
export function freeBytes({ buffer, length }: Uint8Array): void {
  try {
    if (length === buffer.byteLength) (buffer as { transfer?(length: number): unknown }).transfer?.(0)
  } catch {
    // A runtime may forbid detaching its own buffers.
  }
}
