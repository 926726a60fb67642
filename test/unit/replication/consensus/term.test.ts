import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FieldReader, FieldWriter } from '../../../../src/connection/codecs/fields.js'
import { NO_TERM, readTerm, termSequence, writeTerm } from '../../../../src/replication/consensus/term.js'

function reread(seq: number): number | undefined {
  const writer = new FieldWriter()
  writeTerm(writer, { ...NO_TERM, seq })
  const reader = new FieldReader(writer.finish())
  const term = readTerm(reader)
  return reader.isWhole ? term.seq : undefined
}

describe('the sequence number of a consensus term', () => {
  it('is the same as in earlier releases, for all values that those releases can read', () => {
    for (const ring of [0, 4, 7_200_000_000, 2 ** 33 - 1])
      for (const view of [0, 1, 2 ** 20 - 1]) assert.equal(termSequence(ring, view), ring * 2 ** 20 + view)
  })

  it('increases with the ring and the view, and stays decodable, for any clock up to the year 9999', () => {
    const rings = [33, 34, 35, 36, 40].flatMap(power => [-1, 0, 1].map(more => 2 ** power + more))
    const all = rings.flatMap(ring => [0, 1, 2, 3, 4094, 4095].map(view => termSequence(ring, view)))
    for (const [i, seq] of all.entries()) {
      assert.ok(seq > (all[i - 1] ?? 0), `${seq} follows ${all[i - 1]}`)
      assert.equal(reread(seq), seq)
    }
  })

  it('is rejected as malformed if no ring can produce it', () => {
    for (const seq of [-1, 0.5, Number.NaN, Number.POSITIVE_INFINITY, 2 ** 74]) assert.equal(reread(seq), undefined)
  })
})
