// Makes files and their names durable, by the rules of each system, without the native binding.
//
// Windows cannot sync a directory, and syncs only files that are open for writing. NTFS journals names in order, so
// syncing a file also commits the renames before it. On macOS, Node.js implements every sync with F_FULLFSYNC.

import { randomBytes } from 'node:crypto'
import { dirname } from 'node:path'
import { type Disk, disk } from './disk.js'
import { markUnfinished } from './unfinished-files.js'

/** True if a write to a file opened with O_DSYNC is durable. On macOS, that flag does not flush the disk's cache. */
export function hasSyncedWrites(): boolean {
  return process.platform === 'linux'
}

/** Makes the created, renamed and removed names of a directory durable. */
export async function syncDirectory(path: string, on: Disk = disk): Promise<void> {
  if (process.platform !== 'win32') await flush(on, path, 'r')
}

/** Renames a file. The new name is durable after `syncDirectory`. */
export async function renameFile(from: string, to: string, on: Disk = disk): Promise<void> {
  await on.rename(from, to)
  await commitRename(to, on)
}

/** Call this after renaming `file` or a directory above it, in addition to `syncDirectory`. */
export async function commitRename(file: string, on: Disk = disk): Promise<void> {
  if (process.platform === 'win32') await flush(on, file, 'r+')
}

/** Creates or replaces a file atomically and durably, even if another process does the same. */
export async function replaceDurably(path: string, text: string, on: Disk = disk, mode?: number): Promise<void> {
  const unfinished = `${path}.new-${randomBytes(4).toString('hex')}`
  const unmark = markUnfinished(unfinished)
  try {
    await flush(on, unfinished, 'w', text, mode)
    await renameFile(unfinished, path, on)
  } catch (error) {
    await on.unlink(unfinished).catch(() => {})
    throw error
  } finally {
    unmark()
  }
  await syncDirectory(dirname(path), on)
}

async function flush(on: Disk, path: string, flags: 'r' | 'r+' | 'w', text = '', mode?: number): Promise<void> {
  const file = await on.open(path, flags, mode)
  try {
    await file.write(Buffer.from(text), 0)
    await file.sync()
  } finally {
    await file.close()
  }
}

/** A large file is synced in parts of this size. One long sync would delay those of the logs, and look like a hang. */
const SYNC_BYTES = 2 << 20

/** True if a file that is written from front to back must be synced after this write. */
export function isSyncDue(at: number, length: number): boolean {
  return (at % SYNC_BYTES) + length >= SYNC_BYTES
}
