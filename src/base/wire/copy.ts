// Copies a range of bytes between buffers. Used on all message paths: frames, IPC rings and events.

/**
 * Longest run that is copied byte by byte, as measured. A native copy needs a view of the source, which costs 50 ns and
 * garbage whatever the length; a loop costs about 2 ns per byte.
 */
const LOOP_BYTES = 24

/** Copies `len` bytes from `from` to `to`. */
export function copyBytes(from: Uint8Array, fromOff: number, to: Uint8Array, toOff: number, len: number): void {
  if (len <= LOOP_BYTES) {
    for (let i = 0; i < len; i++) to[toOff + i] = from[fromOff + i]!
  } else {
    to.set(fromOff === 0 && len === from.length ? from : from.subarray(fromOff, fromOff + len), toOff)
  }
}
