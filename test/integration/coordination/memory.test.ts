// The limits that follow from the memory of the nodes. `npm run campaign memory` measures whether they suffice.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { describe, it, type TestContext } from 'node:test'
import { CallClient } from '../../../src/connection/call-protocol/client.js'
import { memoryOf, replicaBudgetsOf } from '../../../src/connection/core/node-memory.js'
import { LockKind } from '../../../src/coordination/locks/kind.js'
import { locksOf } from '../../../src/coordination/locks/replica.js'
import { spaceOf } from '../../../src/coordination/quota/service-space.js'
import { ClientListener } from '../../../src/node/access/listener.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { isStored, onSmallVolumes } from '../../support/coordination/full-volumes.js'
import { eventually } from '../../support/processes/eventually.js'

const MIB = 2 ** 20
const [ONE, THREE] = [[MIB], [MIB, MIB, MIB]]
const SMALL = replicaBudgetsOf(128 * MIB)
const TOO_BIG = { code: 'CS_ERR_TOO_BIG', applied: 'no' }
const FULL = { code: 'CS_ERR_NO_RESOURCES', message: /memory/ }

async function listen(t: TestContext, node: Cluster) {
  const folder = mkdtempSync(`${tmpdir()}/memory-`)
  t.after(() => rmSync(folder, { recursive: true }))
  await ClientListener.start(node, { socket: `${folder}/socket` })
  return () => {
    const client = new CallClient(`${folder}/socket`)
    client.onEvent = ({ event }) => event === 'closing' && client.close()
    return client
  }
}

async function countStored(length: number, write: (i: number) => Promise<unknown>) {
  return (await Promise.all(Array.from({ length }, (_, i) => isStored(write(i))))).filter(Boolean).length
}

