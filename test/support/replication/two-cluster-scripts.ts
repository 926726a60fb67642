// Operator scripts in which two clusters start independently, and then meet on one ring.

import { CommitViolation } from '../../../src/sim/replicas/checker.js'
import type { OperatedNode } from '../../../src/sim/replicas/operator/cluster.js'
import type { Operator, Turns } from '../../../src/sim/replicas/operator/operator.js'
import { TURNS_PER_SECOND } from '../../../src/sim/replicas/operator/process.js'
import { writeMissingIn } from '../../../src/sim/replicas/operator/state-tree.js'

type Side = readonly OperatedNode[]

/** Starts one cluster on each side of a partition. */
function separate({ cluster }: Operator, ...sides: readonly Side[]): void {
  cluster.checker.excuse('merge')
  cluster.partition(...sides)
  for (const side of sides) {
    const ids = side.map(({ id }) => id)
    for (const node of side) node.lists = { nodes: ids, voters: ids }
  }
}

function* use(operator: Operator, side: Side): Turns {
  yield* operator.start(side)
  yield* operator.expect('the state is durable', () => side.every(({ process }) => process?.isDurable))
  yield* operator.expectWrites(side)
}

/** Gives a node's cluster the later term. */
function* raiseTerm(operator: Operator, node: OperatedNode): Turns {
  node.host.ringSeq += 1000
  operator.cluster.renewRing(node)
  yield* operator.expectWrites([node])
}

function* expectState(operator: Operator, side: Side, state: NonNullable<OperatedNode['process']>['state']): Turns {
  yield* operator.expectWrites(side)
  const lost = writeMissingIn(side[0]!.process!.state, state)
  if (lost !== undefined) throw new CommitViolation(`node ${side[0]!.id} has lost '${lost.event}'`)
}

/** The losers must stop, and still have their data when they run apart again. Then they get new disks. */
function* meet(operator: Operator, winners: Side, losers: Side, absent: Side = []): Turns {
  const { cluster } = operator
  const [winning, losing] = [winners[0]!.process!.state, losers[0]!.process!.state]
  for (const node of losers) node.isUnwelcome = true
  cluster.partition()
  yield* operator.expect('the other cluster stops', () => losers.every(({ isStopped }) => isStopped))
  yield* expectState(operator, winners, winning)

  const others = [...losers, ...absent]
  for (const node of others) node.isUnwelcome = false
  cluster.partition(others)
  cluster.followNetwork()
  yield* operator.start(others)
  yield* expectState(operator, others, losing)
  yield* operator.stop(others)
  for (const node of others) cluster.replaceDisk(node)
  unite(operator, winners)
  cluster.partition()
  cluster.followNetwork()
}

function unite({ cluster }: Operator, winners: Side): void {
  cluster.lists = { nodes: cluster.plan.nodes, voters: winners.map(({ id }) => id) }
  for (const node of cluster.nodes) node.lists = undefined
}

/** Node 1 is a cluster of its own. The replicas of the other nodes stall for up to `stallTurns` when they meet it. */
export function* strayNode(operator: Operator, stallTurns: number): Turns {
  const [stray, ...working] = operator.cluster.nodes as [OperatedNode, ...Side]
  separate(operator, [stray], working)
  yield* use(operator, working)
  yield* use(operator, [stray])
  yield* raiseTerm(operator, stray)
  for (const node of working) operator.cluster.stall(node, stallTurns)
  yield* meet(operator, working, [stray])
}

/** The replicas of a cluster start together, after their daemons have formed a ring with a stray node. */
export function* lateCluster(operator: Operator): Turns {
  const { cluster } = operator
  const [stray, ...late] = cluster.nodes as [OperatedNode, ...Side]
  separate(operator, [stray], late)
  yield* use(operator, late)
  yield* use(operator, [stray])
  const { state } = late[0]!.process!
  yield* operator.stop(late, true)
  cluster.partition()
  cluster.followNetwork()
  yield* operator.expectWrites([stray])
  stray.isUnwelcome = true
  yield* operator.start(late)
  yield* operator.expect('the stray node stops', () => stray.isStopped)
  yield* expectState(operator, late, state)
  cluster.replaceDisk(stray)
  unite(operator, late)
}

/** Two of four nodes have more directories than a cluster of one node, but no majority. */
export function* strayMinority(operator: Operator): Turns {
  const { nodes } = operator.cluster
  const [large, small] = [nodes.slice(0, 4), nodes.slice(4)]
  separate(operator, large, small)
  yield* use(operator, large)
  yield* use(operator, small)
  yield* operator.stop(large.slice(2))
  yield* meet(operator, small, large.slice(0, 2), large.slice(2))
}

export function* unusedNode(operator: Operator): Turns {
  const [unused, used] = operator.cluster.nodes as [OperatedNode, OperatedNode]
  separate(operator, [unused], [used])
  yield* operator.start([unused])
  yield* operator.awaitReady([unused])
  yield* use(operator, [used])
  const { state } = used.process!
  operator.cluster.partition()
  yield* operator.expect('the unused state is replaced', () => unused.process!.replaced.length > 0)
  unite(operator, [used])
  yield* expectState(operator, [unused, used], state)
}

/** Node 1 has no directory, and a forced recovery has given its state a later era. */
export function* strayNodeInMemory(operator: Operator): Turns {
  const [stray, absent, ...working] = operator.cluster.nodes as [OperatedNode, OperatedNode, ...Side]
  separate(operator, [stray, absent], working)
  yield* use(operator, working)
  yield* operator.start([stray])
  yield* operator.wait(TURNS_PER_SECOND)
  stray.process!.replica.forceRecovery()
  yield* operator.expectWrites([stray])
  const { state } = working[0]!.process!
  unite(operator, working)
  operator.cluster.partition()
  operator.cluster.followNetwork()
  yield* expectState(operator, [stray, ...working], state)
}
