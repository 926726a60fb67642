// Tracks safe sends, which wait until every node has the message. In: acknowledgements, which arrive in send order and
// may cover several messages. Out: the result of each send.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { Fifo } from '../../base/fifo.js'

/** The result of a safe send: OK, an error code, or the nodes that may not have received the message. */
export type SendAnswer = CsErrorCode | readonly number[]

interface OpenSend {
  readonly answer: (answer: SendAnswer) => void
  isRefused: boolean
}

export class OpenSends {
  readonly #open = new Fifo<OpenSend>()

  /** Registers a send. Call it before sending, because the acknowledgement may arrive before the send call returns. */
  begin(answer: (answer: SendAnswer) => void): OpenSend {
    const send = { answer, isRefused: false }
    this.#open.push(send)
    return send
  }

  /** Fails a send that the node did not accept. Later acknowledgements do not count this message. */
  refuse(send: OpenSend, failure: CsErrorCode): void {
    send.isRefused = true
    while (this.#open.peek()?.isRefused) this.#open.shift()
    send.answer(failure)
  }

  /** Completes the oldest `messages` sends. `unknown` lists the nodes that may not have received them. */
  answer(messages: number, unknown: readonly number[]): void {
    for (let left = messages; left > 0; ) {
      const send = this.#open.shift()
      if (send === undefined) return
      if (send.isRefused) continue
      send.answer(unknown.length === 0 ? CsError.OK : unknown)
      left--
    }
  }

  /** Fails all pending sends, because no more acknowledgements will arrive. */
  end(failure: CsErrorCode): void {
    for (let send = this.#open.shift(); send !== undefined; send = this.#open.shift()) send.answer(failure)
  }
}
