import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import type { SchedulingConfiguration } from '../../../../src/engine/config/types.js'
import { applyScheduling, moveToRootCgroup } from '../../../../src/runtime/executive/scheduling.js'

const { EPERM, EACCES } = constants.errno
const wish: SchedulingConfiguration = { roundRobin: true, moveToRootCgroup: 'auto', priority: 0 }

interface Setting {
  /** Results of successive attempts. */
  readonly roundRobin: number[]
  readonly moved?: boolean
  readonly nice?: number
}

function failure(errno: number | undefined) {
  return errno === undefined || errno === 0 ? undefined : { errno, code: errno === EPERM ? 'EPERM' : 'EACCES' }
}

function apply(what: SchedulingConfiguration, setting: Setting) {
  const calls: string[] = []
  const lines: string[] = []
  const realtime = applyScheduling(
    what,
    {
      setRoundRobin: () => {
        calls.push('rr')
        return failure(setting.roundRobin.shift())
      },
      moveToRootCgroup: () => {
        calls.push('move')
        return setting.moved ?? true
      },
      setNice: nice => {
        calls.push(`nice ${nice}`)
        return failure(setting.nice)
      },
    },
    (level, subsystem, message) => lines.push(`${level} ${subsystem} ${message}`),
  )
  return { calls, lines, realtime }
}

describe("the daemon's request for realtime scheduling", () => {
  it('makes the daemon ignore the priority setting if it succeeds', () => {
    const { calls, lines, realtime } = apply({ ...wish, priority: 'max' }, { roundRobin: [0] })
    assert.deepEqual(calls, ['rr'])
    assert.deepEqual(lines, [])
    assert.equal(realtime, true)
  })
  it('is retried in the root cgroup if move_to_root_cgroup is auto', () => {
    const { calls, lines, realtime } = apply(wish, { roundRobin: [EPERM, 0] })
    assert.deepEqual(calls, ['rr', 'move', 'rr'])
    assert.deepEqual(lines, [])
    assert.equal(realtime, true)
  })
  it('follows a move to the root cgroup if move_to_root_cgroup is yes, but never if it is no', () => {
    assert.deepEqual(apply({ ...wish, moveToRootCgroup: 'yes' }, { roundRobin: [0] }).calls, ['move', 'rr'])
    assert.deepEqual(apply({ ...wish, moveToRootCgroup: 'no' }, { roundRobin: [EPERM] }).calls, ['rr', 'nice -20'])
  })
  it('logs each failed step if the user lacks the privilege', () => {
    const { calls, lines, realtime } = apply(wish, { roundRobin: [EPERM, EPERM], moved: false, nice: EACCES })
    assert.deepEqual(calls, ['rr', 'move', 'rr', 'nice -20'])
    assert.deepEqual(lines, [
      "warning MAIN Can't open cgroups tasks file for writing",
      'warning MAIN Could not set SCHED_RR at priority 99: Operation not permitted (1)',
      'warning MAIN Could not set priority -20: Permission denied (13)',
    ])
    assert.equal(realtime, false)
  })
  it('is replaced by the configured process priority, if any, when realtime is switched off', () => {
    assert.deepEqual(apply({ ...wish, roundRobin: false }, { roundRobin: [] }).calls, [])
    assert.deepEqual(apply({ ...wish, roundRobin: false, priority: 'max' }, { roundRobin: [] }).calls, ['nice -20'])
    assert.deepEqual(apply({ ...wish, roundRobin: false, priority: 'min' }, { roundRobin: [] }).calls, ['nice 19'])
    assert.deepEqual(apply({ ...wish, roundRobin: false, priority: 5 }, { roundRobin: [] }).calls, ['nice 5'])
  })
})

describe("the daemon's move to the root cgroup", () => {
  // `tasks` moves one thread, `cgroup.procs` a process with all its threads.
  const cases = [
    ['version 1', ['cpu/cpu.rt_runtime_us', 'cpu/tasks', 'cpu/cgroup.procs'], 'cpu/cgroup.procs'],
    ['version 2', ['cgroup.procs'], 'cgroup.procs'],
  ] as const
  for (const [version, files, written] of cases)
    it(`moves the whole process (cgroup ${version})`, () => {
      const mount = mkdtempSync(join(tmpdir(), 'corosync-cgroup-'))
      mkdirSync(join(mount, 'cpu'))
      for (const file of files) writeFileSync(join(mount, file), '')
      assert.equal(moveToRootCgroup(4711, mount), true)
      const full = files.filter(file => readFileSync(join(mount, file), 'utf8') !== '')
      assert.deepEqual(full, [written])
      assert.equal(readFileSync(join(mount, written), 'utf8'), '4711\n')
      rmSync(mount, { recursive: true })
    })

  it('fails if the root cgroup does not exist', () => {
    assert.equal(moveToRootCgroup(4711, join(tmpdir(), 'no-such-mount')), false)
  })
})
