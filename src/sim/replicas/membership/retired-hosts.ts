// Hosts that come back although the cluster has retired them: removed nodes that a supervisor restarts, and replaced
// hosts with their old disk or an empty one. Each round starts with all nodes in agreement. Its verdict is
// availability: such a host costs the members no more than a dead one. No side datagram is lost while a superseded host
// asks its peers.

import { findNode, givenList, listedVoters, retiredAddresses } from '../../../node/membership/node-list.js'
import { CommitViolation } from '../checker.js'
import type { Turns } from '../operator/operator.js'
import { TURNS_PER_SECOND } from '../operator/process.js'
import type { Administrator } from './administrator.js'
import type { MemberHost } from './cluster.js'

/** The probability that a supervisor starts a stopped node in a turn. */
const RESTART_RATE = 0.1

/** Removes a node if none has been removed, and restarts members one by one while removed nodes keep starting. */
export function* restartBesideRemovedNodes(administrator: Administrator): Turns {
  const { cluster, prng, operator } = administrator
  if (cluster.checker.latest.removed.length === 0) yield* removeOne(administrator)
  const removed = cluster.hosts.filter(({ id }) => cluster.checker.latest.removed.includes(id))
  const members = cluster.listed
  if (removed.length === 0 || members.length < 2) return
  cluster.checker.sights.add('removed node restarts')
  const until = (what: string, condition: () => boolean): Turns =>
    operator.expect(what, () => {
      for (const host of removed) if (prng.chance(RESTART_RATE)) startOutdated(administrator, host)
      return condition()
    })
  for (let restarts = 1 + prng.int(2); restarts > 0; restarts--) {
    const host = prng.pick(members)
    const others = members.filter(other => other !== host)
    cluster.excuseLostLocks()
    cluster.crash(host, false)
    yield* until('the other members form a ring', () => haveRing(others))
    const before = timeoutsOf(others)
    startOutdated(administrator, host)
    yield* until(`node ${host.id} is back in the ring`, () => haveRing(members))
    // A node without a disk depends on side datagrams for its list, and those may be lost.
    if (cluster.plan.hasDisks && timeoutsOf(members) > before) {
      throw new CommitViolation(`the restart of node ${host.id} beside a removed node costs a timeout of the ring`)
    }
    yield* administrator.recover()
  }
}

function* removeOne(administrator: Administrator): Turns {
  const { cluster, prng } = administrator
  const [caller, host] = prng.shuffled(cluster.listed)
  if (caller === undefined || host === undefined || listedVoters(cluster.checker.latest).length < 3) return
  // It then misses its removal.
  if (prng.chance(0.5)) cluster.crash(host, false)
  yield* administrator.change(caller, { kind: 'remove', nodeId: host.id })
  yield* administrator.recover()
}

/** Starts a node with the options that it has always had. */
function startOutdated(administrator: Administrator, host: MemberHost): void {
  const { cluster } = administrator
  const { firstList } = cluster
  if (findNode(firstList, host.id) && (host.stored?.list.id.version ?? 0) > 0) cluster.start(host, firstList)
  else administrator.start(host)
}

function haveRing(hosts: readonly MemberHost[]): boolean {
  const ids = `${hosts.map(({ id }) => id)}`
  return hosts.every(({ process }) => `${process?.ring.installed?.members}` === ids && `${process?.present}` === ids)
}

function timeoutsOf(hosts: readonly MemberHost[]): number {
  return hosts.reduce((sum, { process }) => sum + (process?.ring.timeouts ?? 0), 0)
}

