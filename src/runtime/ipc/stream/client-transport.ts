// The client's end of a handle on the stream socket (spec: stream-socket 4, 5 and 7). In: two sockets after their
// handshake; requests. Out: responses, each after the events that preceded it. Needs no native code.

import type { Socket } from 'node:net'
import { Errno } from '../../../base/sys/errno.js'
import { readS32, readU32 } from '../../../base/wire/cursor.js'
import { LEVEL_WITHOUT_MULTICASTS } from '../../../base/wire/ipc-transport.js'
import { LEVEL_NOTICE_ID, StreamHeader } from '../../../base/wire/stream-socket.js'
import type { StreamOwner } from '../client-stream.js'
import type { ClientSendResult, ClientTransport, ShownMessage } from '../client-transport.js'
import { IpcError } from '../errors.js'
import { INCOMPLETE, INVALID, MessageBuffer } from './message-buffer.js'

/** The daemon closes both sockets together. After the first, the other gets this long to deliver its last bytes. */
const CLOSE_MS = 1000

export class StreamClientTransport implements ClientTransport {
  readonly maxMessage: number
  readonly isAsynchronous = true
  /** Unknown, and not needed: the daemon leaves no files for a client to remove. */
  readonly serverPid = 0
  level = 0
  readonly #requestSocket: Socket
  readonly #eventSocket: Socket
  readonly #requests = new MessageBuffer()
  readonly #responses = new MessageBuffer()
  readonly #events = new MessageBuffer()
  #owner: StreamOwner | undefined
  #answer: Uint8Array | undefined
  #eventBytes = 0
  /** The events passed on so far, modulo 2^32. */
  #eventCount = 0
  #closeTimer: NodeJS.Timeout | undefined

  constructor(requests: Socket, events: Socket, maxMessage: number) {
    this.#requestSocket = requests
    this.#eventSocket = events
    this.maxMessage = maxMessage
  }

  handOver(owner: StreamOwner): void {
    this.#owner = owner
    this.#requestSocket.on('data', chunk => this.#receiveResponses(chunk)).resume()
    this.#eventSocket.on('data', chunk => this.#receiveEvents(chunk)).resume()
    for (const socket of [this.#requestSocket, this.#eventSocket]) {
      if (socket.closed) setImmediate(() => this.#socketClosed())
      else socket.on('close', () => this.#socketClosed())
    }
  }

  /** After a failed write it stays true, so that those requests are rejected when the loss is reported. */
  get isWriting(): boolean {
    return this.#requestSocket.writableLength > 0 || !this.#requestSocket.writable
  }

  send(
    head: Uint8Array,
    headLength: number,
    body: Uint8Array,
    bodyOffset: number,
    bodyLength: number,
    threshold: number,
  ): ClientSendResult {
    // This also protects the buffer, from which Node.js is still writing.
    // Every notice, including that of a shutdown, holds back only multicasts.
    if (this.isWriting || (this.level > 0 && threshold >= LEVEL_WITHOUT_MULTICASTS)) return 'busy'
    this.#requests.append(head, 0, headLength)
    this.#requests.append(body, bodyOffset, bodyLength)
    return 'sent'
  }

  flush(): boolean {
    const { bytes, start, end, length } = this.#requests
    if (length > 0) this.#requestSocket.write(bytes.subarray(start, end), this.#written)
    this.#requests.consume(length)
    return true
  }

  awaitRoom(): boolean {
    return false
  }

  takeAnswer(): ShownMessage | undefined {
    const buf = this.#answer
    if (buf === undefined) return undefined
    const missingEvents = (readU32(buf, StreamHeader.events, true) - this.#eventCount) | 0
    return missingEvents > 0 && !this.#eventSocket.closed ? undefined : { buf, off: 0, len: buf.length }
  }

  releaseAnswer(): void {
    this.#answer = undefined
  }

  takeEvent(): ShownMessage | undefined {
    const len = this.#events.messageSize(StreamHeader.bytes, this.maxMessage)
    if (len === INVALID) throw new IpcError(Errno.EBADMSG, 'the daemon sent an event with an invalid size')
    this.#eventBytes = len
    if (len !== INCOMPLETE) return { buf: this.#events.bytes, off: this.#events.start, len }
    this.#eventSocket.resume()
    return undefined
  }

  releaseEvent(): void {
    this.#events.consume(this.#eventBytes)
    this.#eventCount = (this.#eventCount + 1) | 0
  }

  close(): void {
    this.#owner = undefined
    clearTimeout(this.#closeTimer)
    this.#requestSocket.destroy()
    this.#eventSocket.destroy()
  }

  readonly #written = (): void => this.#owner?.progress()

  #receiveResponses(chunk: Uint8Array): void {
    const input = this.#responses
    input.append(chunk, 0, chunk.length)
    for (;;) {
      const size = input.messageSize(StreamHeader.bytes, this.maxMessage)
      if (size === INCOMPLETE) break
      const { bytes, start } = input
      const isNotice = readS32(bytes, start + StreamHeader.id, true) === LEVEL_NOTICE_ID
      // Only one request is outstanding at a time.
      if (size === INVALID || (!isNotice && this.#answer !== undefined)) {
        this.#owner?.closed(new IpcError(Errno.EBADMSG, 'the daemon sent an invalid response'))
        return
      }
      if (isNotice) this.level = readU32(bytes, start + StreamHeader.level, true)
      else this.#answer = bytes.slice(start, start + size)
      input.consume(size)
    }
    this.#owner?.progress()
  }

  #receiveEvents(chunk: Uint8Array): void {
    this.#events.append(chunk, 0, chunk.length)
    if (this.#events.length >= this.maxMessage) this.#eventSocket.pause()
    this.#owner?.bytes()
    if (this.#answer !== undefined) this.#owner?.progress()
  }

  #socketClosed(): void {
    if (this.#owner === undefined) return
    const report = (): void => this.#owner?.closed(new IpcError(Errno.ENOTCONN, 'the daemon closed the connection'))
    if (this.#requestSocket.closed && this.#eventSocket.closed) report()
    else this.#closeTimer ??= setTimeout(report, CLOSE_MS)
  }
}
