// Locks the pid file on either engine. The native engine takes a record lock, as the C daemon does. Node.js cannot, so
// the portable engine listens on a socket in `PATH.lock`, and on BSD and macOS also opens the file exclusively. Each
// takes its own lock and then looks for the other's.

import { existsSync, fstatSync, mkdirSync, readFileSync, rmdirSync, unlinkSync } from 'node:fs'
import { dirname } from 'node:path'
import { disk } from '../base/sys/disk.js'
import { isPortableEngine } from '../base/sys/engine-choice.js'
import { lockFile } from '../base/sys/thread.js'
import { exclusiveFlags } from '../replication/storage/lock.js'
import { hasListener, LockSocket } from '../replication/storage/lock-socket.js'
import { PidFile, type PidFileResult } from './pid-file.js'

const KERNEL_LOCKS = '/proc/locks'
/** A record lock in that file: its holder, and the inode of the file. */
const RECORD_LOCK = /POSIX .* (\d+) [0-9a-f]+:[0-9a-f]+:(\d+) /g

export function lockPidFile(path: string): Promise<PidFileResult> {
  const folder = `${path}.lock`
  const lock = isPortableEngine()
    ? async (fd: number): Promise<boolean> => (await listenIn(folder)) && !hasRecordLock(path, fd)
    : async (fd: number): Promise<boolean> => lockFile(fd) && !(existsSync(folder) && (await hasListener(folder, disk)))
  return PidFile.acquire(path, process.pid, lock, exclusiveFlags())
}

async function listenIn(folder: string): Promise<boolean> {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const socket = await LockSocket.acquire(folder, disk)
  if (socket === undefined) return false
  process.on('exit', code => {
    // After a failure, the ring's thread may run until the process is gone.
    if (code === 0) removeSocket(socket.path, folder)
  })
  return true
}

function removeSocket(path: string, folder: string): void {
  try {
    unlinkSync(path)
    rmdirSync(dirname(path))
    rmdirSync(folder)
  } catch {
    // The next daemon already uses the folder.
  }
}

/** Whether Linux lists a record lock on the file. */
function hasRecordLock(path: string, fd: number): boolean {
  if (!existsSync(KERNEL_LOCKS)) return false
  const { ino } = fstatSync(fd, { bigint: true })
  const locks = [...readFileSync(KERNEL_LOCKS, 'latin1').matchAll(RECORD_LOCK)]
  // The holder's pid tells file systems apart. Their device numbers differ from those of `stat` on btrfs and overlayfs.
  const holder = readFileSync(path, 'latin1').trim()
  return locks.some(([, pid, inode]) => inode === String(ino) && pid === holder)
}
