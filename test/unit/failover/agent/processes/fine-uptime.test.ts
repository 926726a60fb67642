// The clock of leases on a virtual host whose uptime has whole seconds.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FineUptime } from '../../../../../src/failover/agent/processes/fine-uptime.js'
import { manualClock } from '../../../../support/availability/manual-clock.js'

function virtualHost(platform: NodeJS.Platform = 'linux') {
  const clock = manualClock()
  const trueMs = (): number => clock.uptimeMs() + host.suspendedMs
  const host = {
    ...clock,
    platform,
    suspendedMs: 0,
    wallStepMs: 0,
    tickMs: 1000,
    readings: 0,
    monotonicNs: () => BigInt(clock.uptimeMs()) * 1_000_000n,
    timeOfDayMs: (): number => trueMs() + host.wallStepMs,
    uptimeSeconds(): number {
      host.readings++
      return (trueMs() - (trueMs() % host.tickMs)) / 1000
    },
    assertLag(uptime: FineUptime, maxMs: number): void {
      const lagMs = trueMs() - uptime.nowMs()
      assert.ok(lagMs >= 0 && lagMs <= maxMs, `it lags by ${lagMs} ms`)
    },
  }
  return host
}

describe('the lease clock on a host that reports its uptime in whole seconds', () => {
  it('is exact from the first reading in every process, whatever the wall clock does', async () => {
    const host = virtualHost()
    const processes: FineUptime[] = []
    for (const stepMs of [0, 3_600_000, -700, 300]) {
      await host.advance(333)
      host.wallStepMs += stepMs
      processes.push(new FineUptime(host))
      for (const each of processes) host.assertLag(each, 0)
    }
  })

  it('accounts for a host suspend immediately, and is exact again once the uptime advances', async () => {
    for (const ms of [300, 1700, 600_456]) {
      const host = virtualHost()
      const old = new FineUptime(host)
      old.nowMs()
      await host.advance(5432)
      host.suspendedMs = ms
      const processes = [old, new FineUptime(host)]
      for (const each of processes) host.assertLag(each, 999)
      await host.advance(1000)
      for (const each of processes) host.assertLag(each, 5)
    }
  })

  it('stops polling the uptime once it has seen the value advance', async () => {
    const host = virtualHost()
    new FineUptime(host).nowMs()
    await host.advance(3000)
    host.readings = 0
    await host.advance(3000)
    assert.equal(host.readings, 0)
  })

  it('does not go backwards if the uptime previously had fractions of a second', async () => {
    const host = Object.assign(virtualHost(), { tickMs: 10, suspendedMs: 5500 })
    const uptime = new FineUptime(host)
    host.assertLag(uptime, 0)
    host.tickMs = 1000
    await host.advance(250)
    host.assertLag(uptime, 0)
  })

  it('does not read the uptime on macOS and illumos', async () => {
    for (const host of [virtualHost('darwin'), virtualHost('sunos')]) {
      await host.advance(1234)
      host.assertLag(new FineUptime(host), 0)
      assert.equal(host.readings, 0)
    }
  })
})
