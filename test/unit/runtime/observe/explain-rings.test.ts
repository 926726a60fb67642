import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { explainRings } from '../../../../src/runtime/observe/explain-rings.js'

function rings(...faulty: boolean[]) {
  return faulty.map((isFaulty, number) => ({ number, address: `10.78.${number}.1`, faulty: isFaulty, status: '' }))
}

describe('redundant rings', () => {
  it('need no explanation while all of them work', () => {
    assert.equal(explainRings(rings(false)), undefined)
    assert.equal(explainRings(rings(false, false)), undefined)
  })

  it('name the one that is FAULTY, and the one that is left', () => {
    const { summary, details } = explainRings(rings(false, true))!
    assert.equal(summary, 'The cluster depends on ring 0 alone.')
    assert.match(details[0]!, /^ring 1 \(10\.78\.1\.1\) is FAULTY/)
    assert.match(explainRings(rings(true, false))!.summary, /ring 1 alone/)
  })

  it('say so when all of them are FAULTY', () => {
    const { summary, details } = explainRings(rings(true, true))!
    assert.match(summary, /^All rings are FAULTY/)
    assert.equal(details.length, 2)
  })
})
