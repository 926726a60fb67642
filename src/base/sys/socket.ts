// A UDP socket and its options. Addresses are bytes made with sockaddr.ts. Sending and receiving in bulk is
// datagrams.ts.

import { LAYOUT, Socket, SocketOption } from './layout.js'
import { checkResult, NativeMemory, native } from './native.js'
import { encodeSockaddr, SOCKADDR_SIZE } from './sockaddr.js'
import { closeFd, closeWithThread } from './thread-fd.js'

/** One counter of SO_MEMINFO, at an offset of `LAYOUT.memInfo`; 0 if the kernel has none. `scratch` needs 40 bytes. */
export function socketMemoryInfo(fd: number, { pointer, words }: NativeMemory, offset: number): number {
  const { size } = LAYOUT.memInfo
  words[size >> 2] = size
  const { SOL_SOCKET, SO_MEMINFO } = SocketOption
  return native().getsockopt(fd, SOL_SOCKET, SO_MEMINFO, pointer, pointer + BigInt(size)) < 0 ? 0 : words[offset >> 2]!
}

export class UdpSocket {
  readonly fd: number
  readonly family: 4 | 6
  readonly #scratch = new NativeMemory(64)
  #closed = false

  /** A non-blocking, close-on-exec socket. */
  constructor(family: 4 | 6) {
    this.family = family
    const domain = family === 4 ? Socket.AF_INET : Socket.AF_INET6
    const type = Socket.DGRAM | Socket.NONBLOCK | Socket.CLOEXEC
    this.fd = closeWithThread(checkResult(native().socket(domain, type, 0), 'socket'))
  }

