// Reads a replica's directory of the current version, without writing to it. In: the files. Out: the saved replica, and
// the condition of its last log file. Throws Damage if data is missing that was once on disk.

import type { LogBound, SavedReplica, StoredEntry } from '../consensus/journal.js'
import { checksumOfBytes, type Term } from '../consensus/term.js'
import { Damage } from './damage.js'
import { listedFiles, logFile, MANIFEST_FILE, outcomesFile, PROMISE_FILE, stateFile } from './file-names.js'
import { eachPart } from './file-window.js'
import type { StorageFiles } from './files.js'
import {
  examineTail,
  type LogContent,
  type LogEnd,
  type LogTail,
  readBatches,
  readLogEnd,
  readLogStart,
} from './log-file.js'
import { MirroredRecord } from './mirrored-record.js'
import { readOutcomes } from './outcomes-file.js'
import { MANIFEST, type Manifest, PROMISE, reaches } from './records.js'
import { type SavedFiles, SavedLog } from './saved-log.js'
import { readImage, readStateChunks } from './state-file.js'

export interface FoundFiles {
  readonly saved: SavedReplica
  /** The length of the log. */
  readonly length: number
  readonly promise: MirroredRecord<Term>
  readonly manifest: MirroredRecord<Manifest>
  /** The size of the snapshot. */
  readonly stateBytes: number
  /** The total size of the log files. */
  readonly logBytes: number
  readonly lastLog: LogContent | undefined
  /** The last log file, unless it was closed cleanly. */
  readonly unclosed: { readonly log: LogEnd; readonly tail: LogTail } | undefined
}

/** A log file, and the index at which the next file or the manifest ends it. An earlier start discarded the rest. */
interface ListedLog {
  readonly name: string
  readonly last: number
}

/** If the state and the entries exceed `inlineBytes`, they are verified but not kept: see `SavedReplica.deferred`. */
export async function readFiles(files: StorageFiles, inlineBytes = Number.POSITIVE_INFINITY): Promise<FoundFiles> {
  const names = new Set(await files.list())
  const checkPresent = (needed: readonly string[]): void => {
    for (const name of needed) if (!names.has(name)) throw Damage.missing(name)
  }
  checkPresent([PROMISE_FILE, MANIFEST_FILE])
  const promise = await MirroredRecord.read(files, PROMISE_FILE, PROMISE)
  const manifest = await MirroredRecord.read(files, MANIFEST_FILE, MANIFEST)
  checkPresent(/* rule: listed-file-must-exist */ listedFiles(manifest.found))
  const { state, logs, closed, isDamaged, hasDiverged, isCompared, isOutvoted, isDisputed } = manifest.found
  const image = state === 0 ? undefined : await readImage(files, state, inlineBytes)
  const imageLength = image?.length ?? 0
  const outcomes = image && names.has(outcomesFile(state)) && (await readOutcomes(files, state, image.history))

  const savedLog = image && new SavedLog(image, inlineBytes)
  const logNames = /* rule: read-every-listed-log */ logs.map(logFile)
  const starts: number[] = []
  for (const name of logNames) starts.push((await readLogStart(files, name)).length)
  const listed = logNames.map((name, i) => ({
    name,
    last: Math.min(...starts.slice(i + 1), closed?.length ?? Number.POSITIVE_INFINITY),
  }))

  /** The end of the intact entries, and the last entries that are kept. */
  let intactLength = imageLength
  let lastKept: readonly StoredEntry[] = []
  let logBytes = 0
  let last: LogContent | undefined
  const endAt = (length: number): void => {
    if (length < imageLength || length > intactLength) throw Damage.at(last?.name ?? stateFile(state), last?.end ?? 0)
    intactLength = length
  }
  for (const [i, log] of listed.entries()) {
    // rule: log-files-are-contiguous
    endAt(starts[i]!)
    last = await eachPart(readBatches(files, log.name), batch => {
      const kept = keptOf(batch, log)
      intactLength += batch.length
      if (kept.length > 0) lastKept = kept
      savedLog?.add(kept)
    })
    logBytes += last.size
  }
  // rule: closed-log-is-complete
  if (closed !== undefined) endAt(closed.length)
  const end = closed === undefined && last !== undefined ? await readLogEnd(files, last) : undefined
  const unclosed = end && { log: end, tail: examineTail(end) }

  // rule: unreadable-outlasts-restart
  let unreadable = stillUnreadable(manifest.found.unreadable, lastKept)
  // rule: report-unreadable-batch
  if (unclosed?.tail.kind === 'unreadable') {
    const { term, length } = unclosed.tail.id
    if (unreadable === undefined || reaches({ term, length }, unreadable)) unreadable = { term, length }
  }
  const content = savedLog?.finish(savedFiles(files, state, listed)) ?? { image: undefined, entries: [] }
  const committed = closed?.committed ?? 0
  const { cleanStop } = manifest.found
  const hasStoppedCleanly =
    cleanStop !== undefined && /* rule: copy-voids-clean-stop */ cleanStop === (await promiseStamp(files))
  const saved = {
    promised: promise.found,
    ...content,
    committed,
    unreadable,
    isDamaged,
    ...(hasDiverged && { hasDiverged }),
    ...(isOutvoted && { isOutvoted }),
    ...(isDisputed && { isDisputed }),
    ...(hasStoppedCleanly && { hasStoppedCleanly }),
    ...(outcomes && { outcomes }),
    ...(state > 0 && !isCompared && { isUncompared: true }),
  }
  const stateBytes = image?.stateBytes ?? 0
  return { saved, length: intactLength, promise, manifest, stateBytes, logBytes, lastLog: last, unclosed }
}

/** Binds the record of a clean stop to these very files, because the cluster may have run since a copy was made. */
export async function promiseStamp(files: StorageFiles): Promise<number> {
  const reader = await files.openReader(PROMISE_FILE)
  await reader.close()
  return checksumOfBytes(new TextEncoder().encode(reader.stamp))
}

function keptOf(batch: readonly StoredEntry[], { last }: ListedLog): readonly StoredEntry[] {
  return batch.filter(({ index }) => index <= last)
}

/**
 * These files stay until a new image is listed, which needs the state machine to have loaded or replaced their state.
 */
function savedFiles(files: StorageFiles, state: number, logs: readonly ListedLog[]): SavedFiles {
  return {
    state: () => readStateChunks(files, state),
    async *batches() {
      for (const log of logs) for await (const batch of readBatches(files, log.name)) yield keptOf(batch, log)
    },
  }
}

/** Returns the bound of an unreadable batch, or undefined once the log on disk has reached it. */
export function stillUnreadable(bound: LogBound | undefined, entries: readonly StoredEntry[]): LogBound | undefined {
  const last = entries.at(-1)
  if (bound === undefined || last === undefined) return bound
  return reaches({ term: last.entry.term, length: last.index }, bound) ? undefined : bound
}
