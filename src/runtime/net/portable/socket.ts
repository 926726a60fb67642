// A UDP socket of the portable daemon: node:dgram behind the synchronous interface of the native socket. In: options,
// datagrams to send. Out: a bounded queue of received datagrams. docs/reference/platforms.md has the rules of each
// kernel.

import type { RemoteInfo, Socket } from 'node:dgram'
import { getSystemErrorMap } from 'node:util'
import { Errno, SysError } from '../../../base/sys/errno.js'
import { SocketOption } from '../../../base/sys/layout.js'
import { BROADCAST_ADDRESS } from '../../../engine/config/addresses.js'
import { type IpAddress, ipFromBytes, isLinkLocal, sameIp } from '../../../engine/config/ip.js'
import { hostAddresses } from '../host-addresses.js'
import type { RingSocket } from '../socket-types.js'
import { RECEIVE_BUFFER_BYTES } from '../transport.js'
import { assumedMtu, createNumericSocket, growBuffer } from './dgram.js'
import { PollSource, pollSourceOf } from './poll.js'

/** The cost of a queued datagram besides its bytes, so that tiny ones fill the queue too. */
export const DATAGRAM_OVERHEAD_BYTES = 512
const IPV6_MULTICAST = 0xff
/** The low bits of a multicast address's second byte are its scope. */
const SCOPE_MASK = 0x0f
const LINK_SCOPE = 2

export interface Received {
  readonly bytes: Uint8Array
  readonly source: RemoteInfo
  next: Received | undefined
}

export function socketOf(fd: number): PortableSocket | undefined {
  const source = pollSourceOf(fd)
  return source instanceof PortableSocket ? source : undefined
}

export class PortableSocket extends PollSource implements RingSocket {
  readonly family: 4 | 6
  /** The datagrams that did not fit into the queue. Those that the kernel drops are unknown. */
  dropped = 0
  #socket: Socket | undefined
  #address: IpAddress | undefined
  #scope = 0
  #reusesAddress = false
  #first: Received | undefined
  #last: Received | undefined
  #queuedBytes = 0

  constructor(family: 4 | 6) {
    super()
    this.family = family
  }

