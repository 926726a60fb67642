// The network between simulated hosts. It models loss, duplication, reordering, delay and bandwidth. A "way" is one
// direction between two hosts on one link; each way can be open, cut, frozen or clogged, and has its own MTU and delay.
// Input: datagrams, copied once per send. Output: arrivals on the event queue. Must not depend on datagram contents.

import type { EventSchedule } from './event-schedule.js'
import { DROPPED, Links } from './links.js'
import type { PacketFaults } from './packet-faults.js'
import type { Prng } from './prng.js'
import { Worst } from './worst.js'

/**
 * The delay, loss, duplication and reordering of datagrams. They are the same for all pairs of hosts, except that each
 * pair scales the delay by its own factor.
 */
export interface NetworkConditions {
  /** Every datagram takes at least this long. */
  delayMs: number
  /** Mean of the exponential part of the delay. */
  jitterMs: number
  /** Probability that one receiver does not get a datagram. */
  loss: number
  /** The probability that a receiver gets a datagram twice. */
  duplicate: number
  /** The probability that a datagram may be overtaken by later ones between the same two hosts. */
  reorder: number
  /** The mean additional delay of a reordered datagram. */
  reorderMs: number
}

export const QUIET_NETWORK: NetworkConditions = {
  delayMs: 0.15,
  jitterMs: 0.1,
  loss: 0,
  duplicate: 0,
  reorder: 0,
  reorderMs: 0,
}

/** A datagram in flight. Its receivers share it, and it returns to the pool when the last one releases it. */
export interface Datagram {
  buf: Uint8Array
  len: number
  /** Index of the sending host. */
  from: number
  /** The link on which the datagram travels. */
  link: number
  /** The reference count of the datagram. */
  holders: number
  /** The type of an ICMP message, which has no payload and is handled by the host rather than the node. */
  icmp?: Icmp | undefined
}

export type Icmp = 'refusal' | 'echo' | 'echoReply'

/** The delay of a datagram that waits until its receiver changes state. */
export const WITHHELD = Number.POSITIVE_INFINITY

/** Datagrams up to this size use reused buffers; nearly all traffic is below it. */
const POOLED_SIZE = 2048
/** A frozen or clogged path keeps this many datagrams, as the queues of a real one would; the newest are dropped. */
const HELD_LIMIT = 2000
/** The loopback delay. */
const SELF_DELAY_MS = 0.01
const NOTHING = new Uint8Array(0)

export class Network {
  readonly conditions: NetworkConditions
  /** The number of datagrams sent and dropped, counted per receiver. */
  sent = 0
  dropped = 0
  readonly links: Links
  /** The number of links between each pair of hosts. */
  readonly linksPerPair: number
  /** If true, a host whose node is down replies to datagrams with an ICMP refusal. */
  refuses = false
  /** If true, refusals are rate-limited as on Linux. */
  limitsRefusals = false
  /** For each way (one direction of a link between two hosts), 1 while the receiver's firewall rejects datagrams. */
  readonly rejected: Worst
  /** For each way (one direction of a link between two hosts), the longest datagram that passes, in bytes. */
  readonly mtu: Worst
  /** For each direction of each link, the MTU known to the sender's kernel. */
  readonly knownMtu: Worst
  /** For each direction of each link, the delay added by faults. */
  readonly extraDelayMs: Worst
  /** For each direction of each link, the loss rate caused by faults. It applies if it exceeds the base rate. */
  readonly extraLoss: Worst
  /** The faults of single kinds of packets, if the packets are tapped. */
  packetFaults: PacketFaults | undefined
  readonly #size: number
  readonly #queue: EventSchedule
  readonly #prng: Prng
  /** For each direction of each link, the number of active faults that cut it. */
  readonly #cuts: Uint16Array
  readonly #freezes: Uint16Array
  readonly #clogs: Uint16Array
  readonly #frozen: Map<number, Datagram[]> = new Map()
  readonly #clogged: Map<number, Datagram[]> = new Map()
  readonly #withheld: Map<number, Datagram[]> = new Map()
  /** For each sender whose datagrams are diverted, those datagrams by way. */
  readonly #diverted: (Map<number, Datagram[]> | undefined)[] = []
  readonly #refusalLimit: RefusalLimit
  readonly #delayFactor: Float64Array
  /** For each direction of each link, the earliest arrival time that preserves FIFO order. */
  readonly #lastArrival: Float64Array
  readonly #spare: Datagram[] = []

