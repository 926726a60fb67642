// A small value that is overwritten in place: the promise, or the manifest. Its file has two copies in different pages,
// and a write completes one before it starts the other. A power cut can tear only one copy, and a value that was
// acknowledged is in both, so one bad copy never loses it. Writes need no new disk space.

import { decodeBlock, encodeBlock, PAGE_BYTES } from './blocks.js'
import { Damage, parseFile } from './damage.js'
import { type StorageFiles, writeFile } from './files.js'
import { decode, type RecordCodec } from './records.js'

export interface RecordCopy<T> {
  /** Increases with each write. */
  readonly count: number
  readonly value: T
}

/** Both copies; undefined for one that is not intact. */
export function decodeCopies<T>(bytes: Uint8Array, codec: RecordCodec<T>): (RecordCopy<T> | undefined)[] {
  return [0, PAGE_BYTES].map(at => {
    const block = decodeBlock(bytes, at)
    if (block?.kind !== codec.kind) return undefined
    return decode(block.content, fields => ({ count: fields.u53(), value: codec.read(fields) }))
  })
}

export function latestCopy<T>(copies: readonly (RecordCopy<T> | undefined)[]): RecordCopy<T> | undefined {
  return copies.filter(copy => copy !== undefined).sort((a, b) => b.count - a.count)[0]
}

function encodePage<T>(codec: RecordCodec<T>, { count, value }: RecordCopy<T>): Uint8Array {
  const page = new Uint8Array(PAGE_BYTES)
  page.set(
    encodeBlock(codec.kind, fields => {
      fields.u53(count)
      codec.write(fields, value)
    }),
  )
  return page
}

export class MirroredRecord<T> {
  readonly name: string
  /** The value when the file was read. */
  readonly found: T
  /** One copy was torn or damaged when the file was read. */
  readonly hadBadCopy: boolean
  readonly #files: StorageFiles
  readonly #codec: RecordCodec<T>
  readonly #wereEqual: boolean
  #count: number
  /** The copy that may be bad on disk. It is written first, while the other one is intact. */
  #doubtful: number

  /** Writes a new file, but does not sync its name. */
  static async create<T>(files: StorageFiles, name: string, codec: RecordCodec<T>, value: T): Promise<void> {
    const page = encodePage(codec, { count: 0, value })
    await writeFile(files, name, [Buffer.concat([page, page])])
  }

  static read<T>(files: StorageFiles, name: string, codec: RecordCodec<T>): Promise<MirroredRecord<T>> {
    return parseFile(files, name, bytes => new MirroredRecord(files, name, codec, bytes))
  }

  private constructor(files: StorageFiles, name: string, codec: RecordCodec<T>, bytes: Uint8Array) {
    if (bytes.length < 2 * PAGE_BYTES) throw Damage.short(name, bytes.length, 2 * PAGE_BYTES)
    const copies = decodeCopies(bytes, codec)
    // rule: no-copy-is-damage
    const latest = latestCopy(copies)
    if (latest === undefined) throw Damage.at(name, 0)
    this.name = name
    this.found = latest.value
    this.hadBadCopy = copies.includes(undefined)
    this.#files = files
    this.#codec = codec
    this.#wereEqual = copies[0]?.count === copies[1]?.count
    this.#count = latest.count
    // After a failed sync, the copy that was written last may exist in the page cache only.
    this.#doubtful = this.#wereEqual ? 1 : copies.indexOf(this.hadBadCopy ? undefined : latest)
  }

  /** Completes an interrupted write, or replaces a bad copy. Call it before anything relies on `found`. */
  async repair(): Promise<void> {
    // rule: repair-bad-copy
    if (!this.#wereEqual) await this.write(this.found)
  }

  /** Writes the value to both copies. Calls must not overlap. */
  async write(value: T): Promise<void> {
    const page = encodePage(this.#codec, { count: ++this.#count, value })
    const file = await this.#files.open(this.name, true)
    try {
      await file.write(page, this.#doubtful * PAGE_BYTES)
      // rule: failed-copy-is-written-first
      this.#doubtful = 1 - this.#doubtful
      // rule: record-has-two-copies
      await file.write(page, this.#doubtful * PAGE_BYTES)
      this.#doubtful = 0
    } finally {
      await file.close()
    }
  }
}
