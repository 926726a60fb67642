// The summary of the status page, and the check that all its requests share.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Finding, healthResult } from '../../../../src/node/health/check/findings.js'
import { type CheckResults, type CurrentRing, summarize } from '../../../../src/node/health/check/summary.js'
import { CHECK_VALID_MS, SharedCheck } from '../../../../src/node/status-page/shared-check.js'
import { SNAPSHOT } from '../../../support/tools/snapshot.js'

const ALL = [1, 2, 3]
const RING: CurrentRing = {
  nodeId: 1,
  clusterName: 'shop',
  members: ALL,
  nodes: ALL,
  voters: ALL,
  isQuorate: true,
  hasMajority: true,
  isForming: false,
  lackingVotes: 0,
  areServicesBlocked: false,
}
const OK = healthResult([], '3 nodes')
const finding = (status: Finding['status'], summary: string) =>
  ({ status, kind: 'of a later release', nodeIds: [], summary, remedy: 'repair it' }) as unknown as Finding
const REFUSED = healthResult([finding('critical', 'quorum would be lost')])
const passed = (...refused: number[]): CheckResults => ({
  health: OK,
  restartProblems: [],
  stops: new Map(ALL.map(nodeId => [nodeId, refused.includes(nodeId) ? REFUSED : OK])),
})

function text(ring: Partial<CurrentRing>, results?: CheckResults) {
  const { status, state, cause, consequence, remedy } = summarize({ ...RING, ...ring }, results)
  return [`${status}: ${state}.`, cause, consequence, remedy].filter(Boolean).join(' ')
}

describe('the summary of the status page', () => {
  it('allows only the restarts that the checks allow', () => {
    assert.equal(text({}, passed()), 'ok: Healthy. All 3 nodes are up, and one may be restarted.')
    assert.match(text({}, passed(1)), /but only node 2 or 3 may be restarted\.$/)
    assert.match(text({}, passed(...ALL)), /but no restart is known to be safe\.$/)
    assert.equal(summarize(RING, passed(1)).details[0], 'Quorum would be lost.')
    assert.equal(text({}, { ...passed(), stops: undefined }), 'ok: Healthy. All 3 nodes are up.')
    assert.match(
      text({}, { ...passed(), restartProblems: ['frozen'] }),
      /^warning: Degraded\. Frozen\. .*do not restart/,
    )
  })

  it('is not green without a result', () => {
    assert.match(text({}), /^unknown: Checking\./)
  })

  it('shows an outage whatever the last check has found', () => {
    const alone = { members: [1], hasMajority: false, isQuorate: false, lackingVotes: 1 }
    assert.match(text(alone, passed()), /^critical: No quorum\. .* Calls fail\. Start node 2 or 3\./)
    assert.match(text({ ...alone, nodes: [1, 2, 3, 4], lackingVotes: 2 }), /Start nodes 2, 3 and 4\./)
    assert.match(text({ ...alone, isQuorate: undefined, areServicesBlocked: true }), /No majority.*Start node 2 or 3\./)
    assert.match(text({ ...alone, isQuorate: undefined }), /Checking/)
    assert.match(text({ isForming: true }, passed()), /^critical: No ring\./)
    assert.match(text({ stallMs: 3000 }, passed()), /^critical: Stalled\./)
  })

  it('shows findings of any kind, the most urgent first', () => {
    const results = {
      ...passed(),
      health: healthResult([finding('warning', 'a loop.'), finding('critical', 'a fire')]),
    }
    assert.equal(text({}, results), 'critical: Critical. A fire. Calls or services may fail. Repair it.')
    assert.deepEqual(summarize(RING, results).details, ['A loop. Repair it.'])
  })
})

describe('the shared check of the status page', () => {
  function start(t: TestContext) {
    const world = {
      nowS: 0,
      isFrozen: false,
      gate: Promise.resolve(),
      checks: 0,
      writes: [] as number[],
      stops: new Set<number>(),
    }
    t.mock.method(performance, 'now', () => world.nowS * 1000)
    const check = new SharedCheck({
      async restartFindings(mayWrite) {
        await world.gate
        if (mayWrite) world.writes.push(world.nowS)
        return mayWrite && world.isFrozen ? { isOk: false, reasons: ['frozen'] } : { isOk: true, reasons: [] }
      },
      async checkCluster(without) {
        if (without === undefined) world.checks++
        else world.stops.add(world.nowS)
        return OK
      },
    })
    return { world, check }
  }

  it('runs once for all requests, and does not report an unfinished check as passed', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { world, check } = start(t)
    let open = () => {}
    world.gate = new Promise(resolve => {
      open = resolve
    })
    const early = Promise.all([check.restartProblems(SNAPSHOT), check.restartProblems(SNAPSHOT)])
    t.mock.timers.runAll()
    assert.match((await early).join(), /not confirmed.*not confirmed/)
    assert.equal(check.results(SNAPSHOT), undefined)
    open()
    await nextTurn()
    assert.deepEqual([await check.restartProblems(SNAPSHOT), world.checks], [[], 1])
  })

  it('writes less often while that succeeds, and keeps showing a failed write', async t => {
    const { world, check } = start(t)
    for (; world.nowS < 220; world.nowS += 4) await check.refresh(SNAPSHOT).then(() => nextTurn())
    assert.deepEqual(world.writes, [0, 4, 12, 24, 48, 96, 156, 216])
    assert.deepEqual([...world.stops], world.writes)
    world.isFrozen = true
    for (world.nowS = 276; world.nowS < 290; world.nowS += 4) {
      await check.refresh(SNAPSHOT)
      assert.deepEqual(await check.restartProblems(SNAPSHOT), ['frozen'])
    }
  })

  it('does not report the passed restart check of an earlier ring while a slow check runs', async () => {
    const check = new SharedCheck({
      restartFindings: async () => ({ isOk: true, reasons: [] }),
      checkCluster: () => new Promise(() => {}),
    })
    assert.deepEqual(await check.restartProblems(SNAPSHOT), [])
    assert.match(`${await check.restartProblems({ ...SNAPSHOT, synchronised: false })}`, /not confirmed/)
  })

  it('has no result after a new ring, a crash loop or too much time', async t => {
    const { world, check } = start(t)
    await check.refresh(SNAPSHOT)
    const sick = [{ nodeId: 2, reason: 'crash_loop', count: 3, stallMs: 0 }] as const
    const reformed = { ...SNAPSHOT, ring: { nodeId: 1, seq: SNAPSHOT.ring.seq + 4 } }
    assert.equal(check.results({ ...SNAPSHOT, sickness: { localNodeId: 1, sick, keptOut: [] } }), undefined)
    assert.equal(check.results(reformed), undefined)
    await check.refresh(reformed)
    assert.deepEqual(world.writes, [0, 0])
    world.nowS = CHECK_VALID_MS / 1000
    assert.equal(check.results(reformed)?.health, OK)
    world.nowS++
    assert.equal(check.results(reformed), undefined)
  })
})
