import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  REPORT_LENGTH_MAX,
  readSurveyPacket,
  reportKey,
  SURVEY_KEY,
  type SurveyStatus,
  writeSurveyPacket,
} from '../../../../src/base/wire/survey.js'
import { INSPECTION_MS, PINGS_MS, SURVEY_MS, Survey } from '../../../../src/engine/node/survey.js'
import { StatsMap } from '../../../../src/engine/services/cmap/stats-map.js'

/** Nodes 1 to 3 answer queries, and node 4 does not. */
function ring(reportOf: (nodeId: number, unheard: readonly number[]) => string = nodeId => `report ${nodeId}`) {
  const site = {
    now: 0,
    sentTo: new Set<number>(),
    /** How many copies of a packet arrive. */
    copies: (_from: number, _to: number): number => 1,
    passesFrame: (_from: number, _to: number): boolean => true,
    inspects: (_nodeId: number): boolean => true,
  }
  const flying: (() => void)[] = []
  const nodes = [1, 2, 3].map(nodeId => {
    const stats = new StatsMap()
    const sendQuery = (to: number, bytes: Uint8Array) => {
      site.sentTo.add(to)
      for (let i = site.copies(nodeId, to); i > 0; i--) flying.push(() => nodes[to - 1]!.survey.receive(nodeId, bytes))
    }
    const sendFullQuery = (bytes: Uint8Array) => {
      for (const to of [1, 2, 3]) if (to !== nodeId && site.passesFrame(nodeId, to)) sendQuery(to, bytes)
    }
    const survey: Survey = new Survey({
      nodeId,
      ring: {
        members: [1, 2, 3, 4],
        answersQueries: other => other !== 4 && other !== nodeId,
        sendQuery,
        sendFullQuery,
      },
      stats,
      reporter: { inspect: done => site.inspects(nodeId) && done(), report: unheard => reportOf(nodeId, unheard) },
      now: () => site.now,
      random: Math.random,
    })
    return { stats, survey }
  })
  const { stats } = nodes[0]!
  /** Runs a survey from node 1, until no node has a timer. */
  const run = () => {
    stats.set(SURVEY_KEY)
    for (;;) {
      while (flying.length > 0) flying.shift()!()
      const next = Math.min(...nodes.map(({ survey }) => survey.nextDeadline()))
      if (next === Number.POSITIVE_INFINITY) return JSON.parse(`${stats.get(SURVEY_KEY)!.value}`) as SurveyStatus
      site.now = next
      for (const { survey } of nodes) survey.expire(next)
    }
  }
  return Object.assign(site, { run, stats, report: (nodeId: number) => stats.get(reportKey(nodeId))?.value })
}

describe('a survey', () => {
  it('collects the reports without waiting, and sends nothing to a node that answers no queries', () => {
    const site = ring()
    assert.deepEqual(site.run(), {
      localNodeId: 1,
      started: 1,
      completed: 1,
      answered: [1, 2, 3],
      silent: [],
      unsupported: [4],
    })
    assert.deepEqual([site.report(1), site.report(3), site.now], ['report 1', 'report 3', 0])
    assert.ok(!site.sentTo.has(4))
  })

  it('fetches the longest report although packets are lost and duplicated', () => {
    const text = Array.from({ length: REPORT_LENGTH_MAX / 4 }, (_, i) => `${i}`.padStart(4)).join('')
    const site = ring(() => text)
    let packets = 0
    site.copies = () => (++packets % 23 === 0 ? 0 : packets % 7 === 0 ? 2 : 1)
    assert.deepEqual(site.run().silent, [])
    assert.deepEqual([site.report(2), site.report(3)], [text, text])
  })

  it('gives up on a silent node, and forgets its earlier report', () => {
    const site = ring()
    site.stats.define('stats.listed', () => ({ type: 'u8', value: 1 }))
    site.run()
    site.copies = from => (from === 2 ? 0 : 1)
    assert.deepEqual([site.run().silent, site.now, site.report(2)], [[2], SURVEY_MS, undefined])
    assert.equal(site.stats.nextKey('stats.', undefined), 'stats.listed')
  })

  it('gets the report of a node whose inspection of its host hangs', () => {
    const site = ring()
    site.inspects = nodeId => nodeId !== 3
    assert.deepEqual([site.run().answered, site.now], [[1, 2, 3], INSPECTION_MS])
  })

  it('finds a path that is broken in one direction between two other nodes, and sees its repair', () => {
    const site = ring((_, unheard) => `[${unheard}]`)
    site.copies = (from, to) => (from === 3 && to === 2 ? 0 : 1)
    assert.deepEqual([site.run().silent, site.now], [[], PINGS_MS])
    assert.deepEqual([1, 2, 3].map(site.report), ['[]', '[3]', '[]'])
    site.copies = () => 1
    site.run()
    assert.deepEqual([1, 2, 3].map(site.report), ['[]', '[]', '[]'])
  })

  it('finds a node that gets unicast packets, but no frames', () => {
    const site = ring((_, unheard) => `[${unheard}]`)
    site.passesFrame = (_, to) => to !== 3
    site.run()
    assert.deepEqual([1, 2, 3].map(site.report), ['[]', '[]', '[1,2]'])
  })

  it('asks for new reports each time', () => {
    let round = 0
    const site = ring(() => `round ${round}`)
    for (round = 1; round <= 2; round++) site.run()
    assert.equal(site.report(2), 'round 2')
  })

  it('drops a part that is truncated, too long or not printable, and ignores padding', () => {
    const part = { kind: 'part', id: 7, position: 0, total: 4, text: 'text' } as const
    const bytes = writeSurveyPacket(part)
    assert.deepEqual(readSurveyPacket(Uint8Array.of(...bytes, 0, 0)), part)
    for (let length = 0; length < bytes.length; length++)
      assert.equal(readSurveyPacket(bytes.subarray(0, length)), undefined)
    for (const wrong of [{ position: 1 }, { total: REPORT_LENGTH_MAX + 1 }, { text: 'te\0t' }, { text: '' }]) {
      assert.equal(readSurveyPacket(writeSurveyPacket({ ...part, ...wrong })), undefined)
    }
  })
})
