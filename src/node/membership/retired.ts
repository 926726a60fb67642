// The addresses under which nodes were listed before they were moved or removed, and how a list carries them. In: the
// retired addresses of a list, and its changes. Out: those of the next list, and their encoding.
//
// Releases up to 0.4.0 reject a list with another field, in the map, in a datagram and in nodes.json. They keep and
// pass on any number in `removed`, so the retired addresses are stored there, three bytes in each number:
//
//   | 0xffffffff | 0xff, length u24 | 0xff, 3 bytes | 0xff, 3 bytes | ...
//
// The first number is the highest id, so an older release gives a new node the lowest unused id, not one of these.

import { type Decoded, encodeWith, listOf, recordOf, TEXT, tryDecodeWith, U32 } from '../../connection/codecs/codecs.js'

/** A node that moves at every restart must not push out the addresses of the others. */
export const RETIRED_PER_NODE_MAX = 8
/**
 * The encoded size of all addresses, about 100 numeric ones. The oldest are forgotten first. It takes fewer than the
 * 1024 numbers that an older release keeps.
 */
export const RETIRED_BYTES_MAX = 2048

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
  const kept = all.filter(each => !forgotten.includes(each))
  while (encodeWith(RETIRED, kept).length > RETIRED_BYTES_MAX) kept.shift()
  return kept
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
  for (let start = numbers.indexOf(MARKER); start >= 0; start = numbers.indexOf(MARKER, start + 1)) {
    const length = (numbers[start + 1] ?? 0) - TAG
    if (length <= 0) continue
    const end = start + 2 + Math.ceil(length / WORD_BYTES)
    const bytes = numbers.slice(start + 2, end).flatMap(word => [(word >>> 16) & 255, (word >>> 8) & 255, word & 255])
    const retired = bytes.length < length ? undefined : tryDecodeWith(RETIRED, Uint8Array.from(bytes.slice(0, length)))
    if (retired?.length) return { removed: numbers.toSpliced(start, end - start), retired }
  }
  return { removed: numbers, retired: [] }
}
