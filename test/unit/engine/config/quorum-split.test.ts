// The files in which both sides of a partition can be quorate. Each history runs on the real votequorum.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { quorumSplitCause } from '../../../../src/engine/config/quorum-split.js'
import { VoteCluster } from '../../../support/engine/votequorum-cluster.js'
import { type VotequorumConfig, votequorumMap } from '../../../support/engine/votequorum-map.js'

const PAIR = [1, 2]
const WINDOW_MS = 11_000

function cutPair(cluster: VoteCluster): void {
  cluster.startAll()
  cluster.rings([1], [2])
}

function startApart(cluster: VoteCluster): void {
  cluster.start(1, 2)
}

function shrink(cluster: VoteCluster): void {
  cluster.startAll()
  for (const sides of [
    [[1, 2, 3], [4], [5]],
    [[1, 2], [3]],
  ]) {
    cluster.rings(...sides)
    cluster.advance(WINDOW_MS)
  }
  cluster.rings([3, 4, 5])
}

function causeOf(config: VotequorumConfig): string | undefined {
  return quorumSplitCause({ list: 'nodelist', voters: 2, map: votequorumMap(1, config) })
}

function isSplit(config: VotequorumConfig, history: (cluster: VoteCluster) => void): boolean {
  const cluster = new VoteCluster(config)
  history(cluster)
  return [1, config.nodes.at(-1)!].every(node => cluster.service(node).state.quorate)
}

describe('both sides of a partition', () => {
  // biome-ignore format: a table
  const SPLITS: readonly (readonly [string, VotequorumConfig, (cluster: VoteCluster) => void])[] = [
    ['With two_node', { nodes: PAIR, quorum: { two_node: 1 } }, cutPair],
    ['With two_node', { nodes: PAIR, quorum: { two_node: 1, auto_tie_breaker: 1, auto_tie_breaker_node: 'first' } }, cutPair],
    ['With expected_votes: 1', { nodes: PAIR, quorum: { expected_votes: 1 } }, startApart],
    ['With expected_votes: 3', { nodes: PAIR, votes: { 1: 2, 2: 3 }, quorum: { expected_votes: 3 } }, startApart],
    ['With auto_tie_breaker, 3 votes and 3 expected', { nodes: PAIR, votes: { 2: 2 }, quorum: { auto_tie_breaker: 1, wait_for_all: 1 } }, cutPair],
    ['With last_man_standing', { nodes: [1, 2, 3, 4, 5], quorum: { last_man_standing: 1 } }, shrink],
  ]
  for (const [cause, config, history] of SPLITS) {
    it(`can be quorate with ${JSON.stringify(config)}`, () => {
      assert.deepEqual([isSplit(config, history), causeOf(config)], [true, cause])
    })
  }

  const SAFE: readonly VotequorumConfig[] = [
    { nodes: PAIR, quorum: {} },
    { nodes: PAIR, quorum: { auto_tie_breaker: 1 } },
    { nodes: PAIR, quorum: { auto_tie_breaker: 1, two_node: 1 } },
    { nodes: PAIR, quorum: { auto_tie_breaker: 1, last_man_standing: 1 } },
    { nodes: PAIR, quorum: { allow_downscale: 1 } },
    { nodes: PAIR, votes: { 2: 2 }, quorum: {} },
    { nodes: PAIR, votes: { 2: 2 }, quorum: { auto_tie_breaker: 1 } },
    { nodes: PAIR, votes: { 2: 3 }, quorum: { expected_votes: 3 } },
  ]
  for (const config of SAFE) {
    it(`are not quorate with ${JSON.stringify(config)}`, () => {
      assert.deepEqual(
        [isSplit(config, cutPair), isSplit(config, startApart), causeOf(config)],
        [false, false, undefined],
      )
    })
  }
})
