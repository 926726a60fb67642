// What is read off logs and recordings of a ring under a cut, on a few lines of each.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeEvent, encodeHeader, type MemberEvent } from '../../../src/runtime/recorder/format.js'
import type { MemberLife } from '../../../src/runtime/recorder/reader.js'
import { livesOf } from '../../support/sim/recorded-run.js'
import { changesOf, inOneRing, membersAgree, patternName, serviceOf } from '../../support/testbed/cuts.js'

describe('the test helper that parses membership changes from logs', () => {
  const c = [
    'Nov 20 17:10:59.951 [9] vm corosync notice  [QUORUM] Sync members[2]: 1 3',
    'Nov 20 17:10:59.951 [9] vm corosync notice  [QUORUM] Sync joined[1]: 1',
    'Nov 20 17:10:59.951 [9] vm corosync notice  [TOTEM ] A new membership (1.9) was formed. Members joined: 1',
    'Nov 20 17:10:59.955 [9] vm corosync notice  [QUORUM] Members[2]: 1 3',
    'Nov 20 17:11:00.051 [9] vm corosync notice  [QUORUM] Sync members[3]: 1 2 3',
    'Nov 20 17:11:00.051 [9] vm corosync notice  [TOTEM ] A new membership (1.d) was formed. Members joined: 2',
  ]

  it('reads lines of the C daemon, whose timestamps are in local time without a year', () => {
    assert.deepEqual(changesOf(c.join('\n'), 2026), [
      { atMs: new Date(2026, 10, 20, 17, 10, 59, 951).getTime(), members: [1, 3] },
      { atMs: new Date(2026, 10, 20, 17, 11, 0, 51).getTime(), members: [1, 2, 3] },
    ])
  })

  it('reads lines of the TypeScript daemon', () => {
    const ours = [
      '2026-11-20T17:11:00.058Z notice [QUORUM] Sync members[3]: 1 2 3',
      '2026-11-20T17:11:00.058Z notice [TOTEM] A new membership (1.d) was formed. Members joined: 1 3',
    ]
    assert.deepEqual(changesOf(ours.join('\n'), 1999), [
      { atMs: Date.UTC(2026, 10, 20, 17, 11, 0, 58), members: [1, 2, 3] },
    ])
  })

  it('throws if a change lacks its members or its timestamp', () => {
    assert.throws(() => changesOf(c[2]!, 2026), /no members/)
    assert.throws(() => changesOf([c[0], c[2]!.replace('Nov 20', 'today')].join('\n'), 2026), /no time/)
  })
})

describe('the availability measure of the partition tests', () => {
  const STARTED = 5000
  const recording = (...events: MemberEvent[]) => {
    const header = encodeHeader({ recorder: 'member', node: 1, pid: 10, started: STARTED, group: 'g' })
    return livesOf('n1', [header, ...events.map(encodeEvent), ''].join('\n'))[0] as MemberLife
  }
  const ring = (seq: number, ...members: number[]): MemberEvent => {
    return { t: 0, event: 'ring', ring: { nodeId: 1, seq }, members }
  }
  const from = (node: number, ...times: number[]): MemberEvent[] =>
    times.map((t, counter) => ({ t, event: 'message', sender: `${node}:${node * 10}`, counter, hash: 1, bytes: 64 }))
  const serviceIn = (life: MemberLife, nodes: number) => serviceOf(life, nodes, STARTED, STARTED + 1000)

  it('gives the share of time slots with a message from a peer, and the longest silence', () => {
    const seen = recording(ring(8, 1, 2, 3), ...from(2, 100, 300, 350))
    assert.deepEqual(serviceIn(seen, 3), { share: 2 / 4, longestSilenceMs: 650 })
  })

  it("ignores a node's own messages, minority rings, and messages outside the time window", () => {
    const seen = recording(ring(8, 1, 2), ...from(2, 100), ring(12, 1, 2, 3), ...from(1, 200), ...from(3, 1000))
    assert.deepEqual(serviceIn(seen, 5), { share: 0, longestSilenceMs: 1000 })
  })
})

describe('a pattern of broken network paths in the partition tests', () => {
  it('is named after its nodes and the broken directions', () => {
    assert.equal(patternName({ nodes: 3, cuts: [[2, 1]] }), '3 nodes, 2 -> 1 cut')
    assert.equal(patternName({ nodes: 5, cuts: [[2, 4], [4, 2]] }), '5 nodes, 2 - 4 cut both ways') // biome-ignore format: pairs
    assert.equal(patternName({ nodes: 3, cuts: [] }), '3 nodes, nothing cut')
  })
})

describe('the test helper inOneRing', () => {
  it('requires the last configuration of every node to contain all nodes', () => {
    const ending = (...members: number[][]) => members.map(membersAtLast => ({ membersAtLast }))
    assert.equal(inOneRing(ending([1, 2], [1, 2])), true)
    assert.equal(inOneRing(ending([1, 2], [2])), false)
  })
})

describe('the membership agreement check of the partition tests', () => {
  const ending = (...members: number[][]) => membersAgree(members.map((members, i) => ({ node: i + 1, members })))
  it('passes when the nodes of each ring have the same member list', () => {
    assert.equal(ending([1], [2, 3], [2, 3]), true)
  })
  it('fails when one node still reports a ring that the others have left', () => {
    assert.equal(ending([1, 2, 3], [2, 3], [2, 3]), false)
  })
})
