// The pure part of cluster membership (spec: ais 3.3, 3.4): each node's boot time, the view in which it became a
// member, and the changes between two views. Inputs are rings, participating processes and their announcements, in the
// order of a process group. Outputs are announcements and views that are identical on all nodes. It reads no clock and
// does not know node names or listeners.

import {
  encodeWith,
  type FieldCodec,
  listOf,
  prefixed,
  recordOf,
  tryDecodeWith,
  U32,
  U53,
} from '../../connection/codecs/codecs.js'
import { ownerKey } from '../../coordination/claims/tickets.js'

export interface ClmNodeRecord {
  readonly nodeId: number
  /** The node's boot time in wall-clock seconds; 0 until a process on the node has announced it. */
  readonly bootTime: number
  /** The view in which the node most recently became a member. */
  readonly initialView: number
}

/** A process's view of the membership. Each process sends one after a ring change, and when another process joins. */
export interface ClmAnnouncement {
  readonly ring: ClmRing
  /** The boot time of the sender's node. */
  readonly bootTime: number
  /** The nodes that have remained in the same partition as the sender. */
  readonly records: readonly ClmNodeRecord[]
}

export interface ClmRing {
  readonly nodeId: number
  readonly seq: number
}

export interface ClmProcess {
  readonly nodeId: number
  readonly pid: number
}

export interface MemberView {
  readonly viewNumber: number
  readonly records: readonly ClmNodeRecord[]
  /** Nodes that have left at some point since the previous call of `takeView`. */
  readonly returned: ReadonlySet<number>
}

/** Ring sequence numbers increase by a multiple of this. */
const RING_STEP = 4
/** The prefix of every announcement: the bytes 'C' and 'M', then the format version as u16. */
const MAGIC = 0x4d43 | (1 << 16)
const ANNOUNCEMENT: FieldCodec<ClmAnnouncement> = prefixed(
  MAGIC,
  recordOf({
    ring: recordOf({ nodeId: U32, seq: U53 }),
    bootTime: U53,
    records: listOf(recordOf({ nodeId: U32, bootTime: U53, initialView: U53 })),
  }),
)

export function encodeClmAnnouncement(announcement: ClmAnnouncement): Uint8Array {
  return encodeWith(ANNOUNCEMENT, announcement)
}

/** Decodes an announcement. Returns undefined for other data, which any process may send to the group. */
export function decodeClmAnnouncement(bytes: Uint8Array): ClmAnnouncement | undefined {
  return tryDecodeWith(ANNOUNCEMENT, bytes)
}

/**
 * Agrees on the membership view by exchanging announcements. When partitions merge, the largest counts as the cluster
 * and the others join it. Every process picks the same one, because all receive the same announcements.
 */
export class MembershipExchange {
  readonly #bootTime: number
  #ring: ClmRing | undefined
  #members: readonly number[] = []
  /** The records of the last settled view, without nodes that have left since. */
  #known: readonly ClmNodeRecord[] = []
  #processes: readonly string[] = []
  #awaited = new Set<string>()
  /** The records of the winning partition so far. */
  #winning: readonly ClmNodeRecord[] = []
  #bootTimes = new Map<number, number>()
  #isSettled = false
  /** Nodes that have left, even if they are members of the next ring. */
  readonly #lost = new Set<number>()
  readonly #away = new Set<number>()

  constructor(bootTime: number) {
    this.#bootTime = bootTime
  }

  /** The node ids of the current ring. */
  get members(): readonly number[] {
    return this.#members
  }

  /** True while announcements are outstanding. */
  get isWaiting(): boolean {
    return this.#ring !== undefined && !this.#isSettled
  }

