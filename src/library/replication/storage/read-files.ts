// Reads a replica's directory of the current version, without writing to it. In: the files. Out: the saved replica, and
// the condition of its last log file. Throws Damage if data is missing that was once on disk.

import type { LogBound, ReplicaImage, SavedReplica, StoredEntry } from '../consensus/journal.js'
import type { Term } from '../consensus/term.js'
import { Damage, parseFile } from './damage.js'
import { listedFiles, logFile, MANIFEST_FILE, PROMISE_FILE, stateFile } from './file-names.js'
import type { StorageFiles } from './files.js'
import { examineTail, type LogContent, type LogTail, parseLog } from './log-file.js'
import { MirroredRecord } from './mirrored-record.js'
import { decodeImage, MANIFEST, type Manifest, PROMISE, reaches } from './records.js'

export interface FoundFiles {
  readonly saved: SavedReplica
  /** The length of the log. */
  readonly length: number
  readonly promise: MirroredRecord<Term>
  readonly manifest: MirroredRecord<Manifest>
  /** The total size of the log files. */
  readonly logBytes: number
  /** The last log file, unless it was closed cleanly. */
  readonly unclosed: { readonly log: LogContent; readonly tail: LogTail } | undefined
}

export async function readFiles(files: StorageFiles): Promise<FoundFiles> {
  const names = new Set(await files.list())
  const checkPresent = (needed: readonly string[]): void => {
    for (const name of needed) if (!names.has(name)) throw Damage.missing(name)
  }
  checkPresent([PROMISE_FILE, MANIFEST_FILE])
  const promise = await MirroredRecord.read(files, PROMISE_FILE, PROMISE)
  const manifest = await MirroredRecord.read(files, MANIFEST_FILE, MANIFEST)
  checkPresent(/* rule: listed-file-must-exist */ listedFiles(manifest.found))
  const { state, logs, closed, isDamaged } = manifest.found
  const image = state === 0 ? undefined : await readImage(files, state)
  const imageLength = image?.length ?? 0

  const entries: StoredEntry[] = []
  let logBytes = 0
  let last: LogContent | undefined
  /** The next file or the manifest defines where a file ends. Later entries were discarded at an earlier start. */
  const endAt = (length: number): void => {
    if (length < imageLength || length > imageLength + entries.length) {
      throw Damage.at(last?.name ?? stateFile(state), last?.end ?? 0)
    }
    entries.length = length - imageLength
  }
  for (const name of /* rule: read-every-listed-log */ logs.map(logFile)) {
    const log = await parseFile(files, name, bytes => parseLog(name, bytes))
    // rule: log-files-are-contiguous
    endAt(log.start.length)
    for (const entry of log.entries) entries.push(entry)
    logBytes += log.bytes.length
    last = log
  }
  // rule: closed-log-is-complete
  if (closed !== undefined) endAt(closed.length)
  const unclosed = closed === undefined && last !== undefined ? { log: last, tail: examineTail(last) } : undefined

  // rule: unreadable-outlasts-restart
  let unreadable = stillUnreadable(manifest.found.unreadable, entries)
  // rule: report-unreadable-batch
  if (unclosed?.tail.kind === 'unreadable') {
    const { term, length } = unclosed.tail.id
    if (unreadable === undefined || reaches({ term, length }, unreadable)) unreadable = { term, length }
  }
  const saved = { promised: promise.found, image, entries, committed: closed?.committed ?? 0, unreadable, isDamaged }
  return { saved, length: imageLength + entries.length, promise, manifest, logBytes, unclosed }
}

/** Returns the bound of an unreadable batch, or undefined once the log on disk has reached it. */
export function stillUnreadable(bound: LogBound | undefined, entries: readonly StoredEntry[]): LogBound | undefined {
  const last = entries.at(-1)
  if (bound === undefined || last === undefined) return bound
  return reaches({ term: last.entry.term, length: last.index }, bound) ? undefined : bound
}

export async function readImage(files: StorageFiles, number: number): Promise<ReplicaImage & { length: number }> {
  const image = await parseFile(files, stateFile(number), decodeImage)
  if (image === undefined) throw new Damage(`${stateFile(number)} is damaged`)
  return image
}
