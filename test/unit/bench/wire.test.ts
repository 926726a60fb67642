// The tables of `npm run bench wire`.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ROWS, rowCells } from '../../../bench/wire/rows.js'

const RESULT = { c: { value: 0, note: 'members lost' }, ours: { value: 1 }, limit: 2 }

describe('a result row of the network benchmark', () => {
  it('has a title that no other row has', () => {
    const rows = Object.values(ROWS).flat()
    assert.equal(new Set(rows.map(row => rowCells(row, RESULT)[0])).size, rows.length)
  })

  it('shows a note, and no ratio, if the reference cluster delivered nothing', () => {
    assert.deepEqual(rowCells(ROWS.links[0]!, RESULT).slice(2), ['0.00 (members lost)', '1.00', '-', '2.00', '0.50'])
  })
})
