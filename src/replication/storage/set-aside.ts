// Read-only views of the files that a replica has set aside, under their original names. In: a directory and a prefix.
// Out: files that read-files.ts can read.

import { IDENTITY_FILE, isDataFile, keptFile, PROMISE_FILE } from './file-names.js'
import type { StorageFiles } from './files.js'

export function namesSetAside(names: readonly string[], prefix: string): readonly string[] {
  return names
    .filter(name => name.startsWith(prefix))
    .map(name => name.slice(prefix.length))
    .filter(isDataFile)
}

/** The files in `shared` have no prefix. */
export function filesSetAside(files: StorageFiles, prefix: string, shared: readonly string[] = []): StorageFiles {
  const refuse = (): Promise<never> => Promise.reject(new Error(`${files.path}/${prefix}* are read-only`))
  const stored = (name: string): string => (shared.includes(name) ? name : prefix + name)
  return {
    path: files.path,
    list: async () => [...shared, ...namesSetAside(await files.list(), prefix)],
    read: name => files.read(stored(name)),
    openReader: name => files.openReader(stored(name)),
    space: () => files.space(),
    open: refuse,
    rename: refuse,
    remove: refuse,
    syncNames: refuse,
    lock: refuse,
    unlock: refuse,
  }
}

/** A replaced state (kept-files.ts). */
export function filesKept(files: StorageFiles, number: number): StorageFiles {
  return filesSetAside(files, keptFile(number, ''), [IDENTITY_FILE, PROMISE_FILE])
}
