// Sample content that needs feature level 6, as in content.ts: writes under a lock and a job, the history of jobs, and
// an ended session. A client writes it, and stays connected.

import assert from 'node:assert/strict'
import type { ClusterClient } from '../../../src/client.js'
import type { Cluster } from '../../../src/index.js'
import type { ListedSession } from '../../../src/node/operations/sessions.js'
import { sampleError } from './content.js'
import { WAIT } from './nodes.js'
import type { Programs } from './programs.js'

const DAY_MS = 86_400_000
/** The result of this transaction exceeds the 256 KiB that a session stores below level 6. */
const LONG_KEYS = Array.from({ length: 270 }, (_, i) => `${i}`.padEnd(1000, '.'))

export interface HolderReceipt {
  readonly name: string
  readonly fence: number
  readonly postponedId: number
}

export async function writeHolderContent(client: ClusterClient, name: string): Promise<HolderReceipt> {
  const lock = await client.lock(name)
  await lock.map(name).set('by', 'the lock')
  const postponedId = await lock.queue(name).put('postponed')
  const queue = client.queue(name)
  const job = await queue.take()
  await job.map(name).set('progress', 'half')
  await job.postpone(DAY_MS)

  await queue.put('poison', { maxAttempts: 1 })
  await (await queue.take()).fail(sampleError('not sent', sampleError('no route')))

  await client.map(`${name} long`).transaction({ writes: LONG_KEYS.map(key => ({ key, value: 1 })) })
  return { name, fence: lock.fence, postponedId }
}

/** Ends the session that holds the lock `name`. It stays in the state until its lease expires. */
export async function endSession(programs: Programs, socket: string, name: string): Promise<void> {
  const { sessions } = JSON.parse(await programs.services(`--server ${socket} session list ${name} --json`))
  const { id } = (sessions as ListedSession[]).find(({ service }) => service === 'locks')!
  await programs.services(`--server ${socket} session end ${id}`)
}

export async function checkHolderContent(cluster: Cluster, { name, postponedId }: HolderReceipt): Promise<void> {
  const map = cluster.map(name)
  assert.deepEqual([await map.get('by'), await map.get('progress')], ['the lock', 'half'])
  assert.equal(await cluster.map(`${name} long`).get(LONG_KEYS.at(-1)!), 1)
  const queue = cluster.queue(name)
  const { jobs, delayed } = await queue.info()
  assert.deepEqual(
    [...jobs, ...delayed].map(({ id, attempts }) => [id, attempts]),
    [[postponedId, 0]],
  )
  const [dead] = await queue.deadLetters()
  assert.equal(dead?.lastError, 'Error: not sent')
  assert.match(dead.lastErrorDetails ?? '', /mail\.js:7:3.*no route/s)
}

/** Waits for the lease of the session. The next holder replaces the stored marks. */
export async function checkNextHolder(cluster: Cluster, { name, fence }: HolderReceipt): Promise<void> {
  const lock = await cluster.lock(name, WAIT)
  assert.ok(lock.fence > fence)
  assert.equal(await lock.map(name).get('by'), 'the lock')
  await lock.map(name).set('by', 'the next holder')
  await lock.queue(name).put('next')
}
