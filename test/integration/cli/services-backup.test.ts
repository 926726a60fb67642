// `corosync-services backup` and `restore` through an embedded node, and beside a daemon without a coordination server.
// With servers, they run in test/interop/operations.test.ts.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { servicesTool } from '../../../src/cli/services.js'
import { backupCommand } from '../../../src/cli/services-backup.js'
import { REPLY_PART_BYTES } from '../../../src/coordination/calls/long-results.js'
import { connect, replicate, startNode } from '../../../src/index.js'
import { PARTS_AHEAD } from '../../../src/node/operations/backup-calls.js'
import { makeSecrets } from '../../support/access/secrets.js'
import { READY, SingleDaemon } from '../../support/daemon/single-daemon.js'
import { newStateFolder } from '../../support/library/loopback.js'
import { freePort } from '../../support/processes/free-port.js'
import { copyStateFiles } from '../../support/replication/copy-files.js'
import { unless } from '../../support/requirements.js'

const SERVICES = fileURLToPath(new URL('../../../../bin/corosync-services', import.meta.url))
const PREFIX = `corosync-backup-${process.pid}-`

function counter() {
  let count = 0
  return {
    apply: () => ++count,
    snapshot: () => `${count}`,
    restore: (bytes: Uint8Array) => (count = Number(`${Buffer.from(bytes)}`)),
  }
}

/** Keeps the bytes that it gets without copying them. */
function keeper() {
  let parts: Uint8Array[] = []
  return {
    apply: (command: Uint8Array) => parts.push(command),
    snapshot: () => Buffer.concat(parts),
    restore: (bytes: Uint8Array) => (parts = [bytes]),
  }
}

describe('the backup and restore commands of corosync-services', () => {
  const cases: readonly [command: 'backup' | 'restore', args: readonly string[], error: RegExp][] = [
    ['backup', [], /backup needs the name of a file/],
    ['backup', ['-'], /needs a regular file/],
    ['backup', ['a', 'b'], /unexpected argument: 'b'/],
    ['backup', ['a', '--state-dir', 'b'], /unrecognized option '--state-dir'/],
    ['backup', ['a', '--diverged', '--stopped-node', 'b'], /cannot be combined with --diverged/],
    ['restore', ['a', '--state-dir='], /--state-dir must not be empty/],
    ['restore', ['a', '-c', '/none/corosync.conf'], /\/none\/corosync\.conf/],
    ['restore', ['a', '--node-id', '1'], /together replace --config/],
    ['restore', ['a', '--node-id=0', '--cluster-name=c', '--state-dir=d'], /--node-id must be a number from 1/],
  ]
  for (const [command, args, error] of cases) {
    it(`reject the invalid command line '${[command, ...args].join(' ')}'`, () =>
      assert.rejects(backupCommand(command, args, '', { out: assert.fail, err: assert.fail }), error))
  }
})

