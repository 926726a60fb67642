// How much of an agreed window is used: rotation by rotation, and on whole rings behind slow ports, where the measure
// is a ring with the C daemon's window.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  AdaptiveWindow,
  PAUSE_MAX_MS,
  PAUSE_MIN_MS,
  visitShare,
} from '../../../../../src/engine/totem/ordering/adaptive-window.js'
import { DEFAULT_TOTEM_PARAMETERS } from '../../../../../src/engine/totem/parameters.js'
import { FAST_PORT, type Port, SlowPorts } from '../../../../support/engine/slow-ports.js'

const MIN = 50
const MAX = 300
const BASE_MS = 0.2
/** The transmission time of one frame at 10 Gbit/s and at 100 Mbit/s. */
const FAST_MS = 0.0012
const SLOW_MS = 0.12

interface Rotation {
  readonly frameMs?: number
  readonly extraMs?: number
  /** The messages sent per visit. Defaults to the full allowance. */
  readonly messages?: number
  /** A member lacks a message. */
  readonly isStuck?: boolean
  readonly isHeld?: boolean
}

/** One member that sends, and the tokens that come back to it. */
class Sender {
  readonly window = new AdaptiveWindow(MIN, MAX)
  now = 0
  readonly #token: { seq: number; aru: number; fcc: number }

  constructor(firstSeq = 0) {
    this.#token = { seq: firstSeq, aru: firstSeq, fcc: 0 }
    this.rotate(2, { messages: 0 })
  }

  /** Returns the window after these rotations. */
  rotate(count: number, { frameMs = FAST_MS, extraMs = 0, messages, isStuck, isHeld = false }: Rotation = {}): number {
    const token = this.#token
    for (let i = 0; i < count; i++) {
      token.fcc = messages ?? visitShare(this.window.size)
      token.seq = (token.seq + token.fcc) >>> 0
      this.window.visitEnds(this.now, token, isHeld)
      if (!isStuck) token.aru = token.seq
      this.now += BASE_MS + extraMs + token.fcc * frameMs
      this.window.visitBegins(this.now, token, DEFAULT_TOTEM_PARAMETERS)
    }
    return this.window.size
  }

  idle(ms: number): void {
    this.rotate(1, { messages: 0, extraMs: ms, isHeld: true })
  }
}

function atMax(firstSeq = 0): Sender {
  const sender = new Sender(firstSeq)
  assert.equal(sender.rotate(15), MAX)
  return sender
}

const LOST_TOKEN = { extraMs: DEFAULT_TOTEM_PARAMETERS.tokenRetransmitMs }

describe('the adaptive flow control window', () => {
  it('grows to the negotiated size on fast links, across sequence number wraparound', () => {
    assert.equal(atMax(2 ** 32 - 900).rotate(50), MAX)
  })

  it('grows only as far as the load requires', () => {
    assert.equal(new Sender().rotate(100, { messages: 16 }), MIN)
    assert.ok(new Sender().rotate(100, { messages: 30 }) < 110)
  })

  it('does not grow if the configured window size already saturates the link', () => {
    assert.equal(new Sender().rotate(100, { frameMs: SLOW_MS }), MIN)
  })

  it('falls to the configured size when the link becomes slow, and grows again without a waiting period', () => {
    const sender = atMax()
    assert.equal(sender.rotate(4, { frameMs: SLOW_MS }), MIN)
    assert.equal(sender.rotate(15), MAX)
  })

  it('hardly changes for one slow rotation, or for a token that was held', () => {
    const sender = atMax()
    assert.ok(sender.rotate(1, { extraMs: 50 }) > 0.8 * MAX)
    assert.equal(sender.rotate(2), MAX)
    assert.equal(sender.rotate(3, { extraMs: 5000, isHeld: true }), MAX)
  })

  it('does not change for a message that arrives just behind its token', () => {
    const sender = atMax()
    assert.equal(sender.rotate(1, { isStuck: true }), MAX)
    assert.equal(sender.rotate(1), MAX)
  })

  it('is halved at every rotation while a message is missing, down to the configured size', () => {
    const sender = atMax()
    const sizes = Array.from({ length: 5 }, () => sender.rotate(1, { isStuck: true }))
    assert.deepEqual(sizes, [MAX, 150, 75, MIN, MIN])
  })

  for (const [what, count, loss, pauseMs] of [
    ['message', 5, { isStuck: true }, PAUSE_MIN_MS],
    ['token', 1, LOST_TOKEN, PAUSE_MAX_MS],
  ] as const) {
    it(`stays at half its size for ${pauseMs} ms after a lost ${what}`, () => {
      const sender = atMax()
      sender.rotate(count, loss)
      sender.idle(pauseMs - 20)
      assert.equal(sender.rotate(20), MAX / 2)
      sender.idle(20)
      assert.equal(sender.rotate(20), MAX)
    })
  }

  it('grows again after the minimum waiting period if packets were also lost at the configured size', () => {
    const sender = atMax()
    assert.equal(sender.rotate(5, LOST_TOKEN), MIN)
    sender.idle(PAUSE_MIN_MS)
    assert.equal(sender.rotate(15), MAX)
  })
})

