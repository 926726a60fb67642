// A host that has stored state, with a real daemon: what its clients and servers do while that state is not read.

import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { servicesTool } from '../../../src/cli/services.js'
import { type Cluster, connect } from '../../../src/index.js'
import { readHostReports } from '../../../src/replication/stored-hosts.js'
import { READY, SingleDaemon } from '../../support/daemon/single-daemon.js'
import { Child } from '../../support/processes/child.js'
import { until, WAIT_MS } from '../../support/processes/eventually.js'
import { unless } from '../../support/requirements.js'

const SERVICES = fileURLToPath(new URL('../../../../bin/corosync-services', import.meta.url))
let hosts = 0

async function startHost(t: TestContext) {
  const prefix = `corosync-stored-${process.pid}-${++hosts}-`
  const daemon = await SingleDaemon.start(prefix, { totem: 'cluster_name: shop' })
  t.after(() => daemon.end())
  await daemon.child.until(READY)
  return {
    daemon,
    data: join(daemon.folder, 'data'),
    marker: join(daemon.folder, 'state/marker-services-shop-7'),
    /** Runs `use` with a client, and with a server unless `options` is undefined. */
    async run(
      options: readonly string[] | undefined,
      use: (client: Cluster, server?: Child) => Promise<unknown>,
      more = {},
    ) {
      const server =
        options && new Child(process.execPath, [SERVICES, 'serve', ...options], { env: daemon.environment })
      const client = await connect({ prefix, log: () => {}, ...more })
      client.context.serverSocket = daemon.environment.COROSYNC_SERVICES_SOCKET
      try {
        await server?.until(/serves programs/)
        await use(client, server)
      } finally {
        await client.close()
        server?.kill('SIGTERM')
        await server?.ended
      }
    },
  }
}

const read = (client: Cluster) => client.map('orders').get('first')

async function store(client: Cluster): Promise<void> {
  await expectEmpty(client)
  await client.map('orders').set('first', 'paid')
}

async function expectBlocked(client: Cluster): Promise<void> {
  let hasRead = false
  read(client).then(
    () => {
      hasRead = true
    },
    () => {},
  )
  await until('the reason', WAIT_MS, async () => {
    assert.equal(hasRead, false)
    const maps = (await client.serviceStatus()).find(({ service }) => service === 'maps')
    return maps?.notReadyReason?.startsWith('node 7 has a state directory that has not been read') || undefined
  })
}

async function expectValue(client: Cluster, value: string | undefined): Promise<void> {
  // A call waits only 10 s for quorum, and a server may need longer to start.
  await client.ready({ waitMs: WAIT_MS })
  assert.equal(await read(client), value)
}

const expectEmpty = (client: Cluster) => expectValue(client, undefined)

