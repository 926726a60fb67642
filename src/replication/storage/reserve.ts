// A file that only occupies space, so that another program cannot take the room for deletes and compaction. In: how
// much to add or release. Out: its size. It has no content that matters, and may be deleted at any time.

import { randomBytes } from 'node:crypto'
import { RESERVE_FILE } from './file-names.js'
import type { StorageFile, StorageFiles } from './files.js'

/** Random bytes of this length do not compress within a block of btrfs or ZFS. */
const PATTERN_BYTES = 128 << 10

export async function sizeOfFile(files: StorageFiles, name: string): Promise<number> {
  const reader = await files.openReader(name)
  await reader.close()
  return reader.size
}

/** Its calls run one at a time, and never reject: a replica works without a reserve. */
export class Reserve {
  bytes = 0
  /** True if the file exists, even if it is used up. */
  exists = false
  readonly #files: StorageFiles
  #last: Promise<unknown> = Promise.resolve()

  constructor(files: StorageFiles) {
    this.#files = files
  }

  measure(): Promise<boolean> {
    return this.#inTurn(async () => true)
  }

  grow(bytes: number): Promise<boolean> {
    return this.#inTurn(() =>
      this.#resize(bytes, file => file.write(Buffer.alloc(bytes, randomBytes(PATTERN_BYTES)), this.bytes)),
    )
  }

  /** Frees up to `bytes`, and keeps at least `keptBytes`. False if nothing was freed. */
  release(bytes: number, keptBytes = 0): Promise<boolean> {
    return this.#inTurn(async () => {
      const freed = Math.ceil(Math.min(bytes, this.bytes - keptBytes))
      if (freed <= 0) return false
      return this.#resize(-freed, async file => {
        await file.truncate(this.bytes - freed)
        // Some file systems reuse the blocks only after a commit.
        await file.sync()
      })
    })
  }

  async #resize(change: number, write: (file: StorageFile) => Promise<void>): Promise<boolean> {
    const file = await this.#files.open(RESERVE_FILE)
    await write(file).finally(() => file.close())
    this.bytes += change
    return true
  }

  #inTurn(work: () => Promise<boolean>): Promise<boolean> {
    const result = this.#last.then(async () => {
      const bytes = await sizeOfFile(this.#files, RESERVE_FILE).catch(() => undefined)
      this.exists = bytes !== undefined
      this.bytes = bytes ?? 0
      return work().catch(() => false)
    })
    this.#last = result
    return result
  }
}
