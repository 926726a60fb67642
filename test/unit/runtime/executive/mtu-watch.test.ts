// When the MTU watch sends probes, and what it reports, on a virtual network and clock.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LiveMap } from '../../../../src/engine/services/cmap/live-map.js'
import type { TotemEvent } from '../../../../src/engine/totem/events.js'
import type { MtuProbe } from '../../../../src/runtime/executive/mtu-echo.js'
import { MEASURE_AGAIN_MS, MtuWatch, type MtuWatchOptions } from '../../../../src/runtime/executive/mtu-watch.js'
import { fc } from '../../../support/properties.js'

const RING = { nodeId: 1, seq: 8 }
const STEP_MS = 50
/** An idle ring holds its token, so requests come slowly. */
const ROTATION_MS = 700

/** Node 1 of three. */
class Fixture {
  readonly lines: string[] = []
  readonly probes: MtuProbe[] = []
  readonly map = new LiveMap()
  readonly watch: MtuWatch
  answers: (probe: MtuProbe) => boolean = () => true
  state: 'operational' | 'recovery' = 'operational'
  link = { connected: true, loss: 0, blackHoleMtu: 0 }
  isOpen = false
  now = 0

  constructor(tuning: Partial<MtuWatchOptions['setup']['tuning']> = {}, listed = [1, 2, 3]) {
    for (const id of listed) this.map.set(`nodelist.node.${id - 1}.nodeid`, { type: 'u32', value: id })
    this.watch = new MtuWatch({
      setup: { nodeId: 1, tuning: { transport: 'udpu', family: 4, netMtu: 1500, ...tuning } },
      map: this.map,
      ring: () => ({ state: this.state, headerLength: 100, tokenTimeoutMs: 3000 }),
      transport: {
        addressesOf: nodeId => [`10.0.0.${nodeId}`],
        readings: () => [{ nodeId: 2, link: 0, pings: 9, pongs: 9, latency: 1, mtu: 1, shownLoss: 0, ...this.link }],
      },
      prober: {
        send: (probe, answered) => {
          this.isOpen = true
          this.probes.push(probe)
          if (this.answers(probe)) answered(probe.search, probe.roundBytes, probe.bytes)
        },
        close: () => {
          this.isOpen = false
        },
      },
      log: (_level, _subsystem, text) => this.lines.push(text),
    })
  }

  take(...events: TotemEvent[]): void {
    for (const event of events) this.watch.take(this.now, event)
  }

  pass(ms: number): void {
    for (const end = this.now + ms; this.now < end; this.now += STEP_MS) this.watch.work(this.now)
  }

  /** Message 7 is requested at every visit of the token. */
  stall(ms: number, ...more: TotemEvent[]): string[] {
    for (const end = this.now + ms; this.now < end; this.pass(ROTATION_MS)) {
      this.take({ kind: 'retransmitList', seqs: [7] }, ...more)
    }
    return this.lines.splice(0)
  }
}

const carries = (mtu: number) => (probe: MtuProbe) => probe.bytes <= mtu

describe('the MTU monitor on a healthy ring', () => {
  it('sends no probe and causes no wake-up', () => {
    const fixture = new Fixture()
    fixture.take({ kind: 'recoveryEntered', ring: RING, window: 0 }, { kind: 'operationalEntered', ring: RING })
    fixture.take({ kind: 'synchronised' })
    for (let seq = 1; seq < 1000; seq++) fixture.take({ kind: 'retransmitList', seqs: [seq, seq + 1] })
    assert.equal(fixture.watch.nextDeadline(), Number.POSITIVE_INFINITY)
    fixture.pass(60_000)
    assert.deepEqual([fixture.probes, fixture.lines], [[], []])
  })
})

