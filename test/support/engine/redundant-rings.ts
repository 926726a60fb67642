// Fixtures for redundant rings: one state machine that records its actions, and several that pass a token over two
// networks, which a test may cut or make lossy. No protocol runs above them, but every node retransmits its last token
// if none returns.
import { RedundantRings } from '../../../src/engine/rrp/redundant-rings.js'
import type { RedundantRingsOptions, RrpEvent, RrpMode, RrpParameters } from '../../../src/engine/rrp/types.js'
import { Prng } from '../../../src/sim/prng.js'

/** As corosync 1.4 and 2.4 derive them from `token: 1000`. */
export const RRP_PARAMETERS: RrpParameters = {
  tokenExpiredTimeoutMs: 238,
  problemCountTimeoutMs: 2000,
  problemCountThreshold: 10,
  problemCountMcastThreshold: 100,
  autorecoveryCheckTimeoutMs: 1000,
}

/** A token with only the fields that the state machine reads: type, byte order, node id, seq and token_seq. */
export function tokenPacket(tokenSeq: number, littleEndian = true): Buffer {
  const packet = Buffer.alloc(70)
  if (littleEndian) {
    packet.writeUInt16LE(0xff22, 2)
    packet.writeUInt32LE(tokenSeq, 12)
  } else {
    packet.writeUInt16BE(0xff22, 2)
    packet.writeUInt32BE(tokenSeq, 12)
  }
  return packet
}

export function mcastPacket(seq: number): Buffer {
  const packet = Buffer.alloc(120)
  packet[0] = 1
  packet.writeUInt16LE(0xff22, 2)
  packet.writeUInt32LE(seq, 52)
  return packet
}

/** A ring test (6) or activate message (7) of that activator. */
export function ringTestPacket(type: 6 | 7, ring: number, activator: number, littleEndian = true): Buffer {
  const packet = Buffer.alloc(12)
  packet[0] = type
  for (const [at, value] of [
    [4, ring],
    [8, activator],
  ] as const) {
    if (littleEndian) packet.writeInt32LE(value, at)
    else packet.writeInt32BE(value, at)
  }
  if (littleEndian) packet.writeUInt16LE(0xff22, 2)
  else packet.writeUInt16BE(0xff22, 2)
  return packet
}

export class RecordedRings {
  readonly rings: RedundantRings
  readonly events: RrpEvent[] = []
  readonly delivered: Buffer[] = []
  readonly sent: { readonly ring: number; readonly nodeId: number; readonly bytes: Buffer }[] = []
  now = 0

  constructor(mode: RrpMode, options: Partial<Omit<RedundantRingsOptions, 'mode' | 'output'>> = {}) {
    this.rings = new RedundantRings({
      rings: 2,
      parameters: RRP_PARAMETERS,
      activatorId: 1,
      tellsEveryRecovery: false,
      ...options,
      mode,
      output: {
        deliver: (_now, buf, off, len) => this.delivered.push(Buffer.from(buf.subarray(off, off + len))),
        sendTest: (ring, nodeId, buf, off, len) =>
          this.sent.push({ ring, nodeId, bytes: Buffer.from(buf.subarray(off, off + len)) }),
        event: (_now, event) => this.events.push(event),
      },
    })
  }

  receive(ring: number, packet: Uint8Array): void {
    this.rings.receive(this.now, ring, packet, 0, packet.length, 'peer')
  }

  /** Lets time pass, timer by timer. */
  pass(ms: number): void {
    const end = this.now + ms
    while (this.rings.nextDeadline() <= end) {
      this.now = Math.max(this.now, this.rings.nextDeadline())
      this.rings.expire(this.now)
    }
    this.now = end
  }

  /** Returns the events since the last call: 'faulty 1', 'problem 0'. */
  news(): string[] {
    return this.events.splice(0).map(({ kind, ring }) => `${kind} ${ring}`)
  }
}

const TRAVEL_MS = 0.2
const VISIT_MS = 5
const TOKEN_RETRANSMIT_MS = 238

/** The network of one ring: the share of packets that does not arrive, by receiver. */
export interface RingNetworkFaults {
  readonly loss: number[]
}

