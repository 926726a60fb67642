// Creates the Unix socket of a coordination server. In: a server, a path and permissions. Out: a listening server.

import { chmodSync, chownSync, existsSync, linkSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { connect, type Server } from 'node:net'
import { dirname, join, sep } from 'node:path'

/** The kernel's limit. Node.js 20 truncates a longer path. */
const PATH_BYTES_MAX = process.platform === 'linux' ? 107 : 103

export interface SocketPermissions {
  /** The permissions of the socket. `private` is 600 from the first moment, whatever the umask. */
  readonly mode: number | 'private'
  /** The group of the socket. The default is that of this process. */
  readonly gid?: number | undefined
}

/** Rejects if another server listens there. Resolves with a function to call before the server closes. */
export async function listenOnSocket(
  server: Server,
  path: string,
  { mode, gid }: SocketPermissions,
): Promise<() => void> {
  // For a missing directory, `listen` would report a misleading EACCES.
  if (!existsSync(dirname(path))) throw new Error(`there is no folder ${dirname(path)}`)
  // A server that was killed leaves its socket behind.
  if (existsSync(path) && !(await isServed(path))) rmSync(path)
  if (mode === 'private') return listenPrivately(server, path)
  await bind(server, path)
  try {
    if (gid !== undefined) chownSync(path, -1, gid)
    chmodSync(path, mode)
  } catch (error) {
    throw new Error(`cannot set the socket's group and mode: ${(error as Error).message}`, { cause: error })
  }
  return () => {}
}

/** The umask belongs to the application, so the socket is created in a folder that no other user can enter. */
async function listenPrivately(server: Server, path: string): Promise<() => void> {
  if (existsSync(path)) throw new Error('another server listens there, or the file is not a socket')
  const folder = mkdtempSync(`${dirname(path)}${sep}.`)
  try {
    const hidden = join(folder, 's')
    const excess = Math.max(Buffer.byteLength(path), Buffer.byteLength(hidden)) - PATH_BYTES_MAX
    if (excess > 0) throw new Error(`the path is ${excess} bytes too long for a socket`)
    await bind(server, hidden)
    chmodSync(hidden, 0o600)
    linkSync(hidden, path)
  } finally {
    rmSync(folder, { recursive: true })
  }
  const { ino } = statSync(path)
  return () => {
    try {
      if (statSync(path).ino === ino) rmSync(path)
    } catch {
      // The next start removes it.
    }
  }
}

function bind(server: Server, path: string): Promise<void> {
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
