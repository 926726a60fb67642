// Operator histories in which a stored state has not been read yet. Each needs one rule of unread-directories.ts.

import type { OperatedNode } from '../../../src/sim/replicas/operator/cluster.js'
import type { Operator, Turns } from '../../../src/sim/replicas/operator/operator.js'
import {
  FOUNDING_TURNS,
  restoreOn,
  type StartKind,
  startAs,
  startServers,
  tryEveryProcess,
} from '../../../src/sim/replicas/operator/start-orders.js'

type Nodes = readonly [OperatedNode, ...OperatedNode[]]

function* boot(operator: Operator, ...kinds: readonly StartKind[]): Turns {
  const { cluster } = operator
  for (const node of cluster.nodes) cluster.cutPower(node)
  cluster.partition()
  for (const [i, node] of cluster.nodes.entries()) yield* startAs(operator, node, kinds[i]!)
  yield* tryEveryProcess(operator)
}

export function restoredNodeStartsAs(kind: StartKind, { areHostsNew = true, areReportsLate = false } = {}) {
  return function* (operator: Operator, nodes: Nodes): Turns {
    restoreOn(operator, nodes[0], areHostsNew)
    if (areReportsLate) for (const node of nodes) node.reportsDelayedUntil = operator.cluster.turns + FOUNDING_TURNS
    yield* boot(operator, kind, 'server', 'server')
    yield* startServers(operator)
  }
}

export function* wrongDirectories(operator: Operator): Turns {
  yield* boot(operator, 'wrong directory', 'wrong directory', 'wrong directory')
  yield* startServers(operator)
}

export function* soleWriterHasNoServer(operator: Operator, [one]: Nodes): Turns {
  const { cluster } = operator
  cluster.giveVote(one)
  cluster.partition([one])
  cluster.followNetwork()
  yield* operator.expectWrites([one])
  yield* boot(operator, 'client', 'server', 'server')
  yield* boot(operator, 'wrong directory', 'server', 'server')
  yield* startServers(operator)
}

export function* lateSoleVoter(operator: Operator, nodes: Nodes): Turns {
  const { cluster } = operator
  cluster.checker.excuse('merge')
  cluster.partition([nodes[0]])
  cluster.followNetwork()
  yield* operator.expectWrites(nodes)
  yield* boot(operator, 'server', 'daemon')
}

export function* staggeredStart(operator: Operator, nodes: Nodes): Turns {
  const { cluster, prng } = operator
  yield* operator.start(nodes)
  yield* operator.awaitReady(nodes)
  cluster.checker.excuse('locks')
  for (const node of nodes) cluster.kill(node)
  yield* operator.wait(10)
  for (const node of prng.shuffled(nodes)) {
    cluster.start(node)
    node.diskStalledUntil = cluster.turns + prng.int(25)
    yield* operator.wait(prng.int(30))
  }
  for (let i = 0; i < 6; i++) {
    cluster.stall(prng.pick(nodes), 18)
    yield* operator.wait(prng.int(12))
  }
  yield* operator.expect('each replica counts all voters', () =>
    nodes.every(({ process }) => process?.isReady && process.replica.status.missingVoters.length === 0),
  )
}
