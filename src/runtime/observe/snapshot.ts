// The state of a node at one moment, as plain data that the executive sends to the main thread, for metrics and the
// status page. Taken on request, at most a few times per second.

import type { SharedCounts } from '../../base/wire/shared-counts.js'
import type { TotemStats } from '../../engine/totem/events.js'
import type { FastPathCounts } from '../../engine/totem/ordering/fast-path/counts.js'
import type { LinkReading } from './membership-journal.js'
import type { FormingRing } from './membership-record.js'
import type { SickReport } from './sickness.js'

/** One of this node's rings. */
export interface RingReading {
  readonly number: number
  readonly address: string
  /** True if the ring is marked FAULTY, so that no messages are sent on it. */
  readonly faulty: boolean
  /** The status text that corosync-cfgtool shows. */
  readonly status: string
}

/** The quorum device, as this node sees it. */
export interface DeviceReading {
  /** Empty until the device has registered on some node. */
  readonly name: string
  readonly votes: number
  /** Its daemon, such as corosync-qdevice, is connected to this node. */
  readonly registered: boolean
  /** Its daemon polls in time. It may do so without having reached its server. */
  readonly alive: boolean
  readonly castsVote: boolean
}

export interface NodeSnapshot {
  /** The time of the snapshot, in ms since 1970. */
  readonly time: number
  readonly nodeId: number
  readonly clusterName: string
  /** Why packets are not encrypted although the configuration seems to ask for it. */
  readonly clearText?: string | undefined
  readonly ring: { readonly nodeId: number; readonly seq: number }
  readonly state: string
  /** The ring works, and the services of all members agree. */
  readonly synchronised: boolean
  /** The ring being formed; undefined while the ring is operational. */
  readonly forming?: FormingRing | undefined
  /** The time since the last token, only while the ring is stalled. */
  readonly stallMs?: number | undefined
  readonly sickness?: SickReport | undefined
  readonly members: readonly number[]
  readonly nodes: readonly {
    readonly nodeId: number
    readonly name: string
    readonly addresses: readonly string[]
    readonly member: boolean
    readonly votes: number
    /** False for a node with `shared_state: no`. */
    readonly sharedState: boolean
    /** How long the node has stalled the ring since this node started. */
    readonly stallMs?: number
  }[]
  readonly totem: Readonly<TotemStats>
  readonly token: {
    /** The mean time between two token visits. An idle ring holds the token, which lengthens it. */
    readonly meanIntervalMs: number
    /** The duration of one token rotation; 0 while the ring is idle. */
    readonly rotationMs: number
    readonly timeoutMs: number
    readonly counts: readonly number[]
    readonly sumMs: number
  }
  readonly fastPath: Readonly<FastPathCounts> & { readonly isOn: boolean }
  /** A histogram of the timer delay in the executive's thread. */
  readonly delay: { readonly counts: readonly number[]; readonly sumMs: number }
  /** Free slots in the send queue. */
  readonly queueFree: number
  readonly transport: { readonly receivedBytes: number; readonly sentBytes: number; readonly sendFailures: number }
  /** `failures`: how often the link has gone down. */
  readonly links: readonly (LinkReading & {
    readonly failures: number
    readonly avoided?: 'lossy' | 'silent' | undefined
  })[]
  /** Redundant rings of the generations 1.4 and 2.4; undefined with 3.x. */
  readonly rings?: readonly RingReading[] | undefined
  readonly quorum: {
    readonly hasProvider: boolean
    readonly quorate: boolean
    readonly expected: number
    readonly highestExpected: number
    /** Includes the votes of the quorum device while it votes for this node. */
    readonly total: number
    readonly needed: number
    /** Undefined if no quorum device is configured or registered. */
    readonly device?: DeviceReading | undefined
  }
  readonly groups: readonly { readonly name: string; readonly members: number; readonly isBuiltIn: boolean }[]
  readonly programs: number
  /** Counts from the coordination services; undefined if no coordination server runs on this host. */
  readonly shared?: SharedCounts | undefined
  /** Heap of the executive's thread, bytes. */
  readonly heapBytes: number
}
