// Maps a file that a client created to share memory with the daemon (cpg's zero copy; spec: services 2.11). In: a path,
// the client's credentials. Out: the memory; the file itself is removed. The daemon has more privileges than the
// client, so it opens only paths that such a file can have. A file that is truncated later reads as zeros
// (base/sys/bus-guard.ts).

import { closeSync, constants, fstatSync, openSync, unlinkSync } from 'node:fs'
import { pageSize, roundToPages, sharedArena } from '../../base/sys/arena.js'
import type { Credentials } from './types.js'

/** The paths that libcpg uses for zero-copy files. */
const PATH = /^(?:\/dev\/shm|(?:\/var)?\/run)\/corosync_zerocopy-[A-Za-z0-9]{6}$/
/**
 * Maximum number of buffers across all clients. The kernel limits a process to 65530 mappings by default, and
 * connections need some.
 */
const BUFFERS_MAX = 16_384
let buffers = 0

export interface SharedFile {
  readonly bytes: Uint8Array
  /** The length, rounded up to whole pages: C clients may write up to the end of the last page. */
  readonly length: number
  release(): void
}

/**
 * Unlinks the file and maps its first `length` bytes. Throws SysError, a node:fs error, or RangeError for invalid
 * arguments.
 */
export function openSharedFile(path: string, length: number, program: Credentials): SharedFile {
  if (!PATH.test(path)) throw new RangeError(`'${path}' is not a zero-copy file`)
  const fd = openSync(path, constants.O_RDWR | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  try {
    const file = fstatSync(fd)
    if (!file.isFile() || file.nlink !== 1 || (file.uid !== program.uid && program.uid !== 0))
      throw new RangeError(`'${path}' does not belong to the client`)
    unlinkSync(path)
    if (file.size < length) throw new RangeError(`'${path}' has only ${file.size} bytes`)
    if (buffers >= BUFFERS_MAX) throw new RangeError(`all ${BUFFERS_MAX} buffers are in use`)
    return mapFile(fd, length)
  } finally {
    closeSync(fd)
  }
}

function mapFile(fd: number, length: number): SharedFile {
  // Round the size up to a power of two, so that the arena can reuse its slots.
  let size = pageSize()
  while (size < length) size *= 2
  const arena = sharedArena()
  const slot = arena.take(size)
  if (slot === undefined) throw new RangeError('no address space is left')
  try {
    slot.map(0, length, fd)
  } catch (error) {
    arena.giveBack(slot)
    throw error
  }
  buffers++
  return {
    bytes: slot.bytes,
    length: roundToPages(length),
    release() {
      buffers--
      arena.giveBack(slot)
    },
  }
}
