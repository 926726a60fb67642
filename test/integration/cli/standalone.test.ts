// corosync-node as a cluster of one. test/interop/standalone.test.ts has clusters of three, and the tools.

import assert from 'node:assert/strict'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { NODE_WORDING } from '../../../src/base/program-wording.js'
import { chooseTarget, splitTargetOptions } from '../../../src/cli/services/target.js'
import { parseStandaloneOptions } from '../../../src/cli/standalone/options.js'
import { connectClient } from '../../../src/client/client.js'
import { retiredReason, supersededError } from '../../../src/node/membership/errors.js'
import type { HaltReason } from '../../../src/replication/consensus/context.js'
import { toBlockingReason } from '../../../src/replication/machine/blocking-reason.js'
import { haltError } from '../../../src/replication/majority/halt-errors.js'
import { UnixReceiver } from '../../support/daemon/unix-receiver.js'
import { eventually, WAIT_MS } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'
import { StandaloneSite } from '../../support/tools/standalone-site.js'

const SECRETS = '--secrets-dir s --listen 127.0.0.1:0'

describe('corosync-node', () => {
  it('names the invalid option in a usage error', () => {
    for (const [line, message] of [
      ['start', /unexpected argument: 'start'/],
      ['--state-dir=', /must not be empty/],
      ['--node-id 1', /--node-id needs --nodes or --join/],
      ['--nodes a,b', /--nodes needs --secrets-dir/],
      ['--nodes a --nodes b', /given twice/],
      ['--listen 127.0.0.1', /--listen needs credentials/],
      ['--engine fast', /--engine must be/],
      ['--status n1:8080', /--status must be PORT, localhost:PORT or IP:PORT/],
      ['--status 0', /--status must be/],
      ['--status 0.0.0.0:8080', /needs --status-token-file/],
      ['--status localhost:8080 --status-key-file k', /needs both/],
      ['--status-names', /needs --status/],
      [`--nodes 4=a,7=b --node-id 1 ${SECRETS}`, /must be one of 4, 7/],
      [`--nodes a,a ${SECRETS}`, /its own id and address/],
      [`--nodes a:1 ${SECRETS}`, /without a port/],
      [`--join a --restore f ${SECRETS}`, /--restore contradicts --join/],
    ] as const)
      assert.throws(() => parseStandaloneOptions(line.split(' ')), message, line)
  })

  it('advises the commands of the guide', () => {
    const halt = (reason: HaltReason) => haltError(reason, true, NODE_WORDING).message
    const firstStart = { ring: [3], replicas: [3], excluded: [], isConfigurable: true, wording: NODE_WORDING }
    for (const [message, advice] of [
      [
        supersededError(3, 1, 'folder', NODE_WORDING).message,
        /--set-aside', and add it as a new node with '.* node add'/,
      ],
      [retiredReason(3, 'node3', NODE_WORDING), /node add', which prints its settings$/],
      [halt('restored'), /--force' on every host.* stop this node and run .* --force'$/],
      [halt('old cluster'), /--set-aside --force/],
      [halt('other cluster'), /--set-aside --force/],
      [halt('diverged'), /--set-aside --force/],
      [NODE_WORDING.otherClusterDisk, /--set-aside --force/],
      [NODE_WORDING.removeNode(4), /^run 'corosync-services node remove 4'$/],
      [
        toBlockingReason({ kind: 'nodes', nodes: [1, 2] }, firstStart).text,
        /node add' first.* take them out of --nodes$/,
      ],
    ] as const) {
      assert.match(message, advice)
      assert.doesNotMatch(message, /\baway\b/)
    }
  })

  it('quotes paths and options exactly, even if they have the words of its messages', async t => {
    const site = new StandaloneSite()
    t.after(() => site.end())
    for (const word of ['nodelist', 'totem.netmtu', "stateDir '"]) {
      for (const [args, quoted] of [
        [[`--${word}`, 'a'], `'--${word}'`],
        [['--restore', `${site.home}/${word}`, '--state-dir', `${site.home}/state`], `${site.home}/${word}`],
      ] as const) {
        const node = site.spawn('node', ...args)
        assert.equal((await node.ended).code, 1)
        assert.ok(node.stderr.includes(quoted), node.stderr)
      }
    }
    const environment = { variables: { COROSYNC_NODE_QUOTA: '1G' }, warn: assert.fail }
    assert.throws(() => parseStandaloneOptions(['--status=--quota'], environment), /not '--quota'/)
  })

  it('names its own command-line options in the errors of the library', async t => {
    const site = new StandaloneSite()
    t.after(() => site.end())
    await site.run('services init s --host 127.0.0.1')
    const node = 'node --secrets-dir s/node --listen 127.0.0.1:0 --node-id 1 --nodes'
    assert.match(await site.run(`${node} 127.0.0.1 --next-key-file missing`, 1), /cannot read --next-key-file: /)
    const mixed = await site.run(`${node} 127.0.0.1,::1`, 1)
    assert.match(mixed, /different IP families/)
    assert.doesNotMatch(mixed, /totem|description|ring0_addr/)
  })

  it('logs its own advice, and the paths as they were given', { skip: unless('loopback network') }, async t => {
    const site = new StandaloneSite()
    t.after(() => site.end())
    await site.run('services init s --host 127.0.0.1')
    const ports = `--listen 127.0.0.1:0 --ring-port ${await freePort()} --status ${await freePort()}`
    const tokenFile = `${site.home}/stateDir 'nodelist' totem.netmtu`
    const options = `node --secrets-dir s/node ${ports} --node-id 1 --nodes 127.0.0.1,127.0.0.2`
    const node = site.spawn(options, '--status-token-file', tokenFile)
    await eventually(() => /node add' first.* take it out of --nodes/.test(node.stderr))
    assert.ok(node.stderr.includes(`Cannot read --status-token-file ${tokenFile}: `), node.stderr)
  })

  it('lists the nodes of a backup that is restored with a different node list', {
    skip: unless('loopback network'),
  }, async t => {
    const site = new StandaloneSite()
    t.after(() => site.end())
    await site.run('services init s --host 127.0.0.1')
    const options = `--secrets-dir s/node --listen 127.0.0.1:${await freePort()} --ring-port ${await freePort()} --node-id 1`
    await site.startNode(`${options} --nodes 127.0.0.1 --max-lease 1`)
    await site.run(`services --server ${site.socket} node add 4 127.0.0.4`)
    await site.run(`services --server ${site.socket} backup b`)
    const current = '--nodes 1=127.0.0.1,4=127.0.0.4'
    const outdated = await site.run(`node ${options} --nodes 127.0.0.1,127.0.0.2 --state-dir a --restore b`)
    assert(outdated.includes(`The backup has ${current}`), outdated)
    assert.doesNotMatch(await site.run(`node ${options} ${current} --state-dir c --restore b`), /warning/)
    const renumbered = await site.run(`node ${options} --nodes 127.0.0.1,127.0.0.4 --state-dir d --restore b`)
    assert.match(renumbered, /^The hosts get new ids/m)
    assert.doesNotMatch(renumbered, /warning/)
    assert.match(await site.run('node --state-dir trial --restore b'), /; the file is intact/)
    assert.match(await site.run('node --state-dir trial --restore b', 1), /not empty; .* --set-aside --force/)
  })

  it('keeps the node id stored on disk when a founding node rejoins from another address', {
    skip: unless('loopback network'),
  }, async t => {
    const site = new StandaloneSite()
    t.after(() => site.end())
    await site.run('services init s --host 127.0.0.1')
    const common = `--secrets-dir s/node --listen 127.0.0.1:0 --ring-port ${await freePort()} --max-lease 1`
    const found = (id: number) =>
      site.startNode(`${common} --state-dir d${id} --node-id ${id} --nodes 127.0.0.1,127.0.0.2`)
    const [, second] = await Promise.all([found(1), found(2)])
    await second.stop()
    const moved = await site.startNode(`${common} --state-dir d2 --join 127.0.0.1 --address 127.0.0.12`)
    assert.match(moved.stdout, /^ready: node 2 /)
  })

  it('reads each option from the environment, and warns about variables that have no effect', () => {
    const warnings: string[] = []
    const parse = (values: Record<string, string>, ...args: string[]) => {
      const variables = Object.fromEntries(
        Object.entries(values).map(([name, text]) => [`COROSYNC_NODE_${name}`, text]),
      )
      return parseStandaloneOptions(args, { variables, warn: warning => warnings.push(warning) })
    }
    const values = { ID: '2\r', NODES: 'a, b', SECRETS_DIR: 's', LISTEN: '127.0.0.1:0', VERBOSE: 'True', JOIN: '' }
    assert.deepEqual(parse(values), parse({}, ...`--node-id 2 --nodes a,b --ver ${SECRETS}`.split(' ')))
    assert.deepEqual(parse({ STATUS_NAMES: 'false', SERVICE_HOST: 'a', RING_PORT: 'udp://a:1' }), parse({}))
    assert.deepEqual(parse({ QUOTA: '1G', QOUTA: '1G' }, '--quota=2G'), parse({}, '--quota=2G'))
    assert.match(warnings.join('\n'), /^--quota overrides COROSYNC_NODE_QUOTA\nCOROSYNC_NODE_QOUTA is ignored.*$/)
    assert.deepEqual(parse({ NO_TOKEN_PACING: 'yes' }), parse({}))
    assert.match(warnings.at(-1)!, /^COROSYNC_NODE_NO_TOKEN_PACING is ignored, because there is no such option/)
    assert.throws(() => parse({}, '--no-token-pacing'), /--no-token-pacing was removed, and had no effect; omit it/)
    assert.equal(Object(parse({ NO_FAST_PATH: 'yes' })).node.withoutFastPath, true)
    assert.throws(() => parse({ QUOTA: 'much' }), /must be a size.*COROSYNC_NODE_QUOTA sets --quota/)
    assert.equal(Object(parse({ HAND_OVER: '45' })).node.handOverMs, 45_000)
    assert.equal(Object(parse({}, '--hand-over=0')).node.handOverMs, 0)
    assert.throws(() => parse({ HAND_OVER: '45s' }), /must be a number of seconds.*COROSYNC_NODE_HAND_OVER sets/)
    assert.throws(() => parse({ VERBOSE: 'maybe' }), /COROSYNC_NODE_VERBOSE must be true or false/)
  })

  for (const [variable, engine] of [
    ['COROSYNC_NODE_ENGINE', 'native'],
    ['COROSYNC_NODE_ENGINE', 'dgram'],
    ['COROSYNC_ENGINE', 'portable'],
  ] as const) {
    it(`sends status notifications to systemd when it runs with ${variable}=${engine}`, async t => {
      const site = new StandaloneSite()
      const [NOTIFY_SOCKET, log] = [`${site.home}/notify`, `${site.home}/notified`]
      const receiver = new UnixReceiver(NOTIFY_SOCKET)
      t.after(() => site.end().finally(() => receiver.close()))
      writeFileSync(log, '')
      writeFileSync(`${site.home}/systemd-notify`, `#!/bin/sh\necho "$1" >>'${log}'`, { mode: 0o700 })
      Object.assign(site.env, { [variable]: engine, NOTIFY_SOCKET, WATCHDOG_USEC: '800000', PATH: site.home })
      await site.startNode()
      let received = ''
      await eventually('all notifications', () => {
        received += engine === 'portable' ? readFileSync(log, 'utf8') : receiver.take().join()
        return ['READY=1', 'STATUS=', 'WATCHDOG=1'].every(message => received.includes(message))
      })
    })
  }

  it('exits on a signal even if removing its socket and its lock hangs', { timeout: WAIT_MS }, async t => {
    const site = new StandaloneSite()
    t.after(() => site.end())
    const hang = `const fs = require('fs'), { rmdir, unlink } = fs
      const hang = what => setInterval(() => console.log(what), 10)
      fs.unlink = (path, ...rest) => (path.endsWith('.sock') ? hang('socket') : unlink(path, ...rest))
      fs.rmdir = (path, ...rest) => (path.endsWith('/state/lock-holder') ? hang('lock') : rmdir(path, ...rest))`
    writeFileSync(`${site.home}/hang.cjs`, hang)
    site.env.NODE_OPTIONS = `--require ${site.home}/hang.cjs`
    const node = await site.startNode('--state-dir state')
    node.kill('SIGTERM')
    assert.equal((await node.ended).code, 0)
    assert.match(node.stdout, /^socket$.*^lock$/ms)
  })

  it('reports an error that occurs while it releases its directory lock', async t => {
    const site = new StandaloneSite()
    t.after(() => site.end())
    const fail = `const fs = require('fs'), { close, rmdir } = fs
      fs.rmdir = (path, ...rest) => {
        if (path.endsWith('/state/lock-holder'))
          fs.close = (fd, done) => close(fd, () => done(new Error('cannot close the lock file')))
        rmdir(path, ...rest)
      }`
    writeFileSync(`${site.home}/fail.cjs`, fail)
    site.env.NODE_OPTIONS = `--require ${site.home}/fail.cjs`
    const node = await site.startNode('--state-dir state')
    node.kill('SIGTERM')
    assert.equal((await node.ended).code, 1)
    assert.match(node.stderr, /^corosync-node: cannot close the lock file$/m)
  })

  it('keeps its state directory private, durable and locked, with or without native modules', async t => {
    const site = new StandaloneSite()
    t.after(() => site.end())
    const count = async (): Promise<number> => {
      const client = await connectClient({ servers: site.socket })
      return client
        .map('m')
        .increment('k')
        .finally(() => client.close())
    }
    const lockOnce = async () => {
      await using client = await connectClient({ servers: site.socket })
      await client.lock('first')
    }
    const first = await site.startNode('--max-lease 600')
    assert.deepEqual([statSync(site.stateDir).mode & 0o777, statSync(site.socket).mode & 0o777], [0o700, 0o600])
    assert.match(await site.run('node', 1), /another node is running on it/)
    assert.equal(await count(), 1)
    // No earlier session can exist, so the first lock does not wait for the lease.
    await lockOnce()
    first.kill('SIGTERM')
    await first.ended
    assert.match(await site.run(`node --nodes 127.0.0.1 --node-id 1 ${SECRETS}`, 1), /state of another node/)
    const second = await site.startNode('--engine dgram')
    assert.equal(await count(), 2)
    await lockOnce()
    second.kill('SIGTERM')
    assert.equal((await second.ended).code, 0)
  })
})

describe('the server that a command-line tool connects to', () => {
  it('is taken from the options of the tool, not from those of the command that it runs', () => {
    assert.deepEqual(splitTargetOptions('--server a,b lock --s --server=c x -- cmd --server d'.split(' ')), {
      args: 'lock --s x -- cmd --server d'.split(' '),
      given: { servers: ['a', 'b', 'c'] },
    })
    assert.throws(() => chooseTarget(splitTargetOptions(['--server', '--json']).given), /needs an address/)
    const { given } = splitTargetOptions(['--no-learn-servers', '--server', 'a'])
    assert.deepEqual(chooseTarget(given), { servers: ['a'], learnServers: false })
  })

  it('defaults to the standalone node only if no server is given and the host has no daemon', async t => {
    const site = new StandaloneSite()
    const { env } = process
    t.after(() => {
      process.env = env
      return site.end()
    })
    const choice = (variables: object, hasDaemon = false): unknown => {
      process.env = { XDG_STATE_HOME: site.home, ...variables }
      return chooseTarget(undefined, () => hasDaemon)
    }
    assert.equal(choice({}), undefined)
    const socket = `${site.home}/corosync-ts.sock`
    writeFileSync(socket, '')
    assert.deepEqual(choice({}), { servers: [socket] })
    assert.equal(choice({}, true), undefined)
    assert.equal(choice({ COROSYNC_SERVICES_SOCKET: '' }), undefined)
    assert.deepEqual(choice({ COROSYNC_SERVERS: 'a' }, true), {})
    assert.equal(choice({}, true), undefined)
    assert.equal(
      chooseTarget({ learnServers: false }, () => true),
      undefined,
    )
  })
})
