// Many events of many sizes wait and come out as they went in.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { KeptEvents } from '../../../../src/engine/services/cpg/kept-events.js'
import type { CpgListener } from '../../../../src/engine/services/cpg/types.js'
import { Prng } from '../../../../src/sim/prng.js'

describe('the buffer of CPG events that await safe delivery', () => {
  it('returns the events in order, with their payloads intact', () => {
    const random = new Prng(1, 'kept')
    const kept = new KeptEvents()
    const told: string[] = []
    const expected: string[] = []
    const say = (...words: unknown[]) => words.join(' ')
    const sum = (buf: Uint8Array, off: number, len: number) => buf.subarray(off, off + len).reduce((a, b) => a + b, len)
    const listener: CpgListener = {
      deliver: (node, pid, buf, off, len) => told.push(say(node, pid, sum(buf, off, len))),
      deliverPartial: (node, pid, type, total, buf, off, len) =>
        told.push(say(node, pid, type, total, sum(buf, off, len))),
      membershipChanged: change => told.push(say(change.members.length)),
      ringChanged: ring => told.push(say('ring', ring.seq)),
    }
    let position = 0
    for (let i = 0; i < 20_000; i++) {
      const bytes = new Uint8Array(random.int(i % 100 === 0 ? 100_000 : 300)).fill(i)
      position++
      const kind = random.int(10)
      if (kind === 0) {
        kept.other(position, to => to.ringChanged({ nodeId: 1, seq: i }, []))
        expected.push(say('ring', i))
      } else if (kind < 3) {
        kept.piece(position, 2, i, kind, 1000, bytes, 0, bytes.length)
        expected.push(say(i, kind, 2, 1000, sum(bytes, 0, bytes.length)))
      } else {
        kept.message(position, i, kind, bytes, 0, bytes.length)
        expected.push(say(i, kind, sum(bytes, 0, bytes.length)))
      }
      // Alternate between an empty queue and a long one.
      const upTo = position - random.int(i % 1000 < 100 ? 1 : 900)
      while (!kept.isEmpty && kept.position <= upTo) kept.tellNext(listener)
    }
    while (!kept.isEmpty) kept.tellNext(listener)
    assert.deepEqual(told, expected)
  })
})
