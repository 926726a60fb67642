// Administrative operations on a running cluster, and the faults that occur during them. Each starts with all replicas
// in agreement and declares to the checker which data loss it permits. Unless it does, no write may be lost and no
// recovery is forced.

import { isUpgrade, V0_5_LEVEL } from '../../../replication/consensus/feature-rules.js'
import { majorityOf } from '../../../replication/consensus/voters.js'
import { restoredImage } from '../../../replication/majority/restored.js'
import { CommitViolation } from '../checker.js'
import type { OperatedNode } from './cluster.js'
import type { Operator, Turns } from './operator.js'
import { snapshotOf, TURNS_PER_SECOND } from './process.js'

export type Procedure = (operator: Operator) => Turns

/** Permits the data loss that is possible if replicas crash faster than the state is transferred. */
export function excuseCrashes(operator: Operator): void {
  const { checker, plan } = operator.cluster
  if (plan.quorum === 'both sides') checker.excuse('merge')
  if (operator.isDurable) {
    if (plan.commitsInMemory) checker.excuse('locks')
    return
  }
  checker.excuse('memory')
  operator.mayForce = true
}

/** Restarts the nodes one by one. Each stops immediately, after a pause, or once the previous node is ready. */
export function* cleanRollingRestart(operator: Operator): Turns {
  const { cluster, prng } = operator
  const pace = prng.pick(['at once', 'at once', 'after a pause', 'when ready'] as const)
  cluster.tell(`a clean rolling restart, ${pace}`)
  cluster.checker.sights.add('clean rolling restart')
  // Without a quorum provider, a node that has just started is quorate on its own.
  if (cluster.plan.quorum === 'both sides') cluster.checker.excuse('merge')
  // A voter that was running without a majority can restart alone, without waiting for a non-voter that holds the
  // in-memory lock state. Locks may then be lost.
  const mayRestartAlone = cluster.plan.quorum !== undefined && cluster.voters.length < cluster.nodes.length
  if (mayRestartAlone && cluster.plan.commitsInMemory && operator.isDurable) cluster.checker.excuse('locks')
  const { timeouts } = cluster
  for (let rounds = 1 + prng.int(2); rounds > 0; rounds--) {
    for (const node of prng.shuffled(cluster.nodes)) {
      yield* operator.stop([node])
      if (prng.chance(0.5)) yield* operator.pause()
      yield* operator.start([node])
      if (pace === 'after a pause') yield* operator.pause()
      if (pace === 'when ready') yield* operator.awaitReady([node])
      if (prng.chance(0.1)) cluster.renewRing(prng.pick(cluster.nodes))
    }
  }
  if (cluster.timeouts > timeouts) throw new CommitViolation('a hand-over times out on a working network')
}

/** Replaces the nodes one by one, each with an empty directory. The next one stops without waiting for readiness. */
export function* rollOntoNewDisks(operator: Operator): Turns {
  const { cluster, prng } = operator
  if (!operator.isDurable) return
  cluster.tell('a clean roll onto new disks')
  cluster.checker.sights.add('roll onto new disks')
  const { timeouts } = cluster
  // New directories of half of the voters give the log a new id. If a ring change interrupts that, locks are recovered.
  const mayChangeId = cluster.voters.length % 2 === 0 || cluster.plan.quorum !== undefined
  if (cluster.plan.commitsInMemory && mayChangeId) cluster.checker.excuse('locks')
  const isAtOnce = prng.chance(0.6)
  const keepsDaemons = !cluster.plan.isEmbedded && prng.chance(0.7)
  for (const node of prng.shuffled(cluster.nodes)) {
    yield* operator.stop([node], keepsDaemons)
    cluster.replaceDisk(node)
    if (prng.chance(0.5)) yield* operator.pause()
    yield* operator.start([node])
    if (prng.chance(0.2)) node.diskStalledUntil = cluster.turns + prng.int(3 * TURNS_PER_SECOND)
    if (!isAtOnce) yield* operator.pause()
    if (prng.chance(0.1)) cluster.renewRing(prng.pick(cluster.nodes))
  }
  if (cluster.timeouts > timeouts) throw new CommitViolation('a hand-over times out on a working network')
}

