import { openSync } from 'node:fs'

/** Opens a file of the state directory for reading and writing in place. Makes one that only its owner may read. */
export function openForUpdate(path: string): number {
  try {
    return openSync(path, 'r+')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    return openSync(path, 'wx+', 0o600)
  }
}
