// The checker of the booking campaign finds each violation.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Ledger } from '../../support/booking/ledger.js'

const ANN = { id: '1', seat: 'A1', user: 'ann' }

describe('the ledger of the booking campaign', () => {
  const cases: readonly [
    what: string,
    act: (ledger: Ledger, announce: (seat: string, user: string) => void) => void,
    RegExp,
  ][] = [
    [
      'a seat that is sold twice',
      ledger => ledger.replied({ ...ANN, id: '2', user: 'bob' }, 'booked', ['booked']),
      /sold to ann and to bob/,
    ],
    ['a lost booking', ledger => ledger.read('A1', ''), /belongs to '', but was acknowledged for 'ann'/],
    ['a booking that was never acknowledged', ledger => ledger.read('A2', 'bob'), /belongs to 'bob'/],
    ['a retry that is refused', ledger => ledger.replied(ANN, 'taken', ['booked']), /got 'taken'/],
    ['a retry that is applied again', (_, announce) => announce('A1', 'ann'), /applied twice/],
    ['hosts that announce different users', ledger => ledger.subscribe()('A1', 'bob'), /announced for two users/],
  ]
  for (const [what, act, violation] of cases) {
    it(`reports ${what}`, () => {
      const ledger = new Ledger()
      const announce = ledger.subscribe()
      for (let attempt = 0; attempt < 2; attempt++) ledger.replied(ANN, 'booked', ['booked'])
      announce('A1', 'ann')
      ledger.read('A1', 'ann')
      assert.equal(ledger.violations.length, 0)
      act(ledger, announce)
      assert.match(ledger.violations.join(), violation)
    })
  }
})
