// The texts below are copied from the releases 0.1.0 to 0.5.0. If a test fails, restore the sentence in src/.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as released from '../../../../src/base/wire/released-sentences.js'
import { callFailureOf, errorOfCallFailure } from '../../../../src/connection/call-protocol/messages.js'
import {
  conditionOf,
  NoQuorumError,
  quorumFailureOf,
  unknownWithoutQuorum,
  WriteSkippedError,
  withCondition,
} from '../../../../src/connection/core/errors.js'
import { decodeFrame, encodeFrame } from '../../../../src/coordination/server-connection/server-frames.js'

const ERRORS = {
  grants_paused: 'no lock is granted until holders from before a restart have timed out',
  halted: 'the replica has stopped: ',
  mark_lost: 'the mark of this write was replaced or dropped',
  no_majority: 'not in a majority',
  no_quorum: 'no quorum: ',
  no_room_for_list: 'this connection has too many unread lists and events; read or close them first',
  role_lost: 'another process has taken over the active role of this one',
  unknown_call: 'there is no call ',
  unknown_service: 'there is no service ',
}

describe('error messages that earlier releases parse', () => {
  it('keep the exact text that released clients compare', () => {
    assert.deepEqual(released.ERROR_SENTENCES, ERRORS)
    assert.equal(new NoQuorumError(0, 0, 'x').message, 'no quorum: x; the command was not applied')
    assert.equal(unknownWithoutQuorum('x').message, 'no quorum: x; the command may have been applied')
  })

  for (const [condition, sentence] of Object.entries(ERRORS)) {
    it(`are mapped to the error code ${condition} if they begin with "${sentence.trim()}"`, () => {
      const message = `${sentence}...`
      assert.equal(conditionOf(errorOfCallFailure({ name: 'ClusterError', number: 6, message })), condition)
      const frame = decodeFrame(encodeFrame({ kind: 'failed', number: 1, error: new Error(message) }).subarray(4))
      assert.equal(conditionOf(frame?.kind === 'failed' && frame.error), condition)
    })
  }

  it('still tell a client why quorum is missing when they come from an older server', () => {
    const message = 'no quorum: x; the command may have been applied'
    assert.equal(quorumFailureOf(errorOfCallFailure({ name: 'ResultUnknownError', number: 16, message })), 'x')
  })

  it('need not be parsed if the server sends an explicit error code', () => {
    const error = new WriteSkippedError('wait')
    assert.equal(conditionOf(errorOfCallFailure(callFailureOf(error))), undefined)
    assert.equal(conditionOf(errorOfCallFailure(callFailureOf(withCondition(error, 'grants_paused')))), 'grants_paused')
  })

  it('keep the phrases that older tools look for to explain why a service is blocked', () => {
    const phrases = ['--force-recovery', 'may be frozen', 'has not been read', 'in another folder']
    assert.deepEqual(Object.values(released.BLOCKING_PHRASES), phrases)
    assert.equal(released.blockingCodeOf('node 2 has a state directory that has not been read: start it'), 'unread')
    assert.equal(released.blockingCodeOf('1 of 2 nodes are present'), undefined)
  })
})

describe('availability manager messages that earlier releases parse', () => {
  it('are mapped to reason codes when they come from an older snapshot (feature level 6)', () => {
    assert.equal(released.evidenceCodeOf('the node was fenced or confirmed down'), 'node_down')
    assert.equal(released.evidenceCodeOf('its agent has reported a possible copy'), 'reported_copy')
    assert.equal(released.evidenceCodeOf('its monitor succeeds'), undefined)
  })
})

describe('flight recorder messages that earlier releases wrote', () => {
  it('are recognised as the markers of a dump and of a clean exit', () => {
    assert.equal(released.flightCodeOf('Writing flight data to /var/lib/corosync/fdata-1'), 'dump')
    assert.equal(released.flightCodeOf('Corosync Cluster Engine exiting normally'), 'clean_exit')
  })
})

describe('the refusal that a joining node gets from an earlier release', () => {
  it('is recognised if it concerns the state of another cluster', () => {
    assert.equal(released.refusalCodeOf('its state directory belongs to another cluster'), 'other_cluster')
  })
})
