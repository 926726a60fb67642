// A backup has only the present data, and a watch notices a restore although the backup has no history.

import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { backupCommand } from '../../../../src/cli/services-backup.js'
import { connect } from '../../../../src/client.js'
import { backupStoppedNode, type Cluster, restoreBackup, startNode } from '../../../../src/index.js'
import * as sa from '../../../../src/sa.js'
import { newStateFolder } from '../../../support/library/loopback.js'
import { eventually } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'

const QUIET = { out: () => {}, err: () => {} }
const COUNT = 7_304_918_265
const TIMEOUT = sa.SA_TIME_ONE_MINUTE

async function siteOf(t: TestContext) {
  const folder = newStateFolder('corosync-deleted-')
  const socket = join(folder, 'socket')
  const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], port: await freePort() }
  const running: { close(): Promise<void> }[] = []
  t.after(async () => {
    for (const each of running.reverse()) await each.close()
    rmSync(folder, { recursive: true })
  })
  function options(name: string) {
    mkdirSync(join(folder, name), { recursive: true })
    const listen = { socket, maxLeaseMs: 5000 }
    return { config, stateDir: join(folder, name), engine: 'dgram', listen, log: () => {} } as const
  }
  async function start(name: string): Promise<Cluster> {
    const node = await startNode(options(name))
    running.unshift(node)
    await node.ready()
    return node
  }
  const node = await start('first')
  const client = await connect({ servers: [socket], log: () => {} })
  running.push(client)
  return { socket, node, client, options, start, backup: join(folder, 'backup') }
}

async function ok<Result extends { rc: number }>(call: Promise<Result>): Promise<Required<Result>> {
  const result = await call
  assert.equal(result.rc, sa.SA_AIS_OK)
  return result as Required<Result>
}

async function writeAndDeleteSaData(node: Cluster): Promise<void> {
  const version = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
  sa.saUseCluster(node)
  const { ckptHandle } = await ok(sa.saCkptInitialize({}, version))
  const sizes = { checkpointSize: 200, maxSections: 2, maxSectionSize: 100, maxSectionIdSize: 20 }
  const attributes = { ...sizes, creationFlags: sa.SA_CKPT_WR_ALL_REPLICAS, retentionDuration: sa.SA_TIME_END }
  const flags = sa.SA_CKPT_CHECKPOINT_CREATE | sa.SA_CKPT_CHECKPOINT_WRITE
  const { checkpointHandle } = await ok(sa.saCkptCheckpointOpen(ckptHandle, 'c', attributes, flags, TIMEOUT))
  const [kept, deleted] = [Buffer.from('a'), Buffer.from('gone-section')]
  for (const sectionId of [kept, deleted]) {
    const section = { sectionId, expirationTime: sa.SA_TIME_END }
    await ok(sa.saCkptSectionCreate(checkpointHandle, section, Buffer.from('the end of this is gone-tail')))
  }
  await ok(sa.saCkptSectionOverwrite(checkpointHandle, kept, Buffer.from('kept-section')))
  await ok(sa.saCkptSectionDelete(checkpointHandle, deleted))

  const { msgHandle } = await ok(sa.saMsgInitialize({}, { ...version, majorVersion: 3 }))
  const queue = { creationFlags: sa.SA_MSG_QUEUE_PERSISTENT, size: [99, 99, 99, 99], retentionTime: 0n }
  const { queueHandle } = await ok(sa.saMsgQueueOpen(msgHandle, 'q', queue, sa.SA_MSG_QUEUE_CREATE, TIMEOUT))
  const send = (text: string) =>
    ok(sa.saMsgMessageSend(msgHandle, 'q', { type: 0, version: 0, priority: 0, data: Buffer.from(text) }, TIMEOUT))
  await send('gone-message')
  await ok(sa.saMsgMessageGet(queueHandle, TIMEOUT))
  await send('kept-message')
}

describe('a backup', { timeout: 120_000 }, () => {
  it('has no deleted or overwritten data, whether it is taken in the process, by calls, or from a stopped node', async t => {
    const { socket, node, client, options, backup } = await siteOf(t)
    await writeAndDeleteSaData(node)
    const map = client.map('m')
    await map.set('expired', 'gone-expired', { ttlMs: 1 })
    const channel = await client.channel('c')
    await channel.publish('gone-event', { retainMs: 1 })
    await channel.publish('kept-event', { retainMs: Number.POSITIVE_INFINITY })
    await map.set('key', 'gone-overwritten')
    await map.set('key', 'kept-value')
    await client.map('gone-map').set('key', 'gone-cleared')
    await client.map('gone-map').clear()
    const queue = client.queue('q')
    await queue.put('gone-done')
    await (await queue.take()).done()
    await queue.cancel(await queue.put('gone-cancelled'))
    await queue.put('kept-job')
    // The session still has the results of these writes.
    await map.set('count', COUNT - 1)
    await Promise.all([
      map.increment('count'),
      map.transaction({ writes: [{ key: 'gone-key', value: 'gone-deleted' }] }),
    ])
    await Promise.all([node.map('m').delete('gone-key'), node.map('m').delete('count')])

    const found = () => [...new Set(readFileSync(backup, 'latin1').match(RegExp(`(gone|kept)-[a-z]+|${COUNT}`, 'g')))]
    const expected = ['kept-event', 'kept-job', 'kept-message', 'kept-section', 'kept-value']
    const hasOnlyKept = () => `${found().sort()}` === `${expected}`
    await eventually(
      'the expiries',
      () => node.backup(backup).then(hasOnlyKept),
      () => `${found()}`,
    )
    await backupCommand('backup', [backup], '', QUIET, { servers: [socket] })
    assert.deepEqual(found().sort(), expected)
    await node.close()
    await backupStoppedNode(backup, { stateDir: options('first').stateDir })
    assert.deepEqual(found().sort(), expected)
  })

  it('makes a running watch resync after its restore, and lets no watch resume from before it', async t => {
    const { node, client, options, start, backup } = await siteOf(t)
    const map = client.map<string>('m')
    await using watch = await map.watch()
    const changes = watch[Symbol.asyncIterator]()
    const next = async () => (await changes.next()).value!
    await map.set('changed', 'early')
    await map.set('deleted', 'early')
    await node.backup(backup)
    await map.set('changed', 'lost')
    await map.delete('deleted')
    await map.set('added', 'lost')
    const seen = [await next(), await next(), await next(), await next(), await next()]
    await node.close()

    await restoreBackup(backup, options('restored'))
    const restored = await start('restored')
    const resync = [await next(), await next(), await next()]
    assert.deepEqual(resync.map(({ key, value, isResync }) => `${key} ${value} ${isResync}`).sort(), [
      'added undefined true',
      'changed early true',
      'deleted early true',
    ])
    for (const { revision: afterRevision } of seen)
      await assert.rejects(restored.map('m').watch('', { afterRevision }), { name: 'RevisionUnavailableError' })
  })
})