  /** Updates the participating processes. `lostNodes` have left, even if they are members of the next ring. */
  processesChanged(processes: readonly ClmProcess[], lostNodes: readonly number[]): void {
    const before = new Set(this.#processes)
    this.#processes = processes.map(ownerKey)
    const here = new Set(this.#processes)
    for (const process of this.#awaited) if (!here.has(process)) this.#awaited.delete(process)
    if (this.isWaiting) for (const process of here) if (!before.has(process)) this.#awaited.add(process)
    for (const nodeId of lostNodes) this.#lost.add(nodeId)
    this.#settleIfComplete()
  }

  /** Returns false if the ring is unchanged. */
  ringChanged(ring: ClmRing, members: readonly number[]): boolean {
    if (this.#ring !== undefined && isSameRing(ring, this.#ring)) return false
    for (const nodeId of this.#members) if (!members.includes(nodeId)) this.#lost.add(nodeId)
    this.#known = this.#known.filter(({ nodeId }) => !this.#lost.has(nodeId))
    for (const nodeId of this.#lost) this.#away.add(nodeId)
    this.#lost.clear()
    this.#ring = ring
    this.#members = members
    this.#awaited = new Set(this.#processes)
    this.#winning = []
    this.#bootTimes.clear()
    this.#isSettled = false
    return true
  }

  /** This process's announcement for the current ring. Undefined before the first ring. */
  announcement(): ClmAnnouncement | undefined {
    return this.#ring && { ring: this.#ring, bootTime: this.#bootTime, records: this.#known }
  }

  /** Handles an announcement, including this process's own. */
  announced(from: ClmProcess, { ring, bootTime, records }: ClmAnnouncement): void {
    if (this.#ring === undefined || !isSameRing(ring, this.#ring)) return
    if (!this.#bootTimes.has(from.nodeId)) this.#bootTimes.set(from.nodeId, bootTime)
    const current = records.filter(({ nodeId }) => this.#members.includes(nodeId))
    if (wins(current, this.#winning)) this.#winning = current
    this.#awaited.delete(ownerKey(from))
    if (this.#isSettled) this.settle()
    else this.#settleIfComplete()
  }

  /** Stops waiting for announcements. Late ones are still applied. */
  settle(): void {
    if (this.#ring === undefined) return
    this.#isSettled = true
    this.#known = this.#records(viewNumberOf(this.#ring))
  }

  /** Returns the current view, or undefined while announcements are outstanding. */
  takeView(): MemberView | undefined {
    if (this.#ring === undefined || !this.#isSettled) return undefined
    const returned = new Set(this.#away)
    this.#away.clear()
    return { viewNumber: viewNumberOf(this.#ring), records: this.#known, returned }
  }

  #settleIfComplete(): void {
    if (this.isWaiting && this.#processes.length > 0 && this.#awaited.size === 0) this.settle()
  }

  #records(viewNumber: number): readonly ClmNodeRecord[] {
    const known = new Map(this.#winning.map(record => [record.nodeId, record]))
    return this.#members.map(nodeId => {
      const { bootTime = 0, initialView = viewNumber } = known.get(nodeId) ?? {}
      return { nodeId, bootTime: bootTime || (this.#bootTimes.get(nodeId) ?? 0), initialView }
    })
  }
}

export function viewNumberOf({ seq }: ClmRing): number {
  return Math.floor(seq / RING_STEP)
}

function isSameRing(a: ClmRing, b: ClmRing): boolean {
  return a.seq === b.seq && a.nodeId === b.nodeId
}

/** The larger partition wins. On a tie, the one with the lowest node id wins. */
function wins(records: readonly ClmNodeRecord[], others: readonly ClmNodeRecord[]): boolean {
  const lowest = (all: readonly ClmNodeRecord[]) => Math.min(...all.map(({ nodeId }) => nodeId))
  return records.length > others.length || (records.length === others.length && lowest(records) < lowest(others))
}

/** A node as clients see it. */
export interface DescribedNode extends ClmNodeRecord {
  readonly name: string
  readonly address: string
}

export interface NodeChange {
  readonly node: DescribedNode
  readonly change: 'none' | 'joined' | 'left' | 'reconfigured'
}

/** All members, then the nodes that have left. A node that left and returned is reported as joined. */
export function changesBetween(
  before: readonly DescribedNode[],
  after: readonly DescribedNode[],
  returned: ReadonlySet<number> = new Set(),
): readonly NodeChange[] {
  const old = new Map(before.map(node => [node.nodeId, node]))
  const changes = after.map((node): NodeChange => {
    const known = old.get(node.nodeId)
    old.delete(node.nodeId)
    if (known === undefined || returned.has(node.nodeId)) return { node, change: 'joined' }
    return { node, change: isSameNode(node, known) ? 'none' : 'reconfigured' }
  })
  return [...changes, ...[...old.values()].map((node): NodeChange => ({ node, change: 'left' }))]
}

/** Compares two nodes, ignoring the boot time, which may become known later. */
function isSameNode(a: DescribedNode, b: DescribedNode): boolean {
  return a.name === b.name && a.address === b.address && a.initialView === b.initialView
}
