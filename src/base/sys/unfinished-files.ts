// The files and folders that this process has begun to write, and that are useless until they are complete. In: their
// paths. Out: their removal when a signal ends the process. It handles no signal itself, so the library can use it.

import { rm } from 'node:fs/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { haltDisks } from './disk.js'

const unfinished = new Set<string>()

/**
 * Call this before the file is created, or in the turn in which its name becomes known. Call the result when the file
 * is complete, renamed or removed.
 */
export function markUnfinished(path: string): () => void {
  unfinished.add(path)
  return () => void unfinished.delete(path)
}

export function unfinishedPaths(): readonly string[] {
  return [...unfinished]
}

/** Only for a process that is about to exit: no `Disk` works afterwards. Never rejects. */
export async function removeUnfinished(): Promise<void> {
  // A pending call could create a file after the removal, or rename a half-removed folder into place.
  await haltDisks()
  await nextTurn()
  const remove = (path: string): Promise<unknown> =>
    rm(path, { recursive: true, force: true }).then(() => unfinished.delete(path))
  await Promise.allSettled([...unfinished].map(remove))
}
