// An idealised ring for testing replicas. Messages are totally ordered. Safe delivery waits until every node has a
// message; agreed delivery only until its position is known. Rings can break at any time, leaving gaps and messages
// that only some nodes have. Without Totem and process groups, it runs thousands of histories a minute. Input: single
// steps of individual nodes. Output: events for the nodes' clients.

import { earlyKindOf, isDirectReceipt } from '../../base/wire/cpg-safety-ipc.js'
import { compareAddresses, type ReplicaAddress } from '../../replication/consensus/replica-id.js'
import type { Prng } from '../prng.js'
import { asOrderedReport, type DirectReport, type DirectReportNetwork } from './direct-reports.js'

/** An event delivered to a client in the group. */
export type BusEvent =
  | { readonly kind: 'members'; readonly members: readonly ReplicaAddress[]; readonly isOfRing: boolean }
  | { readonly kind: 'ring'; readonly ring: BusRingId; readonly nodes: readonly number[] }
  | { readonly kind: 'uncertain'; readonly nodes: readonly number[] }
  | { readonly kind: 'torn' }
  | { readonly kind: 'message'; readonly from: ReplicaAddress; readonly bytes: Uint8Array }

export interface BusRingId {
  readonly nodeId: number
  readonly seq: number
}

/** A client in the group. Clients are compared by object identity, because addresses are reused. */
export interface BusProgram extends ReplicaAddress {
  readonly inbox: BusEvent[]
  /**
   * If true, the client gets safe delivery and is notified when safety is uncertain. Otherwise it gets agreed delivery.
   */
  readonly hasSafeDelivery: boolean
}

type Ordered =
  | { readonly kind: 'begin'; readonly members: readonly BusProgram[] }
  | { readonly kind: 'join' | 'leave'; readonly program: BusProgram }
  | { readonly kind: 'message'; readonly program: BusProgram; readonly bytes: Uint8Array }

interface BusRing {
  readonly id: BusRingId
  readonly hosts: readonly BusHost[]
  readonly messages: Ordered[]
}

/** The increment of the ring sequence number, as in Totem. */
const RING_STEP = 4
/** A node may receive this many messages ahead of the first that it lacks. */
const WINDOW = 4

/** The delivery state of a node's clients that use one delivery mode. */
class BusDelivery {
  readonly isSafe: boolean
  readonly #host: BusHost
  /** The number of the ring's messages that have been delivered, which is also the index of the next one. */
  told = 0
  /**
   * The index after the last delivered message of kind 'record'. A receipt is delivered once all nodes have received up
   * to here.
   */
  recorded = 0
  #group: readonly BusProgram[] = []

  constructor(host: BusHost, isSafe: boolean) {
    this.#host = host
    this.isSafe = isSafe
  }

