// A pool for short-lived byte arrays, such as outgoing messages. Each array is a slice of a larger block, because a
// separate ArrayBuffer costs several times as much to allocate and collect. A slice keeps its whole block alive, so
// a caller that retains one must copy it.

import { BORROWED_BYTES_MIN, borrowBytes } from './borrowed-bytes.js'
import { takeSpare } from './spare-bytes.js'

const BLOCK_BYTES = 64 * 1024
/** Larger arrays are allocated separately. */
const PIECE_BYTES_MAX = 4 * 1024
/** The approximate size of a message's headers. Retaining this much extra memory is cheaper than a copy. */
const HEADER_BYTES = 64
/** Enough for the headers that all layers put in front of a command. */
const HEADROOM_BYTES = 128
/** A larger command gets headroom, because V8 may start a full collection after every 8 MB of dropped copies. */
const COPIED_BYTES_MAX = 1024

class HeadroomBuffer extends ArrayBuffer {
  /** No array covers the bytes before this offset. */
  headroomBytes = HEADROOM_BYTES
}

let block = new ArrayBuffer(BLOCK_BYTES)
let used = 0
let lastPiece: Uint8Array | undefined

/** Prepares a view for retention: copies it unless it covers at least half of its buffer, not counting headers. */
export function keptBytes(part: Uint8Array): Uint8Array {
  return 2 * part.length + HEADER_BYTES >= part.buffer.byteLength ? part : part.slice()
}

/** Allocates a zero-filled array, from the pool if it is small. */
export function pooledBytes(length: number): Uint8Array {
  if (length > PIECE_BYTES_MAX) return takeSpare(length)?.fill(0) ?? new Uint8Array(length)
  if (used + length > BLOCK_BYTES) {
    block = new ArrayBuffer(BLOCK_BYTES)
    used = 0
  }
  lastPiece = new Uint8Array(block, used, length)
  used += length
  return lastPiece
}

/** Returns the start of an array. The rest must still be zero, and may go back to the pool. */
export function truncated(bytes: Uint8Array, length: number): Uint8Array {
  if (length === bytes.length) return bytes
  if (bytes === lastPiece) used -= bytes.length - length
  lastPiece = undefined
  return bytes.subarray(0, length)
}

/** Like `pooledBytes`, for bytes that are written only once. `withHeader` can extend a large array without a copy. */
export function bytesWithHeadroom(length: number): Uint8Array {
  if (length <= COPIED_BYTES_MAX) return pooledBytes(length)
  return new Uint8Array(new HeadroomBuffer(HEADROOM_BYTES + length), HEADROOM_BYTES)
}

/** True if `withHeader` needs no copy. */
export function hasHeadroom(headerBytes: number, body: Uint8Array): body is Uint8Array<HeadroomBuffer> {
  const buffer = body.length > COPIED_BYTES_MAX ? body.buffer : undefined
  return buffer instanceof HeadroomBuffer && body.byteOffset === buffer.headroomBytes && headerBytes <= body.byteOffset
}

/** Returns `headerBytes` zeros, followed by `body`. The first caller gets the body's headroom, and others a copy. */
export function withHeader(headerBytes: number, body: Uint8Array): Uint8Array {
  if (hasHeadroom(headerBytes, body)) {
    const { buffer } = body
    buffer.headroomBytes -= headerBytes
    return new Uint8Array(buffer, buffer.headroomBytes, headerBytes + body.length)
  }
  const bytes = bytesWithHeadroom(headerBytes + body.length)
  bytes.set(body, headerBytes)
  return bytes
}

/** For a message that only passes through. Overwrite all of it, and call `returnBytes` after its last use. */
export function transientBytes(length: number): Uint8Array {
  return length < BORROWED_BYTES_MIN ? pooledBytes(length) : borrowBytes(length)
}

export function pooledCopy(bytes: Uint8Array): Uint8Array {
  const copy = pooledBytes(bytes.length)
  copy.set(bytes)
  return copy
}
