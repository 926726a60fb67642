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

describe('the rotating jobs of CI', () => {
  it('are test files and scripts that exist', () => {
    const { scripts } = JSON.parse(readFileSync(new URL('package.json', ROOT), 'utf8'))
    const exists = (job: string) => job in scripts || existsSync(new URL(`${job}.test.ts`, ROOT))
    assert.deepEqual(
      [...ROTATING.keys()].filter(job => !exists(job)),
      [],
    )
  })

  it('are each in exactly one share', () => {
    const jobs = [...ROTATING.keys()]
    assert.deepEqual(SHARES.flatMap(share => jobsOfRun(jobs, share, [])).sort(), jobs.sort())
  })

  it('make shares that differ by less than 5 %, unless one job fills a share', () => {
    const seconds = SHARES.map(share => jobsOfRun([], share, []))
      .filter(jobs => jobs.length > 1)
      .map(secondsOf)
    assert.ok(Math.max(...seconds) < 1.05 * Math.min(...seconds), String(seconds))
  })
})

describe('every run of CI', () => {
  const runsEachTime = (tests: string[]) => {
    for (const share of SHARES) assert.deepEqual(jobsOfRun(tests, share, []).slice(0, tests.length), tests)
  }

  it('has a new test file of any tier', () => {
    runsEachTime(['unit', 'isolated', 'sim', 'integration', 'mutations', 'interop'].map(tier => `test/${tier}/new`))
  })

  it('has an upgrade, and the core of interoperation with the C daemon', () => {
    const upgrades = ['upgrade', 'worker-upgrade']
    const core = ['daemon', 'knet', 'udp', 'udpu', 'votequorum', 'ipc', 'libraries', 'pacemaker']
    runsEachTime([...upgrades, ...core].map(name => `test/interop/${name}`))
  })

  it('adds changed tests of other shares, the latest first, within a limit', () => {
    const share = jobsOfRun([], 1, [])
    const changed = [...ROTATING.keys()].filter(job => !share.includes(job)).reverse()
    const added = jobsOfRun([], 1, ['test/interop/deleted', ...changed]).slice(share.length)
    assert.equal(added[0], changed[0])
    assert.ok(added.length > 1)
    assert.ok(secondsOf(added) <= rotation.CHANGED_SECONDS_MAX)
  })
})
