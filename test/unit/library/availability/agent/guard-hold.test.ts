// A real guard at the end of its lease, with components that it holds in maintenance mode, and others.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { hostClock } from '../../../../../src/library/availability/agent/host-clock.js'
import { ProcessGroup } from '../../../../../src/library/availability/agent/process-group.js'
import {
  confirmLease,
  dropCleanup,
  guardUntil,
  holdCleanup,
  keepCleanup,
} from '../../../../../src/library/availability/agent/process-guard.js'
import { eventually } from '../../../../support/processes/eventually.js'

describe('a guard whose lease expires', { timeout: 240_000 }, () => {
  it('stops the components for which it has not confirmed maintenance mode', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-hold-'))
    const keys = ['held', 'late', 'unrecorded']
    const groups = keys.map(key => {
      const file = key === 'unrecorded' ? undefined : join(folder, key)
      keepCleanup(key, { component: key, unit: key, isStopCommand: false, state: 'running', file })
      return new ProcessGroup({ path: '/bin/sleep', arguments: ['1000'], environment: {} }, false, key)
    })
    t.after(async () => {
      for (const key of keys) dropCleanup(key)
      for (const until of [hostClock() + 60_000, undefined]) guardUntil('lease', until)
      await Promise.all(groups.map(group => group.end('SIGKILL', 60_000)))
      rmSync(folder, { recursive: true })
    })
    await holdCleanup('held', {})
    await assert.rejects(holdCleanup('unrecorded', {}), /run record/)
    guardUntil('lease', 0)
    await assert.rejects(holdCleanup('late', {}), /has begun to stop it/)
    await assert.rejects(confirmLease(), /has expired/)
    await eventually(() => !existsSync(join(folder, 'late')) && !groups[2]!.isAlive)
    assert.deepEqual(
      groups.map(({ isAlive }) => isAlive),
      [true, false, false],
    )
  })
})
