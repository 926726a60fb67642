// Sends side datagrams (base/wire/side-datagram.ts) from a socket of the ring to any address. They bypass the send
// backlog: their senders repeat them.

import type { NativeMemory } from '../../../base/sys/native.js'
import { encodeSockaddr, SOCKADDR_SIZE } from '../../../base/sys/sockaddr.js'
import { SIDE_DATAGRAM_MAX } from '../../../base/wire/side-datagram.js'
import { addressBytes } from '../../../engine/config/addresses.js'
import { isLinkLocal } from '../../../engine/config/ip.js'
import type { SlabSender, SocketLayer } from '../../net/socket-types.js'

/** A pending error about an earlier datagram makes one call fail. */
const ATTEMPTS = 3

export class SideSender {
  readonly #sockaddr: NativeMemory
  readonly #length = new Uint8Array(1)
  readonly #sender: SlabSender

  constructor(sockets: SocketLayer) {
    this.#sockaddr = sockets.memory(SOCKADDR_SIZE)
    this.#sender = sockets.sender(sockets.memory(SIDE_DATAGRAM_MAX), this.#sockaddr, this.#length)
  }

  /** `scope`: the interface index of the socket's own address. */
  send(fd: number, scope: number, address: string, port: number, bytes: Uint8Array): void {
    const to = addressBytes(address)
    if (to === undefined) return
    this.#length[0] = encodeSockaddr(this.#sockaddr.bytes, 0, to, port, isLinkLocal(to) ? scope : 0)
    this.#sender.slab.bytes.set(bytes)
    for (let i = 0; i < ATTEMPTS; i++) if (this.#sender.send(fd, 0, 0, bytes.length, 0) === 0) return
  }
}
