import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { explainRings } from '../../../../src/runtime/observe/explain-rings.js'

function rings(...faulty: boolean[]) {
  return faulty.map((isFaulty, number) => ({ number, address: `10.78.${number}.1`, faulty: isFaulty, status: '' }))
}

describe('the diagnostic report on redundant rings', () => {
  it('is omitted while all rings work', () => {
    assert.equal(explainRings(rings(false)), undefined)
    assert.equal(explainRings(rings(false, false)), undefined)
  })

  it('names the FAULTY ring and the remaining ring', () => {
    const { summary, details } = explainRings(rings(false, true))!
    assert.equal(summary, 'The cluster depends on ring 0 alone.')
    assert.match(details[0]!, /^ring 1 \(10\.78\.1\.1\) is FAULTY/)
    assert.match(explainRings(rings(true, false))!.summary, /ring 1 alone/)
  })

  it('reports when all rings are FAULTY', () => {
    const { summary, details } = explainRings(rings(true, true))!
    assert.match(summary, /^All rings are FAULTY/)
    assert.equal(details.length, 2)
  })
})
