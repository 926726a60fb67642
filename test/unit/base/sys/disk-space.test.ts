import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { spaceOfVolume } from '../../../../src/base/sys/disk.js'

describe('the space of a volume', () => {
  const counts = { bavail: 10, blocks: 100, bsize: 1 << 20 }

  it('is counted in fragments, not in the preferred size of a transfer', () => {
    assert.deepEqual(spaceOfVolume({ ...counts, frsize: 512 }), { freeBytes: 5120, totalBytes: 51_200 })
  })

  it('is counted in blocks where the size of a fragment is unknown', () => {
    for (const stats of [counts, { ...counts, frsize: 0 }]) assert.equal(spaceOfVolume(stats).freeBytes, 10 << 20)
  })
})
