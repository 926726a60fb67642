import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { standingOf } from '../../../../src/node/health/standing.js'
import { explainLinks } from '../../../../src/runtime/observe/explain-links.js'
import { MEMBERSHIP_SCHEMA, type MembershipRecord } from '../../../../src/runtime/observe/membership-record.js'
import { metricsText } from '../../../../src/runtime/observe/metrics.js'
import { LOG_INTERVAL_MS, RECENT_MAX, Recent, SickNodes } from '../../../../src/runtime/observe/sick-nodes.js'
import { sickAbsence } from '../../../../src/runtime/observe/sickness.js'
import { LOSSES_NEEDED } from '../../../../src/runtime/observe/token-losses.js'
import { SNAPSHOT } from '../../../support/tools/snapshot.js'

/** Node 1, after each hop such as '12' has lost one token a second. */
function afterLosses(hops: string, seconds = LOSSES_NEEDED, rotationsPerSecond = 10) {
  const lines: string[] = []
  let second = 0
  const sick = new SickNodes({
    nodeId: 1,
    rotations: () => second * rotationsPerSecond,
    log: (_level, _subsystem, line) => void lines.push(line),
  })
  for (; second < seconds; second++) {
    for (const [from, to] of hops.split(' '))
      sick.take(1000 * second, { kind: 'tokenRecovered', from: Number(from), to: Number(to), delayMs: 5 })
  }
  const now = 1000 * seconds
  return {
    sick,
    lines,
    now,
    named: sick
      .report(now)
      .sick.map(({ from = '', nodeId }) => `${from}${nodeId}`)
      .join(' '),
  }
}

describe('the diagnosis of token loss', () => {
  it('blames a node if tokens are lost on both the hop to it and the hop from it', () => {
    assert.equal(afterLosses('12 23').named, '2')
    assert.equal(afterLosses('12 23 45 56').named, '2 5')
  })

  it('blames network paths instead of a node if that node might be healthy', () => {
    for (const hops of ['12', '12 21', '12 23 31', '12 23 34 45']) assert.equal(afterLosses(hops).named, hops)
  })

  it('reports nothing if losses are few or rare', () => {
    assert.equal(afterLosses('12 23', LOSSES_NEEDED - 1).named, '')
    assert.equal(afterLosses('12 23', 100, 1000).named, '')
  })

  it('logs at most once a minute, and keeps the total stall time after the losses have expired', () => {
    const { sick, lines, now } = afterLosses('12 23', (5 * LOG_INTERVAL_MS) / 1000)
    assert.equal(lines.length, 5)
    assert.match(lines[4]!, /^Node 2 loses 10 % /)
    assert.deepEqual(sick.report(now + 60_000).sick, [])
    assert.ok(Math.abs(sick.stallMsOf(now + 60_000, 2) - 3000) < 10)
  })
})

describe('a node that has left the ring three times without a leave message, and restarted', () => {
  function after(facts: Partial<MembershipRecord>) {
    const { sick, lines } = afterLosses('', 0)
    const record: MembershipRecord = {
      schema: MEMBERSHIP_SCHEMA,
      number: 1,
      time: 0,
      localNodeId: 1,
      before: { nodeId: 1, seq: 1, members: [1, 2, 3] },
      after: { nodeId: 1, seq: 2, members: [1, 2] },
      joined: [],
      left: [3],
      unannounced: [3],
      tookMs: 5,
      grounds: [{ afterMs: 0, kind: 'deathNotice', nodes: [3] }],
      token: { timeoutMs: 3000, ageMs: 0 },
      standstillMs: 0,
      earlierStandstillMs: 0,
      retransmitsAsked: 0,
      links: [],
      refusals: [],
      ...facts,
    }
    for (const now of [1000, 2000, 3000]) {
      sick.changed(now, record)
      sick.take(now, { kind: 'readmissionDelayed', nodeId: 3, cause: 'exited', failures: 1, restarts: 1, waitMs: 750 })
    }
    return { sick, found: sick.report(3000).sick.map(({ reason, count, isGuess }) => [reason, count, isGuess]), lines }
  }

  it('is in a crash loop if its host has sent death notices', () => {
    assert.deepEqual(after({}).found, [['crash_loop', 3, undefined]])
  })

  it('is only suspected of a crash loop if its host has merely refused packets', () => {
    const { found, lines } = after({ grounds: [{ afterMs: 0, kind: 'hostRefuses', nodes: [3] }] })
    assert.deepEqual(found, [['crash_loop', 3, true]])
    assert.match(lines.at(-1)!, /because it is in a crash loop, or its network fails\./)
  })

  it('is forgotten once it is removed from the nodelist', () => {
    const { sick } = after({})
    sick.forget(3000, 3)
    assert.deepEqual(sick.report(3000), { localNodeId: 1, sick: [], keptOut: [], removedAsSlow: [] })
  })

  it('has not crashed if an administrator has killed or removed it', () => {
    for (const kind of ['killed', 'removed'] as const) {
      const { found, lines } = after({ orders: [{ kind, nodeId: 3, by: 1 }] })
      assert.deepEqual(found, [])
      assert.match(lines.join(), /^Node 3 is kept out [^,]*, because an administrator stopped it\.[^,]*$/)
    }
  })
})

describe('the report of unhealthy nodes', () => {
  const { sick, now } = afterLosses('12 23 45')
  for (const restarts of [1, 2, 3])
    sick.take(now, { kind: 'readmissionDelayed', nodeId: 3, cause: 'timeout', failures: 1, restarts, waitMs: 2000 })

  it('explains that a node is absent because of a crash loop, even between two of its restarts', () => {
    assert.match(sickAbsence(sick.report(now), 3)!, /^is kept out .* 2 s, because it is in a crash loop/)
    assert.match(sickAbsence(sick.report(now + 300_000), 3)!, /^is in a crash loop/)
    assert.equal(sickAbsence(sick.report(now), 2), undefined)
  })

  it('is exported as metrics', () => {
    const node = { ...SNAPSHOT, sickness: sick.report(now) }
    const main = {
      residentBytes: 0,
      memoryLimitBytes: 0,
      loopDelayP99: 0,
      stalls: 0,
      changes: new Map(),
      departures: new Map(),
      startedAt: 0,
    }
    const text = metricsText(
      { ring: standingOf(node), hasMajority: true, isReady: true, replicas: [] },
      { node, main },
      'text',
    )
    assert.deepEqual(text.replace(/cluster_name=.*?,node/g, 'node').match(/^corosync_\w+_(sick|kept_out)\S+ 1$/gm), [
      'corosync_node_sick{node_id="2",reason="packet_loss"} 1',
      'corosync_node_sick{node_id="3",reason="crash_loop"} 1',
      'corosync_node_kept_out{node_id="3",reason="crash_loop"} 1',
      'corosync_path_sick{node_id="5",from_node_id="4",reason="packet_loss"} 1',
    ])
  })

  it('keeps a bounded number of recent entries', () => {
    const recent = new Recent<number, number>()
    for (let i = 0; i <= RECENT_MAX; i++) recent.set(i, i)
    assert.deepEqual([recent.values(0).length, recent.get(0, 0)], [RECENT_MAX, undefined])
  })
})

describe('a knet link that is avoided because of packet loss', () => {
  it('is reported with its loss rate', () => {
    const peer = { nodeId: 3, name: '', links: [0, 1].map(link => ({ link, connected: true, loss: 0 })) }
    assert.deepEqual(explainLinks([peer], [{ nodeId: 3, link: 0, loss: 360 }])?.details, [
      'link 0 to node 3 loses 36 % of pings, so traffic uses another link',
    ])
  })
})