export class TokenRing {
  readonly nodes: RedundantRings[]
  readonly networks: readonly RingNetworkFaults[]
  /** Every event of every node, as 'time node kind ring'. */
  readonly events: { readonly now: number; readonly node: number; readonly event: RrpEvent }[] = []
  /** The total number of token visits. */
  visits = 0
  /** The longest time between two visits to one node. */
  longestRotationMs = 0
  now = 0
  readonly #prng = new Prng(1, 'token ring')
  readonly #arrivals: { at: number; to: number; ring: number; packet: Buffer }[] = []
  #tokenSeq = 0
  #holder = 0
  readonly #lastVisits: number[]
  #sendsAt = 0
  /** By node: the token that it sent last, and when it sends that again. */
  readonly #lastSent: number[]
  readonly #resendsAt: number[]

  constructor(mode: RrpMode, size: number, parameters: RrpParameters = RRP_PARAMETERS) {
    this.networks = [0, 1].map(() => ({ loss: new Array<number>(size).fill(0) }))
    this.#lastVisits = new Array<number>(size).fill(0)
    this.#lastSent = new Array<number>(size).fill(0)
    this.#resendsAt = new Array<number>(size).fill(Number.POSITIVE_INFINITY)
    this.nodes = Array.from(
      { length: size },
      (_, node) =>
        new RedundantRings({
          mode,
          rings: 2,
          parameters,
          activatorId: node + 1,
          tellsEveryRecovery: false,
          output: {
            deliver: (now, buf, off) => this.#visited(now, node, Buffer.from(buf).readUInt32LE(off + 12)),
            sendTest: (ring, nodeId, buf, off, len) =>
              this.#send(nodeId - 1, ring, Buffer.from(buf.subarray(off, off + len))),
            event: (now, event) => this.events.push({ now, node, event }),
          },
        }),
    )
  }

  /** Sets the packet loss rate of a ring, towards all nodes or one. */
  lose(ring: number, share: number, node?: number): void {
    const { loss } = this.networks[ring]!
    if (node === undefined) loss.fill(share)
    else loss[node] = share
  }

  /** Rings that some node calls FAULTY. */
  get faulty(): number[] {
    return [0, 1].filter(ring => this.nodes.some(node => node.status(ring).faulty))
  }

  pass(ms: number): void {
    const end = this.now + ms
    for (;;) {
      this.#arrivals.sort((a, b) => a.at - b.at)
      const arrival = this.#arrivals[0]?.at ?? Number.POSITIVE_INFINITY
      const timer = Math.min(...this.nodes.map(node => node.nextDeadline()))
      const resend = Math.min(...this.#resendsAt)
      const next = Math.min(arrival, timer, this.#sendsAt, resend)
      if (next > end) break
      this.now = next
      if (next === arrival) {
        const { to, ring, packet } = this.#arrivals.shift()!
        this.nodes[to]!.receive(next, ring, packet, 0, packet.length, 'peer')
      } else if (next === timer) {
        for (const node of this.nodes) if (node.nextDeadline() <= next) node.expire(next)
      } else if (next === resend) this.#sendToken(this.#resendsAt.indexOf(resend))
      else {
        this.#sendsAt = Number.POSITIVE_INFINITY
        this.#lastSent[this.#holder] = this.#tokenSeq
        this.#sendToken(this.#holder)
      }
    }
    this.now = end
  }

  #sendToken(node: number): void {
    this.#resendsAt[node] = this.now + TOKEN_RETRANSMIT_MS
    const to = (node + 1) % this.nodes.length
    const rings = this.nodes[node]!.tokenRings(to + 1)
    for (const ring of [0, 1]) if (rings & (1 << ring)) this.#send(to, ring, tokenPacket(this.#lastSent[node]!))
  }

  #send(to: number, ring: number, packet: Buffer): void {
    if (this.#prng.chance(this.networks[ring]!.loss[to]!)) return
    this.#arrivals.push({ at: this.now + TRAVEL_MS + this.#prng.between(0, TRAVEL_MS), to, ring, packet })
  }

  #visited(now: number, node: number, tokenSeq: number): void {
    if (tokenSeq !== this.#tokenSeq || node !== (this.#holder + 1) % this.nodes.length) return
    this.visits++
    this.longestRotationMs = Math.max(this.longestRotationMs, now - this.#lastVisits[node]!)
    this.#lastVisits[node] = now
    this.#holder = node
    this.#tokenSeq++
    this.#sendsAt = now + VISIT_MS
    this.#resendsAt[node] = Number.POSITIVE_INFINITY
  }
}
