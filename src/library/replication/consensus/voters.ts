// Arithmetic of voters: nodes, of which a majority decides.

/** How many of these nodes are more than half. */
export function majorityOf(voters: readonly number[]): number {
  return Math.floor(voters.length / 2) + 1
}

/** How many of these nodes are so many that every majority has one of them. */
export function blockingOf(voters: readonly number[]): number {
  return voters.length - majorityOf(voters) + 1
}

export function countVoters(voters: readonly number[], nodes: ReadonlySet<number>): number {
  let count = 0
  for (const voter of voters) if (nodes.has(voter)) count++
  return count
}

/** The lists differ by one node, so that a majority of one and a majority of the other share a node. */
export function isOneStep(from: readonly number[], to: readonly number[]): boolean {
  if (to.length === 0 || new Set(to).size !== to.length) return false
  const added = to.filter(node => !from.includes(node)).length
  const removed = from.filter(node => !to.includes(node)).length
  // rule: one-voter-at-a-time
  return added + removed === 1
}
