// Where the stream socket is (spec: stream-socket 1). In: the prefix, the environment, this process's user and network
// namespace. Out: the daemon's path, and those that a client tries. Opens no sockets.

import { constants, lstatSync, statSync } from 'node:fs'
import { dirname, isAbsolute } from 'node:path'
import { reasonToDistrust, SOCKET_NAME } from '../../../base/sys/socket-directory.js'

export interface SocketLocation {
  readonly path: string
  /** Why the socket could be an impostor's. */
  readonly distrust: string | undefined
  /** True if the directory decides who may connect, as that of a portable daemon does. */
  readonly isRestricted: boolean
  /** The group that a restricted directory admits. */
  readonly gid: number | undefined
}

export function chosenDirectory(): string | undefined {
  return process.env.COROSYNC_IPC_DIR || undefined
}

/** The socket of a daemon of this user. Throws if the prefix or COROSYNC_IPC_DIR is invalid. */
export function streamSocketPath(prefix: string, uid: number = process.geteuid?.() ?? 0): string {
  if (prefix.includes('/')) throw new Error(`the IPC prefix '${prefix}' has a slash`)
  const end = `${prefix === '' ? '' : `-${prefix}`}/${SOCKET_NAME}`
  const chosen = chosenDirectory()
  if (chosen === undefined) return `${uid === 0 ? '/var/run/corosync-ipc' : `/tmp/corosync-${uid}`}${namespace()}${end}`
  if (!isAbsolute(chosen)) throw new Error(`COROSYNC_IPC_DIR is not an absolute path: ${chosen}`)
  return `${chosen}/corosync-ipc${end}`
}

/** The sockets whose directories exist, in the order in which a client tries them. Throws like `streamSocketPath`. */
export function findStreamSockets(prefix: string): SocketLocation[] {
  return [...new Set([streamSocketPath(prefix), streamSocketPath(prefix, 0)])].flatMap(path => {
    const status = lstatSync(dirname(path), { throwIfNoEntry: false })
    if (status === undefined) return []
    const isRestricted = (status.mode & constants.S_IXOTH) === 0
    const gid = isRestricted && (status.mode & constants.S_IXGRP) !== 0 ? status.gid : undefined
    return [{ path, distrust: reasonToDistrust(dirname(path), status), isRestricted, gid }]
  })
}

/** The first trusted one of these sockets. */
export function findStreamSocket(prefix: string): SocketLocation | undefined {
  try {
    return findStreamSockets(prefix).find(({ distrust }) => distrust === undefined)
  } catch {
    // Connecting reports the cause.
    return undefined
  }
}

function namespace(): string {
  try {
    return `.${statSync('/proc/self/ns/net').ino}`
  } catch {
    return ''
  }
}
