import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SequenceMap } from '../../../src/base/sequence-map.js'
import { fc } from '../../support/properties.js'

describe('a map keyed by increasing sequence numbers', () => {
  it('behaves like a built-in Map under random additions and deletions', () => {
    const step = fc.record({ gap: fc.integer({ min: 1, max: 700 }), deletes: fc.array(fc.nat(4), { maxLength: 2 }) })
    fc.assert(
      fc.property(fc.array(step, { size: 'medium' }), steps => {
        const [map, model] = [new SequenceMap<object>(), new Map<number, object>()]
        let key = 0
        for (const { gap, deletes } of steps) {
          key += gap
          map.add(key, { key })
          model.set(key, { key })
          for (const deleted of deletes.map(index => [...model.keys()][index] ?? key - gap)) {
            assert.deepEqual(map.get(deleted), model.get(deleted))
            assert.equal(map.delete(deleted), model.delete(deleted))
          }
          assert.equal(map.size, model.size)
        }
        assert.deepEqual(map.entries(), [...model])
      }),
      { numRuns: 50 },
    )
  })

  it('rejects a key that is not greater than the last key', () => {
    const map = new SequenceMap<object>()
    map.add(5, {})
    for (const key of [4, 5]) assert.throws(() => map.add(key, {}), RangeError)
  })
})