export function* killedRollingRestart(operator: Operator): Turns {
  const { cluster, prng } = operator
  const waitsForReady = prng.chance(0.5)
  cluster.tell(`a rolling restart by SIGKILL${waitsForReady ? ', when ready' : ''}`)
  cluster.checker.sights.add('killed rolling restart')
  if (!waitsForReady || cluster.plan.quorum === 'both sides') excuseCrashes(operator)
  for (const node of prng.shuffled(cluster.nodes)) {
    cluster.kill(node)
    yield* operator.pause()
    yield* operator.start([node])
    if (waitsForReady) yield* operator.awaitReady([node])
    else yield* operator.pause()
  }
}

/**
 * Stops, kills or powers off all nodes. A majority with intact directories must then recover, unless a batch was torn.
 */
export function* restartOfAll(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes, checker, plan } = cluster
  const { isDurable } = operator
  const how = prng.pick(['stop', 'kill', 'power cut'] as const)
  cluster.tell(`a restart of all nodes: ${how}`)
  excuseCrashes(operator)
  // All replicas exit, so none can block the creation of a new state, and no forced recovery may be needed.
  operator.mayForce = false
  yield* operator.pause()
  if (how === 'stop') {
    checker.sights.add('stop of all')
    const { timeouts } = cluster
    yield* operator.stop(nodes, false)
    if (cluster.timeouts > timeouts) throw new CommitViolation('a hand-over times out while all nodes stop')
  } else {
    checker.sights.add('power cut')
    for (const node of prng.shuffled(nodes)) {
      if (how === 'kill') cluster.kill(node)
      else cluster.cutPower(node)
      yield* operator.wait(prng.int(3))
    }
  }
  if (!isDurable || plan.quorum !== undefined) return
  const majority = prng.shuffled(cluster.voters).slice(0, majorityOf(cluster.lists.voters))
  yield* operator.start(majority)
  if (how === 'stop') yield* operator.expectWrites(majority)
  else if (!(yield* operator.tryWrites(majority, 4 * TURNS_PER_SECOND))) {
    if (!majority.some(({ process }) => process?.replica.blockingReason?.kind === 'damaged')) {
      yield* operator.expectWrites(majority)
    }
    return
  }
  checker.sights.add('start with a majority')
}

/**
 * Partitions, kills, stops and power cuts in any order. A minority of the voters, and all other nodes, have bad disks.
 */
export function* storm(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes, voters, plan } = cluster
  cluster.tell('a storm')
  excuseCrashes(operator)
  const isSafe = operator.isDurable && plan.quorum === undefined
  const sound = prng.shuffled(voters).slice(0, isSafe ? majorityOf(cluster.lists.voters) : voters.length)
  const flaky = nodes.filter(node => !sound.includes(node))
  for (let faults = 3 + prng.int(12); faults > 0; faults--) {
    yield* fault(operator, flaky)
    yield* operator.pause()
  }
}

/** Partitions and heals the network repeatedly, interrupting terms and voter changes. */
export function* flappingNetwork(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes, plan } = cluster
  cluster.tell('a flapping network')
  excuseCrashes(operator)
  for (let splits = 2 + prng.int(6); splits > 0; splits--) {
    cluster.partition(prng.shuffled(nodes).slice(0, 1 + prng.int(nodes.length - 1)))
    yield* operator.pause()
    if (prng.chance(0.5)) yield* operator.wait(TURNS_PER_SECOND / 3)
    if (prng.chance(plan.quorum === undefined ? 0.2 : 0.4)) {
      // Crash and restart a random subset of the nodes. They reload their disks, and the quorum device's vote may move.
      const victims = nodes.filter(() => prng.chance(0.5))
      for (const node of victims) prng.chance(0.5) ? cluster.cutPower(node) : cluster.kill(node)
      if (prng.chance(0.3)) cluster.partition()
      yield* operator.pause()
      yield* operator.start(prng.shuffled(nodes.filter(({ isStopped }) => isStopped)))
      yield* operator.wait(TURNS_PER_SECOND / 2)
    }
    cluster.partition()
    yield* operator.pause()
  }
}

/**
 * After a power cut, clients start before coordination servers that could not write their markers. The state on disk
 * must win over the clients' in-memory state.
 */
export function* clientsFirst(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes, checker, plan } = cluster
  if (!operator.isDurable || plan.isEmbedded) return
  cluster.tell('clients start before their servers')
  excuseCrashes(operator)
  checker.excuse('memory')
  for (const node of nodes) cluster.cutPower(node)
  for (const node of nodes) {
    node.marker = undefined
    cluster.startDaemon(node)
  }
  const late = prng.pick(cluster.voters)
  const clients = nodes.filter(node => node !== late)
  yield* replaceByClients(operator, clients)
  // Their log may become longer than the stored one.
  for (let rounds = prng.pick([1, 20]); rounds > 0; rounds--) {
    if (!(yield* operator.tryWrites(clients, 3 * TURNS_PER_SECOND))) break
  }
  yield* operator.start([late])
  yield* operator.pause()
  yield* restoreServers(operator)
}

