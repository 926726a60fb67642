// A UDP socket of the portable engine: node:dgram behind the synchronous interface of the native socket. In: options,
// datagrams to send. Out: a bounded queue of received datagrams. docs/internals/runtime.md has the rules of each
// kernel.

import type { RemoteInfo, Socket } from 'node:dgram'
import util from 'node:util'
import { Errno, SysError } from '../../../base/sys/errno.js'
import { SocketOption } from '../../../base/sys/layout.js'
import { isNodeJs } from '../../../base/sys/runtime.js'
import { BROADCAST_ADDRESS } from '../../../engine/config/addresses.js'
import { type IpAddress, ipFromBytes, sameIp } from '../../../engine/config/ip.js'
import { hostAddresses } from '../host-addresses.js'
import type { RingSocket } from '../socket-types.js'
import { RECEIVE_BUFFER_BYTES } from '../transport.js'
import type { SocketBinder } from './binder.js'
import { assumedMtu, growBuffer, zonedText } from './dgram.js'
import { PollSource, pollSourceOf } from './poll.js'
import { SendStalls, STALLED_RETRY_MS } from './send-stalls.js'
import { type SendTarget, SerialSends } from './serial-sends.js'

/** The cost of a queued datagram besides its bytes, so that tiny ones fill the queue too. */
export const DATAGRAM_OVERHEAD_BYTES = 512
/** On Deno and Bun, a sender has to wait while this many datagrams are unsent. */
const SERIAL_SENDS_MAX = 32_768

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
  readonly stalls = new SendStalls(this)
  readonly #binder: SocketBinder
  #socket: Socket | undefined
  #serial: SerialSends | undefined
  /** The last run. libuv keeps reading it while the kernel's buffer is full, and then no other run is sent. */
  #outgoing = Buffer.alloc(0)
  #port = 0
  /** The options that were set after `bind`, which `reopen` repeats. */
  readonly #settings: ((socket: Socket) => void)[] = []
  #reopening: NodeJS.Timeout | undefined
  #address: IpAddress | undefined
  #scope = 0
  #reusesAddress = false
  #first: Received | undefined
  #last: Received | undefined
  #queuedBytes = 0

  constructor(family: 4 | 6, binder: SocketBinder) {
    super()
    this.family = family
    this.#binder = binder
  }

  get bound(): Socket {
    if (this.#socket === undefined) throw new TypeError('the socket is not bound')
    return this.#socket
  }

  get isOpen(): boolean {
    return this.#socket !== undefined
  }

  /** The datagrams that have not been sent yet. */
  get waiting(): number {
    return this.#serial?.waiting ?? this.#socket?.getSendQueueCount() ?? 0
  }

  get waitingBytes(): number {
    return this.#serial?.waitingBytes ?? this.#socket?.getSendQueueSize() ?? 0
  }

  /** The queue of Node.js has no limit, so datagrams wait in the sender's backlog instead. */
  get isFull(): boolean {
    return this.waiting >= (this.#serial === undefined ? 1 : SERIAL_SENDS_MAX)
  }

  /** Linux reports twice what it granted. Other kernels charge their overhead to the buffer, so half fits them too. */
  get receiveRoom(): number {
    return (this.#socket?.getRecvBufferSize() ?? 0) / 2
  }

  get hasUnread(): boolean {
    return this.pending > 0
  }

  bind(address: Uint8Array, port: number, scope = 0): void {
    this.#address = ipFromBytes(address)
    this.#scope = scope
    this.#port = port
    systemCall('bind', () => this.#open())
  }

  /** Drops the datagrams that libuv has not sent. If the address cannot be bound again, that is retried. */
  reopen(): void {
    this.#release()
    try {
      this.#open()
      for (const setting of this.#settings) setting(this.bound)
    } catch {
      this.#release()
      this.#reopening = setTimeout(() => this.reopen(), STALLED_RETRY_MS).unref()
    }
  }

  textOf(address: Uint8Array): string {
    return zonedText(address, this.#scope, this.#address?.bytes)
  }

  /** Sends a copy of `run` in datagrams of `segment` bytes, or as one if that is 0. The socket must not be full. */
  send(run: Uint8Array, segment: number, to: SendTarget): void {
    const { length } = run
    const step = segment || length
    let at = 0
    if (this.#serial !== undefined) {
      const copy = Buffer.from(run)
      for (; length - at > step; at += step) this.#serial.add(copy.subarray(at, at + step), to)
      this.#serial.add(copy.subarray(at), to)
      return
    }
    if (length > this.#outgoing.length) this.#outgoing = Buffer.allocUnsafeSlow(length)
    this.#outgoing.set(run)
    const { bound } = this
    for (; length - at > step; at += step) bound.send(this.#outgoing, at, step, to.port, to.address)
    bound.send(this.#outgoing, at, length - at, to.port, to.address, to.sent)
    this.stalls.sent(to.address)
  }

  /** node:dgram has only two of the options. daemon/engine-limits.ts reports the settings that need others. */
  trySetInt(level: number, name: number, value: number): boolean {
    if (level !== SocketOption.SOL_SOCKET) return false
    if (name === SocketOption.SO_REUSEADDR) this.#reusesAddress = value !== 0
    else if (name === SocketOption.SO_BROADCAST) this.#set(socket => socket.setBroadcast(value !== 0))
    else return false
    return true
  }

  setInt(level: number, name: number, value: number): void {
    this.trySetInt(level, name, value)
  }

  /** node:dgram has no error queue. */
  keepErrors(): void {}

  growReceiveBuffer(bytes: number): number {
    // Deno leaves the kernel's buffer as it is, and would allocate the requested size for every datagram instead.
    if (process.versions.deno !== undefined) return this.receiveRoom
    this.#set(socket => growBuffer(bytes, socket.getRecvBufferSize(), size => socket.setRecvBufferSize(size)))
    return this.receiveRoom
  }

  growSendBuffer(bytes: number): number {
    this.#set(socket => growBuffer(bytes, socket.getSendBufferSize(), size => socket.setSendBufferSize(size)))
    return this.bound.getSendBufferSize() / 2
  }

  sendMulticastThrough(address: Uint8Array, _interfaceIndex: number, hops: number): void {
    this.#set(socket => {
      socket.setMulticastInterface(interfaceOf(address))
      socket.setMulticastTTL(hops)
      socket.setMulticastLoopback(false)
    })
  }

  joinGroup(group: Uint8Array, address: Uint8Array): void {
    this.#set(socket => socket.addMembership(ipFromBytes(group).text, interfaceOf(address)))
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
    this.#release()
  }

  #open(): void {
    const { text, bytes } = this.#address!
    // BSD and macOS bind only to the addresses of interfaces and to groups. The wildcard also receives broadcasts.
    const address = text === BROADCAST_ADDRESS && process.platform !== 'linux' ? '0.0.0.0' : this.textOf(bytes)
    const { family } = this
    const socket = this.#binder.take({ family, address, port: this.#port, reusesAddress: this.#reusesAddress })
    socket.on('message', (datagram, source) => this.#queue(datagram, source))
    this.#socket = socket
    this.#serial = isNodeJs() ? undefined : new SerialSends(socket)
    this.#port ||= socket.address().port
  }

  #release(): void {
    clearTimeout(this.#reopening)
    this.stalls.close()
    this.#serial?.close()
    if (this.#socket !== undefined) this.#binder.release(this.#socket)
    this.#socket = undefined
  }

  #set(setting: (socket: Socket) => void): void {
    systemCall('setsockopt', () => setting(this.bound))
    this.#settings.push(setting)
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
    // Older versions of Deno lack the map.
    throw new SysError(Math.abs(errno) || Errno.EIO, name, util.getSystemErrorMap?.().get(errno)?.[1] ?? message)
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
