import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { spaceOfVolume } from '../../../../src/base/sys/disk.js'

describe('the free and total space of a file system', () => {
  const counts = { bavail: 10, blocks: 100, bsize: 1 << 20 }

  it('is computed from the fragment size, not from the preferred I/O block size', () => {
    assert.deepEqual(spaceOfVolume({ ...counts, frsize: 512 }), { freeBytes: 5120, totalBytes: 51_200 })
  })

  it('is computed from the block size if the fragment size is unknown', () => {
    for (const stats of [counts, { ...counts, frsize: 0 }]) assert.equal(spaceOfVolume(stats).freeBytes, 10 << 20)
  })
})
