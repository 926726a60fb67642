// Room for bytes that are soon forgotten, such as a message on its way to the ring: pieces of larger blocks. An array
// with memory of its own costs several times as much, and keeps the collector busy. Whoever keeps such bytes for long
// copies them, or the whole block stays.

const BLOCK_BYTES = 64 * 1024
/** Longer ones get memory of their own. */
const PIECE_BYTES_MAX = 4 * 1024

let block = new ArrayBuffer(BLOCK_BYTES)
let used = 0

/** What stays of a message: a copy, unless that would save little. */
export function keptBytes(part: Uint8Array): Uint8Array {
  return 2 * part.length >= part.buffer.byteLength ? part : part.slice()
}

/** All zero. */
export function pooledBytes(length: number): Uint8Array {
  if (length > PIECE_BYTES_MAX) return new Uint8Array(length)
  if (used + length > BLOCK_BYTES) {
    block = new ArrayBuffer(BLOCK_BYTES)
    used = 0
  }
  const piece = new Uint8Array(block, used, length)
  used += length
  return piece
}
