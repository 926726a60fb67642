// Packet loss on rings with the default timers, in virtual time. A member without `repeatsEarly` handles duplicates as
// the C daemon does.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MessageType } from '../../../../../src/base/wire/generation.js'
import { LOSSY_MS, RepeatTimeout } from '../../../../../src/engine/totem/ordering/repeat-timeout.js'
import { DEFAULT_TOTEM_PARAMETERS, type TotemParameters } from '../../../../../src/engine/totem/parameters.js'
import { Prng } from '../../../../../src/sim/prng.js'
import { RingNetwork } from '../../../../support/engine/ring-network.js'
import { Traffic } from '../../../../support/engine/ring-traffic.js'

const { orfToken, mcast, commitToken, tokenHoldCancel } = MessageType
const { holdMs, tokenRetransmitMs } = DEFAULT_TOTEM_PARAMETERS

interface Setting extends Partial<TotemParameters> {
  readonly nodes?: number
  readonly hopMs?: number
  /** Members that use only the configured timers. */
  readonly plain?: readonly number[]
}

/** An idle ring. */
class Fixture {
  readonly network: RingNetwork
  readonly traffic: Traffic
  loses: (from: number, to: number, type: number, length: number) => boolean = () => false

  constructor({ nodes = 3, hopMs = 0.3, plain = [], ...changes }: Setting = {}) {
    const parameters = { ...DEFAULT_TOTEM_PARAMETERS, repeatsEarly: true, ...changes }
    this.network = new RingNetwork({ parameters })
    this.network.transitMs = (from, to) => (from === to ? 0 : hopMs)
    for (let id = 1; id <= nodes; id++) this.network.start(id)
    for (const id of plain) this.node(id).ring.setParameters(0, { ...parameters, repeatsEarly: false })
    this.network.run(1000 + 50 * nodes * hopMs)
    assert.equal(this.node(1).ring.members.length, nodes)
    this.traffic = new Traffic(
      this.network,
      (from, to, bytes) => from === to || !this.loses(from, to, bytes[3]!, bytes.length),
    )
  }

  node(id: number) {
    return this.network.members.get(id)!
  }

  /** Loses `count` packets of one type on their way to a node, after passing `skip` of them. */
  lose(type: number, target: number, count = 1, skip = 0) {
    let seen = 0
    this.loses = (_, to, its) => its === type && to === target && ++seen > skip && seen <= skip + count
  }

  /** Loses a share of a node's Ethernet packets, in both directions. */
  makeLossy(victim: number, share: number) {
    const prng = new Prng(victim, 'loss')
    this.loses = (from, to, _, length) =>
      (from === victim || to === victim) && !prng.chance((1 - share) ** Math.ceil(length / 1500))
  }

  msUntil(condition: () => boolean, stepMs = 1) {
    const start = this.network.now
    while (!condition()) {
      assert.ok(this.network.now - start < 60_000, 'timed out')
      this.network.run(stepMs)
    }
    return this.network.now - start
  }

  /** Returns the time until the writer knows that all members have its message. */
  write(id: number, text = 'x') {
    const writer = this.node(id)
    const { position } = writer.ring
    writer.send(text)
    return this.msUntil(() => writer.safe > position)
  }

  losses(id: number) {
    return this.node(id).events.flatMap(event => (event.kind === 'tokenRecovered' ? `${event.from}>${event.to}` : []))
  }
}

function assertBelow(value: number, limit: number) {
  assert.ok(value < limit, `${value} is not below ${limit}`)
}

