import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { expectedSteps, loadTranscript, Replay } from '../../../support/engine/transcript.js'

// Handles behave as in the C engine here: see ConnectionOwner.reusableHandles.
function replay(name: string): void {
  const transcript = loadTranscript(name)
  const expected = expectedSteps(transcript)
  const seen = new Replay(transcript).run()
  seen.forEach((step, index) => {
    assert.deepEqual(step.seen, expected[index]!.seen, `step ${index}: ${step.do}`)
  })
}

describe('CPG clients see the same events as were recorded with the C daemon', () => {
  it('when clients join, join twice, leave and crash', () => replay('basic'))

  it('when one node is partitioned and merges back', () => replay('partition-merge'))

  it('when group membership changes on both sides of a partition', () => replay('partition-join-leave'))

  it('when a daemon is frozen past the token timeout', () => replay('node-pause'))

  it('when a daemon crashes and restarts, and when a daemon shuts down cleanly', () => replay('daemon-crash'))

  it('when several groups span a partition', () => replay('multi-group-partition'))
})
