// Two minimal nodes of an older generation, for transport tests: they pass a token back and forth, and multicast on
// request. Each has a loop with real sockets on the loopback addresses 127.0.RING.NODE. A ring is cut by removing its
// addresses from both.

import { parseIp } from '../../../src/engine/config/ip.js'
import type { RrpMode } from '../../../src/engine/rrp/types.js'
import type { DatagramSecurity } from '../../../src/runtime/crypto/datagram-security.js'
import { RingLoop } from '../../../src/runtime/executive/loop.js'
import type { RingsTransportConfig } from '../../../src/runtime/net/transport.js'
import { FakeNode, keptLog, MemoryRingId, unicastTransport } from './fake-node.js'

const TOKEN = 0
const MCAST = 1
const HEADER = [0, 0x22, 0xff] as const
/** An address with no listener. */
const NOWHERE = '127.0.9.9'
/** A token that does not come back in this time is sent again. */
const RETRANSMIT_MS = 20

export interface MadeUpOptions {
  readonly port: number
  readonly rings: 1 | 2
  readonly mode: RrpMode
  readonly wire?: '1.4' | '2.4'
  readonly security?: () => DatagramSecurity
  readonly offload?: boolean
}

export function ringAddress(ring: number, nodeId: number): string {
  return `127.0.${ring}.${nodeId}`
}

/** Ring timers short enough for a test. */
export const QUICK_RRP = {
  tokenExpiredTimeoutMs: 30,
  problemCountTimeoutMs: 2000,
  problemCountThreshold: 3,
  problemCountMcastThreshold: 30,
  autorecoveryCheckTimeoutMs: 50,
} as const

export class MadeUpNode extends FakeNode {
  readonly loop: RingLoop
  readonly lines: string[]
  /** The numbers of the multicasts received from the other node. */
  readonly heard: number[] = []
  /** The sequence number of the last token received. */
  tokenSeq = -1
  tokens = 0
  /** How many multicasts had been heard when each token came. */
  readonly heardAtTokens: number[] = []
  /** The messages to multicast before the next token is sent. */
  toSay: number[] = []
  readonly #nodeId: number
  readonly #cut = new Set<number>()
  readonly #options: MadeUpOptions

  constructor(nodeId: number, options: MadeUpOptions) {
    super()
    const { lines, log } = keptLog()
    this.lines = lines
    this.#nodeId = nodeId
    this.#options = options
    this.loop = new RingLoop({
      transport: ringsTransport(nodeId, options),
      rings: {
        security: options.security?.(),
        addressOf: (other, ring) => parseIp(this.#cut.has(ring) ? NOWHERE : ringAddress(ring, other))?.bytes,
      },
      ringId: new MemoryRingId(),
      log,
      shutdownRequested: () => {},
    })
    this.loop.attach(this)
    this.onReceive = (buf, off, len) => this.#take(buf, off, len)
    this.onExpire = () => this.passToken()
  }

  cut(ring: number): void {
    this.#cut.add(ring)
    this.#tellMembers()
  }

  heal(ring: number): void {
    this.#cut.delete(ring)
    this.#tellMembers()
  }

  passToken(): void {
    for (const number of this.toSay.splice(0)) this.loop.transport.multicast(packet(MCAST, number), 0, 20)
    const token = packet(TOKEN, this.tokenSeq + 1)
    this.loop.transport.unicast(3 - this.#nodeId, token, 0, token.length)
    this.deadline = this.loop.clock() + RETRANSMIT_MS
  }

  #take(buf: Uint8Array, off: number, len: number): void {
    const seq = new DataView(buf.buffer, buf.byteOffset + off, len).getInt32(12, true)
    if (buf[off] === MCAST) this.heard.push(seq)
    if (buf[off] !== TOKEN || seq <= this.tokenSeq) return
    this.tokenSeq = seq
    this.tokens++
    this.heardAtTokens.push(this.heard.length)
    this.passToken()
  }

  #tellMembers(): void {
    const addresses = Array.from({ length: this.#options.rings }, (_, ring) =>
      this.#cut.has(ring) ? NOWHERE : ringAddress(ring, 3 - this.#nodeId),
    )
    this.loop.transport.setMembers([{ nodeId: 3 - this.#nodeId, addresses }])
  }
}

function ringsTransport(nodeId: number, options: MadeUpOptions): RingsTransportConfig {
  const { port, rings, mode, wire = '2.4', offload = true } = options
  const numbers = Array.from({ length: rings }, (_, ring) => ring)
  const addresses = (ring: number) => [1, 2].map(id => ringAddress(ring, id))
  return {
    transport: 'rings',
    wire,
    nodeId,
    members: [1, 2].map(id => ({ nodeId: id, addresses: numbers.map(ring => ringAddress(ring, id)) })),
    rings: numbers.map(ring => ({ ...unicastTransport(nodeId, addresses(ring), port), offload })),
    redundancy: { mode, parameters: QUICK_RRP },
  }
}

function packet(type: number, number: number): Uint8Array {
  const bytes = new Uint8Array(20)
  bytes.set([type, ...HEADER])
  new DataView(bytes.buffer).setInt32(12, number, true)
  return bytes
}
