// A lock on a directory that needs no native code: its holder listens on a Unix socket in the folder `lock-holder`.
// The kernel refuses connections once the holder has exited, and only then, whatever its namespaces.
//
// A candidate listens on `lock-ID/ID`, and renames that folder to `lock-holder`. A rename replaces only an empty
// folder, so one candidate wins. Ids are never reused, so removing a dead socket cannot remove its successor.

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type Server } from 'node:net'
import { join } from 'node:path'
import type { Disk } from '../../base/sys/disk.js'

const HOLDER = 'lock-holder'
const CANDIDATE = /^lock-[0-9a-f]{16}$/
/** The longest socket address on macOS; Linux allows 107 bytes. Node.js truncates a longer one silently. */
const ADDRESS_BYTES_MAX = 103

export function isLockFolder(name: string): boolean {
  return name === HOLDER || CANDIDATE.test(name)
}

export class LockSocket {
  readonly #directory: string
  readonly #disk: Disk
  readonly #id = newId()
  /** A failure to accept a connection does not affect the lock. */
  readonly #server: Server = createServer(socket => socket.destroy()).on('error', () => {})

  private constructor(directory: string, disk: Disk) {
    this.#directory = directory
    this.#disk = disk
  }

  /** Resolves with undefined if the lock is held. */
  static async acquire(directory: string, disk: Disk): Promise<LockSocket | undefined> {
    if (await hasListener(directory, disk)) return undefined
    const lock = new LockSocket(directory, disk)
    let isHeld = false
    try {
      isHeld = await lock.#compete()
      return isHeld ? lock : undefined
    } finally {
      if (!isHeld) await lock.release()
    }
  }

  get path(): string {
    return join(this.#directory, HOLDER, this.#id)
  }

  async #compete(): Promise<boolean> {
    const directory = this.#directory
    const disk = this.#disk
    const name = `lock-${this.#id}`
    const candidate = join(directory, name)
    await disk.mkdir(candidate, { mode: 0o700 })
    try {
      await withAddress(disk, directory, join(name, this.#id), path =>
        // Without `exclusive`, the primary process of node:cluster would own the socket.
        once(this.#server.listen({ path, exclusive: true }).unref(), 'listening'),
      )
      await disk.rename(candidate, join(directory, HOLDER))
      await disk.stat(this.path)
    } catch (error) {
      // Another candidate has won, and may have removed this one.
      const hasLost = hasCode(error, 'ENOTEMPTY', 'EEXIST') || !(await disk.exists(candidate))
      await removeCandidate(candidate, disk)
      if (hasLost) return false
      throw error
    }
    for (const other of await disk.readdir(directory))
      if (CANDIDATE.test(other)) await removeCandidate(join(directory, other), disk)
    return true
  }

  /** Never rejects: the next holder removes what is left. */
  async release(): Promise<void> {
    await new Promise(resolve => this.#server.close(resolve))
    await this.#disk.unlink(this.path).catch(() => {})
    await this.#disk.rmdir(join(this.#directory, HOLDER)).catch(() => {})
  }
}

/** True if a process holds the lock. Removes the socket of one that has exited. Rejects if it cannot tell. */
export async function hasListener(directory: string, disk: Disk, removesDead = true): Promise<boolean> {
  for (const id of (await disk.readdir(join(directory, HOLDER)).catch(ignoreMissing)) ?? []) {
    // rule: listener-keeps-lock
    if (await withAddress(disk, directory, join(HOLDER, id), address => isListening(address, disk))) return true
    if (removesDead) await disk.unlink(join(directory, HOLDER, id)).catch(ignoreMissing)
  }
  return false
}

async function isListening(address: string, disk: Disk): Promise<boolean> {
  const socket = connect(address)
  try {
    await once(socket, 'connect')
    return true
  } catch (error) {
    // EAGAIN: the backlog of a frozen holder is full.
    if (hasCode(error, 'EAGAIN', 'ECONNRESET')) return true
    if (hasCode(error, 'ECONNREFUSED') || (await disk.stat(address).catch(ignoreMissing)) === undefined) return false
    throw error
  } finally {
    socket.destroy()
  }
}

/** Calls `use` with a path to `name` that fits into a socket address. */
async function withAddress<T>(
  disk: Disk,
  directory: string,
  name: string,
  use: (address: string) => Promise<T>,
): Promise<T> {
  const path = join(directory, name)
  if (Buffer.byteLength(path) <= ADDRESS_BYTES_MAX) return use(path)
  if (process.platform === 'linux' && (await disk.exists('/proc/self/fd'))) {
    const handle = await disk.open(directory, 'r')
    return use(`/proc/self/fd/${handle.fd}/${name}`).finally(() => handle.close())
  }
  // Not os.tmpdir(), which is itself long on macOS.
  const link = `/tmp/corosync-ts-${newId()}`
  await disk.symlink(directory, link)
  return use(join(link, name)).finally(() => disk.unlink(link))
}

/** A folder that remains is harmless. */
function removeCandidate(path: string, disk: Disk): Promise<void> {
  return disk.rm(path, { recursive: true, force: true }).catch(() => {})
}

function newId(): string {
  return randomBytes(8).toString('hex')
}

function hasCode(error: unknown, ...codes: string[]): boolean {
  return codes.includes((error as NodeJS.ErrnoException).code ?? '')
}

function ignoreMissing(error: unknown): undefined {
  if (!hasCode(error, 'ENOENT')) throw error
}
