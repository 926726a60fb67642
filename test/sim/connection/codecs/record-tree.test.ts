import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FieldPacker, FieldUnpacker } from '../../../../src/connection/codecs/packing.js'
import { type RecordCursor, RecordTree, type RecordView } from '../../../../src/connection/codecs/record-tree.js'

const KEY = new FieldPacker()
const keyOf = (id: number): Uint8Array => KEY.reset().uint(id).finish()
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

function keysOf(cursor: RecordCursor): string[] {
  const keys: string[] = []
  while (cursor.next()) keys.push(textOf(cursor.key))
  return keys
}

describe('packed key fields', () => {
  it('round-trip, and sort bytewise in the order of their values', () => {
    const numbers = [0, 247, 248, 255, 256, 2 ** 24, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 48, 2 ** 53 - 1]
    const texts = ['', '\0', 'a', 'a\0', 'aÿ'.repeat(200), '~', '\x7f', 'ÿ', '😀', '\uffff']
    const rows = texts.flatMap(text => numbers.map(number => [text, number] as const))
    const packed = rows.map(([text, number]) => KEY.reset().text(text).uint(number).finish().slice())
    const sorted = packed.reverse().sort(Buffer.compare)
    assert.deepEqual(
      sorted.map(bytes => new FieldUnpacker(bytes)).map(fields => [fields.text(), fields.uint()]),
      rows,
    )
  })
})

describe('the sorted record tree', () => {
  it('behaves like a sorted map, and its views behave like point-in-time copies', () => {
    let state = 1
    const random = (bound: number): number => {
      state = (state * 48_271) % 2_147_483_647
      return state % bound
    }
    const tree = new RecordTree()
    const model = new Map<string, Uint8Array>()
    const views = new Map<RecordView, [string, Uint8Array][]>()
    const noise = Uint8Array.from({ length: 80_000 }, () => random(256))
    for (let step = 0; step < 24_000; step++) {
      const id = random(3000)
      const name = String(id).padEnd(id % 50 === 0 ? 250 + (id % 11) : 0)
      const key = Buffer.from(name)
      assert.deepEqual(tree.get(key), model.get(name))
      if (random(20) < (step % 12_000 < 5000 ? 2 : 19)) assert.equal(tree.delete(key), model.delete(name))
      else {
        const value = noise.subarray(id, id + random(name < '2' ? 9 : [9, 200, 9000, 70_000][random(4)]!))
        tree.set(key, value.subarray(0, 3), value.subarray(3))
        model.set(name, value)
      }
      if (step % 500 === 0) {
        const prefix = name.slice(0, random(3))
        const keys = [...model.keys()].filter(each => each.startsWith(prefix)).sort()
        assert.deepEqual(keysOf(tree.scan(Buffer.from(prefix))), keys)
        assert.equal(tree.count(Buffer.from(prefix)), keys.length)
        assert.deepEqual(keysOf(tree.scanBack(Buffer.from(prefix))), keys.reverse())
        views.set(
          tree.openView(Buffer.from(prefix)),
          keys.map(each => [each, model.get(each)!]),
        )
      }
      for (const [view, expected] of views) {
        if (!view.next()) {
          assert.deepEqual([expected.length, view.saved.size], [0, 0])
          view.close()
          views.delete(view)
        } else if (view.value !== undefined) assert.deepEqual([textOf(view.key), view.value], expected.pop())
      }
    }
    assert.equal(tree.size, model.size)
  })

  it('needs little more memory than its records, even with an open view and after deletes', () => {
    const tree = new RecordTree()
    const value = new Uint8Array(100)
    for (let id = 0; id < 10_000; id++) tree.set(keyOf((id * 7919) % 10_000), value)
    const view = tree.openView()
    for (let id = 0; id < 10_000; id += 50) tree.set(keyOf(id), value)
    assert.ok(tree.allocatedBytes < 120 * tree.size)
    view.close()
    for (let id = 0; id < 10_000; id++) if (id % 20 !== 0) tree.delete(keyOf(id))
    assert.ok(tree.allocatedBytes < 150 * tree.size)
    for (let id = 0; id < 10_000; id += 20) tree.delete(keyOf(id))
    assert.equal(tree.allocatedBytes, 0)
  })

  for (const valueBytes of [100, 3000, 10_000])
    it(`keeps no reserve in the full pages of a load in key order, with values of ${valueBytes} bytes`, () => {
      const tree = new RecordTree()
      const count = Math.ceil(4_000_000 / valueBytes)
      for (let id = 0; id < count; id++) tree.set(Buffer.from(`${id}`.padStart(8, '0')), new Uint8Array(valueBytes))
      assert.ok(tree.allocatedBytes < 1.08 * count * (valueBytes + 8), `${tree.allocatedBytes} bytes`)
    })
})
