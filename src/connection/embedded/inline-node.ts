// Creates a node on this thread, together with the library's connection to it. In: its setup, and a driver's network
// and clock. Out: the node as the driver calls it. It uses no socket: node:dgram and the test cluster each supply a
// driver.

import type { LogSink } from '../../base/log-types.js'
import { tune } from '../../engine/config/tuning.js'
import { ClusterNode } from '../../engine/node/node.js'
import type { DrivenNode, NodeOptions } from '../../engine/node/types.js'
import { RELOAD_TOTEM_KEY } from '../../engine/services/cfg/reload.js'
import type { CfgService } from '../../engine/services/cfg/service.js'
import { type CfgEnvironment, type LinkStatusSource, NO_LINKS } from '../../engine/services/cfg/types.js'
import type { LiveMap } from '../../engine/services/cmap/live-map.js'
import { LocalPrograms } from '../../runtime/executive/local-programs.js'
import { NodeReporter } from '../../runtime/executive/node-reporter.js'
import { Peers } from '../../runtime/executive/peers.js'
import { type ExecutiveSetup, liveMap, nodeConfig } from '../../runtime/executive/setup.js'
import { inspectEmbeddedHost } from '../../runtime/executive/state-folders.js'
import type { RingTransport, TransportTuning } from '../../runtime/executive/transport/transport.js'
import type { PeerTransport } from '../../runtime/net/peer-transport.js'
import type { EngineConnection, EngineListener } from '../core/engine-connection.js'
import { EngineError } from '../core/errors.js'
import { InlineConnection } from './inline-connection.js'
import { LocalPeers } from './local-peers.js'

export interface InlineDriver extends Pick<NodeOptions, 'output' | 'observer' | 'totemEvent' | 'tokenReceived'> {
  readonly monitor?: EngineConnection['monitor']
  /** `tune` is called when a new node list has changed the timers. */
  readonly transport: PeerTransport & { tune?(tuning: TransportTuning): void }
  /** The link status for clients. If omitted, there are no links. */
  readonly links?: LinkStatusSource
  /** The state of the links, for this node's report. */
  readonly readings?: RingTransport['readings']
  /** Starts a lookup, whose result must come back through `answered` of the node, in a later call. */
  lookUp(name: string): void
  now(): number
  /** Called after the library has called the node, because its deadlines may have changed. */
  wake(): void
  /** Called just before group members are notified of their events. */
  readonly notified?: () => void
  /** True once the node has stopped; it is not called any more. */
  isOver(): boolean
  /** Stops the node at once, without notice to the others. */
  fail(error: EngineError): void
  /** The application has closed the cluster: leaves the ring and stops. */
  stop(): Promise<void>
}

export interface InlineNode {
  readonly node: ClusterNode
  readonly connection: InlineConnection
  readonly driven: DrivenNode
  readonly addressesOf: Peers['addressesOf']
  answered(name: string, addresses: readonly string[], failure?: string): void
}

