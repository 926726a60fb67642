import assert from 'node:assert/strict'
import { it } from 'node:test'
import { runInNewContext } from 'node:vm'
import { durationText } from '../../../src/base/duration.js'

it('a duration has the unit that suits its size, also in a web page that has only the source text', () => {
  const spans = [0, 0.254, 4, 20.4, 999.6, 1549, -1500, 599_000, 600_000, 7_200_000, 216_000_000]
  for (const format of [durationText, runInNewContext(`(${durationText})`)])
    assert.equal(spans.map(format).join(), '0 ms,0.25 ms,4 ms,20 ms,1 s,1.5 s,-1.5 s,599 s,10 min,2 h,2.5 d')
})