describe('a network path that drops large packets', () => {
  it('is reported once, with the affected nodes and a netmtu value that also fits recovery messages', () => {
    const fixture = new Fixture()
    fixture.answers = probe => probe.address !== '10.0.0.3' || probe.bytes <= 1450
    assert.deepEqual(fixture.stall(120_000), [
      'MTU problem: Small packets reach node 3, but large ones do not: the path MTU is 1450 bytes. Repair the network, or set totem.netmtu to 1422 on all nodes and restart them.',
    ])
  })

  it('has its MTU measured to the byte, even if it also loses packets at random', () => {
    const losses = fc.array(fc.constantFrom(false, false, true), { minLength: 97, maxLength: 97 })
    fc.assert(
      fc.property(fc.integer({ min: 200, max: 8999 }), losses, (mtu, lost) => {
        const fixture = new Fixture({ netMtu: 9000 }, [1, 2])
        let count = 0
        // Never more than six in a row, which the proof of a size has to survive.
        fixture.answers = ({ bytes }) => (++count % 7 === 0 || !lost[count % 97]) && bytes <= mtu
        fixture.stall(60_000)
        assert.deepEqual(fixture.watch.report().paths, [{ nodeId: 2, address: '10.0.0.2', mtu }])
      }),
      { numRuns: 40 },
    )
  })

  it('is detected when the services of a new ring do not synchronise, even without a nodelist', () => {
    const fixture = new Fixture({ transport: 'udp' }, [])
    fixture.map.set('runtime.totem.wire', { type: 'str', value: '1.4' })
    fixture.answers = carries(1300)
    fixture.take({ kind: 'membershipFormed', ring: RING, joined: [5], left: [], unannounced: [] })
    fixture.take({ kind: 'operationalEntered', ring: RING })
    fixture.pass(10_000)
    assert.match(fixture.lines.join(), /reach node 5, .* 1300 bytes.* totem\.netmtu to 1183 /)
  })

  it('is detected from an overdue message, even if a C daemon hides the retransmit requests', () => {
    const fixture = new Fixture()
    fixture.answers = carries(1280)
    fixture.take({ kind: 'messageOverdue' })
    fixture.pass(10_000)
    assert.match(fixture.lines.join(), /path MTU is 1280 bytes/)
  })

  it('is detected when only the commit token is too large', () => {
    const fixture = new Fixture()
    fixture.answers = carries(1000)
    fixture.take({ kind: 'gatherEntered', reason: 'tokenLostInCommit' })
    fixture.pass(10_000)
    assert.match(fixture.lines.join(), /reach nodes 2, 3, .* 1000 bytes/)
  })

  it('is detected when only the encapsulated recovery messages are too large', () => {
    const fixture = new Fixture({ netMtu: 1400 })
    fixture.answers = carries(1400)
    fixture.state = 'recovery'
    assert.match(fixture.stall(20_000).join(), /totem\.netmtu to 1372 /)
  })

  it('is reported as needing repair if no netmtu value is small enough', () => {
    const fixture = new Fixture()
    fixture.answers = carries(590)
    assert.match(fixture.stall(20_000).join(), /No value of totem\.netmtu is small enough/)
  })

  it('is no longer reported after the repair, and the probes stop', () => {
    const fixture = new Fixture()
    fixture.answers = carries(1400)
    fixture.stall(20_000)
    fixture.answers = () => true
    fixture.pass(2 * MEASURE_AGAIN_MS)
    assert.deepEqual(fixture.watch.report(), { key: 'totem.netmtu', adapts: false, paths: [] })
    assert.deepEqual([fixture.watch.nextDeadline(), fixture.isOpen], [Number.POSITIVE_INFINITY, false])
  })

  it('is reported as only the probable cause of a failure if ICMP is blocked', () => {
    const fixture = new Fixture()
    fixture.answers = () => false
    assert.deepEqual(fixture.stall(10_000), [])
    const lines = fixture.stall(120_000)
    assert.equal(lines.length, 1)
    assert.match(lines.join(), /probably drops large packets: compare its MTU with totem\.netmtu/)
  })
})

describe('the MTU monitor reports no MTU problem', () => {
  it('for random packet loss', () => {
    const fixture = new Fixture()
    let count = 0
    fixture.answers = () => ++count % 5 < 2
    fixture.take({ kind: 'unableToForm' })
    assert.deepEqual(fixture.stall(120_000, { kind: 'tokenResent' }), [])
    assert.ok(fixture.probes.length > 0)
  })

  it('for repeated retransmit requests while the token is also being lost and ICMP is blocked', () => {
    const fixture = new Fixture()
    fixture.answers = () => false
    fixture.stall(5000)
    for (let i = 0; i < 10; i++)
      assert.deepEqual([fixture.stall(8000), fixture.stall(1, { kind: 'tokenResent' })], [[], []])
  })

  it('for messages that arrive after many quick retransmissions', () => {
    const fixture = new Fixture({ transport: 'udp' })
    for (let seq = 1; seq < 100; seq++, fixture.pass(100)) {
      for (let i = 0; i < 40; i++) fixture.take({ kind: 'retransmitList', seqs: [seq] })
    }
    assert.deepEqual(fixture.lines, [])
  })

  it('for a node that dies during the measurement', () => {
    const fixture = new Fixture({}, [1, 2])
    fixture.answers = ({ bytes }) => bytes < 1500 && fixture.probes.length < 20
    fixture.take({ kind: 'gatherEntered', reason: 'tokenLostInCommit' })
    fixture.pass(60_000)
    assert.deepEqual([fixture.lines, fixture.watch.nextDeadline()], [[], Number.POSITIVE_INFINITY])
  })
})

describe('the MTU monitor on knet', () => {
  it('reports the MTU that knet has measured, without ICMP, once the link stops losing pings', () => {
    const fixture = new Fixture({ transport: 'knet' })
    fixture.link = { connected: true, loss: 60, blackHoleMtu: 1380 }
    assert.deepEqual(fixture.stall(60_000), [])
    fixture.link.loss = 0
    assert.deepEqual(fixture.stall(60_000), [
      'MTU problem: Small packets reach node 2, but large ones do not: the path MTU is 1380 bytes. knet now sends smaller packets. Repair the network, or set totem.knet_mtu to 1380 on all nodes.',
    ])
    assert.deepEqual(fixture.probes, [])
  })

  it('probes at the size of totem.knet_mtu if that is set', () => {
    const fixture = new Fixture({ transport: 'knet', netMtu: 65536 })
    fixture.map.set('totem.knet_mtu', { type: 'u32', value: 9000 })
    fixture.answers = carries(1500)
    assert.match(fixture.stall(20_000).join(), /totem\.knet_mtu to 1500 on all nodes and restart them: a reload needs/)
    assert.equal(Math.max(...fixture.probes.map(({ bytes }) => bytes)), 9000)
  })
})
