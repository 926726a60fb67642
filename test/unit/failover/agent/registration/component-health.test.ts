// Health checks of components.

import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { HealthWatch } from '../../../../../src/failover/agent/registration/component-health.js'
import { eventually } from '../../../../support/processes/eventually.js'

describe('the health check of a component', { timeout: 240_000 }, () => {
  const failures: string[] = []
  let watch: HealthWatch | undefined
  const start = (periodMs: number, ask?: () => Promise<void>) => {
    watch = new HealthWatch(SYSTEM_HOST, periodMs, ask, reason => failures.push(reason))
    return watch
  }
  afterEach(() => {
    watch?.stop()
    failures.length = 0
  })

  it('runs periodically', async () => {
    let asked = 0
    start(5, async () => {
      asked++
    })
    await eventually(() => asked >= 3)
    assert.deepEqual(failures, [])
  })

  it('reports each failure', async () => {
    start(5, () => Promise.reject(new Error('the disk is full')))
    await eventually(() => failures.length >= 2)
    assert.equal(failures[0], 'the disk is full')
  })

  it('reports a missed or negative health confirmation', async () => {
    const { confirm } = start(40)
    confirm?.(false)
    assert.deepEqual(failures, ['says that it is not healthy'])
    await eventually(() => failures.length >= 2)
    assert.equal(failures[1], 'has not confirmed its health within 40 ms')
  })

  it('accepts a confirmation that arrives while the agent is stalled', async () => {
    // Both timers are due when the loop runs again, and the confirmation arrives after them.
    const arrival = new Promise(resolve => setTimeout(() => setImmediate(resolve), 1))
    const { confirm } = start(20)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 40)
    await arrival
    confirm?.(true)
    await new Promise(setImmediate)
    assert.deepEqual(failures, [])
  })

  it('no longer runs after it is stopped', async () => {
    let settle = (_: Error) => {}
    const watch = start(5, () => new Promise((_, reject) => (settle = reject)))
    const idle = settle
    await eventually(() => settle !== idle)
    watch.stop()
    settle(new Error('too late'))
    await pause(1)
    assert.deepEqual(failures, [])
  })
})
