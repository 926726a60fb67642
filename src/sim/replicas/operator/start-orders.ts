// Starts daemons, coordination servers and clients in any order, after a power cut or a restore. Some servers cannot
// read their directory, or get the wrong one. No order excuses a read that misses a stored write.

import { restoredImage } from '../../../replication/majority/restored.js'
import type { OperatedNode } from './cluster.js'
import { excuseCrashes } from './operations.js'
import type { Operator, Turns } from './operator.js'
import { snapshotOf, TURNS_PER_SECOND } from './process.js'

/** Longer than all timeouts after which replicas create a state without the missing voters. */
export const FOUNDING_TURNS = 5 * TURNS_PER_SECOND

const STARTS = ['daemon', 'client', 'client', 'unreadable', 'wrong directory', 'server'] as const
export type StartKind = (typeof STARTS)[number]

/** Replaces the process of a node. On an embedded node, `client` stands for `memoryOnly`. */
export function* startAs(operator: Operator, node: OperatedNode, kind: StartKind): Turns {
  const { cluster } = operator
  if (!node.isStopped) cluster.kill(node)
  yield* operator.expect(`node ${node.id} stops`, () => node.isStopped)
  cluster.tell(`node ${node.id} starts: ${kind}`)
  node.disk = node.unusedDisk ?? node.disk
  node.unusedDisk = undefined
  node.ignoresDisk = kind === 'client'
  node.isDiskUnreadable = kind === 'unreadable'
  if (kind === 'wrong directory') {
    node.unusedDisk = node.disk
    cluster.replaceDisk(node)
  }
  if (kind === 'daemon') cluster.startDaemon(node)
  else if (kind === 'unreadable') cluster.start(node)
  else yield* operator.start([node])
}

/** Lets the timeouts expire, while every running process tries to write and to read. */
export function* tryEveryProcess(operator: Operator): Turns {
  const { cluster } = operator
  const running = cluster.nodes.filter(({ process }) => process !== undefined)
  yield* operator.tryWrites(running, FOUNDING_TURNS)
  for (const process of cluster.processes) {
    if (process.replica.state === 'active') process.read()
    if (process.replica.blockingReason?.kind === 'unread') cluster.checker.sights.add('waited for an unread directory')
  }
}

export function* startServers(operator: Operator): Turns {
  for (const node of operator.prng.shuffled(operator.cluster.nodes)) {
    const isServer = node.process !== undefined && !node.ignoresDisk && node.unusedDisk === undefined
    if (!isServer) yield* startAs(operator, node, 'server')
    yield* operator.pause()
  }
}

function* startInAnyOrder(operator: Operator, mayMisplace: boolean): Turns {
  const { cluster, prng } = operator
  const kinds = STARTS.filter(kind => kind !== 'wrong directory' || mayMisplace)
  for (const node of prng.shuffled(cluster.nodes)) {
    const kind = prng.pick(kinds)
    if (kind === 'client' && node.marker === undefined && cluster.voters.includes(node)) {
      // This voter has never had a directory, so a restored state runs in memory until its server starts.
      cluster.checker.excuse('memory')
      operator.mayForce = true
      operator.hasLostDisk = true
    }
    yield* startAs(operator, node, kind)
    if (prng.chance(0.2)) node.reportsDelayedUntil = cluster.turns + prng.int(FOUNDING_TURNS)
    yield* operator.pause()
  }
  yield* tryEveryProcess(operator)
  yield* startServers(operator)
}

export function* powerCutAndAnyOrder(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes, voters, plan } = cluster
  if (!operator.isDurable) return
  cluster.tell('a power cut, and a start in any order')
  excuseCrashes(operator)
  if (prng.chance(0.5)) {
    // Only one side has the latest writes.
    cluster.partition([prng.pick(voters)])
    yield* operator.tryWrites(nodes, TURNS_PER_SECOND)
  }
  for (const node of nodes) cluster.cutPower(node)
  cluster.partition()
  // An embedded node has no marker outside its directory. Elsewhere a wrong directory that has received the state is
  // later abandoned like a lost disk, which needs a majority of other disks that have every write.
  yield* startInAnyOrder(operator, !plan.isEmbedded && plan.quorum === undefined && voters.length % 2 === 1)
}

/** Empties all directories, and restores a backup on one node. New hosts have no marker of the old cluster. */
export function restoreOn(operator: Operator, first: OperatedNode, areHostsNew: boolean): void {
  const { cluster } = operator
  const { state } = cluster.processes[0]!
  cluster.tell(`a backup is restored on node ${first.id}${areHostsNew ? ', on new hosts' : ''}`)
  excuseCrashes(operator)
  cluster.checker.restoredFrom(state)
  for (const node of cluster.nodes) {
    cluster.cutPower(node)
    if (areHostsNew) node.marker = undefined
    cluster.replaceDisk(node, node === first ? restoredImage(snapshotOf(state), cluster.turns) : undefined)
  }
}

export function* restoreAndAnyOrder(operator: Operator): Turns {
  const { cluster, prng } = operator
  if (!operator.isDurable) return
  // A new host with only a C daemon looks like a tie-breaker, so the manual asks to start the restored server first.
  restoreOn(operator, prng.pick(cluster.voters), cluster.plan.hasSafeDelivery && prng.chance(0.5))
  yield* startInAnyOrder(operator, false)
}
