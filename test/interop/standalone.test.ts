// The tools against three corosync-node processes on loopback, over TLS. The tests build on each other.

import assert from 'node:assert/strict'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { type ClusterClient, connectClient } from '../../src/client/client.js'
import { CallClient } from '../../src/connection/call-protocol/client.js'
import type { Child } from '../support/processes/child.js'
import { eventually, WAIT_MS } from '../support/processes/eventually.js'
import { freePort } from '../support/processes/free-port.js'
import { isAlive } from '../support/processes/is-alive.js'
import { exampleOf } from '../support/tools/page-examples.js'
import { StandaloneSite } from '../support/tools/standalone-site.js'

describe('the command-line tools with corosync-node servers', { timeout: 300_000 }, () => {
  const site = new StandaloneSite()
  const nodes = new Map<number, Child>()
  const large = 'x'.repeat(500_000)
  let port = 0
  let maxLeaseSeconds = 1
  let client: ClusterClient
  const server = (id: number): string => `127.0.0.${id}:${port}`
  const tool = (line: string, status = 0): Promise<string> => site.run(`services ${line}`, status)
  const upgradeStep = (name: string) => site.run(exampleOf('docs/how-to/upgrade.md', name).replace('corosync-', ''))

  async function start(id: number, ring = `--node-id ${id} --nodes 127.0.0.1,127.0.0.2,127.0.0.3`): Promise<void> {
    const options = `--ring-port ${port} --secrets-dir s/node --listen ${server(id)} --state-dir d${id} --max-lease ${maxLeaseSeconds}`
    nodes.set(id, await site.startNode(`${ring} ${options} --engine ${id === 2 ? 'dgram' : 'auto'}`))
  }

  async function stop(id: number): Promise<void> {
    nodes.get(id)!.kill('SIGTERM')
    assert.equal((await nodes.get(id)!.ended).code, 0)
  }

  async function hold(line: string): Promise<{ wrapper: Child; pid: number }> {
    const wrapper = site.spawn(`services ${line} -- sh -c`, 'echo $$; exec sleep 300')
    await wrapper.until(/^\d+\n/)
    return { wrapper, pid: Number(wrapper.stdout) }
  }

  before(async () => {
    port = await freePort()
    await tool(`init s --host ${[1, 2, 3].map(server)}`)
    site.env.COROSYNC_CREDENTIAL_FILE = 's/admin.json'
    await Promise.all([tool('--ready'), ...[1, 2, 3].map(id => start(id))])
    // A new cluster grants no lock for its longest lease, so that is raised afterwards.
    const local = new CallClient(join(site.home, 'd1/corosync-ts.sock'))
    await local.call('lock.acquire', { name: 'first' }).finally(() => local.close())
    maxLeaseSeconds = 120
    for (const id of [1, 2, 3]) {
      await stop(id)
      await start(id)
    }
    client = await connectClient({
      leaseMs: 120_000,
      timeoutMs: WAIT_MS,
      credentialFile: join(site.home, 's/app.json'),
      servers: server(1),
      label: 'test',
    })
  })
  after(async () => {
    await client?.close()
    await site.end()
  })

  it('report that a new cluster grants no locks during its initial waiting period', async () => {
    const node = await site.startNode(`--secrets-dir s/node --listen ${server(9)} --state-dir d9 --max-lease 600`)
    const ask = (line: string, status: number) =>
      tool(`--server ${join(site.home, 'd9/corosync-ts.sock')} ${line}`.trim(), status)
    const lines = await Promise.all([ask('', 0), ask('lock -n a -- true', 1)])
    for (const line of lines) assert.match(line, /no lock is granted .* in at most \d+ s/)
    await node.stop()
  })

  it('read and write maps and queues', async () => {
    await tool('set m k v')
    assert.equal(await tool('get m k'), 'v\n')
    assert.match(await tool('delete --json m other'), /"existed":false/)
    await tool('get m other', 2)
    await tool('put q job --max-attempts 3')
    assert.equal(await tool('take --lease 120 q -- cat'), 'job\n')
    assert.match(await tool('take --lease 121 q', 1), /allows at most 120000/)
    await tool('take -n q', 2)
    assert.match(await upgradeStep('versions'), /node 3: /)
    assert.match(await upgradeStep('finalize'), /already finalized/)
  })

  it('add a credential that is limited to a name prefix, and revoke it', async () => {
    await client.map('shop/m').set('k', 1)
    await tool('credential add shop shop.json --role admin --prefix shop/')
    assert.equal(statSync(join(site.home, 'shop.json')).mode & 0o777, 0o600)
    assert.match(await tool('credential add shop again.json', 1), /already a credential/)
    assert(!existsSync(join(site.home, 'again.json')))
    assert.match(await tool('credential list'), /^shop +admin +cluster +shop\/$/m)
    assert.equal(await tool('--credential-file shop.json'), 'map shop/m: 1 entry\nstorage: on disk\n')
    assert.match(await tool('--credential-file shop.json backup b', 1), /without a prefix/)
    await tool('credential revoke shop')
    assert.match(await tool('--credential-file shop.json lock shop/a -- true', 125), /revoked/)
  })

  it('list a lock holder, and withdraw an interrupted lock request', async () => {
    const { wrapper } = await hold('lock --lease 120 a')
    assert.match(await tool(''), /lock a: held by client .*client test: on node 1 with the credential 'app'/s)
    await tool('lock -n a -- true', 1)
    const waiter = site.spawn('services lock a -- true')
    await eventually(async () => (await client.locks())[0]?.waiting.length)
    waiter.kill('SIGINT')
    assert.equal((await waiter.ended).signal, 'SIGINT')
    assert.deepEqual((await client.locks())[0]?.waiting, [])
    wrapper.kill('SIGTERM')
    await wrapper.ended
  })

  it('release the lock of a command that leaves a daemon running, over TLS and the Unix socket', async t => {
    const script = `setsid -f sh -c 'echo $$; exec sleep 300 >&-' 2>&- | cat`
    for (const target of ['', `--server ${join(site.home, 'd1/corosync-ts.sock')}`]) {
      const wrapper = site.spawn(`services ${target} lock --lease 120 deploy -- sh -c`, script)
      await wrapper.until(/^\d+\n/)
      const pid = Number(wrapper.stdout)
      t.after(() => isAlive(pid) && process.kill(pid))
      assert.equal((await wrapper.ended).code, 0)
      await tool('lock -n deploy -- true')
      assert(isAlive(pid))
    }
  })

  // Only leases that must expire are short, and an earlier expiry has the same result.
  it('stop a command run under a lock before the next holder starts, if the locking tool is killed or frozen', async () => {
    const [killed, frozen] = await Promise.all([hold('lock --lease 8 a'), hold('elect --lease 8 b')])
    killed.wrapper.kill('SIGKILL')
    frozen.wrapper.kill('SIGSTOP')
    await Promise.all([
      client.lock('a', () => assert(!isAlive(killed.pid))),
      client.elect('b', () => assert(!isAlive(frozen.pid))),
    ])
    frozen.wrapper.kill('SIGCONT')
    assert.equal((await frozen.wrapper.ended).code, 124)
  })

  it('keep a command and a watch running while their servers restart', async () => {
    const servers = `--server ${server(2)},${server(3)}`
    const watch = site.spawn(`services ${servers} watch m`)
    const [{ wrapper }] = await Promise.all([hold(`${servers} lock --lease 120 c`), watch.until(/set\tk\tv/)])
    for (const id of [2, 3]) {
      await stop(id)
      await client.map('m').set('k', id)
      await start(id)
    }
    await watch.until(/^set\tk\tv\nset\tk\t2\nset\tk\t3\n$/)
    await watch.stop()
    wrapper.kill('SIGTERM')
    assert.equal((await wrapper.ended).code, 143, wrapper.stderr)
  })

  it('change the node list', async () => {
    await tool('node add 4 127.0.0.5')
    await tool('node set-address 4 127.0.0.4')
    await start(4, '--join 127.0.0.1 --address 127.0.0.4')
    assert.match(await tool('node list'), /^4 +127.0.0.4 +running$/m)
    assert.match(await tool('--server d4/corosync-ts.sock node remove 4', 1), /through another node/)
    assert.match(await tool('credential add late late.json'), /late.json may lack node 4/)
    await tool('node remove 4')
    assert.equal((await nodes.get(4)!.ended).code, 1)
    assert.match(nodes.get(4)!.stderr, /corosync-services node add 4 HOST/)
    assert.doesNotMatch(nodes.get(4)!.stderr, /addNode/)
    assert.match(await tool('node'), /no shared item named 'node'/)
  })

  it("take a backup without the availability manager's state, and restore it on a single node", async () => {
    for (const key of 'abcde') await client.map('large').set(key, large)
    assert.match(await tool('backup b'), /^wrote \d+ bytes to b: all services\n$/)
    await site.run('node --restore b --keep-credentials')
    const node = await site.startNode()
    assert((await tool(`--server ${site.socket} get large e`)) === `${large}\n`)
    assert.match(await tool(`--server ${site.socket} backup c`), /^wrote \d+ bytes to c: all services\n$/)
    assert(readFileSync(join(site.home, 'c')).includes('amf'))
    assert.match(await tool(`--server ${site.socket} node add 2 127.0.0.2`, 1), /no node can join/)
    await node.stop()
  })

  it('stop a command run under a lock when the majority is lost, explain why, and can force a recovery', async () => {
    await client.close()
    const { wrapper, pid } = await hold('lock --lease 8 d')
    await Promise.all([2, 3].map(id => nodes.get(id)!.stop()))
    await eventually(() => !isAlive(pid))
    const [quorum, list] = await Promise.all([site.run('explain quorum'), tool('node list')])
    assert.match(quorum, /^Only a partition with a majority.*need 2 of the 3 voters/s)
    assert.match(list, /^3 .* absent$/m)
    await tool('--ready --timeout 0', 2)
    assert.match(await tool('--force-recovery', 1), /exactly one --server/)
    assert.match(await tool(`--force-recovery --server ${server(1)}`), /^all services: continuing/)
    await site.spawn('services node remove 2').until(/together: node remove 2,3/)
    await tool('node remove 2,3')
    assert.equal(await tool('get m k'), '3\n')
    assert.equal((await wrapper.ended).code, 124)
  })
})