describe('a host with coordination state on disk', { skip: unless('binding') }, () => {
  it('does not serve an empty state in its place, unless recovery is forced', async t => {
    const { daemon, data, marker, run } = await startHost(t)
    await run(['--state-dir', data], store)
    for (const options of [['--memory-only'], ['--state-dir', join(daemon.folder, 'typo')]]) {
      await run(options, async (client, server) => {
        await expectBlocked(client)
        await server?.until(/also stored state in .*data\/services-shop-7/)
      })
    }
    await run(undefined, async client => {
      await expectBlocked(client)
      assert.deepEqual(await client.forceRecovery(), ['maps'])
      await expectEmpty(client)
    })
    await run(['--state-dir', data], client => expectValue(client, 'paid'))

    for (const name of ['data', 'typo']) rmSync(join(daemon.folder, name), { recursive: true })
    await run(['--memory-only'], expectEmpty)
    assert.equal(existsSync(marker), false)
  })

  it('refuses a server beside the folder of another cluster name, until that is renamed', async t => {
    const { daemon, data, marker, run } = await startHost(t)
    await run(['--state-dir', data], store)
    // As if the cluster had had no name so far.
    const [former, folder] = [join(data, 'services-port-5405-7'), join(data, 'services-shop-7')]
    renameSync(folder, former)
    rmSync(marker)
    const { code, stderr } = await daemon.run(SERVICES, 'serve', '--state-dir', data)
    assert.equal(code, 1)
    assert.ok(stderr.includes(`mv '${former}' '${folder}'`), stderr)
    assert.equal(existsSync(folder), false)
    await run(undefined, expectBlocked)
    renameSync(former, folder)
    await run(['--state-dir', data], client => expectValue(client, 'paid'))
  })

  it('detects that state after a restore, and even if the file that records its location is damaged', async t => {
    const { daemon, data, marker, run } = await startHost(t)
    const backup = join(daemon.folder, 'backup')
    await run(undefined, client => store(client).then(() => client.backup(backup)), { memoryOnly: true })
    const config = join(daemon.folder, 'corosync.conf')
    assert.equal((await daemon.call(servicesTool, 'restore', backup, '--config', config, '--state-dir', data)).code, 0)
    await run(undefined, client =>
      until('the report', WAIT_MS, async () => (await readHostReports(client)).get(7)?.hasStoredState || undefined),
    )

    await daemon.call(servicesTool, 'restore', backup, '--config', config, '--state-dir', join(daemon.folder, 'trial'))
    assert.match(readFileSync(marker, 'utf8'), /"folders":.*data\/services-shop-7.*trial\/services-shop-7"]/)
    const { code, stderr } = await daemon.call(servicesTool, '--force-recovery')
    assert.equal(code, 1)
    assert.match(stderr, /start the coordination server first/)

    writeFileSync(marker, '{"fol')
    await run(undefined, async client => {
      await expectBlocked(client)
      rmSync(marker)
      await expectEmpty(client)
    })

    renameSync(join(data, 'services-shop-7'), join(daemon.folder, 'state/services-shop-7'))
    await run(undefined, expectBlocked)
  })

  it('refuses an outdated copy of its state directory, and a directory on an unmounted volume', async t => {
    const { daemon, data, marker, run } = await startHost(t)
    const folder = join(data, 'services-shop-7')
    await run([], expectEmpty)
    cpSync(join(daemon.folder, 'state/services-shop-7'), folder, { recursive: true })
    await run(['--state-dir', data], store)
    assert.match((await daemon.run(SERVICES, 'serve')).stderr, /has since used its copy .*data\/services-shop-7/)

    writeFileSync(marker, JSON.stringify({ ...JSON.parse(readFileSync(marker, 'utf8')), mounts: { [folder]: data } }))
    rmSync(folder, { recursive: true })
    assert.match((await daemon.run(SERVICES, 'serve', '--state-dir', data)).stderr, /data is not mounted/)
    assert.equal(existsSync(folder), false)
    rmSync(join(daemon.folder, 'state/services-shop-7'), { recursive: true })
    await run([], expectBlocked)
  })

  it('refuses an unusable configured state directory, and refuses writes if the default is unusable', async t => {
    const { daemon, data, marker, run } = await startHost(t)
    mkdirSync(data)
    for (const name of ['data', 'state']) writeFileSync(join(daemon.folder, name, 'services-shop-7'), '')
    const { code, stderr } = await daemon.run(SERVICES, 'serve', '--state-dir', data)
    assert.equal(code, 1)
    assert.match(stderr, /data\/services-shop-7 cannot be used: ENOTDIR/)
    await run([], async (client, server) => {
      await expectEmpty(client)
      await server?.until(/cannot store shared state on disk/)
      await assert.rejects(store(client), { applied: 'no', message: /cannot use its directory: .*services-shop-7/ })
    })
    assert.equal(existsSync(marker), false)
  })
})

describe('a client of a daemon whose state is in memory only', { timeout: 280_000 }, () => {
  const refusal = {
    code: 'CS_ERR_FAILED_OPERATION',
    applied: 'no',
    message: /on node 7; run 'corosync-services serve'/,
  }

  it('cannot store a job without a coordination server, unless it asks for memory', async t => {
    const { run } = await startHost(t)
    await run(undefined, client => assert.rejects(client.queue('mails').put('receipt'), refusal))
    await run(undefined, client => client.queue('mails').put('receipt'), { memoryOnly: true })
  })

  it('stores data through a server that has asked for memory', async t => {
    const { run } = await startHost(t)
    await run(['--memory-only'], store)
  })

  it('stores data through a server that has not, if the client has', async t => {
    const { daemon, run } = await startHost(t)
    writeFileSync(join(daemon.folder, 'state/services-shop-7'), '')
    const use = async (client: Cluster) => {
      await store(client)
      await assert.rejects(client.ready({ waitMs: 0 }), /maps: this node refuses writes/)
    }
    await run([], use, { memoryOnly: true })
  })
})
