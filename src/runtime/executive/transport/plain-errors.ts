// Collects ICMP port-unreachable errors on udp and udpu sockets, which show that no daemon listens on a member's host.
// In: a socket that reports errors. Out: one node id per refusal, after the datagrams that arrived earlier have been
// read.

import { Errno } from '../../../base/sys/errno.js'
import { ERRORS_PER_TURN, type ErrorQueue } from '../../../base/sys/error-queue.js'
import { sockaddrPort } from '../../../base/sys/sockaddr.js'
import type { AddressBook } from '../../net/members.js'
import type { SocketLayer } from '../../net/socket-types.js'

export class PlainErrors {
  readonly #book: AddressBook
  readonly #queue: ErrorQueue | undefined
  readonly #collects: boolean
  #refusing: number[] = []

  /** `collects`: false if refusals are only to be cleared from the socket. */
  constructor(sockets: SocketLayer, book: AddressBook, collects = true) {
    this.#queue = sockets.errorQueue()
    this.#collects = collects
    this.#book = book
  }

  get hasNews(): boolean {
    return this.#refusing.length > 0
  }

  /** Reads a socket's error queue. Returns false if it held no error about an earlier datagram. */
  take(fd: number): boolean {
    const queue = this.#queue
    let earlier = false
    for (let i = 0; i < ERRORS_PER_TURN && queue?.next(fd); i++) {
      earlier ||= !queue.local
      const { bytes } = queue.destination
      if (!this.#collects || !queue.isRefusal || sockaddrPort(bytes, 0) !== this.#book.port) continue
      const member = this.#book.bySource(bytes, 0)
      if (member !== undefined) this.#refusing.push(member.nodeId)
    }
    return earlier
  }

  /**
   * Whether a send failed because of an error about an earlier datagram. A socket with a full receive buffer keeps only
   * that error's number.
   */
  wasEarlier(fd: number, errno: number): boolean {
    if (this.#queue === undefined) return false
    return this.take(fd) || errno === Errno.ECONNREFUSED || errno === Errno.EHOSTUNREACH
  }

  takeRefusing(): readonly number[] {
    const refusing = this.#refusing
    this.#refusing = []
    return refusing
  }
}
