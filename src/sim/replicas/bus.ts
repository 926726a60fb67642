// An idealised ring for replicas: messages in one order, delivered when every node has them, or, to programs with
// agreed delivery, as soon as their place is known; rings that break at any moment, with messages that only some have,
// and gaps. No Totem, no process groups: thousands of histories a minute. In: single steps, each of one node. Out:
// events for the programs of the nodes.

import { earlyKindOf } from '../../base/wire/cpg-safety-ipc.js'
import type { ReplicaAddress } from '../../library/replication/consensus/replica-id.js'
import type { Prng } from '../prng.js'

/** What a program in the group is told. */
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

/** One program in the group. Another one of the same address is another object. */
export interface BusProgram extends ReplicaAddress {
  readonly inbox: BusEvent[]
  /** It gets what every node has, and is told when that is uncertain. Otherwise nothing is said of other nodes. */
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

/** From one ring to the next, as in Totem. */
const RING_STEP = 4
/** A node may receive this many messages ahead of the first that it lacks. */
const WINDOW = 4

/** What the programs of a node with one kind of delivery have been told. */
class BusDelivery {
  readonly isSafe: boolean
  readonly #host: BusHost
  /** All messages before this one have been delivered. */
  told = 0
  /** The messages before this one include the last record. */
  recorded = 0
  #group: readonly BusProgram[] = []

  constructor(host: BusHost, isSafe: boolean) {
    this.#host = host
    this.isSafe = isSafe
  }

  /** The programs in the group that it serves. */
  get #served(): readonly BusProgram[] {
    return this.#host.programs.filter(
      program => program.hasSafeDelivery === this.isSafe && this.#group.includes(program),
    )
  }

  emit(event: BusEvent): void {
    for (const program of this.#served) program.inbox.push(event)
  }

  deliver(ring: BusRing, message: Ordered): void {
    if (message.kind === 'message') {
      const { program, bytes } = message
      // Each program gets bytes of its own.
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

  /** Of agreed delivery: first who has gone, then who has come, and neither if nobody has. */
  #begin(members: readonly BusProgram[]): void {
    if (!this.isSafe) {
      const stayed = this.#group.filter(
        member => members.includes(member) && this.#host.companions.includes(member.nodeId),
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
  /** Nodes that have come from the last ring together with this one. */
  companions: readonly number[] = []
  /** Sent, without a place in the order yet. */
  queue: Ordered[] = []
  ringSeq = 1
  readonly received = new Set<number>()
  /** All messages before this one have been received. */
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

  /** The process of the node starts, or goes to another ring. */
  enter(ring: BusRing | undefined): void {
    this.ring = ring
    this.received.clear()
    this.whole = 0
    this.safe.told = 0
    this.safe.recorded = 0
    this.agreed.told = 0
    if (ring !== undefined) this.ringSeq = ring.id.seq
    else this.companions = []
    // The next ring begins with the members of the group.
    this.queue = this.queue.filter(({ kind }) => kind === 'message')
  }
}

export class SafeBus {
  readonly hosts: readonly BusHost[]
  readonly #prng: Prng

  constructor(prng: Prng, nodes: number) {
    this.#prng = prng
    this.hosts = Array.from({ length: nodes }, (_, i) => new BusHost(i + 1))
  }

  get up(): readonly BusHost[] {
    return this.hosts.filter(({ isUp }) => isUp)
  }

  join(host: BusHost, program: BusProgram): void {
    host.programs.push(program)
    if (host.ring !== undefined) host.queue.push({ kind: 'join', program })
  }

  /** The program has been killed: its node says so. What it sent before still travels. */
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
    host.queue.push({ kind: 'message', program, bytes })
  }

  /** One message arrives at a node, not always the next one. */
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

  /** The next message is delivered: safely if all nodes of the ring have it. Records and receipts wait less. */
  tell(host: BusHost): boolean {
    const { ring } = host
    if (ring === undefined) return false
    let isTold = false
    for (const delivery of [host.safe, host.agreed]) {
      const { told, isSafe } = delivery
      if (told >= host.whole) continue
      const message = ring.messages[told]!
      const kind = message.kind === 'message' ? earlyKindOf(message.bytes, 0, message.bytes.length) : undefined
      const needed = kind === 'record' ? 0 : kind === 'receipt' ? delivery.recorded : told + 1
      const isEverywhere = ring.hosts.every(other => other.isUp && other.ring === ring && other.whole >= needed)
      // The exchange of members is not an application's message.
      if (isSafe && needed > 0 && !isEverywhere && message.kind !== 'begin') continue
      if (kind === 'record') delivery.recorded = told + 1
      delivery.told++
      delivery.deliver(ring, message)
      isTold = true
    }
    return isTold
  }

  /** The next message of a node gets its place in the order. */
  number(host: BusHost): boolean {
    const { ring } = host
    if (ring === undefined || host.safe.told === 0) return false
    const message = host.queue.shift()
    if (message === undefined) return false
    ring.messages.push(message)
    host.receive(ring.messages.length - 1)
    return true
  }

  /** The nodes form these rings. Nodes that come from one ring exchange what they have of it. */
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
      host.companions = nodes
      for (const delivery of [host.safe, host.agreed]) {
        // Members were exchanged, and the last node learns of it now.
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
