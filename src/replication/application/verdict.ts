// What the calls of `verify()` have found so far. In: the last verdict, and the groups of nodes with equal states. Out:
// the next verdict. ../outcome-comparison.ts passes it on with its reports, so it lasts while any replica runs.

import { countVoters, majorityOf } from '../consensus/voters.js'
import { sortedNodes } from './differences.js'
import { NO_VERDICT, type VerifyVerdict } from './notices.js'

/**
 * Returns `last` if nothing changes. `holders` are the nodes that have a replica now. A node that is neither among them
 * nor a voter is forgotten, because no later call could compare it.
 */
export function nextVerdict(
  last: VerifyVerdict,
  index: number,
  groups: readonly (readonly number[])[],
  voters: readonly number[],
  holders: readonly number[],
): VerifyVerdict {
  const isEqual = groups.length === 1
  if (isEqual && last.nodes.length === 0) return last
  // A replica that has just started may not have heard the last verdict yet.
  const serial = Math.max(last.serial + 1, index)
  const compared = groups.flat()
  const remains = (node: number): boolean => voters.includes(node) || holders.includes(node)
  // rule: verdict-needs-all-its-nodes
  const isResolved = isEqual && last.nodes.filter(remains).every(node => compared.includes(node))
  if (isResolved) return { ...NO_VERDICT, serial }

  // A node with two different replicas counts for neither group.
  const undivided = groups.map(group => group.filter(node => groups.filter(each => each.includes(node)).length === 1))
  const majority = undivided.find(group => countVoters(voters, new Set(group)) >= majorityOf(voters))
  const suspects = majority ? [...last.suspects, ...compared].filter(node => !majority.includes(node)) : last.suspects
  const found = isEqual ? last : { index, nodes: sortedNodes([...last.nodes, ...compared]) }
  const disputed = [...last.disputed, ...(isEqual ? [] : compared)].filter(node => !majority?.includes(node))
  return { ...found, serial, suspects: sortedNodes(suspects), disputed: sortedNodes(disputed) }
}
