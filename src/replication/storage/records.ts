// The records in the files of a replica: its identity, promise and manifest, and the entries of its log. Bytes to
// objects and back, without files.

import { FieldReader, type FieldWriter } from '../../connection/codecs/fields.js'
import type { LogBound, StoredEntry } from '../consensus/journal.js'
import { type EntryKindCode, type LogEntry, writeEntry } from '../consensus/log.js'
import { NO_REPLICA, type ReplicaId, readReplicaId, sameReplica, writeReplicaId } from '../consensus/replica-id.js'
import { compareTerms, NO_TERM, readTerm, type Term, writeTerm } from '../consensus/term.js'
import {
  type Block,
  BlockKind,
  type BlockKindCode,
  decodeBlock,
  encodeBlock,
  encodeBlockWith,
  PAGE_BYTES,
} from './blocks.js'

/** The minimum size of an entry: its fixed fields. */
const ENTRY_LEAST_BYTES = 64
const NONE: readonly never[] = []

/** The size of a batch identifier, including its block header. */
export const BATCH_ID_BYTES = 64

export interface Identity {
  /** The replica that created the directory. */
  readonly directoryId: ReplicaId
  /** The name of the replicated state. */
  readonly name: string
}

/**
 * True if a log that ends at `end` has reached `bound`: it has a later term, or the same term and at least that length.
 */
export function reaches(end: LogBound, bound: LogBound): boolean {
  return (compareTerms(end.term, bound.term) || end.length - bound.length) >= 0
}

/** The files that a directory must have. A file is listed only when it is on disk. */
export interface Manifest {
  /** The number of the state file; 0 if there is none. */
  readonly state: number
  readonly logs: readonly number[]
  /** Set if no write to the last log file can be unfinished. */
  readonly closed: { readonly length: number; readonly committed: number } | undefined
  /** The last term and index of a batch that an earlier start could not read. */
  readonly unreadable: LogBound | undefined
  /** The directory replaced a damaged one, and has not received a state yet. */
  readonly isDamaged: boolean
  /** The replica has stopped because its log differs from a majority's. Releases before 0.4.0 ignore this. */
  readonly hasDiverged?: boolean | undefined
  /** The committed writes are those of a majority. Releases before 0.4.0 clear this before they append an entry. */
  readonly isCompared?: boolean | undefined
  /** The state of an application differs from a majority's, but its log does not. Releases up to 0.5.0 ignore this. */
  readonly isOutvoted?: boolean | undefined
  /** It differs from that of another replica, and no majority has decided. Releases up to 0.5.0 ignore this. */
  readonly isDisputed?: boolean | undefined
  /**
   * After a clean stop (`ReplicaStorage.markCleanStop`): the stamp of the promise file. It is stored in place of the
   * length of `unreadable`, so it excludes that. Releases up to 0.5.0 ignore it.
   */
  readonly cleanStop?: number | undefined
}

/** Describes a batch: its place in the file, and its last entry. */
export interface BatchId extends LogBound {
  readonly salt: number
  readonly start: number
  readonly end: number
  /** The preallocated size of the file when the batch was written. */
  readonly fileBytes: number
}

/** The header of a log file. */
export interface LogStart {
  readonly version: number
  /**
   * A per-file value repeated in each batch identifier, so that the bytes of a command are not mistaken for an
   * identifier.
   */
  readonly salt: number
  /** The log index that precedes the file's first entry. */
  readonly length: number
  /** Version 1 only: the log continues that of the file before. Otherwise it needs an image. */
  readonly isContinued: boolean
  /** Each block was on disk before the next one was written. */
  readonly isSynced: boolean
}

export interface EntryBlock {
  /** The offset up to which the file was on disk when this block was written. */
  readonly syncedBytes: number
  readonly entries: readonly StoredEntry[]
}

/** Decodes a block's content with `read`. Returns undefined if the content is malformed. */
export function decode<T>(content: Uint8Array, read: (fields: FieldReader) => T): T | undefined {
  const fields = new FieldReader(content)
  const value = read(fields)
  return fields.isWhole ? value : undefined
}

export function encodeIdentity({ directoryId, name }: Identity): Uint8Array {
  return encodeBlock(BlockKind.IDENTITY, fields => {
    writeReplicaId(fields, directoryId)
    fields.raw(new TextEncoder().encode(name))
  })
}

export function decodeIdentity(bytes: Uint8Array): (Identity & { readonly version: number }) | undefined {
  const block = decodeBlock(bytes, 0)
  if (block?.kind !== BlockKind.IDENTITY) return undefined
  return decode(block.content, fields => {
    return { directoryId: readReplicaId(fields), name: new TextDecoder().decode(fields.rest()), version: block.version }
  })
}

/** The layout of a value that is stored twice (mirrored-record.ts). */
export interface RecordCodec<T> {
  readonly kind: BlockKindCode
  write(fields: FieldWriter, value: T): void
  read(fields: FieldReader): T
}

export const PROMISE: RecordCodec<Term> = { kind: BlockKind.PROMISE, write: writeTerm, read: readTerm }

