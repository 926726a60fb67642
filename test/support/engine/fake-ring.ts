// A totally ordered ring in memory, without Totem. On its turn, a node's queued frames are delivered to all members of
// its ring in one order. The test makes membership changes, which follow the order of a ring installation (spec: totem
// 4.6). Used below process groups, synchronisation and services when the ring itself is not under test.

import type { FrameQueue } from '../../../src/engine/pg/types.js'
import { type Frame, FramePool } from '../../../src/engine/totem/frame.js'
import type { ConfigurationChange, RingIdentity, TotemUpper } from '../../../src/engine/totem/types.js'

export const HEADER_LENGTH = 45
export const NET_MTU = 1500
export const PACKET_SIZE = NET_MTU - 2 * HEADER_LENGTH
export const QUEUE_SIZE = Math.floor((4 * 1048576) / PACKET_SIZE)
const RUN_VISITS_MAX = 100_000

export interface Packet {
  readonly origin: number
  /** The payload after the multicast header. */
  readonly bytes: Uint8Array
  /** The byte order in which its origin writes. */
  readonly little: boolean
}

export interface Ring {
  readonly identity: RingIdentity
  readonly members: readonly number[]
  /** The packets of the ring, in total order. */
  readonly packets: Packet[]
}

/** A frame queue that only the test drains. */
export class FakeQueue implements FrameQueue {
  readonly pool = new FramePool(NET_MTU)
  readonly headerLength = HEADER_LENGTH
  /** The byte order; may be changed until a layer is built on the queue. */
  littleEndian = true
  readonly queueSize: number
  readonly normal: Frame[] = []
  readonly transitional: Frame[] = []
  /** Initially true, as on a node that has not joined a ring yet. */
  waitingTransAck = true
  tokenRequested = false
  position = 0

  constructor(queueSize = QUEUE_SIZE) {
    this.queueSize = queueSize
  }

  get active(): Frame[] {
    return this.waitingTransAck ? this.transitional : this.normal
  }

  available(): number {
    return this.queueSize - this.active.length - 2
  }

  queue(frame: Frame): void {
    if (this.active.length >= this.queueSize) throw new Error('the queue overflows')
    this.active.push(frame)
  }

  requestToken(): void {
    this.tokenRequested = true
  }

  transitionalAck(): void {
    this.waitingTransAck = false
  }

  /** Takes the oldest frame and gives its payload. */
  take(): Uint8Array | undefined {
    const frame = this.active.shift()
    if (frame === undefined) return undefined
    const bytes = new Uint8Array(frame.buf.subarray(frame.off + HEADER_LENGTH, frame.off + frame.len))
    frame.buf.fill(0xee, frame.off, frame.off + frame.capacity)
    this.pool.give(frame)
    return bytes
  }
}

export class FakeNode {
  readonly id: number
  readonly queue = new FakeQueue()
  /** The upper layer. The node's creator sets it before the first configuration change. */
  upper!: TotemUpper
  ring: Ring | null = null
  /** How many packets of the ring have been delivered here. */
  delivered = 0
  /** While true, the node receives nothing. */
  deaf = false

  constructor(id: number) {
    this.id = id
  }

  /** A packet is about to be delivered. */
  packetBegins(): void {}

  /** Delivers the ring's remaining packets. */
  catchUp(): void {
    const { ring } = this
    if (ring === null || this.deaf) return
    while (this.ring === ring && this.delivered < ring.packets.length) {
      const { origin, bytes, little } = ring.packets[this.delivered++]!
      // Each node gets its own copy at a nonzero offset, as if after a header.
      const copy = new Uint8Array(bytes.length + 3)
      copy.set(bytes, 3)
      this.queue.position++
      this.packetBegins()
      this.upper.deliver(copy, 3, bytes.length, origin, little !== this.queue.littleEndian)
      if (!equalBytes(copy.subarray(3), bytes)) throw new Error('a delivered frame was changed')
    }
  }
}

function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0
}

