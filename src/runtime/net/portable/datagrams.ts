// Sends runs of datagrams and receives batches over node:dgram, with the interfaces of base/sys/datagrams.ts. The
// transports keep their slabs and binary socket addresses; this file converts them to and from those of Node.js.

import { DATAGRAM_SIZE_MAX } from '../../../base/sys/datagrams.js'
import { Errno } from '../../../base/sys/errno.js'
import { Socket } from '../../../base/sys/layout.js'
import { NativeMemory } from '../../../base/sys/native.js'
import { encodeSockaddr, SOCKADDR_SIZE, sockaddrAddressOffset, sockaddrPort } from '../../../base/sys/sockaddr.js'
import { parseIp } from '../../../engine/config/ip.js'
import type { Batch, SlabSender } from '../socket-types.js'
import { errnoOf, type PortableSocket, socketOf } from './socket.js'

const FAMILIES = { 4: Socket.AF_INET, 6: Socket.AF_INET6 } as const
const ADDRESS_BYTES = { 4: 4, 6: 16 } as const
/** The cache of source addresses is cleared at this size, so that unknown senders cannot make it grow. */
const SOURCES_MAX = 1024

class Destination {
  readonly address: string
  readonly port: number
  /** The outcome of the previous run. */
  errno = 0
  readonly #socket: PortableSocket
  readonly #sockaddr: Uint8Array

  constructor(socket: PortableSocket, sockaddr: Uint8Array) {
    const at = sockaddrAddressOffset(sockaddr, 0)
    this.address = socket.textOf(sockaddr.subarray(at, at + ADDRESS_BYTES[socket.family]))
    this.port = sockaddrPort(sockaddr, 0)
    this.#socket = socket
    this.#sockaddr = sockaddr
  }

  readonly sent = (error: Error | null): void => {
    // A run is cancelled if its socket is reopened, which must not fail a later one.
    this.errno = error && (error as NodeJS.ErrnoException).code !== 'ECANCELED' ? errnoOf(error) : 0
  }

  matches(socket: PortableSocket, table: Uint8Array, off: number): boolean {
    for (let i = 0; i < SOCKADDR_SIZE; i++) if (table[off + i] !== this.#sockaddr[i]) return false
    return socket === this.#socket
  }
}

export class PortableSender implements SlabSender {
  readonly slab: NativeMemory
  readonly #table: Uint8Array
  readonly #destinations = new Map<number, Destination>()

  constructor(slab: NativeMemory, addresses: NativeMemory) {
    this.slab = slab
    this.#table = addresses.bytes
  }

  /**
   * Node.js reports a failure only after the call, so the result is that of the previous run to this destination. The
   * run is sent anyway, unless the caller has to wait for room, or the destination has stalled.
   */
  send(fd: number, place: number, offset: number, length: number, segment: number): number {
    const socket = socketOf(fd)
    if (socket === undefined) return -Errno.EBADF
    const to = this.#destination(socket, place)
    if (to === undefined) return -Errno.EINVAL
    if (!socket.isOpen || socket.stalls.refuses(to.address)) return -Errno.ENETDOWN
    if (socket.isFull) return -Errno.EAGAIN
    const { errno } = to
    to.errno = 0
    socket.send(this.slab.bytes.subarray(offset, offset + length), segment, to)
    return errno === 0 ? 0 : -errno
  }

  unsentBytes(fd: number): number {
    return socketOf(fd)?.waitingBytes ?? 0
  }

  #destination(socket: PortableSocket, place: number): Destination | undefined {
    const off = place * SOCKADDR_SIZE
    const known = this.#destinations.get(place)
    if (known?.matches(socket, this.#table, off)) return known
    const sockaddr = this.#table.slice(off, off + SOCKADDR_SIZE)
    if (sockaddr[0] !== FAMILIES[socket.family] || sockaddrPort(sockaddr, 0) === 0) return undefined
    const fresh = new Destination(socket, sockaddr)
    this.#destinations.set(place, fresh)
    return fresh
  }
}

export class PortableBatch implements Batch {
  readonly size: number
  readonly slab: NativeMemory
  readonly sources: NativeMemory
  readonly #slot: number
  readonly #lengths: Uint32Array
  readonly #sockaddrs = new Map<string, Uint8Array>()

  constructor(size: number, slotSize = DATAGRAM_SIZE_MAX) {
    this.size = size
    this.#slot = slotSize
    this.slab = new NativeMemory(size * slotSize, false)
    this.sources = new NativeMemory(size * SOCKADDR_SIZE, false)
    this.#lengths = new Uint32Array(size)
  }

  receive(fd: number): number {
    const socket = socketOf(fd)
    let count = 0
    for (; count < this.size; count++) {
      const received = socket?.take()
      if (received === undefined) break
      const { bytes, source } = received
      this.#lengths[count] = bytes.length
      if (!this.truncated(count)) this.slab.bytes.set(bytes, this.offset(count))
      this.sources.bytes.set(this.#sockaddrOf(source.address, source.port), this.sourceOffset(count))
    }
    return count === 0 ? -Errno.EAGAIN : count
  }

  /** Datagrams are never coalesced. */
  segmentOf(): number {
    return 0
  }

  offset(index: number): number {
    return index * this.#slot
  }

  length(index: number): number {
    return this.#lengths[index]!
  }

  truncated(index: number): boolean {
    return this.length(index) > this.#slot
  }

  sourceOffset(index: number): number {
    return index * SOCKADDR_SIZE
  }

  #sockaddrOf(address: string, port: number): Uint8Array {
    const known = this.#sockaddrs.get(address)
    if (known !== undefined && sockaddrPort(known, 0) === port) return known
    const sockaddr = new Uint8Array(SOCKADDR_SIZE)
    const ip = parseIp(address.split('%', 1)[0]!)
    if (ip !== undefined) encodeSockaddr(sockaddr, 0, ip.bytes, port)
    if (this.#sockaddrs.size >= SOURCES_MAX) this.#sockaddrs.clear()
    this.#sockaddrs.set(address, sockaddr)
    return sockaddr
  }
}
