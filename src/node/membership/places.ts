// Compares the place of a running node with the addresses and host names of a list. In: where a message comes from,
// the address under which its sender runs, and answers of the resolver. Out: whether that place is listed, or retired.
// A name is resolved only for the comparison, because its addresses may belong to other hosts later.

import { parseIp } from '../../engine/config/ip.js'
import type { LookupResult } from '../../runtime/executive/name-service.js'
import { NO_NODE } from './disks.js'
import type { MessageOfKind } from './messages.js'

type Hello = MessageOfKind<'hello'>
/** It is not a character of base64, which tells this entry of a greeting from the report of the disk. */
const STATED = '@'
/** The entry of `addresses` by which a sender says that it never has a disk. Older releases skip it. */
export const MEMORY_ONLY_ENTRY: Hello['addresses'][number] = { nodeId: NO_NODE, address: '!memory' }

export interface NodePlace {
  /** Numeric. */
  readonly source: string
  /** The address or host name in the node's own options. Releases up to 0.4.0 do not state it. */
  readonly stated: string | undefined
}

/** A recent answer for a host name; undefined while it is being looked up. */
export type Resolve = (name: string) => LookupResult | undefined

export type PlaceStanding =
  | { readonly kind: 'allowed' }
  /** The resolver has yet to answer. */
  | { readonly kind: 'unknown' }
  | { readonly kind: 'retired'; readonly address: string }

/** Undefined while the resolver has no answer, or has failed. */
export function isAt({ source, stated }: NodePlace, address: string, resolve: Resolve): boolean | undefined {
  if (address === source || address === stated) return true
  if (parseIp(address) !== undefined) return false
  const answer = resolve(address)
  return answer === undefined || answer.failure !== undefined ? undefined : answer.found.includes(source)
}

/** A place may be both listed and retired, as when a node is now listed by its name. It is then allowed. */
export function placeStanding(
  place: NodePlace,
  listed: string,
  retired: readonly string[],
  resolve: Resolve,
): PlaceStanding {
  if (retired.length === 0) return { kind: 'allowed' }
  const isListed = isAt(place, listed, resolve)
  // rule: listed-place-is-allowed
  if (isListed === true) return { kind: 'allowed' }
  const address = retired.findLast(each => isAt(place, each, resolve))
  if (address !== undefined) return isListed === false ? { kind: 'retired', address } : { kind: 'unknown' }
  // A retired name that can no longer be looked up must not keep every new host out.
  const isPending = retired.some(each => parseIp(each) === undefined && resolve(each) === undefined)
  return { kind: isPending ? 'unknown' : 'allowed' }
}

/** The entry of `addresses` that states the sender's address. It follows the report, and older releases skip it. */
export function statedEntry(address: string): Hello['addresses'][number] {
  return { nodeId: NO_NODE, address: `${STATED}${address}` }
}

export function isFromMemoryOnlyNode({ addresses }: Hello): boolean {
  return addresses.some(({ nodeId, address }) => nodeId === NO_NODE && address === MEMORY_ONLY_ENTRY.address)
}

export function statedIn({ addresses }: Hello): string | undefined {
  return addresses.find(({ nodeId, address }) => nodeId === NO_NODE && address.startsWith(STATED))?.address.slice(1)
}