/** Replaces the host of a voter. The old host then boots while its replacement is down, and must stop by itself. */
export function* returnReplacedHost(administrator: Administrator): Turns {
  const { cluster, prng, operator } = administrator
  const { plan, checker, network } = cluster
  const voters = listedVoters(checker.latest)
  if (!plan.hasDisks || voters.length < 2) return
  const host = cluster.host(prng.pick(voters))
  const others = cluster.listed.filter(other => other !== host)
  cluster.excuseLostLocks()
  cluster.crash(host, true)
  const old = cluster.machineOf(host)
  cluster.replaceDisk(host)
  if (plan.isAuthenticated && prng.chance(0.5)) cluster.move(host)
  yield* administrator.recover()
  // Every member has written the change before a power cut.
  yield* operator.wait(TURNS_PER_SECOND / 2)

  checker.sights.add('replaced host returns')
  cluster.excuseLostLocks()
  cluster.crash(host, prng.chance(0.5))
  const replacement = cluster.machineOf(host)
  if (prng.chance(0.5)) for (const other of others) cluster.crash(other, true)
  cluster.install(host, { ...old, isSuperseded: true })
  network.hasFaults = false
  yield* operator.wait(TURNS_PER_SECOND)
  if (prng.chance(0.3)) cluster.partition([host])
  for (const each of prng.shuffled([host, ...others])) {
    administrator.start(each)
    yield* operator.wait(prng.pick([0, 5, TURNS_PER_SECOND]))
  }
  cluster.partition()
  for (let boots = 1 + prng.int(2); boots > 0; boots--) {
    administrator.start(host)
    yield* operator.expect(`the old host of node ${host.id} stops`, () => host.process === undefined)
  }
  cluster.install(host, replacement)
}

/**
 * Replaces the host of a voter by one at another address, and updates no options. The old host then boots with an empty
 * disk while its replacement is down and members restart. It must stop, and the current disk may take its place.
 */
export function* returnEmptiedHost(administrator: Administrator): Turns {
  const { cluster, prng, operator } = administrator
  const { plan, checker } = cluster
  const voters = listedVoters(checker.latest)
  if (!plan.hasDisks || !plan.isAuthenticated || voters.length < 3) return
  const host = cluster.host(prng.pick(voters))
  const others = cluster.listed.filter(other => other !== host)
  const nodes = checker.latest.nodes.map(({ nodeId, sharedState }) => ({
    nodeId,
    sharedState,
    address: cluster.host(nodeId).address,
  }))
  const outdated = givenList(nodes, 0)
  const restart = (member: MemberHost): void => {
    cluster.excuseLostLocks()
    cluster.crash(member, false)
    // An older release does not record its options.
    if (member.stored !== undefined && prng.chance(0.5)) member.stored = { ...member.stored, given: undefined }
    cluster.start(member, outdated)
  }
  const { address } = host
  yield* operator.expect('the list has the address', () => findNode(checker.latest, host.id)?.address === address)
  for (const member of others) restart(member)
  yield* administrator.recover()
  cluster.excuseLostLocks()
  cluster.crash(host, true)
  cluster.replaceDisk(host)
  cluster.move(host)
  yield* administrator.recover()
  yield* operator.expect('the address is retired', () => retiredAddresses(checker.latest, host.id).includes(address))
  yield* administrator.recover()
  yield* operator.wait(TURNS_PER_SECOND / 2)

  checker.sights.add('emptied host returns')
  cluster.excuseLostLocks()
  cluster.crash(host, prng.chance(0.5))
  const replacement = cluster.machineOf(host)
  cluster.replaceDisk(host)
  cluster.install(host, { ...cluster.machineOf(host), address, isRetired: true })
  for (let boots = 1 + prng.int(3); boots > 0; boots--) {
    for (const each of prng.shuffled([host, ...others.filter(() => prng.chance(0.7))])) {
      if (each === host) cluster.start(host, outdated)
      else restart(each)
      yield* operator.wait(prng.pick([0, 5, TURNS_PER_SECOND]))
    }
    yield* operator.expect(`the emptied host of node ${host.id} stops`, () => host.process === undefined)
    const captured = others.find(({ process }) => process?.gossip.nodes.some(node => node.address === address))
    if (captured !== undefined) throw new CommitViolation(`node ${captured.id} uses the retired address ${address}`)
  }
  const returns = prng.chance(0.5)
  if (returns) checker.sights.add('disk returns to a retired address')
  cluster.install(host, { ...replacement, ...(returns && { address }) })
}
