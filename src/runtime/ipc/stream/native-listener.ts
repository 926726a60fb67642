// The stream socket on the ring's epoll loop (spec: stream-socket 1.2 and 2). Any user can connect, and the credentials
// from the kernel decide, as in libqb IPC. In: a path. Out: sockets with their hello, for the pairing.

import { CsError } from '../../../base/cs-errors.js'
import { Errno, type SysError } from '../../../base/sys/errno.js'
import { Epoll } from '../../../base/sys/layout.js'
import { DirectoryMode, SocketDirectory } from '../../../base/sys/socket-directory.js'
import { closeFd } from '../../../base/sys/thread-fd.js'
import {
  connectUnix,
  growSocketBuffers,
  isRetry,
  listenUnix,
  receiveBytes,
  sendBytes,
} from '../../../base/sys/unix-socket.js'
import { decodeHello, HelloLayout } from '../../../base/wire/stream-socket.js'
import type { Acceptor } from '../acceptor.js'
import type { IpcListener, ListenerHost } from '../listener.js'
import { processName } from '../statistics.js'
import type { Credentials, IpcLoop } from '../types.js'
import { type ByteStream, CLOSED } from './byte-stream.js'
import { Pairing, refuseHello } from './pairing.js'

/** Linux doubles this, so a socket holds as many events as a ring of libqb IPC. */
const SOCKET_BUFFER_BYTES = 512 << 10
/** Epoll always reports a hang-up. Edge-triggered, it does so only once. */
const UNWATCHED = Epoll.EDGE

class NativeStream implements ByteStream {
  onReady: ((now: number) => void) | undefined = undefined
  readonly #loop: IpcLoop
  readonly #fd: number
  #watched: number = UNWATCHED

  constructor(loop: IpcLoop, fd: number) {
    this.#loop = loop
    this.#fd = fd
  }

  /** Returns false if the kernel lacks the resources to watch the socket. */
  register(): boolean {
    growSocketBuffers(this.#fd, SOCKET_BUFFER_BYTES)
    try {
      this.#loop.addFd(this.#fd, UNWATCHED, now => this.onReady?.(now))
      return true
    } catch {
      return false
    }
  }

  read(into: Uint8Array): number {
    const count = receiveBytes(this.#fd, into)
    if (count > 0) return count
    return isRetry(count) ? 0 : CLOSED
  }

  write(bytes: Uint8Array): number {
    const count = sendBytes(this.#fd, bytes)
    if (count >= 0) return count
    return isRetry(count) || count === -Errno.ENOMEM ? 0 : CLOSED
  }

  watch(reading: boolean, writing: boolean): void {
    const wanted = (reading ? Epoll.IN : 0) | (writing ? Epoll.OUT : 0) || UNWATCHED
    if (wanted !== this.#watched) this.#loop.modifyFd(this.#fd, wanted)
    this.#watched = wanted
  }

  close(): void {
    this.#loop.removeFd(this.#fd)
    closeFd(this.#fd)
  }
}

export class NativeStreamListener implements IpcListener {
  readonly #acceptor: Acceptor
  readonly #pairing: Pairing
  readonly #directory: SocketDirectory
  readonly #fd: number

  /** Throws if it cannot listen. */
  constructor(host: ListenerHost, acceptor: Acceptor, path: string) {
    this.#acceptor = acceptor
    this.#pairing = new Pairing(host, processName)
    this.#directory = new SocketDirectory(path)
    this.#directory.prepare(!refusesConnections(path), DirectoryMode.ALL)
    this.#fd = listenUnix({ abstract: false, name: path })
    try {
      acceptor.add(this.#fd, HelloLayout.bytes, (fd, program, message, now) => this.#greet(fd, program, message, now))
      this.#directory.publish()
      this.#directory.keepFresh(message => host.log('error', message))
    } catch (error) {
      this.stop()
      throw error
    }
  }

  work(now: number): void {
    this.#pairing.unpaired.expire(now)
  }

  nextDeadline(): number {
    return this.#pairing.unpaired.nextDeadline()
  }

  stop(): void {
    this.#directory.remove()
    this.#acceptor.remove(this.#fd)
    this.#pairing.unpaired.closeAll()
  }

  #greet(fd: number, program: Credentials, message: Uint8Array, now: number): void {
    const stream = new NativeStream(this.#acceptor.loop, fd)
    const hello = decodeHello(message)
    if (hello === undefined) stream.close()
    else if (this.#acceptor.lacksDescriptors(fd) || !stream.register()) refuseHello(stream, CsError.NO_RESOURCES)
    else this.#pairing.take(stream, hello, program, now)
  }
}

function refusesConnections(path: string): boolean {
  try {
    closeFd(connectUnix({ abstract: false, name: path }))
    return false
  } catch (error) {
    return (error as SysError).errno === Errno.ECONNREFUSED
  }
}
