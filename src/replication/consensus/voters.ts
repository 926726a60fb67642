// Quorum arithmetic for voters, the nodes of which a majority must agree. A list names a node once for each vote.

import { BASE_LEVEL, hasRule } from './feature-rules.js'

/** The size of a majority of the voters. */
export function majorityOf(voters: readonly number[]): number {
  return Math.floor(voters.length / 2) + 1
}

/** The smallest number of voters that intersects every majority. */
export function blockingOf(voters: readonly number[]): number {
  return voters.length - majorityOf(voters) + 1
}

export function countVoters(voters: readonly number[], nodes: ReadonlySet<number>): number {
  let count = 0
  for (const voter of voters) if (nodes.has(voter)) count++
  return count
}

/** The voters for a primary component. With an even number of members, the lowest has a second vote to break ties. */
export function votesOf(members: readonly number[]): readonly number[] {
  // rule: tie-breaker-votes-twice
  return members.length % 2 === 0 ? [...members.slice(0, 1), ...members] : members
}

/** True if the lists differ by exactly one vote, so that their majorities always overlap. */
export function isOneStep(from: readonly number[], to: readonly number[], level = BASE_LEVEL): boolean {
  if (to.length === 0 || (new Set(to).size !== to.length && !hasRule(level, 'primaryComponent'))) return false
  const votes = (list: readonly number[], node: number): number => list.filter(each => each === node).length
  const changes = [...new Set([...from, ...to])].reduce(
    (sum, node) => sum + Math.abs(votes(from, node) - votes(to, node)),
    0,
  )
  // rule: one-voter-at-a-time
  return changes === 1
}
