// Operator scripts about the switch from the previous feature level: holds, rollbacks, and voters without a replica.
// The cluster itself fails a script in which a replica is refused unexpectedly, or a write is lost.

import { FEATURE_LEVEL, V0_1_LEVEL } from '../../../src/library/replication/consensus/feature-rules.js'
import { CommitViolation } from '../../../src/sim/replicas/checker.js'
import type { OperatedNode } from '../../../src/sim/replicas/operator/cluster.js'
import type { Operator, Turns } from '../../../src/sim/replicas/operator/operator.js'
import { type ReleaseOptions, TURNS_PER_SECOND } from '../../../src/sim/replicas/operator/process.js'

type Nodes = readonly [OperatedNode, OperatedNode, OperatedNode]

const CURRENT_HOST = { version: '0.2.0', supportedLevel: FEATURE_LEVEL, hasStoredState: false }
const HOSTS = { areKnown: true, local: { hasUnreadState: false, wasDurable: false } }
const PREVIOUS: ReleaseOptions = { level: V0_1_LEVEL }
const CURRENT: ReleaseOptions = { version: '0.2.0', hosts: { ...HOSTS, of: () => CURRENT_HOST } }
const HELD: ReleaseOptions = { ...CURRENT, maxLevel: () => V0_1_LEVEL }

function* startAll(operator: Operator, releaseOf: (node: OperatedNode) => ReleaseOptions): Turns {
  for (const node of operator.cluster.nodes) node.release = releaseOf(node)
  yield* operator.recover()
}

function* install(operator: Operator, nodes: readonly OperatedNode[], release: ReleaseOptions): Turns {
  for (const node of nodes) {
    yield* operator.stop([node])
    node.release = release
    yield* operator.recover()
  }
}

function* expectNoSwitch(operator: Operator, meanwhile = () => {}): Turns {
  for (let turn = 0; turn < 2 * TURNS_PER_SECOND; turn++) {
    meanwhile()
    yield
    const levels = operator.cluster.processes.map(({ replica }) => replica.status.featureLevel)
    if (levels.some(level => level !== V0_1_LEVEL)) throw new CommitViolation(`the feature levels are ${levels}`)
  }
}

function* expectSwitch(operator: Operator, meanwhile = () => {}): Turns {
  yield* operator.expect('the level has switched', () => {
    meanwhile()
    return operator.cluster.processes.every(({ replica }) => replica.status.featureLevel === FEATURE_LEVEL)
  })
}

const finalizeOn = (node: OperatedNode) => () => node.process?.replica.finalize()

export function* holdAndFinalize(operator: Operator, nodes: Nodes): Turns {
  const [one, two, three] = operator.prng.shuffled(nodes) as unknown as Nodes
  yield* startAll(operator, () => PREVIOUS)
  yield* install(operator, [one], HELD)
  yield* install(operator, [two, three], CURRENT)
  yield* expectNoSwitch(operator)
  yield* install(operator, [two], PREVIOUS)
  yield* expectNoSwitch(operator, finalizeOn(one))
  yield* install(operator, [two], HELD)
  // A power cut interrupts the first attempt.
  finalizeOn(two)()
  yield* operator.wait(operator.prng.int(30))
  for (const node of nodes) if (operator.prng.chance(0.7)) operator.cluster.cutPower(node)
  yield* operator.recover()
  yield* expectSwitch(operator, finalizeOn(three))
}

export function* lateRollback(operator: Operator, nodes: Nodes): Turns {
  const { cluster } = operator
  yield* startAll(operator, () => HELD)
  // Node 3 misses the switch, and gets it among the entries with which it catches up.
  finalizeOn(nodes[0])()
  nodes[2].diskStalledUntil = cluster.turns + TURNS_PER_SECOND
  yield* expectSwitch(operator, finalizeOn(nodes[0]))
  cluster.cutPower(nodes[2])
  yield* operator.recover()
  yield* operator.stop(nodes)
  for (const node of nodes) {
    Object.assign(node, { release: PREVIOUS, isUnwelcome: true })
    cluster.start(node)
    yield* operator.expect('the previous release refuses its directory', () => node.isStopped)
    Object.assign(node, { release: CURRENT, isUnwelcome: false })
  }
}

function* startWithTieBreaker(
  operator: Operator,
  [one, two, three]: Nodes,
  of: () => typeof CURRENT_HOST | undefined,
): Turns {
  for (const node of [one, two]) node.release = { ...CURRENT, hosts: { ...HOSTS, of } }
  operator.cluster.startDaemon(three)
  yield* operator.start([one, two])
  yield* operator.expectWrites([one, two])
  yield* expectNoSwitch(operator)
}

export function* unknownTieBreaker(operator: Operator, nodes: Nodes): Turns {
  yield* startWithTieBreaker(operator, nodes, () => undefined)
  yield* expectSwitch(operator, finalizeOn(nodes[1]))
}

export function* upgradedTieBreaker(operator: Operator, nodes: Nodes): Turns {
  let isUpgraded = false
  yield* startWithTieBreaker(operator, nodes, () => (isUpgraded ? CURRENT_HOST : undefined))
  isUpgraded = true
  for (const { replica } of operator.cluster.processes) replica.hostsChanged()
  yield* expectSwitch(operator)
}

export function* oldVoterRestarts(operator: Operator, [one, two]: Nodes): Turns {
  yield* startAll(operator, node => (node === two ? PREVIOUS : CURRENT))
  operator.cluster.giveVote(one)
  yield* operator.stop([two])
  yield* operator.expectWrites([one])
  yield* expectNoSwitch(operator, finalizeOn(one))
}

export function* oldVoterIsBusy(operator: Operator, [one, two]: Nodes): Turns {
  yield* startAll(operator, node => (node === two ? PREVIOUS : CURRENT))
  two.process!.stalledUntil = Number.POSITIVE_INFINITY
  operator.cluster.renewRing(one)
  yield* operator.expect('2 is excluded', () => one.process!.replica.members.length === 2)
  yield* expectNoSwitch(operator, finalizeOn(one))
  two.process!.stalledUntil = 0
}
