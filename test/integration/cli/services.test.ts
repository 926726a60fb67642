// corosync-services on a daemon of this machine's loopback.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { servicesTool } from '../../../src/cli/services.js'
import { type Cluster, connect, NoQuorumError, type StateLostEvent } from '../../../src/index.js'
import {
  SA_AIS_OK,
  SA_CKPT_CHECKPOINT_CREATE,
  SA_CKPT_WR_ALL_REPLICAS,
  saCkptCheckpointOpen,
  saCkptFinalize,
  saCkptInitialize,
  saUseCluster,
} from '../../../src/sa.js'
import { READY, SingleDaemon } from '../../support/daemon/single-daemon.js'
import { UnixReceiver } from '../../support/daemon/unix-receiver.js'
import { Child } from '../../support/processes/child.js'
import { eventually, until, WAIT_MS } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'

const SERVICES = fileURLToPath(new URL('../../../../bin/corosync-services', import.meta.url))
const PREFIX = `corosync-services-${process.pid}-`
const IS_READY = { code: 0, stdout: 'ready\n', stderr: '' }
const SINCE = 'since \\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\d\\.\\d{3}Z'

const ATTRIBUTES = {
  creationFlags: SA_CKPT_WR_ALL_REPLICAS,
  checkpointSize: 1000,
  retentionDuration: 0n,
  maxSections: 1,
  maxSectionSize: 1000,
  maxSectionIdSize: 10,
}

