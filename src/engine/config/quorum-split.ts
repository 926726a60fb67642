// Decides whether both sides of a partition can be quorate (docs/how-to/two-nodes.md). In: the file's node list and
// quorum section. Out: the setting that allows it. It mirrors the rules of ../services/votequorum/, but must also run
// in clients, which have only the configuration map.

import type { SharedStateSetup } from './shared-state.js'

/** The wire in use, which the file alone does not determine (wire-choice.ts). It is absent on wire 3. */
export const WIRE_KEY = 'runtime.totem.wire'

/** Votequorum turns the tie-breaker off for any other value of `auto_tie_breaker_node`. */
const TIE_BREAKER_NODE = /^\s*(lowest|highest|0*[1-9]\d*(\s+0*[1-9]\d*)*)\s*$/
/** The expected votes on a ring of 1.4, if the file has none. */
const OLD_EXPECTED_VOTES = 1024

/** The settings that give a minority quorum, each with its name for messages. The three decisions below read them. */
function minoritySettings({
  map,
}: SharedStateSetup): Record<'provider' | 'twoNode' | 'oneVote' | 'testDevice', string | undefined> {
  const value = (key: string): unknown => map.get(`quorum.${key}`)?.value
  const provider = value('provider') ?? ''
  // With YKD, half of the last quorate ring is enough.
  const otherProvider = provider === '' ? 'Without a quorum provider' : 'With YKD'
  return {
    provider: provider === 'corosync_votequorum' ? undefined : otherProvider,
    twoNode: Number(value('two_node') ?? 0) !== 0 ? 'With two_node' : undefined,
    oneVote: value('expected_votes') === 1 ? 'With expected_votes: 1' : undefined,
    testDevice: value('device.net.algorithm') === 'test' ? 'With the device algorithm "test"' : undefined,
  }
}

/**
 * The setting with which services that follow the quorum expect a split: they prepare for a merge, and the availability
 * manager asks for fencing. All nodes must agree on it, so it ignores the votes and the wire.
 */
export function splitCause(setup: SharedStateSetup): string | undefined {
  const { provider, twoNode, oneVote, testDevice } = minoritySettings(setup)
  return provider ?? twoNode ?? oneVote ?? testDevice
}

/** Whether a minority of the nodes can be quorate, even if a device keeps the others from it. */
export function letsMinorityContinue(setup: SharedStateSetup): boolean {
  const device = (key: string): unknown => setup.map.get(`quorum.device.${key}`)?.value
  return splitCause(setup) !== undefined || device('net.algorithm') === 'lms' || Number(device('votes')) > 1
}

/** The setting that lets both sides of a partition be quorate, if there is one. A primary component does not count. */
export function quorumSplitCause(setup: SharedStateSetup): string | undefined {
  const text = (key: string): string => String(setup.map.get(`quorum.${key}`)?.value ?? '')
  const isOn = (key: string): boolean => Number(text(key)) !== 0
  const { provider, twoNode, testDevice } = minoritySettings(setup)
  if (provider !== undefined) return provider
  // Votequorum of 1.4 has no device, tie-breaker or last_man_standing.
  const isOld = setup.map.get(WIRE_KEY)?.value === '1.4'
  const asksForTieBreaker =
    !isOld && isOn('auto_tie_breaker') && TIE_BREAKER_NODE.test(text('auto_tie_breaker_node') || 'lowest')
  if (twoNode !== undefined && !asksForTieBreaker) return twoNode
  if (!isOld && text('device.model') !== '') return testDevice

  const listed = setup.list === 'nodelist' && !isOld ? listedVotes(setup) : undefined
  // Such a file has only this node's votes. It is usually the same on all nodes.
  const own = Number(text('votes') || 1)
  const votes = listed ?? new Array<number>(setup.list === 'none' ? 2 : setup.voters).fill(own)
  const sum = votes.reduce((all, each) => all + each, 0)
  const expected = Number(text('expected_votes')) || (listed === undefined ? OLD_EXPECTED_VOTES : sum)
  const total = setup.list === 'none' ? Math.max(sum, expected) : sum
  // A node that starts in a partition expects no more votes than its file says.
  const quorum = Math.floor(expected / 2) + 1
  const allowsTwoSides = (smaller: number): boolean =>
    total >= quorum + smaller && total - Math.max(...votes) >= smaller
  if (allowsTwoSides(quorum)) return `With expected_votes: ${expected}`

  const waitsForAll = isOn(text('wait_for_all') === '' ? 'two_node' : 'wait_for_all')
  const hasTieBreaker = asksForTieBreaker && (listed === undefined || sum % 2 === 0 || waitsForAll)
  // With votes of 2 and 1, the first node has a majority, and the second has "half" of 3.
  if (hasTieBreaker && allowsTwoSides(Math.floor(expected / 2)))
    return `With auto_tie_breaker, ${total} votes and ${expected} expected`
  // The quorum shrinks to nodes 1 and 2, or to node 1 with a tie-breaker. The nodes that have left then meet.
  const shrinks = !isOld && isOn('last_man_standing') && total >= (hasTieBreaker ? 3 : 4)
  return shrinks && (setup.list === 'none' || votes.length > 2) ? 'With last_man_standing' : undefined
}

function listedVotes({ map }: SharedStateSetup): readonly number[] {
  const votes: number[] = []
  const field = (name: string): unknown => map.get(`nodelist.node.${votes.length}.${name}`)?.value
  while ((field('nodeid') ?? field('ring0_addr') ?? field('name')) !== undefined)
    votes.push(Number(field('quorum_votes') ?? 1))
  return votes
}
