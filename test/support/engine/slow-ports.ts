// A ring in virtual time behind a switch whose ports have a rate and a queue that drops what does not fit. In: the
// ports, which nodes flood, the window that the nodes offer. Out: throughput, drops, and how long a client waits.

import { DEFAULT_TOTEM_PARAMETERS, type TotemParameters } from '../../../src/engine/totem/parameters.js'
import { type Member, RingNetwork } from './ring-network.js'

export interface Port {
  readonly mbit: number
  readonly queueBytes: number
  /** The rate at which the node sends. Its queue drops nothing. Defaults to no limit. */
  readonly uplinkMbit?: number
  /** The one-way delay. Defaults to that of a LAN. */
  readonly delayMs?: number
}

export interface Flood {
  /** Frames of the flooding nodes that the last node has delivered. */
  readonly frames: number
  readonly dropped: number
  /** The longest time that a message of the client on the last node took, or has been waiting. */
  readonly longestWaitMs: number
}

export const FAST_PORT: Port = { mbit: 10_000, queueBytes: 4_000_000 }
const LAN_DELAY_MS = 0.1
const HEADER_BYTES = 100

export class SlowPorts {
  readonly network: RingNetwork
  /** The port that leads to a node. */
  portOf: (nodeId: number) => Port
  readonly #members: readonly Member[]
  readonly #busyUntil = new Map<number, number>()
  readonly #sendsUntil = new Map<number, number>()
  readonly #frameBytes: number
  #dropped = 0

  /** `offers` is the window that each node offers; a node with 0 behaves as a C node. */
  constructor(
    offers: readonly number[],
    portOf: (nodeId: number) => Port,
    netMtu = DEFAULT_TOTEM_PARAMETERS.netMtu,
    changesOf: (nodeId: number) => Partial<TotemParameters> = () => ({}),
  ) {
    const parameters = { ...DEFAULT_TOTEM_PARAMETERS, netMtu }
    const network = new RingNetwork({ parameters })
    this.#frameBytes = netMtu - HEADER_BYTES
    this.network = network
    this.portOf = portOf
    network.transitMs = (from, to, length) => (from === to ? 0.01 : this.#transitMs(from, to, length))
    this.#members = offers.map((windowOffer, i) => {
      const member = network.start(i + 1)
      member.ring.setParameters(network.now, { ...parameters, windowOffer, ...changesOf(i + 1) })
      return member
    })
    network.run(3000)
    if (this.#members.some(({ ring }) => ring.members.length !== offers.length)) throw new Error('no ring has formed')
  }

  /**
   * The first `flooders` nodes keep their queues full. A client on the last node sends messages of `clientFrames`
   * frames, each when the one before was delivered.
   */
  flood(ms: number, flooders = 1, clientFrames = 1): Flood {
    const { network } = this
    const client = this.#members.at(-1)!
    const own = `${client.nodeId}:`
    const droppedBefore = this.#dropped
    let frames = 0
    let awaited = 0
    let sentAt = network.now
    let longestWaitMs = 0
    for (const end = network.now + ms; network.now < end; network.run(1)) {
      for (const line of client.story) {
        if (!line.startsWith(own)) frames++
        else if (awaited > 0) awaited--
      }
      for (const { story, calls } of this.#members) story.length = calls.length = 0
      longestWaitMs = Math.max(longestWaitMs, network.now - sentAt)
      this.fill(flooders)
      if (awaited > 0) continue
      awaited = clientFrames
      sentAt = network.now
      sendFrames(client, clientFrames, this.#frameBytes)
    }
    return { frames, dropped: this.#dropped - droppedBefore, longestWaitMs }
  }

  /** Fills the queues of the first `flooders` nodes, up to `backlog` frames. */
  fill(flooders: number, backlog = Number.POSITIVE_INFINITY): void {
    for (const member of this.#members.slice(0, flooders))
      sendFrames(member, member.ring.available() - Math.max(0, member.ring.queueSize - backlog), this.#frameBytes)
  }

  #transitMs(from: number, to: number, length: number): number {
    const { now } = this.network
    const { uplinkMbit } = this.portOf(from)
    if (uplinkMbit === undefined) return this.#portMs(now, to, length)
    const leaves = Math.max(now, this.#sendsUntil.get(from) ?? 0) + length / (uplinkMbit * 125)
    this.#sendsUntil.set(from, leaves)
    const { mbit, delayMs = LAN_DELAY_MS } = this.portOf(to)
    return leaves - now + (mbit < uplinkMbit ? this.#portMs(leaves, to, length) : delayMs)
  }

  #portMs(now: number, to: number, length: number): number {
    const { mbit, queueBytes, delayMs = LAN_DELAY_MS } = this.portOf(to)
    const bytesPerMs = mbit * 125
    const queuedMs = Math.max(0, (this.#busyUntil.get(to) ?? 0) - now)
    if (queuedMs * bytesPerMs + length > queueBytes) {
      this.#dropped++
      return Number.POSITIVE_INFINITY
    }
    this.#busyUntil.set(to, now + queuedMs + length / bytesPerMs)
    return queuedMs + length / bytesPerMs + delayMs
  }
}

function sendFrames({ ring }: Member, count: number, bytes: number): void {
  for (let i = 0; i < count; i++) {
    const frame = ring.pool.take()
    frame.len = bytes
    ring.queue(frame)
  }
  if (count > 0) ring.requestToken()
}
