// The file beside an application's image that records which of its commands threw on this replica. In: that record,
// or a directory. Out: the other. A replica works without the file, but cannot vote on those commands then.

import { crc32 } from 'node:zlib'
import { FieldReader } from '../../connection/codecs/fields.js'
import type { ImageSource } from '../consensus/journal.js'
import { BlockKind, decodeBlock, encodeBlock } from './blocks.js'
import { outcomesFile } from './file-names.js'
import { type StorageFiles, writeFile } from './files.js'

/** Ignores errors, because a full disk needs the image to free the space of the log. */
export async function writeOutcomes(files: StorageFiles, number: number, image: ImageSource): Promise<void> {
  const { history, state } = image
  const outcomes = 'read' in state ? state.outcomes : undefined
  if (outcomes === undefined) return
  const block = encodeBlock(BlockKind.OUTCOMES, fields => {
    fields.u32(crc32(history))
    fields.raw(outcomes)
  })
  await writeFile(files, outcomesFile(number), [block]).catch(() => {})
}

/** Undefined if the file is damaged, or belongs to an earlier image with the same number. */
export async function readOutcomes(
  files: StorageFiles,
  number: number,
  history: Uint8Array,
): Promise<Uint8Array | undefined> {
  const block = await files.read(outcomesFile(number)).then(
    bytes => decodeBlock(bytes, 0),
    () => undefined,
  )
  if (block?.kind !== BlockKind.OUTCOMES) return undefined
  const fields = new FieldReader(block.content)
  return fields.u32() === crc32(history) ? fields.rest() : undefined
}
