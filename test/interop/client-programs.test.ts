// Programs that use corosync-ts/client with a real corosync-node: bundled, on each runtime, from the manual, and sick.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { createConnection, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { after, before, describe, it, type TestContext } from 'node:test'
import tls from 'node:tls'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { type ClusterClient, connect } from '../../src/client.js'
import { NetworkClient, tokenHandshake } from '../support/access/network-client.js'
import { makeSecrets } from '../support/access/secrets.js'
import { Child } from '../support/processes/child.js'
import { eventually, WAIT_MS } from '../support/processes/eventually.js'
import { freePort } from '../support/processes/free-port.js'
import { RUNTIMES, type Runtime } from '../support/processes/runtimes.js'
import { isStopped } from '../support/processes/stopped.js'
import { interopSkip } from '../support/testbed/testbed.js'
import { exampleOf } from '../support/tools/page-examples.js'
import { StandaloneSite } from '../support/tools/standalone-site.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const PAGE = 'docs/how-to/clients.md'
/** 40 kB of it are the program of the lease thread. */
const BUNDLE_BYTES_MAX = 240_000

/** It exits by itself, so `close` and a failed `connect` must leave nothing running. */
const TOUR = `
import assert from 'node:assert/strict'
const [module, json] = process.argv.slice(2)
const { options, refused } = JSON.parse(json)
const { connect } = await import(module)
const first = async stream => { for await (const { value } of stream) return value }

for (const [wrong, code] of refused) await assert.rejects(connect({ ...options, ...wrong }), { code })
const client = await connect(options)
const map = client.map('tour', { bytes: true })
const changes = await map.watch()
const bytes = new Uint8Array(300_000).map((_, i) => i % 251)
await client.lock('tour', () => map.set('k', bytes))
assert.equal(Buffer.compare(await first(changes), bytes), 0)
await map.clear()
assert.deepEqual(await Promise.all([1, 2, 3].map(() => client.map('tour').increment('n'))), [1, 2, 3])
assert.equal((await client.elect('tour', { value: 'url' }, () => client.leader('tour'))).value, 'url')
await client.queue('tour').put('job')
const job = await client.queue('tour').take()
await job.done()
const channel = await client.channel('tour')
const events = await channel.subscribe()
await channel.publish('event')
console.log(job.value, await first(events))
await client.close()
`

/** It blocks as soon as it has its first lock. Without top-level await, it can be bundled as CommonJS. */
const BLOCKING = `
import { connect } from 'corosync-ts/client'
connect({ ...JSON.parse(process.argv[2]), leaseMs: 2000 }).then(async client => {
  await client.queue('blocking').put('job')
  const [lock, job] = await Promise.all([client.lock('blocking'), client.queue('blocking').take()])
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2100)
  console.log(String(lock.isHeld && job.isHeld))
  await job.done()
  await client.close()
})
`

const FOLLOWER = `
import { connect } from 'corosync-ts/client'
const client = await connect(JSON.parse(process.argv[2]))
await (await client.channel('busy')).subscribe({ filter: () => false })
const changes = await client.map('busy').watch()
console.log('following')
for await (const { key } of changes) console.log(key)
`

