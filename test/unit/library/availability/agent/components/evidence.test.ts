// The table of evidence in docs/reference/availability.md: which outcomes of a monitor mean "stopped".

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  factsOf,
  judge,
  judgeWithoutMonitor,
  type StopFacts,
} from '../../../../../../src/library/availability/agent/components/evidence.js'

const COMMAND = { path: '/monitor', arguments: [], environment: {}, timeoutMs: 1 }
const PLAIN = { ...COMMAND, kind: 'plain' } as const
const CODES = { ...PLAIN, stoppedCodes: [7, 125] }
const AGENT = { ...COMMAND, kind: 'agent', stoppedCodes: [7] } as const
const UNPROBED = { ...COMMAND, kind: 'unprobed' } as const
const FAILED_STOP: StopFacts = { monitor: PLAIN, wasStarted: true, stop: 'failed', isTracked: false }

const ORDINARY = [1, 7, 123]
const MISSING = [126, 127, 'spawn /monitor ENOENT']
/** Undefined stands for a timeout. */
const FAILURES = [...ORDINARY, 124, 125, ...MISSING, 137, 255, 'SIGKILL', 'spawn EAGAIN', undefined]

const ROWS: readonly (readonly [string, Partial<StopFacts>, typeof FAILURES])[] = [
  ['a failed stop', {}, []],
  ['a start without a stop', { stop: 'none' }, []],
  ['a successful stop (row 1)', { stop: 'succeeded' }, ORDINARY],
  ['a successful stop with stopped codes (row 2)', { monitor: CODES, stop: 'succeeded' }, [7, 125]],
  ['a failed stop with stopped codes (row 2)', { monitor: CODES }, [7, 125]],
  ['tracked processes with stopped codes (row 2)', { monitor: CODES, isTracked: true }, [7, 125]],
  ['a signalled program with stopped codes (row 2)', { monitor: CODES, stop: 'signalled', isTracked: true }, [7, 125]],
  ['a standby (row 3)', { wasStarted: false, stop: 'none' }, [...ORDINARY, ...MISSING]],
  ['tracked processes (row 4)', { isTracked: true }, ORDINARY],
  ['tracked processes with probe = no (row 4)', { monitor: UNPROBED, isTracked: true }, ORDINARY],
  ['a signalled program (row 4)', { stop: 'signalled', isTracked: true }, ORDINARY],
  ['a failed stop with probe = no', { monitor: UNPROBED }, []],
  ['the successful stop of a resource agent', { monitor: AGENT, stop: 'succeeded' }, FAILURES],
  ['the failed stop of a resource agent', { monitor: AGENT, isTracked: true }, [7]],
  ['the probe of a resource agent', { monitor: AGENT, wasStarted: false, stop: 'none' }, [7]],
  ['a resource agent that was never started', { monitor: AGENT, wasStarted: false }, [...ORDINARY, ...MISSING]],
  ['an older record of a plain monitor', { monitor: COMMAND, stop: 'succeeded' }, ORDINARY],
  ['an older record of a resource agent', { monitor: { ...COMMAND, stoppedCodes: [7] }, stop: 'succeeded' }, FAILURES],
]

describe('the evidence of a stop', () => {
  for (const [name, change, stopped] of ROWS) {
    it(`follows the table for ${name}`, () => {
      const facts = { ...FAILED_STOP, ...change }
      assert.equal(judgeWithoutMonitor(facts), undefined)
      assert.equal(judge(facts, 0).state, 'running')
      for (const outcome of FAILURES)
        assert.equal(judge(facts, outcome).state, stopped.includes(outcome) ? 'stopped' : 'unknown', `${outcome}`)
    })
  }

  it('is the stop itself without a monitor, or with probe = no (row 5)', () => {
    for (const monitor of [undefined, UNPROBED]) {
      for (const change of [{ stop: 'succeeded' }, { stop: 'signalled' }, { wasStarted: false }] as const)
        assert.equal(judgeWithoutMonitor({ ...FAILED_STOP, monitor, ...change })?.state, 'stopped')
    }
    assert.equal(judgeWithoutMonitor({ ...FAILED_STOP, monitor: undefined, isTracked: true })?.state, 'unknown')
  })

  it('includes an earlier successful stop only without stopped codes', () => {
    const record = { component: 'c', unit: 'u', isStopCommand: true, state: 'unknown', hasStopSucceeded: true } as const
    const states = [PLAIN, CODES, AGENT].map(monitor => judge(factsOf({ ...record, monitor }, 'failed'), 1).state)
    assert.deepEqual(states, ['stopped', 'unknown', 'unknown'])
  })

  it('is never a degraded result', () => {
    const monitor = { ...AGENT, degradedCodes: [190] }
    assert.equal(judge({ ...FAILED_STOP, monitor, stop: 'succeeded' }, 190).state, 'running')
  })

  it('names the result of the monitor', () => {
    assert.match(judge({ ...FAILED_STOP, stop: 'succeeded' }, 3).evidence, /stop has succeeded.*exits with 3/)
    assert.match(judge(FAILED_STOP, undefined).evidence, /timed out/)
  })
})
