import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeWith, REST } from '../../../../src/library/codecs/codecs.js'
import { FieldWriter } from '../../../../src/library/codecs/fields.js'
import { withHeader } from '../../../../src/library/codecs/pooled-bytes.js'
import { directCommand, stampedCommand } from '../../../../src/library/coordination/state/connections.js'
import { splitCommand } from '../../../../src/library/replication/consensus/command-parts.js'

const VALUE = new Uint8Array(5000).fill(7)

describe('a header in front of a large command', () => {
  it('costs no copy on the way to the log', () => {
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

  it('copies bytes that their owner may reuse', () => {
    const fields = new FieldWriter()
    fields.raw(VALUE)
    for (const body of [VALUE.subarray(128), fields.finish()]) assert.notEqual(withHeader(4, body).buffer, body.buffer)
  })
})
