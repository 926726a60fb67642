// Real clients whose event loop is blocked, on the Unix socket of a real corosync-node.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { ClusterClient as Client } from '../../../src/client/client.js'
import { ClientConnection } from '../../../src/client/client-connection.js'
import { SYSTEM_ENVIRONMENT } from '../../../src/client/connector.js'
import { LeaseThread } from '../../../src/client/lease-thread.js'
import { clientSettingsOf } from '../../../src/client/settings.js'
import { ClosedError, type ClusterClient, connect, WaitTimeoutError } from '../../../src/client.js'
import { SYSTEM_TIMERS } from '../../../src/connection/core/timers.js'
import { Child } from '../../support/processes/child.js'
import { eventually, WAIT_MS } from '../../support/processes/eventually.js'
import { StandaloneSite } from '../../support/tools/standalone-site.js'

const LEASE_MS = 3000
/** The cluster releases a lock at most 2 s after the lease. */
const BEYOND_LEASE_MS = LEASE_MS + 2500

/** `block` returns when the test calls `resume`. `name` is unique to the test. */
const PRELUDE = `
import { once } from 'node:events'
import { existsSync, writeSync } from 'node:fs'
import { connect } from '${import.meta.resolve('corosync-ts/client')}'
const name = process.argv[1]
const threads = []
process.on('worker', thread => threads.push(thread))
const open = options => connect({ leaseMs: ${LEASE_MS}, ...options })
const print = (...values) => writeSync(1, values.join(' ') + '\\n')
function block() {
  print('blocked')
  while (!existsSync(name)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
}
`

const site = new StandaloneSite()
let rival: ClusterClient
let programs = 0

function start(t: TestContext, source: string, flags: readonly string[] = [], variables: object = {}) {
  const name = `program-${++programs}`
  const args = [...flags, '--input-type=module', '-e', PRELUDE + source, name]
  const child = new Child(process.execPath, args, { env: { ...site.env, ...variables }, cwd: site.home })
  t.after(() => child.stop())
  const output = async (): Promise<string> => {
    writeFileSync(join(site.home, name), '')
    assert.equal((await child.ended).code, 0, child.stderr)
    return child.stdout.replace('blocked\n', '').trim()
  }
  const keepsLock = async (): Promise<void> => {
    await child.until(/blocked\n/)
    await assert.rejects(rival.lock(name, { waitMs: BEYOND_LEASE_MS }), WaitTimeoutError)
  }
  const losesLock = async (): Promise<void> => {
    await child.until(/blocked\n/)
    await rival.lock(name, { waitMs: WAIT_MS }, () => {})
  }
  return { name, child, output, keepsLock, losesLock }
}

before(async () => {
  await site.startNode()
  rival = await connect({ servers: site.socket })
  await rival.lock('first', () => {})
})
after(async () => {
  await rival?.close()
  await site.end()
})

describe('a client whose event loop is blocked', { concurrency: true, timeout: 3 * WAIT_MS }, () => {
  it('keeps its lock, leadership and job with one thread for all clients, each under its own limit', async t => {
    const { output, keepsLock } = start(
      t,
      `const clients = await Promise.all([open(), open(), open(), open({ maxBlockedMs: 1 }), open()])
      await clients[2].queue(name).put('job')
      const held = await Promise.all([
        clients[0].lock(name), clients[1].elect(name), clients[2].queue(name).take(),
        clients[3].lock('limited'), clients[4].lock('closed'),
      ])
      await clients[4].close()
      block()
      print(threads.length, held.map(each => each.isHeld))
      await held[2].done()
      for (const client of clients) await client.close()`,
    )
    await keepsLock()
    assert.equal(await output(), '1 true,true,true,false,false')
  })

  it('keeps a lock that it has just got, without running the preloaded modules again', async t => {
    writeFileSync(join(site.home, 'preload.cjs'), "if (!require('worker_threads').isMainThread) process.exit(3)")
    const { child, output, keepsLock } = start(
      t,
      `const client = await open()
      await client.lock(name, lock => (block(), lock.map(name).set('k', 1)))
      await client.close()`,
      [],
      { NODE_OPTIONS: '--require ./preload.cjs' },
    )
    await keepsLock()
    assert.equal((await output()) + child.stderr, '')
  })

  it('keeps its lock after the thread has failed, and warns', async t => {
    const { child, output, keepsLock } = start(
      t,
      `const client = await open()
      const lock = await client.lock(name)
      threads[0].terminate()
      await once(process, 'worker')
      block()
      print(threads.length, lock.isHeld)
      await client.close()`,
    )
    await keepsLock()
    assert.equal(await output(), '2 true')
    assert.match(child.stderr, /The thread that renews leases .* has failed, and restarts/)
  })

  it('keeps its ephemeral entries without a lock if maxBlockedMs is set', async t => {
    const { name, output, losesLock } = start(
      t,
      `const client = await open({ maxBlockedMs: 60_000 })
      await client.map(name).set('k', 1, { ephemeral: true })
      // This lock outlasts the lease of the entry.
      await (await open({ maxBlockedMs: 0, leaseMs: ${2 * LEASE_MS} })).lock(name)
      block()
      process.exit()`,
    )
    await losesLock()
    assert.equal(await rival.map(name).get('k'), 1)
    await output()
  })

  it('loses its lock with maxBlockedMs: 0, and has no thread', async t => {
    const { output, losesLock } = start(
      t,
      `const client = await open({ maxBlockedMs: 0 })
      const lock = await client.lock(name)
      block()
      print(threads.length, lock.isHeld)
      await client.close()`,
    )
    await losesLock()
    assert.equal(await output(), '0 false')
  })

  for (const signal of ['SIGSTOP', 'SIGKILL'] as const)
    it(`loses its lock after ${signal}`, async t => {
      const { child, losesLock } = start(t, 'await (await open()).lock(name); block()')
      await child.until(/blocked\n/)
      child.kill(signal)
      await losesLock()
    })
})

