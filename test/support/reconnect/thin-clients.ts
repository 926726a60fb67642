// Scenarios for clients that hold no copy of the state, and for channels that share a connection. Each starts with a
// running daemon and coordination server.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { CallClient } from '../../../src/connection/call-protocol/client.js'
import type { EventBatch } from '../../../src/coordination/calls/protocol.js'
import { mapsOf } from '../../../src/coordination/maps/replica.js'
import { askServerStatus, type ServerStatus } from '../../../src/coordination/server-connection/server-requests.js'
import { thinServicesOf } from '../../../src/coordination/service/server-choice.js'
import { connect, RevisionUnavailableError } from '../../../src/index.js'
import { eventually } from '../processes/eventually.js'
import { collect, nextReconnect, type Site } from './site.js'

/** The client changes between replicating and thin, as when its server is upgraded and downgraded. */
async function serverReleases(site: Site): Promise<void> {
  const cluster = await connect({ reconnect: true, timeoutMs: 60_000 })
  const [map, thin] = [cluster.map<number>('m'), thinServicesOf(cluster)]
  thin.clear()
  const watch = await map.watch('k')
  const [changes, leaders] = [collect(watch), collect(await cluster.followLeader('e'))]
  const exact = collect(await map.watch('k', { afterRevision: watch.revision }))
  const bare = collect(await map.watch('k', { entries: false }))
  for (const [round, isThin] of [true, false, true].entries()) {
    await site.stopServer('SIGTERM')
    await eventually('the outage', () => !mapsOf(cluster).replica.isActive)
    if (isThin) thin.add('maps').add('locks')
    else thin.clear()
    await Promise.all([map.update('k', (count = 0) => count + 1), map.set('other', 0), site.startServer()])
    assert.equal(mapsOf(cluster).replica.machine.names.length, isThin ? 0 : 1)
    const { term } = await cluster.elect('e')
    await eventually('the leader', () => leaders.events.at(-1)?.leader?.term === term)
    await eventually('the change', () => [changes, exact, bare].every(({ events }) => events.length > round))
  }
  const lost = new Promise(resolve => cluster.once('stateLost', ({ service }) => resolve(service)))
  const { folder } = (await askServerStatus(process.env.COROSYNC_SERVICES_SOCKET!)) as ServerStatus
  await site.stopServer('SIGKILL')
  rmSync(folder!, { recursive: true })
  await site.startServer()
  assert.equal(await lost, 'maps')
  await eventually('the resync', () => changes.events.length > 3 && exact.end !== undefined && bare.end !== undefined)
  assert.deepEqual(
    changes.events.map(({ before, value, isResync }) => `${before} ${value} ${isResync}`),
    ['undefined 1 false', '1 2 false', '2 3 false', '3 undefined true'],
  )
  for (const { end } of [exact, bare]) assert.ok(end instanceof RevisionUnavailableError)
  await cluster.close()
}

/** A Node.js client and a client of the call protocol have the same channels in a container's /dev/shm. */
async function manyChannels(site: Site, count = 300): Promise<void> {
  await site.stop('SIGTERM')
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64m', 'tmpfs', '/dev/shm'])
  await site.start()
  const cluster = await connect({ reconnect: true, timeoutMs: 60_000 })
  const client = new CallClient(process.env.COROSYNC_SERVICES_SOCKET!)
  const use = async (_: unknown, i: number) => {
    const channel = await cluster.channel<number | string>(`${i}`)
    const events = (await channel.subscribe())[Symbol.asyncIterator]()
    const served = await client.call('channel.open', { name: `${i}` })
    const stream = await client.call('channel.subscribe', served)
    await channel.publish(i)
    const [first] = (await client.call<EventBatch<{ value: Uint8Array; pid: number }>>('next', stream)).events
    assert.deepEqual([`${Buffer.from(first!.value)}`, first!.pid], [`${i}`, process.pid])
    await client.call('channel.publish', { ...served, value: `${i + 1}` })
    assert.deepEqual([(await events.next()).value.value, (await events.next()).value.value], [i, i + 1])
    return { channel, events }
  }
  const all = await Promise.all(Array.from({ length: count }, use))
  await all[0]!.channel.close()
  assert.equal((await cluster.cpg.members('corosync-ts channel 0')).length, 1)
  client.close()
  await eventually('the server to leave', async () => (await cluster.cpg.members('corosync-ts channel 0')).length === 0)
  await site.stop('SIGTERM')
  await Promise.all([nextReconnect(cluster), site.startDaemon()])
  // The fragments of these messages alternate on the connection.
  const exchange = async ({ channel, events }: (typeof all)[number]): Promise<void> => {
    const value = channel.name.repeat(600_000)
    await channel.publish(value)
    assert.ok((await events.next()).value.value === value)
  }
  await Promise.all(all.slice(-2).map(exchange))
  await cluster.close()
}

export const THIN_CLIENTS = {
  serverReleases,
  manyChannels,
  tenThousandChannels: (site: Site) => manyChannels(site, 10_000),
}
