// The table of evidence in docs/reference/availability.md: which outcomes of a monitor mean "stopped".

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Policy, Run, StopResult } from '../../../../../../src/library/availability/agent/state/component-state.js'
import * as evidence from '../../../../../../src/library/availability/agent/state/evidence.js'

type StopFacts = Pick<Run, 'workload' | 'last'> & Pick<Policy, 'monitor'> & { stop: StopResult }

const policyOf = ({ monitor }: StopFacts): Policy => ({ monitor, command: 'stop' })
const judge = (facts: StopFacts, outcome?: number | string) =>
  evidence.judge(facts, facts.stop, outcome, policyOf(facts))
const judgeWithoutMonitor = (facts: StopFacts) => evidence.judgeWithoutMonitor(facts, facts.stop, policyOf(facts))

const COMMAND = { path: '/monitor', arguments: [], environment: {}, timeoutMs: 1 }
const PLAIN = { ...COMMAND, kind: 'plain' } as const
const CODES = { ...PLAIN, stoppedCodes: [7, 125] }
const AGENT = { ...COMMAND, kind: 'agent', stoppedCodes: [7] } as const
const UNPROBED = { ...COMMAND, kind: 'unprobed' } as const
const FAILED_STOP: StopFacts = { monitor: PLAIN, workload: 'untracked', last: 'unverified', stop: 'failed' }

const ORDINARY = [1, 7, 123, 125, 128, 193, 255]
const MISSING = [126, 127, 'spawn /monitor ENOENT']
/** Undefined stands for a timeout. */
const FAILURES = [...ORDINARY, 124, ...MISSING, 129, 137, 192, 'SIGKILL', 'spawn EAGAIN', undefined]

const ROWS: readonly (readonly [string, Partial<StopFacts>, typeof FAILURES])[] = [
  ['a failed stop', {}, []],
  ['a start without a stop', { stop: 'none' }, []],
  ['a successful stop (row 1)', { stop: 'succeeded' }, ORDINARY],
  ['a successful stop with stopped codes (row 2)', { monitor: CODES, stop: 'succeeded' }, [7, 125]],
  ['a failed stop with stopped codes (row 2)', { monitor: CODES }, [7, 125]],
  ['tracked processes with stopped codes (row 2)', { monitor: CODES, workload: 'tracked' }, [7, 125]],
  [
    'a signalled program with stopped codes (row 2)',
    { monitor: CODES, stop: 'signalled', workload: 'tracked' },
    [7, 125],
  ],
  [
    'an escaped workload that was healthy (row 1)',
    { stop: 'succeeded', workload: 'escaped', last: 'healthy stop' },
    ORDINARY,
  ],
  ['an escaped workload that was unhealthy', { stop: 'succeeded', workload: 'escaped', last: 'stop' }, []],
  [
    'an unhealthy escaped workload with probe = no',
    { monitor: UNPROBED, stop: 'succeeded', workload: 'escaped', last: 'stop' },
    [],
  ],
  ['a standby (row 3)', { workload: 'absent', stop: 'none' }, [...ORDINARY, ...MISSING]],
  ['tracked processes (row 4)', { workload: 'tracked' }, ORDINARY],
  ['tracked processes with probe = no (row 4)', { monitor: UNPROBED, workload: 'tracked' }, ORDINARY],
  ['a signalled program (row 4)', { stop: 'signalled', workload: 'tracked' }, ORDINARY],
  ['a failed stop with probe = no', { monitor: UNPROBED }, []],
  ['the successful stop of a resource agent', { monitor: AGENT, stop: 'succeeded' }, FAILURES],
  [
    'the successful stop of a resource agent with an escaped workload',
    { monitor: AGENT, stop: 'succeeded', workload: 'escaped' },
    [7],
  ],
  ['the failed stop of a resource agent', { monitor: AGENT, workload: 'tracked' }, [7]],
  ['the probe of a resource agent', { monitor: AGENT, workload: 'absent', stop: 'none' }, [7]],
  ['a resource agent that was never started', { monitor: AGENT, workload: 'absent' }, [...ORDINARY, ...MISSING]],
]

describe('the evidence that a component has stopped', () => {
  for (const [name, change, stopped] of ROWS) {
    it(`follows the table in the manual for ${name}`, () => {
      const facts = { ...FAILED_STOP, ...change }
      assert.equal(judgeWithoutMonitor(facts), undefined)
      assert.equal(judge(facts, 0).state, 'running')
      for (const outcome of FAILURES)
        assert.equal(judge(facts, outcome).state, stopped.includes(outcome) ? 'stopped' : 'unknown', `${outcome}`)
    })
  }

  it('is the successful stop itself if there is no monitor, or with probe = no (row 5)', () => {
    for (const monitor of [undefined, UNPROBED]) {
      for (const change of [{ stop: 'succeeded' }, { stop: 'signalled' }, { workload: 'absent' }] as const)
        assert.ok(judgeWithoutMonitor({ ...FAILED_STOP, monitor, ...change }))
    }
    assert.equal(judgeWithoutMonitor({ ...FAILED_STOP, monitor: undefined, workload: 'tracked' }), undefined)
    assert.ok(judgeWithoutMonitor({ ...FAILED_STOP, monitor: UNPROBED, stop: 'signalled', workload: 'escaped' }))
  })

  it('is never a "degraded" result of the monitor', () => {
    const monitor = { ...AGENT, degradedCodes: [190] }
    assert.equal(judge({ ...FAILED_STOP, monitor, stop: 'succeeded' }, 190).state, 'running')
  })

  it('is described with the result of the monitor', () => {
    assert.match(judge({ ...FAILED_STOP, stop: 'succeeded' }, 3).evidence, /stop has succeeded.*exits with 3/)
    assert.match(judge(FAILED_STOP, undefined).evidence, /timed out/)
  })
})
