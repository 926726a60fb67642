// Scripted membership histories that each depend on one rule. A script fixes the steps, and a seed the timing.

import type { ListChange } from '../../../src/node/membership/changes.js'
import { CommitViolation } from '../../../src/sim/replicas/checker.js'
import type { Administrator } from '../../../src/sim/replicas/membership/administrator.js'
import type { MemberHost, MembershipPlan } from '../../../src/sim/replicas/membership/cluster.js'
import {
  restartBesideRemovedNodes,
  returnEmptiedHost,
  returnReplacedHost,
} from '../../../src/sim/replicas/membership/retired-hosts.js'
import { runMembershipHistory } from '../../../src/sim/replicas/membership/run.js'
import type { Turns } from '../../../src/sim/replicas/operator/operator.js'
import { TURNS_PER_SECOND } from '../../../src/sim/replicas/operator/process.js'

type Hosts = readonly [MemberHost, MemberHost, MemberHost, MemberHost, MemberHost]

interface Script {
  readonly plan?: Partial<MembershipPlan>
  play(administrator: Administrator, hosts: Hosts): Turns
}

const THREE: Partial<MembershipPlan> = { nodes: [1, 2, 3], withoutVote: [], hasDisks: true, services: ['maps'] }
const CLUSTER_NAME = 'simulated'

function add({ id, address }: MemberHost, sharedState = true): ListChange {
  return { kind: 'add', node: { nodeId: id, address, sharedState } }
}

function remove({ id }: MemberHost): ListChange {
  return { kind: 'remove', nodeId: id }
}

/** Repeats a call that times out, and requires it to end with that result. */
function* expectResult(administrator: Administrator, caller: MemberHost, change: ListChange, expected = 'done'): Turns {
  let result: string | undefined = 'failed'
  for (let tries = 0; tries < 5 && result === 'failed'; tries++) result = yield* administrator.change(caller, change)
  if (result !== expected) throw new CommitViolation(`${JSON.stringify(change)} ends as ${result}`)
}