describe('the thread that renews leases', { timeout: 3 * WAIT_MS }, () => {
  it('does not start for maps, channels, listings or new jobs, and serves successive clients', async t => {
    const { output } = start(
      t,
      `const client = await open()
      await client.map(name).set('k', 1, { ephemeral: true })
      await client.queue(name).put('job')
      await (await client.channel(name)).publish('event')
      await Promise.all([client.locks(), client.leader(name), client.followLeader(name)])
      await client.close()
      print(threads.length)
      for (let i = 0; i < 3; i++) {
        const next = await open()
        await next.lock(name)
        await next.close()
      }
      print(threads.length, process.getActiveResourcesInfo().includes('MessagePort'))`,
    )
    assert.equal(await output(), '0\n1 false')
  })

  const permission = process.allowedNodeEnvironmentFlags.has('--permission')
    ? '--permission'
    : '--experimental-permission'
  const network = process.allowedNodeEnvironmentFlags.has('--allow-net') ? ['--allow-net'] : []
  const failures = {
    'is forbidden': { flags: [permission, '--allow-fs-read=*', '--allow-fs-write=*', ...network], setup: '' },
    'exits at its start': { flags: [], setup: "process.on('worker', thread => thread.terminate())" },
  }
  for (const [failure, { flags, setup }] of Object.entries(failures))
    it(`fails locks and elections if it ${failure}, holds nothing, and lets jobs run with one warning`, async t => {
      const { name, child, output } = start(
        t,
        `${setup}
        const client = await open({ leaseMs: 20_000 })
        const report = ({ code, applied, message }) => print(code, applied, /pass maxBlockedMs: 0/.test(message))
        await open({ maxBlockedMs: 1000 }).catch(report)
        for (const value of [1, 2]) {
          await client.queue(name).put(value)
          await (await client.queue(name).take()).done()
        }
        await (await open({ maxBlockedMs: 0 })).lock(name, () => print('unprotected'))
        await client.lock(name + '/busy').catch(report)
        await client.elect(name).catch(report)
        await client.lock([name, name + '/2']).catch(report)
        await client.lock(name, () => print('ran')).catch(report)
        process.exit()`,
        flags,
      )
      await rival.lock(`${name}/busy`, async () => {
        const refusal = 'CS_ERR_NOT_SUPPORTED no true'
        assert.deepEqual((await output()).split('\n'), [refusal, 'unprotected', refusal, refusal, refusal, refusal])
      })
      assert.equal(child.stderr.match(/may run twice: cannot start the thread/g)?.length, 1, child.stderr)
      assert.deepEqual(
        (await rival.locks()).filter(lock => lock.name.startsWith(name)),
        [],
      )
      assert.equal(await rival.leader(name), undefined)
    })
})

describe('a lock that is granted before the thread is ready', { timeout: 3 * WAIT_MS }, () => {
  const isTaken = async (name: string) => (await rival.locks()).some(lock => lock.name === name)

  async function request(t: TestContext, options: object = {}) {
    const name = `early-${++programs}`
    const start = { succeed: () => {}, fail: (_: Error) => {} }
    const thread = new LeaseThread(SYSTEM_TIMERS, (reported, ended) => {
      Object.assign(start, { succeed: () => reported('ready'), fail: ended })
      return { postMessage: () => {}, terminate: () => {} }
    })
    const settings = await clientSettingsOf({ servers: site.socket })
    const connection = new ClientConnection(settings, SYSTEM_ENVIRONMENT, thread)
    await connection.open()
    const client = new Client(connection)
    t.after(() => client.close())
    const lock = client.lock(name, options)
    const settled = t.mock.fn()
    lock.then(settled, settled)
    // This read follows the request.
    assert.ok((await client.locks()).some(each => each.name === name))
    return { name, client, lock, start, isPending: () => settled.mock.callCount() === 0 }
  }

  it('resolves only then, even after its waitMs', async t => {
    const { name, lock, start, isPending } = await request(t, { waitMs: 2000 })
    await assert.rejects(rival.lock(name, { waitMs: 2100 }), WaitTimeoutError)
    assert.ok(isPending())
    start.succeed()
    assert.ok((await lock).isHeld)
  })

  it('is requested again if its ttlMs passes meanwhile', async t => {
    const { name, lock, start } = await request(t, { ttlMs: 1000 })
    const { fence } = await rival.lock(name, ({ fence }) => ({ fence }))
    start.succeed()
    assert.ok((await lock).fence > fence)
  })

  it('is released before it rejects, if the start fails', async t => {
    const { name, lock, start } = await request(t)
    start.fail(new Error('EMFILE'))
    await assert.rejects(lock, { code: 'CS_ERR_NOT_SUPPORTED', message: /EMFILE.*maxBlockedMs: 0/ })
    assert.equal(await isTaken(name), false)
  })

  it('is released by its signal', async t => {
    const abort = new AbortController()
    const { name, lock } = await request(t, { signal: abort.signal })
    abort.abort()
    await assert.rejects(lock, { name: 'AbortError' })
    await eventually(async () => !(await isTaken(name)))
  })

  it('is released by close', async t => {
    const { name, client, lock } = await request(t)
    await client.close()
    await assert.rejects(lock, ClosedError)
    assert.equal(await isTaken(name), false)
  })
})
