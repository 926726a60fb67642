import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { WAITING_COMMANDS_MAX } from '../../../../src/connection/core/command-limit.js'
import { NoQuorumError, QueueFullError } from '../../../../src/connection/core/errors.js'
import { KeyTurns } from '../../../../src/coordination/maps/key-turns.js'

const ready = async () => {}

describe('map updates that are queued for the same key', () => {
  it('fail together when the quorum is lost, not one timeout after the other', async () => {
    const turns = new KeyTurns()
    let attempts = 0
    const prepare = async () => {
      if (attempts > 0) throw new NoQuorumError(1, 2)
    }
    const work = async () => {
      attempts++
      throw new NoQuorumError(1, 2)
    }
    await Promise.all([1, 2, 3].map(() => assert.rejects(turns.run('a', prepare, work), NoQuorumError)))
    assert.equal(attempts, 1)
    assert.equal(await turns.run('a', ready, async () => 'free'), 'free')
  })

  it('are limited in number, and do not delay other keys', async () => {
    const turns = new KeyTurns()
    const forever = () => new Promise<never>(() => {})
    for (let i = 0; i <= WAITING_COMMANDS_MAX; i++) turns.run('a', ready, forever)
    await assert.rejects(turns.run('a', ready, forever), QueueFullError)
    assert.equal(await turns.run('b', ready, async () => 'free'), 'free')
  })
})
