// Operator scripts in which one node gets a message only while its ring ends, although others had a safe delivery.

import { GroupMessage } from '../../../src/replication/consensus/messages.js'
import { CommitViolation } from '../../../src/sim/replicas/checker.js'
import type { OperatedNode } from '../../../src/sim/replicas/operator/cluster.js'
import { setDiskFault } from '../../../src/sim/replicas/operator/disk-faults.js'
import type { Operator, Turns } from '../../../src/sim/replicas/operator/operator.js'
import { TURNS_PER_SECOND } from '../../../src/sim/replicas/operator/process.js'

type Nodes = readonly [OperatedNode, OperatedNode, OperatedNode]

/** Waits until the next message of this type is ordered on the node's ring. Returns its position. */
function* awaitMessage(operator: Operator, { host }: OperatedNode, type: number): Turns<number> {
  const earlier = new Set(host.ring?.messages)
  const position = (): number =>
    host.ring?.messages.findIndex(each => !earlier.has(each) && each.kind === 'message' && each.bytes[3] === type) ?? -1
  yield* operator.expect('the message is sent', () => position() >= 0)
  return position()
}

/** The node receives the next message of this type, but does not deliver it. The caller then ends the ring. */
function* holdBack(operator: Operator, node: OperatedNode, type: number): Turns {
  const position = yield* awaitMessage(operator, node, type)
  for (let i = 0; i <= position; i++) node.host.receive(i)
  node.isPaused = true
  yield* operator.wait(TURNS_PER_SECOND / 5)
  node.isPaused = false
}

/** Non-voter 3 follows the takeover of voter 1 before the ring ends, but has no quorum decision to commit it. */
export function* takeoverLateOnVoter(operator: Operator, [one, two, three]: Nodes): Turns {
  operator.cluster.kill(two)
  operator.cluster.followNetwork()
  three.process!.decisions.length = 0
  yield* holdBack(operator, one, GroupMessage.OPEN)
  operator.cluster.renewRing(one)
  yield* operator.expectWrites([one])
}

/** Voter 1 takes over and closes, because it counts non-voter 3 as a holder. */
export function* takeoverLateOnNonVoter(operator: Operator, [one, two, three]: Nodes): Turns {
  const { cluster } = operator
  cluster.kill(two)
  yield* holdBack(operator, three, GroupMessage.OPEN)
  one.process!.replica.depart()
  cluster.renewRing(one)
  yield* operator.stop([one])
}

/** Voter 2 misses the takeover of 1, and takes over itself. Node 1 must not continue without its writes. */
export function* takeoverMissesVoter(operator: Operator, [one, two]: Nodes): Turns {
  const { cluster } = operator
  setDiskFault(operator, two, 'full')
  cluster.write(one)
  const position = yield* awaitMessage(operator, one, GroupMessage.OPEN)
  setDiskFault(operator, two, undefined)
  if (two.host.received.has(position)) return
  cluster.giveVote(two)
  cluster.partition([two])
  cluster.followNetwork()
  yield* operator.expectWrites([two])
  cluster.cutPower(two)
  if (yield* operator.tryWrites([one], TURNS_PER_SECOND)) throw new CommitViolation('node 1 writes')
}

/** The last holder 3 hands over to 1. One ring ends at the READY of 1, and the next at the LEAVE of 3. */
export function* lateDeparture(operator: Operator, [one, two, three]: Nodes): Turns {
  const { cluster } = operator
  yield* operator.stop([one])
  yield* operator.stop([two])
  cluster.start(one)
  yield* holdBack(operator, one, GroupMessage.READY)
  cluster.renewRing(one)
  // An earlier LEAVE would name the old ring, and be ignored.
  yield* awaitMessage(operator, one, GroupMessage.STATUS)
  three.process!.replica.depart()
  yield* holdBack(operator, one, GroupMessage.LEAVE)
  cluster.kill(three)
  cluster.followNetwork()
}

/** At the LEAVE of 3, the others form a ring without 1, and then return empty. 2 may have committed more there. */
export function* lateDepartureInPartition(operator: Operator, [one, two, three]: Nodes): Turns {
  const { cluster } = operator
  three.process!.replica.depart()
  yield* holdBack(operator, one, GroupMessage.LEAVE)
  cluster.formRings([[two.host, three.host]])
  cluster.kill(two)
  cluster.kill(three)
  cluster.followNetwork()
  yield* operator.start([two, three])
  if (yield* operator.tryWrites([one], TURNS_PER_SECOND)) throw new CommitViolation('node 1 writes')
  operator.mayForce = true
}

/** The ring ends while 2 records the new directory of 1. Node 2 closes before the next quorum decision. */
export function* closeBeforeQuorum(operator: Operator, [one, two]: Nodes): Turns {
  const { cluster } = operator
  const { replica, decisions } = two.process!
  cluster.giveVote(one)
  one.process!.replica.depart()
  yield* operator.expect('node 1 departs', () => one.process!.replica.hasDeparted)
  cluster.kill(one)
  cluster.formRings([[one.host], [two.host]])
  cluster.replaceDisk(one)
  yield* operator.start([one])
  const { stateId } = replica.status
  cluster.followNetwork()
  yield* operator.expect('node 2 opens a term', () => replica.status.stateId !== stateId)
  cluster.renewRing(two)
  const late = decisions.splice(0)
  cluster.stop(two)
  yield* operator.wait(TURNS_PER_SECOND / 2)
  decisions.push(...late)
  yield* operator.stop([two])
  cluster.replaceDisk(two)
}
