// Reads a configuration, key or credential file. In: a path. Out: its bytes; or the errors of node:fs, and a
// FileTooLargeError. The bytes are counted as they arrive, because pipes and devices report no size and may never end.

import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { FILE_BYTES_MAX, FileTooLargeError } from '../file-limit.js'

/** The first read of a file without a size. */
const FIRST_BYTES = 4096

/** The bytes that were read so far, in a buffer that grows to one byte more than the limit. */
class Content {
  readonly #name: string
  #buffer: Buffer
  #length = 0

  constructor(name: string, size: number) {
    if (size > FILE_BYTES_MAX) throw new FileTooLargeError(name)
    this.#name = name
    this.#buffer = Buffer.alloc(size > 0 ? size + 1 : FIRST_BYTES)
  }

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#length)
  }

  /** The space for the next read; never empty. */
  get free(): Buffer {
    return this.#buffer.subarray(this.#length)
  }

  /** Takes the result of a read into `free`. Returns false at the end of the file. */
  add(count: number): boolean {
    this.#length += count
    if (this.#length > FILE_BYTES_MAX) throw new FileTooLargeError(this.#name)
    if (this.#length === this.#buffer.length)
      this.#buffer = Buffer.concat([this.#buffer], Math.min(2 * this.#length, FILE_BYTES_MAX + 1))
    return count > 0
  }
}

/** The file 0 is standard input, which stays open. */
export function readLimitedFileSync(file: string | 0): Buffer {
  const fd = file === 0 ? file : openSync(file, 'r')
  try {
    const content = new Content(file === 0 ? 'standard input' : file, fstatSync(fd).size)
    while (content.add(readSync(fd, content.free)));
    return content.bytes
  } finally {
    if (file !== 0) closeSync(fd)
  }
}

export async function readLimitedFile(path: string): Promise<Buffer> {
  const handle = await open(path, 'r')
  try {
    const content = new Content(path, (await handle.stat()).size)
    for (;;) {
      const { free } = content
      if (!content.add((await handle.read(free, 0, free.length, null)).bytesRead)) return content.bytes
    }
  } finally {
    await handle.close()
  }
}
