// Sample content of the maps, queues, locks, channels and the availability manager: how it is written, and what a
// cluster must have after a stop of all nodes. `name` names one set of objects. The checks consume the content.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Cluster, Replica } from '../../../src/index.js'
import { eventually } from '../processes/eventually.js'
import { WAIT } from './nodes.js'
import type { Release } from './release.js'

const DAY_MS = 86_400_000
const ORDER = { item: 'Schräubchen 語', count: 100, tags: [null, true] }
const BYTES = Uint8Array.from({ length: 256 }, (_, i) => i)

/** The numbers that the cluster has chosen. */
export interface Receipt {
  readonly name: string
  readonly version: number
  readonly jobIds: readonly number[]
  readonly fence: number
}

/** From feature level 6 on, a job stores the stack of its error. A real one would have the paths of the checkout. */
export function sampleError(message: string, cause?: Error): Error {
  return Object.assign(new Error(message, cause && { cause }), {
    stack: `Error: ${message}\n    at send (mail.js:7:3)`,
  })
}

/** Uses only what feature level 1 has. */
export async function writeBasics(cluster: Cluster, name: string): Promise<Omit<Receipt, 'version'>> {
  const map = cluster.map(name)
  await map.set('order', 'overwritten')
  await map.set('order', ORDER)
  await map.set('deleted', 1)
  await map.delete('deleted')
  await map.set('ephemeral', 1, { ephemeral: true })
  await cluster.map(`${name} bytes`, { bytes: true }).set('all', BYTES)
  await cluster.map(`${name} timed`).set('session', 1, { ttlMs: DAY_MS })
  const queue = cluster.queue(name)
  await queue.put('done')
  await (await queue.take()).done()
  const jobIds = [await queue.put('taken'), await queue.put('waiting')]
  await queue.take()
  await (await cluster.channel(name)).publish('rain', { retainMs: Number.POSITIVE_INFINITY })
  return { name, jobIds, fence: (await cluster.lock(name)).fence }
}

export async function checkBasics(cluster: Cluster, { name, jobIds }: Omit<Receipt, 'version'>): Promise<void> {
  assert.deepEqual(await cluster.map(name).get('order'), ORDER)
  assert.equal(await cluster.map(name).has('deleted'), false)
  assert.deepEqual([...(await cluster.map(`${name} bytes`, { bytes: true }).get('all'))!], [...BYTES])
  const queue = cluster.queue(name)
  const { jobs, taken } = await queue.info()
  assert.deepEqual([...jobs, ...taken].map(({ id }) => id).sort(), jobIds)
  const channel = await cluster.channel(name)
  const events = await channel.subscribe({ retained: true })
  await channel.publish('later')
  assert.equal((await events[Symbol.asyncIterator]().next()).value?.value, 'rain')
}

/** Waits for a lease, unless all nodes are running. */
export async function checkOwnersDropped(
  cluster: Cluster,
  { name, fence, jobIds }: Omit<Receipt, 'version'>,
): Promise<void> {
  assert.ok((await cluster.lock(name, WAIT)).fence > fence)
  await eventually('the end of an ephemeral entry', async () => !(await cluster.map(name).has('ephemeral')))
  const queue = cluster.queue(name)
  const jobs = [await queue.take(WAIT), await queue.take(WAIT)].sort((a, b) => a.id - b.id)
  assert.deepEqual(
    jobs.map(({ value, attempts }) => `${value} ${attempts}`),
    ['taken 2', 'waiting 1'],
  )
  assert.ok((await queue.put('new')) > jobIds[1]!)
}

export async function writeContent(cluster: Cluster, name: string): Promise<Receipt> {
  const basics = await writeBasics(cluster, name)
  const counters = cluster.map<number>(`${name} counters`)
  await counters.increment('visits', 40)
  const { version } = (await counters.getEntry('visits'))!
  await counters.transaction({ conditions: [{ key: 'visits', version }], writes: [{ key: 'sales', value: 7 }] })
  const failing = cluster.queue(`${name} failing`)
  await failing.put('poison', { maxAttempts: 1, deduplicationId: 'once' })
  await (await failing.take()).fail(sampleError('no such customer'))
  await cluster.queue(`${name} timed`).put('tomorrow', { delayMs: DAY_MS })
  return { ...basics, version }
}

export async function checkContent(cluster: Cluster, receipt: Receipt): Promise<void> {
  const { name, version } = receipt
  await checkBasics(cluster, receipt)
  const counters = cluster.map<number>(`${name} counters`)
  assert.equal((await counters.getEntry('visits'))?.version, version)
  assert.equal(await counters.increment('visits', 2), 42)
  assert.equal(await counters.get('sales'), 7)
  const failing = cluster.queue(`${name} failing`)
  const dead = await failing.deadLetters()
  assert.deepEqual(
    dead.map(({ value, lastError }) => [value, lastError]),
    [['poison', 'Error: no such customer']],
  )
  assert.equal(await failing.put('again', { deduplicationId: 'once' }), dead[0]!.id)
  const { jobs, delayed } = await cluster.queue(`${name} timed`).info()
  assert.equal(jobs.length + delayed.length, 1)
}

/** Holds within an hour of the write. */
export async function checkDeadlines(cluster: Cluster, name: string): Promise<void> {
  const ttlMs = (await cluster.map(`${name} timed`).getEntry('session'))?.ttlMs ?? 0
  assert.ok(ttlMs > (DAY_MS * 23) / 24 && ttlMs <= DAY_MS, `${ttlMs} ms are left`)
  assert.equal((await cluster.queue(`${name} timed`).info()).delayed.length, 1)
}

/** No agent runs, so no component is started. */
export async function writeAvailability(cluster: Cluster, lockedNode: string): Promise<void> {
  const web = { name: 'web', nodes: ['early', 'late', 'spare'], components: [{ name: 'server', run: ['/bin/true'] }] }
  const availability = await cluster.availability({ model: { services: [web] } })
  await availability.lock(lockedNode)
  await availability.close()
}

/** Needs feature level 5. */
export async function writeMaintenance(cluster: Cluster): Promise<void> {
  const availability = await cluster.availability()
  assert.ok(await availability.beginMaintenance('web'))
  await availability.close()
}

export async function checkAvailability(cluster: Cluster, isInMaintenance: boolean): Promise<void> {
  const availability = await cluster.availability()
  const { nodes, applications } = await availability.state()
  await availability.close()
  assert.deepEqual(
    nodes.map(node => `${node.name} ${node.administrative}`),
    ['early locked', 'late locked', 'spare unlocked'],
  )
  assert.deepEqual(
    applications.flatMap(({ groups }) => groups.map(({ name, maintenance }) => [name, maintenance !== undefined])),
    [['web', isInMaintenance]],
  )
}

/** A state machine of the application, which concatenates its commands. Its log always has feature level 1. */
export function openLedger(
  { library }: Release,
  cluster: Cluster,
  stateDir: string,
  fsync = true,
): Promise<Replica<string>> {
  let text = ''
  const machine = {
    apply(command: Uint8Array) {
      text += Buffer.from(command)
      return text
    },
    snapshot: () => Buffer.from(text),
    restore(bytes: Uint8Array) {
      text = `${Buffer.from(bytes)}`
    },
  }
  const directory = join(stateDir, `ledger-${cluster.nodeId}`)
  return library.replicate(cluster, 'ledger', machine, { quorum: 'majority', directory, fsync })
}
