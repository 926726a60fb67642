// One run of a node of a test cluster, from its start until it is killed or closed. In: its id, the network and the
// clock. Out: a `Cluster` on the real engine. It is configured like a node of `startNode`, without reading the host.

import type { LogSink } from '../base/log-types.js'
import { HAND_OVER_MS } from '../connection/core/departure.js'
import type { EngineConnection, EngineListener } from '../connection/core/engine-connection.js'
import { EngineError } from '../connection/core/errors.js'
import { applicationRecord } from '../connection/embedded/application-log.js'
import { createInlineNode, type InlineNode } from '../connection/embedded/inline-node.js'
import { configurationText, type NodeDescription } from '../connection/embedded/node-description.js'
import { loadedReplicas, unusedGroups } from '../coordination/service/service-replica.js'
import { hostReportOf } from '../coordination/storage/host-marker.js'
import { SERVICE_STORAGE } from '../coordination/storage/service-storage.js'
import { loadConfiguration, problemLines } from '../engine/config/index.js'
import { Cluster } from '../node/cluster/cluster.js'
import { holdServices, servicesLoaded } from '../node/operations/services.js'
import { APPLICATION_DISK } from '../replication/storage/default-folder.js'
import { StoredApplications } from '../replication/storage/stored-applications.js'
import { type ExecutiveSetup, executiveSetup } from '../runtime/executive/setup.js'
import type { LogRecord } from '../runtime/log/record.js'
import { levelRank } from '../runtime/log/settings.js'
import { type MemoryDisk, MemoryDiskStorage } from './memory-disk.js'
import type { MemoryNetwork } from './memory-network.js'
import type { Scheduler } from './scheduler.js'

/** How long a leaving node waits for the final messages of its services. */
const DRAIN_MS = 1000
const PORT = 5405
const LOG_RANK = levelRank('info')
/** An idle ring holds the token after this many rotations. The default of 30 would only slow down tests. */
const IDLE_ROTATIONS = 4

/** The parts that the nodes of a test cluster share. */
export interface TestSite {
  readonly nodeIds: readonly number[]
  readonly network: MemoryNetwork
  readonly scheduler: Scheduler
  /** The names of the services that all nodes run. */
  readonly services: Set<string>
  /** Called when a node starts using these services, because their first start needs all nodes. */
  addServices(names: readonly string[]): void
  readonly log: ((record: LogRecord, nodeId: number) => void) | undefined
  readonly isStrict: boolean
  /** Called when a node has left the ring gracefully. Resolves when the other nodes have noticed. */
  left(): Promise<void>
}

export class TestNode {
  readonly cluster: Cluster
  readonly disk: MemoryDisk
  readonly #site: TestSite
  readonly #nodeId: number
  #loadedServices = 0
  #engine: (InlineNode & { readonly listener: EngineListener }) | undefined

