// One log file: its writer, and the reader that tells an unfinished write from damage.
//
//   | start | id entries | id entries | filler ... | id | filler ...
//                        '-- last batch            '-- its identifier again, at the start of the next page
//
// A synced file is preallocated with filler, which is not zero, so a zeroed sector never looks unwritten. A batch and
// the second copy of its identifier are one contiguous write, which also overwrites the second copy of the batch
// before. That copy therefore marks the last batch, and no single page holds both it and the batch. This follows
// "Protocol-Aware Recovery for Consensus-Based Storage" (Alagappan et al., 2018).

import { FieldWriter } from '../../connection/codecs/fields.js'
import type { StoredEntry } from '../consensus/journal.js'
import { NO_TERM } from '../consensus/term.js'
import { BlockKind, decodeBlock, PAGE_BYTES } from './blocks.js'
import { Damage } from './damage.js'
import { type FileWindow, readFile, readParts } from './file-window.js'
import type { StorageFile, StorageFiles } from './files.js'
import {
  BATCH_ID_BYTES,
  type BatchId,
  decodeBatchId,
  decodeEntries,
  decodeLogStart,
  encodeBatchId,
  encodeEntries,
  encodeLogStart,
  type LogStart,
} from './records.js'

const FILLER = 0xa5
/** The initial size of a log file. It is small, because most logs stay almost empty. */
const FIRST_FILE_BYTES = 32 << 10
/** A file doubles in size, but by at most this much beyond what is needed, because the batch waits for that write. */
const MAX_GROWTH_BYTES = 1 << 20
/** The most bytes that `withTrailer` adds. */
const TRAILER_BYTES_MAX = PAGE_BYTES + BATCH_ID_BYTES

function roundUp(bytes: number, unit: number): number {
  return Math.ceil(bytes / unit) * unit
}

/** The offset of the second identifier of a batch that ends at `end`. */
function trailerAt(end: number): number {
  return roundUp(end + 1, PAGE_BYTES)
}

/** Completes the batch of that size at the start of `buffer` up to the end of its second identifier. */
function withTrailer(buffer: Uint8Array, batchBytes: number, end: number): Uint8Array {
  const at = batchBytes + trailerAt(end) - end
  return buffer
    .fill(FILLER, batchBytes, at)
    .copyWithin(at, 0, BATCH_ID_BYTES)
    .subarray(0, at + BATCH_ID_BYTES)
}

/** The identifier that stands for the last batch in a file without one. */
function emptyId({ salt, length }: Pick<LogStart, 'length' | 'salt'>): BatchId {
  return { salt, start: 0, end: BATCH_ID_BYTES, fileBytes: FIRST_FILE_BYTES, term: NO_TERM, length }
}

/** A synced log file of an earlier run that still has its preallocated space. `id` is that of its last batch. */
export interface ResumableLog extends Pick<LogContent, 'name' | 'size'> {
  readonly id: BatchId
}

export class LogWriter {
  readonly #file: StorageFile
  readonly #isSynced: boolean
  readonly #salt: number
  /** Reused, because a buffer that outlives a write is freed only by a full garbage collection. */
  readonly #block = new FieldWriter()
  #buffer = new Uint8Array()
  #end = BATCH_ID_BYTES
  #fileBytes = FIRST_FILE_BYTES

  /** Creates a log file and syncs its content, but not its directory entry. */
  static async create(
    files: StorageFiles,
    name: string,
    start: Pick<LogStart, 'length' | 'isSynced' | 'salt'>,
  ): Promise<LogWriter> {
    const { isSynced, salt } = start
    const end = BATCH_ID_BYTES
    const bytes = new Uint8Array(isSynced ? FIRST_FILE_BYTES : end).fill(FILLER, end)
    bytes.set(encodeLogStart(start))
    if (isSynced) bytes.set(encodeBatchId(emptyId(start)), trailerAt(end))
    const writer = new LogWriter(await files.open(name, /* rule: log-waits-for-disk */ isSynced), isSynced, salt)
    return writer.#prepare(bytes, 0)
  }

  /** Erases what unfinished writes have left after the last batch. The manifest must list the file as closed. */
  static async resume(files: StorageFiles, { name, size, id }: ResumableLog): Promise<LogWriter> {
    const writer = new LogWriter(await files.open(name, true), true, id.salt)
    writer.#end = id.end
    writer.#fileBytes = size - (size % PAGE_BYTES)
    const tail = new Uint8Array(writer.#fileBytes - id.end).fill(FILLER)
    // rule: resumed-log-marks-last-batch
    tail.set(encodeBatchId(id), trailerAt(id.end) - id.end)
    return writer.#prepare(tail, id.end)
  }

  async #prepare(bytes: Uint8Array, at: number): Promise<this> {
    try {
      await this.#file.write(bytes, at)
      await this.sync()
      return this
    } catch (error) {
      await this.close()
      throw error
    }
  }

