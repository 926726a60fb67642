import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SYSTEM_TIMERS } from '../../../src/connection/core/timers.js'
import type { ReplicaState, ReplicationAlgorithm } from '../../../src/replication/machine/types.js'
import { ReplicaTicks } from '../../../src/replication/ticks.js'
import { ReplicaTimeouts } from '../../../src/replication/timeouts.js'

interface Shown {
  state: ReplicaState
  awaitsReplies: boolean
  blockingReason: ReplicationAlgorithm<unknown>['blockingReason']
}

describe('the log output of a blocked replica', () => {
  it('reports once after five seconds why commits are blocked, and again when they resume', t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const core: Shown = { state: 'active', awaitsReplies: false, blockingReason: undefined }
    const lines: string[] = []
    const timeouts = new ReplicaTimeouts(core as unknown as ReplicationAlgorithm<unknown>, {
      timers: SYSTEM_TIMERS,
      ticks: new ReplicaTicks(SYSTEM_TIMERS),
      quorumTimeoutMs: 10_000,
      replicas: () => undefined,
      report: (level, words) => lines.push(`${level}: ${words}`),
    })
    const become = (state: ReplicaState, text?: string): void => {
      core.state = state
      core.blockingReason = text === undefined ? undefined : { kind: 'voters', nodes: [2], text }
      timeouts.review()
    }
    become('readonly', 'node 2 is away')
    t.mock.timers.tick(4000)
    // That outage was too short to be logged.
    become('active')
    t.mock.timers.tick(4000)
    assert.deepEqual(lines, [])

    become('readonly', 'node 2 is away')
    t.mock.timers.tick(5000)
    become('readonly', 'nodes 2 3 are away')
    t.mock.timers.tick(20_000)
    assert.deepEqual(lines, ['warning: wait: node 2 is away'])
    become('active')
    become('active')
    assert.deepEqual(lines, ['warning: wait: node 2 is away', 'notice: continue'])
  })
})

describe('a replica without a quorum', () => {
  it('lets commands wait for the configured timeout, even for months', t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    let refusals = 0
    const core = { state: 'readonly', awaitsReplies: false, quorumTimedOut: () => refusals++ }
    for (const quorumTimeoutMs of [10_000, 3e9, Number.POSITIVE_INFINITY]) {
      const timeouts = new ReplicaTimeouts(core as unknown as ReplicationAlgorithm<unknown>, {
        timers: SYSTEM_TIMERS,
        ticks: new ReplicaTicks(SYSTEM_TIMERS),
        quorumTimeoutMs,
        replicas: () => undefined,
        report: () => {},
      })
      timeouts.review()
    }
    t.mock.timers.tick(10_000)
    assert.equal(refusals, 1)
  })
})
