// The recorded cuts of one of two rings: the machine of node 1 comes to the verdicts of the C daemon that was there, at
// the same packets and times.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type ReplayedStep, type ReplayOptions, replayRings } from '../../../support/captures/ring-replay.js'

/** '4.678 faulty 1', and with the datagram that caused it: '6.448 #494 faulty 1'. */
function line({ seconds, datagram, event }: ReplayedStep): string {
  const cause = datagram === undefined ? '' : ` #${datagram}`
  const { kind, ring } = event
  if (kind === 'sent') return `${seconds}${cause} ${event.bytes}`
  return `${seconds}${cause} ${kind} ${ring}${kind === 'problem' ? ` (${event.problems})` : ''}`
}

function replayed(name: string, options: ReplayOptions): string[] {
  return replayRings(name, options).map(line)
}

describe('the redundant ring protocol, replaying a captured ring failure and recovery,', () => {
  it('behaves like corosync 1.4 in active mode with a problem threshold of 3', () => {
    assert.deepEqual(replayed('legacy14-rrp-active-cut-2n', { generation: '1.4', mode: 'active', threshold: 3 }), [
      '3.458 problem 1 (1)',
      '4.14 problem 1 (2)',
      '4.678 problem 1 (3)',
      '4.678 faulty 1',
      // The C daemon sent its tests 13 ms later: its timers are late.
      '5.678 060022ff010000000a4e0101',
      '6.678 060022ff010000000a4e0101',
      '7.678 060022ff010000000a4e0101',
      '8.43 #1046 060022ff010000000a4e0102',
      '8.43 #1049 recovered 1',
      '8.43 #1049 070022ff010000000a4e0102',
    ])
  })

  it('behaves like corosync 2.4 in active mode with a problem threshold of 3', () => {
    assert.deepEqual(replayed('legacy24-rrp-active-cut-2n', { generation: '2.4', mode: 'active', threshold: 3 }), [
      '3.516 problem 1 (1)',
      '4.172 problem 1 (2)',
      '4.829 problem 1 (3)',
      '4.829 faulty 1',
      '5.829 060022ff0100000001014e0a',
      '6.829 060022ff0100000001014e0a',
      '7.829 060022ff0100000001014e0a',
      '8.829 060022ff0100000001014e0a',
      '9.829 060022ff0100000001014e0a',
      '9.83 #1002 070022ff0100000001014e0a',
      '9.83 #1005 recovered 1',
    ])
  })

  it('behaves like corosync 1.4 in passive mode', () => {
    const steps = replayed('legacy14-rrp-passive-cut-2n', { generation: '1.4', mode: 'passive' })
    assert.deepEqual(steps.slice(0, 3), [
      '6.448 #494 faulty 1',
      '7.448 060022ff010000000a4e0101',
      '8.448 060022ff010000000a4e0101',
    ])
    assert.ok(steps.includes('9.249 #592 recovered 1'), steps.join('\n'))
  })

  it('behaves like corosync 2.4 in passive mode', () => {
    // Datagram 407 was in flight at the moment of the cut: captured, but never delivered.
    const options: ReplayOptions = { generation: '2.4', mode: 'passive', without: [407] }
    const steps = replayed('legacy24-rrp-passive-cut-2n', options)
    assert.deepEqual(steps.slice(0, 2), ['5.379 #446 faulty 1', '6.379 060022ff0100000001014e0a'])
    assert.ok(steps.includes('8.423 #554 recovered 1'), steps.join('\n'))
  })
})

describe('replaying a capture in which an administrator re-enables all redundant rings', () => {
  it('keeps the previously FAULTY ring 1 in use, as corosync 1.4 does in passive mode', () => {
    const steps = replayed('legacy14-rrp-passive-reenable-2n', {
      generation: '1.4',
      mode: 'passive',
      autorecoveryCheckTimeoutMs: 30_000,
      enabledAtMs: 816,
    })
    assert.deepEqual(steps, ['0.67 #26 faulty 1', '0.816 enabled 0', '0.816 enabled 1'])
  })
})
