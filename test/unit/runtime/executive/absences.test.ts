// What the log says of nodes that stay apart because their nodelists differ, and of which it says nothing.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LiveMap } from '../../../../src/engine/services/cmap/live-map.js'
import { ABSENCE_REPORT_MS, Absences } from '../../../../src/runtime/executive/absences.js'
import type { ListedRefusal, MeasuredLink } from '../../../../src/runtime/executive/transport/transport.js'
import type { MtuReport } from '../../../../src/runtime/observe/explain-mtu.js'

const LATER = 4 * ABSENCE_REPORT_MS

/** Node 1 of three, alone. */
class Fixture {
  readonly lines: string[] = []
  readonly asked: number[] = []
  members = [1]
  refusals: Omit<ListedRefusal, 'last' | 'count'>[] = []
  link: Partial<MeasuredLink> = { down: 'no-answer' }
  /** Pings that every absent node sends between two looks. */
  pings = 0
  answering: readonly number[] = []
  mtu: MtuReport = { key: 'totem.netmtu', adapts: false, paths: [] }
  now = 0
  readonly absences: Absences

  constructor() {
    const map = new LiveMap()
    for (const id of [1, 2, 3]) {
      map.set(`nodelist.node.${id - 1}.nodeid`, { type: 'u32', value: id })
      map.set(`nodelist.node.${id - 1}.name`, { type: 'str', value: `n${id}` })
    }
    let pings = 0
    this.absences = new Absences({
      nodeId: 1,
      map,
      members: () => this.members,
      mtu: () => this.mtu,
      log: (level, subsystem, text) => this.lines.push(`${level} ${subsystem} ${text}`),
      hostsWanted: hosts => this.asked.push(...hosts.map(({ nodeId }) => nodeId)),
      transport: {
        addressesOf: nodeId => [`10.0.0.${nodeId}`],
        refusals: () => this.refusals.map(refusal => ({ ...refusal, count: 1, last: this.now })),
        readings: () => {
          pings += this.pings
          const common = { link: 0, connected: false, pings, pongs: 0, loss: 0, latency: 0, mtu: 1446, shownLoss: 0 }
          return [2, 3].map(nodeId => ({ ...common, nodeId, ...this.link }))
        },
      },
    })
  }

  pass(ms: number): string[] {
    for (const end = this.now + ms; this.now < end; this.now += 1000) {
      const before = this.asked.length
      this.absences.work(this.now)
      const answering = this.asked.slice(before).filter(nodeId => this.answering.includes(nodeId))
      if (answering.length > 0) this.absences.hostsAnswered(answering)
    }
    return this.lines.splice(0)
  }
}

describe('the warning about a node that fails to join the ring', () => {
  it('is logged once if that node is missing from the local nodelist', () => {
    const fixture = new Fixture()
    fixture.refusals = [{ cause: 'unknown node', from: '10.0.0.9', nodeId: 9, listedAs: undefined }]
    assert.deepEqual(fixture.pass(LATER), [
      'warning TOTEM Node 9 at 10.0.0.9 sends packets, but is missing from the node list of this node: compare the nodelist on both nodes.',
    ])
    assert.deepEqual(fixture.pass(LATER), [])
  })

  it("is logged once if that node's host is reachable, but sends nothing", () => {
    const fixture = new Fixture()
    fixture.answering = [3]
    const lines = fixture.pass(LATER)
    assert.equal(lines.length, 1)
    assert.match(lines[0]!, /^warning TOTEM Absence explained: Node 3 \(n3\) .*does not list this node/)
    assert.deepEqual(fixture.pass(LATER), [])
  })

  it('names both node ids if two nodelists give that node different ids', () => {
    const fixture = new Fixture()
    fixture.members = [1, 2]
    fixture.refusals = [{ cause: 'unknown node', from: '10.0.0.3', nodeId: 7, listedAs: 3 }]
    const [line = '', ...more] = fixture.pass(LATER)
    assert.match(line, /Node 3 \(n3\) identifies as node 7, which is not in the node list of this node/)
    assert.deepEqual(more, [])
  })

  it('is logged if that node sends packets, but rejects those of the local node', () => {
    const fixture = new Fixture()
    fixture.members = [1, 2]
    fixture.pings = 5
    assert.match(
      fixture.pass(LATER).join('\n'),
      /^warning .* Node 3 \(n3\) .*compare the nodelist on both nodes[^\n]*$/,
    )
  })

  it('is logged again if that node has been a member since the last warning', () => {
    const fixture = new Fixture()
    fixture.members = [1, 2]
    fixture.refusals = [{ cause: 'address', from: '10.0.0.8', nodeId: 3, listedAs: undefined }]
    assert.equal(fixture.pass(LATER).length, 1)
    fixture.members = [1, 2, 3]
    assert.deepEqual(fixture.pass(LATER), [])
    fixture.members = [1, 2]
    assert.equal(fixture.pass(LATER).length, 1)
  })
})

