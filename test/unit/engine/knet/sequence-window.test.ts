import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SequenceWindow } from '../../../../src/engine/knet/sequence-window.js'
import { fc } from '../../../support/properties.js'

/** Returns true the first time that a number is seen. */
function take(window: SequenceWindow, number: number): boolean {
  if (!window.isNew(number)) return false
  window.delivered(number)
  return true
}

/** Sequence numbers wrap around, skipping 0. */
const after = (number: number, steps: number) => ((number - 1 + steps) % 65_535) + 1

describe('the knet duplicate detection window', () => {
  it('accepts each sequence number once, in any order within the last few thousand', () => {
    const start = fc.integer({ min: 1, max: 65_535 })
    fc.assert(
      fc.property(start, fc.array(fc.integer({ min: 0, max: 3000 }), { maxLength: 400 }), (first, steps) => {
        const window = new SequenceWindow()
        const seen = new Set<number>()
        take(window, first)
        seen.add(first)
        for (const step of steps) {
          const number = after(first, step)
          assert.equal(take(window, number), !seen.has(number), `${number}`)
          seen.add(number)
        }
      }),
    )
  })

  it('accepts a sequence number again after a full wraparound', () => {
    const window = new SequenceWindow()
    for (let i = 0; i < 140_000; i++) assert.equal(take(window, after(1, i)), true)
  })

  it('rejects sequence numbers far outside its range until it is explicitly moved to them', () => {
    const window = new SequenceWindow()
    for (let i = 20_000; i < 20_100; i++) take(window, i)
    assert.equal(take(window, 3), false)
    assert.equal(take(window, 40_000), false)
    window.moveTo(40_000)
    assert.equal(take(window, 40_001), true)
    assert.equal(take(window, 39_999), true)
    assert.equal(take(window, 20_050), false)
  })

  it('accepts all sequence numbers again after a reset', () => {
    const window = new SequenceWindow()
    take(window, 1)
    window.clear()
    assert.equal(take(window, 1), true)
  })
})
