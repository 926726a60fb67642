// What the histories of the coordination services need from a ring. ring.ts idealises one, and engine-ring.ts runs the
// real engine.

import type { Cluster } from '../../../src/node/cluster/cluster.js'
import type { SimulatedProcess } from './scheduler.js'

/** One run of a node. */
export interface Daemon {
  readonly isFrozen: boolean
  readonly ringMembers: readonly number[]
  /** A cluster handle for the current process. */
  connect(): Cluster
  /** Ends the memberships that carry the commands of this process, as if too many events were unread. */
  overflow(process: SimulatedProcess): void
}

export interface Ring {
  start(nodeId: number, ringSequence: number): Daemon
  /** `isNoticed` is true if the others learn of it from a leave message or a death notice, not a timeout. */
  kill(daemon: Daemon, isNoticed: boolean): void
  setFrozen(daemon: Daemon, isFrozen: boolean): void
  /** Nodes that no list names are on one more side. */
  partition(sides: readonly (readonly number[])[]): void
  /** True while the ring of this node cannot deliver messages. */
  isStalled(daemon: Daemon): boolean
}

/** A node has installed a ring. */
export interface RingChange {
  readonly nodeId: number
  /** The nodes that come from its previous ring. */
  readonly stayed: readonly number[]
  readonly isResized: boolean
}

/** The protocol events at which a fault may start. */
export const PROTOCOL_EVENTS = [
  'grants',
  'acknowledgements',
  'heartbeats',
  'loans',
  'election reports',
  'chunks',
  'ring changes',
] as const
export type ProtocolEvent = (typeof PROTOCOL_EVENTS)[number]
