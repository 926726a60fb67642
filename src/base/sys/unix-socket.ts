// Unix sockets as libqb uses them: streams that accept clients and carry the sender's credentials, and pairs of
// datagram sockets. All are non-blocking. Calls that are expected to fail at times return the negated errno.

import { Errno } from './errno.js'
import { LAYOUT, Socket, SocketOption } from './layout.js'
import { checkResult, errno, NativeMemory, native, sysError } from './native.js'

const { sockaddrUn, msghdr, iovec, cmsghdr, ucred } = LAYOUT
const SCM_CREDENTIALS = 2
const RLIMIT_NOFILE = 7
const MSG_CMSG_CLOEXEC = 0x40000000
/** CMSG_SPACE of struct ucred. It leaves no room for descriptors that a client passes, so the kernel closes them. */
const CREDENTIALS_SPACE = 32
/**
 * The maximum length of an abstract socket name, excluding the leading byte that marks it as abstract and the trailing
 * NUL.
 */
export const ABSTRACT_NAME_MAX = 106
/** The listen backlog: clients that have connected but are not accepted yet (spec: ipc 3.2). */
const BACKLOG = 128
/** The maximum number of wake-up bytes that one call reads or writes. */
export const NOTIFICATION_BYTES_MAX = 4096

/** The address of a Unix socket: a path, or a name in the abstract namespace. */
export interface UnixAddress {
  readonly abstract: boolean
  readonly name: string
}

interface SocketAddress {
  readonly memory: NativeMemory
  readonly length: number
}

/**
 * Builds a Unix socket address. Throws SysError if a path is too long. Abstract names are truncated or padded with NULs
 * to the full length, as in libqb; the padding is part of the name.
 */
function socketAddress(address: UnixAddress): SocketAddress {
  const encoded = new TextEncoder().encode(address.name)
  if (!address.abstract && encoded.length >= sockaddrUn.pathSize) throw sysError(Errno.ENAMETOOLONG, 'bind')
  const name = address.abstract ? encoded.subarray(0, ABSTRACT_NAME_MAX) : encoded
  const memory = new NativeMemory(sockaddrUn.size)
  memory.view.setUint16(0, Socket.AF_UNIX, true)
  memory.bytes.set(name, sockaddrUn.path + (address.abstract ? 1 : 0))
  return { memory, length: address.abstract ? sockaddrUn.size : sockaddrUn.path + name.length + 1 }
}

function setOption(fd: number, name: number, value: number): number {
  const memory = new NativeMemory(8)
  memory.words[0] = value
  return native().setsockopt(fd, SocketOption.SOL_SOCKET, name, memory.pointer, 4)
}

/**
 * Creates a listening stream socket whose accepted connections receive the sender's credentials with each message.
 * Throws SysError.
 */
export function listenUnix(address: UnixAddress): number {
  const libc = native()
  const { memory, length } = socketAddress(address)
  const type = Socket.STREAM | Socket.NONBLOCK | Socket.CLOEXEC
  const fd = checkResult(libc.socket(Socket.AF_UNIX, type, 0), 'socket')
  try {
    checkResult(libc.bind(fd, memory.pointer, length), 'bind')
    checkResult(setOption(fd, SocketOption.SO_PASSCRED, 1), 'setsockopt')
    checkResult(libc.listen(fd, BACKLOG), 'listen')
  } catch (error) {
    libc.close(fd)
    throw error
  }
  return fd
}

/**
 * Connects a stream socket. Throws SysError: ECONNREFUSED or ENOENT if there is no listener, EAGAIN if its backlog is
 * full.
 */
export function connectUnix(address: UnixAddress): number {
  const libc = native()
  const { memory, length } = socketAddress(address)
  const type = Socket.STREAM | Socket.NONBLOCK | Socket.CLOEXEC
  const fd = checkResult(libc.socket(Socket.AF_UNIX, type, 0), 'socket')
  if (libc.connect(fd, memory.pointer, length) === 0) return fd
  const reason = errno()
  libc.close(fd)
  throw sysError(reason, 'connect')
}

export interface PeerCredentials {
  /** The peer's pid; 0 if the process is not visible from here. */
  readonly pid: number
  readonly uid: number
  readonly gid: number
}

/** The process at the other end of a stream, with its effective ids when it connected or listened. Throws SysError. */
export function peerCredentials(fd: number): PeerCredentials {
  // The option length is stored after the credentials.
  const memory = new NativeMemory(ucred.size + 4)
  memory.words[ucred.size >> 2] = ucred.size
  const length = memory.pointer + BigInt(ucred.size)
  checkResult(
    native().getsockopt(fd, SocketOption.SOL_SOCKET, SocketOption.SO_PEERCRED, memory.pointer, length),
    'getsockopt',
  )
  const { view } = memory
  return {
    pid: view.getInt32(ucred.pid, true),
    uid: view.getUint32(ucred.uid, true),
    gid: view.getUint32(ucred.gid, true),
  }
}

