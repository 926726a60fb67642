import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Positions, SeenPositions, SentPositions } from '../../../../src/connection/call-protocol/positions.js'
import { EntryKind, ReplicaLog } from '../../../../src/replication/consensus/log.js'
import { lacksPosition, POSITION_PATTERN, positionOf } from '../../../../src/replication/consensus/positions.js'
import { NO_REPLICA } from '../../../../src/replication/consensus/replica-id.js'
import { NO_TERM } from '../../../../src/replication/consensus/term.js'
import { TERMS_MAX } from '../../../../src/replication/consensus/term-index.js'

/** A committed log with that many writes in each term. */
function logOf(writes: readonly number[], stateId = 7) {
  const log = new ReplicaLog()
  log.begin({ stateId: [stateId, 1], voters: [1], directoryIds: [] })
  writes.forEach((count, seq) => {
    const entry = { term: { ...NO_TERM, seq }, from: NO_REPLICA, data: Uint8Array.of(1), voters: [], members: [] }
    log.append({ ...entry, kind: EntryKind.OPEN, number: 0 })
    for (let i = 0; i < count; i++) log.append({ ...entry, kind: EntryKind.COMMAND, number: log.point.length })
  })
  log.commit()
  return log
}

describe('the replication log position that a client has seen', () => {
  const seen = positionOf(logOf([2, 3, 0]))

  it('counts as lost in a log that is shorter, or has diverged before that position', () => {
    for (const writes of [[0], [2, 2], [2, 2, 9], [9]]) assert.ok(lacksPosition(logOf(writes), seen), `${writes}`)
  })

  it('does not count as lost if the log extends it, the log is unrelated, or the position covers no write', () => {
    for (const writes of [
      [2, 3],
      [2, 4, 1],
      [2, 3, ...Array(TERMS_MAX).fill(0)],
    ])
      assert.ok(!lacksPosition(logOf(writes), seen))
    assert.ok(!lacksPosition(logOf([0], 8), seen))
    assert.ok(!lacksPosition(logOf([3]), positionOf(logOf([0, 0]))))
    assert.match(positionOf(new ReplicaLog()), POSITION_PATTERN)
  })

  it('is sent to the client only when it has changed', () => {
    const sent = new SentPositions()
    const positions = ['a', 'a', 'b']
    sent.follow('maps', () => positions.shift())
    assert.deepEqual([sent.take(), sent.take(), sent.take()], [{ maps: 'a' }, undefined, { maps: 'b' }])
  })

  it('is checked at each reconnect until a server replies, and its loss is reported once', async () => {
    const client = new SeenPositions()
    const losses: number[] = []
    for (const [index, positions] of [['a', 'lost'], ['b'], ['c'], ['d']].entries()) {
      const call = async (_: string, { position }: { position?: string }) =>
        index === 1 ? Promise.reject(new Error('closed')) : ({ isLost: position === 'lost' } as never)
      const connection = { call, onPositions: (_: Positions) => {} }
      client.follow(connection, () => losses.push(index))
      for (const maps of positions) connection.onPositions({ maps })
      await nextTurn()
    }
    assert.deepEqual(losses, [2])
  })
})
