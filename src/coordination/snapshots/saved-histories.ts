// The histories that a backup continues, so that a restored cluster can name those that it supersedes. From feature
// level 8 on, they precede the snapshot of each service, and every tool copies them as a part of it:
//
//   0xfffffff0 | count u32 | count times two u32
//
// Older levels and exports of diverged states lack the prefix. Their locks may start with the same tag, followed by
// the stamp of ../state-machine/credential-copy.ts: a 64-bit float below 2 ** 48, whose low word is a multiple of 32.

import { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import { type SnapshotView, viewOf } from '../../connection/codecs/snapshot-view.js'
import { hasRule } from '../../replication/consensus/feature-rules.js'
import { HISTORIES_MAX, readHistories, writeHistories } from '../../replication/consensus/features.js'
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
export async function splitHistories<
  Saved extends { featureLevel: number; bytes: number; chunks: AsyncIterable<Uint8Array> },
>(saved: Saved): Promise<{ readonly histories: readonly Fingerprint[]; readonly snapshot: Saved }> {
  const chunks = saved.chunks[Symbol.asyncIterator]()
  const first: Uint8Array = (await chunks.next()).value ?? new Uint8Array()
  const head = new FieldReader(first)
  const hasPrefix =
    hasRule(saved.featureLevel, 'recordedRecoveries') &&
    first.length >= 8 &&
    head.u32() === TAG &&
    head.u32() <= HISTORIES_MAX
  const fields = new FieldReader(first.subarray(4))
  const histories = hasPrefix ? readHistories(fields) : []
  const rest = hasPrefix ? fields.rest() : first
  async function* remaining(): AsyncGenerator<Uint8Array> {
    if (rest.length > 0) yield rest
    yield* { [Symbol.asyncIterator]: () => chunks }
  }
  return { histories, snapshot: { ...saved, bytes: saved.bytes - (first.length - rest.length), chunks: remaining() } }
}
