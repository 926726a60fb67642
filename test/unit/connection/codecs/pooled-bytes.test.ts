import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { pooledBytes, withHeader } from '../../../../src/base/pooled-bytes.js'
import { releaseBytes, separateCopy } from '../../../../src/base/spare-bytes.js'
import { encodeWith, REST, recordOf, U32, VIEW } from '../../../../src/connection/codecs/codecs.js'
import { FieldWriter } from '../../../../src/connection/codecs/fields.js'
import { batchCommand, directCommand, stampedCommand } from '../../../../src/coordination/state-machine/envelope.js'
import { splitCommand } from '../../../../src/replication/consensus/command-parts.js'

const VALUE = new Uint8Array(5000).fill(7)

describe('a small encoded command', () => {
  it('takes only its own size from the buffer pool', () => {
    const commands = Array.from({ length: 1000 }, (_, i) => encodeWith(REST, new Uint8Array(10).fill(i)))
    assert.ok(new Set(commands.map(({ buffer }) => buffer)).size <= 2)
    for (const [i, command] of commands.entries()) assert.deepEqual(command, new Uint8Array(10).fill(i))
  })

  it('does not return its unused space to the buffer pool after a later allocation', () => {
    const fields = FieldWriter.singleUse()
    pooledBytes(100).fill(1)
    fields.finish()
    assert.deepEqual(pooledBytes(400), new Uint8Array(400))
  })

  it('is not copied again once it is in a full batch', () => {
    const batch = batchCommand(Array(16).fill(VALUE.subarray(0, 100)))
    assert.equal(withHeader(20, batch).buffer, batch.buffer)
  })
})

describe('a byte array that is released to the buffer pool', () => {
  it('is reused once, and is zeroed first', () => {
    for (const allocate of [() => pooledBytes(5000), () => separateCopy(new Uint8Array(5002).fill(1, 0, 1), 1, 5000)]) {
      const released = VALUE.slice()
      releaseBytes(released)
      const [first, second] = [allocate(), allocate()]
      assert.deepEqual([first.buffer === released.buffer, second.buffer === released.buffer], [true, false])
      assert.deepEqual(first, new Uint8Array(5000))
    }
  })

  it('is not reused if it shares its buffer, or exceeds the size limit', () => {
    for (const bytes of [VALUE.subarray(1), new Uint8Array(2 ** 20 + 1)]) {
      releaseBytes(bytes)
      assert.notEqual(pooledBytes(bytes.buffer.byteLength).buffer, bytes.buffer)
    }
  })
})

describe('prepending a header to a large command', () => {
  it('does not copy the command on its way to the replication log', () => {
    const command = encodeWith(REST, VALUE)
    const [entry] = splitCommand(stampedCommand({ reading: 1, timeOfDay: 2 }, directCommand(command)))
    assert.equal(entry!.buffer, command.buffer)
    assert.ok(command.buffer.byteLength < 1.1 * VALUE.length)
  })

  it('overwrites neither an earlier header nor the command', () => {
    const command = encodeWith(REST, VALUE)
    withHeader(4, command.subarray(8)).fill(9, 0, 4)
    const sizes = [129, 128, 4, 2]
    assert.deepEqual(
      sizes.map(size => withHeader(size, command).fill(size, 0, size)),
      sizes.map(size => Uint8Array.from([...Array(size).fill(size), ...VALUE])),
    )
  })

  it('does not copy the command into the command of a session, or into a batch of its own', () => {
    const command = encodeWith(REST, VALUE)
    const wrapped = encodeWith(recordOf({ id: U32, command: REST }), { id: 1, command })
    const batch = batchCommand([wrapped], true)
    assert.equal(batch.buffer, command.buffer)
    assert.deepEqual(batch, batchCommand([Uint8Array.of(1, 0, 0, 0, ...VALUE)], true))
  })

  it('writes no later field into the buffer of the command', () => {
    const command = encodeWith(REST, VALUE)
    const codec = recordOf({ command: VIEW, id: U32 })
    const results = [1, 2].map(id => encodeWith(codec, { command, id }))
    assert.deepEqual(
      results,
      [1, 2].map(id => encodeWith(codec, { command: VALUE, id })),
    )
    assert.ok(results.every(({ buffer }) => buffer !== command.buffer))
  })

  it("makes a copy if the caller may reuse the command's buffer", () => {
    const fields = new FieldWriter()
    fields.raw(VALUE)
    for (const body of [VALUE.subarray(128), fields.finish()]) assert.notEqual(withHeader(4, body).buffer, body.buffer)
  })
})