export function createInlineNode(setup: ExecutiveSetup, listener: EngineListener, driver: InlineDriver): InlineNode {
  const host = inlineEnvironment(
    {
      killed: reason => driver.fail(new EngineError(reason)),
      leave: reason => driver.output.shutdownRequested(reason),
    },
    () => node.cfg,
    driver.links,
  )
  const map = liveMap(setup.map)
  const run = (work: () => void): void => {
    guarded(() => {
      node.advance(driver.now())
      work()
    })
    driver.wake()
  }
  const { peers, control } = createInlinePeers({
    setup,
    map,
    transport: driver.transport,
    log: driver.output.log,
    now: () => driver.now(),
    lookUp: name => driver.lookUp(name),
    tuned: tuning => {
      driver.transport.tune?.(tuning)
      node.setTotemParameters(driver.now(), tuning.totem)
    },
    connect: () => node.connect(driver.now()),
    run,
    wake: () => driver.wake(),
  })
  const addressesOf = (nodeId: number): readonly string[] => peers.addressesOf(nodeId)
  const { servicesFolder } = setup
  const inspect = async (): Promise<void> => {
    const inspection = await inspectEmbeddedHost(servicesFolder, listener.reportServices?.())
    run(() => reporter.inspected(inspection))
  }
  const reporter: NodeReporter = new NodeReporter({
    setup,
    map,
    members: () => node.ring.members,
    links: { readings: driver.readings },
    now: () => driver.now(),
    inspectionWanted: () => void inspect(),
  })
  const node: ClusterNode = new ClusterNode({
    config: nodeConfig(setup),
    output: driver.output,
    random: Math.random,
    hostReport: setup.hostReport,
    reporter,
    whileIsolated: peers.whileIsolated,
    admits: peers.admits,
    observer: driver.observer,
    totemEvent: (now, event) => {
      if (event.kind === 'membershipFormed') reporter.joined(now, event.joined)
      driver.totemEvent?.(now, event)
    },
    tokenReceived: driver.tokenReceived,
    map,
    host,
    addressesOf,
  })
  const connection = new InlineConnection({
    nodeId: setup.nodeId,
    configuredNodeIds: setup.memberNodeIds,
    peers: control,
    monitor: driver.monitor,
    cpg: node.cpg,
    programs: tell =>
      new LocalPrograms({
        services: node.services,
        port: node.layer.port,
        tellTime: () => node.advance(driver.now()),
        tell,
      }),
    ...(setup.maxQueuedBytes === undefined ? {} : { maxQueuedBytes: setup.maxQueuedBytes }),
    tellTime: () => node.advance(driver.now()),
    served: () => driver.wake(),
    notified: driver.notified,
    stop: () => driver.stop(),
  })
  node.onMembership(({ ring, members, synchronised }) => {
    peers.ringChanged(members)
    connection.synchronised(synchronised)
    if (synchronised) listener.ringChanged(ring, members)
  })
  connection.reportHost = text => run(() => node.cmap.reportHost(text))
  node.onReady(() => connection.ready())

  /** An exception inside the node stops the node, not the application. */
  const guarded = (work: () => void): void => {
    if (driver.isOver()) return
    try {
      work()
    } catch (error) {
      driver.fail(new EngineError(error instanceof Error ? error.message : String(error), { cause: error }))
      return
    }
    connection.worked()
  }
  const driven: DrivenNode = {
    start: (now, ringSequence) =>
      guarded(() => {
        peers.start()
        node.start(now, ringSequence)
      }),
    receive: (now, buf, off, len, from) => guarded(() => node.receive(now, buf, off, len, from)),
    deathNotice: (now, nodeId, hash) => guarded(() => node.deathNotice(now, nodeId, hash)),
    expire: now =>
      guarded(() => {
        peers.work(now)
        node.expire(now)
      }),
    nextDeadline: () => Math.min(node.nextDeadline(), peers.nextDeadline()),
    interfaceChanged: now => guarded(() => node.interfaceChanged(now)),
    leave: now => guarded(() => node.leave(now)),
  }
  const answered = (name: string, addresses: readonly string[], failure?: string): void =>
    run(() => peers.take({ kind: 'answer', name, addresses, failure }))
  return { node, connection, driven, addressesOf, answered }
}

// Implements administrative commands for a node that runs on the application's thread. The node can be stopped, but has
// no access to the host's files or programs. In: calls of the configuration service. Out: requests to stop the node.

interface InlineEnds {
  /** Stops the node immediately, without notifying the other nodes. */
  killed(reason: string): void
  /** Leaves the ring gracefully. */
  leave(reason: string): void
}

/**
 * Creates the cfg service's environment. `cfg` is a getter, because the service and its environment depend on each
 * other.
 */
export function inlineEnvironment(
  ends: InlineEnds,
  cfg: () => CfgService,
  links: LinkStatusSource = NO_LINKS,
): CfgEnvironment {
  return {
    links,
    killed: reason => ends.killed(reason),
    othersKilled() {},
    shutdown: reason => ends.leave(reason),
    readConfiguration: () =>
      cfg().configurationRead({
        kind: 'unreadable',
        problem: 'this node is configured by its program and has no configuration file',
      }),
    refuses: () => undefined,
    apply() {},
    reopenLogFiles: () => cfg().logFilesReopened(false),
    loadCrypto: () => false,
    activateCrypto() {},
    cleanUpCrypto() {},
  }
}

// Connects the peers of a node on this thread to its driver and to the application. In: the node's map, the driver's
// transport and resolver. Out: the node's end and the application's end. Messages pass between them through the event
// loop, as they do between threads, so application code never runs inside the node.

interface InlinePeersOptions {
  readonly setup: ExecutiveSetup
  readonly map: LiveMap
  readonly transport: PeerTransport
  readonly log: LogSink
  readonly now: () => number
  readonly lookUp: (name: string) => void
  /** Called when the node list has changed the timers. */
  readonly tuned: (tuning: TransportTuning) => void
  readonly connect: () => void
  /** Runs work inside the node, unless it has stopped. */
  readonly run: (work: () => void) => void
  readonly wake: () => void
}

function createInlinePeers(options: InlinePeersOptions): { peers: Peers; control: LocalPeers } {
  const { setup, map, transport, log, now, lookUp, tuned, connect, run, wake } = options
  const control = new LocalPeers(setup, message => queueMicrotask(() => run(() => peers.take(message))))
  const peers = new Peers({
    setup,
    map,
    transport,
    clock: now,
    log,
    lookUp,
    tell: message => queueMicrotask(() => control.take(message)),
    connect,
    wake,
  })
  map.track(RELOAD_TOTEM_KEY, ({ after }) => {
    const tuning = after?.value === 0 ? tune(map, setup.tuning) : undefined
    if (!tuning?.ok) return
    for (const [key, value] of tuning.published) map.set(key, value)
    tuned(tuning)
  })
  return { peers, control }
}
