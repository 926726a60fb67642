// The bytes of a stream that are not parsed or not sent yet, in one piece (spec: stream-socket 4). It starts empty and
// grows with its use, so an idle connection costs little. Its users bound it.

import { copyBytes } from '../../../base/wire/copy.js'
import { readU32 } from '../../../base/wire/cursor.js'
import { RequestHeader } from '../../../base/wire/ipc-transport.js'

export const INCOMPLETE = 0
export const INVALID = -1

export class MessageBuffer {
  bytes: Uint8Array = new Uint8Array(0)
  start = 0
  end = 0

  get length(): number {
    return this.end - this.start
  }

  /** Makes room for `count` bytes after `end`. This may move the contents. Throws RangeError without memory. */
  reserve(count: number): void {
    if (this.end + count <= this.bytes.length) return
    const { bytes, start, end, length } = this
    // With room for the contents twice, moving them costs no more than appending them did.
    const wanted = 2 * length + count
    if (wanted <= bytes.length) bytes.copyWithin(0, start, end)
    else {
      this.bytes = new Uint8Array(wanted)
      copyBytes(bytes, start, this.bytes, 0, length)
    }
    this.start = 0
    this.end = length
  }

  append(from: Uint8Array, off: number, len: number): void {
    this.reserve(len)
    copyBytes(from, off, this.bytes, this.end, len)
    this.end += len
  }

  consume(count: number): void {
    this.start += count
    if (this.start < this.end) return
    this.start = 0
    this.end = 0
  }

  /** The size of the first message, or INCOMPLETE, or INVALID if it is outside these bounds. */
  messageSize(min: number, max: number): number {
    if (this.length < RequestHeader.bytes) return INCOMPLETE
    const size = readU32(this.bytes, this.start + RequestHeader.size, true)
    if (size < min || size > max) return INVALID
    return size <= this.length ? size : INCOMPLETE
  }
}