describe("the cluster's memory budget, derived from the node with the least memory,", { timeout: 600_000 }, () => {
  it('limits the request size on all nodes, until that node restarts with more memory', t => {
    const memories = [4096, 4096, 128]
    return onSmallVolumes({ sizes: THREE, memories }, async ({ cluster }) => {
      const node = cluster.node(1)
      const value = new Uint8Array(SMALL.requestBytes)
      await node.map('m').set('k', 1)
      await assert.rejects(node.queue('q', { bytes: true }).put(value), TOO_BIG)
      const client = (await listen(t, node))()
      const set = () => client.call('map.set', { map: 'm', key: 'k', value })
      // Before the server's hello, the client does not know the limit.
      await assert.rejects(set(), TOO_BIG)
      await cluster.node(3).close()
      await cluster.advance(5000)
      await client.call('ping')
      await assert.rejects(set(), TOO_BIG)
      assert.ok(client.socket.bytesWritten < 2 * value.length)
      await cluster.restart(2)
      await assert.rejects(cluster.advanceUntil(cluster.node(2).queue('q', { bytes: true }).put(value)), TOO_BIG)
      memories[2] = 4096
      await cluster.restart(3)
      await cluster.advance(1000)
      await client.call('ping')
      await client
        .call('map.has', { map: 'm', key: 'k', value })
        .catch(({ code }) => assert.equal(code, 'CS_ERR_INVALID_PARAM'))
    })
  })

  it('prevents a watch from resuming if its missed changes would need too much memory', t =>
    onSmallVolumes({ sizes: ONE, memories: [128] }, async ({ cluster }) => {
      const client = (await listen(t, cluster.node(1)))()
      const set = (key: string) => client.call('map.set', { map: 'm', key, value: new Uint8Array(2.5 * MIB) })
      const versions: unknown[] = []
      for (const key of 'abcdef') {
        await set(key)
        versions.push((await client.call('map.get', { map: 'm', key })).version)
      }
      const resume = (afterRevision: unknown) => client.call('map.watch', { map: 'm', afterRevision, entries: false })
      await assert.rejects(resume(versions[0]), { code: 'CS_ERR_NOT_EXIST' })
      await resume(versions[1])
    }))

  it("limits one client's burst of leader election requests, so that another client is still served", t =>
    onSmallVolumes({ sizes: ONE, memories: [128] }, async ({ cluster }) => {
      const node = cluster.node(1)
      const client = (await listen(t, node))()
      await cluster.advanceUntil(node.lock('first'))
      assert((await cluster.advanceUntil(countStored(2000, i => node.elect(`${i}`)))) < 2000)
      await client.call('service.attach', { service: 'locks' })
      const request = { kind: LockKind.ELECTION, name: 'other', isShared: false, mayWait: true, pid: 1, ttlMs: 0 }
      await client.call('lock.request', { ...request, number: 1 })
    }))

  it('is reported as exhausted by the client with too many pending queue.take() calls, and spares others', () =>
    onSmallVolumes({ sizes: THREE, memories: [128, 128, 128] }, async ({ cluster }) => {
      const take = () => cluster.node(1).queue('q'.padEnd(4096)).take()
      await assert.rejects(cluster.advanceUntil(Promise.all(Array.from({ length: 2000 }, take))), FULL)
      await cluster.advance(1000)
      await assert.rejects(cluster.advanceUntil(take()), /a process on node 1 has \d+ such/)
      const other = cluster.node(2).queue('r'.padEnd(4096))
      await cluster.advanceUntil(other.put(1))
      assert.equal((await cluster.advanceUntil(other.take())).value, 1)
    }))

  it('has separate limits for data, locks, queue workers and watches', t =>
    onSmallVolumes({ sizes: ONE, memories: [128] }, async ({ cluster }) => {
      const node = cluster.node(1)
      const connect = await listen(t, node)
      const long = (i: number) => `${i}`.padEnd(MIB / 2)
      const set = (i: number) => node.map('m', { bytes: true }).set(`${i}`, new Uint8Array(MIB))
      assert.equal(await cluster.advanceUntil(countStored(17, set)), 15)
      await assert.rejects(cluster.advanceUntil(set(17)), FULL)

      const first = await cluster.advanceUntil(node.lock(long(9)))
      assert.equal(await cluster.advanceUntil(countStored(3, i => node.lock(long(i)))), 2)
      await first.release()
      const client = connect()
      await client.call('service.attach', { service: 'locks' })
      const lock = { kind: LockKind.LOCK, name: long(8), isShared: false, mayWait: true, pid: 1, ttlMs: 0 }
      for (const number of [1, 1]) await client.call('lock.request', { ...lock, number })
      await assert.rejects(client.call('lock.request', { ...lock, number: 2 }), FULL)
      await assert.rejects(Promise.all(Array.from({ length: 8 }, (_, i) => node.queue(long(i)).take())), FULL)

      const watch = () => client.call('map.watch', { map: 'w', prefix: long(0) })
      const { handle } = await watch()
      for (let i = 0; i < 10; i++) await watch()
      await assert.rejects(watch(), FULL)
      await client.call('close', { handle })
      await watch()

      const late = connect()
      await late.call('session.open', { service: 'maps', leaseMs: 10_000 })
      await late.send({ call: 'map.delete', args: { map: 'm', key: '0' }, sequence: 1 })
      await cluster.advanceUntil(set(17))
      client.close()
      await eventually('the release', () => memoryOf(node).watchBytes === 0)
    }))

  it('limits new client sessions, but lets existing sessions resume', () =>
    onSmallVolumes({ sizes: ONE, memories: [128] }, async ({ cluster }) => {
      await cluster.advanceUntil(cluster.node(1).lock('l'))
      const replica = locksOf(cluster.node(1)).replica.clients.replica!
      const terms = { credentialId: '', credentialName: '', label: '', leaseMs: 9000, maxLeaseMs: 9000 }
      const open = (id: number) => replica.submitForSessions({ kind: 'open', id, ...terms })
      assert.equal(await cluster.advanceUntil(countStored(SMALL.sessions + 1, open)), SMALL.sessions)
      await replica.submitForSessions({ kind: 'resume', id: 1, epoch: 1, credentialId: '' })
    }))

  it('is overridden by a configured storage quota, with a warning', () =>
    onSmallVolumes({ sizes: ONE, memories: [128], quotas: [64 * MIB] }, async ({ cluster, lines }) => {
      await cluster.node(1).map('m').set('k', 1)
      assert.equal(spaceOf(cluster.node(1)).services.get('maps')!.dataLimit!.bytes, 64 * MIB)
      assert.match(lines.join(), /has enough memory for 16777216 bytes of data, but the quota is 67108864/)
    }))
})

describe('the storage quota', { timeout: 600_000 }, () => {
  it('counts the overhead of each queue and map exactly, for writers on all nodes', () =>
    onSmallVolumes({ sizes: THREE, quotas: [20_000] }, async ({ cluster }) => {
      const on = (i: number) => cluster.nodes[i % 3]!
      const fill = (write: (i: number) => Promise<unknown>) => cluster.advanceUntil(countStored(90, i => write(10 + i)))
      assert.equal(await fill(i => on(i).queue(`${i}`).put(1)), Math.floor(20_000 / (131 + 2050)))
      await fill(i => on(i).queue(`${i}`).clear())
      assert.equal(await fill(i => on(i).map(`${i}`).set('k', 1)), Math.floor(20_000 / (132 + 132)))
    }))
})