function* fault(operator: Operator, flaky: readonly OperatedNode[]): Turns {
  const { cluster, prng } = operator
  const { nodes } = cluster
  const node = prng.pick(nodes)
  const roll = prng.float()
  if (roll < 0.3) cluster.partition(...[0, 1].map(() => nodes.filter(() => prng.chance(0.3))))
  else if (roll < 0.37) cluster.partition()
  else if (roll < 0.39) cluster.stall(node, 3 * TURNS_PER_SECOND)
  else if (roll < 0.405) node.diskStalledUntil = cluster.turns + prng.int(2 * TURNS_PER_SECOND)
  else if (roll < 0.42) cluster.renewRing(node)
  else if (roll < 0.5) cluster.kill(node)
  else if (roll < 0.56) cluster.stop(node)
  else if (roll < 0.64) cluster.cutPower(node)
  else if (roll < 0.68) for (const each of nodes) cluster.cutPower(each)
  else if (roll < 0.8 && flaky.length > 0) yield* damage(operator, prng.pick(flaky))
  if (roll > 0.42) for (const each of nodes) if (prng.chance(0.7)) cluster.start(each)
}

function* damage(operator: Operator, node: OperatedNode): Turns {
  const { cluster, prng } = operator
  if (node.disk === undefined) return
  if (node.process !== undefined && prng.chance(0.2)) yield* operator.stop([node])
  else cluster.cutPower(node)
  cluster.tell(`damage on node ${node.id}: ${node.disk.damage()}`)
  cluster.checker.sights.add('directory damaged')
  operator.hasLostDisk = true
}

/**
 * Replaces the data directories of half of an even number of voters with empty ones. The other half still has every
 * write.
 */
export function* lossOfHalfTheDisks(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { voters } = cluster
  if (!operator.isDurable || voters.length % 2 !== 0) return
  cluster.tell('half of the voters get new disks')
  excuseCrashes(operator)
  const victims = prng.shuffled(voters).slice(voters.length / 2)
  for (const node of victims) {
    cluster.cutPower(node)
    cluster.replaceDisk(node)
  }
  yield* operator.start(victims)
  for (let faults = prng.int(3); faults > 0; faults--) {
    yield* operator.pause()
    if (prng.chance(0.5)) cluster.renewRing(prng.pick(voters))
    else yield* operator.stop([prng.pick(voters)])
    yield* operator.start(voters)
  }
}

/**
 * A bare majority acknowledges writes. Then one of its disks is damaged, and that node joins the nodes that missed the
 * writes.
 */
export function* damageAfterWrites(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { voters, lists } = cluster
  if (!operator.isDurable || voters.length < 3) return
  cluster.tell('damage to the only copy that the others can reach')
  excuseCrashes(operator)
  const writers = prng.shuffled(voters).slice(0, majorityOf(lists.voters))
  const [victim, ...others] = writers as [OperatedNode, ...OperatedNode[]]
  cluster.partition(writers)
  yield* operator.pause()
  cluster.hasLoad = false
  yield* operator.expectWrites(writers)
  yield* damage(operator, victim)
  cluster.hasLoad = true
  for (let visits = prng.int(3); visits > 0; visits--) {
    // Interrupt the damaged node's catch-up with a power cut.
    yield* operator.start([victim])
    yield* operator.pause()
    cluster.cutPower(victim)
  }
  if (prng.chance(0.5)) cluster.partition(others)
  else yield* replaceByClients(operator, others)
  yield* operator.start([victim])
  yield* operator.wait(2 * TURNS_PER_SECOND)
  yield* restoreServers(operator)
}

/** The coordination servers of these nodes stop, and clients run replicas without a directory. */
function* replaceByClients(operator: Operator, nodes: readonly OperatedNode[]): Turns {
  for (const node of nodes) {
    operator.cluster.kill(node)
    node.ignoresDisk = true
  }
  operator.cluster.partition()
  yield* operator.start(nodes)
}

