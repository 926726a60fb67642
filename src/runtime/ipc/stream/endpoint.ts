// The daemon's end of a handle on the stream socket (spec: stream-socket 4 to 7). In: the bytes of requests; responses
// and events. Out: whole requests; bytes, with one system call for the events of a turn.

import { writeU32 } from '../../../base/wire/cursor.js'
import { RequestHeader } from '../../../base/wire/ipc-transport.js'
import { StreamHeader } from '../../../base/wire/stream-socket.js'
import type { IpcEndpoint, SendResult } from '../endpoint.js'
import { type ByteStream, CLOSED } from './byte-stream.js'
import { INCOMPLETE, INVALID, MessageBuffer } from './message-buffer.js'

/** The size of a read doubles between these bounds while a client fills it. */
const READ_BYTES_MIN = 2 << 10
export const READ_BYTES_MAX = 128 << 10
/** From this size on, events are written before the turn ends. */
const BATCH_BYTES = 256 << 10

/** The unsent bytes of one socket. */
class Output extends MessageBuffer {
  readonly stream: ByteStream
  /** True while the socket has refused a part of the contents. */
  isBlocked = false
  isClosed = false

  constructor(stream: ByteStream) {
    super()
    this.stream = stream
  }

  /** Output for a client that has exited is discarded, because its last requests must still be served. */
  flush(): void {
    if (this.length === 0) return
    const sent = this.isClosed ? CLOSED : this.stream.write(this.bytes.subarray(this.start, this.end))
    this.isClosed = sent === CLOSED
    this.consume(this.isClosed ? this.length : sent)
    this.isBlocked = this.length > 0
  }
}

export class StreamEndpoint implements IpcEndpoint {
  readonly hasRequest = false
  len = 0
  fault: string | undefined
  /** True once the client has disconnected, and has no complete request left. */
  isFinished = false
  readonly #input = new MessageBuffer()
  readonly #responses: Output
  readonly #events: Output
  readonly #maxMessage: number
  #readBytes = READ_BYTES_MIN
  #isReading = true
  #eventCount = 0

  constructor(requests: ByteStream, events: ByteStream, maxMessage: number) {
    this.#responses = new Output(requests)
    this.#events = new Output(events)
    this.#maxMessage = maxMessage
  }

  get bytes(): Uint8Array {
    return this.#input.bytes
  }

  get off(): number {
    return this.#input.start
  }

  get isReceivingEvents(): boolean {
    return !this.#events.isClosed
  }

  next(): boolean {
    do this.len = this.#input.messageSize(RequestHeader.bytes, this.#maxMessage)
    while (this.len === INCOMPLETE && this.#read())
    if (this.len === INVALID) this.fault = 'sent a request with an invalid size'
    return this.len > 0
  }

  reclaim(): void {
    this.#input.consume(this.len)
  }

  /** A request stays in the buffer until `reclaim`. */
  unread(): void {}

  respond(buf: Uint8Array, off: number, len: number): SendResult {
    const output = this.#responses
    if (!this.#makeRoom(output, len)) return 'failed'
    if (output.length + len > this.#maxMessage) return 'full'
    const at = output.end
    output.append(buf, off, len)
    // The framing must hold even if a service imitates a wrong size field of the C daemon.
    writeU32(output.bytes, at + StreamHeader.size, len, true)
    writeU32(output.bytes, at + StreamHeader.events, this.#eventCount, true)
    this.flushResponses()
    return 'sent'
  }

  notify(
    head: Uint8Array,
    headOff: number,
    headLen: number,
    body: Uint8Array,
    bodyOff: number,
    bodyLen: number,
  ): SendResult {
    const output = this.#events
    if (output.isBlocked) return 'full'
    if (!this.#makeRoom(output, headLen + bodyLen)) return 'failed'
    const at = output.end
    output.append(head, headOff, headLen)
    output.append(body, bodyOff, bodyLen)
    writeU32(output.bytes, at + StreamHeader.size, headLen + bodyLen, true)
    this.#eventCount = (this.#eventCount + 1) >>> 0
    if (output.length >= BATCH_BYTES) this.flushEvents()
    return 'sent'
  }

  flushResponses(): void {
    this.#responses.flush()
    this.watchRequests(this.#isReading)
  }

  flushEvents(): void {
    this.#events.flush()
    this.#events.stream.watch(false, this.#events.isBlocked)
  }

  watchRequests(wanted: boolean): void {
    this.#isReading = wanted
    this.#responses.stream.watch(wanted, this.#responses.isBlocked)
  }

  closeSockets(): void {
    for (const output of [this.#events, this.#responses]) {
      output.flush()
      output.stream.close()
    }
  }

  /** The buffers are left to the garbage collector. */
  close(): void {}

  #read(): boolean {
    const input = this.#input
    if (!this.#reserve(input, this.#readBytes)) return false
    const count = this.#responses.stream.read(input.bytes.subarray(input.end, input.end + this.#readBytes))
    this.isFinished = count === CLOSED
    if (count <= 0) return false
    input.end += count
    if (count === this.#readBytes) this.#readBytes = Math.min(2 * count, READ_BYTES_MAX)
    return true
  }

  #makeRoom(output: Output, size: number): boolean {
    if (size <= this.#maxMessage) return this.#reserve(output, size)
    this.fault = `cannot receive a message of ${size} bytes`
    return false
  }

  #reserve(buffer: MessageBuffer, count: number): boolean {
    try {
      buffer.reserve(count)
      return true
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      this.fault = 'needs a buffer for which there is no memory'
      return false
    }
  }
}
