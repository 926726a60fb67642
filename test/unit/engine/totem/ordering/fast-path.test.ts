// The fast path on rings in virtual time. Times are in message delays, and node 1 is the representative.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  Agreement,
  FAST_PATH_MEMBERS_MAX,
  PAUSE_VISITS,
  SINGLE_LOSS_MS,
} from '../../../../../src/engine/totem/ordering/fast-path/agreement.js'
import {
  DIRECT_BYTES_MAX,
  LOAN_BYTES_MAX,
  SERIES_LOANS,
} from '../../../../../src/engine/totem/ordering/fast-path/fast-path.js'
import { LENT_FRAMES_MAX } from '../../../../../src/engine/totem/ordering/fast-path/lender.js'
import {
  BUSY_LOAD,
  BUSY_MS,
  LIGHT_FRAMES_MAX,
  LOOP_LOANS,
} from '../../../../../src/engine/totem/ordering/fast-path/load.js'
import { COUNT_SHIFT, ON_FLAG } from '../../../../../src/engine/totem/ordering/fast-path/token-fields.js'
import { VISITS_AFTER_LOSS } from '../../../../../src/engine/totem/ordering/token-hold.js'
import { FAST_PATH, FastPathRing, type PacketKind, TIMEOUT_MS } from '../../../../support/engine/fast-path-ring.js'

const isOn = (ring: FastPathRing) => ring.ids.map(id => ring.node(id).ring.isFastPathOn)

function assertFast(ring: FastPathRing, id: number, text: string): void {
  ring.submit(id, text)
  const delivery = ring.until(() => ring.delivered(id).includes(text))
  assert.deepEqual([delivery, ring.until(() => ring.isSafe(id, text)), ring.untilSafe(text)], [2, 2, 1])
}

