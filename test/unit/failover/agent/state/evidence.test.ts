// The rows of evidence (spec: failover 3): which outcomes of a monitor mean "stopped".

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Policy, Run, StopResult } from '../../../../../src/failover/agent/state/component-state.js'
import * as evidence from '../../../../../src/failover/agent/state/evidence.js'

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
  ['after a failed stop command', {}, []],
  ['if the component was started and no stop command ran', { stop: 'none' }, []],
  ['after a successful stop command', { stop: 'succeeded' }, ORDINARY],
  ['after a successful stop with monitor_stopped_codes set', { monitor: CODES, stop: 'succeeded' }, [7, 125]],
  ['after a failed stop with monitor_stopped_codes set', { monitor: CODES }, [7, 125]],
  ['if its processes are tracked and monitor_stopped_codes is set', { monitor: CODES, workload: 'tracked' }, [7, 125]],
  [
    'after a stop by signal with monitor_stopped_codes set',
    { monitor: CODES, stop: 'signalled', workload: 'tracked' },
    [7, 125],
  ],
  [
    'after the stop of a healthy component that escaped process tracking',
    { stop: 'succeeded', workload: 'escaped', last: 'healthy stop' },
    ORDINARY,
  ],
  [
    'after the stop of an unhealthy component that escaped process tracking',
    { stop: 'succeeded', workload: 'escaped', last: 'stop' },
    [],
  ],
  [
    'for an unhealthy component with probe = no that escaped process tracking',
    { monitor: UNPROBED, stop: 'succeeded', workload: 'escaped', last: 'stop' },
    [],
  ],
  ['on a standby node that never started it', { workload: 'absent', stop: 'none' }, [...ORDINARY, ...MISSING]],
  ['after a failed stop if its processes are tracked', { workload: 'tracked' }, ORDINARY],
  ['if its processes are tracked and probe = no is set', { monitor: UNPROBED, workload: 'tracked' }, ORDINARY],
  ['after a stop by signal', { stop: 'signalled', workload: 'tracked' }, ORDINARY],
  ['after a failed stop with probe = no set', { monitor: UNPROBED }, []],
  ['after a successful stop by a resource agent', { monitor: AGENT, stop: 'succeeded' }, FAILURES],
  [
    'after a resource agent stops a component that escaped process tracking',
    { monitor: AGENT, stop: 'succeeded', workload: 'escaped' },
    [7],
  ],
  ['after a failed stop by a resource agent', { monitor: AGENT, workload: 'tracked' }, [7]],
  ['when a resource agent probes a standby node', { monitor: AGENT, workload: 'absent', stop: 'none' }, [7]],
  ['for a resource agent that was never started', { monitor: AGENT, workload: 'absent' }, [...ORDINARY, ...MISSING]],
]

describe('the evidence that a component has stopped', () => {
  for (const [name, change, stopped] of ROWS) {
    it(`is derived from the monitor result as documented, ${name}`, () => {
      const facts = { ...FAILED_STOP, ...change }
      assert.equal(judgeWithoutMonitor(facts), undefined)
      assert.equal(judge(facts, 0).state, 'running')
      for (const outcome of FAILURES)
        assert.equal(judge(facts, outcome).state, stopped.includes(outcome) ? 'stopped' : 'unknown', `${outcome}`)
    })
  }

  it('is a successful stop command alone if there is no monitor, or probe = no is set', () => {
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

  it('is described in a text that includes the result of the monitor', () => {
    assert.match(judge({ ...FAILED_STOP, stop: 'succeeded' }, 3).evidence, /stop has succeeded.*exits with 3/)
    assert.match(judge(FAILED_STOP, undefined).evidence, /timed out/)
  })
})
