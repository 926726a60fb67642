// Queues events in memory while a client does not read (spec: ipc 13.4). In: two-part events, which are copied, and
// events shared by many clients, which are kept by reference. Out: the oldest event, contiguous. Copied events are
// packed into blocks, so that many small ones create little garbage. Large blocks are reused by all queues of the
// thread, and all but a few are returned to the system at once: V8 would keep them until much else has been allocated,
// and the C library's heap forever.

import { Fifo } from '../../base/fifo.js'
import { copyBytes } from '../../base/wire/copy.js'

/**
 * Blocks grow with the queue, up to this size. Larger events get a block of their own, whose size is a power of two, so
 * that other events fit later.
 */
const BLOCK_BYTES = 1 << 16
/**
 * A very long queue uses larger blocks, so that it has about this many. Each block is a separate memory mapping, and
 * the kernel allows a process 65 530 by default.
 */
const BLOCKS = 256
const FIRST_BLOCK_BYTES = 1 << 10
/** Each event is preceded by its length, in this many bytes. */
const PREFIX_BYTES = 4
/** A length value that marks a shared event, which is taken from the list of shared events. */
const SHARED = 0xffffffff

/** The total size of the large blocks kept for reuse. Allocating new memory takes far longer than copying an event. */
const SPARE_BYTES_MAX = 4 << 20

/** A resizable ArrayBuffer, which Node.js 20 supports but the ES2023 type definitions lack. */
type ResizableBuffer = ArrayBuffer & { resize(bytes: number): void }
const createResizable = ArrayBuffer as unknown as new (
  bytes: number,
  options: { maxByteLength: number },
) => ResizableBuffer

interface Block {
  readonly bytes: Uint8Array
  readonly view: DataView
  /** Set for a large block: the buffer that can be released to the system. */
  readonly buffer: ResizableBuffer | undefined
  /** The number of bytes written to this block. */
  filled: number
}

const spare: Block[] = []
let spareBytes = 0

function takeBlock(atLeast: number): Block {
  if (atLeast < BLOCK_BYTES) {
    const bytes = new Uint8Array(atLeast)
    return { bytes, view: new DataView(bytes.buffer), buffer: undefined, filled: 0 }
  }
  let size = BLOCK_BYTES
  while (size < atLeast) size *= 2
  const at = spare.findLastIndex(block => block.bytes.length === size)
  const [found] = at < 0 ? [] : spare.splice(at, 1)
  if (found !== undefined) {
    spareBytes -= size
    found.filled = 0
    return found
  }
  const buffer = new createResizable(size, { maxByteLength: size })
  return { bytes: new Uint8Array(buffer), view: new DataView(buffer), buffer, filled: 0 }
}

function giveBack(block: Block): void {
  if (block.buffer === undefined) return
  const size = block.bytes.length
  if (spareBytes + size > SPARE_BYTES_MAX) block.buffer.resize(0)
  else {
    spare.push(block)
    spareBytes += size
  }
}

export class EventQueue {
  /** Events in the queue. */
  length = 0
  /** The bytes of the queued events, including those already read from a partly read block. */
  bytes = 0
  readonly #blocks = new Fifo<Block>()
  readonly #shared = new Fifo<Uint8Array>()
  #last: Block | undefined
  /** Bytes of the first block that were read. */
  #done = 0
  /** The oldest event, valid after `peek`, until `shift`. */
  buf: Uint8Array = new Uint8Array(0)
  off = 0
  len = 0

  push(head: Uint8Array, headOff: number, headLen: number, body: Uint8Array, bodyOff: number, bodyLen: number): void {
    const length = headLen + bodyLen
    const block = this.#blockFor(PREFIX_BYTES + length)
    block.view.setUint32(block.filled, length)
    const at = block.filled + PREFIX_BYTES
    copyBytes(head, headOff, block.bytes, at, headLen)
    copyBytes(body, bodyOff, block.bytes, at + headLen, bodyLen)
    block.filled += PREFIX_BYTES + length
    this.bytes += PREFIX_BYTES + length
    this.length++
  }

  /**
   * Queues an immutable event by reference, without copying it. Its full size counts towards every queue that holds it.
   */
  pushShared(event: Uint8Array): void {
    const block = this.#blockFor(PREFIX_BYTES)
    block.view.setUint32(block.filled, SHARED)
    block.filled += PREFIX_BYTES
    this.#shared.push(event)
    this.bytes += PREFIX_BYTES + event.length
    this.length++
  }

  /** Shows the oldest event; false when there is none. */
  peek(): boolean {
    const block = this.#blocks.peek()
    if (block === undefined) return false
    this.len = block.view.getUint32(this.#done)
    const shared = this.len === SHARED ? this.#shared.peek() : undefined
    if (shared === undefined) {
      this.buf = block.bytes
      this.off = this.#done + PREFIX_BYTES
    } else {
      this.buf = shared
      this.off = 0
      this.len = shared.length
    }
    return true
  }

  /** Removes the event that `peek` returned. */
  shift(): void {
    const block = this.#blocks.peek()
    if (block === undefined) return
    this.length--
    this.#done += PREFIX_BYTES
    if (this.buf === block.bytes) this.#done += this.len
    else {
      this.#shared.shift()
      this.bytes -= this.len
    }
    if (this.#done < block.filled) return
    this.#blocks.shift()
    this.bytes -= block.filled
    this.#done = 0
    if (block === this.#last) this.#last = undefined
    giveBack(block)
  }

  clear(): void {
    for (let block = this.#blocks.shift(); block !== undefined; block = this.#blocks.shift()) giveBack(block)
    this.#shared.clear()
    this.#last = undefined
    this.#done = 0
    this.length = 0
    this.bytes = 0
    this.buf = new Uint8Array(0)
  }

  #blockFor(needed: number): Block {
    const last = this.#last
    if (last !== undefined && last.filled + needed <= last.bytes.length) return last
    const wanted = Math.max(Math.min(Math.max(this.bytes, FIRST_BLOCK_BYTES), BLOCK_BYTES), this.bytes / BLOCKS)
    const block = takeBlock(Math.max(Math.floor(wanted), needed))
    this.#blocks.push(block)
    this.#last = block
    return block
  }
}
