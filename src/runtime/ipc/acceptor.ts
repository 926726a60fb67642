// Accepts clients on the native listening sockets, and reads their first message with its credentials (spec: ipc 4.1
// and 5.1). In: listening descriptors. Out: for each client, that message, or it is closed. The listeners interpret it,
// and decide which clients may connect.

import { earlier } from '../../base/deadlines.js'
import { Errno } from '../../base/sys/errno.js'
import { Epoll } from '../../base/sys/layout.js'
import { sysError } from '../../base/sys/native.js'
import { closeFd } from '../../base/sys/thread-fd.js'
import {
  acceptUnix,
  CredentialReceiver,
  connectionBound,
  descriptorLimit,
  isRetry,
  stopCredentials,
} from '../../base/sys/unix-socket.js'
import { negativeErrno } from './endpoint.js'
import { HANDSHAKES_MAX, type IpcListener, type ListenerHost } from './listener.js'
import { PendingHandshakes } from './pending-handshakes.js'
import type { Credentials, IpcLoop } from './types.js'

/** Descriptors that the daemon keeps for itself (spec: ipc 13.2). */
const RESERVED_DESCRIPTORS = 50
/** Maximum number of clients accepted per wake-up. */
const ACCEPTS_PER_WAKE = 16
/** Without a free descriptor, accepting new connections pauses for this time. */
const ACCEPT_PAUSE_MS = 100
/** The errors of `accept` when the system is short of resources. The client stays in the listen backlog. */
const RESOURCE_ERRORS: ReadonlySet<number> = new Set([Errno.EMFILE, Errno.ENFILE, Errno.ENOMEM, Errno.ENOBUFS])

/** Takes a client's first message, which is valid during the call, and its descriptor. */
export type HandshakeHandler = (fd: number, program: Credentials, message: Uint8Array, now: number) => void

interface ListeningSocket {
  readonly fd: number
  readonly receiver: CredentialReceiver
  readonly handler: HandshakeHandler
}

export class Acceptor implements IpcListener {
  readonly loop: IpcLoop
  readonly #host: ListenerHost
  readonly #sockets = new Map<number, ListeningSocket>()
  readonly #pending = new PendingHandshakes<number, ListeningSocket>(
    (_socket, fd) => this.#close(fd),
    connectionBound(HANDSHAKES_MAX),
  )
  readonly #descriptorLimit = descriptorLimit() - RESERVED_DESCRIPTORS
  #refusing = false
  #acceptAt = Number.POSITIVE_INFINITY

  constructor(host: ListenerHost, loop: IpcLoop) {
    this.#host = host
    this.loop = loop
  }

  /** Takes a listening descriptor, whose clients begin with `messageBytes`. Throws SysError. */
  add(fd: number, messageBytes: number, handler: HandshakeHandler): void {
    const socket = { fd, receiver: new CredentialReceiver(messageBytes), handler }
    this.#sockets.set(fd, socket)
    this.#listen(socket)
  }

  /** Closes a listening descriptor, and those of its clients that have sent nothing. */
  remove(fd: number): void {
    if (!this.#sockets.delete(fd)) return
    this.#close(fd)
    this.#pending.closeAll(socket => socket.fd === fd)
  }

  work(now: number): void {
    this.#pending.expire(now)
    if (now >= this.#acceptAt) this.#resumeAccepting(now)
  }

  nextDeadline(): number {
    return earlier(this.#pending.nextDeadline(), this.#acceptAt)
  }

  /** Whether too few descriptors are left. They are numbered densely, so the newest one shows how many are in use. */
  lacksDescriptors(newest: number): boolean {
    const left = this.#descriptorLimit - newest
    const refusing = this.#refusing ? left <= 2 : left <= 1
    if (refusing && !this.#refusing)
      this.#host.log('error', 'Few file descriptors are left: refusing new client connections')
    this.#refusing = refusing
    return refusing
  }

  #listen(socket: ListeningSocket): void {
    this.loop.addFd(socket.fd, Epoll.IN, now => this.#accept(socket, now))
  }

  #accept(socket: ListeningSocket, now: number): void {
    for (let i = 0; i < ACCEPTS_PER_WAKE; i++) {
      const fd = acceptUnix(socket.fd)
      if (fd < 0) {
        // Without a free descriptor, the listener would stay readable and the loop would spin.
        if (RESOURCE_ERRORS.has(-fd)) this.#pauseAccepting(now, -fd)
        return
      }
      try {
        this.loop.addFd(fd, Epoll.IN, at => this.#receive(socket, fd, at))
        this.#pending.add(fd, socket, now)
      } catch (error) {
        closeFd(fd)
        this.#pauseAccepting(now, -negativeErrno(error))
        return
      }
    }
  }

  #pauseAccepting(now: number, errno: number): void {
    if (this.#acceptAt !== Number.POSITIVE_INFINITY) return
    const message =
      errno === Errno.EMFILE || errno === Errno.ENFILE
        ? 'No file descriptor is left for new client connections'
        : `Cannot accept new client connections: ${sysError(errno, 'accept').message}`
    this.#host.log('error', message)
    for (const fd of this.#sockets.keys()) this.loop.removeFd(fd)
    this.#acceptAt = now + ACCEPT_PAUSE_MS
  }

  #resumeAccepting(now: number): void {
    this.#acceptAt = Number.POSITIVE_INFINITY
    try {
      for (const socket of this.#sockets.values()) this.#listen(socket)
    } catch (error) {
      this.#pauseAccepting(now, -negativeErrno(error))
    }
  }

  #receive({ receiver, handler }: ListeningSocket, fd: number, now: number): void {
    const length = receiver.receive(fd)
    if (isRetry(length)) return
    const { bytes, pid, uid, gid } = receiver
    if (length !== bytes.length || pid < 0) {
      this.#pending.close(fd)
      return
    }
    this.loop.removeFd(fd)
    this.#pending.delete(fd)
    stopCredentials(fd)
    handler(fd, { pid, uid, gid }, bytes, now)
  }

  #close(fd: number): void {
    this.loop.removeFd(fd)
    closeFd(fd)
  }
}