/** The supplementary groups of that process at the same moment. Throws SysError, always before Linux 4.13. */
export function peerGroups(fd: number): Uint32Array {
  const length = new NativeMemory(8)
  const ask = (into: bigint | null): number =>
    native().getsockopt(fd, SocketOption.SOL_SOCKET, SocketOption.SO_PEERGROUPS, into, length.pointer)
  if (ask(null) === 0) return new Uint32Array()
  const reason = errno()
  if (reason !== Errno.ERANGE) throw sysError(reason, 'getsockopt')
  const bytes = length.words[0]!
  const groups = new NativeMemory(bytes)
  checkResult(ask(groups.pointer), 'getsockopt')
  return Uint32Array.from(groups.words.subarray(0, length.words[0]! >> 2))
}

/** Returns the accepted descriptor, or the negated errno (EAGAIN: no pending connection). */
export function acceptUnix(listener: number): number {
  const fd = native().accept4(listener, null, null, Socket.NONBLOCK | Socket.CLOEXEC)
  return fd < 0 ? -errno() : fd
}

/** The most descriptors that this process may have open. */
export function descriptorLimit(): number {
  const limits = new NativeMemory(LAYOUT.rlimit.size)
  checkResult(native().getrlimit(RLIMIT_NOFILE, limits.pointer), 'getrlimit')
  const [low = 0, high = 0] = limits.words
  return high === 0 ? low : Number.MAX_SAFE_INTEGER
}

/**
 * The maximum number of unauthenticated connections of a listener: `wanted`, but at most a quarter of this process's
 * descriptors, so that idle connections leave room for other listeners.
 */
export function connectionBound(wanted: number, descriptors: number = descriptorLimit()): number {
  return Math.max(1, Math.min(wanted, Math.floor(descriptors / 4)))
}

/** Receives messages with the sender's credentials. One instance serves any number of sockets. */
export class CredentialReceiver {
  readonly bytes: Uint8Array
  /**
   * The sender's pid and real ids, valid after `receive` returned more than zero. `pid` is 0 for a process that is not
   * visible from here, such as one in another container, and -1 if the kernel sent no credentials.
   */
  pid = 0
  uid = 0
  gid = 0
  readonly #memory: NativeMemory
  readonly #data: number
  readonly #control: number

