import assert from 'node:assert/strict'
import { it } from 'node:test'
import { connectionBound } from '../../../../src/base/sys/unix-socket.js'

it('the connection limit of a listener is capped at a quarter of the file descriptor limit', () => {
  assert.equal(connectionBound(256, 20_000), 256)
  assert.equal(connectionBound(256, 1024), 256)
  assert.equal(connectionBound(256, 1020), 255)
  assert.equal(connectionBound(256, 300), 75)
  assert.equal(connectionBound(256, 2), 1)
  assert.equal(connectionBound(256, Number.MAX_SAFE_INTEGER), 256)
})
