import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestCluster } from 'corosync-ts/testing'
import { every } from './cron.js'

const MINUTE = 60_000

test('each tick runs once, while nodes are partitioned and killed', async t => {
  const cluster = await createTestCluster()
  t.after(() => cluster.close())
  await cluster.advance(MINUTE - (cluster.now() % MINUTE))
  const start = cluster.now()
  const minutes: number[] = []
  const task = async (time: number) => void minutes.push((time - start) / MINUTE)
  for (const node of cluster.nodes) every(node, 'report', MINUTE, task, cluster)

  await cluster.advance(MINUTE)
  await cluster.partition([1])
  await cluster.advance(MINUTE)
  await cluster.heal()
  await cluster.kill(2)
  await cluster.advance(2 * MINUTE)

  assert.deepEqual(minutes, [1, 2, 3, 4])
})

test('another node repeats a tick whose node is killed', async t => {
  const cluster = await createTestCluster()
  t.after(() => cluster.close())
  const runs: { nodeId: number; time: number; signal: AbortSignal }[] = []
  for (const node of cluster.nodes) {
    const task = async (time: number, signal: AbortSignal) => {
      runs.push({ nodeId: node.nodeId, time, signal })
      await cluster.sleep(30_000)
    }
    every(node, 'report', MINUTE, task, cluster)
  }
  await cluster.advance(MINUTE - (cluster.now() % MINUTE) + 1000)
  const [first] = runs
  assert.ok(first)

  await cluster.kill(first.nodeId)

  assert.ok(first.signal.aborted)
  assert.equal(runs.length, 2)
  assert.equal(runs[1]?.time, first.time)
})
