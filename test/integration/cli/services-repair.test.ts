// The commands of two words, over TLS and a Unix socket, on nodes with a virtual clock.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { servicesTool } from '../../../src/cli/services.js'
import { usageOf } from '../../../src/node/operations/usage/reading.js'
import { LONG_HELD_MS, withRepairCommands } from '../../../src/runtime/observe/repair-commands.js'
import { withoutNames } from '../../../src/runtime/observe/usage.js'
import { ListeningCluster } from '../../support/access/listening-cluster.js'

const LEASE_MS = 20_000
const EXPIRED = { message: 'the session has expired' }
const CONTROLS = /[^\P{Cc}\n]|\u202e|^forged/mu
const NAMES = ['<b>"$(echo x)`echo y`!;*  it\'s', '-n', '--server=x', "-a\nforged\x1b[2J\x9b\u202e%s\\'é1", 'a\n']

async function start(t: TestContext, nodes = 1) {
  const site = await ListeningCluster.start(t, nodes)
  const socket = join(site.folder, 'socket')
  for (let id = 1; id <= nodes; id++) await site.listen({}, id, { ...site.secrets.listen, ...(id === 1 && { socket }) })
  const node = site.cluster.node(1)
  await site.cluster.advanceUntil(node.lock('first', () => {}))
  // Only the first session waits for the disks, which need the clock.
  await site.run((await site.connect(site.secrets.app)).call('session.open', { service: 'locks', leaseMs: LEASE_MS }))
  const tool =
    (...target: string[]) =>
    async (...args: unknown[]) => {
      const [out, err]: [string[], string[]] = [[], []]
      const code = await servicesTool([...target, ...args.map(String)], {
        out: line => out.push(line),
        err: line => err.push(line),
      })
      return { code, out: out.join('\n'), err: err.join('\n') }
    }
  const as = (file: string) => tool('--server', node.listenAddress!, '--credential-file', file)
  const admin = as(site.secrets.admin.file)
  const json = async (...args: unknown[]) => JSON.parse((await admin('--json', ...args)).out)
  const poison = async (name: string) => {
    const id = await node.queue(name).put(name)
    await (await node.queue(name).take()).fail(new Error(name, { cause: new Error('the cause') }), { retry: false })
    return id
  }
  const hold = async (name: string, label = 'holder') => {
    const client = await site.connect(site.secrets.app)
    const { session } = await client.call<{ session: number }>('session.open', {
      service: 'locks',
      leaseMs: LEASE_MS,
      label,
    })
    const request = (number: number, name: string) =>
      client.call('lock.request', { number, name, kind: 0, isShared: false, mayWait: true, pid: 1, ttlMs: 0 })
    await request(1, name)
    return { client, session, request, id: (await json('session', 'list', '--', name)).sessions[0].id }
  }
  return { site, node, as, admin, local: tool('--server', socket), json, poison, hold }
}