/** The same flood on a ring with the C daemon's window, and on one that has agreed on a larger one. */
function compare(nodes: number, portOf: (nodeId: number) => Port, ...flood: Parameters<SlowPorts['flood']>) {
  const run = (offer: number) => new SlowPorts(new Array<number>(nodes).fill(offer), portOf).flood(...flood)
  const [c, ours] = [run(0), run(MAX)]
  return { c, ours, text: JSON.stringify({ c, ours }) }
}

describe('the adaptive flow control window, under full load on slow switch ports,', () => {
  const layouts = [
    { name: 'one of three ports is slow', nodes: 3, slow: [2], flooders: 1, clientFrames: 1 },
    { name: 'all four ports are slow, and a client sends large messages', nodes: 4, flooders: 1, clientFrames: 40 },
    { name: 'all five ports are slow, and three nodes send', nodes: 5, flooders: 3, clientFrames: 12 },
  ]
  for (const mbit of [10, 100]) {
    for (const queueBytes of [40_000, 2_000_000]) {
      for (const { name, nodes, slow, flooders, clientFrames } of layouts) {
        it(`performs no worse than C daemons if ${name} (${mbit} Mbit/s, ${queueBytes}-byte port buffer)`, () => {
          const portOf = (node: number) =>
            slow === undefined || slow.includes(node) ? { mbit, queueBytes } : FAST_PORT
          const { c, ours, text } = compare(nodes, portOf, 8000 / mbit, flooders, clientFrames)
          assert.equal(ours.dropped, 0, text)
          assert.ok(c.frames > 300 && ours.frames >= 0.95 * c.frames, text)
          assert.ok(ours.longestWaitMs <= 1.1 * c.longestWaitMs + 1, text)
        })
      }
    }
  }

  it('stops losing packets after the port slows down, and regains its throughput when the port recovers', () => {
    const ring = new SlowPorts([MAX, MAX, MAX], () => FAST_PORT)
    ring.flood(10)
    const before = ring.flood(10)
    ring.portOf = node => (node === 3 ? { mbit: 10, queueBytes: 50_000 } : FAST_PORT)
    assert.ok(ring.flood(3000).dropped > 0)
    assert.equal(ring.flood(1000).dropped, 0)
    ring.portOf = () => FAST_PORT
    ring.network.run(PAUSE_MAX_MS)
    ring.flood(10)
    assert.ok(ring.flood(10).frames >= 0.9 * before.frames)
  })
})

describe('the adaptive flow control window, under full load on links with spare capacity,', () => {
  it('gives several times the throughput of C nodes on a LAN', () => {
    const { c, ours, text } = compare(3, () => FAST_PORT, 20)
    assert.ok(ours.frames > 3 * c.frames, text)
  })

  it('gives several times the throughput of C nodes between distant sites, at under twice the latency', () => {
    const { c, ours, text } = compare(3, () => ({ mbit: 100, queueBytes: 1_000_000, delayMs: 8 }), 1500)
    assert.ok(ours.frames > 3 * c.frames, text)
    assert.ok(ours.longestWaitMs < 2 * c.longestWaitMs, text)
  })
})

describe('a membership change during a flood of large frames on slow links', () => {
  it('completes, although a rotation in which every node sent its maximum would outlast the token timeout', () => {
    const ring = new SlowPorts([MAX, MAX, MAX], () => ({ mbit: 5, queueBytes: 50_000_000 }), 64_000)
    const { network } = ring
    const rings = () => [...network.members.values()].map(({ ring }) => `${ring.state} ${ring.members.length}`)
    // Node 3 gets the token, but none of the messages.
    network.pass = (_from, to, bytes) => to !== 3 || bytes.length < 1000
    ring.flood(8000)
    network.pass = () => false
    network.run(DEFAULT_TOTEM_PARAMETERS.tokenTimeoutMs + 100)
    network.pass = () => true
    network.run(120_000)
    assert.deepEqual(rings(), ['operational 3', 'operational 3', 'operational 3'])
    assert.equal(network.members.get(2)!.ring.stats.recovery_token_lost, 1)
  })
})