describe('a message sent on an idle ring through the low-latency fast path', () => {
  it('is delivered to its sender after two network delays, and is safe after four, at any ring size', () => {
    for (const size of [2, 3, 5, 9]) {
      const ring = new FastPathRing(size)
      for (const id of ring.ids) assertFast(ring, id, `m${id}`)
      assert.equal(ring.count('orfToken') + ring.count('tokenHoldCancel'), 0)
    }
  })

  it('keeps its low latency across sequence number wraparound', () => {
    const ring = new FastPathRing(3, {}, 0xfffffffd)
    for (let i = 0; i < 6; i++) assertFast(ring, 1 + (i % 3), `m${i}`)
  })

  it('does not postpone the next periodic token rotation', () => {
    const ring = new FastPathRing(3)
    const start = ring.network.now
    for (let i = 0; ring.count('orfToken') === 0; i++) {
      ring.submit(2, `m${i}`)
      ring.network.run(10)
    }
    ring.network.run(100)
    const tokens = ring.packets.filter(({ kind }) => kind === 'orfToken')
    assert.equal(tokens.length, 3)
    assert.ok(tokens[0]!.at <= start + FAST_PATH.holdMs)
  })

  it('is delayed by one timeout and a few rotations if a packet is lost, and the next message is fast again', () => {
    const kinds: PacketKind[] = ['tokenRequest', 'tokenLoan', 'round', 'mcast', 'acknowledgement', 'safeNotice']
    for (const kind of kinds) {
      const ring = new FastPathRing(3)
      const id = kind === 'round' ? 1 : 3
      ring.lose(packet => packet.kind === kind && ring.lost.length === 0)
      ring.submit(id, 'a')
      assert.ok(ring.untilSafe('a') <= 3 * TIMEOUT_MS, kind)
      assert.equal(ring.lost.length, 1)
      ring.network.run(TIMEOUT_MS)
      assertFast(ring, id, 'b')
    }
  })

  it('has a shorter timeout for a minute after the network has lost a frame', () => {
    const ring = new FastPathRing(3)
    ring.lose(({ kind }) => kind === 'tokenRequest' || (kind === 'mcast' && ring.lost.length < 4))
    const timeouts = ['a', 'b'].map(text => {
      ring.park()
      ring.submit(3, text)
      const timeoutMs = ring.until(() => ring.count('tokenHoldCancel') > 0)
      ring.untilSafe(text)
      return timeoutMs
    })
    assert.ok(timeouts[0] === TIMEOUT_MS && timeouts[1]! < TIMEOUT_MS / 4, `${timeouts}`)
  })

  it('does not wait for the token hold time if both its token request and the hold cancel are lost', () => {
    const ring = new FastPathRing(3)
    assertFast(ring, 2, 'a')
    ring.park()
    ring.lose(({ kind }) => kind === 'tokenRequest' || (kind === 'tokenHoldCancel' && ring.lost.length < 3))
    ring.submit(3, 'b')
    assert.ok(ring.untilSafe('b') <= 3 * TIMEOUT_MS)
  })

  it('times out relative to its own arrival, even if an earlier message becomes safe meanwhile', () => {
    const ring = new FastPathRing(5)
    ring.lose(({ kind, to }) => kind === 'safeNotice' && to === 5)
    ring.submit(2, 'a')
    ring.network.run(6)
    ring.submit(3, 'b')
    ring.until(() => ring.delivered(5).includes('b'))
    ring.network.run(10)
    ring.replay(ring.lost[0]!)
    assert.equal(10 + ring.until(() => ring.count('tokenHoldCancel') > 0), TIMEOUT_MS)
  })

  it('does not become safe while one member lacks it', () => {
    const ring = new FastPathRing(4)
    ring.lose(({ kind, to }) => kind === 'mcast' && to === 3)
    ring.submit(2, 'a')
    ring.network.run(200)
    for (const id of ring.ids) assert.ok(!ring.isSafe(id, 'a'))
    ring.lose()
    ring.untilSafe('a')
  })

  it('is not acknowledged while an earlier message is missing, but as soon as that arrives', () => {
    const ring = new FastPathRing(3)
    ring.lose(({ kind, to }) => kind === 'mcast' && to === 3 && ring.lost.length === 0)
    ring.submit(2, 'a')
    ring.submit(2, 'b')
    ring.network.run(5)
    ring.node(2).ring.startRound()
    ring.network.run(5)
    assert.equal(ring.node(2).safe, ring.node(3).safe)
    ring.replay(ring.lost[0]!)
    assert.equal(ring.untilSafe('b'), 2)
  })

  it('waits for a regular token visit if it is too large for the fast path', () => {
    const ring = new FastPathRing(3, { netMtu: 65_000 })
    ring.node(2).ring.requestToken(LOAN_BYTES_MAX)
    assert.deepEqual([ring.count('tokenRequest'), ring.count('tokenHoldCancel')], [1, 0])
    ring.node(3).ring.requestToken(LOAN_BYTES_MAX + 1)
    assert.deepEqual([ring.count('tokenRequest'), ring.count('tokenHoldCancel')], [1, 2])
  })
})

