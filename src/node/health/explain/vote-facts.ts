// Collects the facts that explain this partition's votes. In: the votequorum service's response, plus the configuration
// map for the tie-breaker nodes, the wait_for_all status, and a quorum device that is configured but not running.

import type { ConfigurationMap } from '../../../connection/core/cmap.js'
import type { VoteInfo } from '../../../connection/core/votequorum.js'
import type { NodeWithoutDevice, VoteFacts } from '../../../runtime/observe/explain-quorum.js'

type ReadableMap = Pick<ConfigurationMap, 'get'>

const RUNTIME = 'runtime.votequorum.'
/** Values of atb_type. */
const TieBreaker = { LOWEST: 1, HIGHEST: 2, LIST: 3 } as const

/** `members`: the votequorum service's response for each member. */
export async function voteFacts(
  info: VoteInfo,
  map: ReadableMap,
  members: readonly VoteInfo[] = [],
): Promise<VoteFacts> {
  const { twoNode, waitForAll, lastManStanding, autoTieBreaker, allowDownscale } = info
  const { name, registered, alive, castsVote, votes } = info.device
  const configured =
    registered || members.some(({ device }) => device.registered) || (await text(map, 'quorum.device.model')) !== ''
  const usable = (await number(map, `${RUNTIME}qdevice_can_operate`)) !== 0
  return {
    expected: info.expectedVotes,
    total: info.totalVotes,
    needed: info.quorum,
    features: { twoNode, waitForAll, lastManStanding, autoTieBreaker, allowDownscale },
    waiting: waitForAll && (await number(map, `${RUNTIME}wait_for_all_status`)) === 1,
    deciding: autoTieBreaker ? await decidingNodes(map) : [],
    ...(configured ? { device: { name, usable, registered, alive, castsVote, votes } } : {}),
    ...(configured && usable && members.length > 0 ? { withoutDevice: members.flatMap(deviceFault) } : {}),
  }
}

function deviceFault({ nodeId, device: { registered, alive, castsVote } }: VoteInfo): NodeWithoutDevice[] {
  if (castsVote) return []
  return [{ nodeId, fault: !registered ? 'unregistered' : alive ? 'not_voting' : 'silent' }]
}

async function decidingNodes(map: ReadableMap): Promise<number[]> {
  const type = await number(map, `${RUNTIME}atb_type`)
  if (type === TieBreaker.LIST) {
    const list = await text(map, 'quorum.auto_tie_breaker_node')
    return list.trim().split(/\s+/).map(Number)
  }
  const end = type === TieBreaker.HIGHEST ? 'highest_node_id' : 'lowest_node_id'
  const nodeId = await number(map, RUNTIME + end)
  return nodeId === undefined || nodeId === 0 ? [] : [nodeId]
}

async function text(map: ReadableMap, key: string): Promise<string> {
  const value = await map.get(key)
  return value?.type === 'str' ? value.value : ''
}

async function number(map: ReadableMap, key: string): Promise<number | undefined> {
  const value = await map.get(key)
  return value?.type === 'u32' || value?.type === 'u8' ? value.value : undefined
}
