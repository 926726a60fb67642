// What the files of a replica say: its identity, its promise, the entries of its log, and images of its state. Bytes to
// objects and back, without files.

import { FieldReader, type FieldWriter } from '../../codecs/fields.js'
import type { ReplicaImage, StoredEntry } from '../consensus/journal.js'
import { readEntry, writeEntry } from '../consensus/log.js'
import { type ReplicaId, readReplicaId, writeReplicaId } from '../consensus/replica-id.js'
import { readTerm, type Term, writeTerm } from '../consensus/term.js'
import { BlockKind, decodeBlock, encodeBlock } from './blocks.js'

/** Least bytes of an entry: those of its fixed fields. */
const ENTRY_LEAST_BYTES = 64
/** Of the state, in one block. */
const DATA_BYTES = 1 << 20

export interface Identity {
  /** The replica that made the directory. */
  readonly home: ReplicaId
  /** Of the state. */
  readonly name: string
}

/** The beginning of a file with entries. */
export interface LogStart {
  /** Place of the entry before the first. */
  readonly length: number
  /** The log continues that of the file before. Otherwise it needs an image. */
  readonly isContinued: boolean
  /** Each block was on disk before the next one was written. */
  readonly isSynced: boolean
}

export interface EntryBlock {
  /** Up to there, the file was on disk when this was written. */
  readonly syncedBytes: number
  readonly entries: readonly StoredEntry[]
}

export interface StateStart {
  /** Length of the log. */
  readonly length: number
  readonly historyBytes: number
  readonly stateBytes: number
}

/** Undefined when the content contradicts itself. */
function decode<T>(content: Uint8Array, read: (fields: FieldReader) => T): T | undefined {
  const fields = new FieldReader(content)
  const value = read(fields)
  return fields.isWhole ? value : undefined
}

export function encodeIdentity({ home, name }: Identity): Uint8Array {
  return encodeBlock(BlockKind.IDENTITY, fields => {
    writeReplicaId(fields, home)
    fields.raw(new TextEncoder().encode(name))
  })
}

export function decodeIdentity(bytes: Uint8Array): Identity | undefined {
  const block = decodeBlock(bytes, 0)
  if (block?.kind !== BlockKind.IDENTITY) return undefined
  return decode(block.content, fields => {
    return { home: readReplicaId(fields), name: new TextDecoder().decode(fields.rest()) }
  })
}

/** `count` rises with each promise. */
export function encodePromise(count: number, term: Term): Uint8Array {
  return encodeBlock(BlockKind.PROMISE, fields => {
    fields.u53(count)
    writeTerm(fields, term)
  })
}

export function decodePromise(
  bytes: Uint8Array,
  at: number,
): { readonly count: number; readonly term: Term } | undefined {
  const block = decodeBlock(bytes, at)
  if (block?.kind !== BlockKind.PROMISE) return undefined
  return decode(block.content, fields => ({ count: fields.u53(), term: readTerm(fields) }))
}

export function encodeLogStart({ length, isContinued, isSynced }: LogStart): Uint8Array {
  return encodeBlock(BlockKind.LOG, fields => {
    fields.u53(length)
    fields.u32((isContinued ? 1 : 0) | (isSynced ? 2 : 0))
  })
}

export function decodeLogStart(content: Uint8Array): LogStart | undefined {
  return decode(content, fields => {
    const length = fields.u53()
    const flags = fields.u32()
    return { length, isContinued: (flags & 1) !== 0, isSynced: (flags & 2) !== 0 }
  })
}

export function encodeEntries({ syncedBytes, entries }: EntryBlock): Uint8Array {
  let bytes = ENTRY_LEAST_BYTES
  for (const { entry } of entries) bytes += ENTRY_LEAST_BYTES + entry.data.length
  const write = (fields: FieldWriter): void => {
    fields.u53(syncedBytes)
    fields.u53(entries[0]?.index ?? 0)
    fields.list(entries, ({ entry, committed }) => {
      fields.u53(committed)
      writeEntry(fields, entry)
    })
  }
  return encodeBlock(BlockKind.ENTRIES, write, bytes)
}

export function decodeEntries(content: Uint8Array): EntryBlock | undefined {
  return decode(content, fields => {
    const syncedBytes = fields.u53()
    let index = fields.u53()
    const entries = fields.list(ENTRY_LEAST_BYTES, () => {
      return { committed: fields.u53(), entry: readEntry(fields), index: index++ }
    })
    return { syncedBytes, entries }
  })
}

export function encodeCommitted(length: number): Uint8Array {
  return encodeBlock(BlockKind.COMMITTED, fields => fields.u53(length))
}

export function decodeCommitted(content: Uint8Array): number | undefined {
  return decode(content, fields => fields.u53())
}

/** The blocks of an image, one after the other. */
export function* encodeImage(length: number, { history, state }: ReplicaImage): Generator<Uint8Array> {
  yield encodeBlock(BlockKind.STATE, fields => {
    fields.u53(length)
    fields.u53(history.length)
    fields.u53(state.length)
  })
  for (const bytes of [history, state]) {
    for (let at = 0; at < bytes.length; at += DATA_BYTES) {
      yield encodeBlock(BlockKind.DATA, fields => fields.raw(bytes.subarray(at, at + DATA_BYTES)), DATA_BYTES)
    }
  }
}

/** Undefined when it is not whole. */
export function decodeImage(bytes: Uint8Array): (ReplicaImage & { readonly length: number }) | undefined {
  const first = decodeBlock(bytes, 0)
  if (first?.kind !== BlockKind.STATE) return undefined
  const start = decode(first.content, (fields): StateStart => {
    return { length: fields.u53(), historyBytes: fields.u53(), stateBytes: fields.u53() }
  })
  if (start === undefined || start.historyBytes + start.stateBytes > bytes.length) return undefined
  const history = new Uint8Array(start.historyBytes)
  const state = new Uint8Array(start.stateBytes)
  let next = first.end
  for (const part of [history, state]) {
    for (let at = 0; at < part.length; ) {
      const block = decodeBlock(bytes, next)
      if (block?.kind !== BlockKind.DATA || block.content.length === 0 || at + block.content.length > part.length) {
        return undefined
      }
      part.set(block.content, at)
      at += block.content.length
      next = block.end
    }
  }
  return next === bytes.length ? { length: start.length, history, state } : undefined
}