  /** This node's clients that are in the group and use this delivery mode. */
  get #served(): readonly BusProgram[] {
    return this.#host.programs.filter(
      program => program.hasSafeDelivery === this.isSafe && this.#group.includes(program),
    )
  }

  emit(event: BusEvent): void {
    for (const program of this.#served) program.inbox.push(event)
  }

  /** The address of the sender may belong to another process by now. */
  deliverDirect({ from, bytes }: DirectReport): void {
    if (!this.#group.some(member => compareAddresses(member, from) === 0)) return
    for (const own of this.#served) own.inbox.push({ kind: 'message', from, bytes: bytes.slice() })
  }

  deliver(ring: BusRing, message: Ordered): void {
    if (message.kind === 'message') {
      const { program, bytes } = message
      // Each client gets its own copy of the bytes.
      for (const own of this.#served) own.inbox.push({ kind: 'message', from: program, bytes: bytes.slice() })
      return
    }
    const event: BusEvent = { kind: 'ring', ring: ring.id, nodes: ring.hosts.map(({ nodeId }) => nodeId) }
    if (message.kind === 'begin') {
      this.#begin(message.members)
      this.emit(event)
      return
    }
    const others = this.#group.filter(member => member !== message.program)
    this.#tellMembers(message.kind === 'join' ? [...others, message.program] : others, false)
    if (message.kind === 'join' && this.#served.includes(message.program)) message.program.inbox.push(event)
  }

  /**
   * Reports a new ring's members. With agreed delivery, departures come first, then arrivals, and empty changes are
   * skipped.
   */
  #begin(members: readonly BusProgram[]): void {
    if (!this.isSafe) {
      const stayed = this.#group.filter(
        member => members.includes(member) && this.#host.survivors.includes(member.nodeId),
      )
      if (stayed.length < this.#group.length) this.#tellMembers(stayed, true)
      if (stayed.length === members.length) return
    }
    this.#tellMembers(members, true)
  }

  #tellMembers(members: readonly BusProgram[], isOfRing: boolean): void {
    this.#group = members
    this.emit({ kind: 'members', members: members.map(({ nodeId, pid }) => ({ nodeId, pid })), isOfRing })
  }
}

export class BusHost {
  readonly nodeId: number
  isUp = true
  programs: BusProgram[] = []
  ring: BusRing | undefined
  /** The nodes that moved from the previous ring together with this node. */
  survivors: readonly number[] = []
  /** Messages that were sent but are not yet ordered. */
  queue: Ordered[] = []
  ringSeq = 1
  readonly received = new Set<number>()
  /** The number of the ring's messages that this node has received without a gap. */
  whole = 0
  readonly safe = new BusDelivery(this, true)
  readonly agreed = new BusDelivery(this, false)

  constructor(nodeId: number) {
    this.nodeId = nodeId
  }

  receive(index: number): void {
    this.received.add(index)
    while (this.received.has(this.whole)) this.whole++
  }

  /** Resets the node's ring state when it moves to another ring, or restarts (`ring` is undefined). */
  enter(ring: BusRing | undefined): void {
    this.ring = ring
    this.received.clear()
    this.whole = 0
    this.safe.told = 0
    this.safe.recorded = 0
    this.agreed.told = 0
    if (ring !== undefined) this.ringSeq = ring.id.seq
    else this.survivors = []
    // Drop pending joins and leaves, because the next ring starts with the full member list.
    this.queue = this.queue.filter(({ kind }) => kind === 'message')
  }
}

/** True if all nodes are still on the ring, and have that many of its messages. */
function isEverywhere(ring: BusRing, count: number): boolean {
  return ring.hosts.every(other => other.isUp && other.ring === ring && other.whole >= count)
}

export class SafeBus {
  readonly hosts: readonly BusHost[]
  readonly #prng: Prng
  readonly #direct: DirectReportNetwork | undefined

  /** Without `direct`, all reports are ordered. */
  constructor(prng: Prng, nodes: number, direct?: DirectReportNetwork) {
    this.#prng = prng
    this.#direct = direct
    this.hosts = Array.from({ length: nodes }, (_, i) => new BusHost(i + 1))
  }

  get up(): readonly BusHost[] {
    return this.hosts.filter(({ isUp }) => isUp)
  }

  join(host: BusHost, program: BusProgram): void {
    host.programs.push(program)
    if (host.ring !== undefined) host.queue.push({ kind: 'join', program })
  }

  /** Announces that a client was killed. Messages that it already sent are still delivered. */
  leave(host: BusHost, program: BusProgram): void {
    host.programs = host.programs.filter(other => other !== program)
    if (host.ring !== undefined) host.queue.push({ kind: 'leave', program })
  }

  crash(host: BusHost): void {
    host.programs = []
    host.queue = []
    host.isUp = false
    host.enter(undefined)
  }

  send(host: BusHost, program: BusProgram, bytes: Uint8Array): void {
    const isDirect = isDirectReceipt(bytes, 0, bytes.length)
    if (isDirect && this.#direct?.send({ from: program, bytes }, host.ring?.hosts.map(({ nodeId }) => nodeId) ?? []))
      return
    host.queue.push({ kind: 'message', program, bytes: isDirect ? asOrderedReport(bytes) : bytes })
  }

  /** Lets one message arrive at a node, possibly out of order. */
  receive(host: BusHost): boolean {
    if (host.ring === undefined) return false
    const missing: number[] = []
    for (let i = host.whole; i < host.ring.messages.length && missing.length < WINDOW; i++) {
      if (!host.received.has(i)) missing.push(i)
    }
    if (missing.length === 0) return false
    host.receive(this.#prng.chance(0.8) ? missing[0]! : this.#prng.pick(missing))
    return true
  }

  /**
   * Delivers the next message. Safe delivery waits until all nodes have it, but records and receipts may be delivered
   * earlier.
   */
  tell(host: BusHost): boolean {
    const { ring } = host
    if (ring === undefined) return false
    this.#tellDirect(host, ring)
    let isTold = false
    for (const delivery of [host.safe, host.agreed]) {
      const { told, isSafe } = delivery
      if (told >= host.whole) continue
      const message = ring.messages[told]!
      const kind = message.kind === 'message' ? earlyKindOf(message.bytes, 0, message.bytes.length) : undefined
      const needed = kind === 'record' ? 0 : kind === 'receipt' ? delivery.recorded : told + 1
      // The membership exchange is not an application message, so it does not wait for safety.
      if (isSafe && needed > 0 && !isEverywhere(ring, needed) && message.kind !== 'begin') continue
      if (kind === 'record') delivery.recorded = told + 1
      delivery.told++
      delivery.deliver(ring, message)
      isTold = true
    }
    return isTold
  }

  /** A direct report waits for the records before it, as a receipt does. It overtakes everything else. */
  #tellDirect({ nodeId, safe }: BusHost, ring: BusRing): void {
    if (this.#direct === undefined || safe.told === 0 || !isEverywhere(ring, safe.recorded)) return
    for (const report of this.#direct.receive(nodeId)) safe.deliverDirect(report)
  }

  /** Assigns the node's next message its position in the total order. */
  number(host: BusHost): boolean {
    const { ring } = host
    if (ring === undefined || host.safe.told === 0) return false
    const message = host.queue.shift()
    if (message === undefined) return false
    ring.messages.push(message)
    host.receive(ring.messages.length - 1)
    return true
  }

  /** Forms the given rings. Nodes that come from the same ring first exchange its messages. */
  reform(groups: readonly (readonly BusHost[])[]): void {
    for (const hosts of groups) {
      const olds = new Set(hosts.map(({ ring }) => ring))
      for (const old of olds)
        if (old !== undefined)
          this.#leaveRing(
            old,
            hosts.filter(({ ring }) => ring === old),
          )
      const seq = Math.max(...hosts.map(({ ringSeq }) => ringSeq)) + RING_STEP
      const id = { nodeId: Math.min(...hosts.map(({ nodeId }) => nodeId)), seq }
      const members = hosts.flatMap(({ programs }) => programs)
      const ring: BusRing = { id, hosts, messages: [{ kind: 'begin', members }] }
      for (const host of hosts) host.enter(ring)
    }
  }

  #leaveRing(old: BusRing, along: readonly BusHost[]): void {
    const known = new Set(along.flatMap(({ received }) => [...received]))
    let gap = 0
    while (known.has(gap)) gap++
    const nodes = along.map(({ nodeId }) => nodeId)
    for (const host of along) {
      host.survivors = nodes
      for (const delivery of [host.safe, host.agreed]) {
        // The membership exchange had completed, but this node had not delivered it yet.
        if (delivery.told === 0 && gap > 0) delivery.deliver(old, old.messages[delivery.told++]!)
        if (delivery.isSafe) delivery.emit({ kind: 'uncertain', nodes })
        while (delivery.told < gap) delivery.deliver(old, old.messages[delivery.told++]!)
        if (delivery.isSafe) delivery.emit({ kind: 'torn' })
        for (let i = gap; i < old.messages.length; i++) {
          const message = old.messages[i]!
          if (!known.has(i) || message.kind === 'begin' || !nodes.includes(message.program.nodeId)) continue
          delivery.deliver(old, message)
        }
      }
    }
  }
}
