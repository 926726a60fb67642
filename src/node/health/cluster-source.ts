// The facts about the node of a cluster handle, for `cluster.health`. In: the handle, and the monitor of an embedded
// engine. Out: the ring and the replicas as they are now. Nothing is kept between calls, because the node list changes.

import type { Wording } from '../../base/program-wording.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ConnectionLostError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { ConfiguredNodes } from '../../connection/core/nodelist/configured-nodes.js'
import type { Timers } from '../../connection/core/timers.js'
import type { Strictness } from '../../connection/core/validation/ignored-input.js'
import { settledWithin } from '../../connection/core/validation/wait-options.js'
import { listenerSourceOf } from '../../coordination/server/listener-reading.js'
import { whyHungWithoutState } from '../../coordination/service/application-replicas.js'
import { loadedReplicas } from '../../coordination/service/service-replica.js'
import { applicationReplicas } from '../../replication/registry.js'
import { type UncoveredReplica, uncoveredReplicas } from '../../replication/uncovered.js'
import type { AvailabilityReading } from '../../runtime/observe/availability-reading.js'
import { EXPLAIN_FORMING } from '../../runtime/observe/keys.js'
import type { ReplicaReading, RingStanding } from '../../runtime/observe/metrics.js'
import type { NodeMonitor } from '../../runtime/observe/node-monitor.js'
import type { Usage } from '../../runtime/observe/usage.js'
import type { HealthSource } from './api.js'
import type { StopVerdict } from './check/service-findings.js'
import { readStallMs } from './explain/read-stall.js'
import type { NodeClients } from './explain/session.js'
import { applicationReadings, serverReadings, serviceReadings } from './replicas.js'
import { standingOf } from './standing.js'

const HEALTH_SOURCE = new FeatureKey<ClusterHealthSource>()

/** The quorum service defers requests while a ring forms, so a longer silence is taken to mean that. */
const QUORUM_WAIT_MS = 1000
const CLOSED = 'the cluster is closed'

export function healthSourceOf(cluster: ClusterHandle): ClusterHealthSource {
  return cluster.context.feature(HEALTH_SOURCE, () => new ClusterHealthSource(cluster))
}

export class ClusterHealthSource implements HealthSource {
  monitor: NodeMonitor | undefined
  /** A termination signal has started the handover, although the cluster is still open. */
  isSignalled = false
  endReason: string | undefined
  /** Resolves when every built-in service that this node is about to start has a status. */
  servicesLoaded: () => Promise<void> = async () => {}
  usage: () => Promise<Usage | undefined> = async () => undefined
  restartProblems?: (mayWrite: boolean) => Promise<readonly string[]>
  stopVerdicts?: (nodeId: number) => Promise<readonly StopVerdict[]>
  showsNames = false
  readonly #cluster: ClusterHandle

  constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
    if (cluster.context.departure.isClosed) this.endReason = CLOSED
    cluster.prependOnceListener('end', error => {
      this.endReason = error === undefined ? CLOSED : `the node has stopped: ${error.message}`
    })
  }

  get timers(): Timers {
    return this.#cluster.context.timers
  }

  get strictness(): Strictness {
    return this.#cluster.context
  }

  get wording(): Wording {
    return this.#cluster.context.wording
  }

  get isStopping(): boolean {
    return this.isSignalled || this.#cluster.context.departure.isClosed
  }

  get isEmbedded(): boolean {
    return this.monitor !== undefined
  }

  get listenerProblem(): string | undefined {
    const { read, credentialProblem } = listenerSourceOf(this.#cluster)
    const expiresAt = read?.().certificateExpiresAt
    if (expiresAt === undefined || expiresAt > Date.now()) return credentialProblem?.()
    return `the server certificate expired at ${new Date(expiresAt).toISOString()}`
  }

  async ring(): Promise<RingStanding> {
    if (this.monitor !== undefined) return this.#withoutFutureVoters(standingOf(await this.monitor.snapshot()))
    const cluster = this.#cluster
    if (!cluster.isConnected) throw new ConnectionLostError('the daemon is not running')
    const [configured, name, quorum, forming] = await Promise.all([
      ConfiguredNodes.of(cluster),
      cluster.cmap.get('totem.cluster_name'),
      this.#quorum(),
      // The quorum service still replies until the members have agreed. A C daemon lacks this key.
      cluster.replicaStats.get(EXPLAIN_FORMING).catch(() => undefined),
    ])
    const stallMs = forming && (await readStallMs({ cmap: cluster.cmap, stats: cluster.replicaStats }))
    const { nodeId, members } = cluster
    const { nodes, voters } = configured.lists ?? { nodes: members, voters: members }
    const isForming = quorum.isForming || (forming?.type === 'str' && forming.value !== 'null')
    const clusterName = name?.type === 'str' ? name.value : ''
    return { nodeId, clusterName, members, nodes, voters, ...quorum, isForming, stallMs }
  }

  async replicas(): Promise<readonly ReplicaReading[]> {
    const served = await serverReadings(this.#cluster.context.serverSocket)
    await this.servicesLoaded()
    return [...(served ?? (await serviceReadings(this.#cluster))), ...this.applications()]
  }

  applications(): readonly ReplicaReading[] {
    return applicationReadings(this.#cluster)
  }

  async uncovered(): Promise<readonly UncoveredReplica[]> {
    const hung = [...applicationReplicas(this.#cluster)].flatMap(([name, replica]) => {
      const reason = whyHungWithoutState(replica)
      return reason === undefined ? [] : { name, reason }
    })
    return [...hung, ...(await uncoveredReplicas(this.#cluster))]
  }

  async availability(): Promise<AvailabilityReading | undefined> {
    return this.#cluster.context.availabilityReading?.()
  }

  withClients<Result>(use: (clients: NodeClients) => Promise<Result>): Promise<Result> {
    return use(this.#cluster)
  }

  /** A node that was added, and has never run, is no voter of any replica. The majority does not need it. */
  #withoutFutureVoters(ring: RingStanding): RingStanding {
    const lists = [...loadedReplicas(this.#cluster).values()].map(({ driver }) => driver?.status.settledVoters)
    const counts = (nodeId: number): boolean =>
      ring.members.includes(nodeId) || lists.some(voters => voters === undefined || voters.includes(nodeId))
    return lists.length === 0 ? ring : { ...ring, voters: ring.voters.filter(counts) }
  }

  async #quorum(): Promise<Pick<RingStanding, 'isQuorate' | 'isForming'>> {
    const { cmap, quorum } = this.#cluster
    if (!(await cmap.get('quorum.provider'))?.value) return { isQuorate: undefined, isForming: false }
    let result = { isQuorate: false, isForming: true }
    const reply = quorum.isQuorate().then(isQuorate => {
      result = { isQuorate, isForming: false }
    })
    await settledWithin(QUORUM_WAIT_MS, reply)
    return result
  }
}
