import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BYTE_VALUES } from '../../../../../src/library/core/validation/values.js'

describe('a binary value passed to the library', () => {
  it('is copied from the caller, even if it is a Buffer', () => {
    for (const copy of [BYTE_VALUES.encode, BYTE_VALUES.decode]) {
      const buffer = Buffer.from('x')
      const copied = copy(buffer)
      buffer.fill(0)
      assert.deepEqual(copied, new TextEncoder().encode('x'))
    }
  })
})
