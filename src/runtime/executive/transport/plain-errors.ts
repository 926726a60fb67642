// Refusals on the sockets of udp and udpu: a member's host says that no daemon listens there. In: a socket that reports
// errors. Out: node ids, one for each refusal, once the datagrams that came earlier have been read.

import { Errno } from '../../../base/sys/errno.js'
import { ERRORS_PER_TURN, ErrorQueue } from '../../../base/sys/error-queue.js'
import { sockaddrPort } from '../../../base/sys/sockaddr.js'
import type { AddressBook } from '../../net/members.js'

export class PlainErrors {
  readonly #book: AddressBook
  readonly #queue = new ErrorQueue()
  readonly #collects: boolean
  #refusing: number[] = []

  /** `collects`: false if refusals are only to be cleared from the socket. */
  constructor(book: AddressBook, collects = true) {
    this.#collects = collects
    this.#book = book
  }

  get hasNews(): boolean {
    return this.#refusing.length > 0
  }

  /** Takes what a socket has to say of datagrams sent earlier; false when it has nothing of that kind. */
  take(fd: number): boolean {
    const queue = this.#queue
    let earlier = false
    for (let i = 0; i < ERRORS_PER_TURN && queue.next(fd); i++) {
      earlier ||= !queue.local
      const { bytes } = queue.destination
      if (!this.#collects || !queue.isRefusal || sockaddrPort(bytes, 0) !== this.#book.port) continue
      const member = this.#book.bySource(bytes, 0)
      if (member !== undefined) this.#refusing.push(member.nodeId)
    }
    return earlier
  }

  /**
   * Whether a send has failed in the place of an earlier datagram. A socket with a full receive buffer keeps only the
   * number of that error.
   */
  wasEarlier(fd: number, errno: number): boolean {
    return this.take(fd) || errno === Errno.ECONNREFUSED || errno === Errno.EHOSTUNREACH
  }

  takeRefusing(): readonly number[] {
    const refusing = this.#refusing
    this.#refusing = []
    return refusing
  }
}
