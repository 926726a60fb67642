// The histories that a backup continues, so that a restored cluster can name those that it supersedes. From feature
// level 8 on, they precede the snapshot of each service, and every tool copies them as a part of it:
//
//   0xfffffff0 | count u32 | count times two u32
//
// No snapshot of a state machine starts with that tag, so one without the prefix is read as before.

import { FieldReader, FieldWriter } from '../../codecs/fields.js'
import { type SnapshotView, viewOf } from '../../codecs/snapshot-view.js'
import { hasRule } from '../../replication/consensus/feature-rules.js'
import { readHistories, writeHistories } from '../../replication/consensus/features.js'
import type { Fingerprint } from '../../replication/consensus/term.js'

const TAG = 0xffff_fff0

export function withHistories(state: SnapshotView, level: number, histories: readonly Fingerprint[]): SnapshotView {
  if (!hasRule(level, 'recordedRecoveries')) return state
  const fields = new FieldWriter()
  fields.u32(TAG)
  writeHistories(fields, histories)
  return viewOf(fields.finish(), state)
}

/** The first chunk must contain the whole prefix. Throws a RangeError if that is malformed. */
export async function splitHistories<Saved extends { bytes: number; chunks: AsyncIterable<Uint8Array> }>(
  saved: Saved,
): Promise<{ readonly histories: readonly Fingerprint[]; readonly snapshot: Saved }> {
  const chunks = saved.chunks[Symbol.asyncIterator]()
  const first: Uint8Array = (await chunks.next()).value ?? new Uint8Array()
  const fields = new FieldReader(first)
  const hasPrefix = first.length >= 4 && fields.u32() === TAG
  const histories = hasPrefix ? readHistories(fields) : []
  const rest = hasPrefix ? fields.rest() : first
  async function* remaining(): AsyncGenerator<Uint8Array> {
    if (rest.length > 0) yield rest
    yield* { [Symbol.asyncIterator]: () => chunks }
  }
  return { histories, snapshot: { ...saved, bytes: saved.bytes - (first.length - rest.length), chunks: remaining() } }
}
