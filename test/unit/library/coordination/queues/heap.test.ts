import assert from 'node:assert/strict'
import { it } from 'node:test'
import { MinHeap } from '../../../../../src/library/coordination/queues/heap.js'
import { Prng } from '../../../../../src/sim/prng.js'

it('a heap yields its smallest item, whatever the order of additions and removals', () => {
  const prng = new Prng(1, 'heap')
  const compare = (a: { key: number }, b: { key: number }) => a.key - b.key
  const heap = new MinHeap<{ key: number }>(compare)
  const items: { key: number }[] = []
  for (let step = 0; step < 2000; step++) {
    if (prng.chance(step < 1000 ? 0.6 : 0.3)) {
      items.push({ key: prng.int(100) })
      heap.add(items.at(-1)!)
    } else assert.deepEqual(heap.shift(), items.sort(compare).shift())
    assert.equal(heap.size, items.length)
  }
})