function* restoreServers(operator: Operator): Turns {
  for (const node of operator.cluster.nodes.filter(({ ignoresDisk }) => ignoresDisk)) {
    operator.cluster.kill(node)
    node.ignoresDisk = false
    yield* operator.start([node])
  }
}

/** Changes the voters in the configuration, and cuts the power during the change. */
export function* changeOfVoters(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes, plan } = cluster
  const candidates = nodes.filter(({ disk }) => disk !== undefined || plan.onDisk.length === 0).map(({ id }) => id)
  if (candidates.length < 3 || (!operator.isDurable && plan.onDisk.length > 0)) return
  const voters = prng.shuffled(candidates).slice(0, 3 + prng.int(candidates.length - 2))
  cluster.lists = { nodes: plan.nodes, voters: voters.sort((a, b) => a - b) }
  cluster.tell(`the configuration names the voters ${voters.join(' ')}`)
  cluster.checker.sights.add('voters changed')
  if (!operator.isDurable) return
  excuseCrashes(operator)
  yield* operator.pause()
  for (const node of nodes) cluster.cutPower(node)
  cluster.partition(nodes.filter(() => prng.chance(0.5)))
  yield* operator.start(nodes)
  yield* operator.wait(2 * TURNS_PER_SECOND)
}

/** Performs a rolling upgrade. The feature level switch waits for the last voter, and faults may interrupt it. */
export function* upgrade(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { checker } = cluster
  cluster.tell('an upgrade')
  checker.sights.add('upgrade')
  const order = prng.shuffled(cluster.nodes)
  const absent = cluster.voters.length > 2 && prng.chance(0.3) ? prng.pick(cluster.voters) : undefined
  for (const node of order.filter(each => each !== absent)) {
    yield* operator.awaitReady(cluster.nodes)
    yield* operator.stop([node])
    node.isOld = false
    yield* operator.start([node])
    if (!prng.chance(0.1)) continue
    yield* prng.pick([storm, flappingNetwork])(operator)
    yield* operator.recover()
  }
  if (absent !== undefined) {
    yield* operator.awaitReady(cluster.nodes)
    yield* operator.stop([absent])
    yield* operator.expectWrites(cluster.nodes.filter(node => node !== absent))
    yield* operator.pause()
    if (cluster.processes.some(({ replica }) => isUpgrade(V0_5_LEVEL, replica.status.featureLevel))) {
      throw new CommitViolation(`the feature level rises while voter ${absent.id} is absent`)
    }
    absent.isOld = false
    yield* operator.start([absent])
  }
  if (prng.chance(0.4)) return
  // Inject faults around the time of the feature level switch.
  yield* operator.waitFor(() => cluster.processes.every(({ replica }) => replica.state === 'active'))
  yield* operator.wait(prng.int(12))
  checker.excuse('memory')
  operator.mayForce = true
  for (let faults = 2 + prng.int(8); faults > 0; faults--) {
    yield* fault(operator, [])
    yield* operator.pause()
  }
}

/** After the feature level switch, one node starts the old release again. */
export function* rollBack(operator: Operator): Turns {
  const { cluster, prng } = operator
  if (cluster.voters.length < 3) return
  const node = prng.pick(cluster.nodes)
  cluster.tell(`node ${node.id} goes back to the old release`)
  yield* operator.expect('the switch is done', () =>
    cluster.processes.every(({ replica }) => isUpgrade(V0_5_LEVEL, replica.status.featureLevel)),
  )
  yield* operator.stop([node])
  node.isOld = true
  yield* expectRefusal(operator, node)
  node.isOld = false
}

export function* expectRefusal(operator: Operator, node: OperatedNode): Turns {
  const { cluster } = operator
  node.isUnwelcome = true
  cluster.start(node)
  yield* operator.expect(`node ${node.id} is refused`, () => node.isStopped)
  node.isUnwelcome = false
  yield* operator.expectWrites(cluster.nodes.filter(other => other !== node))
}