export const MEMBERSHIP_SCRIPTS: Readonly<Record<string, Script>> = {
  'a one-node cluster grows, and restarts with its original node list': {
    plan: { nodes: [1], isAuthenticated: false },
    *play(administrator, [one, two]) {
      const { cluster } = administrator
      yield* expectResult(administrator, one, add(two))
      yield* administrator.recover()
      for (const host of [one, two]) cluster.crash(host, true)
      cluster.start(one, cluster.firstList)
    },
  },

  'one of two nodes is removed while a service lags': {
    plan: { nodes: [1, 2], services: ['maps', 'locks'], lagTurns: TURNS_PER_SECOND },
    *play(administrator, [one, two]) {
      yield* expectResult(administrator, one, remove(two))
    },
  },

  'a second node is added and removed at once while a service lags': {
    plan: { nodes: [1], services: ['maps', 'locks'], lagTurns: TURNS_PER_SECOND },
    *play(administrator, [one, two]) {
      yield* expectResult(administrator, one, add(two))
      administrator.start(two)
      yield* administrator.operator.pause()
      yield* expectResult(administrator, one, remove(two))
    },
  },

  'the only node with the data of a service is partitioned while it is being removed': {
    plan: { nodes: [1], services: ['maps', 'queues'] },
    *play(administrator, [one, two]) {
      const { cluster, operator } = administrator
      const queues = two.replicas[1]!
      yield* expectResult(administrator, one, add(two))
      administrator.start(two)
      yield* operator.expect('2 starts', () => queues.process !== undefined)
      queues.process!.stalledUntil = Number.POSITIVE_INFINITY
      yield* administrator.operator.awaitReady([two.replicas[0]!])
      yield* expectResult(administrator, two, remove(one))
      cluster.crash(two, false)
      cluster.partition([two])
      administrator.start(two)
      yield* operator.wait(TURNS_PER_SECOND)
      cluster.services[1]!.write(queues)
      yield* operator.wait(TURNS_PER_SECOND / 2)
    },
  },

  'a node loses its node list, and needs a peer that it no longer knows': {
    plan: { isAuthenticated: false },
    *play(administrator, [one, , three, four]) {
      const { cluster, operator } = administrator
      yield* expectResult(administrator, one, add(four))
      yield* administrator.recover()
      cluster.crash(four, false)
      yield* operator.wait(3 * TURNS_PER_SECOND)
      // The first greetings of node 3 are lost, and no ring forms without it.
      cluster.network.isDown = true
      cluster.crash(three, true)
      cluster.replaceDisk(three)
      cluster.start(three, cluster.firstList)
      yield* operator.wait(2 * TURNS_PER_SECOND)
      cluster.network.isDown = false
    },
  },

  'a node is added while a member lags behind': {
    *play(administrator, [one, two, three, four, five]) {
      const { cluster, operator } = administrator
      yield* expectResult(administrator, one, add(five, false))
      yield* administrator.recover()
      cluster.partition([three, four])
      yield* expectResult(administrator, two, add(four, false))
      yield* operator.wait(2 * TURNS_PER_SECOND)
      administrator.start(four)
      yield* operator.wait(TURNS_PER_SECOND)
    },
  },

  'a removal notice arrives after a newer node list': {
    *play(administrator, [one, two, three]) {
      const { cluster, operator } = administrator
      yield* expectResult(administrator, one, remove(three))
      yield* administrator.recover()
      const { id } = cluster.checker.latest
      yield* expectResult(administrator, one, add(three))
      yield* operator.wait(2 * TURNS_PER_SECOND)
      yield* administrator.recover()
      const message = { clusterName: CLUSTER_NAME, nodeId: two.id, id, target: three.id, wasRemoved: true }
      cluster.send(two, three.address, { kind: 'excluded', ...message })
      yield* operator.wait(TURNS_PER_SECOND)
    },
  },

  'a node of another cluster has the address of a member': {
    *play(administrator, [one, two, , four]) {
      const { cluster, operator } = administrator
      yield* expectResult(administrator, one, add(four))
      const { latest } = cluster.checker
      const id = { ...latest.id, clusterId: 'another', version: 9 }
      const hello = { clusterName: CLUSTER_NAME, nodeId: two.id, id, isReply: false, addresses: [] }
      cluster.send(two, one.address, { kind: 'hello', ...hello, list: { ...latest, id } })
      yield* operator.wait(TURNS_PER_SECOND)
    },
  },

  'a running node is removed while another is down': {
    *play(administrator, [one, two, three]) {
      administrator.cluster.crash(three, false)
      yield* administrator.expectWrites([one, two])
      yield* expectResult(administrator, one, remove(two), 'refused')
    },
  },

  'a node is added again before its removal is complete': {
    plan: { services: ['maps', 'locks'] },
    *play(administrator, [one, two, three]) {
      yield* expectResult(administrator, one, remove(three))
      yield* administrator.operator.pause()
      yield* expectResult(administrator, two, add(three))
    },
  },

  'a replaced host returns with an empty disk': { plan: { isAuthenticated: true }, play: returnEmptiedHost },

  'a replaced host returns': { plan: { isAuthenticated: true }, play: returnReplacedHost },

  'members restart while a removed node keeps starting': { play: restartBesideRemovedNodes },

  'two replaced hosts boot together, partitioned from the rest': {
    *play(administrator, [one, two, three]) {
      const { cluster, operator } = administrator
      const old = []
      for (const host of [two, three]) {
        cluster.crash(host, true)
        old.push({ ...cluster.machineOf(host), isSuperseded: true })
        cluster.replaceDisk(host)
        yield* administrator.recover()
        yield* operator.wait(TURNS_PER_SECOND / 2)
      }
      cluster.network.hasFaults = false
      cluster.partition([one])
      for (const host of [two, three]) cluster.crash(host, false)
      const current = [two, three].map(host => cluster.machineOf(host))
      yield* operator.wait(TURNS_PER_SECOND)
      for (const [i, host] of [two, three].entries()) {
        cluster.install(host, old[i]!)
        cluster.start(host, cluster.firstList)
      }
      // The old disk of 3 has recorded the replacement of 2.
      yield* operator.expect('the old host of 2 stops', () => two.process === undefined)
      yield* operator.wait(3 * TURNS_PER_SECOND)
      if (three.replicas[0]!.process?.replica.state === 'active') throw new CommitViolation('the old host of 3 serves')
      cluster.partition()
      yield* operator.expect('the old host of 3 stops', () => three.process === undefined)
      for (const [i, host] of [two, three].entries()) cluster.install(host, current[i]!)
    },
  },

  'nodes with a newer node list return after a forced recovery': {
    *play(administrator, [one, two, three, four, five]) {
      const { cluster, operator } = administrator
      const { checker } = operator.cluster
      yield* expectResult(administrator, one, add(four, false))
      yield* administrator.recover()
      cluster.partition([three])
      yield* expectResult(administrator, one, remove(four))
      yield* operator.expect('4 is dropped', () => !cluster.checker.isListed(four.id))
      for (const host of [one, two, four]) cluster.crash(host, false)
      checker.excuse('forced')
      three.replicas[0]!.process!.replica.forceRecovery()
      yield* expectResult(administrator, three, add(five, false))
      yield* administrator.recover()
      if (!cluster.checker.isListed(five.id)) throw new CommitViolation('a list from before the recovery wins')
    },
  },
}

/** Returns the fault, if there is one. At the end, all listed nodes must recover. */
export async function playMembershipScript(
  name: string,
  seed: number,
  tell?: (line: string) => void,
): Promise<string | undefined> {
  const script = MEMBERSHIP_SCRIPTS[name]
  if (script === undefined) throw new Error(`no script '${name}'`)
  const play = (administrator: Administrator): Turns =>
    script.play(administrator, administrator.cluster.hosts as unknown as Hosts)
  return (await runMembershipHistory(seed, { plan: { ...THREE, ...script.plan }, tell, script: play })).fault
}
