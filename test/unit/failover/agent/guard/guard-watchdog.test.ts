// The watchdog in the guard, with a fake device. `npm run campaign systemd` uses a real one.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { GuardWatchdog } from '../../../../../src/failover/agent/guard/guard-watchdog.js'
import { openWatchdog } from '../../../../../src/failover/agent/guard/watchdog-feeder.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'

const SETTING = { device: '/fake', timeoutMs: 2500 }

function fakeWatchdog() {
  const calls: string[] = []
  const note = (call: string) => () => void calls.push(call)
  const watchdog = new GuardWatchdog(note('log'), () => {
    calls.push('open')
    return { timeoutMs: 3000, feed: note('feed'), disarm: note('disarm') }
  })
  return { calls, watchdog }
}

describe('the hardware watchdog of the guard process', () => {
  it('is neither fed, opened nor disarmed while a component may be running without a lease', () => {
    const { calls, watchdog } = fakeWatchdog()
    assert.equal(typeof watchdog.use(SETTING, false), 'string')
    watchdog.review(false)
    assert.deepEqual(calls, [])
    for (const isSafe of [true, false, false]) watchdog.review(isSafe)
    assert.equal(typeof watchdog.use(undefined, false), 'string')
    watchdog.review(true)
    assert.equal(watchdog.use(undefined, true), 0)
    assert.deepEqual(calls, ['open', 'feed', 'log', 'log', 'feed', 'disarm'])
  })

  it('is disarmed when the guard exits after its cleanups, even if an earlier guard armed it', () => {
    const { calls, watchdog } = fakeWatchdog()
    watchdog.use(SETTING, false)
    assert.ok(watchdog.isArmed)
    assert.equal(watchdog.use(undefined, true), 0)
    assert.deepEqual([calls, watchdog.isArmed], [['open', 'disarm'], false])
  })

  it('is refused if its path is not a device', () => {
    const device = fileURLToPath(import.meta.url)
    const watchdog = new GuardWatchdog(assert.fail, (...args) => openWatchdog(SYSTEM_HOST, ...args))
    assert.equal(watchdog.use({ ...SETTING, device }, true), `${device} is not a device`)
  })
})