  constructor(size: number, queue: EventSchedule, prng: Prng, conditions: NetworkConditions, linksPerPair = 1) {
    const ways = size * size * linksPerPair
    this.#size = size
    this.linksPerPair = linksPerPair
    this.#queue = queue
    this.#prng = prng
    this.conditions = { ...conditions }
    this.#cuts = new Uint16Array(ways)
    this.#freezes = new Uint16Array(ways)
    this.#clogs = new Uint16Array(ways)
    this.links = new Links(size)
    this.mtu = new Worst(ways, Number.POSITIVE_INFINITY, Math.min)
    this.knownMtu = new Worst(ways, Number.POSITIVE_INFINITY, Math.min)
    this.extraDelayMs = new Worst(ways, 0, Math.max)
    this.rejected = new Worst(ways, 0, Math.max)
    this.#refusalLimit = new RefusalLimit(ways)
    this.extraLoss = new Worst(ways, 0, Math.max)
    this.#delayFactor = new Float64Array(ways)
    for (let i = 0; i < ways; i++) this.#delayFactor[i] = prng.between(0.7, 1.3)
    this.#lastArrival = new Float64Array(ways)
  }

  unicast(now: number, from: number, to: number, buf: Uint8Array, off: number, len: number, link = 0): void {
    const datagram = this.#copy(from, link, buf, off, len)
    if (from === to) this.#schedule(now + SELF_DELAY_MS, to, datagram)
    else this.#send(now, to, datagram)
    this.release(datagram)
  }

