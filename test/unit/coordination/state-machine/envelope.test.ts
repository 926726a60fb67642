import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  batchCommand,
  FIRST_CONNECTION as connection,
  connectionCommand,
  connectionEndCommand,
  controlCommand,
  decodeEnvelope,
  directCommand,
  quotaCommand,
  stampedCommand,
} from '../../../../src/coordination/state-machine/envelope.js'
import { FEATURE_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'

const command = Uint8Array.of(1, 2, 3)
const stamp = { reading: 7, timeOfDay: 9 }
const quota = { bytes: 100, otherBytes: 10, nodeId: 2 }
const decode = (bytes: Uint8Array, level = FEATURE_LEVEL) => decodeEnvelope(Uint8Array.from(bytes), level)

describe('the envelope of a replicated command', () => {
  it('encodes each kind of command, with and without a timestamp and a storage quota', () => {
    for (const [bytes, body] of [
      [directCommand(command), { kind: 'direct', command }],
      [batchCommand([command, command]), { kind: 'batch', commands: [command, command] }],
      [batchCommand([command], true), { kind: 'sessions', commands: [command] }],
      [connectionCommand(connection, 5, command), { kind: 'client', connection, number: 5, command }],
      [connectionEndCommand(connection), { kind: 'disconnect', connection }],
    ] as const) {
      assert.deepEqual(decode(bytes), { stamp: undefined, quota: undefined, body })
      for (const epoch of [0, 3]) {
        const wrapped = stampedCommand(stamp, quotaCommand(quota, bytes), epoch)
        assert.deepEqual(decode(wrapped), { stamp: { ...stamp, epoch }, quota, body })
      }
    }
  })

  it('is decoded in an older cluster as old replicas do, which read newer type tags as connection numbers', () => {
    const isTag = (tag: number, level: number) => {
      const { body } = decode(connectionCommand(tag, 1, command), level)
      return !(body.kind === 'client' && body.connection === tag)
    }
    const tagsAt = (level: number) => [0, 1, 2, 3, 4, 5, 6, 7, 8].filter(tag => isTag(tag, level)).join('')
    assert.deepEqual([1, 4, 5].map(tagsAt), ['01', '01234', '01234567'])
  })

  it('keeps its timestamp when it is decoded, even if it holds a control command or a malformed command', () => {
    const bodies = [
      controlCommand({ kind: 'evict', number: 1 }),
      batchCommand([command]).subarray(0, -1),
      connectionEndCommand(connection).subarray(0, -1),
    ]
    const decoded = bodies.map(bytes => decode(stampedCommand(stamp, bytes)))
    assert.deepEqual(
      decoded.map(({ body }) => body.kind),
      ['control', 'malformed', 'malformed'],
    )
    for (const each of decoded) assert.deepEqual(each.stamp, { ...stamp, epoch: 0 })
  })
})