describe('the right to send without the token, which the representative of an idle ring lends to a member,', () => {
  /** Node 4 of five has numbered `a`, and no other node has it. */
  function ringWithOpenLoan(): FastPathRing {
    const ring = new FastPathRing(5)
    assertFast(ring, 3, 'first')
    ring.lose(({ kind, from }) => kind === 'mcast' && from === 4 && ring.lost.length < 4)
    ring.submit(4, 'a')
    ring.until(() => ring.lost.length === 4)
    return ring
  }

  it('is requested in advance during a series of messages, until it goes unused once', () => {
    for (const id of [1, 3]) {
      const ring = new FastPathRing(5)
      const delays = Array.from({ length: SERIES_LOANS + 3 }, (_, i) => {
        ring.network.run(1.5)
        ring.submit(id, `m${i}`)
        return ring.until(() => ring.isSafe(id, `m${i}`))
      })
      assert.deepEqual(delays, [4, 4, 4, 4, 2.5, 2.5])
      ring.network.run(100)
      assert.equal(ring.count('tokenHoldCancel'), 4)
      assertFast(ring, 2, 'other')
    }
  })

  it('goes to one member at a time', () => {
    const ring = new FastPathRing(5)
    ring.submit(4, 'a')
    ring.submit(2, 'b')
    assert.equal(ring.untilSafe('b'), 7)
    ring.assertOrder(['a', 'b'])
  })

  it('keeps other members from assigning sequence numbers until the token has reached the borrower', () => {
    const ring = ringWithOpenLoan()
    const allSafe: boolean[] = []
    ring.node(2).onToken = () => allSafe.push(ring.node(2).ring.isAllSafe)
    ring.node(2).send('c')
    ring.node(5).send('b')
    ring.assertOrder(['first', 'a', 'b', 'c'])
    assert.equal(allSafe[0], false)
  })

  it('is not ended by a duplicate of an earlier frame', () => {
    const ring = ringWithOpenLoan()
    ring.replay(ring.packets.find(({ kind, to }) => kind === 'mcast' && to === 1)!)
    ring.submit(5, 'b')
    ring.assertOrder(['first', 'a', 'b'])
  })

  it('is not granted once the token has left the representative', () => {
    const ring = new FastPathRing(5)
    ring.until(() => ring.count('orfToken') > 0)
    ring.submit(5, 'a')
    ring.submit(2, 'b')
    ring.assertOrder(['b', 'a'])
    assert.equal(ring.count('tokenLoan'), 0)
  })

  it('is granted when the token returns to the representative, if the request arrived first', () => {
    const ring = new FastPathRing(9)
    ring.until(() => ring.count('orfToken') === 2)
    ring.submit(2, 'a')
    assert.equal(
      ring.until(() => ring.delivered(2).includes('a')),
      9,
    )
    assert.equal(ring.count('orfToken'), 9)
  })

  it('is ignored if it predates the last token visit, or does not come from the representative', () => {
    const ring = new FastPathRing(3)
    ring.lose(({ kind }) => kind === 'tokenLoan')
    ring.submit(3, 'a')
    ring.network.run(2)
    const [tokenSeq, seq] = new Uint32Array(ring.lost[0]!.bytes.slice(-8).buffer)
    ring.forge(1, 3, 'tokenLoan', [tokenSeq! - 3, seq!])
    ring.forge(2, 3, 'tokenLoan', [tokenSeq!, seq!])
    assert.deepEqual(ring.delivered(3), [])
    ring.forge(1, 3, 'tokenLoan', [tokenSeq!, seq!])
    assert.deepEqual(ring.delivered(3), ['a'])
  })

  it('is used only when the borrower has all earlier messages', () => {
    const ring = new FastPathRing(3)
    ring.lose(({ kind, to }) => kind === 'mcast' && to === 3)
    ring.submit(2, 'a')
    ring.network.run(3)
    ring.submit(3, 'b')
    ring.network.run(5)
    assert.deepEqual([ring.count('tokenLoan'), ring.count('mcast')], [2, 2])
    ring.replay(ring.lost[0]!)
    assert.deepEqual(ring.delivered(3), ['a', 'b'])
  })

  it('lets a partitioned representative deliver no message, and a partitioned pair at most one batch', () => {
    for (const side of [[1], [1, 2]]) {
      const ring = new FastPathRing(4)
      ring.lose(({ from, to }) => side.includes(from) !== side.includes(to))
      for (let i = 0; i < 4; i++) {
        for (const id of side) ring.submit(id, `${id} ${i}`)
        ring.network.run(4)
      }
      for (const id of side) assert.deepEqual(ring.delivered(id), side.length === 1 ? [] : ['2 0'])
    }
  })

  it('is replaced by a regular rotation if many members ask, or many frames wait to be freed', () => {
    const crowded = new FastPathRing(9)
    for (const id of crowded.ids) crowded.submit(id, `m${id}`)
    assert.ok(crowded.until(() => crowded.delivered(1).length === 9) <= 15)

    const ring = new FastPathRing(2, { holdMs: 8000, tokenRetransmitMs: 10_000, tokenTimeoutMs: 42_000 })
    for (let i = 0; i <= LENT_FRAMES_MAX; i++) {
      ring.submit(2, 'm')
      ring.network.run(6)
    }
    assert.equal(ring.count('tokenLoan'), LENT_FRAMES_MAX)
    assert.ok(ring.count('orfToken') > 0)
  })
})

