import assert from 'node:assert/strict'
import { it } from 'node:test'
import { DIALS_PER_TURN, dialInTurn } from '../../../../src/library/network-client/dial-turns.js'

it('starts few connection attempts in a turn, in order, and none that was cancelled', async () => {
  const started: number[] = []
  const attempts = [0, 1, 2, 3, 4, 5].map(i => dialInTurn(() => started.push(i)))
  await new Promise(setImmediate)
  assert(started.length <= DIALS_PER_TURN)
  attempts[4]!.cancel()
  await new Promise<void>(dialInTurn)
  assert.deepEqual(started, [0, 1, 2, 3, 5])
})
