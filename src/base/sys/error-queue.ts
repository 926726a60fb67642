// Reads the error queue of a UDP socket: ICMP errors from routers and hosts, and local send errors. In: a socket with
// IP_RECVERR or IPV6_RECVERR. Out: one error at a time, with the datagram's destination address.

import { Errno } from './errno.js'
import { LAYOUT, Socket, SocketOption } from './layout.js'
import { type Native, NativeMemory, native } from './native.js'
import { SOCKADDR_SIZE, sockaddrAddressOffset } from './sockaddr.js'

const { msghdr, cmsghdr, sockExtendedErr } = LAYOUT
const CONTROL_SIZE = 128
/** The value of SO_EE_ORIGIN_LOCAL: the error comes from the local kernel. */
const ORIGIN_LOCAL = 1
/** Maximum number of errors read from a socket at a time; remaining errors keep it readable. */
export const ERRORS_PER_TURN = 64

export class ErrorQueue {
  /** The socket address that the datagram was sent to; without a port when the kernel itself refused it. */
  readonly destination = new NativeMemory(SOCKADDR_SIZE)
  errno = 0
  /** For EMSGSIZE: the largest IP packet that the path carries. */
  mtu = 0
  /** True if the local kernel rejected the datagram, so that it was never sent. */
  local = false
  /** True if the error comes from the destination host, not from a router, which proves that the host is up. */
  fromTarget = false
  readonly #libc: Native
  readonly #header = new NativeMemory(msghdr.size)
  readonly #control = new NativeMemory(CONTROL_SIZE)

  constructor() {
    this.#libc = native()
    this.#header.setPointer(msghdr.name, this.destination.address)
    this.#header.setPointer(msghdr.control, this.#control.address)
  }

  /**
   * Whether the destination host itself reported a closed port. A router may send the same error for a host that is
   * down.
   */
  get isRefusal(): boolean {
    return this.errno === Errno.ECONNREFUSED && this.fromTarget
  }

  /** Reads the socket's oldest queued error into this object's fields. Returns false if there is none. */
  next(fd: number): boolean {
    const header = this.#header
    header.words[msghdr.nameLength >> 2] = SOCKADDR_SIZE
    header.setSize(msghdr.controlLength, CONTROL_SIZE)
    if (this.#libc.recvmsg(fd, header.pointer, Socket.MSG_ERRQUEUE | Socket.MSG_DONTWAIT) < 0) return false
    this.errno = 0
    this.mtu = 0
    this.local = false
    this.fromTarget = false
    const { words, bytes } = this.#control
    const level = words[cmsghdr.level >> 2]
    const type = words[cmsghdr.type >> 2]
    const known =
      (level === SocketOption.SOL_IP && type === SocketOption.IP_RECVERR) ||
      (level === SocketOption.SOL_IPV6 && type === SocketOption.IPV6_RECVERR)
    if (header.words[msghdr.controlLength >> 2]! < cmsghdr.data || !known) return true
    this.errno = words[(cmsghdr.data + sockExtendedErr.errno) >> 2]!
    this.mtu = words[(cmsghdr.data + sockExtendedErr.info) >> 2]!
    this.local = bytes[cmsghdr.data + sockExtendedErr.origin] === ORIGIN_LOCAL
    this.fromTarget = !this.local && this.#offenderIsTarget(cmsghdr.data + sockExtendedErr.offender)
    return true
  }

  #offenderIsTarget(offender: number): boolean {
    const { bytes } = this.#control
    const target = this.destination.bytes
    const from = sockaddrAddressOffset(bytes, offender)
    const at = sockaddrAddressOffset(target, 0)
    if (from < 0 || at !== from - offender) return false
    const length = at === LAYOUT.sockaddrIn.address ? 4 : 16
    for (let i = 0; i < length; i++) if (bytes[from + i] !== target[at + i]) return false
    return true
  }
}
