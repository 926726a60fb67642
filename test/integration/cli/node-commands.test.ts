// The commands that change and check a cluster of corosync-node processes on loopback. The tests build on each other.

import assert from 'node:assert/strict'
import {
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import type { Child } from '../../support/processes/child.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'
import { StandaloneSite } from '../../support/tools/standalone-site.js'

describe('the commands that operate corosync-node', { skip: unless('loopback network'), timeout: 300_000 }, () => {
  const site = new StandaloneSite()
  const running = new Map<number, Child>()
  const path = (name: string) => join(site.home, name)
  const tool = (line: string, status = 0) => site.run(`services ${line}`, status)
  const listed = async () => JSON.parse(await tool('node list --json')).nodes
  const servers = (...hosts: number[]) => hosts.map(host => `127.0.0.${host}:${port}`).join()
  const setAside = (host: number, status = 0, more = '') =>
    site.run(`node --set-aside --state-dir d${host} ${ring()} --join 127.0.0.1,127.0.0.2 ${more}`, status)
  const ring = () => `--ring-port ${port} --secrets-dir s/node`
  const stateOf = (host: number) => readdirSync(path(`d${host}`)).filter(name => /^(marker-)?services-/.test(name))
  let port = 0

  async function found(id: number, more = '') {
    const options = `--listen ${servers(id)} --state-dir d${id} --max-lease 1 --quota 64MiB ${more}`
    running.set(id, await site.startNode(`--node-id ${id} --nodes localhost,127.0.0.2,127.0.0.3 ${ring()} ${options}`))
  }

  /** Starts a host with nothing but the printed settings, and a state directory of its own. */
  async function startWith(host: number, printed: string) {
    const variables = Object.fromEntries(Array.from(printed.matchAll(/^(\w+)=(.*)$/gm), match => match.slice(1)))
    Object.assign(site.env, variables)
    const starting = site.startNode(`--state-dir d${host}`)
    for (const name of Object.keys(variables)) delete site.env[name]
    running.set(host, await starting)
    await tool('--ready')
  }

  async function stop(host: number) {
    running.get(host)!.kill('SIGTERM')
    await running.get(host)!.ended
  }

  before(async () => {
    port = await freePort()
    await tool(`init s --host ${servers(1, 2, 3)}`)
    site.env.COROSYNC_CREDENTIAL_FILE = 's/admin.json'
    await Promise.all([1, 2, 3].map(id => found(id)))
    await tool('set m k v')
    await tool('--ready')
  })
  after(() => site.end())

  it('change nothing for a host that is a member, under any of its names', async () => {
    for (const line of ['add 127.0.0.1', 'add 1 LOCALHOST', 'replace localhost 127.0.0.1', 'replace 1 localhost'])
      assert.match(await tool(`node ${line}`), /^# node 1 \(localhost\) is .*; nothing was changed$/m, line)
  })

  it('name a second cluster with the same secrets, and do not admit its host', async () => {
    const options = `--node-id 1 --nodes 127.0.0.8 ${ring()} --listen ${servers(8)} --state-dir d8 --max-lease 1`
    await tool(`init s --renew --host ${servers(8)}`)
    await tool(`credential update s/admin.json s/app.json --hosts ${servers(1, 2, 3)}`)
    running.set(8, await site.startNode(options))
    await tool(`--ready --server ${servers(8)}`)
    assert.match(await tool(`--ready --timeout 1 --server ${servers(1, 8)}`, 2), /serve different clusters/)
    assert.match(await tool('node add 127.0.0.8', 1), /127.0.0.8 serves another cluster/)
    await stop(8)
  })

  it('refuse wrong operands before they change anything', async () => {
    for (const [line, message] of [
      ['add 4', /HOST is missing/],
      ['add 0 n4', /ID must be a number/],
      ['add 127.0.0.4:5410', /without a port/],
      ['add 4 127.0.0.1', /node 1 has the address/],
      ['add 2 127.0.0.4', /node 2 exists at 127.0.0.2/],
      ['replace 127.0.0.3 127.0.0.1', /node 1 has the address/],
      ['replace 127.0.0.9 127.0.0.3', /127.0.0.9 is not a member of the cluster, which has node 1 \(localhost\)/],
      ['replace 127.0.0.3 127.0.0.4', /node 3 is running at 127.0.0.3/],
      ['remove 3,9', /node 9 is not a member/],
      ['remove 127.0.0.3,127.0.0.9', /127.0.0.9 is not a member/],
      ['remove 3,', /ID must be a number/],
      ['remove 1,2,3', /through another node/],
      ['list --has-key missing', /cannot read --has-key/],
    ] as const)
      assert.match(await tool(`node ${line}`, 1), message, line)
    assert.match(await tool('node list'), /^1 +localhost +running\n2 +127.0.0.2 +running\n3 +127.0.0.3 +running\n#/m)
  })

  it('show the ring keys, and confirm a key only if every node runs with it', async () => {
    await site.run('keygen -k next.key')
    assert.match(await tool('node list --has-key s/node/ring.key'), /^# ring key of node 3: [0-9a-f]{16}$/m)
    await stop(3)
    assert.match(await tool('node list --has-key s/node/ring.key', 2), /node 3: unknown.*node 3 \(\S+\) is absent/s)
    await found(3, '--next-key-file next.key')
    const lacking = await tool('node list --has-key next.key', 2)
    assert.match(lacking, /node 1 \(localhost\) runs without it; node 2 \(127.0.0.2\) runs without it\n/)
    const [first, , third] = await listed()
    assert.deepEqual(third.ringKeys, [...first.ringKeys, /has the key (\w+)/.exec(lacking)![1]])
    await tool('--ready')
  })

  it('keep the state of a running node, and of a stopped one that still counts', async () => {
    assert.match(await setAside(3, 1), /a node is running on it/)
    assert.match(await setAside(3, 1, '--force'), /a node is running on it/)
    await stop(3)
    assert.match(await setAside(3, 1), /still counts this disk as node 3/)
    await tool('init other --host 127.0.0.1')
    const withOtherKey = `node --set-aside --state-dir d3 --ring-port ${port} --secrets-dir other/node --join 127.0.0.1`
    assert.match(await site.run(withOtherKey, 1), /may still count this disk as node 3: none of 127.0.0.1/)
    assert(stateOf(3).includes('services-corosync-ts-3'))
  })

  it('replace a stopped host by one that starts with the printed settings', async () => {
    const printed = await tool('node replace 127.0.0.3 127.0.0.4')
    assert.match(printed, /^# node 3 is now at 127.0.0.4.*\nCOROSYNC_NODE_ID=3\n/)
    for (const line of ['JOIN=localhost,127.0.0.2', `LISTEN=${servers(4)}`, 'QUOTA=64MiB', `RING_PORT=${port}`])
      assert(printed.includes(`\nCOROSYNC_NODE_${line}\n`), printed)
    assert.match(await setAside(3, 1), /still counts this disk/, 'the new host has no copy yet')
    const advice = Array.from(printed.matchAll(/: corosync-services ((?:init|credential) .*)/g), ([, line]) => line!)
    assert.deepEqual(advice, [
      `init ${path('s')} --renew --host ${servers(4)}`,
      `credential update ${path('s/admin.json')} ${path('s/app.json')} --hosts ${servers(1, 2, 4)}`,
    ])
    for (const line of advice) await tool(line)
    assert.doesNotMatch(await tool('node replace 127.0.0.3 127.0.0.4'), /outdated|certificate/)
    assert.match(
      await tool('node replace 127.0.0.3 127.0.0.5', 1),
      /it was node 3, .* run: corosync-services node replace 127.0.0.4 127.0.0.5\n/,
    )
    await startWith(4, printed)
    assert.match(await tool('node replace 127.0.0.3 127.0.0.4'), /^# node 3 .* running already/)
    assert.match(await tool('node remove 127.0.0.3'), /no longer a member; node 3 \(127.0.0.4\) has taken its place/)
    assert.equal(await tool(`--server ${servers(4)} get m k --local`), 'v\n')
  })

  it('set a superseded disk aside behind a symbolic link, and leave other files in place', async () => {
    renameSync(path('d3'), path('volume'))
    symlinkSync('volume', path('d3'))
    mkdirSync(path('d3/lost+found'))
    const [, target] = /moved the state to (\S+): another disk has replaced/.exec(await setAside(3))!
    assert.deepEqual(stateOf(3), [])
    assert(existsSync(path('d3/lost+found')))
    await site.run(`services backup old.backup --stopped-node ${target}`)
    assert.match(await setAside(3), /has no state/)
    assert.match(await setAside(9), /has no state/)
    assert(!existsSync(path('d9')))
  })

  it('add a host under a new id, and remove it by its address as often as asked', async () => {
    const { nodeId, settings } = JSON.parse(/^\{.*^\}/ms.exec(await tool('node add 127.0.0.3 --json'))![0])
    assert.deepEqual([nodeId, settings.COROSYNC_NODE_ID], [4, '4'])
    const printed = await tool('node add 127.0.0.3')
    assert.match(printed, /^# node 4 \(127.0.0.3\) is a member already, but is not running/)
    await startWith(3, printed)
    await stop(3)
    assert.match(await tool('node remove 127.0.0.3'), /^node 4 was removed \(127.0.0.3\)\n(.*: waiting until .*\n)?$/)
    assert.match(await tool('node remove 127.0.0.3'), /^node 4 \(127.0.0.3\) had been removed before/)
    assert.match(await tool('node remove 4'), /^node 4 had been removed before.*the members are node 1/s)
    assert.match(await setAside(3), /node 4 is no longer a member/)
    assert.match(await tool('node add 127.0.0.3'), /^# node 5 was added/)
    await tool('node remove 5')
  })

  it('update no credential file if one of them is invalid', async () => {
    cpSync(path('s/app.json'), path('copy.json'))
    writeFileSync(path('bad.json'), '{')
    assert.match(await tool('credential update copy.json bad.json --hosts a', 1), /bad.json: it is not JSON/)
    assert.deepEqual(readFileSync(path('copy.json')), readFileSync(path('s/app.json')))
  })

  it('leave no credential file if they are interrupted while they wait for the server', async t => {
    let isAdding = false
    const relay = createServer(client => {
      const server = connect(path('d1/corosync-ts.sock'))
      server.on('error', () => {}).pipe(client)
      client.on('error', () => {}).on('close', () => server.destroy())
      client.on('data', bytes => {
        isAdding ||= bytes.includes('credential.add')
        if (!isAdding) server.write(bytes)
      })
    }).listen(path('relay.sock'))
    t.after(() => relay.close())
    const command = site.spawn('services --server ./relay.sock credential add late late.json')
    await eventually('the call', () => isAdding)
    assert(existsSync(path('late.json')))
    command.kill('SIGINT')
    await command.ended
    assert(!existsSync(path('late.json')))
  })

  it('neither replace a node nor set its disk aside without a majority', async () => {
    await stop(2)
    await stop(4)
    await eventually('the loss of the majority', async () => /^3 .* absent/m.test(await tool('node list')))
    for (const line of ['replace 2 127.0.0.5', 'add 127.0.0.2', 'remove 4'])
      assert.match(await tool(`node ${line}`, 1), /majority|quorum/, line)
    assert.match(await setAside(2, 1), /may still count this disk as node 2: .* no majority/)
  })

  it('report that all servers have stopped only when none accepts a connection', async () => {
    running.get(1)!.kill('SIGSTOP')
    assert.match(
      await tool('--stopped', 2),
      new RegExp(`^${servers(2)}: stopped$.*still running: ${servers(1)}$`, 'ms'),
    )
    running.get(1)!.kill('SIGCONT')
    await tool('--stopped --server d1/corosync-ts.sock', 2)
    await stop(1)
    await tool('--stopped')
    delete site.env.COROSYNC_CREDENTIAL_FILE
    assert.equal(await tool(`--stopped --server ${servers(1)}`), `${servers(1)}: stopped\n`)
    await tool('--stopped --server d1/corosync-ts.sock')
    assert.match(await tool('--stopped', 1), /needs the servers/)
  })

  it('restore beside a state that was set aside by force, and then need no force for the other disks', async () => {
    assert.match(await setAside(1, 0, '--force'), /this was forced/)
    const options = `--node-id 1 --nodes 127.0.0.1 ${ring()} --listen ${servers(1)} --state-dir d1 --max-lease 1`
    await site.run(`node ${options} --restore old.backup`)
    await site.startNode(options)
    assert.equal(await tool('--server d1/corosync-ts.sock get m k'), 'v\n')
    assert.match(await setAside(2), /has been restored/)
  })
})

describe('a command that writes files, without a cluster', () => {
  /** Runs `action` in the command, before its second call of that function of node:fs. */
  function siteThat(action: string, name: string): StandaloneSite {
    const site = new StandaloneSite()
    const hook = `const fs = require('fs'), real = fs.${name}; let calls = 0
      fs.${name} = (...args) => { if (++calls === 2) { ${action} } return real(...args) }
      require('module').syncBuiltinESMExports()`
    writeFileSync(`${site.home}/hook.cjs`, hook)
    site.env.NODE_OPTIONS = `--require ${site.home}/hook.cjs`
    return site
  }

  it('completes init before it obeys a signal', async t => {
    const site = siteThat("process.kill(process.pid, 'SIGINT')", 'writeFileSync')
    t.after(() => site.end())
    assert.equal((await site.spawn('services init s --host a').ended).signal, 'SIGINT')
    assert.equal(JSON.parse(readFileSync(`${site.home}/s/node/credentials.json`, 'utf8')).credentials.length, 2)
  })

  it('leaves a folder in which init can be repeated if the disk is full', async t => {
    const site = siteThat("throw new Error('ENOSPC')", 'writeFileSync')
    t.after(() => site.end())
    assert.match(await site.run('services init s --host a', 1), /ENOSPC/)
    assert.deepEqual(readdirSync(`${site.home}/s`), [])
  })

  it("sets all data aside in one step, and leaves only files of the directory's owner if it is killed", async t => {
    const site = siteThat("process.kill(process.pid, 'SIGKILL')", 'renameSync')
    t.after(() => site.end())
    const state = `${site.home}/state`
    mkdirSync(`${state}/services-corosync-ts-1/maps`, { recursive: true })
    writeFileSync(`${state}/ringid_1`, '')
    if (process.geteuid?.() === 0) chownSync(state, 65534, 65534)
    assert.equal((await site.spawn('node --set-aside --force --state-dir state').ended).signal, 'SIGKILL')
    const names = readdirSync(state).filter(name => name !== 'ringid_1')
    assert.match(names.sort().join(' '), /^lock lock-holder set-aside-\S+$/)
    for (const name of names) assert.equal(statSync(join(state, name)).uid, statSync(state).uid, name)
    assert.match(await site.run('node --set-aside --state-dir state'), /it had no data/)
  })

  it('voids the record of a clean stop, which names the change time of a file', async t => {
    const site = new StandaloneSite()
    t.after(() => site.end())
    const [state, folder] = [`${site.home}/state`, 'services-corosync-ts-1/locks']
    mkdirSync(`${state}/${folder}`, { recursive: true })
    writeFileSync(`${state}/${folder}/promise`, '')
    const { ctimeMs } = statSync(`${state}/${folder}/promise`)
    await site.run('node --set-aside --force --state-dir state')
    const target = readdirSync(state).find(name => name.startsWith('set-aside-'))
    assert.notEqual(statSync(`${state}/${target}/${folder}/promise`).ctimeMs, ctimeMs)
  })

  it('does not take a link to a missing volume for an empty state directory', async t => {
    const site = new StandaloneSite()
    t.after(() => site.end())
    symlinkSync('unmounted', `${site.home}/state`)
    assert.match(await site.run('node --set-aside --state-dir state', 1), /ENOENT/)
    assert.match(await site.run('node --force', 1), /--force needs --set-aside/)
  })
})
