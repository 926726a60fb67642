import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { SYSTEM_TIMERS, type Timer } from '../../../src/connection/core/timers.js'
import { REPLICA_TICK_MS, ReplicaTicks } from '../../../src/replication/ticks.js'

function withTimers() {
  const pending = new Set<() => void>()
  const after = (ms: number, act: () => void): Timer => {
    assert.equal(ms, REPLICA_TICK_MS)
    pending.add(act)
    const timer = { cancel: () => pending.delete(act), unref: () => timer }
    return timer
  }
  const expire = async () => {
    for (const act of [...pending]) {
      pending.delete(act)
      act()
    }
    await nextTurn()
  }
  return { ticks: new ReplicaTicks({ ...SYSTEM_TIMERS, after }), pending, expire }
}

describe('the periodic work of replicas', () => {
  it('runs once per interval for each of them, on one timer that stops with the last', async () => {
    const { ticks, pending, expire } = withTimers()
    let calls = ''
    const [a, b] = ['a', 'b'].map(name => () => (calls += name))
    for (const listener of [a, b, a]) ticks.add(listener!)
    assert.equal(pending.size, 1)
    await expire()
    ticks.delete(a!)
    await expire()
    ticks.delete(b!)
    assert.deepEqual([calls, pending.size], ['abb', 0])
    ticks.add(a!)
    await expire()
    assert.equal(calls, 'abba')
  })
})
