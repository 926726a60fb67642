// The process group between the replicas: a model of Totem with extended virtual synchrony. Each node queues what its
// processes send. Ordering a message puts it into the inboxes of all members on that ring. When a ring ends, each side
// has at least the messages that any replica has read as safe. Arrays are replaced, never changed, so a copy is cheap.

import { isDirectReceipt } from '../../../../src/base/wire/cpg-safety-ipc.js'
import type { Member } from '../../../../src/connection/core/events.js'
import { asOrderedReport } from '../../../../src/sim/replicas/direct-reports.js'
import type { Hasher } from './hash.js'
import { type Input, inputOf, type Message, messageOf, TORN } from './inputs.js'
import { isAgreed, type Mode } from './modes.js'

/**
 * What becomes of the messages that a replica has not read when its ring ends. `safe`: all nodes had them.
 * `uncertain`: all nodes get them, but do not know that. `lost`: a side lacks those that it need not have.
 */
export const RING_ENDS = ['safe', 'uncertain', 'lost'] as const
export type RingEnd = (typeof RING_ENDS)[number]

/** A join or a leave. A join is `void` once its process has exited. */
interface MemberChange {
  readonly kind: 'join' | 'void' | 'leave'
  readonly id: number
  readonly slot: number
}

interface Ring {
  readonly seq: number
  readonly nodes: readonly number[]
  /** The slots of the group's members. */
  readonly members: readonly number[]
  /** The number of latest messages that some node may lack. */
  readonly unproven: number
  readonly isQuorate: boolean
  /** Its nodes are paused, or still gather. It orders nothing, and its members never learn of it. */
  readonly isFrozen?: boolean
}

interface Inbox {
  readonly events: readonly Input[]
  /** The number of latest events that are of the current ring, after its start or this member's join. */
  readonly current: number
  /** Decisions of the quorum service, which come over another connection. */
  readonly decisions: readonly Input[]
}

const RING_STEP = 4
const EMPTY: Inbox = { events: [], current: 0, decisions: [] }

function change(kind: MemberChange['kind'], slot: number): MemberChange {
  return { kind, slot, id: -(3 * slot + ['join', 'void', 'leave'].indexOf(kind) + 1) }
}

export function memberOf({ nodes }: Mode, slot: number): Member {
  return { nodeId: nodes[slot]!, pid: nodes.indexOf(nodes[slot]!) === slot ? 1 : 2 }
}

export class Network {
  readonly #mode: Mode
  #rings: readonly Ring[]
  /** By node id. */
  #queues: readonly (readonly (Message | MemberChange)[])[]
  /** By slot; undefined unless its process is a member. */
  #inboxes: readonly (Inbox | undefined)[]
  /** By slot: the direct reports in flight. They outlast rings and processes. */
  #direct: readonly (readonly Message[])[]
  /** While this is false, direct reports are ordered. */
  isFastPathOn = true

  constructor(mode: Mode, from?: Network) {
    this.#mode = mode
    if (from !== undefined) {
      this.#rings = from.#rings
      this.#queues = from.#queues
      this.#inboxes = from.#inboxes
      this.#direct = from.#direct
      this.isFastPathOn = from.isFastPathOn
      return
    }
    const nodes = [...new Set(mode.nodes)]
    this.#rings = [{ seq: RING_STEP, nodes, members: [], unproven: 0, isQuorate: true }]
    this.#queues = [0, ...nodes].map(() => [])
    this.#inboxes = mode.nodes.map(() => undefined)
    this.#direct = mode.nodes.map(() => [])
  }

