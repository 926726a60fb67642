// Migrates a directory of version 1, which has no manifest. Its state and log files stay as they are, and a manifest
// lists them as closed. The caller then replaces the identity, which completes the migration; until then the directory
// is still one of version 1. Version 1 cannot always tell a crash from damage: such a log is recorded as unreadable,
// with an unknown bound.

import type { StoredEntry } from '../consensus/journal.js'
import { compareTerms, NO_TERM } from '../consensus/term.js'
import { BlockKind, decodeBlock, findBlock, PAGE_BYTES } from './blocks.js'
import { Damage, parseFile } from './damage.js'
import { fileNumber, logFile, MANIFEST_FILE, PROMISE_FILE } from './file-names.js'
import { eachPart } from './file-window.js'
import type { StorageFiles } from './files.js'
import { type LogEnd, persistLog, readBatches } from './log-file.js'
import { decodeCopies, latestCopy, MirroredRecord } from './mirrored-record.js'
import { decodeCommitted, decodeEntries, MANIFEST, PROMISE } from './records.js'
import { readImage } from './state-file.js'

/** The size of the first block of a log file. */
const LOG_START_BYTES = 28

type OldLog = LogEnd & { readonly entries: readonly StoredEntry[] }

interface OldLogs {
  readonly logs: OldLog[]
  length: number
  committed: number
  /** Entries that were acknowledged may be missing at the end. */
  isDoubtful: boolean
}

/** Migrates a directory; any Damage is thrown before the first write. `isSynced`: the new replica syncs its writes. */
export async function migrate(files: StorageFiles, isSynced: boolean): Promise<void> {
  const names = await files.list()
  const numbers = (kind: string): number[] =>
    names.flatMap(name => (name.startsWith(kind) ? (fileNumber(name) ?? []) : [])).sort((a, b) => a - b)
  const state = numbers('state').at(-1) ?? 0
  const [firstLog] = numbers('log')
  if (state === 0 && firstLog !== undefined) await checkNeedsNoState(files, logFile(firstLog))
  const imageLength = state === 0 ? 0 : (await readImage(files, state, 0)).length
  const candidates = numbers('log').filter(number => state > 0 && number >= state)
  const { logs, length, committed, isDoubtful } = await readLogs(files, candidates, imageLength)

  const bytes = names.includes(PROMISE_FILE) ? await parseFile(files, PROMISE_FILE, read => read) : undefined
  const copies = bytes === undefined ? [] : decodeCopies(bytes, PROMISE)
  const latest = latestCopy(copies)
  // Version 1 writes the two copies in turn, so the file has the second one from the second promise on.
  const hasBoth = bytes !== undefined && bytes.length > PAGE_BYTES
  if (latest === undefined && (hasBoth || logs.some(log => log.start.isSynced && log.entries.length > 0))) {
    throw bytes === undefined ? Damage.missing(PROMISE_FILE) : Damage.at(PROMISE_FILE, 0)
  }
  const promised = latest?.value ?? NO_TERM
  const mayLackPromise = copies.includes(undefined) && (hasBoth || (latest?.count ?? 0) > 1)
  const lastTerm = logs.findLast(log => log.entries.length > 0)?.entries.at(-1)?.entry.term ?? NO_TERM
  const term = compareTerms(lastTerm, promised) > 0 ? lastTerm : promised
  const mayLackLog = firstLog === undefined
  // rule: doubtful-migration-is-unreadable
  const isUnreadable = isSynced && state > 0 && (isDoubtful || mayLackPromise || mayLackLog)

  for (const log of logs) await persistLog(files, log)
  await MirroredRecord.create(files, MANIFEST_FILE, MANIFEST, {
    state,
    logs: logs.map(({ name }) => fileNumber(name)!),
    closed: { length, committed },
    unreadable: isUnreadable ? { term, length: Number.MAX_SAFE_INTEGER } : undefined,
    isDamaged: false,
  })
  // Keep a bad copy of the promise, so that a repeated migration detects it too. The first regular start repairs it.
  if (mayLackPromise) return padPromise(files)
  await MirroredRecord.create(files, `${PROMISE_FILE}.new`, PROMISE, promised)
  await files.rename(`${PROMISE_FILE}.new`, PROMISE_FILE)
}

async function padPromise(files: StorageFiles): Promise<void> {
  const file = await files.open(PROMISE_FILE)
  try {
    await file.truncate(2 * PAGE_BYTES)
    await file.sync()
  } finally {
    await file.close()
  }
}

/**
 * Throws Damage if this first log file needs a state file. Each start creates an empty log file, which is removed only
 * once a state file is on disk.
 */
async function checkNeedsNoState(files: StorageFiles, name: string): Promise<void> {
  const start = (await readLog(files, name))?.start
  if (start !== undefined && (!start.isContinued || start.length > 0)) throw Damage.missing('state-N')
}

/** Reads a log file. Resolves with undefined if a crash interrupted its creation. */
async function readLog(files: StorageFiles, name: string): Promise<OldLog | undefined> {
  const bytes = await parseFile(files, name, read => {
    if (decodeBlock(read, 0) !== undefined) return read
    if (read.length > LOG_START_BYTES && wasOnDisk(read, 0)) throw Damage.at(name, 0)
    return undefined
  })
  if (bytes === undefined) return undefined
  const batches: (readonly StoredEntry[])[] = []
  const log = await eachPart(readBatches(files, name), batch => batches.push(batch))
  return { ...log, base: 0, bytes, entries: batches.flat() }
}

async function readLogs(files: StorageFiles, numbers: readonly number[], imageLength: number): Promise<OldLogs> {
  const found: OldLogs = { logs: [], length: imageLength, committed: 0, isDoubtful: false }
  for (const name of numbers.map(logFile)) {
    const log = await readLog(files, name)
    // Stop at a file of a log whose image never reached the disk.
    if (log === undefined || (found.logs.length > 0 && !log.start.isContinued)) break
    const { bytes, start, entries, end } = log
    if (start.length !== found.length) {
      if (start.isSynced) throw Damage.at(found.logs.at(-1)?.name ?? name, found.logs.at(-1)?.end ?? 0)
      break
    }
    found.logs.push(log)
    found.length += entries.length
    const last = decodeBlock(bytes, end)
    const committed = last?.kind === BlockKind.COMMITTED ? decodeCommitted(last.content) : undefined
    if (committed !== undefined && committed <= found.length) found.committed = committed
    const isTorn = committed === undefined && end < bytes.length && start.isSynced
    if (isTorn && wasOnDisk(bytes, end)) throw Damage.at(name, end)
    found.isDoubtful = isTorn
  }
  return found
}

/** True if a later block shows that the bytes at that offset had been written completely. */
function wasOnDisk(bytes: Uint8Array, at: number): boolean {
  const next = findBlock(bytes, at)
  if (next?.kind === BlockKind.COMMITTED) return true
  return next?.kind === BlockKind.ENTRIES && (decodeEntries(next.content)?.syncedBytes ?? 0) > at
}