  /** `scope`: interface index for link-local IPv6 addresses. */
  bind(address: Uint8Array, port: number, scope = 0): void {
    const length = encodeSockaddr(this.#scratch.bytes, 0, address, port, scope)
    checkResult(native().bind(this.fd, this.#scratch.pointer, length), 'bind')
  }

  /** Connects the socket to an address and sends an empty datagram. Returns false on failure. */
  sendEmpty(address: Uint8Array, port: number): boolean {
    const length = encodeSockaddr(this.#scratch.bytes, 0, address, port)
    if (native().connect(this.fd, this.#scratch.pointer, length) < 0) return false
    return native().send(this.fd, this.#scratch.pointer, 0, 0) === 0
  }

  /** The port the socket is bound to. */
  get port(): number {
    this.#scratch.words[8] = SOCKADDR_SIZE
    checkResult(native().getsockname(this.fd, this.#scratch.pointer, this.#scratch.pointer + 32n), 'getsockname')
    return (this.#scratch.bytes[2]! << 8) | this.#scratch.bytes[3]!
  }

  setInt(level: number, name: number, value: number): void {
    this.#scratch.view.setInt32(0, value, true)
    checkResult(native().setsockopt(this.fd, level, name, this.#scratch.pointer, 4), 'setsockopt')
  }

  /** Like setInt, but returns false if the kernel rejects the option. */
  trySetInt(level: number, name: number, value: number): boolean {
    this.#scratch.view.setInt32(0, value, true)
    return native().setsockopt(this.fd, level, name, this.#scratch.pointer, 4) === 0
  }

  getInt(level: number, name: number): number {
    this.#scratch.words[8] = 4
    checkResult(
      native().getsockopt(this.fd, level, name, this.#scratch.pointer, this.#scratch.pointer + 32n),
      'getsockopt',
    )
    return this.#scratch.view.getInt32(0, true)
  }

  /**
   * Makes the socket queue the errors of its datagrams, for an ErrorQueue. After an error, the next call on the socket
   * fails with it.
   */
  keepErrors(): void {
    if (this.family === 4) this.setInt(SocketOption.SOL_IP, SocketOption.IP_RECVERR, 1)
    else this.setInt(SocketOption.SOL_IPV6, SocketOption.IPV6_RECVERR, 1)
  }

  /** The number of datagrams dropped because the receive buffer was full; 0 if the kernel does not report it. */
  get dropped(): number {
    return socketMemoryInfo(this.fd, this.#scratch, LAYOUT.memInfo.drops)
  }

  /** Whether the receive buffer holds datagrams; false if the kernel does not report it. */
  get hasUnread(): boolean {
    return socketMemoryInfo(this.fd, this.#scratch, LAYOUT.memInfo.received) > 0
  }

  /** Requests buffer space, beyond the system limit if the process is privileged. Returns the bytes granted. */
  growReceiveBuffer(bytes: number): number {
    return this.#grow(SocketOption.SO_RCVBUFFORCE, SocketOption.SO_RCVBUF, bytes)
  }

  growSendBuffer(bytes: number): number {
    return this.#grow(SocketOption.SO_SNDBUFFORCE, SocketOption.SO_SNDBUF, bytes)
  }

  /** Sends multicasts through this interface, with a hop limit of `hops`, and disables their loopback to this host. */
  sendMulticastThrough(address: Uint8Array, interfaceIndex: number, hops: number): void {
    if (this.family === 4) {
      this.#setMembership(SocketOption.IP_MULTICAST_IF, undefined, address, interfaceIndex)
      this.setInt(SocketOption.SOL_IP, SocketOption.IP_MULTICAST_TTL, hops)
      this.setInt(SocketOption.SOL_IP, SocketOption.IP_MULTICAST_LOOP, 0)
    } else {
      this.setInt(SocketOption.SOL_IPV6, SocketOption.IPV6_MULTICAST_IF, interfaceIndex)
      this.setInt(SocketOption.SOL_IPV6, SocketOption.IPV6_MULTICAST_HOPS, hops)
      this.setInt(SocketOption.SOL_IPV6, SocketOption.IPV6_MULTICAST_LOOP, 0)
    }
  }

  /** Joins the multicast `group` on this interface, and excludes groups that other processes joined. */
  joinGroup(group: Uint8Array, address: Uint8Array, interfaceIndex: number): void {
    if (this.family === 4) {
      this.trySetInt(SocketOption.SOL_IP, SocketOption.IP_MULTICAST_ALL, 0)
      this.#setMembership(SocketOption.IP_ADD_MEMBERSHIP, group, address, interfaceIndex)
    } else {
      this.trySetInt(SocketOption.SOL_IPV6, SocketOption.IPV6_MULTICAST_ALL, 0)
      // Build a struct ipv6_mreq: the multicast group, then the interface index.
      this.#scratch.bytes.set(group, 0)
      this.#scratch.view.setUint32(16, interfaceIndex, true)
      const pointer = this.#scratch.pointer
      checkResult(
        native().setsockopt(this.fd, SocketOption.SOL_IPV6, SocketOption.IPV6_JOIN_GROUP, pointer, 20),
        'setsockopt',
      )
    }
  }

  close(): void {
    if (this.#closed) return
    this.#closed = true
    closeFd(this.fd)
  }

  /**
   * Sets an IPv4 multicast option that takes a struct ip_mreqn: the group, the local address and the interface index.
   */
  #setMembership(name: number, group: Uint8Array | undefined, address: Uint8Array, interfaceIndex: number): void {
    this.#scratch.bytes.fill(0, 0, 12)
    if (group !== undefined) this.#scratch.bytes.set(group, 0)
    this.#scratch.bytes.set(address, 4)
    this.#scratch.view.setUint32(8, interfaceIndex, true)
    checkResult(native().setsockopt(this.fd, SocketOption.SOL_IP, name, this.#scratch.pointer, 12), 'setsockopt')
  }

  #grow(force: number, ordinary: number, bytes: number): number {
    if (!this.trySetInt(SocketOption.SOL_SOCKET, force, bytes)) this.trySetInt(SocketOption.SOL_SOCKET, ordinary, bytes)
    // The kernel reports twice the buffer size that it granted, to include its own overhead.
    return this.getInt(SocketOption.SOL_SOCKET, ordinary) / 2
  }
}
