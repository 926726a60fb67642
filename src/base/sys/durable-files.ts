// Makes files and their names durable, by the rules of each system, without the native binding.
//
// Windows cannot sync a directory, and syncs only files that are open for writing. NTFS journals names in order, so
// syncing a file also commits the renames before it. On macOS, Node.js implements every sync with F_FULLFSYNC.

import { randomBytes } from 'node:crypto'
import { closeSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { open, rename } from 'node:fs/promises'
import { dirname } from 'node:path'

/** True if a write to a file opened with O_DSYNC is durable. On macOS, that flag does not flush the disk's cache. */
export function hasSyncedWrites(): boolean {
  return process.platform === 'linux'
}

/** Makes the created, renamed and removed names of a directory durable. */
export async function syncDirectory(path: string): Promise<void> {
  if (process.platform !== 'win32') await flush(path, 'r')
}

export function syncDirectorySync(path: string): void {
  if (process.platform !== 'win32') flushSync(path, 'r')
}

/** Renames a file. The new name is durable after `syncDirectory`. */
export async function renameFile(from: string, to: string): Promise<void> {
  await rename(from, to)
  await commitRename(to)
}

/** Call this after renaming `file` or a directory above it, in addition to `syncDirectory`. */
export async function commitRename(file: string): Promise<void> {
  if (process.platform === 'win32') await flush(file, 'r+')
}

/** Creates or replaces a file atomically and durably, even if another process does the same. */
export function replaceFileSync(path: string, text: string): void {
  const unfinished = `${path}.new-${randomBytes(4).toString('hex')}`
  try {
    writeFileSync(unfinished, text)
    flushSync(unfinished, 'r+')
    renameSync(unfinished, path)
  } catch (error) {
    rmSync(unfinished, { force: true })
    throw error
  }
  if (process.platform === 'win32') flushSync(path, 'r+')
  syncDirectorySync(dirname(path))
}

async function flush(path: string, flags: 'r' | 'r+'): Promise<void> {
  const handle = await open(path, flags)
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}

function flushSync(path: string, flags: 'r' | 'r+'): void {
  const fd = openSync(path, flags)
  try {
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
}