  /** Sends to every other host in the sender's member list, whether or not it is reachable or running. */
  multicast(now: number, from: number, listed: readonly boolean[], buf: Uint8Array, off: number, len: number): void {
    const datagram = this.#copy(from, 0, buf, off, len)
    for (let to = 0; to < this.#size; to++) if (to !== from && listed[to]) this.#send(now, to, datagram)
    this.release(datagram)
  }

  /** Releases one reference to a datagram. */
  release(datagram: Datagram): void {
    if (--datagram.holders === 0 && datagram.buf.length === POOLED_SIZE) this.#spare.push(datagram)
  }

  /** The index of one direction of a link (a "way") in `mtu` and the other per-way arrays. */
  way(from: number, to: number, link: number): number {
    return (from * this.#size + to) * this.linksPerPair + link
  }

  /** The way indexes of all links from host `from` to host `to`. */
  ways(from: number, to: number): number[] {
    return Array.from({ length: this.linksPerPair }, (_, link) => this.way(from, to, link))
  }

  /** Blocks all traffic from `from` to `to`. Calls are counted, so cuts may overlap. */
  cut(from: number, to: number): void {
    for (const way of this.ways(from, to)) this.#cuts[way]!++
  }

  /** Reverts one call to `cut`. */
  uncut(from: number, to: number): void {
    for (const way of this.ways(from, to)) if (this.#cuts[way]! > 0) this.#cuts[way]!--
  }

  /** Whether a small datagram can pass from `from` to `to` on some link now. */
  isOpen(from: number, to: number): boolean {
    return this.ways(from, to).some(
      way => this.#cuts[way]! + this.#freezes[way]! + this.#clogs[way]! === 0 && this.extraLoss.current[way]! < 1,
    )
  }

  /** Holds the datagrams from `from` to `to` until `thaw` is called. They then arrive at once and in order. */
  freeze(from: number, to: number): void {
    for (const way of this.ways(from, to)) this.#freezes[way]!++
  }

  thaw(now: number, from: number, to: number): void {
    for (const way of this.ways(from, to)) {
      if (this.#freezes[way]! > 0 && --this.#freezes[way]! === 0) this.#pour(now, way, this.#frozen)
    }
  }

  /** Holds all datagrams until `unclog`, including those already in flight. */
  clog(from: number, to: number): void {
    for (const way of this.ways(from, to)) this.#clogs[way]!++
  }

  /** Releases the held datagrams, each with a new delay. */
  unclog(now: number, from: number, to: number): void {
    for (const way of this.ways(from, to)) {
      if (this.#clogs[way]! > 0 && --this.#clogs[way]! === 0) this.#pour(now, way, this.#clogged)
    }
  }

  /**
   * Holds what a host sends until `endDiversion`. Its later datagrams overtake these. Returns the function that
   * releases them; they then arrive in order, even on a path that has been cut since.
   */
  divert(from: number): (now: number) => void {
    const held = new Map<number, Datagram[]>()
    this.#diverted[from] = held
    return now => {
      for (const way of [...held.keys()]) this.#pour(now, way, held)
    }
  }

  endDiversion(from: number): void {
    this.#diverted[from] = undefined
  }

  /** Releases some of the datagrams that packet faults withhold from a host. */
  releaseWithheld(now: number, to: number): void {
    for (const way of [...this.#withheld.keys()]) {
      if (this.#receiverOf(way) === to && this.packetFaults?.releasesWithheld()) this.#pour(now, way, this.#withheld)
    }
  }

  /** Sends a refusal for a datagram that reached a closed port. It arrives only if the return path is open. */
  refuse(now: number, to: number, datagram: Datagram): void {
    const { from, link } = datagram
    if (!this.refuses || datagram.icmp !== undefined) return
    if (this.limitsRefusals && !this.#refusalLimit.take(now, this.way(to, from, link))) return
    this.icmp(now, to, from, link, 'refusal')
  }

  /** The number of ICMP refusals that the rate limit lets `from` send to `to` now, on the link with the fewest left. */
  refusalsLeft(now: number, from: number, to: number): number {
    return Math.min(...this.ways(from, to).map(way => this.#refusalLimit.left(now, way)))
  }

  icmp(now: number, from: number, to: number, link: number, icmp: Icmp): void {
    const datagram = this.#copy(from, link, NOTHING, 0, 0)
    datagram.icmp = icmp
    this.#send(now, to, datagram)
    this.release(datagram)
  }

  /** Takes a datagram that is about to arrive, and returns true, if its path is clogged. */
  holdsUp(to: number, datagram: Datagram): boolean {
    const way = this.way(datagram.from, to, datagram.link)
    if (this.#clogs[way] === 0) return false
    this.#hold(way, datagram, this.#clogged)
    return true
  }

  /** Ends all faults: every way is open with its normal capacity, and loss, duplication and reordering stop. */
  heal(now: number): void {
    this.#cuts.fill(0)
    this.#freezes.fill(0)
    this.#clogs.fill(0)
    this.#diverted.fill(undefined)
    this.links.endAll()
    this.packetFaults?.active.clear()
    for (const changed of [this.mtu, this.knownMtu, this.extraDelayMs, this.extraLoss, this.rejected]) changed.endAll()
    for (const held of [this.#frozen, this.#clogged, this.#withheld]) {
      for (const way of [...held.keys()].sort((a, b) => a - b)) this.#pour(now, way, held)
    }
    this.conditions.loss = 0
    this.conditions.duplicate = 0
    this.conditions.reorder = 0
  }

  #send(now: number, to: number, datagram: Datagram): void {
    const way = this.way(datagram.from, to, datagram.link)
    const conditions = this.conditions
    this.sent++
    const leaves = this.links.narrow ? this.links.depart(now, datagram.from, datagram.len) : now
    if (leaves === DROPPED || datagram.len > this.mtu.current[way]!) {
      this.dropped++
      return
    }
    if (this.#cuts[way] !== 0 || this.#prng.chance(Math.max(conditions.loss, this.extraLoss.current[way]!))) {
      this.dropped++
      return
    }
    const held = this.#diverted[datagram.from] ?? (this.#freezes[way] === 0 ? undefined : this.#frozen)
    if (held !== undefined) {
      this.#hold(way, datagram, held)
      return
    }
    const delays = this.packetFaults?.delaysOf(datagram.from, to)
    if (delays !== undefined) {
      this.#deliverCopies(leaves, way, datagram, delays)
      return
    }
    this.#deliver(leaves, way, to, datagram)
    if (this.#prng.chance(conditions.duplicate)) this.#deliver(leaves, way, to, datagram)
  }

  /** Later datagrams overtake a copy with an additional delay. */
  #deliverCopies(now: number, way: number, datagram: Datagram, delays: readonly number[]): void {
    const to = this.#receiverOf(way)
    if (delays.length === 0) this.dropped++
    for (const extraMs of delays) {
      if (extraMs === WITHHELD) this.#hold(way, datagram, this.#withheld)
      else if (extraMs === 0) this.#deliver(now, way, to, datagram)
      else this.#schedule(now + this.conditions.delayMs + extraMs, to, datagram)
    }
  }

  #receiverOf(way: number): number {
    return Math.floor(way / this.linksPerPair) % this.#size
  }

  #deliver(now: number, way: number, to: number, datagram: Datagram): void {
    const conditions = this.conditions
    const delay =
      conditions.delayMs * this.#delayFactor[way]! +
      this.#prng.exponential(conditions.jitterMs) +
      this.extraDelayMs.current[way]!
    if (this.#prng.chance(conditions.reorder)) {
      this.#schedule(now + delay + this.#prng.exponential(conditions.reorderMs), to, datagram)
      return
    }
    const arrival = Math.max(now + delay, this.#lastArrival[way]!)
    this.#lastArrival[way] = arrival
    this.#schedule(arrival, to, datagram)
  }

  #schedule(time: number, to: number, datagram: Datagram): void {
    datagram.holders++
    this.#queue.pushArrival(time, to, datagram)
  }

  #hold(way: number, datagram: Datagram, where: Map<number, Datagram[]>): void {
    let held = where.get(way)
    if (held === undefined) {
      held = []
      where.set(way, held)
    }
    if (held.length >= HELD_LIMIT) {
      this.dropped++
      return
    }
    datagram.holders++
    held.push(datagram)
  }

  #pour(now: number, way: number, from: Map<number, Datagram[]>): void {
    const held = from.get(way)
    if (held === undefined) return
    from.delete(way)
    for (const datagram of held) {
      this.#deliver(now, way, this.#receiverOf(way), datagram)
      this.release(datagram)
    }
  }

  #copy(from: number, link: number, buf: Uint8Array, off: number, len: number): Datagram {
    let datagram: Datagram | undefined
    if (len <= POOLED_SIZE) datagram = this.#spare.pop()
    if (datagram === undefined) {
      const room = Math.max(len, POOLED_SIZE)
      datagram = { buf: new Uint8Array(room), len: 0, from: 0, link: 0, holders: 0, icmp: undefined }
    }
    const target = datagram.buf
    if (len < 100) for (let i = 0; i < len; i++) target[i] = buf[off + i]!
    else target.set(buf.subarray(off, off + len))
    datagram.len = len
    datagram.from = from
    datagram.link = link
    datagram.holders = 1
    datagram.icmp = undefined
    return datagram
  }
}

// Models Linux's limit on the ICMP errors that a host sends to one peer: a burst of six, then one per second
// (net.ipv4.icmp_ratelimit). Input: the network way and time of a refusal. Output: whether it is sent.

const BURST = 6
const EVERY_MS = 1000

class RefusalLimit {
  /** For each direction of each link, the time at which a full burst of ICMP errors is allowed again. */
  readonly #fullAt: Float64Array

  constructor(ways: number) {
    this.#fullAt = new Float64Array(ways)
  }

  /** The number of refusals that could be sent now. */
  left(now: number, way: number): number {
    return Math.floor(BURST - Math.max(0, this.#fullAt[way]! - now) / EVERY_MS)
  }

  take(now: number, way: number): boolean {
    if (this.left(now, way) < 1) return false
    this.#fullAt[way] = Math.max(now, this.#fullAt[way]!) + EVERY_MS
    return true
  }
}