describe("a round of direct acknowledgements on Totem's low-latency fast path", () => {
  it('completes after two network delays, once all members have answered that same round', () => {
    const ring = new FastPathRing(5)
    const first = ring.node(3).ring.startRound()
    assert.equal(
      ring.until(() => ring.node(3).round === first),
      2,
    )
    const oldAnswer = ring.packets.find(({ kind, from }) => kind === 'acknowledgement' && from === 5)!
    ring.lose(({ kind, from }) => kind === 'acknowledgement' && from === 5)
    const second = ring.node(3).ring.startRound()
    ring.network.run(5)
    ring.replay(oldAnswer)
    assert.equal(ring.node(3).round, first)
    ring.replay(ring.lost[0]!)
    assert.equal(ring.node(3).round, second)
  })

  it('completes without acknowledgements once the token has made a full rotation', () => {
    const ring = new FastPathRing(3)
    ring.lose(({ kind }) => kind === 'round')
    const id = ring.node(2).ring.startRound()
    ring.until(() => ring.node(2).round === id, 2 * TIMEOUT_MS)
    assert.equal(ring.packets.filter(({ kind, from }) => kind === 'orfToken' && from === 2).length, 2)
  })

  it('times out relative to its own start, even if an earlier round completes meanwhile', () => {
    const ring = new FastPathRing(2)
    ring.lose(({ kind }) => kind === 'acknowledgement')
    for (let i = 0; i < 2; i++) ring.node(2).ring.startRound()
    ring.network.run(TIMEOUT_MS - 1)
    ring.replay(ring.lost[0]!)
    assert.equal(
      ring.until(() => ring.count('tokenHoldCancel') > 0),
      1,
    )
  })

  it('never completes if a member has left the ring', () => {
    const ring = new FastPathRing(3)
    ring.lose(({ kind, from }) => kind === 'join' && from === 3 && ring.network.now < end)
    const end = ring.network.now + TIMEOUT_MS
    const { seq } = ring.node(2).ring.ring
    ring.node(3).ring.forceGather(ring.network.now)
    ring.node(2).ring.startRound()
    ring.network.run(2000)
    assert.ok(ring.node(2).ring.ring.seq > seq)
    assert.deepEqual([ring.node(2).round, isOn(ring)], [0, [true, true, true]])
  })
})

describe("a packet of Totem's low-latency fast path", () => {
  it('can carry an unordered message directly to the other members, up to a size limit', () => {
    const ring = new FastPathRing(3)
    const text = 'x'.repeat(DIRECT_BYTES_MAX)
    ring.node(2).ring.sendDirect(Buffer.from(`-${text}`), 1, text.length)
    ring.network.run(1)
    ring.forge(2, 1, 'directMessage', Array(DIRECT_BYTES_MAX / 4 + 1).fill(0))
    assert.deepEqual(
      ring.ids.map(id => ring.node(id).direct),
      [[`2:${text}`], [], [`2:${text}`]],
    )
  })

  it('is ignored if it names another ring, or comes from a non-member', () => {
    const ring = new FastPathRing(3)
    ring.forge(2, 1, 'directMessage', [1], ring.node(1).ring.ring.seq - 4)
    ring.forge(9, 1, 'directMessage', [1])
    assert.deepEqual([ring.node(1).direct, ring.node(1).ring.stats.rx_msg_dropped], [[], 1])
  })

  it('cannot mark a message as safe that this node has not delivered', () => {
    const ring = new FastPathRing(2)
    const { safe } = ring.node(1)
    for (const kind of ['acknowledgement', 'safeNotice'] as const)
      for (const values of [[], [1], [0x7fffffff], [0x80000000], [0xffffffff]]) ring.forge(2, 1, kind, values)
    assert.equal(ring.node(1).safe, safe)
    assertFast(ring, 1, 'a')
  })
})

