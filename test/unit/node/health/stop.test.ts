// The prediction of `corosync-explain health --without`, compared with what votequorum then decides.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { VoteInfo } from '../../../../src/connection/core/votequorum.js'
import { whyNoQuorum } from '../../../../src/node/health/check/stop-quorum.js'
import { voteFacts } from '../../../../src/node/health/explain/quorum.js'
import { VoteCluster } from '../../../support/engine/votequorum-cluster.js'
import type { VotequorumConfig } from '../../../support/engine/votequorum-map.js'

const OPTIONS: readonly NonNullable<VotequorumConfig['quorum']>[] = [
  {},
  { two_node: 1 },
  { wait_for_all: 1 },
  { last_man_standing: 1 },
  { auto_tie_breaker: 1 },
  { auto_tie_breaker: 1, auto_tie_breaker_node: 'highest' },
  { auto_tie_breaker: 1, auto_tie_breaker_node: '2 1' },
]

async function predictsQuorum(cluster: VoteCluster, members: readonly number[], stopping: number): Promise<boolean> {
  const { state } = cluster.service(stopping)
  const infoOf = (nodeId: number) =>
    ({
      nodeId,
      votes: state.votesOf(nodeId),
      expectedVotes: state.us.expected,
      totalVotes: state.totalVotes(false),
      quorum: state.quorum,
      twoNode: state.twoNode,
      autoTieBreaker: state.tieBreaker.kind !== 'none',
      device: {},
    }) as VoteInfo
  const { map } = cluster.node(stopping)
  const votes = await voteFacts(infoOf(stopping), { get: async key => map.get(key) })
  const memberVotes = new Map(members.map(nodeId => [nodeId, infoOf(nodeId)]))
  const facts = { provider: 'corosync_votequorum', quorate: state.quorate, members, memberVotes, votes }
  const others = members.filter(nodeId => nodeId !== stopping)
  return whyNoQuorum({ known: [] }, facts, others) === undefined
}

describe('the prediction of quorum without one node', () => {
  for (const quorum of OPTIONS) {
    it(`agrees with votequorum while nodes stop one by one, with ${JSON.stringify(quorum)}`, async () => {
      for (const nodes of [
        [1, 2],
        [1, 2, 3],
        [1, 2, 3, 4],
      ]) {
        const orders = nodes.map((_, i) => [...nodes.slice(i), ...nodes.slice(0, i)])
        for (const order of [...orders, ...orders.map(one => one.toReversed())]) {
          for (const votes of [{}, { 2: 3 }]) {
            const cluster = new VoteCluster({ nodes, votes, quorum })
            cluster.startAll()
            let members = nodes
            for (const stopping of order.slice(0, -1)) {
              const predicted = await predictsQuorum(cluster, members, stopping)
              members = members.filter(nodeId => nodeId !== stopping)
              cluster.stop(stopping)
              cluster.rings(members)
              const isKept = members.every(nodeId => cluster.service(nodeId).state.quorate)
              assert.equal(predicted, isKept, `node ${stopping} of the order ${order}, votes ${JSON.stringify(votes)}`)
            }
          }
        }
      }
    })
  }
})
