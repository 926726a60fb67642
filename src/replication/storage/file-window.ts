// Reads a file of blocks from front to back, a part at a time. In: offsets. Out: the bytes of the block there. Each
// read is a turn of the event loop, so the size of a part also bounds the work between two turns.

import { BLOCK_HEADER_BYTES, blockEnd } from './blocks.js'
import { readError } from './damage.js'
import type { StorageFiles, StorageReader } from './files.js'

const WINDOW_BYTES = 256 << 10

export class FileWindow {
  readonly reader: StorageReader
  /** Reused, because V8 may start a full collection after every 8 MB of dropped buffers. */
  #buffer: Uint8Array = new Uint8Array()
  #bytes: Uint8Array = new Uint8Array()
  #start = 0

  constructor(reader: StorageReader) {
    this.reader = reader
  }

  /**
   * Returns the bytes from `at` on, which are valid until the next call. Unless the file is too short, they include
   * one block, with `marginBytes` before and after it.
   */
  async blockAt(at: number, marginBytes = 0): Promise<Uint8Array> {
    const left = this.reader.size - at
    for (;;) {
      const bytes = this.#bytes.subarray(at - this.#start)
      const needed = blockEnd(bytes, marginBytes) + marginBytes
      if (bytes.length >= Math.min(needed, left)) return bytes
      const length = Math.min(left, Math.max(needed + marginBytes + BLOCK_HEADER_BYTES, WINDOW_BYTES))
      if (this.#buffer.length < length) this.#buffer = new Uint8Array(Math.min(left, length + WINDOW_BYTES))
      this.#bytes = await this.reader.read(at, length, this.#buffer)
      this.#start = at
    }
  }
}

/** Runs `read` on an open file, and classifies its errors. */
export async function readFile<Result>(
  files: StorageFiles,
  name: string,
  read: (window: FileWindow) => Promise<Result>,
): Promise<Result> {
  try {
    const reader = await files.openReader(name)
    return await read(new FileWindow(reader)).finally(() => reader.close())
  } catch (error) {
    throw readError(files, name, error)
  }
}

/** Like `readFile`, for a generator. */
export async function* readParts<Part, Result>(
  files: StorageFiles,
  name: string,
  read: (window: FileWindow) => AsyncGenerator<Part, Result>,
): AsyncGenerator<Part, Result> {
  let reader: StorageReader | undefined
  try {
    reader = await files.openReader(name)
    return yield* read(new FileWindow(reader))
  } catch (error) {
    throw readError(files, name, error)
  } finally {
    await reader?.close()
  }
}

/** Passes each part to `use`, and returns the generator's result. */
export async function eachPart<Part, Result>(
  parts: AsyncGenerator<Part, Result>,
  use: (part: Part) => void,
): Promise<Result> {
  for (;;) {
    const next = await parts.next()
    if (next.done) return next.value
    try {
      use(next.value)
    } catch (error) {
      await parts.throw(error)
    }
  }
}
