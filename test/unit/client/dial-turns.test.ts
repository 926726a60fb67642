import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { dialInTurn, PENDING_DIALS_MAX } from '../../../src/client/dial-turns.js'

async function occupy(address: string) {
  const replies: (() => void)[] = []
  for (let i = 0; i < PENDING_DIALS_MAX; i++)
    dialInTurn(address, 0, () => new Promise<void>(done => replies.push(done)))
  await nextTurn()
  return replies
}

describe('the connection attempts of network clients', () => {
  it('wait while too many are pending, start in order of their deadlines, and can be cancelled', async () => {
    const replies = await occupy('a')
    const started: number[] = []
    const attempts = [Infinity, 5, 3, Infinity, 4].map((at, i) => dialInTurn('a', at, async () => started.push(i)))
    await nextTurn()
    assert.deepEqual(started, [])
    attempts[4]!.cancel()
    replies[0]!()
    await new Promise<void>(resolve => dialInTurn('a', Infinity, async () => resolve()))
    assert.deepEqual(started, [2, 1, 0, 3])
  })

  it('do not wait for attempts to another address, or for older attempts once a later one has completed', async () => {
    await occupy('frozen')
    const replies = await occupy('balancer')
    replies.at(-1)!()
    await nextTurn()
    assert.equal((await occupy('balancer')).length, PENDING_DIALS_MAX)
  })
})
