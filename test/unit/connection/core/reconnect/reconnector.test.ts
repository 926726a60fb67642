// The timing and the bounds of reconnection, on a virtual clock. test/interop/reconnect.test.ts uses real daemons.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { CsError } from '../../../../../src/base/cs-errors.js'
import { Errno } from '../../../../../src/base/sys/errno.js'
import { WAITING_BYTES_MAX, WAITING_CALLS_MAX } from '../../../../../src/connection/core/reconnect/call-gate.js'
import { Reconnector } from '../../../../../src/connection/core/reconnect/reconnector.js'
import { Restarter } from '../../../../../src/connection/core/reconnect/restarter.js'
import {
  ClosedError,
  ClusterError,
  ConnectionError,
  ConnectionLostError,
  connect,
  QueueFullError,
} from '../../../../../src/index.js'
import { VirtualClock } from '../../../../../src/testing/virtual-clock.js'

const LOST = new ConnectionLostError('lost')
const REFUSED = new ConnectionError(Errno.ECONNREFUSED, 'no daemon')

function setUp(timeoutMs = 1000) {
  const clock = new VirtualClock()
  const reconnector = new Reconnector(timeoutMs, {
    now: () => clock.nowMs,
    timeOfDay: () => clock.nowMs,
    after: (ms, act) => clock.after(ms, act),
    pause: ms => new Promise(resolve => clock.after(ms, resolve)),
  })
  const daemon = { isRunning: false, attempts: [] as number[] }
  const seen: string[] = []
  reconnector.handshake = async () => {
    daemon.attempts.push(clock.nowMs)
    if (!daemon.isRunning) throw REFUSED
  }
  reconnector.listener = {
    disconnected: () => seen.push('disconnect'),
    retrying: ({ message }) => seen.push(message),
    reconnected: ({ missed }) => seen.push(`reconnect ${missed.map(({ name }) => name)}`),
  }
  const subscribe = (name: string, resume: () => void) =>
    reconnector.add({
      resume: async () => resume(),
      fail: () => seen.push(`${name} failed`),
      missed: () => ({ kind: 'group', name, unconfirmedSends: 0 }),
    })
  const advance = async (ms: number) => {
    const end = clock.nowMs + ms
    for (await turn(); clock.nextDueMs <= end; await turn()) clock.moveTo(clock.nextDueMs)
    clock.moveTo(end)
  }
  return { clock, reconnector, daemon, seen, subscribe, advance }
}

describe('reconnection after the loss of the daemon', () => {
  it('retries with a bounded backoff, and logs each failure reason once', async () => {
    const { reconnector, daemon, seen, advance } = setUp()
    reconnector.lost(LOST)
    reconnector.lost(LOST)
    await advance(2000)
    daemon.isRunning = true
    await advance(2000)
    assert.deepEqual(daemon.attempts, [50, 150, 350, 750, 1250, 1750, 2250])
    assert.deepEqual(seen, ['disconnect', 'no daemon', 'reconnect '])
  })

  it('gives each waiting call its own timeout, and keeps their order', async () => {
    const { reconnector, daemon, advance } = setUp()
    const passed: number[] = []
    reconnector.lost(LOST)
    const first = assert.rejects(reconnector.wait(), { applied: 'no', message: /within 1000 ms: no daemon/ })
    await advance(900)
    for (const n of [1, 2, 3]) reconnector.wait().then(() => passed.push(n))
    daemon.isRunning = true
    await advance(900)
    await first
    assert.deepEqual(passed, [1, 2, 3])
  })

  for (const [limit, calls, bytes] of [
    ['calls', WAITING_CALLS_MAX, 0],
    ['bytes', 2, WAITING_BYTES_MAX / 2],
  ] as const) {
    it(`limits the number of waiting ${limit}`, async () => {
      const { reconnector } = setUp(Number.POSITIVE_INFINITY)
      reconnector.lost(LOST)
      const waiting = Array.from({ length: calls }, () => reconnector.wait(bytes).catch(error => error.name))
      await assert.rejects(reconnector.wait(), QueueFullError)
      reconnector.close(new ClosedError('the cluster'))
      assert.deepEqual(new Set(await Promise.all(waiting)), new Set(['ClosedError']))
    })
  }

  it('ends only the subscriptions that the new daemon keeps refusing', async () => {
    const { reconnector, daemon, seen, subscribe, advance } = setUp()
    let resumed = 0
    daemon.isRunning = true
    reconnector.lost(LOST)
    subscribe('good', () => resumed++)
    subscribe('absent', () => assert.fail(REFUSED))
    subscribe('unsupported', () => assert.fail(new ClusterError(CsError.NOT_SUPPORTED, 'unsupported')))
    await advance(1000)
    assert.deepEqual(seen, ['disconnect', 'unsupported failed', 'no daemon'])
    await advance(1000)
    assert.deepEqual([seen.slice(3), resumed, daemon.attempts.length], [['absent failed', 'reconnect good'], 1, 1])
  })

  it('repeats the handshake if the connection is lost again while it resubscribes', async () => {
    const { reconnector, daemon, seen, subscribe, advance } = setUp()
    daemon.isRunning = true
    reconnector.lost(LOST)
    subscribe('g', () => reconnector.lost(LOST))
    await advance(1000)
    assert.deepEqual([seen, daemon.attempts.length], [['disconnect', 'reconnect g'], 2])
  })

  it('leaves no timer after the handle has closed', async () => {
    const { clock, reconnector, advance } = setUp()
    const failures: string[] = []
    const restarter = new Restarter(reconnector, { start: assert.fail, failed: ({ name }) => failures.push(name) })
    reconnector.lost(LOST)
    restarter.interrupted(LOST)
    const calls = [reconnector, restarter].map(each =>
      assert.rejects(each.wait(), { name: 'ClosedError', applied: 'no' }),
    )
    await advance(500)
    reconnector.close(new ClosedError('the cluster'))
    await Promise.all(calls)
    assert.deepEqual(
      [clock.nextDueMs, failures, reconnector.lost(LOST)],
      [Number.POSITIVE_INFINITY, ['ClosedError'], false],
    )
  })
})

describe('the option "reconnect"', () => {
  // Options are checked before any connection is made.
  const prefix = `corosync-no-daemon-${process.pid}-`

  it('must be a boolean', async () => {
    for (const reconnect of ['yes', 1, { timeoutMs: 1 }]) {
      await assert.rejects(connect({ prefix, reconnect } as never), { name: 'TypeError', message: /reconnect/ })
    }
  })

  it('is suggested when its name is misspelt', async () => {
    for (const name of ['reconect', 'reConnect', 'autoReconnect']) {
      await assert.rejects(connect({ prefix, strict: true, [name]: true }), /(mean|option is) 'reconnect'/)
    }
  })
})
