// The stream socket over node:net, for the portable engine (spec: stream-socket 1.2 and 2). Node.js cannot read a
// peer's credentials, so the directory decides who may connect. In: a path and a group. Out: sockets with their hello,
// for the pairing. Callbacks of Node.js only wake the loop; the owner is called within its turns.

import { spawnSync } from 'node:child_process'
import { writeSync } from 'node:fs'
import { createServer, type Server, type Socket } from 'node:net'
import { SocketDirectory } from '../../../base/sys/socket-directory.js'
import { decodeHello, HelloLayout } from '../../../base/wire/stream-socket.js'
import type { IpcListener, ListenerHost } from '../listener.js'
import { PendingHandshakes } from '../pending-handshakes.js'
import { type ByteStream, CLOSED } from './byte-stream.js'
import { READ_BYTES_MAX } from './endpoint.js'
import { Pairing } from './pairing.js'

const UNKNOWN_ID = -1
/** Shown in place of a process name, which the claimed pid could take from any process. */
const UNVERIFIED = 'unverified'
const PEER_CLOSED: ReadonlySet<unknown> = new Set(['EPIPE', 'ECONNRESET', 'ENOTCONN'])
const NOTHING = new Uint8Array(0)
/** Clients get this share of the file descriptors. The rest is for the ring, reloads and the log. */
const CLIENT_SHARE = 1 / 2
/** The lowest default among the supported systems: that of macOS and Solaris. */
const ASSUMED_DESCRIPTORS = 256
/** Stands in for `unlimited`, where the kernel still has a limit: OPEN_MAX of macOS. */
const UNLIMITED_DESCRIPTORS = 10_240

/** The number of client sockets, from the output of `ulimit -n`, because Node.js has no getrlimit. */
export function clientSocketLimit(output: string | null, warn: (message: string) => void): number {
  const limit = output?.trim() === 'unlimited' ? UNLIMITED_DESCRIPTORS : Number(output)
  if (limit > 0) return Math.floor(limit * CLIENT_SHARE)
  warn(`Cannot read the limit on file descriptors with /bin/sh -c 'ulimit -n'. Assuming ${ASSUMED_DESCRIPTORS}.`)
  return ASSUMED_DESCRIPTORS * CLIENT_SHARE
}

export interface WakingLoop {
  readonly clock: () => number
  /** Runs a turn soon. */
  wake(): void
}

class PortableStream implements ByteStream {
  onReady: ((now: number) => void) | undefined = undefined
  readonly #socket: Socket
  readonly #ready: () => void
  /** The rest of the last chunk from the socket. */
  #chunk: Uint8Array = NOTHING
  #isReading = true
  #isWriting = false