describe('a ring member that loses 30 % of its packets', () => {
  for (const nodes of [3, 5]) {
    it(`hardly delays the messages of a sender, at any position in a ring of ${nodes} nodes`, () => {
      for (let victim = 1; victim <= nodes; victim++) {
        const fixture = new Fixture({ nodes })
        const writer = victim === 2 ? 1 : 2
        fixture.makeLossy(victim, 0.3)
        const times = Array.from({ length: 60 }, (_, i) => {
          if (i % 10 === 9) fixture.network.run(1000)
          return fixture.write(writer)
        })
        assertBelow(times.filter(ms => ms > 100).length, 3)
        assertBelow(Math.max(...times), 300)
        const hops = [`${victim - 1 || nodes}>${victim}`, `${victim}>${(victim % nodes) + 1}`]
        assert.deepEqual(new Set(fixture.losses(writer)), new Set(hops))
        assert.equal(fixture.traffic.joins.length, 0)
      }
    })
  }

  it('receives large frames split into smaller parts', () => {
    const fixture = new Fixture({ netMtu: 65_000 })
    const text = Array.from({ length: 12_000 }, (_, i) => i).join()
    fixture.makeLossy(3, 0.3)
    assertBelow(fixture.write(1, text), 300)
    assert.equal(fixture.node(3).story.at(-1), `1:${text}`)
  })

  it('gets unsplit retransmissions if any member does not support split frames', () => {
    const fixture = new Fixture({ netMtu: 65_000, plain: [1] })
    fixture.makeLossy(3, 0.3)
    for (let i = 0; i < 5; i++) fixture.write(2, 'x'.repeat(5000))
    assert.ok(fixture.node(2).ring.stats.mcast_retx > 0)
    assert.ok(fixture.traffic.mcasts.every(({ bytes }) => bytes.length > 5000))
  })
})

describe('with early retransmission enabled, a lost token', () => {
  it('is reported once by every member', () => {
    const fixture = new Fixture()
    fixture.lose(orfToken, 3)
    assertBelow(fixture.write(1), 25)
    fixture.network.run(100)
    for (const id of [1, 2, 3]) assert.deepEqual(fixture.losses(id), ['2>3'])
  })

  it('is retransmitted on an idle ring as soon as any member has a message to send', () => {
    for (const target of [1, 2, 3]) {
      for (const writer of [1, 2, 3]) {
        const fixture = new Fixture()
        fixture.lose(orfToken, target)
        fixture.msUntil(() => fixture.traffic.tokens.some(({ to }) => to === target), 5)
        assertBelow(fixture.write(writer), 25)
      }
    }
  })

  it('is retransmitted if the loss occurs in any of the last rotations before the ring goes idle', () => {
    for (let skip = 2; skip < 8; skip++) {
      for (const [target, writer] of [
        [1, 2],
        [2, 1],
        [3, 1],
        [3, 3],
      ] as const) {
        const fixture = new Fixture({ seqnoUnchangedConst: 5 })
        fixture.lose(orfToken, target, 1, skip)
        fixture.write(2)
        fixture.network.run(200)
        assertBelow(fixture.write(writer), 25)
      }
    }
  })

  it('does not break an idle ring that is known to be lossy', () => {
    const fixture = new Fixture()
    for (const count of [1, 6]) {
      fixture.lose(orfToken, 3, count)
      fixture.network.run(5000)
    }
    assert.deepEqual([fixture.losses(1).length, fixture.traffic.joins.length], [2, 0])
  })

  it('delays a message by only a few rotations between distant sites', () => {
    const fixture = new Fixture({ hopMs: 20 })
    const healthyMs = fixture.write(1)
    assert.ok(fixture.traffic.tokens.every(({ message }) => message.repeatedBy === 0))
    fixture.lose(orfToken, 3)
    assertBelow(fixture.write(1), healthyMs + 4 * 60 + 2)
  })

  it('is retransmitted no later than the token_retransmit timeout', () => {
    const fixture = new Fixture({ tokenRetransmitMs: 8, holdMs: 5 })
    fixture.lose(orfToken, 3)
    assertBelow(fixture.write(1), 12)
  })
})

describe('a lost Totem control packet', () => {
  it('is retransmitted early if it is a hold cancel message', () => {
    const fixture = new Fixture()
    fixture.msUntil(() => fixture.traffic.tokens.length === 3)
    fixture.network.run(5)
    fixture.lose(tokenHoldCancel, 1)
    const losesFirst = fixture.loses
    fixture.loses = (...packet) => losesFirst(...packet) || (packet[1] === 3 && packet[2] === tokenHoldCancel)
    assertBelow(fixture.write(2), 25)
  })

  it('is retransmitted early if it is a commit token, on any hop', () => {
    for (let hop = 0; hop < 6; hop++) {
      const fixture = new Fixture()
      const { ring } = fixture.node(1)
      fixture.lose(commitToken, (hop % 3) + 1, 2, hop < 3 ? 0 : 1)
      ring.forceGather(fixture.network.now)
      assertBelow(
        fixture.msUntil(() => ring.state === 'operational'),
        150,
      )
    }
  })
})

