// Notes behind the lists of a join of 3.x. Only this engine writes and reads them; the C engine accepts a join that is
// longer than its lists (spec: totem 2.9). In: a join with its lists. Out: bytes, or notes.
//
//   0       4         5        6                    6 + n                       6 + n + 8 w
//   | magic | hearing | w ways | n x flags, one for | w x ( from u32 | to u32 ) | optional: hash of the death notice,
//   | u32   | u8      | u8     | each of proc_list  |                           | 16 bytes, and notified, u8
//
// An optional byte with the features follows. After a hash and that byte, there may be a run id, u32. `EMPTY_NOTES` are
// the magic alone.

import { readU32, writeU32 } from './cursor.js'
import { DEATH_HASH_LENGTH } from './death-notice.js'
import {
  BROKEN_WAYS_MAX,
  type BrokenWay,
  EMPTY_NOTES,
  EVIDENCE_KINDS,
  type Evidence,
  type JoinNotes,
  type Processor,
} from './generation.js'
import { RUN_ID_LENGTH } from './run-id.js'

const MAGIC = 0x4e4f5431
const MAGIC_LENGTH = 4
/** The offset of a byte that is 1 if the sender lists the processors that it does not receive from. */
const HEARING = 4
const WAYS = 5
const FLAGS = 6
const WAY_TO = 4
const WAY_LENGTH = 8
/** The length of the death notice part: its hash, and one byte that is 1 if the sender knows of an accepted notice. */
const NOTICE_LENGTH = DEATH_HASH_LENGTH + 1

const Flag = {
  unheard: 1,
  lastRing: 2,
  yieldsTo: 4,
  refused: 8,
  silent: 16,
  withoutNotes: 32,
  exited: 64,
  slow: 128,
} as const

export function notesLengthMax(procs: number): number {
  return FLAGS + procs + BROKEN_WAYS_MAX * WAY_LENGTH + NOTICE_LENGTH + 1 + RUN_ID_LENGTH
}

/** Writes the notes of a join. Returns their length. */
export function writeNotes(
  notes: JoinNotes,
  procList: readonly Processor[],
  buf: Uint8Array,
  off: number,
  little: boolean,
): number {
  writeU32(buf, off, MAGIC, little)
  if (notes === EMPTY_NOTES) return MAGIC_LENGTH
  const { unheard, lastRing, yieldsTo, withoutNotes, evidence, relayed, deathNotice, features } = notes
  const flags = new Map<Processor, number>()
  const mark = (processors: readonly Processor[], flag: number): void => {
    for (const processor of processors) flags.set(processor, (flags.get(processor) ?? 0) | flag)
  }
  mark(unheard ?? [], Flag.unheard)
  mark(lastRing, Flag.lastRing)
  mark(yieldsTo, Flag.yieldsTo)
  mark(withoutNotes, Flag.withoutNotes)
  for (const [processor, kind] of evidence) mark([processor], Flag[kind])
  buf[off + HEARING] = unheard === undefined ? 0 : 1
  buf[off + WAYS] = relayed.length
  let at = off + FLAGS
  for (const processor of procList) buf[at++] = flags.get(processor) ?? 0
  for (const { from, to } of relayed) {
    writeU32(buf, at, from, little)
    writeU32(buf, at + WAY_TO, to, little)
    at += WAY_LENGTH
  }
  if (deathNotice !== undefined) {
    buf.set(deathNotice.hash, at)
    buf[at + DEATH_HASH_LENGTH] = deathNotice.isNotified ? 1 : 0
    at += NOTICE_LENGTH
  }
  const runId = deathNotice?.runId
  if (features !== undefined || runId !== undefined) buf[at++] = features ?? 0
  if (runId === undefined) return at - off
  writeU32(buf, at, runId, little)
  return at + RUN_ID_LENGTH - off
}

/**
 * Reads the notes in the `len` bytes after the lists. Returns undefined if there are no valid notes; the join is still
 * valid.
 */
export function readNotes(
  procList: readonly Processor[],
  buf: Uint8Array,
  off: number,
  len: number,
  little: boolean,
): JoinNotes | undefined {
  if (len < MAGIC_LENGTH || readU32(buf, off, little) !== MAGIC) return undefined
  if (len === MAGIC_LENGTH) return EMPTY_NOTES
  if (len < FLAGS) return undefined
  const ways = buf[off + WAYS]!
  const waysAt = off + FLAGS + procList.length
  if (ways > BROKEN_WAYS_MAX || waysAt + ways * WAY_LENGTH > off + len) return undefined
  const marked = (flag: number): Processor[] => procList.filter((_, i) => (buf[off + FLAGS + i]! & flag) !== 0)
  const evidence = new Map<Processor, Evidence>()
  for (const kind of EVIDENCE_KINDS.toReversed()) {
    for (const processor of marked(Flag[kind])) evidence.set(processor, kind)
  }
  const relayed: BrokenWay[] = []
  for (let at = waysAt; relayed.length < ways; at += WAY_LENGTH) {
    relayed.push({ from: readU32(buf, at, little), to: readU32(buf, at + WAY_TO, little) })
  }
  const hashAt = waysAt + ways * WAY_LENGTH
  const hash = Uint8Array.from(buf.subarray(hashAt, hashAt + DEATH_HASH_LENGTH))
  const isNotified = buf[hashAt + DEATH_HASH_LENGTH] === 1
  const hasNotice = hashAt + NOTICE_LENGTH <= off + len
  const featuresAt = hasNotice ? hashAt + NOTICE_LENGTH : hashAt
  const hasFeatures = hasNotice ? featuresAt < off + len : featuresAt + 1 === off + len
  const runIdAt = featuresAt + 1
  const run = runIdAt + RUN_ID_LENGTH <= off + len ? { runId: readU32(buf, runIdAt, little) } : {}
  const notes = {
    evidence,
    lastRing: marked(Flag.lastRing),
    yieldsTo: marked(Flag.yieldsTo),
    withoutNotes: marked(Flag.withoutNotes),
    relayed,
    ...(hasFeatures ? { features: buf[featuresAt]! } : {}),
    ...(hasNotice ? { deathNotice: { hash, isNotified, ...run } } : {}),
  }
  return buf[off + HEARING] === 0 ? notes : { ...notes, unheard: marked(Flag.unheard) }
}
