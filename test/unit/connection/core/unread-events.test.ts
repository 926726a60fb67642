import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { UnreadEvents } from '../../../../src/connection/core/unread-events.js'
import { fc } from '../../../support/properties.js'

describe('the buffer of unread events', () => {
  it('keeps the events in order, and excludes the largest event from its byte count', () => {
    const step = fc.oneof(fc.integer({ min: 1, max: 5 }), fc.constant('take' as const))
    fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), steps => {
        const unread = new UnreadEvents<{ readonly size: number }>(({ size }) => size)
        const model: { readonly size: number }[] = []
        for (const size of steps) {
          if (size === 'take') assert.equal(unread.shift(), model.shift())
          else {
            const event = { size }
            unread.push(event)
            model.push(event)
          }
          const sizes = model.map(event => event.size)
          const sum = sizes.reduce((total, each) => total + each, 0)
          assert.equal(unread.bytes, sum - Math.max(0, ...sizes))
        }
      }),
    )
  })
})
