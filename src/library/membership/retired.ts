// The addresses under which nodes were listed before they were moved or removed, and how a list carries them. In: the
// retired addresses of a list, and its changes. Out: those of the next list, and their encoding.
//
// Releases up to 0.4.0 reject a list with another field, in the map, in a datagram and in nodes.json. They keep and
// pass on any number in `removed`, so the retired addresses are stored there, three bytes in each number:
//
//   | 0xffffffff | 0xff, length u24 | 0xff, 3 bytes | 0xff, 3 bytes | ...

import { type Decoded, encodeWith, listOf, recordOf, TEXT, tryDecodeWith, U32 } from '../codecs/codecs.js'

/** A node that moves at every restart must not push out the addresses of the others. */
export const RETIRED_PER_NODE_MAX = 8
/** This keeps a list within a few datagrams. The oldest addresses are forgotten first. */
export const RETIRED_MAX = 64

const RETIRED_ADDRESS = recordOf({ nodeId: U32, address: TEXT })
const RETIRED = listOf(RETIRED_ADDRESS)
export type RetiredAddress = Decoded<typeof RETIRED_ADDRESS>

const MARKER = 0xffff_ffff
const TAG = 0xff00_0000
const WORD_BYTES = 3

export interface FormerNodes {
  /** The ids of removed nodes, oldest first. */
  readonly removed: readonly number[]
  /** Oldest first. An address is the text of a list, never what a name has resolved to. */
  readonly retired: readonly RetiredAddress[]
}

export function withoutAddress(
  retired: readonly RetiredAddress[],
  { nodeId, address }: RetiredAddress,
): readonly RetiredAddress[] {
  return retired.filter(each => each.nodeId !== nodeId || each.address !== address)
}

export function withAddress(
  retired: readonly RetiredAddress[],
  { nodeId, address }: RetiredAddress,
): readonly RetiredAddress[] {
  const all = [...withoutAddress(retired, { nodeId, address }), { nodeId, address }]
  const forgotten = all.filter(each => each.nodeId === nodeId).slice(0, -RETIRED_PER_NODE_MAX)
  return all.filter(each => !forgotten.includes(each)).slice(-RETIRED_MAX)
}

export function packFormerNodes({ removed, retired }: FormerNodes): readonly number[] {
  if (retired.length === 0) return removed
  const bytes = encodeWith(RETIRED, retired)
  const count = Math.ceil(bytes.length / WORD_BYTES)
  const padded = Buffer.concat([bytes], count * WORD_BYTES)
  const words = Array.from({ length: count }, (_, i) => TAG + padded.readUIntBE(i * WORD_BYTES, WORD_BYTES))
  // An older release forgets the first numbers first.
  return [...removed, MARKER, TAG + bytes.length, ...words]
}

/** Numbers that are not a complete encoding are removed ids. */
export function unpackFormerNodes(numbers: readonly number[]): FormerNodes {
  const start = numbers.findIndex((number, i) => number === MARKER && numbers[i + 1]! > TAG && numbers[i + 1]! < MARKER)
  const length = start < 0 ? 0 : numbers[start + 1]! - TAG
  const end = start + 2 + Math.ceil(length / WORD_BYTES)
  const bytes = numbers.slice(start + 2, end).flatMap(word => [(word >>> 16) & 255, (word >>> 8) & 255, word & 255])
  const retired = start < 0 ? undefined : tryDecodeWith(RETIRED, Uint8Array.from(bytes.slice(0, length)))
  if (retired === undefined) return { removed: numbers, retired: [] }
  return { removed: numbers.toSpliced(start, end - start), retired }
}