describe('corosync-services', { skip: unless('binding') }, () => {
  let daemon: SingleDaemon
  let cluster: Cluster
  let server: Child | undefined
  let statusPort = 0
  before(async () => {
    statusPort = await freePort()
    daemon = await SingleDaemon.start(PREFIX, {
      more: `system {\nstatus_listen: 127.0.0.1:${statusPort}\nstatus_show_names: yes\n}`,
    })
    await daemon.child.until(READY)
    cluster = await connect({ prefix: PREFIX, memoryOnly: true })
  })
  after(async () => {
    await server?.stop()
    await cluster?.close()
    await daemon?.end()
  })

  const run = (...args: readonly string[]) => daemon.call(servicesTool, ...args)
  const metrics = async () => {
    const answer = await fetch(`http://127.0.0.1:${statusPort}/metrics`)
    return (await answer.text()).split('\n').filter(line => line.startsWith('corosync_shared_'))
  }

  it('reports invalid arguments', async () => {
    const wrong = async (...args: readonly string[]) => {
      const { code, stderr } = await run(...args)
      assert.equal(code, 1)
      return stderr.split('\n')[0]
    }
    assert.equal(await wrong('--jsn'), "corosync-services: unrecognized option '--jsn'")
    assert.equal(await wrong('--ready', '--json'), 'corosync-services: --ready cannot be combined with other arguments')
    assert.equal(await wrong('a', 'b'), "corosync-services: unexpected argument: 'b'")
    assert.equal(await wrong('lokc', 'a'), "corosync-services: unknown command 'lokc'; did you mean 'lock'?")
    assert.equal(
      await wrong('sevre', '--memory-only'),
      "corosync-services: unknown command 'sevre'; did you mean 'serve'?",
    )
    assert.equal(await wrong('serve', 'a'), "corosync-services: unexpected argument: 'a'")
    assert.equal(
      await wrong('serve', '--mode=rw'),
      "corosync-services: --mode must be an octal mode such as 660, not 'rw'",
    )
    assert.equal(
      await wrong('serve', '--group=no:such'),
      "corosync-services: --group: there is no group 'no:such' on this host",
    )
    assert.equal(await wrong('--timeout=1'), 'corosync-services: --timeout needs --ready')
    assert.match((await wrong('--ready', '--timeout=soon'))!, /--timeout must be a number of seconds .* not 'soon'/)
    assert.match(
      (await wrong('serve', '--memory-only', '--state-dir=/x'))!,
      /--state-dir cannot be combined with --memory-only/,
    )
    const nowhere = join(daemon.folder, 'none/x')
    const { code, stderr } = await daemon.run(SERVICES, 'serve', '--socket', nowhere)
    assert.equal(code, 1)
    assert.match(stderr, /^corosync-services: cannot listen at .*\/none\/x: there is no folder .*\/none\n/)
    assert.match((await run('--help')).stdout, /^usage: corosync-services/)
  })

  it('lists lock holders and waiters', async () => {
    assert.equal((await run()).stdout, 'there is no shared state\n')
    const lock = await cluster.lock('printer')
    const waiting = cluster.lock('printer')
    const queue = cluster.queue<number>('bills')
    const dead = await queue.put(0)
    await (await queue.take()).fail('no\ncustomer', { retry: false })
    await queue.put(3, { delayMs: 3_600_000 })
    await queue.put(1)
    await queue.put(2)
    const job = await queue.take()
    await cluster.map('orders').set('4711', 1)
    const channel = await cluster.channel('news')
    await channel.publish('rain', { retainMs: Number.POSITIVE_INFINITY })
    saUseCluster(cluster)
    const version = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
    const { ckptHandle } = await saCkptInitialize({}, version)
    assert.equal(
      (await saCkptCheckpointOpen(ckptHandle!, 'state', ATTRIBUTES, SA_CKPT_CHECKPOINT_CREATE)).rc,
      SA_AIS_OK,
    )
    const us = `process ${process.pid} on node 7 ${SINCE}`
    const { code, stdout, stderr } = await daemon.run(SERVICES)
    assert.equal(code, 0, stderr)
    const wanted = [
      `lock printer: held by ${us}`,
      `  ${us} waits`,
      'queue bills: 1 job left, 1 in progress, 1 delayed \\(next due [\\d-]+T[\\d:.]+Z\\), 1 dead letter',
      `  ${us} has job ${job.id}, attempt 1`,
      `  job ${dead} failed after 1 attempt: no\\\\.+customer`,
      'map orders: 1 entry',
      'channel news: 1 program, 1 retained event',
      'checkpoint state: 1 section, opened 1 time',
      'storage: memory only: .+',
    ]
    assert.match(stdout, new RegExp(`^${wanted.join('\n')}\n$`))
    assert.deepEqual(await metrics(), [])

    server = new Child(process.execPath, [SERVICES, 'serve'], { env: daemon.environment })
    await server.until(/serves programs/)
    assert.deepEqual(await run('--ready'), IS_READY)
    assert.match((await run('session', 'list', 'printer')).stdout, new RegExp(`process ${process.pid} on node 7: lock`))
    assert.match((await run('job', 'show', 'bills', `${dead}`)).stdout, /no\\x0acustomer/)
    assert.match((await run('news')).stdout, /^channel news: .*\n$/)
    assert.equal((await run('serve', '--help')).code, 0)
    assert.equal((await run('--', 'serve')).stdout, "there is no shared item named 'serve'\n")
    const misspelt = await run('sevre')
    assert.deepEqual([misspelt.code, misspelt.stdout], [0, "there is no shared item named 'sevre'\n"])
    assert.match(misspelt.stderr, /'sevre' was taken as a name to list; did you mean the command 'serve'\?/)
    const { schema, locks, queues } = JSON.parse((await run('--json')).stdout)
    assert.equal(schema, 'corosync-services/1')
    assert.equal(locks[0].holders[0].fence, lock.fence)
    assert.deepEqual([queues[0].delayed.length, queues[0].dead[0].lastError], [1, 'no\ncustomer'])
    await lock.release()
    await (await waiting).release()
    await job.done()
    await queue.removeDeadLetters('all')
    await saCkptFinalize(ckptHandle!)
    saUseCluster(undefined)
  })

  it('escapes control characters in a name', async () => {
    const lock = await cluster.lock('a\nlock forged\x1b[31m')
    assert.match((await run()).stdout, /^lock a\\x0alock forged\\x1b\[31m: held by /m)
    await lock.release()
  })

  it('reports usage metrics to the daemon while it holds a replica', async () => {
    const lock = await cluster.lock('printer')
    const wanted = [
      'corosync_shared_locks 1',
      'corosync_shared_lock_waiters 0',
      'corosync_shared_orphaned_locks 0',
      'corosync_shared_leaders 0',
      'corosync_shared_jobs 2',
      'corosync_shared_dead_letters 0',
      'corosync_shared_map_entries 1',
      'corosync_shared_retained_events 1',
      'corosync_shared_checkpoints 0',
      'corosync_shared_messages 0',
    ]
    await until('the metrics', WAIT_MS, async () => isDeepStrictEqual(await metrics(), wanted) || undefined)
    const get = async (path: string) => (await fetch(`http://127.0.0.1:${statusPort}/${path}`)).text()
    assert.match(await get('usage.json'), /"name": "printer"/)
    assert.match(await get('metrics'), /^corosync_queue_jobs\{queue="\w+",state="pending"\} [12]$/m)
    await lock.release()
    assert.ok(server)
    server.kill('SIGTERM')
    assert.equal((await server.ended).code, 0, server.stderr)
    await eventually(async () => (await metrics()).length === 0)
  })
})

describe('corosync-services serve', { skip: unless('binding') }, () => {
  /** A daemon, and a client of its coordination server. */
  async function host(t: TestContext, name: string, more = '') {
    const prefix = `corosync-services-${name}-${process.pid}-`
    const daemon = await SingleDaemon.start(prefix, { totem: 'cluster_name: shop', more })
    const servers: Child[] = []
    await daemon.child.until(READY)
    const cluster = await connect({ prefix, handOverMs: 0 })
    cluster.context.serverSocket = daemon.environment.COROSYNC_SERVICES_SOCKET
    const notifications = new UnixReceiver(join(daemon.folder, 'notify'))
    t.after(async () => {
      await cluster.close()
      await Promise.all(servers.map(server => server.stop()))
      notifications.close()
      await daemon.end()
    })
    const serve = async (...args: readonly string[]): Promise<Child> => {
      const env = { ...daemon.environment, NOTIFY_SOCKET: join(daemon.folder, 'notify'), WATCHDOG_USEC: '400000' }
      const received: string[] = []
      notifications.take()
      const server = new Child(process.execPath, [SERVICES, 'serve', ...args], { env })
      servers.push(server)
      await eventually('the server to be ready', () => {
        assert.equal(server.process.exitCode, null, server.stderr)
        received.push(...notifications.take())
        return received.includes('READY=1') && received.at(-1) === 'WATCHDOG=1'
      })
      assert.equal(received.includes('WATCHDOG_USEC=0'), args.includes('--memory-only'))
      assert.deepEqual(await daemon.call(servicesTool, '--ready'), IS_READY)
      return server
    }
    return { daemon, cluster, serve }
  }

  it('is not reported as ready while the daemon is frozen, even if a connection succeeds', {
    timeout: WAIT_MS,
  }, async t => {
    const daemon = await SingleDaemon.start(`corosync-services-frozen-${process.pid}-`)
    t.after(() => daemon.end())
    await daemon.child.until(READY)
    // The tool asks the server only after it has connected to the daemon.
    const server = createServer(socket => {
      daemon.child.kill('SIGSTOP')
      socket.destroy()
    }).listen(daemon.environment.COROSYNC_SERVICES_SOCKET)
    t.after(() => server.close())
    const ready = () => daemon.run(SERVICES, '--ready', '--timeout=0')
    const early = ready()
    await Promise.race([once(server, 'connection'), early])
    daemon.child.kill('SIGSTOP')
    const { code, stderr } = await ready()
    assert.deepEqual([code, stderr], [2, 'corosync-services: not ready after 0 ms: the daemon is not responding\n'])
    assert.equal((await early).code, 2)
    daemon.child.kill('SIGKILL')
    await daemon.child.ended
    assert.equal((await daemon.call(servicesTool, '--ready')).code, 1)
  })

  it("keeps the state in the daemon's state directory, and reports readiness", async t => {
    const { daemon, cluster, serve } = await host(t, 'disk')
    const early = await daemon.call(servicesTool, '--ready', '--timeout=0')
    assert.equal(early.code, 2)
    assert.match(early.stderr, /not ready after 0 ms: no coordination server/)
    const first = await serve()
    cluster.on('stateLost', ({ message }) => assert.fail(message))
    await cluster.map('orders').set('4711', 1)
    const watch = await cluster.map('orders').watch()
    assert.equal((await daemon.call(servicesTool)).stdout, 'map orders: 1 entry\nstorage: on disk\n')
    assert.ok(existsSync(join(daemon.folder, 'state/services-shop-7/maps')))
    await first.stop()
    await assert.rejects(watch[Symbol.asyncIterator]().next(), /closed the connection/)
    // The client waits for the next server, and does not start an empty state.
    const value = cluster.map('orders').get('4711')
    await serve()
    assert.equal(await value, 1)
  })

  it('reports that newer protocol features are held back, and enables them on --finalize-upgrade', async t => {
    const { daemon, serve } = await host(t, 'hold', 'quorum {\nmax_feature_level: 8\n}')
    assert.match((await daemon.call(servicesTool, '--versions')).stderr, /no coordination server/)
    await serve()
    assert.match((await daemon.call(servicesTool)).stdout, /^feature level: 8 of 9: node 7 holds level 8; .*finalize/m)
    assert.match((await daemon.call(servicesTool, '--finalize-upgrade')).stdout, /^finalized: .*locks, maps/)
    assert.match(
      (await daemon.call(servicesTool, '--versions')).stdout,
      /^versions: node 7: [\d.]+\nfeature level: 9\n$/,
    )
  })

  it('lets a client report that a restart has lost the in-memory state', async t => {
    const { cluster, serve } = await host(t, 'memory')
    const first = await serve('--memory-only')
    const events: StateLostEvent[] = []
    cluster.on('stateLost', event => events.push(event))
    await cluster.map('orders').set('4711', 1)
    await cluster.queue('unused').info()
    assert.deepEqual([...new Set((await cluster.serviceStatus()).map(({ storage }) => storage))], ['memory only'])
    first.kill('SIGTERM')
    assert.equal((await first.ended).code, 0, first.stderr)
    await serve('--memory-only')
    assert.equal(await cluster.map('orders').get('4711'), undefined)
    await cluster.queue('unused').info()
    assert.deepEqual(
      events.map(({ service }) => service),
      ['maps'],
    )
  })

  it('takes over the stored state that the availability agent was serving until then', async t => {
    const { daemon, cluster, serve } = await host(t, 'agent', 'amf {\nmode: enabled\n}')
    // --ready covers only the services that the agent has started so far.
    await until('the agent', WAIT_MS, async () =>
      (await cluster.cpg.groups()).find(name => name === 'corosync-ts maps'),
    )
    assert.deepEqual(await daemon.call(servicesTool, '--ready'), IS_READY)
    await cluster.map('orders').set('4711', 1)
    await cluster.close()
    const server = await serve()
    assert.equal((await daemon.call(servicesTool)).stdout, 'map orders: 1 entry\nstorage: on disk\n')
    assert.equal(server.stderr, '')
  })
})

describe('corosync-services --force-recovery', {
  skip: unless('binding'),
}, () => {
  it('lets clients continue without a node that never starts', async () => {
    const prefix = `corosync-services-begin-${process.pid}-`
    const other = '}\nnode {\nnodeid: 8\nring0_addr: 127.0.0.2'
    const daemon = await SingleDaemon.start(prefix, { node: other })
    await daemon.child.until(READY)
    const cluster = await connect({ prefix })
    const recover = async () => {
      const { code, stdout, stderr } = await daemon.run(SERVICES, '--force-recovery')
      assert.equal(code, 0, stderr)
      return stdout
    }
    try {
      assert.equal(
        (await daemon.call(servicesTool, '--force-recovery')).stdout,
        'no service is waiting for missing nodes\n',
      )
      // A call waits only 10 s for quorum, and the tool may need longer.
      const lock = until('the lock', WAIT_MS, () =>
        cluster.lock('printer').catch(error => (error instanceof NoQuorumError ? undefined : Promise.reject(error))),
      )
      await eventually(async () => (await cluster.cpg.groups()).includes('corosync-ts locks'))
      assert.equal(await recover(), 'locks: continuing without the missing nodes\n')
      assert.equal((await lock).name, 'printer')
      const [held] = await cluster.locks()
      assert.equal(held?.name, 'printer')
      assert.equal(await recover(), 'no service is waiting for missing nodes\n')
      assert.deepEqual(await cluster.forceRecovery(), [])
    } finally {
      await cluster.close()
      await daemon.end()
    }
  })
})