describe('no warning about a failure to join the ring is logged', () => {
  const cases: readonly [string, (fixture: Fixture) => void][] = [
    ['about hosts that are down', () => {}],
    ['about members', fixture => Object.assign(fixture, { members: [1, 2, 3], answering: [2, 3] })],
    [
      'about hosts on which no daemon runs',
      fixture => Object.assign(fixture, { link: { down: 'unreachable' }, answering: [2, 3] }),
    ],
  ]
  for (const [name, arrange] of cases)
    it(name, () => {
      const fixture = new Fixture()
      arrange(fixture)
      assert.deepEqual(fixture.pass(LATER), [])
    })

  it('about silent former members, whose departure was already logged', () => {
    const fixture = new Fixture()
    fixture.members = [1, 2, 3]
    fixture.pass(10_000)
    fixture.members = [1]
    fixture.answering = [2, 3]
    assert.deepEqual(fixture.pass(LATER), [])
  })

  for (const wasMember of [false, true])
    it(`about a daemon that ran briefly${wasMember ? ', and was a member between two checks' : ''}`, () => {
      const fixture = new Fixture()
      fixture.members = [1, 2]
      fixture.pass(LATER)
      fixture.pings = 5
      assert.deepEqual(fixture.pass(5000), [])
      if (wasMember) fixture.absences.joined([3])
      else fixture.pings = 0
      assert.deepEqual(fixture.pass(10_000), [])
    })

  it('about nodes that join in time, or about a late packet', () => {
    const fixture = new Fixture()
    fixture.refusals = [{ cause: 'unknown node', from: '10.0.0.9', nodeId: 9, listedAs: undefined }]
    fixture.answering = [2, 3]
    assert.deepEqual(fixture.pass(ABSENCE_REPORT_MS - 5000), [])
    fixture.refusals = []
    fixture.members = [1, 2, 3]
    assert.deepEqual(fixture.pass(LATER), [])
  })

  it('about forged senders beyond a fixed number', () => {
    const fixture = new Fixture()
    fixture.members = [1, 2, 3]
    fixture.refusals = Array.from({ length: 90 }, (_, i) => ({
      cause: 'unknown node',
      from: `10.1.0.${i}`,
      nodeId: 100 + i,
      listedAs: undefined,
    }))
    assert.equal(fixture.pass(LATER).length, 16)
  })
})

describe('nodes behind a network that drops large packets', () => {
  it('are never reported as sending nothing', () => {
    const fixture = new Fixture()
    fixture.answering = [2, 3]
    fixture.mtu = { ...fixture.mtu, stall: 'recent', paths: [{ nodeId: 3, address: '10.0.0.3', mtu: 1280 }] }
    assert.deepEqual(fixture.pass(LATER), [
      'warning TOTEM Absence explained: Node 3 (n3) is reached by small packets, but not by large ones: the path MTU is 1280 bytes; see totem.netmtu.',
    ])
  })
})