export const MANIFEST: RecordCodec<Manifest> = {
  kind: BlockKind.MANIFEST,
  write(fields, manifest) {
    const { state, logs, closed, unreadable, isDamaged, hasDiverged, isCompared, isOutvoted, isDisputed } = manifest
    const cleanStop = unreadable ? undefined : manifest.cleanStop
    fields.u32(
      (closed ? 1 : 0) |
        (unreadable ? 2 : 0) |
        (isDamaged ? 4 : 0) |
        (hasDiverged ? 8 : 0) |
        (isCompared ? 16 : 0) |
        (isOutvoted ? 32 : 0) |
        (isDisputed ? 64 : 0) |
        (cleanStop === undefined ? 0 : 128),
    )
    fields.u53(state)
    fields.u53(closed?.length ?? 0)
    fields.u53(closed?.committed ?? 0)
    writeTerm(fields, unreadable?.term ?? NO_TERM)
    fields.u53(unreadable?.length ?? cleanStop ?? 0)
    fields.list(runsOf(logs), ({ first, count }) => {
      fields.u53(first)
      fields.u32(count)
    })
  },
  read(fields) {
    const flags = fields.u32()
    const state = fields.u53()
    const closed = { length: fields.u53(), committed: fields.u53() }
    const unreadable = { term: readTerm(fields), length: fields.u53() }
    const runs = fields.list(12, () => ({ first: fields.u53(), count: fields.u32() }))
    return {
      state,
      logs: runs.flatMap(({ first, count }) => Array.from({ length: count }, (_, i) => first + i)),
      closed: flags & 1 ? closed : undefined,
      unreadable: flags & 2 ? unreadable : undefined,
      isDamaged: (flags & 4) !== 0,
      ...((flags & 8) !== 0 && { hasDiverged: true }),
      ...((flags & 16) !== 0 && { isCompared: true }),
      ...((flags & 32) !== 0 && { isOutvoted: true }),
      ...((flags & 64) !== 0 && { isDisputed: true }),
      ...((flags & 128) !== 0 && { cleanStop: unreadable.length }),
    }
  },
}

/** Consecutive numbers take constant space, so the manifest fits its page after any number of restarts. */
function runsOf(numbers: readonly number[]): { first: number; count: number }[] {
  const runs: { first: number; count: number }[] = []
  for (const number of numbers) {
    const run = runs.at(-1)
    if (run !== undefined && run.first + run.count === number) run.count++
    else runs.push({ first: number, count: 1 })
  }
  return runs
}

export function encodeLogStart({ length, isSynced, salt }: Omit<LogStart, 'version' | 'isContinued'>): Uint8Array {
  return encodeBlock(BlockKind.LOG, fields => {
    fields.u53(length)
    fields.u32(isSynced ? 2 : 0)
    fields.u32(salt)
  })
}

export function decodeLogStart({ kind, version, content }: Block): LogStart | undefined {
  if (kind !== BlockKind.LOG) return undefined
  return decode(content, fields => {
    const length = fields.u53()
    const flags = fields.u32()
    const salt = version === 1 ? 0 : fields.u32()
    return { version, length, isContinued: (flags & 1) !== 0, isSynced: (flags & 2) !== 0, salt }
  })
}

export function encodeBatchId({ salt, start, end, fileBytes, term, length }: BatchId): Uint8Array {
  const write = (fields: FieldWriter): void => {
    fields.u32(salt)
    fields.u53(start)
    fields.u32(end - start)
    fields.u32(fileBytes / PAGE_BYTES)
    writeTerm(fields, term)
    fields.u53(length)
  }
  return encodeBlock(BlockKind.BATCH, write, BATCH_ID_BYTES)
}

export function decodeBatchId(bytes: Uint8Array, at: number): BatchId | undefined {
  const block = decodeBlock(bytes, at)
  if (block?.kind !== BlockKind.BATCH) return undefined
  return decode(block.content, fields => {
    const salt = fields.u32()
    const start = fields.u53()
    const end = start + fields.u32()
    return { salt, start, end, fileBytes: fields.u32() * PAGE_BYTES, term: readTerm(fields), length: fields.u53() }
  })
}

/** Encodes the block in `buffer`, which loses its content. */
export function encodeEntries(buffer: FieldWriter, { syncedBytes, entries }: EntryBlock): Uint8Array {
  const write = (fields: FieldWriter): void => {
    fields.u53(syncedBytes)
    fields.u53(entries[0]?.index ?? 0)
    fields.list(entries, ({ entry, committed }) => {
      fields.u53(committed)
      writeEntry(fields, entry)
    })
  }
  return encodeBlockWith(buffer, BlockKind.ENTRIES, write)
}

export function decodeEntries(content: Uint8Array): EntryBlock | undefined {
  // Commands are views of one copy of their batch, so a state machine that keeps one does not keep the whole file.
  return decode(new Uint8Array(content), fields => {
    const readEntry = entryReader(fields, content.length)
    const syncedBytes = fields.u53()
    let index = fields.u53()
    const entries = fields.list(ENTRY_LEAST_BYTES, () => {
      return { committed: fields.u53(), entry: readEntry(), index: index++ }
    })
    return { syncedBytes, entries }
  })
}

/**
 * Reads what `writeEntry` writes. A start may read a million entries, so equal parts are shared between them. `bytes`,
 * the size of the input, limits the length of a list.
 */
function entryReader(fields: FieldReader, bytes: number): () => LogEntry {
  let term = NO_TERM
  let from = NO_REPLICA
  const readVoter = (): number => fields.u32()
  const readMember = (): ReplicaId => readReplicaId(fields)
  const readList = <T>(read: () => T): readonly T[] => {
    const count = fields.u32()
    return count === 0 ? NONE : Array.from({ length: Math.min(count, bytes) }, read)
  }
  return () => {
    const kind = fields.u32() as EntryKindCode
    const nextTerm = readTerm(fields)
    if (compareTerms(nextTerm, term) !== 0) term = nextTerm
    const nextFrom = readMember()
    if (!sameReplica(nextFrom, from)) from = nextFrom
    const number = fields.u53()
    const data = fields.bytes()
    const voters = readList(readVoter)
    return { kind, term, from, number, data, voters, members: readList(readMember) }
  }
}

/** Decodes a COMMITTED block, which only version 1 writes. */
export function decodeCommitted(content: Uint8Array): number | undefined {
  return decode(content, fields => fields.u53())
}
