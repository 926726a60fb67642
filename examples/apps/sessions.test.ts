import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestCluster } from 'corosync-ts/testing'
import { openSessions } from './sessions.js'

test('a web session and its rate limit survive the loss of the node that served them', async t => {
  const cluster = await createTestCluster()
  t.after(() => cluster.close())
  const on = (nodeId: number) => openSessions(cluster.node(nodeId), { requestsPerMinute: 2 })
  const token = await on(1).login('alice')
  const minuteEnds = cluster.now() + 60_000
  assert.equal(await on(1).authorize(token), 200)

  await cluster.kill(1)
  assert.deepEqual([await on(2).authorize(token), await on(3).authorize(token)], [200, 429])

  await cluster.restart(1)
  await cluster.advance(minuteEnds - cluster.now() - 1)
  assert.equal(await on(1).authorize(token), 429)
  await cluster.advance(1)
  assert.equal(await on(1).authorize(token), 200)
})

test('a web session ends when it is idle, and at a logout even on a node that was partitioned', async t => {
  const cluster = await createTestCluster()
  t.after(() => cluster.close())
  const on = (nodeId: number) => openSessions(cluster.node(nodeId), { idleMs: 30_000 })
  const [alice, bob] = [await on(1).login('alice'), await on(1).login('bob')]

  await cluster.partition([1])
  await on(2).logout(alice)
  await assert.rejects(cluster.advanceUntil(on(1).authorize(alice)), { name: 'NoQuorumError' })
  await cluster.heal()
  assert.deepEqual([await on(1).authorize(alice), await on(1).authorize(bob)], [401, 200])

  await cluster.advance(29_000)
  assert.equal(await on(2).authorize(bob), 200)
  await cluster.advance(30_000)
  assert.equal(await on(3).authorize(bob), 401)
})
