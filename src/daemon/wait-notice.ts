// Lets the tools learn what the daemon waits for while it serves no clients. For the time of the wait, a socket in the
// state directory sends the reason to every caller. Unlike a file, the socket of a killed daemon cannot be mistaken for
// a current one. Failures are ignored, because the log has the reason too.

import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { connect, createServer, type Server } from 'node:net'
import { join } from 'node:path'

const SOCKET_NAME = 'waiting.sock'
/** The limit of macOS and BSD. Node.js may truncate a longer path, and would then create another file. */
const PATH_BYTES_MAX = 103
const NOTICE_WAIT_MS = 2000
const NOTICE_LENGTH_MAX = 65_536

export interface Wait {
  /** Completes "waiting for". */
  readonly awaited: string
  readonly details: readonly string[]
}

/** Publishes `describe()` until `work` settles, unless that takes less than `afterMs`. */
export async function withWaitNotice<Result>(
  stateDirectory: string,
  describe: () => Wait,
  work: Promise<Result>,
  afterMs = 0,
): Promise<Result> {
  let opening: Promise<Server | undefined> | undefined
  const timer = setTimeout(() => {
    opening = listen(stateDirectory, describe).catch(() => undefined)
  }, afterMs)
  try {
    return await work
  } finally {
    clearTimeout(timer)
    const server = await opening
    server?.close()
  }
}

async function listen(stateDirectory: string, describe: () => Wait): Promise<Server | undefined> {
  const path = socketPath(stateDirectory)
  // The wait for a name precedes the lock file, so the socket may belong to another daemon.
  if (path === undefined || (await readWaitNotice(stateDirectory)) !== undefined) return undefined
  rmSync(path, { force: true })
  const server = createServer(socket => {
    socket.on('error', () => {}).end(JSON.stringify(describe()), () => socket.destroy())
  })
  await once(server.listen(path), 'listening')
  // Closing removes the socket's file.
  const close = (): void => void server.close()
  process.on('exit', close)
  return server.on('error', () => {}).on('close', () => process.off('exit', close))
}

/**
 * Returns 'silent' if a process listens, but sends no valid notice in time; 'denied' if this user may not ask;
 * undefined if no process listens.
 */
export function readWaitNotice(stateDirectory: string): Promise<Wait | 'silent' | 'denied' | undefined> {
  const path = socketPath(stateDirectory)
  if (path === undefined) return Promise.resolve(undefined)
  return new Promise(resolve => {
    let text = ''
    const socket = connect(path).setEncoding('utf8')
    const timer = setTimeout(() => socket.destroy(), NOTICE_WAIT_MS)
    socket.on('data', part => {
      text += part
      if (text.length > NOTICE_LENGTH_MAX) socket.destroy()
    })
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      resolve(code === 'EAGAIN' ? 'silent' : code === 'EACCES' ? 'denied' : undefined),
    )
    socket.on('close', () => {
      clearTimeout(timer)
      resolve(parseWait(text) ?? 'silent')
    })
  })
}

function socketPath(stateDirectory: string): string | undefined {
  const path = join(stateDirectory, SOCKET_NAME)
  return Buffer.byteLength(path) <= PATH_BYTES_MAX ? path : undefined
}

function parseWait(text: string): Wait | undefined {
  try {
    const { awaited, details } = JSON.parse(text) as Wait
    return typeof awaited === 'string' ? { awaited, details: details.map(String) } : undefined
  } catch {
    return undefined
  }
}
