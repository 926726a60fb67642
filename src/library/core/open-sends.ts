// Messages whose senders wait until every node has them. In: answers, which come in the order of sending and for many
// messages at a time. Out: the answer of each.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { Fifo } from '../../base/fifo.js'

/** OK, a failure, or the nodes that may lack the message. */
export type SendAnswer = CsErrorCode | readonly number[]

interface OpenSend {
  readonly answer: (answer: SendAnswer) => void
  isRefused: boolean
}

export class OpenSends {
  readonly #open = new Fifo<OpenSend>()

  /** To be called before the message is sent: its answer may come before the result of sending it. */
  begin(answer: (answer: SendAnswer) => void): OpenSend {
    const send = { answer, isRefused: false }
    this.#open.push(send)
    return send
  }

  /** The message was not accepted: answers do not count it. */
  refuse(send: OpenSend, failure: CsErrorCode): void {
    send.isRefused = true
    while (this.#open.peek()?.isRefused) this.#open.shift()
    send.answer(failure)
  }

  /** The oldest ones have their answer. `unknown`: nodes that may lack them. */
  answer(messages: number, unknown: readonly number[]): void {
    for (let left = messages; left > 0; ) {
      const send = this.#open.shift()
      if (send === undefined) return
      if (send.isRefused) continue
      send.answer(unknown.length === 0 ? CsError.OK : unknown)
      left--
    }
  }

  /** No answer will come any more. */
  end(failure: CsErrorCode): void {
    for (let send = this.#open.shift(); send !== undefined; send = this.#open.shift()) send.answer(failure)
  }
}
