// A node on the fake ring with the services of a daemon: cmap, cpg, quorum, and votequorum where the map says so.

import type { LogLevel } from '../../../src/base/log-types.js'
import type { QuorumView } from '../../../src/base/wire/quorum-ipc.js'
import type { Compatibility } from '../../../src/base/wire/service-wire.js'
import { LiveMap } from '../../../src/engine/services/cmap/live-map.js'
import { CmapService } from '../../../src/engine/services/cmap/service.js'
import { CpgService } from '../../../src/engine/services/cpg/service.js'
import type { OpenaisStore } from '../../../src/engine/services/openais/peers.js'
import { quorumProvider } from '../../../src/engine/services/quorum/provider.js'
import { QuorumService } from '../../../src/engine/services/quorum/service.js'
import { type RingGeneration, ServiceLayer } from '../../../src/engine/services/service-layer.js'
import { VotequorumService } from '../../../src/engine/services/votequorum/service.js'
import { Votequorum7Service } from '../../../src/engine/services/votequorum/version7.js'
import { type FakeCluster, FakeNode, NET_MTU } from './fake-ring.js'

export interface ServiceNodeOptions {
  /** totem.config_version. */
  readonly configVersion?: bigint
  readonly reusableHandles?: boolean
  readonly littleEndian?: boolean
  /** The ring generation. Defaults to 3.x. */
  readonly generation?: RingGeneration
  readonly compatibility?: Compatibility | undefined
  /** The configuration map; with quorum.provider in it there is votequorum. */
  readonly map?: LiveMap
  readonly openaisStore?: OpenaisStore | undefined
}

export class ServiceNode extends FakeNode {
  readonly layer: ServiceLayer
  readonly cpg: CpgService
  readonly cmap: CmapService
  readonly quorum: QuorumService
  readonly votequorum: VotequorumService | undefined
  /** Replaces votequorum on 1.4 rings. */
  readonly votequorum7: Votequorum7Service | undefined
  readonly map: LiveMap
  now = 0
  readonly logged: string[] = []
  readonly shutdowns: string[] = []
  readyCalls = 0
  onReady: () => void = () => {}
  #messagesBefore = 0

  constructor(id: number, options: ServiceNodeOptions = {}) {
    super(id)
    this.queue.littleEndian = options.littleEndian ?? true
    const log = (level: LogLevel, subsystem: string, message: string) => {
      this.logged.push(`${level} ${subsystem} ${message}`)
    }
    this.map = options.map ?? new LiveMap()
    this.layer = new ServiceLayer({
      map: this.map,
      openaisStore: options.openaisStore,
      nodeId: id,
      createRing: () => this.queue,
      netMtu: NET_MTU,
      generation: options.generation,
      compatibility: options.compatibility,
      log,
      ready: () => {
        this.readyCalls++
        this.cmap.retry()
        this.onReady()
      },
    })
    const { port } = this.layer
    if (options.configVersion !== undefined) {
      this.map.set('totem.config_version', { type: 'u64', value: options.configVersion })
    }
    this.cmap = new CmapService({
      port,
      map: this.map,
      log,
      shutdown: reason => this.shutdowns.push(reason),
      // Every node has two links, the ones with numbers 0 and 2.
      addressesOf: node => [`10.0.0.${node}`, '', `fd00::${node}`],
    })
    this.cpg = new CpgService({ port, log, reusableHandles: options.reusableHandles ?? true })
    const provider = quorumProvider(this.map.getString('quorum.provider') ?? '', log)
    this.quorum = new QuorumService({ log, provider })
    const { map } = this
    const report = (view: QuorumView) => this.quorum.report(view)
    if (provider === 'votequorum' && port.wire.oldMessages) {
      const killed = (reason: string) => this.shutdowns.push(reason)
      this.votequorum7 = new Votequorum7Service({ port, map, log, report, killed })
      this.layer.register(this.votequorum7)
    } else if (provider === 'votequorum') {
      this.votequorum = new VotequorumService({ port, map, log, now: () => this.now, report })
      this.layer.register(this.votequorum)
    }
    if (provider === 'ykd') this.layer.useYkd({ nodeId: id, log, report })
    // Registered out of id order, to check that the barrier sorts the services.
    this.layer.register(this.quorum)
    this.layer.register(this.cpg)
    this.layer.register(this.cmap)
    this.upper = this.layer
  }

  override packetBegins(): void {
    this.#messagesBefore = this.layer.reassembly.stats.receivedMessages
  }

  /** Place in the total order of what is being delivered: ring, packet, message in the packet. */
  get place(): { readonly ring: string; readonly packet: number; readonly message: number } {
    const { nodeId, seq } = this.ring!.identity
    const message = this.layer.reassembly.stats.receivedMessages - this.#messagesBefore
    return { ring: `${nodeId}.${seq}`, packet: this.delivered, message }
  }
}

/** Adds the node and has it form a ring of its own, as after start. */
export function startNode(cluster: FakeCluster, id: number, options: ServiceNodeOptions = {}): ServiceNode {
  const node = new ServiceNode(id, options)
  cluster.add(node)
  node.layer.table.start()
  cluster.run(cluster.form([id]))
  return node
}
