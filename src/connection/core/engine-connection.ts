// The interface between a cluster handle and its node, which runs in a worker thread, in this thread over node:dgram,
// or in the daemon of this host.

import type { RingIdentity } from '../../engine/totem/types.js'
import type { ServiceReport } from '../../runtime/observe/member-report.js'
import type { NodeMonitor } from '../../runtime/observe/node-monitor.js'
import type { MemberConnection } from './member-connection.js'
import type { PeerControl } from './peer-control.js'
import type { ServiceAccess } from './service-client.js'

export interface EngineListener {
  /** A node on this thread has stood still for its disk, while the thread kept running. */
  held?(ms: number): void
  /** Asked when a health check surveys an embedded node. */
  reportServices?(): ServiceReport
  /** A ring was formed and its services are synchronized. */
  ringChanged(ring: RingIdentity, members: readonly number[]): void
  /** The node has stopped. `error` is undefined after `stop`. This is the last call. */
  ended(error: Error | undefined): void
}

/**
 * Where the node runs: in this process with the native loop or over node:dgram, in the daemon of this host, or in the
 * process that has started this one as a component.
 */
export type EngineKind = 'native' | 'dgram' | 'daemon' | 'agent'

export interface NodePauses {
  /** For how long the node did not run, if such a pause overlaps the last `periodMs`; otherwise 0. */
  pauseWithin(periodMs: number): number
}

export interface EngineConnection {
  readonly engine: EngineKind
  readonly nodeId: number
  /** The ids of all configured nodes, including this one. */
  readonly configuredNodeIds: readonly number[]
  /** Opens connections to the node's services. */
  readonly services: ServiceAccess
  /** Present for embedded nodes only. */
  readonly peers?: PeerControl
  readonly pauses?: NodePauses
  /** Replaces the host report of an embedded node. */
  reportHost?(text: string): void
  /** The engine's counters and membership changes. Present for embedded nodes only. */
  readonly monitor?: NodeMonitor | undefined
  /**
   * Opens the connection for a new group membership. `rung` is called asynchronously whenever the node has completed
   * requests, queued events or freed buffer space for this connection. With `mayRejoin`, the membership survives an
   * outage if the connection reconnects.
   */
  open(rung: () => void, mayRejoin?: boolean): MemberConnection
  /** Closes the connection. An embedded node leaves the ring cleanly and stops. */
  stop(): Promise<void>
}