/** A backup under load is restored into empty directories. Then a node of the old cluster returns. */
export function* backupAndRestore(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes, checker } = cluster
  if (!operator.isDurable) return
  // Only an old directory with a write is refused below, and locks reach the disks in the background.
  if (cluster.plan.commitsInMemory) {
    yield* operator.expect('the disks work', () => nodes.every(node => node.diskStalledUntil <= cluster.turns))
    yield* operator.wait(TURNS_PER_SECOND)
  }
  cluster.tell('a backup')
  checker.sights.add('restore')
  const { state } = prng.pick(cluster.processes)
  yield* operator.pause()
  const oldDisks = nodes.map(({ disk }) => disk)
  for (const node of nodes) cluster.cutPower(node)
  checker.restoredFrom(state)
  // The lock service reports one more recovery if its first term after the restore is interrupted, so permit that
  // report.
  if (cluster.plan.commitsInMemory) checker.excuse('locks')
  const restored = restoredImage(snapshotOf(state), cluster.turns)
  const first = prng.pick(cluster.voters)
  const isEverywhere = prng.chance(0.5)
  cluster.tell(`it is restored on ${isEverywhere ? 'all nodes' : `node ${first.id}`}`)
  for (const node of nodes) cluster.replaceDisk(node, isEverywhere || node === first ? restored : undefined)
  // Sometimes restore onto new machines, which have no stored ring sequence number.
  if (prng.chance(0.5)) for (const { host } of nodes) host.ringSeq = 1
  if (!cluster.plan.isEmbedded) for (const node of nodes) cluster.startDaemon(node)
  for (const node of prng.shuffled(nodes)) {
    yield* operator.start([node])
    yield* operator.pause()
  }
  yield* operator.recover()

  const node = prng.pick(nodes)
  const { disk } = node
  if (disk === undefined || cluster.voters.length < 3 || cluster.plan.quorum !== undefined) return
  cluster.tell(`node ${node.id} starts with its directory of the old cluster`)
  yield* operator.stop([node])
  node.disk = oldDisks[node.id - 1]
  yield* expectRefusal(operator, node)
  node.disk = disk
}

/** A node loses power, and the others continue. It may then start while they are down. */
export function* failover(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes, checker, plan } = cluster
  const victim = prng.pick(cluster.voters)
  const survivors = nodes.filter(node => node !== victim)
  cluster.tell(`node ${victim.id} fails`)
  yield* operator.wait(TURNS_PER_SECOND / 2)
  if (prng.chance(0.5)) cluster.cutPower(victim)
  else yield* operator.stop([victim])
  yield* operator.expectWrites(survivors)
  checker.sights.add('continued alone')
  if (prng.chance(0.3)) return
  const { isDurable } = operator
  excuseCrashes(operator)
  for (const node of survivors) cluster.cutPower(node)
  if (!isDurable) return
  // The restarted node is quorate now, but lacks the other nodes' writes.
  yield* operator.start([victim])
  if (yield* operator.tryWrites([victim], 2 * TURNS_PER_SECOND)) {
    if (plan.quorum === 'device')
      throw new CommitViolation(`node ${victim.id} continues after a restart without a record`)
  }
  // The rest tests the record that a voter writes when it continues without a majority. Skip it with more than two
  // voters, which write no such record, and for locks, where the record may not have reached the disk.
  if (cluster.voters.length > 2 || plan.commitsInMemory || prng.chance(0.5)) return
  cluster.cutPower(victim)
  yield* operator.start(survivors)
  // The survivors must accept writes again, unless the power cut damaged the last write batch in one of their logs.
  if (!(yield* operator.tryWrites(survivors, 4 * TURNS_PER_SECOND))) {
    if (!survivors.some(({ process }) => process?.replica.blockingReason?.kind === 'damaged')) {
      yield* operator.expectWrites(survivors)
    }
  }
}

/** A node without a vote is partitioned while all voters restart, perhaps with new disks. */
export function* restartOfVoters(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes, voters } = cluster
  if (voters.length === nodes.length) return
  cluster.tell('all voters restart')
  excuseCrashes(operator)
  operator.mayForce = false
  const isPartitioned = prng.chance(0.7)
  if (isPartitioned) cluster.partition(voters)
  yield* operator.pause()
  // Keep the disks of a cluster that was restored from a backup. Such a cluster never adopts another state, which is
  // how it rejects nodes from before the restore.
  const isRestored = cluster.processes.some(({ replica }) => replica.status.restoredAt > 0)
  const areDisksNew = operator.isDurable && isPartitioned && !isRestored && prng.chance(0.4)
  if (areDisksNew) {
    cluster.tell('their disks are replaced')
    cluster.checker.excuse('forced')
  }
  for (const node of voters) {
    cluster.kill(node, !areDisksNew && !cluster.plan.isEmbedded)
    if (!areDisksNew) continue
    cluster.replaceDisk(node)
    node.host.ringSeq = 1
  }
  yield* operator.start(voters)
  yield* operator.expectWrites(voters)
}
