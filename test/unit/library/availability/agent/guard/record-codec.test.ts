// Run records pass between this release and 0.3.0 in an upgrade or a rollback.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeCleanup, encodeCleanup } from '../../../../../../src/library/availability/agent/guard/record-codec.js'
import { STATES } from '../../../../../support/availability/component-states.js'

const SETTINGS = { component: 'c', unit: 'u', isStopCommand: true }

describe('a run record', () => {
  it('of 0.3.0 keeps its meaning, and its flags when it is written again', () => {
    for (const [flags, expected] of [
      [{ state: 'starting', hasNotRun: true }, 'failed untracked start first start'],
      [{ state: 'running', isTracked: true }, 'failed tracked unverified service'],
      [{ state: 'unknown', hasStopSucceeded: true }, 'failed untracked stop service'],
      [{ state: 'unknown', isPossibleCopy: true }, 'failed absent unverified plain copy'],
      [{ state: 'running', isTracked: true, held: { pid: 7 }, hadProcesses: true }, 'held tracked unverified service'],
    ] as const) {
      const cleanup = decodeCleanup({ cleanup: { ...SETTINGS, ...flags } })
      const { state } = cleanup
      assert.ok('run' in state)
      assert.equal([state.is, state.run.workload, state.run.last, state.run.origin].join(' '), expected)
      const written = Object.entries(encodeCleanup(cleanup).cleanup).filter(([, value]) => value !== false)
      assert.deepEqual(Object.fromEntries(written), { ...SETTINGS, ...flags })
    }
  })

  it('of 0.2.0 gets the kind of its monitor, and a later one keeps it', () => {
    const command = { path: '/monitor', arguments: [], environment: {}, timeoutMs: 1 }
    for (const [fields, kind] of [
      [{}, 'plain'],
      [{ stoppedCodes: [7] }, 'agent'],
      [{ stoppedCodes: [3], kind: 'plain' }, 'plain'],
    ] as const) {
      const monitor = { ...command, ...fields }
      const decoded = decodeCleanup({ cleanup: { ...SETTINGS, monitor, state: 'running' } })
      assert.deepEqual(decoded.monitor, { ...monitor, kind })
    }
  })

  it('of an escaped workload gives 0.3.0 no evidence of a stop', () => {
    const cleanup = {
      ...SETTINGS,
      state: { is: 'failed', run: { workload: 'escaped', last: 'stop', origin: 'service' } },
    } as const
    const stored = encodeCleanup(cleanup)
    assert.deepEqual(decodeCleanup(stored), cleanup)
    assert.deepEqual(decodeCleanup({ cleanup: stored.cleanup }).state, { ...STATES.running, is: 'failed' })
  })

  it('counts a start command as spawned', () => {
    assert.deepEqual(decodeCleanup(encodeCleanup({ ...SETTINGS, state: STATES.prepared })).state, STATES.starting)
  })
})
