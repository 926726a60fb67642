// Removes the connection directories of a corosync-ts daemon that was killed together with its clients (spec: ipc
// 10.6): each one occupies 3 MiB of memory. Other libqb servers use the same names, and process ids are not unique
// among containers that share /dev/shm. So each ring has a mark of its daemon, and a directory is removed only if the
// marked daemon is certainly no longer running. Clients that outlive their daemon remove the files and leave an empty
// directory, which is removed as well. In: the parent directory. Out: the number of removed directories.

import {
  closeSync,
  constants,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  readSync,
  rmdirSync,
} from 'node:fs'
import { join } from 'node:path'
import { native } from '../../base/sys/native.js'
import { DAEMON_MARK_BYTES, RingHeader } from '../../base/wire/ipc-transport.js'
import { isRunning } from './running.js'

/** The name of a connection directory: `qb-<server pid>-<client pid>-<descriptor>-<random>`. */
const DIRECTORY = /^qb-([0-9]+)-[0-9]+-[0-9]+-[A-Za-z0-9]{6}$/
const REQUEST_HEADER = /^qb-request-.+-header$/
const RING_FILE = /^qb-(?:request|response|event)-.+-(?:header|data)$/
/** A server fills a new directory within milliseconds, so one that has been empty for this long is abandoned. */
const EMPTY_MS = 1000
const MARK = /^corosync-ts ([^ ]+) ([0-9]+) ([0-9]+)$/

let mark: string | undefined

/** Identifies this process uniquely since boot; empty if the kernel does not provide the information. */
export function daemonMark(): string {
  if (mark === undefined) {
    const namespace = pidNamespace()
    const started = startTime(process.pid)
    mark = namespace === undefined || started === undefined ? '' : `corosync-ts ${namespace} ${process.pid} ${started}`
    if (mark.length >= DAEMON_MARK_BYTES) mark = ''
  }
  return mark
}

export function removeStaleDirectories(root: string): number {
  let removed = 0
  for (const name of listed(root)) {
    const server = DIRECTORY.exec(name)?.[1]
    if (server !== undefined && removeIfStale(join(root, name), Number(server))) removed++
  }
  return removed
}

function removeIfStale(path: string, server: number): boolean {
  let fd: number
  try {
    fd = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW)
  } catch {
    return false
  }
  try {
    const files = listed(path)
    const header = files.find(file => REQUEST_HEADER.test(file))
    if (files.length === 0) {
      if (isRunning(server) || Date.now() - fstatSync(fd).mtimeMs < EMPTY_MS) return false
    } else if (header === undefined || !isOfDead(readMark(join(path, header)), server)) return false
    for (const file of files) if (RING_FILE.test(file)) native().unlinkat(fd, file, 0)
  } finally {
    closeSync(fd)
  }
  try {
    rmdirSync(path)
    return true
  } catch {
    return false
  }
}

function isOfDead(found: string, server: number): boolean {
  const [, namespace, pid, started] = MARK.exec(found) ?? []
  if (namespace === undefined || Number(pid) !== server || namespace !== pidNamespace()) return false
  if (!isRunning(server)) return true
  const now = startTime(server)
  return now !== undefined && now !== started
}

/**
 * Reads the identity of the creating daemon (see `daemonMark`) from a ring buffer's header file; empty if there is
 * none.
 */
function readMark(path: string): string {
  try {
    // The directory belongs to a client, so its contents are untrusted.
    const fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
    try {
      if (!fstatSync(fd).isFile()) return ''
      const bytes = Buffer.alloc(DAEMON_MARK_BYTES)
      readSync(fd, bytes, 0, bytes.length, RingHeader.daemonMark)
      return bytes.toString('latin1').replace(/\0.*$/s, '')
    } finally {
      closeSync(fd)
    }
  } catch {
    return ''
  }
}

function listed(path: string): string[] {
  try {
    return readdirSync(path)
  } catch {
    return []
  }
}

function pidNamespace(): string | undefined {
  try {
    return readlinkSync('/proc/self/ns/pid')
  } catch {
    return undefined
  }
}

/**
 * The start time of a process, in ticks since boot: field 22 of /proc/PID/stat. The name in field 2 may contain any
 * character.
 */
function startTime(pid: number): string | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19]
  } catch {
    return undefined
  }
}
