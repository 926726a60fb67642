// What a cluster handle needs of the node behind it, wherever that runs: in a worker thread, on this very thread over
// node:dgram, or in a daemon of this host.

import type { RingIdentity } from '../../engine/totem/types.js'
import type { MemberConnection } from './member-connection.js'
import type { ServiceAccess } from './service-client.js'

export interface EngineListener {
  /** The node has completed requests, queued events or freed space. */
  readonly rung: () => void
  /** A ring was formed and its services are in step. */
  ringChanged(ring: RingIdentity, members: readonly number[]): void
  /** The node has ended; `error` is undefined when it was asked to. Nothing follows. */
  ended(error: Error | undefined): void
}

/**
 * What runs the node: a thread of this program with the native loop, this thread over node:dgram, a daemon of this
 * host, or the program that has started this one as a component.
 */
export type EngineKind = 'native' | 'dgram' | 'daemon' | 'agent'

export interface EngineConnection {
  readonly engine: EngineKind
  readonly nodeId: number
  /** Node ids of the configuration, this one included. */
  readonly configuredNodeIds: readonly number[]
  /** The way to the node's services. */
  readonly services: ServiceAccess
  /** A channel for a new member that is about to join. */
  open(): MemberConnection
  /** The program is done: a node of its own leaves the ring in order and ends. */
  stop(): Promise<void>
}
