import assert from 'node:assert/strict'
import { it } from 'node:test'
import { PauseRecord } from '../../../../src/runtime/executive/pause-record.js'

it('a pause of the node is visible to another thread, both before and after the node resumes', t => {
  let nowMs = 50_000
  t.mock.method(process.hrtime, 'bigint', () => BigInt(nowMs * 1e6))
  const slots = new BigInt64Array(3)
  const [node, reader] = [new PauseRecord(1000, slots), new PauseRecord(1000, slots)]
  for (; nowMs < 60_000; nowMs += 1000) node.mark()
  assert.equal(reader.pauseWithin(20_000), 0)
  nowMs += 7000
  assert.equal(reader.pauseWithin(20_000), 8000)
  for (; nowMs < 70_000; nowMs += 1000) node.mark()
  assert.deepEqual([reader.pauseWithin(4000), reader.pauseWithin(2000)], [8000, 0])
})
