// Cluster membership (spec: ais 3.3, 3.4): when each node has booted, since which view it is a member, and what differs
// between two views. In: rings, the processes that take part, their announcements, all in the order of a process group.
// Out: announcements, views that are the same on all nodes, changes. Must not know: who listens, names, the time.

import { FieldReader, FieldWriter } from '../../codecs/fields.js'
import { ownerKey } from '../../coordination/state/tickets.js'

export interface ClmNodeRecord {
  readonly nodeId: number
  /** The time of day in seconds; 0 while no process on the node has announced it. */
  readonly bootTime: number
  /** The view with which it became a member, the last time that it did. */
  readonly initialView: number
}

/** What a process says when the ring has changed, and when another one begins to take part. */
export interface ClmAnnouncement {
  readonly ring: ClmRing
  /** Of the sender's node. */
  readonly bootTime: number
  /** Of the nodes that have been members together with the sender's since before. */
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
  /** Nodes that have been away since the last view that was taken. */
  readonly returned: ReadonlySet<number>
}

/** The sequence numbers of rings rise by this much, or a multiple. */
const RING_STEP = 4
const PREFIX = 0x4d43 | (1 << 16)
const RECORD_BYTES = 20

export function encodeClmAnnouncement({ ring, bootTime, records }: ClmAnnouncement): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(PREFIX)
  fields.u32(ring.nodeId)
  fields.u53(ring.seq)
  fields.u53(bootTime)
  fields.list(records, record => {
    fields.u32(record.nodeId)
    fields.u53(record.bootTime)
    fields.u53(record.initialView)
  })
  return fields.finish()
}

/** Undefined for anything else: any process may send to a group. */
export function decodeClmAnnouncement(bytes: Uint8Array): ClmAnnouncement | undefined {
  const fields = new FieldReader(bytes)
  const isAnnouncement = fields.u32() === PREFIX
  const ring = { nodeId: fields.u32(), seq: fields.u53() }
  const bootTime = fields.u53()
  const records = fields.list(RECORD_BYTES, () => ({
    nodeId: fields.u32(),
    bootTime: fields.u53(),
    initialView: fields.u53(),
  }))
  return isAnnouncement && fields.isWhole ? { ring, bootTime, records } : undefined
}

/**
 * When sides of a partition meet, the one with most nodes has been the cluster, and the nodes of the others become
 * members. Every process finds the same one, because all have the same announcements.
 */
export class MembershipExchange {
  readonly #bootTime: number
  #ring: ClmRing | undefined
  #members: readonly number[] = []
  /** Of the last settled view, without nodes that have gone since. */
  #known: readonly ClmNodeRecord[] = []
  #processes: readonly string[] = []
  #awaited = new Set<string>()
  /** The announced records that count. */
  #prevailing: readonly ClmNodeRecord[] = []
  #bootTimes = new Map<number, number>()
  #isSettled = false
  /** Nodes that do not come along to the next ring, though they may be in it. */
  readonly #lost = new Set<number>()
  readonly #away = new Set<number>()

  constructor(bootTime: number) {
    this.#bootTime = bootTime
  }

  /** Nodes of the ring. */
  get members(): readonly number[] {
    return this.#members
  }

  /** Some processes have not announced what they know. */
  get isWaiting(): boolean {
    return this.#ring !== undefined && !this.#isSettled
  }

  /** The processes that take part have changed. `lostNodes` do not come along to the next ring. */
  processesChanged(processes: readonly ClmProcess[], lostNodes: readonly number[]): void {
    const before = new Set(this.#processes)
    this.#processes = processes.map(ownerKey)
    const here = new Set(this.#processes)
    for (const process of this.#awaited) if (!here.has(process)) this.#awaited.delete(process)
    if (this.isWaiting) for (const process of here) if (!before.has(process)) this.#awaited.add(process)
    for (const nodeId of lostNodes) this.#lost.add(nodeId)
    this.#settleIfComplete()
  }

  /** False if it is the same ring as before. */
  ringChanged(ring: ClmRing, members: readonly number[]): boolean {
    if (this.#ring !== undefined && isSameRing(ring, this.#ring)) return false
    for (const nodeId of this.#members) if (!members.includes(nodeId)) this.#lost.add(nodeId)
    this.#known = this.#known.filter(({ nodeId }) => !this.#lost.has(nodeId))
    for (const nodeId of this.#lost) this.#away.add(nodeId)
    this.#lost.clear()
    this.#ring = ring
    this.#members = members
    this.#awaited = new Set(this.#processes)
    this.#prevailing = []
    this.#bootTimes.clear()
    this.#isSettled = false
    return true
  }

  /** Undefined before the first ring. */
  announcement(): ClmAnnouncement | undefined {
    return this.#ring && { ring: this.#ring, bootTime: this.#bootTime, records: this.#known }
  }

  /** Also from this process itself. */
  announced(from: ClmProcess, { ring, bootTime, records }: ClmAnnouncement): void {
    if (this.#ring === undefined || !isSameRing(ring, this.#ring)) return
    if (!this.#bootTimes.has(from.nodeId)) this.#bootTimes.set(from.nodeId, bootTime)
    const current = records.filter(({ nodeId }) => this.#members.includes(nodeId))
    if (prevails(current, this.#prevailing)) this.#prevailing = current
    this.#awaited.delete(ownerKey(from))
    if (this.#isSettled) this.settle()
    else this.#settleIfComplete()
  }

  /** Waits no longer. What comes late still counts. */
  settle(): void {
    if (this.#ring === undefined) return
    this.#isSettled = true
    this.#known = this.#records(viewNumberOf(this.#ring))
  }

  /** Undefined while processes are awaited. */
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
    const known = new Map(this.#prevailing.map(record => [record.nodeId, record]))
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

/** More nodes do. Among equals, the lowest node decides. */
function prevails(records: readonly ClmNodeRecord[], others: readonly ClmNodeRecord[]): boolean {
  const lowest = (all: readonly ClmNodeRecord[]) => Math.min(...all.map(({ nodeId }) => nodeId))
  return records.length > others.length || (records.length === others.length && lowest(records) < lowest(others))
}

/** A node as programs see it. */
export interface DescribedNode extends ClmNodeRecord {
  readonly name: string
  readonly address: string
}

export interface NodeChange {
  readonly node: DescribedNode
  readonly change: 'none' | 'joined' | 'left' | 'reconfigured'
}

/** All members, then the nodes that have left. A node that was away and is back has joined. */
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

/** When it booted may become known later, which is no change of the node. */
function isSameNode(a: DescribedNode, b: DescribedNode): boolean {
  return a.name === b.name && a.address === b.address && a.initialView === b.initialView
}