  private constructor(file: StorageFile, isSynced: boolean, salt: number) {
    this.#file = file
    this.#isSynced = isSynced
    this.#salt = salt
  }

  get fillerBytes(): number {
    return this.#isSynced ? this.#fileBytes - this.#end : 0
  }

  /** Writes one batch, and returns its size. After an error the file must not be written again. */
  async append(entries: readonly StoredEntry[], growthBytes = MAX_GROWTH_BYTES): Promise<number> {
    const start = this.#end
    const block = encodeEntries(this.#block, { syncedBytes: this.#isSynced ? start : 0, entries })
    // Aligned, so that an identifier is never split between sectors.
    const batchBytes = BATCH_ID_BYTES + roundUp(block.length, BATCH_ID_BYTES)
    const end = start + batchBytes
    if (this.#isSynced && trailerAt(end) >= this.#fileBytes) await this.#grow(trailerAt(end) + PAGE_BYTES, growthBytes)
    const { entry, index } = entries.at(-1)!
    const fileBytes = this.#isSynced ? this.#fileBytes : 0
    const id = encodeBatchId({ salt: this.#salt, start, end, fileBytes, term: entry.term, length: index })
    const batch = this.#bufferOf(batchBytes + TRAILER_BYTES_MAX)
    batch.set(id)
    batch.set(block, BATCH_ID_BYTES)
    batch.fill(0, BATCH_ID_BYTES + block.length, batchBytes)
    await this.#file.write(this.#isSynced ? withTrailer(batch, batchBytes, end) : batch.subarray(0, batchBytes), start)
    this.#end = end
    return batchBytes
  }

  #bufferOf(bytes: number): Uint8Array {
    if (this.#buffer.length < bytes) this.#buffer = new Uint8Array(2 * bytes)
    return this.#buffer.subarray(0, bytes)
  }

  async #grow(neededBytes: number, growthBytes: number): Promise<void> {
    const fileBytes = neededBytes + Math.min(this.#fileBytes, growthBytes)
    await this.#file.write(this.#bufferOf(fileBytes - this.#fileBytes).fill(FILLER), this.#fileBytes)
    this.#fileBytes = fileBytes
  }

  /** Makes sure that every batch is on disk. */
  async sync(): Promise<void> {
    if (!this.#isSynced) await this.#file.sync()
  }

  /** Frees the preallocated space. Only for a file that the manifest lists as closed. */
  trim(): Promise<void> {
    return this.#file.truncate(this.#end)
  }

  /** Closes the file. Never rejects, because all important data was synced before. */
  close(): Promise<void> {
    return this.#file.close().catch(() => {})
  }
}

/** The intact part of a log file of either version. */
export interface LogContent {
  readonly name: string
  readonly size: number
  readonly start: LogStart
  /** The offsets of the last intact batch, or of the first block if there is no batch. */
  readonly lastAt: number
  readonly end: number
}

/** A log file, with its bytes from the offset `base` on. They include all that may never have been synced. */
export interface LogEnd extends LogContent {
  readonly base: number
  readonly bytes: Uint8Array
}

/** Throws Damage if the first block is not intact. `end` is the offset of the first batch. */
async function startOf(name: string, window: FileWindow): Promise<Pick<LogContent, 'start' | 'end'>> {
  const bytes = await window.blockAt(0)
  const first = decodeBlock(bytes, 0)
  const start = first && decodeLogStart(first)
  // rule: bad-first-block-is-damage
  if (first === undefined || start === undefined) throw Damage.at(name, 0)
  const end = start.version === 1 ? first.end : BATCH_ID_BYTES
  if (end > bytes.length || !isAll(0, bytes, first.end, end)) throw Damage.at(name, first.end)
  return { start, end }
}

export async function readLogStart(files: StorageFiles, name: string): Promise<LogStart> {
  return (await readFile(files, name, window => startOf(name, window))).start
}

/** Yields the intact batches of a log file. Throws Damage if the first block is not intact. */
export function readBatches(files: StorageFiles, name: string): AsyncGenerator<readonly StoredEntry[], LogContent> {
  return readParts(files, name, async function* (window) {
    let { start, end } = await startOf(name, window)
    const idBytes = start.version === 1 ? 0 : BATCH_ID_BYTES
    let { length } = start
    let lastAt = 0
    for (;;) {
      const bytes = await window.blockAt(end, idBytes)
      const block = decodeBlock(bytes, idBytes)
      if (block?.kind !== BlockKind.ENTRIES) break
      const next = idBytes === 0 ? end + block.end : ownId(bytes, end, start, end)?.end
      if (next === undefined || !isAll(0, bytes, block.end, next - end)) break
      const batch = decodeEntries(block.content)?.entries
      if (batch?.[0]?.index !== length + 1) throw Damage.at(name, end)
      yield batch
      length += batch.length
      lastAt = end
      end = next
    }
    return { name, size: window.reader.size, start, lastAt, end }
  })
}

export async function readLogEnd(files: StorageFiles, log: LogContent): Promise<LogEnd> {
  const base = log.start.isSynced ? log.lastAt : 0
  return { ...log, base, bytes: await readFile(files, log.name, ({ reader }) => reader.read(base, log.size - base)) }
}

/** Undefined unless the file can take the entries after `length`. */
export async function resumableLog(
  files: StorageFiles,
  log: LogContent,
  length: number,
): Promise<ResumableLog | undefined> {
  const { name, size, start, lastAt } = log
  if (!start.isSynced || start.version === 1) return undefined
  const bytes = await readFile(files, name, ({ reader }) => reader.read(lastAt, BATCH_ID_BYTES))
  const id = lastAt === 0 ? emptyId(start) : ownId(bytes, lastAt, start, lastAt)
  return id?.length === length && size >= id.fileBytes ? { name, size, id } : undefined
}

/** The identifier at the start of a batch. `bytes` start at the offset `base`. */
function ownId(bytes: Uint8Array, base: number, { salt }: LogStart, at: number): BatchId | undefined {
  const id = decodeBatchId(bytes, at - base)
  return id?.salt === salt && id.start === at ? id : undefined
}

function isAll(value: number, bytes: Uint8Array, from: number, to: number): boolean {
  for (let at = from; at < to; at++) if (bytes[at] !== value) return false
  return true
}

/**
 * What follows the intact batches. `unfinished`: a write that certainly never completed, so it was not acknowledged.
 * `unreadable`: the last batch, which was either torn by a power cut or damaged after it was acknowledged.
 */
export type LogTail = { readonly kind: 'none' | 'unfinished' } | { readonly kind: 'unreadable'; readonly id: BatchId }

/** Classifies the end of the last log file after a crash. Throws Damage if more than the last batch is missing. */
export function examineTail({ name, size, base, bytes, start, lastAt, end }: LogEnd): LogTail {
  if (!start.isSynced) return { kind: end < size ? 'unfinished' : 'none' }
  const trailers: BatchId[] = []
  for (let at = trailerAt(end); at < size; at += PAGE_BYTES) {
    const id = decodeBatchId(bytes, at - base)
    if (id?.salt === start.salt) trailers.push(id)
  }
  const next = ownId(bytes, base, start, end)
  const ids = [ownId(bytes, base, start, lastAt), next, ...trailers]
  const fileBytes = ids.reduce((most, id) => Math.max(most, id?.fileBytes ?? 0), FIRST_FILE_BYTES)
  // rule: short-log-is-damage
  if (size < fileBytes) throw Damage.short(name, size, fileBytes)
  // A later batch was started, so the one at `end` had been on disk.
  // rule: only-last-batch-is-torn
  if (trailers.some(id => id.start > end)) throw Damage.at(name, end)
  const id = trailers.find(each => each.start === end)
  if (id !== undefined) return { kind: 'unreadable', id }
  // A completed write would have overwritten all three places checked below: the filler at the batch's start, the
  // previous batch's trailing identifier, and the filler where its own trailing identifier goes.
  const isFiller = (at: number): boolean => isAll(FILLER, bytes, at - base, at - base + BATCH_ID_BYTES)
  if (isFiller(end)) return { kind: 'none' }
  // The last batch ends at a page boundary, and only the rest of its write was lost: the filler that replaces the
  // trailing identifier of the batch before.
  const stale = decodeBatchId(bytes, end - base)
  // rule: stale-trailer-is-no-damage
  if (stale?.salt === start.salt && stale.end === lastAt) return { kind: 'none' }
  if (trailers.some(each => each.end === end)) return { kind: 'unfinished' }
  if (next !== undefined && isFiller(trailerAt(next.end))) return { kind: 'unfinished' }
  // rule: unexplained-tail-is-damage
  throw Damage.at(name, end)
}

/**
 * Makes sure that what was read is on disk. A sync alone does not: after a failed one, Linux keeps the pages in its
 * cache and marks them clean. So the part that may never have been synced is written again.
 */
export async function persistLog(files: StorageFiles, log: LogEnd): Promise<void> {
  const { name, base, bytes, start, lastAt, end } = log
  if (start.isSynced && start.version > 1 && lastAt === 0) return
  const from = start.isSynced ? lastAt : 0
  const part = bytes.subarray(from - base, end - base)
  const hasTrailer = start.isSynced && start.version > 1
  const file = await files.open(name, true)
  try {
    await file.write(
      hasTrailer ? withTrailer(Buffer.concat([part], part.length + TRAILER_BYTES_MAX), part.length, end) : part,
      from,
    )
  } finally {
    await file.close()
  }
}
