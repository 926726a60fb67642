// Reads the frames of a client, and refuses those above the limit without storing them. In: bytes. Out: the other
// frames, and replies. The connection stays open, because a client would repeat the request on the next server.

import { FrameReader } from '../../connection/call-protocol/frame-reader.js'
import { headLengthOf, isCallMessage, refusalOfHead, requestTooLarge } from '../../connection/call-protocol/messages.js'
import { type NodeMemory, REQUEST_BYTES_MAX } from '../../connection/core/node-memory.js'
import { decodeFrame, encodeFrame } from '../server-connection/server-frames.js'

/** Covers the header of a call, and the fields of a `submit` frame before its command. */
const START_BYTES = 12

export class RequestReader extends FrameReader {
  readonly #memory: NodeMemory
  readonly #refuse: (reply: Uint8Array, error: Error) => void

  constructor(memory: NodeMemory, refuse: (reply: Uint8Array, error: Error) => void) {
    super(REQUEST_BYTES_MAX)
    this.#memory = memory
    this.#refuse = refuse
  }

  /** Throws if a frame is too long, and no reply to it is possible. */
  override next(): Uint8Array | undefined {
    const { requestBytes } = this.#memory.shared
    while (this.firstLength > requestBytes && this.firstLength <= REQUEST_BYTES_MAX) {
      const start = this.head(START_BYTES)
      const head = start && isCallMessage(start) ? this.head(headLengthOf(start)) : start
      if (head === undefined) return undefined
      const error = requestTooLarge(this.firstLength, requestBytes)
      this.#refuse(replyTo(head, error), error)
      this.skip()
    }
    return super.next()
  }
}

function replyTo(head: Uint8Array, error: Error): Uint8Array {
  if (isCallMessage(head)) return refusalOfHead(head, error)
  const frame = decodeFrame(head)
  if (frame?.kind !== 'submit') throw error
  return encodeFrame({ kind: 'failed', number: frame.number, error })
}
