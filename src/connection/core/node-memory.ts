// The budgets that follow from the memory of a node (docs/how-to/storage.md). In: this node's setting, and the lowest
// one among the replicas of each service. Out: limits for this node's clients, and for what all replicas must hold.

import { MAX_GROUP_MESSAGE_BYTES } from './assembly.js'
import { type ClusterContext, FeatureKey } from './context.js'

const MIB = 2 ** 20
/** An idle node needs about this much. A lower setting is taken for a number that lacks its unit. */
export const MEMORY_BYTES_MIN = 128 * MIB
/** Node.js, the ring, the watch history, the buffers of the logs, and garbage that is not yet collected. */
const BASE_BYTES = 256 * MIB
/** With less memory, the budgets shrink no further, and a node that uses them all may be killed. */
const SPARE_BYTES_MIN = 96 * MIB
/** The largest message of a group, with the fields of a request around it. */
export const REQUEST_BYTES_MAX = MAX_GROUP_MESSAGE_BYTES + 1024

const NODE_MEMORY = new FeatureKey<NodeMemory>()

/** The limits for all clients of one server together. */
export interface ServerBudgets {
  /** Requests, handles and unread replies. It has room for several requests of the largest size. */
  readonly heldBytes: number
  /** With this many bytes of unread replies, or of running requests, the server stops reading from a connection. */
  readonly pauseBytes: number
  /** Unread events and lists. */
  readonly unreadBytes: number
  /** Open watches and subscriptions. */
  readonly watchBytes: number
  /** Connections over the network. */
  readonly connections: number
}

/** The limits on what every replica must hold. */
export interface ReplicaBudgets {
  /** A request is copied about ten times by the ring, the log and the state. */
  readonly requestBytes: number
  /** The data of all services, as the quota counts it. */
  readonly dataBytes: number
  /** The granted and waiting requests for locks, and separately those for jobs. */
  readonly ticketBytes: number
  /** The sessions of each service. */
  readonly sessions: number
}

function shareOf(memoryBytes: number, divisor: number, max = Number.POSITIVE_INFINITY): number {
  return Math.min(Math.floor(Math.max(memoryBytes - BASE_BYTES, SPARE_BYTES_MIN) / divisor), max)
}

function serverBudgetsOf(memoryBytes: number): ServerBudgets {
  return {
    heldBytes: shareOf(memoryBytes, 4, 1024 * MIB),
    pauseBytes: shareOf(memoryBytes, 64, 16 * MIB),
    unreadBytes: shareOf(memoryBytes, 8, 512 * MIB),
    watchBytes: shareOf(memoryBytes, 8, 2048 * MIB),
    connections: shareOf(memoryBytes, 128 << 10),
  }
}

export function replicaBudgetsOf(memoryBytes: number): ReplicaBudgets {
  return {
    requestBytes: shareOf(memoryBytes, 32, REQUEST_BYTES_MAX),
    // Queues and tickets are on the heap of Node.js, which has at most 4 GiB on any host.
    dataBytes: shareOf(memoryBytes, 6, 4608 * MIB),
    ticketBytes: shareOf(memoryBytes, 12, 2048 * MIB),
    sessions: shareOf(memoryBytes, 32 << 10),
  }
}

export class NodeMemory {
  /** Infinite in a client of the daemon and in a test cluster, which must not lower the limits of others. */
  bytes = Number.POSITIVE_INFINITY
  own = serverBudgetsOf(this.bytes)
  /** The budgets of the smallest replica. */
  shared = replicaBudgetsOf(this.bytes)
  /** The part of `own.watchBytes` that is in use. */
  watchBytes = 0
  /** Called when `shared.requestBytes` has changed. */
  readonly listeners = new Set<() => void>()
  readonly #smallest = new Map<string, number>()

  /** Call it before any service or listener starts. */
  set(bytes: number): void {
    this.bytes = bytes
    this.own = serverBudgetsOf(bytes)
    this.shared = replicaBudgetsOf(bytes)
  }

  smallestIs(service: string, bytes = Number.POSITIVE_INFINITY): void {
    const { requestBytes } = this.shared
    this.shared = replicaBudgetsOf(Math.min(this.bytes, ...this.#smallest.set(service, bytes).values()))
    if (this.shared.requestBytes !== requestBytes) for (const listener of this.listeners) listener()
  }
}

export function memoryOf({ context }: { readonly context: ClusterContext }): NodeMemory {
  return context.feature(NODE_MEMORY, () => new NodeMemory())
}
