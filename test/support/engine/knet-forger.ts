// A simulated attacker between two knet endpoints that authenticate their packets. It sees every datagram, has no key,
// and sends forged packets to one endpoint in virtual time while both keep communicating. The only permitted effect is
// a few log lines.

import assert from 'node:assert/strict'
import { createPacketSecurity } from '../../../src/runtime/crypto/packet-security.js'
import { SALT_BYTES } from '../../../src/runtime/crypto/salts.js'
import { Prng } from '../../../src/sim/prng.js'
import { addressOf, type Datagram, KnetNet, message } from './knet-net.js'

/** The algorithms under test: those of `secauth`, an older pair, and a digest alone. */
const ALGORITHMS = [
  { cipher: 'aes256', hash: 'sha256' },
  { cipher: 'aes128', hash: 'sha1' },
  { cipher: 'none', hash: 'sha512' },
]
const VICTIM = 2
const FORMATION_MS = 300
/** The number of forged packets between two checks of the victim, and per millisecond. */
const PACKETS_PER_ROUND = 10_000
const PACKETS_PER_MS = 100
/** Forgeries are derived from this many recently captured datagrams. */
const HEARD_MAX = 256
const DATAGRAM_MAX = 2048
const FLIPS_MAX = 8
/** Causes for which a datagram may be refused, each with a line per second at most. */
const CAUSES = 6

/** Generated once, because drawing random bytes would dominate the run time. */
const NOISE = noise(64 * 1024)

export const FORGERIES = ['flipped', 'cut', 'grown', 'spliced', 'noise', 'clear', 'other key', 'replayed'] as const
type Forgery = (typeof FORGERIES)[number]

export interface Attack {
  readonly packets: number
  readonly rounds: number
  readonly byForgery: Readonly<Record<Forgery, number>>
}

/** Throws an AssertionError that names the round if a forged packet had an effect. The seed determines the rounds. */
export function attackKnet(seed: number, packets: number, tell: (packets: number) => void = () => {}): Attack {
  const byForgery = Object.fromEntries(FORGERIES.map(forgery => [forgery, 0])) as Record<Forgery, number>
  let sent = 0
  let round = 0
  for (; sent < packets; round++) {
    new Round(seed + round, byForgery).run()
    sent += PACKETS_PER_ROUND
    tell(sent)
  }
  return { packets: sent, rounds: round, byForgery }
}

class Round {
  readonly #seed: number
  readonly #chance: Prng
  readonly #net: KnetNet
  readonly #byForgery: Record<Forgery, number>
  readonly #heard: Datagram[] = []
  readonly #outsider
  readonly #packet = new Uint8Array(DATAGRAM_MAX)

  constructor(seed: number, byForgery: Record<Forgery, number>) {
    this.#seed = seed
    this.#chance = new Prng(seed, 'forger')
    this.#byForgery = byForgery
    const algorithms = ALGORITHMS[seed % ALGORITHMS.length]!
    const secure = (first: number) => {
      const key = Uint8Array.from({ length: 128 }, (_, i) => (i * i + first) & 0xff)
      const salts = (bytes: Uint8Array, off: number) => {
        for (let i = 0; i < SALT_BYTES; i++) bytes[off + i] = this.#chance.u32()
      }
      return createPacketSecurity({ model: 'openssl', ...algorithms, key, salts })!
    }
    this.#outsider = secure(2)
    this.#net = new KnetNet({ nodes: 2, links: 1, security: () => secure(1) })
    this.#net.pass = datagram => {
      this.#heard.push(datagram)
      if (this.#heard.length > HEARD_MAX) this.#heard.shift()
      return true
    }
  }

