import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { createTestCluster } from 'corosync-ts/testing'
import { enqueue, type Send, work } from './mail-queue.js'

const MAIL = { id: 'welcome 17', to: 'alice@example.org' }

test('a partitioned mail worker stops before another worker gets its job, and resumes later', async t => {
  const cluster = await createTestCluster()
  t.after(() => cluster.close())
  const events: string[] = []
  const hang: Send = async ({ id }, signal) => {
    events.push(`1 begins ${id}`)
    await once(signal, 'abort')
    events.push('1 stops')
    throw signal.reason
  }
  work(cluster.node(1), hang, ms => cluster.sleep(ms))
  await enqueue(cluster.node(3), MAIL)
  await cluster.advance(0)
  work(
    cluster.node(2),
    async ({ id }) => void events.push(`2 sends ${id}`),
    ms => cluster.sleep(ms),
  )

  await cluster.partition([1])
  await cluster.advance(1000) // The backoff before the second attempt.
  await cluster.heal()
  await cluster.node(2).close()
  await enqueue(cluster.node(1), MAIL)
  await enqueue(cluster.node(1), { ...MAIL, id: 'invoice 4' })
  await cluster.advance(2000)

  assert.deepEqual(events, ['1 begins welcome 17', '1 stops', '2 sends welcome 17', '1 begins invoice 4'])
})

test('a mail that cannot be sent is retried with backoff, and its dead letter outlives the worker', async t => {
  const cluster = await createTestCluster()
  t.after(() => cluster.close())
  const start = cluster.now()
  const seconds: number[] = []
  const fail: Send = async () => {
    seconds.push(Math.round((cluster.now() - start) / 1000))
    throw new Error('mailbox full')
  }
  work(cluster.node(1), fail, ms => cluster.sleep(ms))
  await enqueue(cluster.node(2), MAIL)
  await cluster.advance(10_000)
  assert.deepEqual(seconds, [0, 1, 3])

  await cluster.kill(1)
  const queue = cluster.node(3).queue('mail')
  assert.match((await queue.deadLetters())[0]?.lastError ?? '', /mailbox full/)
  await queue.requeueDeadLetters('all')
  assert.deepEqual((await queue.take()).value, MAIL)
})
