// The turns of two quorate sides, for all times at which their fence devices return.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type FenceTurns, nextFenceAttempt } from '../../../../../src/failover/agent/fencing/fence-turns.js'
import { backoffMs } from '../../../../../src/failover/manager/fencing.js'

const DELAY_MS = 5000

function side(rank: number, isListedFirst: boolean, more: Partial<FenceTurns> = {}): FenceTurns {
  return { delayMs: DELAY_MS, timeoutMs: 60_000, rank, isListedFirst, ...more }
}

/** When a fence agent sends its command. It needs `loginMs` with its device, and waits for it for at most `waitMs`. */
function sentAt(turns: FenceTurns, returnMs: number, loginMs: number, waitMs = turns.timeoutMs): number {
  let attempt = nextFenceAttempt(turns, 0, 'first')
  for (let failures = 0; failures < 1000; failures++) {
    const { startMs, endMs } = attempt
    const givesUp = startMs + waitMs < returnMs
    const doneMs = givesUp ? startMs + waitMs : Math.max(startMs, returnMs) + loginMs
    const killMs = Math.min(endMs, startMs + turns.timeoutMs)
    if (!givesUp && doneMs < killMs) return doneMs
    attempt = nextFenceAttempt(turns, Math.min(doneMs, killMs) + backoffMs(failures), doneMs < endMs ? 'retry' : 'slow')
  }
  assert.fail('no attempt succeeds')
}

describe('the alternating time slots in which two quorate partitions may fence each other', () => {
  it('leave fence_delay for each fence command to take effect, except in the very first slot', () => {
    // The ranks of the sides that are listed first and second.
    const pairs = [
      [0, 1],
      [1, 0],
      [2, 0],
      [2, 1],
      [0, 3],
      [1, 3],
      [2, 3],
    ] as const
    const devices = [0, 900, 4000, 12_000, 59_000].flatMap(login =>
      [0, 20_000, 60_000].map(wait => [login, wait] as const),
    )
    for (const [a, b] of pairs) {
      for (let returnMs = 0; returnMs < 450_000; returnMs += 900) {
        const timesOf = (turns: FenceTurns) => devices.map(device => sentAt(turns, returnMs, ...device))
        const [first, second] = [timesOf(side(a, true)), timesOf(side(b, false))]
        const isSafe = (x: number, y: number) => Math.abs(x - y) > DELAY_MS || x < DELAY_MS !== y < DELAY_MS
        assert.ok(
          first.every(x => second.every(y => isSafe(x, y))),
          `ranks ${a} and ${b}, return at ${returnMs}`,
        )
      }
    }
  })

  it('delay a takeover only if the fence device is slower than fence_delay', () => {
    for (const ms of [5000, 24_999]) assert.equal(sentAt(side(1, false), 0, ms), 5 * DELAY_MS + ms)
    for (const ms of [0, 4999]) assert.equal(sentAt(side(1, false), 0, ms), DELAY_MS + ms)
  })

  it('eventually allow enough time for any fence device that finishes within fence_timeout', () => {
    for (const delayMs of [1, 100, 700, 5000, 90_000])
      for (const timeoutMs of [1000, 10_000, 60_000])
        for (const rank of [0, 1, 2, 3])
          assert.ok(sentAt(side(rank, rank % 2 === 0, { delayMs, timeoutMs }), 0, timeoutMs - 1) < 1_600_000)
  })

  it('match the schedule in the manual', () => {
    const turnsOf = (turns: FenceTurns): string => {
      const all = [nextFenceAttempt(turns, 0, 'slow')]
      while (all.length < 5) all.push(nextFenceAttempt(turns, all.at(-1)!.endMs, 'slow'))
      return all.map(({ startMs, endMs }) => `${startMs / 1000}-${endMs / 1000}`).join(' ')
    }
    assert.equal(turnsOf(side(0, true)), '0-5 15-20 55-70 95-125 165-225')
    assert.equal(turnsOf(side(1, false)), '5-10 25-50 75-90 130-160 230-290')
  })
})
