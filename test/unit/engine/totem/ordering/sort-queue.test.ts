import assert from 'node:assert/strict'
import { it } from 'node:test'
import { FramePool } from '../../../../../src/engine/totem/frame.js'
import { SORT_QUEUE_SIZE, SortQueue } from '../../../../../src/engine/totem/ordering/sort-queue.js'

it('the Totem sort queue keeps its frames and miss counts while it fills up across sequence wraparound', () => {
  for (const parity of [0, 1]) {
    const pool = new FramePool(1)
    const queue = new SortQueue(pool)
    queue.reset(0xffffff9c)
    const window = Array.from({ length: SORT_QUEUE_SIZE }, (_, i) => (queue.head + i) >>> 0)
    const frames = window.map(seq => {
      assert.equal(queue.get(seq), null)
      const frame = seq % 2 === parity ? pool.take() : null
      if (frame === null) assert.equal(queue.countMiss(seq), 1)
      else queue.insert(seq, frame)
      return frame
    })
    for (const [i, seq] of window.entries()) {
      assert.equal(queue.get(seq), frames[i])
      if (frames[i] === null) assert.equal(queue.countMiss(seq), 2)
    }
    queue.release(window.at(-1)!)
    assert.deepEqual([queue.count, pool.freeCount], [0, SORT_QUEUE_SIZE / 2])
  }
})
