import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestCluster } from 'corosync-ts/testing'
import { every } from './cron.js'

const PERIOD_MS = 20_000

test('the cron example runs each scheduled job once, while nodes are partitioned and killed', async t => {
  const cluster = await createTestCluster()
  t.after(() => cluster.close())
  await cluster.advance(PERIOD_MS - (cluster.now() % PERIOD_MS))
  const start = cluster.now()
  const ticks: number[] = []
  const task = async (time: number) => void ticks.push((time - start) / PERIOD_MS)
  for (const node of cluster.nodes) every(node, 'report', PERIOD_MS, task, cluster)

  await cluster.advance(PERIOD_MS)
  await cluster.partition([1])
  await cluster.advance(PERIOD_MS)
  await cluster.heal()
  await cluster.kill(2)
  await cluster.advance(PERIOD_MS)

  assert.deepEqual(ticks, [1, 2, 3, 4])
})

test('the cron example repeats a job on another node if the node that runs it is killed', async t => {
  const cluster = await createTestCluster()
  t.after(() => cluster.close())
  const runs: { nodeId: number; time: number; signal: AbortSignal }[] = []
  for (const node of cluster.nodes) {
    const task = async (time: number, signal: AbortSignal) => {
      runs.push({ nodeId: node.nodeId, time, signal })
      await cluster.sleep(30_000)
    }
    every(node, 'report', PERIOD_MS, task, cluster)
  }
  await cluster.advance(PERIOD_MS - (cluster.now() % PERIOD_MS) + 1000)
  const [first] = runs
  assert.ok(first)

  await cluster.kill(first.nodeId)
  await cluster.advance(2 * PERIOD_MS) // The backoff after a crash, and the next tick, which overtakes it.

  assert.ok(first.signal.aborted)
  assert.equal(runs.filter(({ time }) => time === first.time).length, 2)
})

test('the cron example does not let slow jobs overlap', async t => {
  const cluster = await createTestCluster()
  t.after(() => cluster.close())
  const events: string[] = []
  const task = async () => {
    events.push('start')
    await cluster.sleep(1200)
    events.push('end')
  }
  for (const node of cluster.nodes) every(node, 'report', 500, task, cluster)

  await cluster.advance(4000)

  assert.deepEqual(events.slice(0, 5), ['start', 'end', 'start', 'end', 'start'])
})
