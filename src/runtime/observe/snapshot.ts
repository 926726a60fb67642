// The state of a node at one moment, as plain data that the executive sends to the main thread, for metrics and the
// status page. Taken on request, at most a few times per second.

import type { SharedCounts } from '../../base/wire/shared-counts.js'
import type { TotemStats } from '../../engine/totem/events.js'
import type { LinkReading } from './membership-journal.js'
import type { FormingRing } from './membership-record.js'

/** One of this node's rings. */
export interface RingReading {
  readonly number: number
  readonly address: string
  /** Nothing is sent on it. */
  readonly faulty: boolean
  /** What corosync-cfgtool shows. */
  readonly status: string
}

export interface NodeSnapshot {
  /** ms since 1970. */
  readonly time: number
  readonly nodeId: number
  readonly clusterName: string
  /** Why packets are not encrypted although the configuration seems to ask for it. */
  readonly clearText?: string | undefined
  readonly ring: { readonly nodeId: number; readonly seq: number }
  readonly state: string
  /** The ring works, and the services of all members agree. */
  readonly synchronised: boolean
  /** Undefined while the ring works. */
  readonly forming?: FormingRing | undefined
  readonly members: readonly number[]
  readonly nodes: readonly {
    readonly nodeId: number
    readonly name: string
    readonly addresses: readonly string[]
    readonly member: boolean
    readonly votes: number
  }[]
  readonly totem: Readonly<TotemStats>
  readonly token: {
    /** Between two visits; a ring at rest holds the token back. */
    readonly meanIntervalMs: number
    /** How long it takes to come round; 0 while the ring had nothing to do. */
    readonly rotationMs: number
    readonly timeoutMs: number
    readonly counts: readonly number[]
    readonly sumMs: number
  }
  /** How late the executive's thread comes to its timers. */
  readonly delay: { readonly counts: readonly number[]; readonly sumMs: number }
  /** Free places in the queue of packets. */
  readonly queueFree: number
  readonly transport: { readonly receivedBytes: number; readonly sentBytes: number; readonly sendFailures: number }
  readonly links: readonly LinkReading[]
  /** Redundant rings of the generations 1.4 and 2.4; undefined with 3.x. */
  readonly rings?: readonly RingReading[] | undefined
  readonly quorum: {
    readonly quorate: boolean
    readonly expected: number
    readonly highestExpected: number
    readonly total: number
    readonly needed: number
  }
  readonly groups: readonly { readonly name: string; readonly members: number }[]
  readonly programs: number
  /** What programs share; undefined without a host of shared services on this machine. */
  readonly shared?: SharedCounts | undefined
  /** Heap of the executive's thread, bytes. */
  readonly heapBytes: number
}
