// The timeline data that collect.ts produces and the page reads; both builds compile this file. Times are virtual ms.
// Lanes are indices into `nodes`, rings are indices into `rings`, and -1 means none. The size is bounded regardless of
// the run's length.

export interface TimelineData extends TimelineHead {
  readonly endMs: number
  /** Node ids, one lane each. */
  readonly nodes: readonly number[]
  readonly rings: readonly TimelineRing[]
  /** Each lane's phases, covering the whole run without gaps or overlaps. */
  readonly phases: readonly (readonly Phase[])[]
  readonly faults: readonly FaultSpan[]
  readonly marks: readonly Mark[]
  /** The packet counts of each lane. */
  readonly traffic: readonly Traffic[]
  readonly lines: readonly StoryLine[]
  /** Descriptions of what was omitted to keep the file small. */
  readonly limits: readonly string[]
}

export interface TimelineHead {
  readonly title: string
  readonly verdict: string
  readonly passed: boolean
  readonly facts: readonly string[]
}

export interface TimelineRing {
  readonly name: string
  /** The members of the regular configuration, or empty if no node installed it. */
  readonly members: readonly number[]
  /**
   * The palette index, or -1 if no node installed the ring. Concurrent rings get different colours if there are enough.
   */
  readonly colour: number
}

/**
 * The number of ring colours. The first half is for multi-node rings, and the paler second half for single-node rings.
 */
export const PALETTE_SIZE = 24

export type PhaseKind =
  | 'down'
  | 'gather'
  | 'commit'
  | 'recovery'
  /** The ring is installed, the services are being synchronised. */
  | 'synchronising'
  | 'operational'
  /** A placeholder for all of a node's phases beyond the limit on phases per node. */
  | 'more'

export interface Phase {
  readonly kind: PhaseKind
  readonly from: number
  readonly to: number
  /** The node's installed ring. While a new ring forms, this is the previous one. */
  readonly ring: number
  /** The ring being formed (commit, recovery). */
  readonly target: number
  /** Notes on events during the phase, such as gather reasons and failure declarations. */
  readonly notes: readonly string[]
  /** While a ring is installed: why the node began to form it, and which nodes it declared failed on the way. */
  readonly causes: readonly string[]
}

export interface FaultSpan {
  /** The fault kind, as defined in faults.ts. */
  readonly kind: string
  readonly from: number
  readonly to: number
  readonly label: string
  /** The affected lanes, ascending. */
  readonly lanes: readonly number[]
  /** Partitions: the lanes of each side. */
  readonly sides: readonly (readonly number[])[]
  /** One-way faults: the sending and the receiving lane. */
  readonly path: readonly [number, number] | null
}

export type MarkKind =
  | 'start'
  | 'crash'
  | 'leave'
  | 'tokenLost'
  | 'declared'
  | 'transitional'
  | 'fault'
  /** The end of the faults, or the convergence of the cluster. */
  | 'milestone'
  | 'violation'

export interface Mark {
  readonly kind: MarkKind
  readonly time: number
  /** The node's lane, or -1 for an event of the simulator itself. */
  readonly lane: number
  readonly label: string
  readonly detail: string
}

/** Packets of one lane, counted in buckets of equal width. */
export interface Traffic {
  readonly bucketMs: number
  /** The non-empty buckets, in time order. */
  readonly rows: readonly TrafficRow[]
}

/**
 * One bucket of traffic: its index, its ring (-1 if several), the packets delivered, the first and last sequence number
 * delivered, and the packets sent.
 */
export type TrafficRow = [
  bucket: number,
  ring: number,
  delivered: number,
  first: number,
  last: number,
  numbered: number,
]

/** One line of the story. `kind` is a StoryKind from story.ts. */
export type StoryLine = readonly [time: number, lane: number, kind: string, text: string]