  addTo(hasher: Hasher): void {
    for (const { seq, nodes, members, unproven, isQuorate } of this.#rings) {
      hasher.add(2 * seq + Number(isQuorate))
      hasher.addAll(nodes)
      hasher.addAll(members)
      hasher.add(unproven)
    }
    const addIds = (list: readonly { readonly id: number }[]) => {
      hasher.add(list.length)
      for (const { id } of list) hasher.add(id)
    }
    for (const queue of this.#queues) addIds(queue)
    for (const reports of this.#direct) addIds(reports)
    hasher.add(Number(this.isFastPathOn))
    for (const inbox of this.#inboxes) {
      hasher.add(inbox?.current ?? -1)
      addIds((inbox ?? EMPTY).events)
      addIds((inbox ?? EMPTY).decisions)
    }
  }

  /** The nodes of each ring. */
  get sides(): readonly (readonly number[])[] {
    return this.#rings.map(({ nodes }) => nodes)
  }

  /** The nodes of the largest ring that has the cluster's quorum. */
  get quorateSide(): readonly number[] {
    const sides = this.#rings.filter(({ isQuorate }) => isQuorate).map(({ nodes }) => nodes)
    return sides.reduce((a, b) => (b.length > a.length ? b : a))
  }

  sideOf(node: number): readonly number[] {
    return this.#ringOf(node).nodes
  }

  /** True if a member has read everything up to the start of its ring, and all quorum decisions. */
  isCurrent(slot: number): boolean {
    const inbox = this.#inboxes[slot]
    return inbox !== undefined && inbox.events.length === inbox.current && inbox.decisions.length === 0
  }

  /** True if the first ring has never ended. */
  get isFirstRing(): boolean {
    return this.#rings[0]!.seq === RING_STEP
  }

  hasQueued(node: number): boolean {
    return this.#queues[node]!.length > 0 && !this.#ringOf(node).isFrozen
  }

  nextEvent(slot: number): Input | undefined {
    return this.#inboxes[slot]?.events[0]
  }

  unreadEvents(slot: number): readonly Input[] {
    return this.#inboxes[slot]?.events ?? []
  }

  nextDecision(slot: number): Input | undefined {
    return this.#inboxes[slot]?.decisions[0]
  }

  directReports(slot: number): readonly Message[] {
    return this.#direct[slot]!
  }

  setDirectReports(slot: number, reports: readonly Message[]): void {
    this.#direct = this.#direct.with(slot, reports)
  }

  /** A direct report overtakes the messages of the current ring, but not the end of an earlier one. */
  nextDirectReport(slot: number): Input | undefined {
    const inbox = this.#inboxes[slot]
    return inbox !== undefined && inbox.events.length === inbox.current ? this.#direct[slot]![0] : undefined
  }

  /** Like a receipt, it is delivered only when the records before it are safe. */
  takeDirectReport(slot: number): void {
    this.setDirectReports(slot, this.#direct[slot]!.slice(1))
    const ring = this.#ringOf(this.#mode.nodes[slot]!)
    const { current } = this.#inboxes[slot]!
    if (current < ring.unproven) this.#replace(ring, { ...ring, unproven: current })
  }

  send(slot: number, items: readonly (Message | MemberChange)[]): void {
    const node = this.#mode.nodes[slot]!
    const ordered = items.flatMap(item => {
      if (item.kind !== 'message' || !isDirectReceipt(item.bytes, 0, item.bytes.length)) return item
      if (!this.isFastPathOn) return messageOf(item.from, asOrderedReport(item.bytes))
      for (const member of this.#ringOf(node).members) this.setDirectReports(member, [...this.#direct[member]!, item])
      return []
    })
    this.#queues = this.#queues.with(node, [...this.#queues[node]!, ...ordered])
  }

  join(slot: number): void {
    this.send(slot, [change('join', slot)])
  }

  /** The process has exited. What it has sent is still ordered. */
  leave(slot: number): void {
    const join = change('join', slot).id
    this.#queues = this.#queues.map(queue => queue.map(item => (item.id === join ? change('void', slot) : item)))
    this.#inboxes = this.#inboxes.with(slot, undefined)
    this.send(slot, [change('leave', slot)])
  }

  /** Gives the next item of a node its place in the order of its ring. */
  order(node: number): void {
    const [item, ...rest] = this.#queues[node] as [Message | MemberChange]
    this.#queues = this.#queues.with(node, rest)
    const before = this.#ringOf(node)
    let { members } = before
    let event: Input
    if (item.kind === 'message') event = item
    else {
      members = members.filter(slot => slot !== item.slot)
      if (item.kind !== 'leave') members = [...members, item.slot].sort()
      event = inputOf({ kind: 'members', members: members.map(slot => memberOf(this.#mode, slot)) })
    }
    // Joins and leaves are never lost, so neither is anything before them.
    const ring = { ...before, members, unproven: item.kind === 'message' ? before.unproven + 1 : 0 }
    this.#replace(before, ring)
    this.#inboxes = this.#inboxes.map((inbox, slot) => {
      if (item.kind === 'join' && item.slot === slot) return this.#entering(EMPTY, ring)
      if (inbox === undefined || !members.includes(slot)) return inbox
      return { events: [...inbox.events, event], current: inbox.current + 1, decisions: inbox.decisions }
    })
  }

  takeEvent(slot: number): void {
    const inbox = this.#inboxes[slot]!
    const [event, ...events] = inbox.events as [Input]
    const current = Math.min(inbox.current, events.length)
    this.#inboxes = this.#inboxes.with(slot, { events, current, decisions: inbox.decisions })
    const ring = this.#ringOf(this.#mode.nodes[slot]!)
    const isSafe = !isAgreed(this.#mode, slot) && !(event.kind === 'message' && event.isRecord)
    const unread = ring.members.map(member => this.#inboxes[member]?.current ?? 0)
    const unproven = isSafe && current < inbox.current ? current : Math.max(...unread)
    if (unproven < ring.unproven) this.#replace(ring, { ...ring, unproven })
  }

  takeDecision(slot: number): void {
    const inbox = this.#inboxes[slot]!
    this.#inboxes = this.#inboxes.with(slot, { ...inbox, decisions: inbox.decisions.slice(1) })
  }

  /** Drops what a node has not sent yet, because its power has failed. */
  dropQueue(node: number): void {
    this.#queues = this.#queues.with(node, [])
  }

  /** The nodes have lost their ring ids, as new hosts have none. No process may run. */
  resetRingNumbers(): void {
    this.#rings = this.#rings.map(ring => ({ ...ring, seq: RING_STEP }))
  }

  /** The quorum device gives its vote to the ring of this node. */
  moveQuorum(node: number): void {
    for (const ring of this.#rings) {
      const isQuorate = ring.nodes.includes(node)
      if (isQuorate === ring.isQuorate) continue
      const decision = inputOf({ kind: 'quorum', ringSeq: ring.seq, isQuorate })
      this.#replace(ring, { ...ring, isQuorate })
      this.#inboxes = this.#inboxes.map((inbox, slot) =>
        inbox && ring.members.includes(slot) ? { ...inbox, decisions: [...inbox.decisions, decision] } : inbox,
      )
    }
  }

  /**
   * Forms a new ring for each side. The first side has the cluster's quorum. `running` lists the used slots. `ends` may
   * differ from side to side. With `freezes`, the second side learns nothing until the next call.
   */
  reform(
    sides: readonly (readonly number[])[],
    running: readonly number[],
    ends: RingEnd | readonly RingEnd[],
    freezes = false,
  ): void {
    const { nodes: nodeOf, service, splits = false } = this.#mode
    const rings = sides.map((nodes, i): Ring => {
      const seq = Math.max(...nodes.map(node => this.#ringOf(node).seq)) + RING_STEP
      const members = running.filter(slot => nodes.includes(nodeOf[slot]!))
      return {
        seq,
        nodes,
        members,
        unproven: 0,
        isQuorate: i === 0 || splits || !service?.followsQuorum,
        isFrozen: freezes && i === 1,
      }
    })
    this.#inboxes = this.#inboxes.map((inbox, slot) => {
      const ring = rings.find(({ members }) => members.includes(slot))
      if (ring === undefined) return undefined
      if (ring.isFrozen) return inbox
      const end = typeof ends === 'string' ? ends : ends[rings.indexOf(ring)]!
      return this.#entering(inbox === undefined ? EMPTY : this.#leaving(inbox, nodeOf[slot]!, ring, end), ring)
    })
    this.#rings = rings.toSorted((a, b) => a.nodes[0]! - b.nodes[0]!)
    // A new ring starts with the full list of members.
    this.#queues = this.#queues.map(queue => queue.filter(({ kind }) => kind === 'message'))
  }

  #leaving(inbox: Inbox, node: number, next: Ring, end: RingEnd): Inbox {
    const old = this.#ringOf(node)
    const survivors = old.nodes.filter(other => next.nodes.includes(other))
    const unread = next.members.flatMap(slot =>
      old.members.includes(slot) ? (this.#inboxes[slot]?.current ?? []) : [],
    )
    const { events, current } = inbox
    const uncertainAt = events.length - (end === 'safe' ? 0 : current)
    // Nodes that move on together get the same messages, and always their own.
    const isOwn = (event: Input) => event.kind === 'message' && survivors.includes(event.from.nodeId)
    let gapAt = events.length - (end === 'lost' ? Math.min(old.unproven, ...unread) : 0)
    while (gapAt < events.length && isOwn(events[gapAt]!)) gapAt++
    const afterGap = events.slice(gapAt).filter(isOwn)
    const uncertain = inputOf({ kind: 'uncertain', nodes: survivors })
    const beforeGap = events.slice(0, gapAt).toSpliced(uncertainAt, 0, uncertain)
    return { ...inbox, events: afterGap.length === 0 ? beforeGap : [...beforeGap, TORN, ...afterGap] }
  }

  #entering({ events, decisions }: Inbox, { seq, nodes, members, isQuorate }: Ring): Inbox {
    const mode = this.#mode
    const ring = { nodeId: nodes[0]!, seq }
    const start = inputOf({ kind: 'ring', members: members.map(slot => memberOf(mode, slot)), ring, nodes })
    const decision = mode.service?.followsQuorum ? [inputOf({ kind: 'quorum', ringSeq: seq, isQuorate })] : []
    return { events: [...events, start], current: 0, decisions: [...decisions, ...decision] }
  }

  #ringOf(node: number): Ring {
    return this.#rings.find(({ nodes }) => nodes.includes(node))!
  }

  #replace(ring: Ring, next: Ring): void {
    this.#rings = this.#rings.with(this.#rings.indexOf(ring), next)
  }
}
