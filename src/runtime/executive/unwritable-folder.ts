// Checks that new files could be created in the state's folders. A replica appends to a log that is already open, so
// it notices a folder that has become unwritable only in the next election, when another node has stopped.

import { constants } from 'node:fs'
import { access, readdir } from 'node:fs/promises'
import { join } from 'node:path'

const REFUSALS: readonly unknown[] = ['EACCES', 'EPERM', 'EROFS']

/** The first of these folders, or of their subfolders, that refuses writes. A missing folder refuses nothing. */
export async function findUnwritableFolder(folders: readonly string[]): Promise<string | undefined> {
  for (const folder of folders) {
    const entries = await readdir(folder, { withFileTypes: true }).catch(() => [])
    // A mount point has lost+found, which belongs to root.
    const inner = entries.filter(entry => entry.isDirectory() && entry.name !== 'lost+found')
    for (const path of [folder, ...inner.map(({ name }) => join(folder, name))]) {
      const code = await access(path, constants.W_OK).catch((error: NodeJS.ErrnoException) => error.code)
      if (REFUSALS.includes(code)) return path
    }
  }
  return undefined
}
