// Run records of this release, and those that 0.2.0 and 0.3.0 have left behind.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeCleanup, encodeCleanup } from '../../../../../src/failover/agent/guard/record-codec.js'
import { STATES } from '../../../../support/availability/component-states.js'

const SETTINGS = { component: 'c', unit: 'u', isStopCommand: true }

describe('the on-disk record of a running component', () => {
  it('keeps its meaning if version 0.3.0 wrote it', () => {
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
    }
  })

  it('has its type of monitor inferred if version 0.2.0 wrote it, and preserved if a newer version did', () => {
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

  it('keeps the whole state of the component', () => {
    const cleanup = {
      ...SETTINGS,
      state: { is: 'failed', run: { workload: 'escaped', last: 'stop', origin: 'service' } },
    } as const
    const stored = encodeCleanup(cleanup)
    assert.deepEqual(decodeCleanup(stored), cleanup)
  })

  it('is read back as "starting" if it was written just before the start command was spawned', () => {
    assert.deepEqual(decodeCleanup(encodeCleanup({ ...SETTINGS, state: STATES.prepared })).state, STATES.starting)
  })
})
