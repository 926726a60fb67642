// Sends datagrams to a Unix socket, as syslog and systemd require; Node.js cannot. Never blocks. Each datagram is
// addressed separately, so the receiver may restart. In: a path ('@name' for the abstract namespace), text. Out:
// whether the datagram was accepted.

import { Errno } from './errno.js'
import { LAYOUT, Socket } from './layout.js'
import { checkResult, errno, NativeMemory, native } from './native.js'
import { closeFd } from './thread-fd.js'

const AF_UNIX = 1
/** The offset of the path in struct sockaddr_un, after the u16 address family. */
const PATH_OFFSET = 2
const PATH_BYTES_MAX = 108
/**
 * The maximum datagram size; longer texts are truncated. A log line has at most 511 bytes, plus a header of about 40.
 */
export const UNIX_DATAGRAM_BYTES_MAX = 2048

export class UnixDatagramSender {
  readonly #fd: number
  readonly #text = new NativeMemory(UNIX_DATAGRAM_BYTES_MAX)
  readonly #message = new NativeMemory(LAYOUT.msghdr.size)
  readonly #iov = new NativeMemory(LAYOUT.iovec.size)
  /** The destination's socket address. It must stay referenced, because the message header points into it. */
  readonly #address = new NativeMemory(PATH_OFFSET + PATH_BYTES_MAX)

  /** Throws SysError when the process has no descriptor left, RangeError for a path that no socket can have. */
  constructor(path: string) {
    const name = Buffer.from(path)
    if (name.length === 0 || name.length >= PATH_BYTES_MAX) throw new RangeError(`not a valid socket path: ${path}`)
    this.#address.view.setUint16(0, AF_UNIX, true)
    this.#address.bytes.set(name, PATH_OFFSET)
    const abstract = path.startsWith('@')
    if (abstract) this.#address.bytes[PATH_OFFSET] = 0
    this.#iov.setPointer(LAYOUT.iovec.base, this.#text.address)
    this.#message.setPointer(LAYOUT.msghdr.name, this.#address.address)
    // The terminating NUL counts for a path; in the abstract name space every byte is part of the name.
    this.#message.setSize(LAYOUT.msghdr.nameLength, PATH_OFFSET + name.length + (abstract ? 0 : 1))
    this.#message.setPointer(LAYOUT.msghdr.iov, this.#iov.address)
    this.#message.setSize(LAYOUT.msghdr.iovLength, 1)
    this.#fd = checkResult(native().socket(AF_UNIX, Socket.DGRAM | Socket.NONBLOCK | Socket.CLOEXEC, 0), 'socket')
  }

  /**
   * Returns `full` if the receiver is behind and a retry may succeed, and `failed` if there is no listener or access is
   * denied.
   */
  send(text: string): 'sent' | 'full' | 'failed' {
    const { written } = new TextEncoder().encodeInto(text, this.#text.bytes)
    this.#iov.setSize(LAYOUT.iovec.length, written)
    if (native().sendmsg(this.#fd, this.#message.pointer, Socket.MSG_DONTWAIT | Socket.MSG_NOSIGNAL) >= 0) return 'sent'
    return errno() === Errno.EAGAIN ? 'full' : 'failed'
  }

  close(): void {
    closeFd(this.#fd)
  }
}

/** Returns undefined if the socket cannot be created, for example without the native binding or a free descriptor. */
export function openUnixDatagrams(path: string): UnixDatagramSender | undefined {
  try {
    return new UnixDatagramSender(path)
  } catch {
    return undefined
  }
}
