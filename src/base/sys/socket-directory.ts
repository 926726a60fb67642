// A Unix socket in a directory of its own, whose mode decides who can connect: some kernels ignore the mode of a socket
// (spec: stream-socket 1 and 2). In: the socket's path. Out: a listening socket, or whether a client may trust one.
// Needs no native code.

import {
  chmodSync,
  chownSync,
  constants,
  linkSync,
  lstatSync,
  mkdirSync,
  rmdirSync,
  rmSync,
  type Stats,
  statSync,
} from 'node:fs'
import { lstat, lutimes } from 'node:fs/promises'
import { connect, type Server } from 'node:net'
import { dirname, join } from 'node:path'
import { isShortage } from './shortage.js'

/** The limit of macOS and the BSDs. Node.js 20 truncates a longer path. */
const PATH_BYTES_MAX = 103
const STICKY = 0o1000
export const SOCKET_NAME = 'sock'
export const DirectoryMode = { USER: 0o700, GROUP: 0o710, ALL: 0o755 } as const
const SOCKET_MODE = 0o666
export const REFRESH_MS = 60_000

export function checkSocketPath(path: string): void {
  const excess = Buffer.byteLength(path) - PATH_BYTES_MAX
  if (excess > 0) throw new Error(`the path ${path} is ${excess} bytes too long for a socket`)
}

/** Why another user could have put a socket into this directory; undefined if none could. `status` is from `lstat`. */
export function reasonToDistrust(directory: string, status: Stats): string | undefined {
  if (!status.isDirectory()) return `${directory} is not a directory`
  if ((status.mode & (constants.S_IWGRP | constants.S_IWOTH)) !== 0) return `${directory} is writable by other users`
  const { mode } = statSync(dirname(directory))
  if ((mode & constants.S_IWOTH) === 0) return undefined
  if ((mode & STICKY) === 0) return `${directory} can be replaced by other users`
  return status.uid === 0 || status.uid === process.geteuid?.()
    ? undefined
    : `${directory} belongs to user ${status.uid}`
}

export class SocketDirectory {
  readonly #path: string
  readonly #directory: string
  #inode: number | undefined
  #refreshing: NodeJS.Timeout | undefined

  /** Creates the directory of the socket at `path`, or checks that it is this user's. Throws otherwise. */
  constructor(path: string) {
    checkSocketPath(path)
    const directory = dirname(path)
    this.#path = path
    this.#directory = directory
    if (lstatSync(directory, { throwIfNoEntry: false }) === undefined) mkdirSync(directory, DirectoryMode.USER)
    const status = lstatSync(directory)
    const reason = reasonToDistrust(directory, status)
    if (reason !== undefined) throw new Error(reason)
    if (status.uid !== process.geteuid?.()) throw new Error(`${directory} belongs to user ${status.uid}`)
  }

  /** Before binding: removes a stale socket, and sets the permissions. Throws if the socket is in use. */
  prepare(isInUse: boolean, mode: number, gid?: number): void {
    const old = lstatSync(this.#path, { throwIfNoEntry: false })
    if (old?.isSocket() === false) throw new Error(`${this.#path} is not a socket`)
    if (old !== undefined && isInUse) throw new Error(`another process is listening at ${this.#path}`)
    if (old !== undefined) rmSync(this.#path)
    if (gid !== undefined) chownSync(this.#directory, -1, gid)
    chmodSync(this.#directory, mode)
  }

  /** After binding: opens the socket to all who can enter the directory. */
  publish(): void {
    chmodSync(this.#path, SOCKET_MODE)
    this.#inode = lstatSync(this.#path).ino
  }

  /** Lets `server` listen for this user, and for a group if one is given. */
  async listen(server: Server, gid: number | undefined): Promise<void> {
    this.prepare(await isServed(this.#path), gid === undefined ? DirectoryMode.USER : DirectoryMode.GROUP, gid)
    // When a server closes, Node.js unlinks the name that it has bound, even if that is another server's by then.
    const temporary = join(this.#directory, String(process.pid).slice(-SOCKET_NAME.length))
    rmSync(temporary, { force: true })
    await bindSocket(server, temporary)
    linkSync(temporary, this.#path)
    rmSync(temporary)
    this.publish()
  }

  /** Renews the socket's times, so that cleaners of /tmp spare it. Warns once if it is gone anyway. */
  keepFresh(warn: (message: string) => void): void {
    this.#refreshing = setInterval(async () => {
      const status = await lstat(this.#path).catch(error => (isShortage(error) ? 'unknown' : undefined))
      if (status === 'unknown') return
      if (status?.ino === this.#inode) return lutimes(this.#path, new Date(), new Date()).catch(() => {})
      clearInterval(this.#refreshing)
      warn(`The socket ${this.#path} was removed or replaced: new clients cannot connect to it until a restart.`)
    }, REFRESH_MS).unref()
  }

  /** Call this before the socket closes. Returns false if it was not removed, as when another has replaced it. */
  remove(): boolean {
    clearInterval(this.#refreshing)
    try {
      if (lstatSync(this.#path).ino !== this.#inode) return false
      this.#inode = undefined
      rmSync(this.#path)
      rmdirSync(this.#directory)
      return true
    } catch {
      // The next start reuses what is left.
      return false
    }
  }
}

export function bindSocket(server: Server, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    // The listener stays, because a failed `accept` must not terminate the server.
    server.on('error', reject)
    server.listen({ path, exclusive: true }, resolve)
  })
}

/**
 * True if a server listens on `path`. Also true for a busy server and for a file that is not a socket, so that neither
 * is removed.
 */
export function isServed(path: string): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect(path, () => {
      socket.destroy()
      resolve(true)
    })
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      resolve(code !== 'ECONNREFUSED' || !statSync(path, { throwIfNoEntry: false })?.isSocket()),
    )
  })
}