  constructor(size: number) {
    this.#control = msghdr.size + iovec.size
    this.#data = this.#control + CREDENTIALS_SPACE
    const memory = new NativeMemory(this.#data + size)
    memory.setPointer(msghdr.iov, memory.address + msghdr.size)
    memory.setSize(msghdr.iovLength, 1)
    memory.setPointer(msghdr.control, memory.address + this.#control)
    memory.setPointer(msghdr.size + iovec.base, memory.address + this.#data)
    memory.setSize(msghdr.size + iovec.length, size)
    this.#memory = memory
    this.bytes = memory.bytes.subarray(this.#data, this.#data + size)
  }

  /** Returns the bytes received (a datagram's full length), 0 at the end of a stream, or the negated errno. */
  receive(fd: number): number {
    const { view } = this.#memory
    this.#memory.setSize(msghdr.controlLength, CREDENTIALS_SPACE)
    const flags = Socket.MSG_DONTWAIT | Socket.MSG_TRUNC | MSG_CMSG_CLOEXEC
    const length = native().recvmsg(fd, this.#memory.pointer, flags)
    if (length < 0) return -errno()
    this.pid = -1
    const told = view.getUint32(msghdr.controlLength, true)
    const type = view.getUint32(this.#control + cmsghdr.type, true)
    const level = view.getUint32(this.#control + cmsghdr.level, true)
    if (told >= cmsghdr.data + ucred.size && level === SocketOption.SOL_SOCKET && type === SCM_CREDENTIALS) {
      const at = this.#control + cmsghdr.data
      this.pid = view.getInt32(at + ucred.pid, true)
      this.uid = view.getUint32(at + ucred.uid, true)
      this.gid = view.getUint32(at + ucred.gid, true)
    }
    return length
  }
}

/** Stops passing credentials on the socket, which costs time on both sides. */
export function stopCredentials(fd: number): void {
  setOption(fd, SocketOption.SO_PASSCRED, 0)
}

/** A reusable buffer for sending and receiving on sockets. */
export class SocketBuffer {
  readonly memory: NativeMemory

  constructor(size: number) {
    this.memory = new NativeMemory(size)
  }

  /**
   * Sends the buffer's first `length` bytes. Returns the number sent, which may be fewer on a stream, or the negated
   * errno.
   */
  send(fd: number, length: number): number {
    const sent = native().send(fd, this.memory.pointer, length, Socket.MSG_DONTWAIT | Socket.MSG_NOSIGNAL)
    return sent < 0 ? -errno() : sent
  }

  /** Returns the bytes received (a datagram's full length), 0 at the end of a stream, or the negated errno. */
  receive(fd: number, length: number): number {
    const received = native().recv(fd, this.memory.pointer, length, Socket.MSG_DONTWAIT | Socket.MSG_TRUNC)
    return received < 0 ? -errno() : received
  }
}

/** Writes to a stream. Returns the bytes sent, or the negated errno. */
export function sendBytes(fd: number, bytes: Uint8Array): number {
  const sent = native().send(fd, bytes, bytes.length, Socket.MSG_DONTWAIT | Socket.MSG_NOSIGNAL)
  return sent < 0 ? -errno() : sent
}

/** Reads from a stream. Returns the bytes received, 0 at its end, or the negated errno. */
export function receiveBytes(fd: number, into: Uint8Array): number {
  const received = native().recv(fd, into, into.length, Socket.MSG_DONTWAIT)
  return received < 0 ? -errno() : received
}

let notifications: SocketBuffer | undefined

/** Sends up to `count` wake-up bytes. Returns the number sent, or the negated errno. */
export function sendNotifications(fd: number, count: number): number {
  notifications ??= new SocketBuffer(NOTIFICATION_BYTES_MAX)
  return notifications.send(fd, Math.min(count, NOTIFICATION_BYTES_MAX))
}

/** Discards wake-up bytes. Returns their number, 0 if the peer has closed, or the negated errno. */
export function discardNotifications(fd: number): number {
  notifications ??= new SocketBuffer(NOTIFICATION_BYTES_MAX)
  return notifications.receive(fd, NOTIFICATION_BYTES_MAX)
}

/**
 * Binds a datagram socket to an abstract name, with buffers of `bytes` if the system allows it. Received messages carry
 * the sender's credentials, because any process can send to such a name. Throws SysError.
 */
export function bindDatagram(name: string, bytes: number): number {
  const libc = native()
  const { memory, length } = socketAddress({ abstract: true, name })
  const type = Socket.DGRAM | Socket.NONBLOCK | Socket.CLOEXEC
  const fd = checkResult(libc.socket(Socket.AF_UNIX, type, 0), 'socket')
  try {
    checkResult(libc.bind(fd, memory.pointer, length), 'bind')
    checkResult(setOption(fd, SocketOption.SO_PASSCRED, 1), 'setsockopt')
  } catch (error) {
    libc.close(fd)
    throw error
  }
  growSocketBuffers(fd, bytes)
  return fd
}

/** Exceeds the system's limit if privileged; otherwise grows up to the limit. */
export function growSocketBuffers(fd: number, bytes: number): void {
  for (const [force, plain] of [
    [SocketOption.SO_SNDBUFFORCE, SocketOption.SO_SNDBUF],
    [SocketOption.SO_RCVBUFFORCE, SocketOption.SO_RCVBUF],
  ] as const) {
    if (setOption(fd, force, bytes) < 0) setOption(fd, plain, bytes)
  }
}

/** The kernel's overhead per datagram in the send buffer. */
const DATAGRAM_OVERHEAD = 32

/** Returns the size of the largest datagram that this socket can send. */
export function datagramLimit(fd: number): number {
  const memory = new NativeMemory(8)
  memory.words[1] = 4
  const length = memory.pointer + 4n
  checkResult(
    native().getsockopt(fd, SocketOption.SOL_SOCKET, SocketOption.SO_SNDBUF, memory.pointer, length),
    'getsockopt',
  )
  return memory.view.getInt32(0, true) - DATAGRAM_OVERHEAD
}

export const PollFor = { READING: 1, WRITING: 4 } as const
const waiting: { poll?: NativeMemory } = {}

/** Blocks for at most `microseconds`. Returns true if the socket is ready or the peer has closed. */
export function waitReady(fd: number, what: number, microseconds: number): boolean {
  // Build a struct pollfd (fd, events u16, revents u16), followed by a struct timespec for the timeout.
  waiting.poll ??= new NativeMemory(24)
  const memory = waiting.poll
  memory.words[0] = fd
  memory.words[1] = what
  memory.setSize(8, Math.floor(microseconds / 1e6))
  memory.setSize(16, (microseconds % 1e6) * 1000)
  return native().ppoll(memory.pointer, 1, memory.pointer + 8n, null) > 0
}

/**
 * Connects a datagram socket to an abstract name. Returns 0, or the negated errno (ECONNREFUSED: the name is not bound
 * yet).
 */
export function connectDatagram(fd: number, name: string): number {
  const { memory, length } = socketAddress({ abstract: true, name })
  return native().connect(fd, memory.pointer, length) < 0 ? -errno() : 0
}

/** Whether a negated errno is a transient error, so that the call should be retried later. */
export function isRetry(result: number): boolean {
  return result === -Errno.EAGAIN || result === -Errno.EINTR || result === -Errno.ENOBUFS
}
