// Requests above the limit, from clients that do not know it.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeCallMessage, encodeCallMessage } from '../../../../src/connection/call-protocol/messages.js'
import { NodeMemory } from '../../../../src/connection/core/node-memory.js'
import { RequestReader } from '../../../../src/coordination/server/request-reader.js'
import { decodeFrame, encodeFrame } from '../../../../src/coordination/server-connection/server-frames.js'

const value = new Uint8Array(500)

function limitedTo(requestBytes: number) {
  const memory = new NodeMemory()
  memory.shared = { ...memory.shared, requestBytes }
  const replies: Uint8Array[] = []
  return { replies, reader: new RequestReader(memory, reply => replies.push(reply.subarray(4))) }
}

describe('a client request above the size limit', () => {
  it('is refused, and the adjacent requests are read, wherever the stream is split', () => {
    const frames = [{ id: 1 }, { id: 22, value }, { id: 3, sequence: 1, value }, { id: 4, value }].map(each =>
      encodeCallMessage(each),
    )
    const stream = Buffer.concat(frames)
    for (const step of [1, 2, 7, 100, 563, stream.length]) {
      const { reader, replies } = limitedTo(frames[3]!.length - 4)
      const read: Uint8Array[] = []
      for (let at = 0; at < stream.length; at += step) read.push(...reader.take(stream.subarray(at, at + step)))
      assert.deepEqual(
        read.map(frame => decodeCallMessage(frame).id),
        [1, 4],
      )
      const refusals = replies.map(frame => decodeCallMessage(frame) as { id: number; error: Record<string, string> })
      assert.deepEqual(
        refusals.map(({ id, error }) => `${id} ${error.code} ${error.applied}`),
        ['22 CS_ERR_TOO_BIG no', '3 CS_ERR_TOO_BIG undefined'],
      )
    }
  })

  it('is refused before it has fully arrived, and is not buffered', () => {
    const { reader, replies } = limitedTo(100)
    for (const frame of [
      encodeFrame({ kind: 'submit', number: 7, command: value }),
      encodeCallMessage({ id: 1, value }),
    ]) {
      const { length } = replies
      assert.deepEqual([...reader.take(frame.subarray(0, 60)), ...reader.take(frame.subarray(60, -1))], [])
      assert.deepEqual([replies.length, reader.bufferedBytes], [length + 1, 0])
      reader.add(frame.subarray(-1))
    }
    assert.match(JSON.stringify(decodeFrame(replies[0]!)), /"number":7,.*CS_ERR_TOO_BIG/)
  })

  it('is a protocol error if it has no request id for the reply', () => {
    for (const frame of [encodeCallMessage({ value }), encodeFrame({ kind: 'begin', service: 'x'.repeat(500) })])
      assert.throws(() => [...limitedTo(100).reader.take(frame)], /as its id|exceeds the limit/)
  })
})
