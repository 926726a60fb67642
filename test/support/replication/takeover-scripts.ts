// Operator scripts in which a takeover misses a member, or reaches only the disk of a non-voter.

import { decodeViewMessage, ViewMessage } from '../../../src/replication/consensus/confirmed/messages.js'
import { CommitViolation } from '../../../src/sim/replicas/checker.js'
import type { OperatedNode } from '../../../src/sim/replicas/operator/cluster.js'
import { setDiskFault } from '../../../src/sim/replicas/operator/disk-faults.js'
import type { Operator, Turns } from '../../../src/sim/replicas/operator/operator.js'
import { TURNS_PER_SECOND } from '../../../src/sim/replicas/operator/process.js'

type Nodes = readonly [OperatedNode, OperatedNode, OperatedNode]

/** Node 2 reports its sick disk, and is then busy for longer than the election waits. It must need no snapshot. */
export function* lateSickReplica(operator: Operator, [one, two]: Nodes): Turns {
  const { cluster } = operator
  const sick = two.process!
  setDiskFault(operator, two, 'full')
  yield* operator.expect('node 1 knows of the disk', () => one.process!.replica.status.missingVoters.includes(two.id))
  sick.stalledUntil = cluster.turns + TURNS_PER_SECOND / 2
  yield* operator.expect('node 2 follows the takeover', () => {
    if (sick.replica.state !== 'active' || sick.replaced.length > 0) throw new CommitViolation('node 2 is interrupted')
    return sick.replica.voters.length === 1
  })
  yield* operator.expectWrites([one, two])
  setDiskFault(operator, two, undefined)
}

/**
 * Voter 1 takes over beside non-voter 3, and crashes before it has stored that. The voters continue without 3, which
 * then returns. A write is in flight on node 1 `before` or `during` the takeover, or on the `partitioned` node 2.
 */
export function forgottenTakeover(
  write: 'before' | 'during' | 'partitioned',
): (operator: Operator, nodes: Nodes) => Turns {
  return function* (operator, [one, two, three]) {
    const { cluster } = operator
    cluster.giveVote(one)
    one.diskStalledUntil = Number.POSITIVE_INFINITY
    if (write === 'before') {
      setDiskFault(operator, two, 'hung')
      cluster.write(one)
      yield* operator.wait(TURNS_PER_SECOND / 5)
      cluster.cutPower(two)
      setDiskFault(operator, two, undefined)
    } else if (write === 'partitioned') {
      cluster.formRings([[one.host, three.host]])
      cluster.write(two)
      yield* operator.wait(TURNS_PER_SECOND / 5)
    }
    cluster.partition([two])
    yield* operator.expect('node 1 takes over', () => three.process!.replica.voters.length === 1)
    if (write === 'during') cluster.write(one)
    yield* operator.wait(TURNS_PER_SECOND / 2)
    setDiskFault(operator, one, 'failing')
    one.diskStalledUntil = 0
    yield
    cluster.cutPower(one)
    cluster.cutPower(three)
    setDiskFault(operator, one, undefined)
    cluster.partition()
    yield* operator.start([one, two])
    yield* operator.awaitReady([one, two])
    if (write !== 'partitioned') yield* operator.expectWrites([one, two])
    yield* operator.wait(TURNS_PER_SECOND / 5)
  }
}

/** Node 1 takes over, restarts in the same ring and writes, while non-voter 3 is busy and still in the old term. */
export function* restartBesideOldTerm(operator: Operator, [one, two, three]: Nodes): Turns {
  const { cluster } = operator
  cluster.kill(two)
  yield* operator.expectWrites([one, three])
  cluster.kill(one)
  cluster.start(one)
  yield* operator.expect('node 3 admits node 1', () => one.process?.replica.members.length === 2)
  three.process!.stalledUntil = Number.POSITIVE_INFINITY
  yield* operator.tryWrites([one], TURNS_PER_SECOND / 2)
  three.process!.stalledUntil = 0
  yield* operator.expectWrites([one, three])
}

/** Both sides take over, and only node 1 writes. At the merge, it is busy for longer than the election waits. */
export function* busyWriterAtMerge(operator: Operator, [one, two]: Nodes): Turns {
  const { cluster } = operator
  cluster.partition([two])
  cluster.followNetwork()
  yield* operator.expectWrites([one])
  yield* operator.wait(TURNS_PER_SECOND)
  cluster.partition()
  cluster.followNetwork()
  const { messages } = one.host.ring!
  yield* operator.expect('node 1 has sent the view', () =>
    messages.some(each => each.kind === 'message' && decodeViewMessage(each.bytes)?.type === ViewMessage.VIEW),
  )
  one.process!.stalledUntil = cluster.turns + TURNS_PER_SECOND / 2
  yield* operator.expect('both vote', () => cluster.processes.every(({ replica }) => replica.voters.length === 2))
}
