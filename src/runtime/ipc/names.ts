// The names by which clients find a daemon and its endpoints (spec: ipc 3 and 4.5). In: service, prefix, the host's
// libqb settings. Out: addresses and paths. Opens no sockets.

import { existsSync } from 'node:fs'
import type { UnixAddress } from '../../base/sys/unix-socket.js'

/** If this file exists, every client on the host looks for sockets in the file system. */
export const FORCE_FILESYSTEM_FILE = '/etc/libqb/force-filesystem-sockets'
/**
 * The directories for sockets in the file system: Debian's build of libqb uses the first, upstream libqb the second.
 */
const DEBIAN_SOCKET_DIRECTORY = '/tmp'
const SOCKET_DIRECTORY = '/var/run'
const DEBIAN_MARK = '/etc/debian_version'

/** The directory in which clients on this host look for a daemon's sockets; undefined for the abstract namespace. */
export function hostSocketDirectory(exists: (path: string) => boolean = existsSync): string | undefined {
  if (!exists(FORCE_FILESYSTEM_FILE)) return undefined
  return exists(DEBIAN_MARK) ? DEBIAN_SOCKET_DIRECTORY : SOCKET_DIRECTORY
}

export function serviceAddress(service: string, prefix: string, socketDirectory: string | undefined): UnixAddress {
  const name = prefix + service
  return socketDirectory === undefined
    ? { abstract: true, name }
    : { abstract: false, name: `${socketDirectory}/${name}` }
}

/** Start of the name of the directory of one connection; six random characters follow. */
export function connectionDirectory(directory: string, serverPid: number, clientPid: number, fd: number): string {
  return `${directory}/qb-${serverPid}-${clientPid}-${fd}-`
}

/** The rings of a connection, in the order of the handshake. */
export const RING_NAMES = ['request', 'response', 'event'] as const
export type RingName = (typeof RING_NAMES)[number]

/**
 * The names sent to a client of datagram sockets: the control file with the counters, and the prefix of the socket
 * names.
 */
export function controlName(directory: string, service: string): string {
  return `${directory}/qb-control-${service}`
}

export function socketsName(directory: string, service: string): string {
  return `${directory}/qb-${service}`
}

/** The name of a ring as sent to the client, which appends `-header`. */
export function ringFileName(directory: string, ring: RingName, service: string): string {
  return `${directory}/qb-${ring}-${service}`
}