  get bound(): Socket {
    if (this.#socket === undefined) throw new TypeError('the socket is not bound')
    return this.#socket
  }

  get hasUnread(): boolean {
    return this.pending > 0
  }

  bind(address: Uint8Array, port: number, scope = 0): void {
    this.#address = ipFromBytes(address)
    this.#scope = scope
    // BSD and macOS bind only to the addresses of interfaces and to groups. The wildcard also receives broadcasts.
    const isWildcard = this.#address.text === BROADCAST_ADDRESS && process.platform !== 'linux'
    systemCall('bind', () => {
      let failure: Error | undefined
      // The loop keeps the thread alive, so that it can exit after a fatal error.
      this.#socket = createNumericSocket(this.family, this.#reusesAddress).unref()
      // Later errors concern single datagrams, whose loss the protocol tolerates.
      this.#socket.on('error', error => {
        failure = error
      })
      this.#socket.on('message', (bytes, source) => this.#queue(bytes, source))
      this.#socket.bind({ address: isWildcard ? '0.0.0.0' : this.textOf(address), port, exclusive: true })
      if (failure !== undefined) throw failure
    })
  }

  /** An address as node:dgram takes it: with the name of this socket's interface if its scope is the link. */
  textOf(address: Uint8Array): string {
    const { text, family } = ipFromBytes(address)
    const isLinkGroup = family === 6 && address[0] === IPV6_MULTICAST && (address[1]! & SCOPE_MASK) <= LINK_SCOPE
    if (!isLinkGroup && !isLinkLocal(address)) return text
    const name = hostAddresses().find(({ index }) => index === this.#scope && index !== 0)?.name
    return name === undefined ? text : `${text}%${name}`
  }

  /** node:dgram has only two of the options. daemon/engine-limits.ts reports the settings that need others. */
  trySetInt(level: number, name: number, value: number): boolean {
    if (level !== SocketOption.SOL_SOCKET) return false
    if (name === SocketOption.SO_REUSEADDR) this.#reusesAddress = value !== 0
    else if (name === SocketOption.SO_BROADCAST) systemCall('setsockopt', () => this.bound.setBroadcast(value !== 0))
    else return false
    return true
  }

  setInt(level: number, name: number, value: number): void {
    this.trySetInt(level, name, value)
  }

  /** node:dgram has no error queue. */
  keepErrors(): void {}

  /** Linux reports twice what it granted. Other kernels charge their overhead to the buffer, so half fits them too. */
  growReceiveBuffer(bytes: number): number {
    const socket = this.bound
    growBuffer(bytes, socket.getRecvBufferSize(), size => socket.setRecvBufferSize(size))
    return socket.getRecvBufferSize() / 2
  }

  growSendBuffer(bytes: number): number {
    const socket = this.bound
    growBuffer(bytes, socket.getSendBufferSize(), size => socket.setSendBufferSize(size))
    return socket.getSendBufferSize() / 2
  }

  sendMulticastThrough(address: Uint8Array, _interfaceIndex: number, hops: number): void {
    systemCall('setsockopt', () => {
      this.bound.setMulticastInterface(interfaceOf(address))
      this.bound.setMulticastTTL(hops)
      this.bound.setMulticastLoopback(false)
    })
  }

  joinGroup(group: Uint8Array, address: Uint8Array): void {
    systemCall('setsockopt', () => this.bound.addMembership(ipFromBytes(group).text, interfaceOf(address)))
  }

  assumedMtu(length: number): number {
    return assumedMtu(this.#address!, length)
  }

  /** Removes the oldest datagram from the queue. */
  take(): Received | undefined {
    const first = this.#first
    if (first === undefined) return undefined
    this.#first = first.next
    first.next = undefined
    this.#queuedBytes -= first.bytes.length + DATAGRAM_OVERHEAD_BYTES
    this.pending--
    return first
  }

  override close(): void {
    super.close()
    this.#socket?.close()
    this.#socket = undefined
  }

  #queue(bytes: Uint8Array, source: RemoteInfo): void {
    if (this.#queuedBytes >= RECEIVE_BUFFER_BYTES) {
      this.dropped++
      return
    }
    const received = { bytes, source, next: undefined }
    if (this.#first === undefined) this.#first = received
    else this.#last!.next = received
    this.#last = received
    this.#queuedBytes += bytes.length + DATAGRAM_OVERHEAD_BYTES
    this.signal()
  }
}

/** node:dgram names an interface by its address for IPv4, and by its zone for IPv6. */
function interfaceOf(address: Uint8Array): string {
  const { family, text } = ipFromBytes(address)
  if (family === 4) return text
  const own = hostAddresses().find(each => sameIp(each.address, address))
  if (own === undefined) throw new Error(`no interface has the address ${text}`)
  return `::%${own.name}`
}

/** Turns an error of Node.js into a SysError, after which the transports retry. */
export function systemCall<Result>(name: string, call: () => Result): Result {
  try {
    return call()
  } catch (error) {
    const { errno = 0, message } = error as NodeJS.ErrnoException
    throw new SysError(Math.abs(errno) || Errno.EIO, name, getSystemErrorMap().get(errno)?.[1] ?? message)
  }
}

/** The number that Linux has for this error. Those of other systems differ. */
export function errnoOf({ code }: NodeJS.ErrnoException): number {
  // BSD reports a failed ARP request in this way.
  if (code === 'EHOSTDOWN') return Errno.EHOSTUNREACH
  return Errno[code as keyof typeof Errno] ?? Errno.EIO
}

export function errnoCode(errno: number): string {
  return Object.entries(Errno).find(([, value]) => value === errno)?.[0] ?? `errno ${errno}`
}
