import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SA_EVT_EXACT_FILTER, SA_EVT_PREFIX_FILTER } from '../../../../src/saforum/evt/filters.js'
import { SubscriptionIndex } from '../../../../src/saforum/evt/subscription-index.js'

const exact = (text: string) => [{ filterType: SA_EVT_EXACT_FILTER, filter: Buffer.from(text) } as const]
const prefix = (text: string) => [{ filterType: SA_EVT_PREFIX_FILTER, filter: Buffer.from(text) } as const]

describe('the subscriptions of an event channel', () => {
  it('give an event to the oldest one that matches, whatever its filters', () => {
    const index = new SubscriptionIndex()
    // 'Aa' and 'BB' have the same hash.
    const all = [exact('BB'), exact('Aa'), prefix('A'), [...exact('Aa'), ...exact('x')], exact('Aa'), []]
    for (const [i, filters] of all.entries()) index.add(9 - i, filters)
    const found = all.map((filters, i) => {
      const id = index.find([Buffer.from('Aa')])
      index.delete(9 - i, filters)
      return id
    })
    assert.deepEqual([...found, index.find([Buffer.from('Aa')])], [8, 8, 7, 5, 5, 4, undefined])
  })

  it('treat a missing pattern as empty', () => {
    const index = new SubscriptionIndex()
    index.add(1, exact(''))
    assert.equal(index.find([]), 1)
  })
})
