// Passes the chunks of a snapshot from and to the application in time slices, so that its event loop stays free. In:
// the result of `snapshot`, or the chunks for `restore`. Out: a copy of that result, or an async iterable.

import type { Timer } from '../../connection/core/timers.js'
import { ArgumentError, argumentBytes, isPromise } from '../../connection/core/validation/arguments.js'
import { MAX_SNAPSHOT_BYTES } from '../consensus/transfer/transfer.js'
import type { CallWatch, MachineHost } from './call-watch.js'
import { SnapshotChunks } from './snapshot-format.js'

/** Commands may wait for the last chunk, so a slice is long enough to progress beside a busy application. */
const SLICE_MS = 10
/** Ends a slice on a clock that does not advance, such as a test's. */
const SLICE_CHUNKS_MAX = 4096

/** A released snapshot fails after one to two of these times without a chunk. */
export const SNAPSHOT_STALL_MS = 60_000

type Chunks = Iterable<unknown> | AsyncIterable<unknown>

/** Strings and typed arrays are iterable too, but each is a whole snapshot. */
export function isChunks(given: unknown): given is Chunks {
  if (typeof given !== 'object' || given === null || ArrayBuffer.isView(given)) return false
  return Symbol.iterator in given || Symbol.asyncIterator in given
}

/** Returns a function to call after each chunk. Its result is a promise at the end of a time slice. */
function slicing(watch: CallWatch): () => Promise<void> | undefined {
  let chunks = 0
  let until = watch.now() + SLICE_MS
  return () => {
    if (++chunks < SLICE_CHUNKS_MAX && watch.now() < until) return undefined
    return watch.nextTurn().then(() => {
      chunks = 0
      until = watch.now() + SLICE_MS
    })
  }
}

/**
 * Copies the result of `snapshot`. Chunks are read as fast as the application makes them: commands may be waiting, and
 * must not depend on a disk or a receiver. `onChunk` may throw to stop that.
 */
export function copySnapshot(
  given: unknown,
  version: number,
  watch: CallWatch,
  onChunk: () => void,
): SnapshotChunks | Promise<SnapshotChunks> {
  if (isPromise(given)) return Promise.resolve(given).then(value => copySnapshot(value, version, watch, onChunk))
  if (isChunks(given)) {
    // Version 0 stores no table, so `restore` would get one concatenated chunk that it may be unable to parse.
    // rule: chunks-need-version
    if (version === 0) throw unversionedChunksError()
    return copyChunks(given, watch, onChunk)
  }
  const copy = new SnapshotChunks()
  copy.add(argumentBytes('the result of snapshot', given))
  return copy
}

export function unversionedChunksError(): TypeError {
  return new ArgumentError(
    'the result of snapshot must be bytes or a string at version 0, not an iterable: chunks need supportedVersion',
  )
}

async function copyChunks(given: Chunks, watch: CallWatch, onChunk: () => void): Promise<SnapshotChunks> {
  const copy = new SnapshotChunks()
  const pause = slicing(watch)
  let bytes = 0
  for await (const each of given) {
    const chunk = argumentBytes('a chunk of snapshot', each)
    // An iterable that never ends must not exhaust the memory. Each chunk has a length in the table.
    bytes += 4 + chunk.length
    if (bytes > MAX_SNAPSHOT_BYTES) throw new RangeError('the chunks of snapshot exceed 1 GiB')
    copy.add(chunk)
    const paused = pause()
    if (paused !== undefined) await paused
    onChunk()
  }
  return copy
}

/**
 * Fails a snapshot that hangs after `release()`. Commands do not wait for it, so nothing else would notice that the log
 * is never compacted, or that a receiver waits. `chunks` counts its progress.
 */
export function unlessStalled<Copy>(
  copy: Promise<Copy>,
  released: Promise<void>,
  timers: MachineHost['timers'],
  chunks: () => number,
  stallMs = SNAPSHOT_STALL_MS,
): Promise<Copy> {
  return new Promise((resolve, reject) => {
    let timer: Timer | undefined
    const watch = (before: number): void => {
      const stalled = (): void => reject(new Error(`it has made no progress for ${stallMs / 1000} s`))
      timer = timers.after(stallMs, () => (chunks() === before ? stalled() : watch(chunks()))).unref()
    }
    released.then(() => watch(chunks()))
    Promise.all([copy.then(resolve, reject), released]).then(() => timer?.cancel())
  })
}

/** The `chunks` of `restore`. The time between two chunks is that of the application. */
export async function* chunksInSlices(chunks: Iterable<Uint8Array>, watch: CallWatch): AsyncGenerator<Uint8Array> {
  const pause = slicing(watch)
  for (const chunk of chunks) {
    yield chunk
    watch.progressed()
    const paused = pause()
    if (paused !== undefined) await paused
  }
}
