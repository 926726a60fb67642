// Work that grows with the state, written as a generator that yields after each item. In: such generators. Out: the
// bounded steps of snapshots and restores. ./background.ts runs other work between turns of the event loop.

import { FieldWriter } from '../../connection/codecs/fields.js'
import { chunksOf, type SnapshotView, STEP_BYTES, viewOfChunks } from '../../connection/codecs/snapshot-view.js'

/** A step handles at most this many items, each of which takes a few microseconds. */
export const STEP_ITEMS = 1000

export type Work<Result = void> = Generator<undefined, Result>
/** Work that writes fields. Bytes that it yields are appended to them, and may be of any length. */
export type Encoding = Generator<Uint8Array | undefined, void>

/** Runs work on which no result of a command depends, in the order in which it was added. It may start at once. */
export interface Background {
  readonly isIdle: boolean
  add(work: Work): void
}

export const AT_ONCE: Background = { isIdle: true, add: runAtOnce }

export function runAtOnce<Result>(work: Work<Result>): Result {
  for (;;) {
    const next = work.next()
    if (next.done) return next.value
  }
}

export function* eachOf<Item>(items: Iterable<Item>, use: (item: Item) => unknown): Work {
  for (const item of items) {
    use(item)
    yield
  }
}

export function* collect<Item, Result>(items: Iterable<Item>, convert: (item: Item) => Result): Work<Result[]> {
  const results: Result[] = []
  yield* eachOf(items, item => results.push(convert(item)))
  return results
}

/** Yields after each step instead of each item. */
export function* stepsOf<Result>(work: Work<Result>): Generator<void, Result> {
  for (let items = 1; ; items++) {
    const next = work.next()
    if (next.done) return next.value
    if (items % STEP_ITEMS === 0) yield
  }
}

/** A snapshot of what `encode` writes. Closing it closes `source`. */
export function encodedView(
  byteLength: number,
  source: { close(): void } | undefined,
  encode: (fields: FieldWriter) => Encoding,
): SnapshotView {
  function* chunks(): Generator<Uint8Array, void> {
    const fields = new FieldWriter()
    let items = 0
    for (const bytes of encode(fields)) {
      const isLarge = bytes !== undefined && bytes.length > STEP_BYTES
      if (bytes !== undefined && !isLarge) fields.raw(bytes)
      if (!isLarge && ++items < STEP_ITEMS && fields.length < STEP_BYTES) continue
      yield fields.finish()
      fields.reset()
      items = 0
      if (isLarge) yield* chunksOf(bytes)
    }
    yield fields.finish()
  }
  return viewOfChunks(byteLength, chunks(), () => source?.close())
}