describe('corosync-services backup over the network', () => {
  it("has the majority replicas of the node's process, and warns of the others", async t => {
    const folder = newStateFolder('corosync-backup-')
    const [secrets, port, path] = [makeSecrets(join(folder, 'secrets')), await freePort(), join(folder, 'backup')]
    const config = { nodeId: 1, clusterName: 'shop', nodes: [{ nodeId: 1, address: '127.0.0.1' }], port }
    const options = { config, engine: 'dgram', encryption: { keyFile: secrets.ringKeyFile }, log: () => {} } as const
    const address = `127.0.0.1:${port}`
    let node = await startNode({ ...options, memoryOnly: true, listen: { ...secrets.listen, address } })
    t.after(() => node.close().finally(() => rmSync(folder, { recursive: true })))
    await (await replicate(node, 'seats', counter())).submit('')
    await replicate(node, 'cursors', counter(), { quorum: 0 })
    const lines: string[] = []
    const terminal = { out: (line: string) => lines.push(line), err: (line: string) => lines.push(line) }
    await backupCommand('backup', [path], '', terminal, { servers: [address], credentialFile: secrets.admin.file })
    assert.match(
      lines.join('\n'),
      /warning: the replica 'cursors' is not covered.*\nwrote \d+ bytes .*, replica "seats"$/,
    )
    await node.close()

    const stateDir = join(folder, 'restored')
    await backupCommand('restore', [path, '--cluster-name=shop', '--node-id=1', '--state-dir', stateDir], '', terminal)
    assert.ok(lines.at(-1)!.includes(`The replica 'seats' is in ${join(stateDir, 'services-shop-1/replica-seats')}`))
    node = await startNode({ ...options, stateDir })
    assert.equal(await (await replicate(node, 'seats', counter())).submit(''), 2)
  })

  it('keeps every byte of states that take many parts and many reads, also in the start after a crash', async t => {
    const folder = newStateFolder('corosync-backup-')
    const [secrets, port, path] = [makeSecrets(join(folder, 'secrets')), await freePort(), join(folder, 'backup')]
    const config = { nodeId: 1, clusterName: 'shop', nodes: [{ nodeId: 1, address: '127.0.0.1' }], port }
    const options = { config, engine: 'dgram', encryption: { keyFile: secrets.ringKeyFile }, log: () => {} } as const
    const address = `127.0.0.1:${port}`
    let node = await startNode({ ...options, memoryOnly: true, listen: { ...secrets.listen, address } })
    t.after(() => node.close().finally(() => rmSync(folder, { recursive: true })))
    const values = Array.from({ length: 4 * (PARTS_AHEAD + 2) }, (_, i) => randomBytes(REPLY_PART_BYTES / 8 + i))
    const entries = new Map(values.map((value, i) => [`${i}`, value.toString('hex')]))
    for (const [key, value] of entries) await node.map('large').set(key, value)
    const first = await replicate(node, 'kept', keeper())
    for (const value of values) await first.submit(value)
    const terminal = { out: () => {}, err: assert.fail }
    await backupCommand('backup', [path], '', terminal, { servers: [address], credentialFile: secrets.admin.file })
    await node.close()

    const [stateDir, crashed] = [join(folder, 'restored'), join(folder, 'crashed')]
    await backupCommand('restore', [path, '--cluster-name=shop', '--node-id=1', '--state-dir', stateDir], '', terminal)
    node = await startNode({ ...options, stateDir })
    assert.ok(isDeepStrictEqual(new Map(await node.map('large').entries()), entries))
    const second = await replicate(node, 'kept', keeper())
    for (const value of values) await second.submit(value)
    copyStateFiles(join(stateDir, 'services-shop-1/replica-kept'), crashed)
    await node.close()

    node = await startNode({ ...options, stateDir })
    const machine = keeper()
    await (await replicate(node, 'kept', machine, { directory: crashed })).submit('')
    assert.ok(machine.snapshot().equals(Buffer.concat([...values, ...values])))
  })
})

describe('corosync-services without a coordination server', { skip: unless('binding') }, () => {
  let daemon: SingleDaemon
  before(async () => {
    daemon = await SingleDaemon.start(PREFIX, { totem: 'cluster_name: shop' })
    await daemon.child.until(READY)
  })
  after(() => daemon?.end())

  it('refuses to write a backup if there is no state', async () => {
    const path = join(daemon.folder, 'nothing')
    const { code, stderr } = await daemon.call(servicesTool, 'backup', path)
    assert.equal(code, 1)
    assert.match(stderr, /there is no state to back up/)
    assert.equal(existsSync(path), false)
  })

  it("names a client's replica, which that client can back up although no service runs", async t => {
    const path = join(daemon.folder, 'replica.backup')
    const client = await connect({ prefix: PREFIX, memoryOnly: true })
    t.after(() => client.close())
    await (await replicate(client, 'seats', counter())).submit('')
    const { services, replicas } = await client.backup(path)
    assert.deepEqual({ services, replicas }, { services: [], replicas: ['seats'] })
    await client.map('orders').set('4711', 1)
    const { code, stderr } = await daemon.run(SERVICES, 'backup', path)
    assert.equal(code, 0, stderr)
    assert.match(stderr, /warning: the replica 'seats' is not covered, because this process does not hold its state/)
  })

  it('backs up the state that connected clients replicate, and restores it for a daemon or an embedded node', async t => {
    const path = join(daemon.folder, 'backup')
    const client = await connect({ prefix: PREFIX, memoryOnly: true })
    t.after(() => client.close())
    await client.map('orders').set('4711', 1)
    assert.match((await daemon.run(SERVICES, 'backup', path)).stdout, /^wrote \d+ bytes to .*\bmaps\b/)

    const byFile = await daemon.call(servicesTool, 'restore', path, '--config', join(daemon.folder, 'corosync.conf'))
    assert.ok(byFile.stdout.includes(join(daemon.folder, 'state/services-shop-7')), byFile.stderr)

    const stateDir = join(daemon.folder, 'embedded')
    const named = await daemon.call(
      servicesTool,
      'restore',
      path,
      '--cluster-name=new',
      '--node-id=2',
      '--state-dir',
      stateDir,
    )
    assert.equal(named.code, 0, named.stderr)
    const nodes = [{ nodeId: 2, address: '127.0.0.1' }]
    const config = { nodeId: 2, nodes, clusterName: 'new', port: await freePort() }
    const restored = await startNode({ config, stateDir, engine: 'dgram' })
    t.after(() => restored.close())
    assert.equal(await restored.map('orders').get('4711'), 1)
  })
})
