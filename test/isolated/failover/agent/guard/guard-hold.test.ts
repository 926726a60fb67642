// A real guard that is killed or loses its lease, with components that it holds in maintenance mode, and others.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { ProcessGroup } from '../../../../../src/failover/agent/guard/process-group.js'
import { guardOf } from '../../../../../src/failover/agent/guard/process-guard.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { hostClock } from '../../../../../src/failover/agent/processes/host-clock.js'
import { STATES } from '../../../../support/availability/component-states.js'
import { eventually } from '../../../../support/processes/eventually.js'

describe("an availability agent's guard process whose lease expires", { timeout: 240_000 }, () => {
  it('stops all components except those that it has confirmed to be in maintenance mode', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-hold-'))
    const keys = ['held', 'late', 'unrecorded']
    const groups = keys.map(key => {
      const file = key === 'unrecorded' ? undefined : join(folder, key)
      guardOf(SYSTEM_HOST).keepCleanup(key, {
        component: key,
        unit: key,
        isStopCommand: false,
        state: STATES.running,
        file,
      })
      return new ProcessGroup(SYSTEM_HOST, { path: '/bin/sleep', arguments: ['1000'], environment: {} }, false, key)
    })
    t.after(async () => {
      for (const key of keys) guardOf(SYSTEM_HOST).dropCleanup(key)
      for (const until of [hostClock() + 60_000, undefined]) guardOf(SYSTEM_HOST).guardUntil('lease', until)
      await Promise.all(groups.map(group => group.end('SIGKILL', 60_000)))
      rmSync(folder, { recursive: true })
    })
    await guardOf(SYSTEM_HOST).holdCleanup('held', {})
    await assert.rejects(guardOf(SYSTEM_HOST).holdCleanup('unrecorded', {}), /run record/)
    guardOf(SYSTEM_HOST).guardUntil('lease', 0)
    await assert.rejects(guardOf(SYSTEM_HOST).holdCleanup('late', {}), /has begun to stop it/)
    await assert.rejects(guardOf(SYSTEM_HOST).confirmLease(), /has expired/)
    await eventually(() => !existsSync(join(folder, 'late')) && !groups[2]!.isAlive)
    assert.deepEqual(
      groups.map(({ isAlive }) => isAlive),
      [true, false, false],
    )
  })
})

describe('killing the guard process of an availability agent', { timeout: 240_000 }, () => {
  it('does not prevent a component in maintenance mode from writing its output', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-hold-'))
    const key = 'writer'
    guardOf(SYSTEM_HOST).keepCleanup(key, {
      component: key,
      unit: key,
      isStopCommand: false,
      state: STATES.running,
      file: join(folder, key),
    })
    const script = `cd ${folder}; until [ -e go ]; do sleep 0.01; done; echo && echo >&2 && touch written`
    const command = { path: '/bin/sh', arguments: ['-c', script], environment: {} }
    const family = (await guardOf(SYSTEM_HOST).startGuarded(command, false, key).started)!
    t.after(() => family.kill().then(() => rmSync(folder, { recursive: true })))
    await guardOf(SYSTEM_HOST).holdCleanup(key, {})
    guardOf(SYSTEM_HOST).forgetProcesses(key)
    process.kill(guardOf(SYSTEM_HOST).pid()!, 'SIGKILL')
    await eventually(() => guardOf(SYSTEM_HOST).pid() === undefined)
    writeFileSync(join(folder, 'go'), '')
    await eventually(() => !family.isAlive)
    assert.ok(existsSync(join(folder, 'written')))
  })
})
