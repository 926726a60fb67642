// The error for a replica's file that has lost data that was once on disk. The readers throw it; recovery.ts handles
// it.

import { CsError } from '../../base/cs-errors.js'
import { ReplicaFilesError } from '../../connection/core/errors.js'
import { NewerBlockError } from './blocks.js'
import type { StorageFiles } from './files.js'

/** Reports a damaged or missing file. The error message starts with the file's name. */
export class Damage extends Error {
  static at(name: string, offset: number): Damage {
    return new Damage(`${name} is damaged at byte ${offset}`)
  }

  static missing(name: string): Damage {
    return new Damage(`${name} is missing`)
  }

  static short(name: string, bytes: number, expected: number): Damage {
    return new Damage(`${name} is truncated: it has ${bytes} of ${expected} bytes`)
  }
}

/** Reads and parses a whole file. */
export async function parseFile<T>(files: StorageFiles, name: string, parse: (bytes: Uint8Array) => T): Promise<T> {
  try {
    return parse(await files.read(name))
  } catch (error) {
    throw readError(files, name, error)
  }
}

/** An unreadable sector is damage; a file of a later release is not. */
export function readError(files: StorageFiles, name: string, error: unknown): unknown {
  if ((error as NodeJS.ErrnoException).code === 'EIO') return new Damage(`${name} cannot be read (EIO)`)
  if (!(error instanceof NewerBlockError)) return error
  return new ReplicaFilesError(
    CsError.VERSION,
    `${files.path}/${name} was written by a later release of this program (${error.message}). Use that release.`,
  )
}
