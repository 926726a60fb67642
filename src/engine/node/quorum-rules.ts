// Lets the membership protocol query quorum, independent of the provider. In: the state of the quorum services. Out:
// predictions for sets of nodes. It has no side effects.

import type { QuorumService } from '../services/quorum/service.js'
import type { VotequorumService } from '../services/votequorum/service.js'
import type { QuorumRules } from '../totem/types.js'

/**
 * Returns the quorum rules for the membership protocol, or undefined without a quorum provider, when every ring is
 * quorate.
 */
export function quorumRulesOf(
  quorum: QuorumService,
  votequorum: VotequorumService | undefined,
): QuorumRules | undefined {
  if (quorum.provider === 'none') return undefined
  const isQuorate = (): boolean => quorum.quorate
  if (votequorum !== undefined) {
    return {
      isQuorate,
      votesOf: nodeId => votequorum.votesOf(nodeId),
      expectedVotes: () => votequorum.state.highestExpected,
      wouldHaveQuorum: nodeIds => votequorum.state.wouldHaveQuorum(nodeIds, nodeId => votequorum.votesOf(nodeId)),
      tieBreaker: () => votequorum.state.tieBreakerNode,
    }
  }
  // Dynamic voting: a majority of the last primary component stays primary.
  return {
    isQuorate,
    votesOf: () => 1,
    wouldHaveQuorum: nodeIds => 2 * quorum.members.filter(id => nodeIds.includes(id)).length > quorum.members.length,
    tieBreaker: () => undefined,
  }
}
