import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import {
  ADDRESS_CALL_MS,
  ADDRESS_TICK_MS,
  addressGoneWithinMs,
  addressLeaseOf,
  KERNEL_LATE_MS,
  nextLifetime,
} from '../../../../../src/failover/agent/addresses/address-lifetime.js'
import { unless } from '../../../../support/requirements.js'

/** When the last lifetime ends, if the heartbeat at time 0 is the last one. */
function lastExpiry(leaseMs: number, endsWithinMs: number, firstTick: number): number {
  const lease = addressLeaseOf(0, leaseMs, endsWithinMs)
  let expiresAt = 0
  for (let now = firstTick; now < 2 * endsWithinMs; now += ADDRESS_TICK_MS) {
    const seconds = nextLifetime(lease, expiresAt, now)
    if (seconds === 0) continue
    assert.ok(now < leaseMs && (expiresAt === 0 || now < expiresAt), `a refresh at ${now} ms is too late`)
    expiresAt = now + 1000 * seconds
  }
  return expiresAt
}

describe('the kernel lifetime of a floating IP address', () => {
  const cases = [300, 1288, 2179, 5001, 10_941, 31_000].flatMap(leaseMs => [0, 37, 99].map(tick => ({ leaseMs, tick })))

  it("outlasts the node's lease", () => {
    for (const { leaseMs, tick } of cases) assert.ok(lastExpiry(leaseMs, addressGoneWithinMs(leaseMs), tick) > leaseMs)
  })

  it('ends before another node takes over, even if the other nodes do not know of the address yet', () => {
    for (const { leaseMs, tick } of cases) {
      for (const waitMs of [leaseMs + 200, addressGoneWithinMs(leaseMs)]) {
        const expiresAt = lastExpiry(leaseMs, waitMs, tick)
        assert.ok(expiresAt === 0 || expiresAt + ADDRESS_CALL_MS + KERNEL_LATE_MS <= waitMs)
      }
    }
  })

  it('is not refreshed too late, because a refresh process that stalls after reading the clock is killed', {
    skip: unless('linux'),
  }, async () => {
    const module = new URL('../../../../../src/base/sys/kill-timer.js', import.meta.url)
    const stall = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3000)'
    const hooks = process.execArgv.filter((word, i, all) => [word, all[i - 1]].includes('--import'))
    const child = spawn(process.execPath, [
      ...hooks,
      '-e',
      `import('${module}').then(m => m.runOrBeKilled(10, () => ${stall}))`,
    ])
    assert.deepEqual(await once(child, 'exit'), [null, 'SIGKILL'])
  })
})