  run(): void {
    const net = this.#net
    net.run(FORMATION_MS)
    for (let sent = 0; sent < PACKETS_PER_ROUND; sent += PACKETS_PER_MS) {
      net.sent.length = 0
      net.received.length = 0
      const length = 20 + this.#chance.int(4000)
      net.multicast(1, message(length))
      net.run(1)
      const before = this.#accepted()
      let replayed = 0
      for (let i = 0; i < PACKETS_PER_MS; i++) if (this.#send() === 'replayed') replayed++
      const where = `seed ${this.#seed}, packet ${sent}`
      // Replayed packets pass authentication, and are detected afterwards by their sequence number.
      assert.equal(this.#accepted() - before, replayed, `forged packets were accepted: ${where}`)
      assert.deepEqual(net.lengthsAt(VICTIM), [length], `what was sent was delivered, and nothing else: ${where}`)
      assert.deepEqual(net.linksUp(VICTIM, 1), [true], where)
    }
    const lines = net.log.filter(line => line.startsWith(`${VICTIM} error`)).length
    const seconds = Math.ceil(PACKETS_PER_ROUND / PACKETS_PER_MS / 1000)
    assert.ok(lines <= CAUSES * (seconds + 1), `${lines} lines in the log, seed ${this.#seed}`)
  }

  /** The number of packets that the victim accepted as coming from its peer. */
  #accepted(): number {
    const { stats } = this.#net.endpoint(VICTIM).hosts()[0]!.links[0]!
    return stats.rx_ping_packets + stats.rx_pong_packets + stats.rx_pmtu_packets + stats.rx_data_packets
  }

  /** Sends one forgery and returns its kind, or undefined if there was no suitable source packet. */
  #send(): Forgery | undefined {
    const forgery = this.#chance.pick(FORGERIES)
    const length = this.#forge(forgery)
    if (length === 0) return undefined
    this.#byForgery[forgery]++
    this.#net.endpoint(VICTIM).receive(this.#net.now, this.#packet, 0, length, addressOf(1, 0))
    return forgery
  }

  /** Builds a forgery and returns its length, or 0 if there was no suitable source packet. */
  #forge(forgery: Forgery): number {
    const chance = this.#chance
    const packet = this.#packet
    const { bytes } = chance.pick(this.#heard)
    packet.set(bytes)
    switch (forgery) {
      case 'flipped':
        // Flip at most one bit per byte, so that flips cannot cancel out.
        for (let i = 0, at = chance.int(bytes.length); i <= chance.int(FLIPS_MAX) && at < bytes.length; i++) {
          packet[at]! ^= 1 << chance.int(8)
          at += 1 + chance.int(bytes.length)
        }
        return bytes.length
      case 'cut':
        return 1 + chance.int(bytes.length - 1)
      case 'grown': {
        const more = 1 + chance.int(100)
        this.#noise(bytes.length, bytes.length + more)
        return bytes.length + more
      }
      case 'spliced': {
        const other = chance.pick(this.#heard).bytes
        const at = 1 + chance.int(Math.min(bytes.length, other.length) - 1)
        packet.set(other.subarray(at), at)
        // If two packets share a prefix or suffix, the splice may equal one of them.
        const isUnchanged = (of: Uint8Array) => of.length === other.length && of.every((byte, i) => byte === packet[i])
        return isUnchanged(bytes) || isUnchanged(other) ? 0 : other.length
      }
      case 'noise': {
        const length = 1 + chance.int(1500)
        this.#noise(0, length)
        return length
      }
      case 'clear':
      case 'other key': {
        // A plausible packet of the peer, built without the right key.
        const { headroom } = this.#outsider
        const length = 7 + chance.int(1400)
        this.#noise(headroom, headroom + length)
        packet.set([1, chance.pick([0, 0x81, 0x82, 0x83, 0x84]), 0, 1, 0, 0, 0], headroom)
        if (forgery === 'other key') return this.#outsider.seal(packet, 0, length)
        packet.copyWithin(0, headroom, headroom + length)
        return length
      }
      case 'replayed': {
        const data = this.#heard.filter(({ to, bytes }) => to === VICTIM && bytes.length > 200)
        if (data.length === 0) return 0
        const again = chance.pick(data).bytes
        packet.set(again)
        return again.length
      }
    }
  }

  #noise(from: number, to: number): void {
    const at = this.#chance.int(NOISE.length - DATAGRAM_MAX)
    this.#packet.set(NOISE.subarray(at, at + to - from), from)
  }
}

function noise(length: number): Uint8Array {
  const chance = new Prng(1, 'noise')
  return Uint8Array.from({ length }, () => chance.u32() & 0xff)
}
