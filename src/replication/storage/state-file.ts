// A state file: a STATE block with the sizes, then the history and the state in DATA blocks. It is written and read one
// block at a time. In: an image, or a file. Out: the other.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { DISK_YIELD_BYTES } from '../../base/sys/disk.js'
import { FieldWriter } from '../../connection/codecs/fields.js'
import { bytesOf, viewOf } from '../../connection/codecs/snapshot-view.js'
import { sliceMsAfter } from '../../connection/core/time-slices.js'
import { SYSTEM_TIMERS } from '../../connection/core/timers.js'
import type { ImageSource, ReplicaImage } from '../consensus/journal.js'
import { BLOCK_HEADER_BYTES, BlockKind, decodeBlock, encodeBlock, encodeBlockWith } from './blocks.js'
import { Damage } from './damage.js'
import { stateFile } from './file-names.js'
import { eachPart, readParts } from './file-window.js'
import { type StorageFiles, writeFile } from './files.js'
import { decode } from './records.js'

/** A block is encoded in one turn of the event loop. It ends with its time slice, or at one of these limits. */
const STEPS_PER_BLOCK = 8
const BLOCK_BYTES = 512 << 10

export interface ImagePace {
  /** A monotonic clock, in milliseconds. */
  now(): number
  /** Other disk work, for which the encoding pauses. */
  urgentWork?(): Promise<void> | undefined
}

export interface StateStart {
  /** Length of the log. */
  readonly length: number
  readonly history: Uint8Array
  readonly stateBytes: number
}

/** Encodes a state as fast as the disk takes it, and closes its view. Returns the size of the file. */
export async function writeImage(
  files: StorageFiles,
  number: number,
  length: number,
  image: ImageSource,
  pace: ImagePace = SYSTEM_TIMERS,
): Promise<number> {
  try {
    return await writeFile(files, stateFile(number), encodeImage(length, image, pace))
  } finally {
    viewOf(image.state).close()
  }
}

/** A block is valid until the next one is requested. */
async function* encodeImage(
  length: number,
  { history, state }: ImageSource,
  pace: ImagePace,
): AsyncGenerator<Uint8Array> {
  yield encodeBlock(BlockKind.STATE, fields => {
    fields.u53(length)
    fields.u53(history.length)
    fields.u53(state.byteLength)
  })
  if (state.byteLength > BLOCK_BYTES) await pace.urgentWork?.()
  const buffer = new FieldWriter()
  let yieldedAt = pace.now()
  for (const view of [viewOf(history), viewOf(state)]) {
    for (let isDone = false; !isDone; ) {
      const until = pace.now() + sliceMsAfter(pace.now() - yieldedAt)
      const block = encodeBlockWith(buffer, BlockKind.DATA, fields => {
        for (let step = 0; step < STEPS_PER_BLOCK && fields.length < BLOCK_BYTES && !isDone; step++) {
          const chunk = view.read()
          if (chunk === undefined) isDone = true
          else fields.raw(chunk)
          if (fields.length >= DISK_YIELD_BYTES && pace.now() >= until) break
        }
      })
      yieldedAt = pace.now()
      if (isDone) view.close()
      if (block.length > BLOCK_HEADER_BYTES) yield block
      else if (!isDone) await nextTurn()
      if (!isDone) await pace.urgentWork?.()
    }
  }
}

/** Yields the chunks of the state, each valid until the next. Throws Damage if the file is incomplete or damaged. */
export function readStateChunks(files: StorageFiles, number: number): AsyncGenerator<Uint8Array, StateStart> {
  const damage = (): Damage => new Damage(`${stateFile(number)} is damaged`)
  return readParts(files, stateFile(number), async function* (window) {
    const first = decodeBlock(await window.blockAt(0), 0)
    if (first?.kind !== BlockKind.STATE) throw damage()
    const start = decode(first.content, fields => ({
      length: fields.u53(),
      historyBytes: fields.u53(),
      stateBytes: fields.u53(),
    }))
    if (start === undefined || start.historyBytes + start.stateBytes > window.reader.size) throw damage()
    const { length, historyBytes, stateBytes } = start
    const history = new Uint8Array(historyBytes)
    let next = first.end
    for (let at = 0; at < historyBytes + stateBytes; ) {
      const block = decodeBlock(await window.blockAt(next), 0)
      const end = at < historyBytes ? historyBytes : historyBytes + stateBytes
      if (block?.kind !== BlockKind.DATA || block.content.length === 0 || at + block.content.length > end)
        throw damage()
      if (at < historyBytes) history.set(block.content, at)
      else yield block.content
      at += block.content.length
      next += block.end
    }
    if (next !== window.reader.size) throw damage()
    return { length, history, stateBytes }
  })
}

/** Verifies a state file. The result's `state` is empty if it is larger than `inlineBytes`. */
export async function readImage(
  files: StorageFiles,
  number: number,
  inlineBytes: number,
): Promise<StateStart & ReplicaImage> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  const start = await eachPart(readStateChunks(files, number), chunk => {
    bytes += chunk.length
    if (bytes <= inlineBytes) chunks.push(chunk.slice())
    else chunks.length = 0
  })
  return { ...start, state: bytesOf(viewOf(...chunks)) }
}
