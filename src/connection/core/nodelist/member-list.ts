// Finds the node ids for the member list of an old-format configuration file. The list has only addresses, and each
// node may set an id in its own file, so an id is certain only after that node has been in the ring. In: the
// configuration map. Out: the ids.

import { MEMBER_LIST } from '../../../engine/config/shared-state.js'
import type { ClusterHandle } from '../handle.js'
import { U32_MAX } from '../validation/arguments.js'
import { readKeyGroups } from './node-keys.js'

/** The prefix of the cmap keys that describe every node that has been in a ring with this one since it started. */
export const SEEN_NODES = 'runtime.members.'

export interface MemberIds {
  /** The node ids in ascending order; empty if the file has no member list. */
  readonly ids: readonly number[]
  /** Some ids are guesses: generated from the address, or placeholders just below 2^32. */
  readonly isPartial: boolean
}

export async function readMemberIds(cluster: ClusterHandle): Promise<MemberIds> {
  const listed = [...(await readKeyGroups(cluster.cmap, MEMBER_LIST)).values()]
  const seen = listed.length === 0 ? [] : [...(await readKeyGroups(cluster.cmap, SEEN_NODES))]
  let isPartial = false
  const ids = listed.map((member, position) => {
    const expected = member.get('nodeid') as number | undefined
    if (expected === cluster.nodeId) return expected
    const all = seen.filter(([, keys]) => String(keys.get('ip')).startsWith(`r(0) ip(${member.get('addr')})`))
    // An address can have several ids if the configuration file of its node was changed.
    const [match, rival] = all.length > 1 ? all.filter(([, keys]) => keys.get('status') === 'joined') : all
    if (match !== undefined && rival === undefined) return Number(match[0])
    isPartial = true
    return expected ?? U32_MAX - position
  })
  return { ids: ids.sort((a, b) => a - b), isPartial }
}
