// The checkers' model of a trace: processes (incarnations), the rings they installed, the packets numbered on each
// ring, and what each process delivered on each ring. It only records; the checks are in the neighbouring files.
// Packets are identified by their index on the ring, starting at 0.

import { type RingIdentity, ringText } from '../../engine/totem/types.js'
import { RingIds } from './ring-ids.js'

export interface Violation {
  /** The label of the property (spec: evs-properties): 'B1' ... 'D7', 'L1'. */
  readonly property: string
  readonly time: number
  readonly nodeId: number
  readonly text: string
}

/** A transition from one ring to another, made by at least one process. `from` is null for a first installation. */
export interface Move {
  readonly from: RingRecord | null
  readonly to: RingRecord
  /** Node ids of the transitional configuration, ascending. */
  readonly members: readonly number[]
  /** Length of the contiguous prefix at which the transitional configuration was delivered. */
  readonly prefix: number
  readonly installers: Process[]
  /**
   * The count and hash of the packets of ring `from` that were delivered by the first process to complete this
   * transition.
   */
  deliveredCount: number
  deliveredHash: number
}

/** The placeholder hash of a packet whose sending is missing from the trace. */
export const UNSEEN_HASH = -1
/** The sender id of a packet that is entirely missing from the trace. No node has this id. */
export const NOBODY = 0

export class RingRecord {
  readonly nodeId: number
  readonly seq: number
  /** A unique name. A ring that reuses an id gets a numeric suffix. */
  readonly name: string
  /** The index of the process that formed the ring. */
  readonly creator: number
  /** The number of processes that had started when the ring first appeared in the trace. */
  readonly bornAt: number
  /** Node ids of the regular configuration, ascending. Empty until a process installs it. */
  members: readonly number[] = []
  readonly installers: Process[] = []
  readonly moves: Move[] = []
  /** The sequence number of the packet with index 0, or -1 while there is no packet. */
  firstSeq = -1
  /**
   * For each packet: its sender, its hash, its position among the sender's packets, and how many packets the sender had
   * delivered.
   */
  readonly senders: Process[] = []
  readonly hashes: number[] = []
  readonly counters: number[] = []
  readonly seen: number[] = []
  /** For each packet, the hash and origin at its first delivery, or -1 if it is not yet delivered. */
  readonly firstHash: number[] = []
  readonly firstOrigin: number[] = []

  /** `use` counts the rings that have had this id, starting at 1. */
  constructor(ring: RingIdentity, use: number, creator: number, bornAt: number) {
    this.nodeId = ring.nodeId
    this.seq = ring.seq
    this.name = `${ringText(ring)}${use === 1 ? '' : ` (use ${use})`}`
    this.creator = creator
    this.bornAt = bornAt
  }

  /** Converts a sequence number, which may have wrapped, to a packet index. Negative if the ring has no packet yet. */
  indexOf(seq: number): number {
    return this.firstSeq < 0 ? -1 : (seq - this.firstSeq) >>> 0
  }

  installerOf(nodeId: number): Process | undefined {
    for (const process of this.installers) if (process.nodeId === nodeId) return process
    return undefined
  }

  moveFrom(from: RingRecord | null): Move | undefined {
    for (const move of this.moves) if (move.from === from) return move
    return undefined
  }
}

/** The activity of one process on one ring, including the transitional configuration that follows it. */
export class ProcessOnRing {
  readonly ring: RingRecord
  /** The length of the gap-free prefix: the process has delivered the packets with index 0 to prefix - 1. */
  prefix = 0
  /** The packets delivered after the first gap, ascending. */
  readonly beyond: number[] = []
  /** The index of the highest packet delivered, or -1 if there is none. */
  last = -1
  deliveredCount = 0
  deliveredHash = 0
  ownNumbered = 0
  ownDelivered = 0
  /** The transition that brought the process to this ring, or null for its first ring. */
  readonly into: Move | null
  next: RingRecord | null = null
  /** When the process installed the ring. */
  readonly since: number

  constructor(ring: RingRecord, into: Move | null, since: number) {
    this.ring = ring
    this.into = into
    this.since = since
  }

  has(index: number): boolean {
    return index < this.prefix || this.beyond.includes(index)
  }
}