  constructor(site: TestSite, nodeId: number, disk: MemoryDisk) {
    this.disk = disk
    this.#site = site
    this.#nodeId = nodeId
    const cluster = new Cluster(listener => this.#attach(listener))
    const { context } = cluster
    const { log } = site
    context.timers = site.scheduler
    context.isStrict = site.isStrict
    context.logger = log && (record => levelRank(record.level) <= LOG_RANK && log(applicationRecord(record), nodeId))
    context.unlistedGroups = () => unusedGroups(cluster)
    context.departure.handOverMs = HAND_OVER_MS
    context.feature(SERVICE_STORAGE, () => new MemoryDiskStorage(cluster, disk))
    context.feature(APPLICATION_DISK, () => disk)
    this.cluster = cluster
    const stored = new StoredApplications(disk, { needsFolder: true, warn: text => context.alert('warning', text) })
    disk.stored = stored
    stored.onChange = () => this.#engine?.connection.reportHost?.(hostReportOf(undefined, stored))
    stored.loaded.then(() => stored.onChange?.())
    this.#engine?.driven.start(site.network.nowMs, disk.ringSequence)
  }

  get isRunning(): boolean {
    return this.#engine !== undefined
  }

  /** Starts the services. Resolves when their code is loaded, which takes real time. */
  async startServices(names: readonly string[]): Promise<void> {
    if (!this.isRunning) return
    holdServices(this.cluster, names)
    await servicesLoaded(this.cluster)
  }

  /** Stops at once, without notice to the other nodes. `error` is undefined after `close`. */
  end(error: Error | undefined): void {
    const engine = this.#engine
    if (engine === undefined) return
    this.#engine = undefined
    this.#site.network.detach(this.#nodeId)
    engine.listener.ended(error)
    engine.connection.ended()
  }

  #attach(listener: EngineListener): EngineConnection {
    const { network, scheduler, nodeIds } = this.#site
    const nodeId = this.#nodeId
    const log: LogSink = (level, subsystem, message) =>
      this.cluster.context.logger?.({ timeMs: scheduler.timeOfDay(), level, subsystem, message })
    const totem = { seqno_unchanged_const: IDLE_ROTATIONS, fast_path: 'yes' }
    const setup = testSetup({ nodeId, nodes: nodeIds.map(id => ({ nodeId: id })), totem })
    const engine: InlineNode = createInlineNode(setup, listener, {
      output: {
        network: network.interfaceOf(nodeId),
        persistRingSequence: sequence => {
          this.disk.ringSequence = sequence
        },
        shutdownRequested: reason => this.#leave(new EngineError(`the node has left: ${reason}`)),
        // Skip log lines that the engine emits during its construction, before this node is running.
        log: (...line) => this.isRunning && log(...line),
      },
      transport: network.transportOf(nodeId, setup.transport.members, PORT),
      // The test cluster has no name server.
      lookUp: name => queueMicrotask(() => engine.answered(name, [])),
      now: () => network.nowMs,
      wake: () => this.#called(),
      notified: () => network.activity++,
      isOver: () => !this.isRunning,
      fail: error => this.end(error),
      stop: () => this.#leave(undefined),
    })
    this.#engine = { ...engine, listener }
    network.attach(engine)
    engine.connection.services.timers = scheduler
    return engine.connection
  }

  #called(): void {
    const site = this.#site
    site.network.wake()
    const loaded = loadedReplicas(this.cluster)
    if (loaded.size === this.#loadedServices) return
    this.#loadedServices = loaded.size
    site.addServices([...loaded.keys()].filter(name => !site.services.has(name)))
  }

  async #leave(error: Error | undefined): Promise<void> {
    const { network, scheduler } = this.#site
    // Yield first, because the caller may be the engine itself.
    await Promise.resolve()
    if (this.#engine === undefined) return
    const { node, driven } = this.#engine
    node.prepareToLeave(network.nowMs)
    network.wake()
    await scheduler.runUntil(() => node.drained, DRAIN_MS)
    driven.leave(network.nowMs)
    network.wake()
    this.end(error)
    await this.#site.left()
  }
}

/** A cluster without addresses. */
export interface TestDescription extends Omit<NodeDescription, 'nodes'> {
  readonly nodes: readonly Omit<NodeDescription['nodes'][number], 'address'>[]
}

/**
 * Builds a test node's setup. Its addresses, from the RFC 5737 documentation range, appear only in the configuration
 * map.
 */
export function testSetup(description: TestDescription): ExecutiveSetup {
  const { nodeId } = description
  const addressOf = (id: number): string => `192.0.2.${id}`
  const nodes = description.nodes.map(node => ({ ...node, address: addressOf(node.nodeId) }))
  const text = configurationText({ ...description, nodes, port: PORT })
  const result = loadConfiguration({
    path: '(test cluster)',
    read: () => new TextEncoder().encode(text),
    list: () => [],
    host: {
      hostname: '',
      interfaces: [{ name: 'own', family: 4, address: addressOf(nodeId), prefix: 32 }],
      resolve: () => [],
      userId: () => undefined,
      groupId: () => undefined,
    },
    environment: {},
    isEmbedded: true,
    withoutDefaultEncryption: true,
  })
  if (!result.ok) throw new EngineError(result.problems.flatMap(problemLines).join('\n'))
  return executiveSetup(result.configuration, { otherwise: -1, ranks: {} }, { stateDir: undefined })
}
