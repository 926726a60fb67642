import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  BORROWED_BYTES_MIN,
  borrowBytes,
  isBorrowed,
  RETURNED_BYTES_MAX,
  returnBytes,
} from '../../../src/base/borrowed-bytes.js'

describe('the byte buffer pool', () => {
  it('reuses a buffer only after it is returned, and for one borrower only', () => {
    const first = borrowBytes(100_000)
    assert.ok(borrowBytes(100_000).buffer !== first.buffer)
    returnBytes(first.subarray(10))
    returnBytes(first)
    const [second, third] = [borrowBytes(90_000), borrowBytes(90_000)]
    assert.deepEqual(
      [second.length, second.buffer === first.buffer, third.buffer === first.buffer],
      [90_000, true, false],
    )
  })

  it('never lends a buffer of more than twice the requested size', () => {
    returnBytes(borrowBytes(400_000))
    assert.ok(borrowBytes(200_000).buffer.byteLength <= 400_000)
  })

  it('leaves very small, very large and externally allocated arrays to the garbage collector', () => {
    const lengths = [BORROWED_BYTES_MIN - 1, BORROWED_BYTES_MIN, RETURNED_BYTES_MAX / 2, RETURNED_BYTES_MAX / 2 + 1]
    assert.deepEqual(lengths.map(borrowBytes).map(isBorrowed), [false, true, true, false])
    const foreign = new Uint8Array(50_000)
    returnBytes(foreign)
    assert.ok(borrowBytes(50_000).buffer !== foreign.buffer)
  })

  it('keeps returned buffers only up to a total size limit', () => {
    const borrowFive = () => Array.from({ length: 5 }, () => borrowBytes(RETURNED_BYTES_MAX / 4))
    const first = borrowFive()
    first.forEach(returnBytes)
    assert.equal(borrowFive().filter(bytes => first.some(({ buffer }) => buffer === bytes.buffer)).length, 4)
  })
})