export class Process {
  readonly index: number
  readonly nodeId: number
  /** False once the process has crashed or left. */
  alive = true
  /**
   * True if the process was on one of two rings that were active with the same id, or later shared a ring with such a
   * process.
   */
  entangled = false
  /** The regular configuration installed last. It remains set during the following transitional configuration. */
  view: ProcessOnRing | null = null
  readonly views: Map<RingRecord, ProcessOnRing> = new Map()
  /** The current transitional configuration, or null in a regular configuration. */
  passing: Move | null = null
  /** The number of regular configurations installed. */
  installs = 0
  numbered = 0
  /** The number of this process's own packets that it delivered, on all rings. */
  ownDeliveries = 0
  /** For each sender's process index, the highest packet counter that this process has delivered from that sender. */
  readonly lastFrom: number[] = []

  constructor(index: number, nodeId: number) {
    this.index = index
    this.nodeId = nodeId
  }
}

export class TraceModel {
  readonly processes: Process[] = []
  readonly violations: Violation[] = []
  /**
   * Whether a node's events on a ring may be missing from the trace, in which case their absence is no violation.
   * Recordings of real rings have gaps; simulations do not.
   */
  unseen: (nodeId: number, ring: RingRecord) => boolean = () => false
  /**
   * Violations that do not fail the run, because the process was affected by two rings with the same id (`entangled`).
   */
  readonly excused: Violation[] = []
  /** Highest ring sequence number that each node has installed and not forgotten, in any incarnation. */
  readonly highestRing: Map<number, number> = new Map()
  now = 0
  readonly #rings: RingIds = new RingIds(this.processes)
  #lastRing: RingRecord | null = null

  /**
   * Resolves a ring id for `process`: a ring that it is on, is entering or was on, or else one that it may enter.
   * Without a process, returns the latest ring with that id.
   */
  ring(id: RingIdentity, process?: Process): RingRecord {
    const current = process?.view?.ring
    if (current !== undefined && current.seq === id.seq && current.nodeId === id.nodeId) return current
    const next = process?.passing?.to
    if (next !== undefined && next.seq === id.seq && next.nodeId === id.nodeId) return next
    const last = this.#lastRing
    if (last !== null && !this.#rings.anyReusable && last.seq === id.seq && last.nodeId === id.nodeId) return last
    let ring = this.#rings.find(id, process)
    if (ring === undefined) {
      const creator = this.#rings.creatorOf(id, process)
      ring = new RingRecord(id, this.#rings.nextUse(id), creator, this.processes.length)
      this.#rings.add(ring)
    }
    this.#lastRing = ring
    return ring
  }

  /**
   * Records that a stopped node's disk was damaged and now holds ring sequence number `remains`. The node may then
   * install rings with lower numbers than before (C3) and reuse ring ids (C2).
   */
  forget(nodeId: number, remains: number): void {
    const highest = this.highestRing.get(nodeId)
    if (highest !== undefined && highest > remains) this.highestRing.set(nodeId, remains)
    this.#rings.forget(nodeId, remains)
  }

  /** Whether two rings with the same id are active. Neither can detect the other. */
  get sharesId(): boolean {
    return this.#rings.shared
  }

  /**
   * Updates `entangled` after a process installs `ring`. Two active rings with the same id accept each other's packets
   * and tokens, so their members are marked, as is any process that later shares a ring with one of them.
   */
  entangle(ring: RingRecord): void {
    if (!this.#rings.anyReusable) return
    const rings = this.#rings.livedIn(ring)
    if (rings.length > 1) for (const { installers } of rings) for (const one of installers) one.entangled = true
    if (ring.installers.some(({ entangled }) => entangled)) for (const one of ring.installers) one.entangled = true
  }

  fail(property: string, process: Process, text: string): void {
    this.#fail(property, process, text, false)
  }

  /**
   * Reports a violation on a ring that `process` may not have installed yet. It is excused if the representative's disk
   * was damaged, because tokens may then come from another ring with the same id.
   */
  failOnRing(property: string, process: Process, ring: RingIdentity, text: string): void {
    const excused = this.#rings.hasForgotten(ring.nodeId)
    this.#fail(property, process, `on ${ringText(ring)}: ${text}`, excused)
  }

  #fail(property: string, process: Process, text: string, excused: boolean): void {
    const violation = { property, time: this.now, nodeId: process.nodeId, text }
    if (excused || process.entangled) this.excused.push(violation)
    else this.violations.push(violation)
  }
}

export function ascending(nodeIds: readonly number[]): number[] {
  return nodeIds.slice().sort((a, b) => a - b)
}

export function sameMembers(a: readonly number[], b: readonly number[]): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}
