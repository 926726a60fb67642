import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { TimeSlices } from '../../../../src/library/core/time-slices.js'

/** Each step takes 1 ms. */
function loop() {
  let now = 0
  const done: string[] = []
  const slices = new TimeSlices({ now: () => now })
  const start = (name: string, steps: number) =>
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
  return { start, taken, turn }
}

describe('time slices', () => {
  it('run short work at once', () => {
    const { start, taken } = loop()
    assert.deepEqual([start('a', 2), start('b', 1), taken()], [false, false, 'aab'])
  })

  it('give each turn one slice, and let no work starve another', async () => {
    const { start, taken, turn } = loop()
    assert.deepEqual([start('a', 7), start('b', 1), start('c', 3), taken()], [true, true, true, 'aa'])
    for (const expected of ['aa', 'bc', 'aa', 'cc', 'a', '']) assert.equal(await turn(), expected)
  })

  it('grow with the turns of a busy application, up to a limit', async () => {
    const { start, taken, turn } = loop()
    start('a', 34)
    taken()
    assert.deepEqual([(await turn(40)).length, (await turn(1000)).length, (await turn()).length], [10, 20, 2])
  })
})
