// Operator scripts about the switch from the previous feature level: holds, rollbacks, and voters without a replica.
// Others start from logs below the lowest running level.
// The cluster itself fails a script in which a replica is refused unexpectedly, or a write is lost.

import { FEATURE_LEVEL, V0_1_LEVEL, V0_4_LEVEL, V0_5_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { CommitViolation } from '../../../src/sim/replicas/checker.js'
import type { OperatedNode } from '../../../src/sim/replicas/operator/cluster.js'
import type { Operator, Turns } from '../../../src/sim/replicas/operator/operator.js'
import { type ReleaseOptions, TURNS_PER_SECOND } from '../../../src/sim/replicas/operator/process.js'

type Nodes = readonly [OperatedNode, OperatedNode, OperatedNode]

const CURRENT_HOST = { version: '0.2.0', supportedLevel: FEATURE_LEVEL, hasStoredState: false }
const HOSTS = { areKnown: true, local: { hasUnreadState: false, wasDurable: false } }
const PREVIOUS: ReleaseOptions = { level: V0_5_LEVEL }
const CURRENT: ReleaseOptions = { version: '0.2.0', hosts: { ...HOSTS, of: () => CURRENT_HOST } }
const HELD: ReleaseOptions = { ...CURRENT, maxLevel: () => V0_5_LEVEL }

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
    if (levels.some(level => level !== V0_5_LEVEL)) throw new CommitViolation(`the feature levels are ${levels}`)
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

/** Leaves the logs of an old release on the disks: node 3 has missed writes, and only node 1 has the last one. */
function* writeOldLogs(operator: Operator, nodes: Nodes, level = operator.prng.pick([V0_1_LEVEL, V0_4_LEVEL])): Turns {
  const { cluster } = operator
  const [one, two, three] = nodes
  yield* startAll(operator, () => ({ level }))
  cluster.cutPower(three)
  yield* operator.expectWrites([one, two])
  two.diskStalledUntil = Number.POSITIVE_INFINITY
  cluster.write(one)
  yield* operator.wait(TURNS_PER_SECOND / 2)
  for (const node of [one, two]) cluster.cutPower(node)
  two.diskStalledUntil = 0
  for (const node of nodes) node.release = CURRENT
}

/** All running replicas wait for that reason, and send no command that is submitted meanwhile. */
function* expectOldLog(operator: Operator, nodes: readonly OperatedNode[], reason: RegExp): Turns {
  const waits = ({ process }: OperatedNode) =>
    process?.replica.state === 'waiting' && reason.test(process.replica.blockingReason?.text ?? '')
  yield* operator.expect(`the replicas wait with ${reason}`, () => nodes.every(waits))
  operator.cluster.write(nodes[0]!)
  for (let turn = 0; turn < 2 * TURNS_PER_SECOND; turn++) {
    yield
    const isRunning = ({ process }: OperatedNode) =>
      process!.replica.status.featureLevel >= V0_5_LEVEL || process!.isReady || process!.replica.state !== 'waiting'
    if (nodes.some(isRunning)) throw new CommitViolation('an old log has switched, or a service runs on it')
  }
}

export function* oldLogsWithAbsentVoter(operator: Operator, nodes: Nodes): Turns {
  yield* writeOldLogs(operator, nodes)
  const present = operator.prng.shuffled(nodes).slice(1)
  yield* operator.start(present)
  yield* operator.expectWrites(present)
  yield* expectNoSwitch(operator)
  yield* operator.recover()
  yield* expectSwitch(operator)
}

export function* killsDuringSwitch(operator: Operator, nodes: Nodes): Turns {
  const { cluster, prng } = operator
  yield* writeOldLogs(operator, nodes)
  if (cluster.plan.commitsInMemory) cluster.checker.excuse('locks')
  for (let round = 0; round < 3; round++) {
    yield* operator.start(nodes)
    // The entry that switches follows the first one of the term.
    const hasTerm = () => cluster.processes.some(({ replica }) => replica.established.length > 1)
    yield* operator.expect('a term opens', hasTerm)
    yield* operator.wait(prng.int(30))
    for (const node of nodes) if (prng.chance(0.7)) cluster.cutPower(node)
  }
  yield* operator.recover()
  yield* expectSwitch(operator)
}

export function* heldOldLog(operator: Operator, nodes: Nodes): Turns {
  const [one, two, three] = nodes
  const held = { ...CURRENT, maxLevel: () => V0_4_LEVEL }
  yield* writeOldLogs(operator, nodes)
  two.release = held
  yield* operator.start([one, two])
  yield* expectOldLog(operator, [one, two], /level 7 is held on node 2, so finalize .* 0\.5\.0, or remove the hold/)
  yield* operator.stop([two])
  yield* operator.start([three])
  yield* operator.expectWrites([one, three])
  // The hold now counts as level 8.
  yield* operator.recover()
  yield* expectNoSwitch(operator)
}

export function* fullVolumes(operator: Operator, nodes: Nodes): Turns {
  const full = new Set(nodes)
  yield* writeOldLogs(operator, nodes)
  for (const node of nodes) node.release = { ...CURRENT, hasRoomForImage: () => !full.has(node) }
  yield* operator.start(nodes)
  yield* expectOldLog(operator, nodes, /no room for a new snapshot, so free space/)
  for (const node of operator.prng.shuffled(nodes).slice(1)) full.delete(node)
  yield* operator.expectWrites(nodes.filter(node => !full.has(node)))
}

export function* unfinalizedMember(operator: Operator, nodes: Nodes): Turns {
  const [one, two, three] = nodes
  yield* writeOldLogs(operator, nodes)
  // This stands for a member of the previous release that does not switch by itself.
  two.release = { ...PREVIOUS, version: '0.5.0', hasRoomForImage: () => false }
  yield* operator.start([one, two])
  yield* operator.start([three])
  yield* expectOldLog(operator, [one, three], /0\.5\.0 runs on node 2, so run corosync-services --finalize-upgrade/)
  yield* operator.stop([two])
  yield* operator.expectWrites([one, three])
  two.release = PREVIOUS
}

export function* oldMembers(operator: Operator, nodes: Nodes): Turns {
  const [one, two, three] = nodes
  yield* startAll(operator, () => ({ level: V0_4_LEVEL }))
  yield* operator.stop([one])
  Object.assign(one, { release: CURRENT, isUnwelcome: true })
  operator.cluster.start(one)
  yield* operator.expect('the new replica stops', () => one.isStopped)
  yield* operator.expectWrites([two, three])
  yield* operator.stop([two, three])
  for (const node of nodes) Object.assign(node, { release: CURRENT, isUnwelcome: false })
}
