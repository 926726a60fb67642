// The division of the tests into those that CI runs each time, and shares that rotate.

import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { describe, it } from 'node:test'

const ROOT = new URL('../../../../', import.meta.url)
const rotation = await import(`${ROOT}scripts/test-rotation.mjs`)
const ROTATING: ReadonlyMap<string, number> = rotation.ROTATING
const SHARES = Array.from({ length: rotation.SHARES }, (_, i) => i + 1)

const jobsOfRun: (tests: string[], share: number, changed: string[]) => string[] = rotation.jobsOfRun
const secondsOf = (jobs: string[]) => jobs.reduce((sum, job) => sum + ROTATING.get(job)!, 0)

describe('the test jobs that rotate between CI runs', () => {
  it('are test files and scripts that exist', () => {
    const { scripts } = JSON.parse(readFileSync(new URL('package.json', ROOT), 'utf8'))
    const exists = (job: string) => job in scripts || existsSync(new URL(`${job}.test.ts`, ROOT))
    assert.deepEqual(
      [...ROTATING.keys()].filter(job => !exists(job)),
      [],
    )
  })

  it('are each in exactly one shard', () => {
    const jobs = [...ROTATING.keys()]
    assert.deepEqual(SHARES.flatMap(share => jobsOfRun(jobs, share, [])).sort(), jobs.sort())
  })

  it('form shards whose durations differ by less than 5 %, unless one job fills a shard', () => {
    const seconds = SHARES.map(share => jobsOfRun([], share, []))
      .filter(jobs => jobs.length > 1)
      .map(secondsOf)
    assert.ok(Math.max(...seconds) < 1.05 * Math.min(...seconds), String(seconds))
  })
})

describe('every CI run', () => {
  const runsEachTime = (tests: string[]) => {
    for (const share of SHARES) assert.deepEqual(jobsOfRun(tests, share, []).slice(0, tests.length), tests)
  }

  it('includes a newly added test file of any tier', () => {
    runsEachTime(['unit', 'isolated', 'sim', 'integration', 'mutations', 'interop'].map(tier => `test/${tier}/new`))
  })

  it('includes the upgrade tests and the core interoperability tests with the C daemon', () => {
    const upgrades = ['upgrade', 'worker-upgrade']
    const core = ['daemon', 'knet', 'udp', 'udpu', 'votequorum', 'ipc', 'libraries', 'pacemaker']
    runsEachTime([...upgrades, ...core].map(name => `test/interop/${name}`))
  })

  it('adds changed tests from other shards, newest first, up to a time limit', () => {
    const share = jobsOfRun([], 1, [])
    const changed = [...ROTATING.keys()].filter(job => !share.includes(job) && secondsOf([job]) <= 20).reverse()
    const added = jobsOfRun([], 1, ['test/interop/deleted', ...changed]).slice(share.length)
    assert.equal(added[0], changed[0])
    assert.ok(added.length > 1)
    assert.ok(secondsOf(added) <= rotation.CHANGED_SECONDS_MAX)
  })
})
