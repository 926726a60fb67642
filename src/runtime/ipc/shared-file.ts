// A file that a program made to share memory with the daemon (cpg's zero copy; spec: services 2.11). In: a path, who
// the program is. Out: the memory, while the file itself is gone. The daemon has more rights than the program, so it
// opens nothing but what such a file can be. A file that is cut off later reads as zeros (base/sys/bus-guard.ts).

import { closeSync, constants, fstatSync, openSync, unlinkSync } from 'node:fs'
import { pageSize, roundToPages, sharedArena } from '../../base/sys/arena.js'
import type { Credentials } from './types.js'

/** The names that libcpg chooses. */
const PATH = /^(?:\/dev\/shm|(?:\/var)?\/run)\/corosync_zerocopy-[A-Za-z0-9]{6}$/
/**
 * Buffers of all programs. The kernel limits the mappings of a process to 65530 by default, and connections need some.
 */
const BUFFERS_MAX = 16_384
let buffers = 0

export interface SharedFile {
  readonly bytes: Uint8Array
  /** Whole pages: programs of the C engine may write up to the end of the last one. */
  readonly length: number
  release(): void
}

/** Removes the file and shows its first `length` bytes. Throws SysError, or an error of node:fs or of the arguments. */
export function openSharedFile(path: string, length: number, program: Credentials): SharedFile {
  if (!PATH.test(path)) throw new RangeError(`'${path}' is not a file of zero copy`)
  const fd = openSync(path, constants.O_RDWR | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  try {
    const file = fstatSync(fd)
    if (!file.isFile() || file.nlink !== 1 || (file.uid !== program.uid && program.uid !== 0))
      throw new RangeError(`'${path}' does not belong to the program`)
    unlinkSync(path)
    if (file.size < length) throw new RangeError(`'${path}' has only ${file.size} bytes`)
    if (buffers >= BUFFERS_MAX) throw new RangeError(`all ${BUFFERS_MAX} buffers are in use`)
    return mapFile(fd, length)
  } finally {
    closeSync(fd)
  }
}

function mapFile(fd: number, length: number): SharedFile {
  // Few different sizes, so that the arena can use each again.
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