describe('the corosync-ts/client package', { skip: interopSkip(), timeout: 3 * WAIT_MS }, () => {
  const site = new StandaloneSite()
  const secrets = makeSecrets(join(site.home, 'secrets'))
  const otherCa = makeSecrets(join(site.home, 'other')).ca
  const options = { servers: '', credentialFile: secrets.app.file }
  let client: ClusterClient

  function start(t: TestContext, source: string, args: readonly string[] = [], runtime: Runtime = 'node'): Child {
    const [command, ...flags] = RUNTIMES[runtime]
    writeFileSync(join(site.home, 'main.mjs'), source)
    // The client must verify its servers in spite of the first variable.
    const env = { ...site.env, NODE_TLS_REJECT_UNAUTHORIZED: '0', DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' }
    const child = new Child(command, [...flags, 'main.mjs', ...args], { env, cwd: site.home })
    t.after(() => child.stop())
    return child
  }

  async function outputOf(child: Child): Promise<string> {
    assert.equal((await child.ended).code, 0, child.stderr)
    return child.stdout
  }

  async function tour(t: TestContext, module: string, runtime: Runtime): Promise<void> {
    const refused = [
      [{ ca: otherCa }, 'CS_ERR_SECURITY'],
      [{ servers: await misnamedServer(t) }, 'CS_ERR_SECURITY'],
      [{ token: 'wrong' }, 'CS_ERR_ACCESS'],
    ]
    assert.equal(await outputOf(start(t, TOUR, [module, JSON.stringify({ options, refused })], runtime)), 'job event\n')
  }

  /** Forwards an address that is not in the certificate to the node. */
  async function misnamedServer(t: TestContext): Promise<string> {
    const port = Number(options.servers.split(':')[1])
    const proxy = createServer(socket => pipeline(socket, createConnection(port, '127.0.0.1'), socket, () => {}))
    t.after(() => proxy.close())
    await once(proxy.listen(port, '127.0.0.2'), 'listening')
    return `127.0.0.2:${port}`
  }

  before(async () => {
    mkdirSync(join(site.home, 'node_modules'))
    symlinkSync(ROOT, join(site.home, 'node_modules/corosync-ts'))
    writeFileSync(join(site.home, 'package.json'), '{ "dependencies": { "corosync-ts": "*" } }')
    options.servers = `127.0.0.1:${await freePort()}`
    await site.startNode(`--secrets-dir secrets/node --listen ${options.servers} --max-lease 5`)
    client = await connect(options)
  })
  after(async () => {
    await client?.close()
    await site.end()
  })

  it('runs the first example of the manual', async t => {
    assert.equal(await outputOf(start(t, exampleOf(PAGE, 'first'))), '1\n')
  })

  it("runs the manual's Next.js route, which reconnects after its client has closed", async t => {
    await client.map('visits').clear()
    const request = 'console.log(await (await GET()).text()); await (await getClient()).close()\n'
    assert.equal(await outputOf(start(t, exampleOf(PAGE, 'next') + request + request)), '{"visits":1}\n{"visits":2}\n')
  })

  it("runs the manual's example queue worker, which exits on SIGTERM", async t => {
    const worker = start(t, exampleOf(PAGE, 'worker'))
    const id = await client.queue('mail').put('hello')
    await worker.until(/hello/)
    worker.kill('SIGTERM')
    assert.equal(await outputOf(worker), 'hello\n')
    assert.equal(await client.queue('mail').get(id), undefined)
  })

  it('is not delayed by another client that is frozen, or that never reads', async t => {
    const [map, channel, value] = [client.map('busy'), await client.channel('busy'), 'x'.repeat(200_000)]
    await map.set('k', value)
    const frozen = start(t, FOLLOWER, [JSON.stringify(options)])
    await frozen.until(/following/)
    frozen.kill('SIGSTOP')
    await eventually(() => isStopped(frozen.process.pid!))
    const deaf = new NetworkClient(options.servers, secrets.ca, tokenHandshake(secrets.app.token))
    t.after(() => deaf.socket.destroy())
    await deaf.next('hello')
    deaf.socket.pause()
    // More than the socket's buffers and the server's limit of unread replies.
    const unread = Promise.all(Array.from({ length: 150 }, () => deaf.call('map.get', { map: 'busy', key: 'k' })))
    // The client would leave a server that stalls.
    const disconnected = t.mock.fn()
    client.on('disconnect', disconnected)
    for (let i = 0; i < 40; i++) await Promise.all([map.set('k', value + i), channel.publish(value), map.get('k')])
    await map.set('last', '')
    assert.equal(disconnected.mock.callCount(), 0)
    frozen.kill('SIGCONT')
    deaf.socket.resume()
    await Promise.all([unread, frozen.until(/last/)])
  })

  for (const runtime of Object.keys(RUNTIMES) as Runtime[])
    it(`uses every service over TLS on ${runtime}, and verifies the server`, t =>
      tour(t, 'corosync-ts/client', runtime))

  for (const runtime of Object.keys(RUNTIMES) as Runtime[])
    it(`keeps a lock and a job while the event loop is blocked on ${runtime}, also in minified bundles`, async t => {
      const args = [JSON.stringify(options)]
      assert.equal(await outputOf(start(t, BLOCKING, args, runtime)), 'true\n')
      for (const [format, outfile] of [
        ['esm', 'blocking.mjs'],
        ['cjs', 'blocking.cjs'],
      ] as const) {
        const stdin = { contents: BLOCKING, resolveDir: site.home }
        await build({ stdin, outfile: join(site.home, outfile), bundle: true, minify: true, platform: 'node', format })
        assert.equal(await outputOf(start(t, `import './${outfile}'`, args, runtime)), 'true\n', format)
      }
    })

  it('keeps a lock while the event loop is blocked if only the main thread trusts the CA by default', {
    skip: !('setDefaultCACertificates' in tls) && 'needs Node.js 22.19',
  }, async t => {
    const trust = `import tls from 'node:tls'; tls.setDefaultCACertificates([${JSON.stringify(secrets.ca)}])`
    const args = [JSON.stringify({ servers: options.servers, token: secrets.app.token })]
    assert.equal(await outputOf(start(t, trust + BLOCKING, args)), 'true\n')
  })

  it('works as a small bundle that contains no engine, state machines or native code', async t => {
    const outfile = join(site.home, 'bundle.mjs')
    const stdin = { contents: "export * from 'corosync-ts/client'", resolveDir: site.home }
    const { metafile } = await build({
      stdin,
      outfile,
      bundle: true,
      minify: true,
      metafile: true,
      platform: 'node',
      format: 'esm',
    })
    const { size } = statSync(outfile)
    t.diagnostic(`${size} bytes`)
    assert.ok(size < BUNDLE_BYTES_MAX, `${size} bytes`)
    const unwanted = /\/src\/(engine|runtime|base\/sys)\/|\/state\.js$|node_modules/
    assert.deepEqual(
      Object.keys(metafile.inputs).filter(file => unwanted.test(file)),
      [],
    )
    await tour(t, './bundle.mjs', 'node')
  })
})