describe('with early retransmission enabled, a lost multicast', () => {
  it('is requested after a short timeout, before miss_count_const is reached', () => {
    const fixture = new Fixture({ missCountConst: 200 })
    fixture.lose(mcast, 3)
    assertBelow(fixture.write(1), 30)
  })

  it('keeps the token rotating until it is recovered', () => {
    const fixture = new Fixture()
    fixture.lose(mcast, 3, 60)
    assertBelow(fixture.write(1), 100)
  })

  it('gets the node that misses it removed no sooner than the configured timers would', () => {
    const [early, configured] = [true, false].map(repeatsEarly => {
      const fixture = new Fixture({ repeatsEarly, failRecvConst: 100, seqnoUnchangedConst: 500 })
      const { stats } = fixture.node(2).ring
      const start = stats.orf_token_tx
      let lostAt = start
      fixture.loses = (_, to, type) => {
        if (to !== 3 || type !== orfToken || stats.orf_token_tx < lostAt + 5) return to === 3 && type === mcast
        lostAt = stats.orf_token_tx
        return true
      }
      fixture.node(1).send('x')
      return fixture.msUntil(() => fixture.traffic.joins.length > 0, 50)
    })
    assert.ok(early! >= configured! && configured! > 10 * tokenRetransmitMs, `${early} and ${configured}`)
  })
})

describe('early retransmissions of a token that may be lost', () => {
  it('add no packet and no wake-up to an idle ring', () => {
    const [early, configured] = [true, false].map(repeatsEarly => {
      const { network, traffic } = new Fixture({ repeatsEarly })
      let wakeUps = 0
      for (; network.now < 10_000; wakeUps++) {
        network.run(Math.min(...[...network.members.values()].map(({ ring }) => ring.nextDeadline())) - network.now + 1)
      }
      return [wakeUps, traffic.tokens.length, traffic.holdCancels.length]
    })
    assert.deepEqual(early, configured)
  })

  it('are bounded while a member is frozen, even if all other members want to send', () => {
    const fixture = new Fixture({ nodes: 8, hopMs: 0.1 })
    fixture.lose(orfToken, 3)
    fixture.write(1)
    fixture.network.run(100)
    fixture.network.kill(4)
    fixture.traffic.clear()
    for (const member of fixture.network.members.values()) member.send('x')
    fixture.network.run(2800)
    assertBelow(fixture.traffic.tokens.length, 7 * 35)
    assertBelow(fixture.traffic.holdCancels.filter(({ to }) => to === 2).length, 70)
  })

  it('do not make a member consider a busy ring idle', () => {
    const fixture = new Fixture({ seqnoUnchangedConst: 4 })
    fixture.write(1)
    fixture.lose(orfToken, 1, 4)
    fixture.msUntil(() => fixture.losses(1).length > 0, 0.1)
    fixture.lose(orfToken, 3)
    assertBelow(
      fixture.msUntil(() => fixture.losses(1).length > 1),
      10,
    )
  })

  it('do not make a C daemon representative hold the token before another C daemon expects a hold', () => {
    const fixture = new Fixture({ plain: [1, 2] })
    fixture.write(1)
    fixture.network.transitMs = (_, to) => (to === 2 ? 200 : 0.3)
    fixture.network.run(1)
    fixture.network.transitMs = () => 0.3
    fixture.network.run(200 + holdMs / 2)
    assertBelow(fixture.write(2), 5)
  })
})

describe('the timeout for the early retransmission of lost Totem packets', () => {
  it('adapts to slow rotations only if they persist', () => {
    const timeout = new RepeatTimeout()
    const estimates = [10, ...Array(24).fill(100)].map(ms => {
      timeout.addRotation(ms)
      return timeout.firstMs(timeout.paceAt(0))
    })
    assert.deepEqual([estimates[12], estimates[24]], [30, 300])
  })

  it('is shorter for one minute after a packet loss', () => {
    const timeout = new RepeatTimeout()
    timeout.noteLoss(0)
    assert.deepEqual(
      [LOSSY_MS - 1, LOSSY_MS].map(now => timeout.firstMs(timeout.paceAt(now))),
      [2, 20],
    )
  })
})