  constructor(socket: Socket, ready: () => void) {
    this.#socket = socket
    this.#ready = ready
    socket
      .on('error', () => {})
      .on('end', ready)
      .on('close', ready)
    socket.on('readable', () => this.#isReading && ready())
  }

  read(into: Uint8Array): number {
    const socket = this.#socket
    if (this.#chunk.length === 0) this.#chunk = socket.read() ?? NOTHING
    const chunk = this.#chunk
    if (chunk.length === 0) return socket.readable ? 0 : CLOSED
    const count = Math.min(chunk.length, into.length)
    into.set(chunk.subarray(0, count))
    this.#chunk = count === chunk.length ? NOTHING : chunk.subarray(count)
    return count
  }

  write(bytes: Uint8Array): number {
    if (!this.#socket.writable) return CLOSED
    if (this.#socket.writableLength > 0) return 0
    const sent = this.#writeDirectly(bytes)
    if (sent === CLOSED) return CLOSED
    // Node.js keeps what the kernel does not take at once, so it needs a copy.
    if (sent < bytes.length) this.#socket.write(Buffer.from(bytes.subarray(sent)), this.#written)
    return bytes.length
  }

  /** If its own write fails because the client has exited, Node.js closes the socket with the unread requests. */
  #writeDirectly(bytes: Uint8Array): number {
    const fd = (this.#socket as { _handle?: { fd?: number } })._handle?.fd ?? -1
    try {
      return fd < 0 ? 0 : writeSync(fd, bytes)
    } catch (error) {
      return PEER_CLOSED.has((error as NodeJS.ErrnoException).code) ? CLOSED : 0
    }
  }

  watch(reading: boolean, writing: boolean): void {
    // Node.js does not repeat an event that was ignored.
    if (reading && !this.#isReading) this.#ready()
    this.#isReading = reading
    this.#isWriting = writing
  }

  close(): void {
    this.onReady = undefined
    this.#socket.destroy()
  }

  readonly #written = (): void => {
    if (this.#isWriting) this.#ready()
  }
}

export class PortableStreamListener implements IpcListener {
  readonly #host: ListenerHost
  readonly #loop: WakingLoop
  readonly #server: Server
  readonly #pairing: Pairing
  /** The sockets whose hello has not arrived. */
  readonly #pending = new PendingHandshakes<ByteStream, ByteStream>(stream => stream.close())
  readonly #ready = new Set<ByteStream>()
  #directory: SocketDirectory | undefined
  #isStopped = false

  constructor(host: ListenerHost, loop: WakingLoop) {
    this.#host = host
    this.#loop = loop
    this.#pairing = new Pairing(host, () => UNVERIFIED)
    this.#server = createServer({ allowHalfOpen: true, highWaterMark: READ_BYTES_MAX }, socket => this.#accept(socket))
    const { stdout } = spawnSync('/bin/sh', ['-c', 'ulimit -n'], { encoding: 'utf8' })
    this.#server.maxConnections = clientSocketLimit(stdout, message => host.log('warning', message))
    this.#server.on('drop', () =>
      host.log('error', 'Refused a client: clients use half of the file descriptors. Close some, or raise the limit.'),
    )
  }

  /** Admits this user, and the group if there is one. Rejects if it cannot listen. */
  async listen(path: string, gid: number | undefined): Promise<void> {
    try {
      this.#directory = new SocketDirectory(path)
      await this.#directory.listen(this.#server, gid)
      this.#directory.keepFresh(message => this.#host.log('error', message))
    } catch (error) {
      this.stop()
      throw error
    }
    this.#server.on('error', ({ message }) =>
      this.#host.log('error', `Cannot accept new client connections: ${message}`),
    )
    if (this.#isStopped) this.stop()
  }

  work(now: number): void {
    for (const stream of this.#ready) {
      this.#ready.delete(stream)
      stream.onReady?.(now)
    }
    this.#pending.expire(now)
    this.#pairing.unpaired.expire(now)
  }

  nextDeadline(): number {
    if (this.#ready.size > 0) return Number.NEGATIVE_INFINITY
    return Math.min(this.#pending.nextDeadline(), this.#pairing.unpaired.nextDeadline())
  }

  stop(): void {
    this.#isStopped = true
    this.#directory?.remove()
    this.#server.close()
    this.#pending.closeAll()
    this.#pairing.unpaired.closeAll()
  }

  #accept(socket: Socket): void {
    const stream: ByteStream = new PortableStream(socket, () => {
      if (stream.onReady === undefined) return
      this.#ready.add(stream)
      this.#loop.wake()
    })
    stream.onReady = now => this.#greet(stream, now)
    this.#pending.add(stream, stream, this.#loop.clock())
  }

  #greet(stream: ByteStream, now: number): void {
    const message = new Uint8Array(HelloLayout.bytes)
    const count = stream.read(message)
    if (count === 0) return
    this.#pending.delete(stream)
    stream.onReady = undefined
    stream.watch(false, false)
    const hello = count === message.length ? decodeHello(message) : undefined
    if (hello === undefined) stream.close()
    else this.#pairing.take(stream, hello, { pid: hello.pid, uid: UNKNOWN_ID, gid: UNKNOWN_ID }, now)
  }
}
