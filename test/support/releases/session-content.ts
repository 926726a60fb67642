// Sample content that needs feature level 5, as in content.ts. A client writes it in sessions, and stays connected.

import assert from 'node:assert/strict'
import type { ClusterClient } from '../../../src/client.js'
import type { Cluster } from '../../../src/index.js'
import { eventually } from '../processes/eventually.js'
import { WAIT } from './nodes.js'

export interface SessionReceipt {
  readonly name: string
  readonly term: number
  readonly jobId: number
}

export async function writeSessionContent(client: ClusterClient, name: string): Promise<SessionReceipt> {
  await client.map(name).increment('visits', 3)
  await client.map(name).set('ephemeral', 1, { ephemeral: true })
  const queue = client.queue(name)
  await queue.cancel(await queue.put('cancelled'))
  await queue.put('done', { deduplicationId: 'forgotten' })
  await (await queue.take()).done()
  await queue.forgetDeduplicationIds()
  const jobId = await queue.put('taken')
  await queue.take()
  // A leader's value selects version 4 of the snapshot of the locks.
  const { term } = await client.elect(name, { value: { url: 'http://n1.example.org' } })
  return { name, term, jobId }
}

export async function checkSessionContent(cluster: Cluster, { name, jobId }: SessionReceipt): Promise<void> {
  assert.equal(await cluster.map(name).get('visits'), 3)
  const queue = cluster.queue(name)
  const { jobs, taken, delayed } = await queue.info()
  assert.deepEqual(
    [...jobs, ...taken, ...delayed].map(({ id }) => id),
    [jobId],
  )
  const again = await queue.put('again', { deduplicationId: 'forgotten' })
  assert.ok(again > jobId)
  await queue.cancel(again)
}

/** Waits for the lease of the sessions. */
export async function checkSessionsExpired(cluster: Cluster, { name, term, jobId }: SessionReceipt): Promise<void> {
  assert.ok((await cluster.elect(name, WAIT)).term > term)
  await eventually("the end of a session's entry", async () => !(await cluster.map(name).has('ephemeral')))
  const { id, attempts } = await cluster.queue(name).take(WAIT)
  assert.deepEqual([id, attempts], [jobId, 2])
}