describe('the repair commands of corosync-services', { timeout: 600_000 }, () => {
  it('show, retry and remove jobs, and report why an operation fails', async t => {
    const { node, admin, json, poison } = await start(t)
    const [first, second] = [await poison('q'), await poison('q'), await poison('q')]
    const delayed = await node.queue('q').put({ a: 1 }, { delayMs: 60_000 })
    assert.equal((await json('job', 'list', '--state=dead', 'q')).jobs.length, 3)
    assert.match(
      (await admin('job', 'show', 'q', first)).out,
      /state: +dead\n.*last error: +.*q\ndetails: .*the cause/s,
    )
    assert.deepEqual((await json('job', 'show', 'q', delayed)).value, { a: 1 })
    assert.match((await admin('job', 'retry', 'q', delayed)).err, /is delayed; only a dead letter/)
    await admin('job', 'retry', 'q', first)
    assert.equal((await node.queue('q').take()).id, first)
    assert.match((await admin('job', 'remove', 'q', first)).err, /is taken.*session end/)
    for (const id of [second, delayed]) assert.equal((await json('job', 'remove', 'q', id)).count, 1)
    for (const verb of ['show', 'retry', 'remove']) assert.equal((await admin('job', verb, 'q', second)).code, 2)
    for (const args of [[], [''], ['x'], [first, '--all-dead']])
      assert.equal((await admin('job', 'remove', 'q', ...args)).code, 1)
    assert.equal((await json('job', 'remove', 'q', '--all-dead')).count, 1)
    assert.match((await admin('job', 'list', 'q')).out, /^ID.*\n\d+ +taken +1 +process \d+ on node 1 since \S+$/)
  })

  it('list all keys with a given prefix, even when they span several result pages', async t => {
    const { node, admin } = await start(t)
    const keys = Array.from({ length: 1001 }, (_, i) => `k${1000 + i}`)
    await Promise.all(['a', ...keys, 'z'].map(key => node.map('m').set(key, 'x'.repeat(1000))))
    assert.deepEqual((await admin('key', 'list', 'm', 'k')).out.split('\n'), keys)
  })

  it('count keys, and clear a prefix, but all keys only with --all', async t => {
    const { node, admin } = await start(t)
    for (const key of ['a/1', 'a/2', 'b']) await node.map('m').set(key, 1)
    const count = async (...args: string[]) => (await admin('key', 'count', 'm', ...args)).out
    for (const mistake of [[], [''], ['a/', '--all'], ['', '--all']])
      assert.match((await admin('key', 'clear', 'm', ...mistake)).err, /either a PREFIX that is not empty, or --all/)
    assert.deepEqual([await count(), await count('a/')], ['3', '2'])
    assert.equal((await admin('key', 'clear', 'm', 'a/')).code, 0)
    assert.equal(JSON.parse(await count('--json')).count, 1)
    await admin('key', 'clear', 'm', '--all')
    assert.equal(await count(), '0')
  })

  it('end a session on every server, and grant its lock to a waiter only after its lease expires', async t => {
    const { site, node, local, hold } = await start(t, 3)
    const { client, session, id, request } = await hold('a')
    await node.lock('b')
    await request(2, 'b')
    assert.equal((await local('session', 'end', id.replace(/.$/, id.endsWith('0') ? '1' : '0'))).code, 2)
    assert.match((await local('session', 'end', 'a')).err, /one that 'session list' shows/)
    assert.equal((await local('session', 'end', id)).code, 0)
    assert.match(site.log.join('\n'), /The local user \d+ is ending the session locks-\S+ of the client 'holder'/)
    assert.deepEqual(
      (await node.locks()).flatMap(({ waiting }) => waiting),
      [],
    )
    const other = await site.connect(site.secrets.app, 2)
    const service = 'locks'
    for (const call of ['session.renew', 'session.close']) await assert.rejects(client.call(call, { service }), EXPIRED)
    await assert.rejects(client.call('lock.renew', { number: 1 }), EXPIRED)
    await assert.rejects(other.call('session.resume', { service, session, epoch: 1 }), EXPIRED)
    await assert.rejects(other.call('session.keepAlive', { service, session, epoch: 0 }), EXPIRED)
    await client.call('session.open', { service, leaseMs: LEASE_MS })
    await site.cluster.advance(LEASE_MS)
    assert.match((await local('session', 'list', 'a')).out, /ended +lock 'a'/)
    await site.cluster.advanceUntil(node.lock('a', { waitMs: 3000 }))
    assert.match((await local('session', 'list', 'a')).out, /stop its process:\n {2}process \d+ on node 1: lock 'a'/)
  })

  it('enforce the role and name prefix of each credential', async t => {
    const { site, node, as, admin, local, json, poison, hold } = await start(t)
    const { id } = await hold('b/lock')
    await node.lock('b/embedded')
    for (const [rank, role] of ['read', 'write', 'admin'].entries()) {
      for (const prefix of ['a/', '']) {
        const file = join(site.folder, `${role}${prefix.length}`)
        await admin(
          'credential',
          'add',
          `${role}${prefix.length}`,
          file,
          '--role',
          role,
          ...(prefix ? ['--prefix', prefix] : []),
        )
        const expect = async (isAllowed: boolean, ...args: unknown[]) => {
          const { code, err } = await as(file)(...args)
          assert.deepEqual(
            [code, /may not call/.test(err)],
            isAllowed ? [0, false] : [1, true],
            `${file} ${args} ${err}`,
          )
        }
        for (const name of ['a/x', 'b/x']) {
          const isOwn = name.startsWith(prefix)
          await node.queue(name).clear()
          const jobs = [await poison(name), await poison(name)]
          for (const noun of ['job', 'key', 'session']) await expect(isOwn, noun, 'list', name)
          await expect(isOwn, 'key', 'count', name)
          await expect(isOwn && rank > 0, 'key', 'clear', name, 'a/')
          await expect(isOwn, 'job', 'show', name, jobs[0])
          await expect(isOwn && rank > 0, 'job', 'retry', name, jobs[0])
          await expect(isOwn && rank > 0, 'job', 'remove', name, jobs[1])
        }
        assert.equal(/b\/|holder/.test((await as(file)('session', 'list')).out), prefix === '')
        await expect(false, 'key', 'list', 'corosync-ts/credentials')
        await expect(role === 'admin', 'credential', 'list')
        await expect(role === 'admin' && prefix === '', 'session', 'end', id)
      }
    }
    await local('credential', 'add', 'local', join(site.folder, 'local'))
    await site.run(admin('credential', 'revoke', 'read0'))
    assert.match((await admin('credential', 'list')).out, /^read2 +read +cluster +a\/$.*^# read2 was added by admin$/ms)
    const authors = (await json('credential', 'list')).credentials.map((each: { addedBy?: string }) => each.addedBy)
    assert.match(`${authors}`, /^,,(admin,){5}user \d+ on node 1$/)
  })

  it('each print their own usage for --help', async t => {
    const { node, local } = await start(t)
    const commands = (await local('--help')).out.match(/(?<=services )(job|session|key|node|credential) [a-z-]+/g)!
    for (const command of commands)
      assert.match(
        (await local(...command.split(' '), '--help')).out,
        new RegExp(`^usage: \\S+ ${command} .*--json`, 's'),
      )
    for (const word of ['help', 'status', 'job']) {
      const { code, err } = await local(word)
      assert.equal(code, 0)
      assert.match(err, /was taken as a name to list.*--help/)
      await node.lock(word)
      assert.equal((await local(word)).err, '')
    }
  })

  it('work when copied from the status page, whatever characters a resource name contains', async t => {
    const { site, node, admin, poison, hold } = await start(t)
    const suggested = (usage: ReturnType<typeof usageOf>, name?: string, ageMs = LONG_HELD_MS): string[] => {
      const { locks, queues } = withRepairCommands(usage, usage.locks!.rows[0]!.holders[0]!.since + ageMs)
      return [locks, queues].flatMap(list => Object(list!.rows.find(row => row.name === name)).commands ?? [])
    }
    for (const name of NAMES) {
      const [id] = [await poison(name), await hold(name, name), await node.map(name).set(name, 1)]
      const results = [await admin('key', 'list', '--', name)]
      for (const each of [id, 1])
        results.push(
          await admin('job', 'show', '--', name, each),
          await admin('--json', 'job', 'show', '--', name, each),
        )
      const commands = suggested(usageOf(node), name, 2 * LONG_HELD_MS)
      assert.equal(commands.length, 4)
      for (const command of commands) {
        assert.doesNotMatch(command, /\p{C}/u)
        const script = `printf '%s\\0' ${command.replace(/ ID$/, ` ${id}`)}`
        const words = execFileSync(name.endsWith('\n') ? 'bash' : 'sh', ['-c', script], { encoding: 'utf8' })
        const result = await admin(...words.split('\0').slice(1, -1))
        assert.match(result.out, /^(ID|ended|returned) /, command)
        results.push(result)
      }
      results.push(await admin('job', 'remove', '--', name, id), await admin('session', 'end', '--', name))
      for (const { out, err } of results) assert.doesNotMatch(`${out}\n${err}`, CONTROLS)
    }
    assert.doesNotMatch(site.log.join('\n'), CONTROLS)
    const [held] = withRepairCommands(usageOf(node), Date.now() + 2 * LONG_HELD_MS).locks!.rows
    assert.match(Object(held).effects[1], /stops it by ending its session/)
    await poison('x'.repeat(300))
    assert.deepEqual(suggested(usageOf(node), NAMES[0], LONG_HELD_MS - 1), [])
    assert.match(`${suggested(usageOf(node), `${'x'.repeat(200)}…`)}`, /dead QUEUE,/)
    assert.match(`${suggested(withoutNames(usageOf(node)))}`, /list LOCK,.* end ID,.*dead QUEUE,.*retry QUEUE ID$/)
  })
})
