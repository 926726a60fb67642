// The snapshot format of the maps, encoded and decoded in steps. In and out: entries and bytes. It does not know
// commands.
//
// Format 2 belongs to feature level 4. It adds a deadline to each entry that has a TTL, and ends with the history.

import { type FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import type { SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { chunksOf, type SnapshotView, STEP_BYTES, viewOf, viewOfChunks } from '../../connection/codecs/snapshot-view.js'
import { ITEM_BYTES } from '../quota/size-limit.js'
import { ENTRY_WORK_PER_STEP } from '../state-machine/entry-work.js'
import type { SharedEntry } from './entry-record.js'
import type { EntryStore } from './entry-store.js'
import type { EntryScan } from './entry-view.js'
import type { ChangeHistory } from './history.js'

const FIRST_FORMAT = 1
const TIMED_FORMAT = 2
/** The size of an entry's fixed fields, without its names and its value. */
const ENTRY_FIXED_BYTES = 40
const DEADLINE_BYTES = 8
/** Also bounds a step that finds only records to skip. */
const CHUNK_RECORDS_MAX = ENTRY_WORK_PER_STEP
/**
 * Large values are cheap to encode, so their chunks are larger. Otherwise writers overtake the view, which must then
 * save the old values.
 */
const CHUNK_BYTES = 6 * STEP_BYTES

/** The format is 1 if there is no `history`. */
export function openMapsSnapshot(
  lastVersion: number,
  store: EntryStore,
  history: ChangeHistory | undefined,
): SnapshotView {
  const isTimed = history !== undefined
  const { count, bytes, withTtl } = store.totals
  const header = new FieldWriter()
  header.u32(isTimed ? TIMED_FORMAT : FIRST_FORMAT)
  header.u53(lastVersion)
  header.u32(count)
  const byteLength = bytes + count * (ENTRY_FIXED_BYTES - ITEM_BYTES) + (isTimed ? withTtl * DEADLINE_BYTES : 0)
  const { entries, close } = store.openAll()
  const body = viewOfChunks(byteLength, encodeEntries(entries, byteLength, isTimed), close)
  return viewOf(header.finish(), body, history?.openSnapshot() ?? new Uint8Array())
}

function* encodeEntries(entries: EntryScan, byteLength: number, isTimed: boolean): Generator<Uint8Array, void> {
  const fields = new FieldWriter(Math.min(byteLength, CHUNK_BYTES + STEP_BYTES))
  let records = 0
  for (const entry of entries) {
    if (entry !== undefined) {
      fields.text(entry.map)
      fields.text(entry.key)
      fields.u32(entry.value.length)
      if (entry.value.length <= STEP_BYTES) fields.raw(entry.value)
      else {
        const value = entry.value.slice()
        yield fields.finish()
        fields.reset()
        yield* chunksOf(value)
      }
      fields.u53(entry.version)
      fields.u32(entry.isEphemeral ? 1 : 0)
      fields.u53(entry.ttlMs)
      if (isTimed && entry.ttlMs !== 0) fields.u53(/* rule: deadline-in-snapshot */ entry.expiresAt)
      fields.u32(entry.owner.nodeId)
      fields.u32(entry.owner.pid)
    }
    if (++records < CHUNK_RECORDS_MAX && fields.length < CHUNK_BYTES) continue
    yield fields.finish()
    fields.reset()
    records = 0
  }
  yield fields.finish()
}

/** Fills an empty store and history, and returns the last version. Throws a RangeError for a malformed snapshot. */
export function* decodeMaps(input: SnapshotInput, store: EntryStore, history: ChangeHistory): Generator<void, number> {
  const format = yield* input.one(fields => fields.u32())
  const isTimed = format === TIMED_FORMAT
  if (!isTimed && format !== FIRST_FORMAT) {
    throw new RangeError(`the map state has format version ${format}, not ${FIRST_FORMAT} or ${TIMED_FORMAT}`)
  }
  const lastVersion = yield* input.one(fields => fields.u53())
  const read = (fields: FieldReader): SharedEntry => readEntry(fields, isTimed)
  const add = (entry: SharedEntry): void => store.put(entry, store.find(entry.map, entry.key))
  for (let left = yield* input.one(fields => fields.u32()); left > 0; left -= ENTRY_WORK_PER_STEP) {
    yield* input.each(Math.min(left, ENTRY_WORK_PER_STEP), read, add)
    if (left > ENTRY_WORK_PER_STEP) yield
  }
  if (isTimed) yield* history.decode(input)
  else history.reset(lastVersion)
  return lastVersion
}

function readEntry(fields: FieldReader, isTimed: boolean): SharedEntry {
  const map = fields.text()
  const key = fields.text()
  const value = fields.bytes()
  const version = fields.u53()
  const isEphemeral = fields.u32() === 1
  const ttlMs = fields.u53()
  const expiresAt = isTimed && ttlMs !== 0 ? fields.u53() : 0
  return { map, key, value, version, owner: { nodeId: fields.u32(), pid: fields.u32() }, isEphemeral, ttlMs, expiresAt }
}
