// Quorum arithmetic for voters, the nodes of which a majority must agree.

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

/** True if the lists differ by exactly one node, so that their majorities always overlap. */
export function isOneStep(from: readonly number[], to: readonly number[]): boolean {
  if (to.length === 0 || new Set(to).size !== to.length) return false
  const added = to.filter(node => !from.includes(node)).length
  const removed = from.filter(node => !to.includes(node)).length
  // rule: one-voter-at-a-time
  return added + removed === 1
}
