// Creates a node on this thread, together with the library's connection to it. In: its setup, and a driver's network
// and clock. Out: the node as the driver calls it. It uses no socket: node:dgram and the test cluster each supply a
// driver.

import { isDeathNotice } from '../../base/wire/death-notice.js'
import { ClusterNode } from '../../engine/node/node.js'
import type { DrivenNode, NodeOptions } from '../../engine/node/types.js'
import { deliverDeathNotice } from '../../runtime/executive/death-notice.js'
import { LocalPrograms } from '../../runtime/executive/local-programs.js'
import { type ExecutiveSetup, liveMap, nodeConfig } from '../../runtime/executive/setup.js'
import type { EngineListener } from '../core/engine-connection.js'
import { EngineError } from '../core/errors.js'
import { InlineConnection } from './inline-connection.js'
import { inlineEnvironment } from './inline-environment.js'

export interface InlineDriver extends Pick<NodeOptions, 'output' | 'observer'> {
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
}

export function firstAddressOf(setup: ExecutiveSetup, nodeId: number): readonly string[] {
  return setup.transport.members.find(member => member.nodeId === nodeId)?.addresses.slice(0, 1) ?? []
}

export function createInlineNode(setup: ExecutiveSetup, listener: EngineListener, driver: InlineDriver): InlineNode {
  const host = inlineEnvironment(
    {
      killed: reason => driver.fail(new EngineError(reason)),
      leave: reason => driver.output.shutdownRequested(reason),
    },
    () => node.cfg,
  )
  const node: ClusterNode = new ClusterNode({
    config: nodeConfig(setup),
    output: driver.output,
    random: Math.random,
    observer: driver.observer,
    map: liveMap(setup.map),
    host,
    addressesOf: nodeId => firstAddressOf(setup, nodeId),
  })
  const connection = new InlineConnection({
    nodeId: setup.nodeId,
    configuredNodeIds: setup.memberNodeIds,
    cpg: node.cpg,
    programs: tell =>
      new LocalPrograms({
        services: node.services,
        port: node.layer.port,
        tellTime: () => node.advance(driver.now()),
        tell,
      }),
    ...(setup.maxQueuedBytes === undefined ? {} : { maxQueuedBytes: setup.maxQueuedBytes }),
    served: () => driver.wake(),
    notified: driver.notified,
    stop: () => driver.stop(),
  })
  node.onMembership(({ ring, members, synchronised }) => {
    connection.synchronised(synchronised)
    if (synchronised) listener.ringChanged(ring, members)
  })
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
    start: (now, ringSequence) => guarded(() => node.start(now, ringSequence)),
    receive: (now, buf, off, len, from) =>
      guarded(() => {
        if (isDeathNotice(buf, off, len)) deliverDeathNotice(node, now, buf, off)
        else node.receive(now, buf, off, len, from)
      }),
    expire: now => guarded(() => node.expire(now)),
    nextDeadline: () => node.nextDeadline(),
    interfaceChanged: now => guarded(() => node.interfaceChanged(now)),
    leave: now => guarded(() => node.leave(now)),
  }
  return { node, connection, driven }
}
