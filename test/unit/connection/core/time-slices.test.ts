import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { TimeSlices } from '../../../../src/connection/core/time-slices.js'

/** Each step takes 1 ms. */
function loop() {
  let now = 0
  const done: string[] = []
  const create = () => new TimeSlices({ now: () => now })
  const first = create()
  const start = (name: string, steps: number, slices = first) =>
    slices.run(() => {
      now++
      done.push(name)
      return --steps > 0
    })
  const taken = () => done.splice(0).join('')
  async function turn(applicationMs = 0) {
    now += applicationMs
    await nextTurn()
    return taken()
  }
  return { create, start, taken, turn }
}

describe('time slices for background work on the event loop', () => {
  it('run short tasks immediately, until they add up to one slice', async () => {
    const { start, taken, turn } = loop()
    assert.deepEqual([start('a', 1), start('b', 1), start('c', 1), taken()], [false, false, true, 'ab'])
    assert.deepEqual([await turn(), start('d', 1), start('e', 1)], ['c', false, false])
  })

  it('run one slice per event loop iteration, shared round-robin among the waiting tasks', async () => {
    const { start, taken, turn } = loop()
    assert.deepEqual([start('a', 7), start('b', 1), start('c', 3), taken()], [true, true, true, 'aa'])
    for (const expected of ['ab', 'ca', 'ca', 'ca', 'a', '']) assert.equal(await turn(), expected)
  })

  it('grow when a busy application makes the loop iterations long, up to a limit', async () => {
    const { start, taken, turn } = loop()
    start('a', 21)
    taken()
    assert.deepEqual([(await turn(40)).length, (await turn(1000)).length, (await turn()).length], [5, 12, 2])
  })

  it('grow until background work gets as much time as the application, while a backlog lasts', async () => {
    const { start, turn } = loop()
    start('a', 2 + 32 * 2 + 10)
    for (let i = 0; i < 32; i++) await turn(10)
    assert.equal((await turn(10)).length, 10)
  })

  it('do not mistake a single pause for a busy application', async () => {
    const { start, turn } = loop()
    start('a', 2 + 32 * 2 + 4)
    for (let i = 0; i < 32; i++) await turn()
    assert.deepEqual([await turn(16), await turn()], ['aa', 'aa'])
  })

  it('do not grow because other schedulers share the event loop', async () => {
    const { create, start, taken, turn } = loop()
    for (const name of 'abc') start(name, 2 + 40 * 2, create())
    taken()
    for (let i = 0; i < 40; i++) assert.equal(await turn(), 'aabbcc')
  })

  it('end even if the clock does not advance', () => {
    let steps = 0
    assert.equal(
      new TimeSlices({ now: () => 0 }).run(() => ++steps < 1000),
      true,
    )
  })
})