describe("Totem's low-latency fast path for idle rings", () => {
  it('turns off, without a new ring, while any member disables the fast path or the holding of idle tokens', () => {
    const ring = new FastPathRing(4)
    const { seq } = ring.node(1).ring.ring
    for (const id of ring.ids)
      for (const change of [{ usesFastPath: false }, { parksToken: false }]) {
        ring.node(id).ring.setParameters(ring.network.now, { ...FAST_PATH, ...change })
        ring.network.run(5 * FAST_PATH.holdMs)
        assert.deepEqual(isOn(ring), [false, false, false, false])
        ring.node(id).ring.setParameters(ring.network.now, FAST_PATH)
        ring.network.run(5 * FAST_PATH.holdMs)
        assert.deepEqual(isOn(ring), [true, true, true, true])
      }
    assert.equal(ring.node(1).ring.ring.seq, seq)
  })

  /** Loses one token of each sender in turn. Returns the time and the rotations until the fast path is back. */
  function pauseAfterLosses(ring: FastPathRing, senders: readonly number[], isIdle: boolean) {
    if (!isIdle) ring.node(2).onToken = () => ring.node(2).ring.requestToken()
    ring.network.run(2 * FAST_PATH.holdMs)
    for (const sender of senders) {
      const count = ring.lost.length + 1
      ring.lose(({ kind, from }) => kind === 'orfToken' && from === sender && ring.lost.length < count)
      ring.until(() => ring.lost.length === count)
      ring.packets = []
      ring.until(() => ring.count('orfToken') > 3 * ring.ids.length && !isOn(ring).includes(true))
    }
    const ms = ring.until(() => isOn(ring).includes(true))
    assert.ok(ring.until(() => !isOn(ring).includes(false)) <= ring.ids.length + FAST_PATH.holdMs)
    return { ms, rotations: ring.count('orfToken') / ring.ids.length }
  }

  it('returns on all members in the same rotation, within seconds of a single lost token, even if idle', () => {
    for (const sender of [1, 2, 3]) {
      const ring = new FastPathRing(3)
      const { ms } = pauseAfterLosses(ring, [sender], true)
      assert.ok(Math.abs(ms - SINGLE_LOSS_MS) < 3 * FAST_PATH.holdMs, `${ms}`)
      ring.park()
      assertFast(ring, sender, 'a')
    }
  })

  it('stays off longer, up to a limit, only if the same hop loses tokens repeatedly', () => {
    for (const [senders, expected] of [
      [[1, 2, 3], PAUSE_VISITS],
      [[2, 2, 2], 3 * PAUSE_VISITS],
      [Array(10).fill(2), VISITS_AFTER_LOSS],
    ] as const) {
      const { rotations } = pauseAfterLosses(new FastPathRing(3), senders, false)
      assert.ok(Math.abs(rotations - expected) < 20, `${senders}: ${rotations}`)
    }
  })

  it('is off in a ring of one node, and in a very large ring', () => {
    const isOnWith = (size: number) => {
      const environment = { timers: { parameters: FAST_PATH } }
      const hold = { isParkingAgreed: true }
      const ordering = { hold, history: {}, repeats: {}, outbox: { waiting: 0 }, forwarding: {} }
      const agreement = new Agreement({ environment, ordering, members: Array(size), position: 0 } as never)
      for (let i = 0; i < 3; i++) agreement.decide((size << COUNT_SHIFT) | ON_FLAG)
      return agreement.isOn
    }
    assert.deepEqual([1, 2, FAST_PATH_MEMBERS_MAX, FAST_PATH_MEMBERS_MAX + 1].map(isOnWith), [false, true, true, false])
  })

  it('is off while a member has a backlog of messages', () => {
    const ring = new FastPathRing(3)
    for (let i = 0; i <= LIGHT_FRAMES_MAX; i++) ring.node(2).send('m')
    ring.until(() => ring.delivered(1).length > 0)
    assert.equal(ring.node(2).ring.isFastPathOn, false)
  })

  /** Node 2 sends a message every half ms, on a fast network. */
  function sendQuickly(withDirectMessages: boolean): FastPathRing {
    const ring = new FastPathRing(9)
    ring.network.transitMs = (from, to) => (from === to ? 0 : 0.1)
    for (let i = 0; i < BUSY_LOAD; i++) {
      ring.submit(2, 'm')
      if (withDirectMessages) ring.node(2).ring.sendDirect(new Uint8Array(1), 0, 1)
      ring.network.run(0.5)
    }
    return ring
  }

  it('turns off at a high frame rate, and back on afterwards', () => {
    const ring = sendQuickly(false)
    assert.ok(!isOn(ring).includes(true))
    ring.network.run(BUSY_MS + 4 * FAST_PATH.holdMs)
    assert.ok(!isOn(ring).includes(false))
  })

  it('stays on at a high frame rate if its unordered direct messages save as many frames as it adds', () => {
    assert.ok(!isOn(sendQuickly(true)).includes(false))
  })

  it('turns off for a client that sends in a tight loop, except in large rings, where the fast path is faster', () => {
    const isOnAfterLoop = (size: number, pauseMs: number) => {
      const ring = new FastPathRing(size)
      for (let i = 0; i <= LOOP_LOANS + 1; i++) {
        ring.submit(2, `m${i}`)
        ring.until(() => ring.isSafe(2, `m${i}`))
        ring.network.run(pauseMs)
      }
      return ring.node(2).ring.isFastPathOn
    }
    assert.deepEqual([isOnAfterLoop(7, 0), isOnAfterLoop(8, 0), isOnAfterLoop(7, 1)], [false, true, true])
  })

  it('turns back on after a burst, even if every member answers each write with an ordered message', () => {
    const ring = new FastPathRing(5)
    ring.network.transitMs = (from, to) => (from === to ? 0 : 0.1)
    for (let i = 0; i < 200; i++) ring.node(2).send('burst')
    for (let i = 0; i < BUSY_MS / 4; i++) {
      ring.submit(2, 'write')
      ring.network.run(2.5)
      for (const id of ring.ids) if (!ring.node(id).ring.isFastPathOn) ring.submit(id, 'report')
      ring.network.run(2.5)
    }
    assert.deepEqual(isOn(ring), [true, true, true, true, true])
  })

  it('does not hasten the removal of a member that receives no messages', () => {
    const ring = new FastPathRing(3, { failRecvConst: 200 })
    const { seq } = ring.node(1).ring.ring
    ring.lose(({ kind, to }) => kind === 'mcast' && to === 3)
    ring.submit(2, 'a')
    ring.network.run(10_000)
    assert.deepEqual([ring.node(3).ring.state, ring.node(3).ring.ring.seq], ['operational', seq])
  })

  it('does not park the token if a message delivered during that token visit requests the token again', () => {
    const ring = new FastPathRing(3)
    ring.until(() => ring.count('orfToken') > 0)
    const { story, ring: representative } = ring.node(1)
    story.push = () => Number(representative.requestToken())
    ring.submit(1, 'a')
    ring.network.run(3)
    assert.equal(ring.count('orfToken'), 4)
    ring.network.run(100)
    assert.ok(!ring.node(2).events.some(({ kind }) => kind === 'tokenRecovered'))
  })

  it('does not hold the token at the representative while a member needs another visit of the token', () => {
    const ring = new FastPathRing(3)
    assertFast(ring, 2, 'a')
    let visits = 0
    ring.node(2).onToken = () => visits++ === 0 && ring.node(2).ring.requestToken()
    ring.until(() => visits === 1)
    assert.equal(
      ring.until(() => visits === 2),
      3,
    )
  })
})