export class FakeCluster {
  /** Frames that a node may send with the token. */
  messagesPerVisit = 17
  readonly nodes = new Map<number, FakeNode>()
  /** All rings there have been, oldest first. */
  readonly rings: Ring[] = []

  add(node: FakeNode): FakeNode {
    this.nodes.set(node.id, node)
    return node
  }

  node(id: number): FakeNode {
    const node = this.nodes.get(id)
    if (node === undefined) throw new Error(`no node ${id}`)
    return node
  }

  /** A new ring of these nodes, with the next sequence number unless one is given; the others stay where they are. */
  form(members: readonly number[], seq = this.#nextSeq(members)): Ring {
    const sorted = [...members].sort((a, b) => a - b)
    const ring: Ring = { identity: { nodeId: sorted[0]!, seq }, members: sorted, packets: [] }
    const olds = new Map(sorted.map(id => [id, this.nodes.get(id)?.ring ?? null]))
    for (const id of sorted) {
      const node = this.nodes.get(id)
      if (node !== undefined) this.#install(node, ring, olds)
    }
    this.rings.push(ring)
    return ring
  }

  /**
   * Passes the token around the ring, starting at `first`, until no member has anything to send. On a new ring the
   * second member sends first, because the representative's installing visit sends nothing.
   */
  run(ring: Ring, first = ring.members[1] ?? ring.members[0]!): void {
    const order = [...ring.members]
    while (order[0] !== first) order.push(order.shift()!)
    for (let visits = 0, idle = 0; idle < 2 * order.length; visits++) {
      if (visits > RUN_VISITS_MAX) throw new Error('the ring never comes to rest')
      idle = this.visit(order[visits % order.length]!) ? 0 : idle + 1
    }
  }

  /** One token visit; whether the node had anything to do. */
  visit(id: number): boolean {
    const node = this.nodes.get(id)
    const ring = node?.ring
    if (node === undefined || !ring) return false
    node.upper.tokenReceived()
    let sent = 0
    for (; sent < this.messagesPerVisit; sent++) {
      const bytes = node.queue.take()
      if (bytes === undefined) break
      ring.packets.push({ origin: id, bytes, little: node.queue.littleEndian })
    }
    node.catchUp()
    const requested = node.queue.tokenRequested
    node.queue.tokenRequested = false
    node.upper.tokenSent()
    for (const other of ring.members) {
      const member = this.nodes.get(other)
      if (member?.ring === ring) member.catchUp()
    }
    return sent > 0 || requested || node.queue.tokenRequested
  }

  /** Appends a packet from a simulated sender to the total order. */
  inject(ring: Ring, packet: Packet): void {
    ring.packets.push(packet)
    for (const node of this.nodes.values()) if (node.ring === ring) node.catchUp()
  }

  #nextSeq(members: readonly number[]): number {
    return Math.max(1, ...members.map(id => this.nodes.get(id)?.ring?.identity.seq ?? 1)) + 4
  }

  #install(node: FakeNode, ring: Ring, olds: ReadonlyMap<number, Ring | null>): void {
    const old = node.ring
    const transitional = ring.members.filter(id => old !== null && olds.get(id) === old)
    const change = {
      ring: ring.identity,
      previous: old?.identity ?? { nodeId: 0, seq: 0 },
    }
    node.deaf = false
    node.catchUp()
    const left = (old?.members ?? []).filter(id => !transitional.includes(id))
    this.#announce(node, { ...change, kind: 'transitional', members: transitional, left, joined: [] })
    node.upper.flushPacking()
    node.queue.waitingTransAck = true
    node.upper.useTransitionalContexts()
    node.ring = ring
    node.delivered = 0
    const joined = ring.members.filter(id => !transitional.includes(id))
    this.#announce(node, { ...change, kind: 'regular', members: ring.members, left: [], joined })
  }

  #announce(node: FakeNode, change: ConfigurationChange): void {
    node.upper.configurationChanged(change)
  }
}
