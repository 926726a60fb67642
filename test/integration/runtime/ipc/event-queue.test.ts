import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EventQueue } from '../../../../src/runtime/ipc/event-queue.js'
import { fc } from '../../../support/properties.js'

function bytes(length: number, seed: number): Uint8Array {
  return Uint8Array.from({ length }, (_, i) => i + seed)
}

describe('the event queue of an IPC connection', () => {
  it('returns events of any size in order', () => {
    const lengths = fc.oneof(fc.nat(100), fc.nat(200_000))
    const step = fc.oneof(fc.constant('take' as const), lengths, fc.tuple(lengths, lengths))
    fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), steps => {
        const queue = new EventQueue()
        const expected: Buffer[] = []
        let number = 0
        const take = () => {
          const wanted = expected.shift()
          assert.equal(queue.peek(), wanted !== undefined)
          if (wanted === undefined) return
          assert.equal(Buffer.compare(queue.buf.subarray(queue.off, queue.off + queue.len), wanted), 0)
          queue.shift()
        }
        for (const action of steps) {
          if (action === 'take') take()
          else if (typeof action === 'number') {
            const event = bytes(action, ++number)
            queue.pushShared(event)
            expected.push(Buffer.from(event))
          } else {
            const head = bytes(action[0] + 3, ++number)
            const body = bytes(action[1] + 3, number)
            queue.push(head, 1, action[0], body, 2, action[1])
            expected.push(Buffer.concat([head.subarray(1, 1 + action[0]), body.subarray(2, 2 + action[1])]))
          }
          assert.equal(queue.length, expected.length)
        }
        while (expected.length > 0) take()
        assert.equal(queue.peek(), false)
      }),
      { numRuns: 50 },
    )
  })

  it('frees memory as events are read, and frees all memory when it is cleared', () => {
    const queue = new EventQueue()
    const event = bytes(1000, 0)
    for (let i = 0; i < 1000; i++) queue.push(event, 0, 24, event, 24, 976)
    assert.ok(queue.bytes >= 1_004_000 && queue.bytes < 1_200_000, `${queue.bytes}`)
    for (let i = 0; i < 900; i++) {
      queue.peek()
      queue.shift()
    }
    assert.ok(queue.bytes < 200_000, `${queue.bytes}`)
    queue.clear()
    assert.deepEqual([queue.bytes, queue.length, queue.peek()], [0, 0, false])
    queue.push(event, 0, 10, event, 10, 0)
    assert.equal(queue.peek(), true)
    queue.clear()
  })

  it('returns the memory of a long queue to the system', () => {
    const queue = new EventQueue()
    const event = bytes(300_000, 0)
    const rss = () => process.memoryUsage.rss() / 2 ** 20
    for (const empty of [
      () => queue.clear(),
      () => {
        while (queue.peek()) queue.shift()
      },
    ]) {
      const before = rss()
      for (let i = 0; i < 200; i++) queue.push(event, 0, 24, event, 24, event.length - 24)
      const full = rss()
      empty()
      assert.ok(full - before > 40, `${full - before} MiB for 57`)
      assert.ok(full - rss() > 40, `${full - rss()} MiB given back`)
    }
  })

  it('holds shared event buffers without copying, and counts their bytes until they are read', () => {
    const queue = new EventQueue()
    const event = bytes(50_000, 0)
    for (let i = 0; i < 100; i++) queue.pushShared(event)
    assert.ok(queue.bytes >= 5_000_000 && queue.bytes < 5_010_000, `${queue.bytes}`)
    for (let i = 0; i < 100; i++) {
      queue.peek()
      assert.equal(queue.buf, event)
      queue.shift()
    }
    assert.equal(queue.bytes, 0)
  })
})
