// A node that runs only the single-ring protocol on raw packets, without process groups or services. The simulator uses
// it to test the protocol in isolation, at higher packet rates than a full node can handle.

import { packetDataOffset, writePacketHeader, writePieceLength } from '../base/wire/pg.js'
import { Loopback } from '../engine/node/loopback.js'
import { RingOutput } from '../engine/node/ring-output.js'
import { TotemLog } from '../engine/node/totem-log.js'
import type { TotemParameters } from '../engine/totem/parameters.js'
import { SingleRing } from '../engine/totem/single-ring.js'
import { ringText } from '../engine/totem/types.js'
import type { HostServices, SimNode, SimNodeConfig } from './sim-node.js'

export interface RingNodeOptions {
  /** The first sequence number of every ring. A value near 2^32 exercises wraparound. */
  readonly firstSeq?: number
  /** If true, the layer above the ring waits for each packet to become safe. */
  readonly awaitsSafe?: boolean
}

/** A full node synchronises its services in light rotations, from which forwarding learns the delay of the ring. */
const SYNC_VISITS = 3

const encoder = new TextEncoder()
const decoder = new TextDecoder()

export class RingNode implements SimNode {
  readonly ring: SingleRing
  readonly #loopback = new Loopback()
  readonly #nodeId: number
  readonly #room: number
  /** True if payloads need a packing header, because receivers use it to find the end of a packet. */
  readonly #packs: boolean
  readonly #littleEndian: boolean
  #now = 0
  /**
   * Whether sending is allowed. False from a ring's installation until the next token, as there are no services to
   * synchronise.
   */
  #open = false
  #syncVisitsLeft = 0
  /** The positions of the last delivered packet and of the last safe one. */
  #delivered = 0
  #safe = 0

  constructor(config: SimNodeConfig, services: Omit<HostServices, 'links'>, options: RingNodeOptions = {}) {
    const { output } = services
    this.#nodeId = config.nodeId
    this.#packs = config.wire.behaviour.hasTrailingBytes
    this.#littleEndian = config.wire.littleEndian
    const log = new TotemLog(output.log)
    this.ring = new SingleRing({
      nodeId: config.nodeId,
      wire: config.wire,
      parameters: config.totem,
      random: services.random,
      observer: services.observer,
      firstSeq: options.firstSeq ?? 0,
      strict: true,
      event: event => log.write(this.#now, event, () => 'nobody'),
      lower: new RingOutput(config.nodeId, output, this.#loopback),
      upper: {
        tokenReceived() {},
        tokenSent: () => {
          if (this.#open || this.#syncVisitsLeft-- > 0) return
          this.#open = true
          this.ring.transitionalAck()
        },
        deliver: () => {
          this.#delivered = this.ring.position
        },
        safeReached: position => {
          this.#safe = position
        },
        awaitsSafe: () => options.awaitsSafe === true && this.#delivered > this.#safe,
        deliverDirect: (buf, off, len, origin) => this.#checkDirect(buf.subarray(off, off + len), origin),
        flushPacking() {},
        useTransitionalContexts() {},
        configurationChanged: change => {
          if (change.kind !== 'regular') return
          this.#open = false
          this.#syncVisitsLeft = config.totem.forwardsBulk ? SYNC_VISITS : 0
        },
      },
    })
    this.#room = this.ring.pool.frameSize - 2 * this.ring.headerLength
  }

  start(now: number, ringSequence: number): void {
    this.#now = now
    this.ring.start(now, ringSequence)
    this.#drain()
  }

  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void {
    this.#now = now
    this.ring.receive(now, buf, off, len, from)
    this.#drain()
  }

  refused(now: number, nodeId: number): void {
    this.#now = now
    this.ring.refused(now, nodeId)
  }

  deathNotice(now: number, nodeId: number, hash: Uint8Array): void {
    this.#now = now
    this.ring.deathNotice(now, nodeId, hash)
    this.#drain()
  }

  expire(now: number): void {
    this.#now = now
    this.ring.expire(now)
    this.#drain()
  }

  advance(now: number): void {
    this.#now = now
    this.ring.advance(now)
  }

  nextDeadline(): number {
    return this.#loopback.pending ? 0 : this.ring.nextDeadline()
  }

  interfaceChanged(now: number): void {
    this.#now = now
    this.ring.interfaceChanged(now)
    this.#drain()
  }

  leave(now: number): void {
    this.#now = now
    this.ring.leave(now)
  }

  sendRaw(buf: Uint8Array, off: number, len: number): boolean {
    const packing = this.#packs ? packetDataOffset(1) : 0
    if (!this.#open || packing + len > this.#room || this.ring.available() < 1) return false
    const frame = this.ring.pool.take()
    const packet = frame.off + this.ring.headerLength
    if (this.#packs) {
      writePacketHeader(frame.buf, packet, 0, 0, 1, this.#littleEndian)
      writePieceLength(frame.buf, packet, 0, len, this.#littleEndian)
    }
    for (let i = 0; i < len; i++) frame.buf[packet + packing + i] = buf[off + i]!
    frame.len = this.ring.headerLength + packing + len
    this.ring.queue(frame)
    this.ring.requestToken(len)
    return true
  }

  takeShortcuts(): void {
    if (!this.ring.isFastPathOn) return
    const direct = encoder.encode(this.#directText(this.#nodeId))
    this.ring.startRound()
    this.ring.sendDirect(direct, 0, direct.length)
  }

  #directText(origin: number): string {
    return `from ${origin} while ${this.ring.state} in ${ringText(this.ring.ring)}`
  }

  #checkDirect(bytes: Uint8Array, origin: number): void {
    const [found, expected] = [decoder.decode(bytes), this.#directText(origin)]
    if (found !== expected) throw new Error(`a direct message ${found} was delivered as one ${expected}`)
  }

  setTotemParameters(now: number, parameters: TotemParameters): void {
    this.#now = now
    this.ring.setParameters(now, parameters)
  }

  #drain(): void {
    if (this.#loopback.pending) this.#loopback.drain(this.#receiveOwn)
  }

  readonly #receiveOwn = (buf: Uint8Array, len: number): void => {
    this.ring.receive(this.#now, buf, 0, len, 'self')
  }
}
