import assert from 'node:assert/strict'
import { it } from 'node:test'
import { JobOrder, type JobRow, mergeRows } from '../../../../src/coordination/queues/order.js'
import { Prng } from '../../../../src/sim/prng.js'

it('the sorted index of a job queue behaves like a sorted array, and its copies ignore later changes', () => {
  const random = new Prng(1, 'order')
  const order = new JobOrder()
  const rows: JobRow[] = []
  for (let round = 0, id = 0; round < 5; round++) {
    const [copy, before] = [order.copy(), [...rows]]
    for (let n = 0; n < 700; n++) {
      const row = { rank: random.int(50), id: ++id, value: random.int(100) }
      order.add(row.rank, row.id, row.value)
      rows.push(row)
    }
    rows.sort((a, b) => a.rank - b.rank || a.id - b.id)
    for (let n = 0; n < 40; n++) {
      const index = rows.findIndex(({ value }) => value <= 2)
      assert.equal(order.shift(2), index < 0 ? undefined : rows.splice(index, 1)[0]!.id)
      const row = rows.splice(random.int(rows.length), 1)[0]!
      assert.deepEqual([order.delete(row.rank, row.id), order.has(row.rank, row.id)], [true, false])
    }
    const until = random.int(50)
    const taken = order.takeUntil(until)
    assert.deepEqual([...mergeRows([order.rows(), taken.rows()])], rows)
    rows.splice(0, rows.filter(({ rank }) => rank <= until).length)
    assert.deepEqual([order.size, order.sum], [rows.length, rows.reduce((sum, { value }) => sum + value, 0)])
    assert.deepEqual([...copy.reversed()], before.reverse())
  }
})

it('the sorted index of a large job queue counts jobs up to a sort key, and deletes without changing a copy', () => {
  const order = new JobOrder()
  for (let rank = 0; rank < 1000; rank++) order.add((rank * 7) % 1000, 1000 - rank)
  const copy = order.copy()
  assert.equal(order.countUntil(599), 600)
  for (let id = 1; id <= 1000; id++) assert.ok(order.deleteId(id) && !order.hasId(id) && copy.hasId(id))
})
