// The systems of the sick-node benchmark, grouped by the guarantee of a write, and what a trial needs from a cluster.

import { Testbed } from '../../test/support/testbed/testbed.js'
import { DisturbedRing } from '../comparison/disturbed-ring.js'
import type { Outcome, Period } from '../comparison/outcome.js'
import type { Engine } from '../watched-ring.js'
import type { FaultTarget } from './faults.js'
import { EmbeddedCluster, EtcdCluster } from './stores.js'
import type { Writer } from './writer.js'

/** Only daemons report `noQuorumMs`: they deliver messages without quorum, whereas a store stalls. */
export type Losses = Partial<Pick<Outcome, 'membersLost' | 'noQuorumMs'>>

export interface SickCluster extends FaultTarget {
  /** Starts all nodes, and resolves when the cluster has been complete for `quietMs`. */
  form(quietMs: number): Promise<void>
  /** Resolves when all nodes are members. The start of other clusters may have delayed one until it was removed. */
  recovered(): Promise<void>
  startWriter(node: number, intervalMs: number): Promise<Writer>
  /** Throws if a node has exited by itself. */
  expectRunning(): void
  lossesSeenBy(node: number, period: Period): Losses
  logs(): string
  down(): Promise<void>
}

export interface System {
  readonly name: string
  readonly title: string
  /** Only systems with the same kind of write share a table. */
  readonly write: 'message' | 'commit'
  /** Which goals apply; none for the other products. */
  readonly goals?: 'default' | 'key' | undefined
  /** Needs etcd. Its members have no order, so one victim stands for all. */
  readonly isEtcd?: true
  readonly create: (nodes: number, victim: number) => Promise<SickCluster>
}

/** The node of the writer: the victim's predecessor, which is not part of a broken pair. */
export function writerOf(nodes: number, victim: number): number {
  return victim === 1 ? nodes : victim - 1
}

function daemons(name: string, title: string, engine: Engine, goals?: System['goals']): System {
  const totem = goals === 'key' ? 'remove_slow_nodes: yes' : ''
  return { name, title, write: 'message', goals, create: nodes => DisturbedRing.create({ nodes }, () => engine, totem) }
}

function embedded(name: string, title: string, goals: System['goals']): System {
  const create: System['create'] = async hosts => new EmbeddedCluster(await Testbed.create({ hosts }), goals === 'key')
  return { name, title, write: 'commit', goals, create }
}

function etcd(role: 'follower' | 'leader'): System {
  const create: System['create'] = async (hosts, victim) =>
    new EtcdCluster(await Testbed.create({ hosts }), role === 'leader' ? victim : writerOf(hosts, victim))
  return { name: `etcd-${role}`, title: `etcd, sick ${role}`, write: 'commit', isEtcd: true, create }
}

export const SYSTEMS: readonly System[] = [
  daemons('c', 'C daemon', 'c'),
  daemons('ours', 'our daemon', 'ours', 'default'),
  daemons('ours+key', 'with `remove_slow_nodes`', 'ours', 'key'),
  etcd('follower'),
  etcd('leader'),
  embedded('embedded', 'embedded node', 'default'),
  embedded('embedded+key', 'with `removeSlowNodes`', 'key'),
]
