// `corosync-explain health` on real daemons. The quorum device is in qdevice.test.ts.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { HEARD_MS } from '../../src/engine/node/survey.js'
import { PREVIOUS_RELEASE, previousBuild } from '../support/releases/release.js'
import { healthOn, healthReaches, toolOn } from '../support/testbed/health.js'
import { daemonCommand, ServiceCluster } from '../support/testbed/service-cluster.js'
import { ShellSite } from '../support/testbed/shell-site.js'
import { type Host, interopSkip, until } from '../support/testbed/testbed.js'

const OURS = ['ours', 'ours', 'ours'] as const
const SERVICES = fileURLToPath(new URL('../../../bin/corosync-services', import.meta.url))
const LIBRARY = new URL('../../src/index.js', import.meta.url)
const HEALTHY = /^0 OK: 3 nodes/
/** A frozen node stays a member throughout the test, while its links fail quickly. */
const PATIENT_TIMERS = `token: 120000\nhold: 200\ntoken_retransmit: 300
${[0, 1].map(link => `interface {\nlinknumber: ${link}\nknet_ping_interval: 200\nknet_ping_timeout: 2000\n}`).join('\n')}`

/** Returns the function that undoes the edit. */
function edit({ configFile }: Host, from: string | RegExp, to: string): () => void {
  const text = readFileSync(configFile, 'utf8')
  assert.notEqual(text.replace(from, to), text)
  writeFileSync(configFile, text.replace(from, to))
  return () => writeFileSync(configFile, text)
}

describe('corosync-explain health', { skip: interopSkip(), concurrency: true }, () => {
  describe('on three daemons with two encrypted links', { concurrency: false }, () => {
    const key = randomBytes(128).toString('hex')
    let cluster: ServiceCluster
    const reload = async () => assert.equal((await toolOn(cluster.host(1), 'corosync-cfgtool', '-R')).code, 0)

    before(async () => {
      const totem = (node: number) => `secauth: on\nkey: ${key}\n${node === 2 ? 'join: 50\n' : ''}${PATIENT_TIMERS}`
      cluster = await ServiceCluster.form(OURS, { transport: 'knet', totem }, { links: 2 })
    })
    after(() => cluster?.down())

    it('passes, also after a reload and a restart, and although only one file spells out a default', async () => {
      await healthReaches(cluster.host(1), HEALTHY)
      await reload()
      await cluster.stop(3)
      await healthReaches(
        cluster.host(1),
        /^1 WARNING: node 3 \(n3\) is missing\. Run corosync-explain why-not-joining 3\.$/,
      )
      assert.match(await healthOn(cluster.host(3)), /^2 CRITICAL: the daemon is not running/)
      assert.match(await healthOn(cluster.host(1), '--without', 'n2'), /^2 CRITICAL: .* would lose quorum/)
      assert.match(await healthOn(cluster.host(1), '--without', '10.77.1.3'), /^0 OK: without node 3/)
      cluster.start(3)
      await healthReaches(cluster.host(3), HEALTHY)
    })

    it('names a link that is down between two other nodes, which does not keep a node from stopping', async () => {
      cluster.testbed.oneWayCut(2, 3, 1)
      await healthReaches(
        cluster.host(1),
        /^1 WARNING: link 1 is down between node 2 \(n2\) and node 3 \(n3\)\.[^\n]*$/,
      )
      assert.match(await healthOn(cluster.host(1), '--without', '1'), /^0 OK/)
      cluster.testbed.clearOneWayCuts()
      await healthReaches(cluster.host(1), HEALTHY)
    })

    it('names a file that was not reloaded, and then the node that runs other settings', async () => {
      const undo = edit(cluster.host(2), 'join: 50', 'join: 70')
      const unloaded =
        /^1 WARNING: the configuration file of node 2 .* totem\.join is 70 in the file, and not set in use/
      await healthReaches(cluster.host(1), unloaded)
      await reload()
      await healthReaches(cluster.host(3), /^1 WARNING: the nodes run different .* totem\.join is 70 on node 2 [^\n]*$/)
      undo()
      await reload()
    })

    it('reports a changed key and an invalid file, and reveals no key', async () => {
      const other = randomBytes(128).toString('hex')
      const undos = [edit(cluster.host(2), key, other), edit(cluster.host(3), `key: ${key}`, `key ${key}`)]
      const found = await healthReaches(cluster.host(1), /^1 .*encryption key has changed.*is not valid/s, '--json')
      for (const secret of [key, other]) assert.ok(!found.includes(secret.slice(0, 16)), found)
      for (const undo of undos) undo()
    })

    it('prints its findings so far at the time limit', async () => {
      cluster.testbed.oneWayCut(2, 3, 1)
      await healthReaches(cluster.host(1), /^1 WARNING: link 1 is down.*\nUNKNOWN: the check did not finish/, '-t', '2')
      cluster.testbed.clearOneWayCuts()
      await healthReaches(cluster.host(1), HEALTHY)
    })

    it('names a frozen node that is still a member, blames no link, and counts on no vote from it', async () => {
      cluster.daemon(2).signal('SIGSTOP')
      const [found, stop] = await Promise.all([
        healthReaches(cluster.host(1), /^2 CRITICAL: node 2 \(n2\) did not answer.*\nCRITICAL: the ring is stalled/),
        healthOn(cluster.host(3), '--without', '1'),
      ]).finally(() => cluster.daemon(2).signal('SIGCONT'))
      assert.doesNotMatch(found, /link/)
      assert.match(stop, /^2 CRITICAL: .* would lose quorum.*node 2 \(n2\) did not answer/)
    })
  })

  it('reports a C daemon as unknown and sends it no query, but asks the previous release', async t => {
    const cluster = await ServiceCluster.create(['ours', 'c', 'ours', 'ours'], { totem: 'token: 10000' })
    t.after(() => cluster.down())
    const previous = [process.execPath, join(previousBuild(PREVIOUS_RELEASE), 'bin/corosync')]
    for (const node of cluster.nodes)
      cluster.start(node, node === 3 ? previous : daemonCommand(cluster.kinds[node - 1]!))
    // The fourth byte of a packet is its type, and the fifth marks a query.
    const counters = [2, 3, 4].map(node => `ip daddr 10.77.0.${node} meta l4proto udp @th,88,16 0x0202 counter`)
    const table = `table ip queries {\nchain out {\ntype filter hook output priority 0\n${counters.join('\n')}\n}\n}\n`
    cluster.host(1).network('nft', ['-f', '-'], table)
    await healthReaches(cluster.host(1), /^3 UNKNOWN: the links and configuration of node 2 \(n2\) were not[^\n]*$/)
    const { stdout } = await cluster.host(1).run('nft', ['list', 'table', 'ip', 'queries'])
    const sent = Array.from(stdout.matchAll(/packets (\d+)/g), ([, count]) => count !== '0')
    assert.deepEqual(sent, [false, true, true])
    await healthReaches(cluster.host(2), /^3 UNKNOWN: .* because this node runs C corosync/)
    await healthReaches(cluster.host(2), /^0 OK: without node 1/, '--without', '1')
    await healthReaches(cluster.host(1), /^0 OK: .*one-way faults on nodes 2 \(n2\), 3 \(n3\)/, '--without', '4')
  })

  it("works with the original manuals' file, on redundant rings", async t => {
    const cluster = await ServiceCluster.create(OURS, {}, { links: 2 })
    t.after(() => cluster.down())
    const rings = [0, 1].map(
      ring =>
        `interface {\nringnumber: ${ring}\nbindnetaddr: 10.77.${ring}.0\nmcastaddr: 239.192.${ring}.1\nmcastport: 5405\n}`,
    )
    for (const node of cluster.nodes) {
      const { configFile, logFile } = cluster.host(node)
      const logging = `logging {\nto_syslog: no\nto_logfile: yes\nlogfile: ${logFile}\n}\n`
      writeFileSync(
        configFile,
        `totem {\nversion: 2\nsecauth: off\nrrp_mode: passive\ntoken: 3000\n${rings.join('\n')}\n}\n${logging}`,
      )
      cluster.start(node)
    }
    await healthReaches(cluster.host(1), HEALTHY)
    cluster.host(3).cut(1)
    await healthReaches(cluster.host(1), /^1 WARNING: ring 1 is FAULTY/)
    // A query must not divert the ring test, which would then pass without node 3.
    for (const node of cluster.nodes) await healthReaches(cluster.host(node), /FAULTY/)
    assert.doesNotMatch(cluster.nodes.map(node => cluster.log(node)).join(), /recovered ring/)
    await cluster.stop(3)
    await healthReaches(cluster.host(1), /node \d+ \(10\.77\.0\.3\) has left the ring/)
  })

  it('names a stopped coordination server, and protects the majority of the others', async t => {
    const site = await ShellSite.form(3)
    t.after(() => site.cluster.down())
    const one = site.cluster.host(1)
    await healthReaches(one, /^0 OK: 3 nodes.*the coordination services are ready/)
    await healthReaches(one, /^0 OK: .*would keep their majority/, '--without', '2')
    await site.servers.get(3)!.stop()
    await healthReaches(site.cluster.host(3), /^1 WARNING: node 3 \(n3\) has no replica of the coordination services/)
    await healthReaches(
      one,
      /^2 CRITICAL: .*services would lack a working majority.*node 3 did not confirm/,
      '--without',
      '2',
    )
    await healthReaches(one, /^0 OK/, '--without', '3')
    await healthReaches(
      site.cluster.host(3),
      /^3 UNKNOWN: .*no coordination server answers on this host/,
      '--without',
      '2',
    )
    await site.servers.get(1)!.stop()
    await healthReaches(one, /^2 CRITICAL: nodes 1 \(n1\), 3 \(n3\) have no replica .*, so calls fail/)
  })
})

describe('the facts of each host in corosync-explain health', { skip: interopSkip() }, () => {
  it('lets a node of a pair stop until a client uses the coordination services', async t => {
    const site = await ShellSite.form(2, { quorum: 'two_node: 1' })
    t.after(() => site.cluster.down())
    const one = site.cluster.host(1)
    await healthReaches(one, /^0 OK: .*unused coordination services would wait.*Not checked: other/, '--without', '2')
    await site.run('$cs get m k', 2)
    for (const node of ['1', '2'])
      assert.match(await healthOn(one, '--without', node), /^2 CRITICAL: .*lack a working majority: maps: /)
  })

  it('warns of a link that keeps failing, but not of a node that restarts', async t => {
    const cluster = await ServiceCluster.form(
      ['ours', 'ours'],
      { transport: 'knet', totem: PATIENT_TIMERS },
      { links: 2 },
    )
    t.after(() => cluster.down())
    const linkIs = (state: number) =>
      until(`link 1 to have connected=${state}`, 30_000, async () => {
        const { stdout } = await cluster
          .host(1)
          .run('corosync-cmapctl', ['-m', 'stats', 'stats.knet.node2.link1.connected'])
        return stdout.trimEnd().endsWith(`= ${state}`) || undefined
      })
    for (let i = 0; i < 3; i++) {
      await linkIs(1)
      await cluster.stop(2)
      await linkIs(0)
      cluster.start(2)
      await cluster.settled()
    }
    await healthReaches(cluster.host(1), /^0 OK/)
    for (let i = 0; i < 3; i++) {
      cluster.host(2).cut(1)
      await linkIs(0)
      cluster.host(2).heal(1)
      await linkIs(1)
    }
    await healthReaches(cluster.host(1), /^1 WARNING: link 1 has failed repeatedly in the last minutes between[^\n]*$/)
  })

  it('reports a service that runs nowhere and a broken amf.conf, and keeps the last node of a service', async t => {
    const cluster = await ServiceCluster.create(OURS, { transport: 'knet', more: 'amf {\nmode: enabled\n}' })
    t.after(() => cluster.down())
    const one = cluster.host(1)
    const file = join(one.directory, 'amf.conf')
    const service = (name: string, run: string) =>
      `service = ${name} {\nnodes = n1\ncomponent = c {\nrun = ${run}\n}\n}\n`
    writeFileSync(file, `fencing = none\n${service('web', '/bin/sleep 1000')}${service('db', '/bin/false')}`)
    for (const node of cluster.nodes)
      cluster.start(node, ['env', `COROSYNC_AMF_CONFIG_FILE=${file}`, ...daemonCommand('ours')])
    await healthReaches(one, /^2 CRITICAL: no node runs the service db\. Run corosync-amf check\.$/)
    assert.equal((await toolOn(one, 'corosync-amf', 'lock', 'db')).code, 0)
    await healthReaches(one, /^0 OK/)
    await healthReaches(cluster.host(2), /^2 CRITICAL: .*no node could take over the service web\./, '--without', '1')
    await healthReaches(one, /^0 OK/, '--without', '2')
    writeFileSync(file, 'service = {')
    await healthReaches(one, /^1 WARNING: on nodes 1 .*amf\.conf cannot be used[^\n]*$/)
  })

  it('lets a node of a failover pair stop, and says the same on the status port', async t => {
    const more = 'amf {\nmode: enabled\n}\nsystem {\nstatus_listen: 127.0.0.1:9644\n}'
    const cluster = await ServiceCluster.create(['ours', 'ours'], { transport: 'knet', quorum: 'two_node: 1', more })
    t.after(() => cluster.down())
    const two = cluster.host(2)
    const file = join(two.directory, 'amf.conf')
    writeFileSync(
      file,
      'fencing = none\nservice = web {\nnodes = n1 n2\ncomponent = c {\nrun = /bin/sleep 1000\n}\n}\n',
    )
    for (const node of cluster.nodes)
      cluster.start(node, ['env', `COROSYNC_AMF_CONFIG_FILE=${file}`, ...daemonCommand('ours')])
    await healthReaches(two, /^0 OK: .*have their replicas/)
    const allowed = await healthReaches(
      two,
      /^0 OK: .*Not checked: whether its services can stop, and start/,
      '--without',
      '1',
    )
    const script = "fetch('http://127.0.0.1:9644/explain/health?without=1').then(r => r.text()).then(console.log)"
    assert.equal(`0 ${(await two.run(process.execPath, ['-e', script], 30_000)).stdout.trimEnd()}`, allowed)
  })

  for (const transport of ['knet', 'udpu'] as const) {
    it(`does not allow a stop once two other nodes have no link, with ${transport}`, async t => {
      const cluster = await ServiceCluster.form(OURS, { transport })
      t.after(() => cluster.down())
      await healthReaches(cluster.host(1), HEALTHY)
      // The token does not take this path, so the ring stays as it is, until knet gives the link up.
      cluster.testbed.oneWayCut(3, 2)
      await pause(HEARD_MS)
      const verdict = await healthOn(cluster.host(1), '--without', '1')
      assert.match(verdict, transport === 'udpu' ? /^3 UNKNOWN: .*node 2 \(n2\) has no link to node 3/ : /^[23] /)
      if (transport === 'udpu') await healthReaches(cluster.host(1), /^1 WARNING: node 2 .* no packets from node 3/)
    })
  }

  for (const [transport, dropped] of [
    ['udpu', 'meta length > 1000'],
    ['udp', 'ip daddr 224.0.0.0/4'],
  ] as const) {
    it(`does not allow a stop while a node drops packets with ${dropped}`, async t => {
      const cluster = await ServiceCluster.form(OURS, { transport })
      t.after(() => cluster.down())
      await healthReaches(cluster.host(2), HEALTHY)
      const rule = `ip saddr ${cluster.host(1).address()} ${dropped} drop`
      const table = `table ip fault { chain in { type filter hook input priority 0; ${rule}; }; }`
      assert.equal((await cluster.host(3).run('nft', [table])).stderr, '')
      await pause(HEARD_MS)
      assert.match(await healthOn(cluster.host(2), '--without', '2'), /UNKNOWN: .*node 3 \(n3\) has no link to node 1/)
      const script = `const cluster = await (await import('${LIBRARY}')).connect()
        console.log(await cluster.health.checkRestart()); await cluster.close()`
      const restart = await cluster.host(2).run(process.execPath, ['--input-type=module', '-e', script], 30_000)
      assert.match(restart.stdout, /isOk: false.*node 3 \(n3\) has no link to node 1/s)
      await healthReaches(cluster.host(2), /^1 WARNING: node 3 \(n3\) gets no packets from node 1/)
    })
  }

  it('tells a node of its own crash loop, and does not rely on it', async t => {
    const cluster = await ServiceCluster.form(OURS, { transport: 'knet' })
    t.after(() => cluster.down())
    for (let i = 0; i < 3; i++) {
      await cluster.stop(3, 'SIGKILL')
      await cluster.settled([1, 2])
      cluster.start(3)
      await cluster.settled()
    }
    await healthReaches(cluster.host(3), /^1 WARNING: node 3 \(n3\) is in a crash loop/)
    assert.match(await healthOn(cluster.host(3), '--without', '2'), /^3 UNKNOWN: .*a crash loop of node 3/)
    assert.match(await healthOn(cluster.host(1), '--without', '3'), /^0 OK/)
  })

  it('keeps the active node of five running while its standby is in a crash loop', async t => {
    const cluster = await ServiceCluster.create([...OURS, 'ours', 'ours'], { more: 'amf {\nmode: enabled\n}' })
    t.after(() => cluster.down())
    const file = join(cluster.host(1).directory, 'amf.conf')
    writeFileSync(
      file,
      'fencing = none\nservice = web {\nnodes = n1 n5\ncomponent = c {\nrun = /bin/sleep 1000\n}\n}\n',
    )
    const start = (node: number) =>
      cluster.start(node, ['env', `COROSYNC_AMF_CONFIG_FILE=${file}`, ...daemonCommand('ours')])
    for (const node of cluster.nodes) start(node)
    await healthReaches(cluster.host(1), /^0 OK/, '--without', '1')
    for (let i = 0; i < 3; i++) {
      await cluster.stop(5, 'SIGKILL')
      await cluster.settled([1, 2, 3, 4])
      start(5)
      await cluster.settled()
    }
    await healthReaches(cluster.host(1), /^3 UNKNOWN: [^\n]*a crash loop of node 5[^\n]*$/, '--without', '1')
  })

  it('notices stopped coordination servers beside the agents, and a volume that has just filled', async t => {
    const cluster = await ServiceCluster.create(OURS, { more: 'amf {\nmode: enabled\n}' })
    t.after(() => cluster.down())
    const [one, three] = [cluster.host(1), cluster.host(3)]
    const file = join(one.directory, 'amf.conf')
    writeFileSync(
      file,
      'fencing = none\nservice = web {\nnodes = n1 n3\ncomponent = c {\nrun = /bin/sleep 1000\n}\n}\n',
    )
    assert.equal((await three.run('mount', ['-t', 'tmpfs', '-o', 'size=200m', 'state', '/var/lib/corosync'])).code, 0)
    for (const node of cluster.nodes)
      cluster.start(node, ['env', `COROSYNC_AMF_CONFIG_FILE=${file}`, ...daemonCommand('ours')])
    await cluster.settled()
    const servers = cluster.nodes.map(node => cluster.host(node).spawn(process.execPath, [SERVICES, 'serve']))
    await healthReaches(one, /^0 OK: .*the coordination services are ready/)
    assert.equal((await toolOn(one, 'corosync-services', 'set', 'm', 'k', '1')).code, 0)
    await healthReaches(one, /^0 OK/, '--without', '2')

    await three.run('dd', ['if=/dev/zero', 'of=/var/lib/corosync/filler', 'bs=1M', 'count=200'])
    await three.run('truncate', ['-s', '-200K', '/var/lib/corosync/filler'])
    assert.match(await healthOn(one, '--without', '2'), /CRITICAL: .*need node 3 \(n3\), where the volume is full/)
    const ready = await toolOn(cluster.host(2), 'corosync-services', '--ready', '--timeout', '0')
    assert.match(`${ready.code} ${ready.stderr}`, /^2 .*need node 3 \(n3\), where the volume is full/)
    await three.run('rm', ['/var/lib/corosync/filler'])
    await healthReaches(one, /^0 OK/)

    await servers[0]!.stop()
    await healthReaches(one, /^1 WARNING: node 1 \(n1\) has no replica/m)
    await Promise.all(servers.slice(1).map(server => server.stop()))
    assert.match(await healthOn(one), /^2 CRITICAL: no coordination server runs/)
    assert.match(await healthOn(one, '--without', '2'), /^2 CRITICAL: .*services would be down, as now/)
  })

  it('warns of a quorum device on a node, and keeps that node running', async t => {
    const quorum = 'device {\nmodel: net\nvotes: 1\nnet {\nhost: 10.77.1.1\nalgorithm: ffsplit\ntls: off\n}\n}'
    const cluster = await ServiceCluster.create(['ours', 'ours'], { transport: 'knet', quorum }, { links: 2 })
    t.after(() => cluster.down())
    for (const node of cluster.nodes) cluster.start(node)
    await cluster.settled()
    cluster.host(1).spawn('corosync-qnetd', ['-f', '-s', 'off'])
    for (const node of cluster.nodes) cluster.host(node).spawn('corosync-qdevice', ['-f'])
    await healthReaches(cluster.host(2), /^1 WARNING: corosync-qnetd runs on node 1 [^\n]*$/)
    assert.match(await healthOn(cluster.host(2), '--without', '1'), /^2 CRITICAL: .*also runs corosync-qnetd/)
    await healthReaches(cluster.host(1), /^0 OK/, '--without', '2')
  })

  it('warns of a host name that has moved, and the restarted daemon names the cause', async t => {
    const cluster = await ServiceCluster.create(['ours', 'ours'], { transport: 'knet' })
    t.after(() => cluster.down())
    const hosts = join(cluster.host(2).directory, 'hosts')
    writeFileSync(hosts, '10.77.0.2 host2\n')
    assert.equal((await cluster.host(2).run('mount', ['--bind', hosts, '/etc/hosts'])).code, 0)
    edit(cluster.host(2), 'ring0_addr: 10.77.0.2', 'ring0_addr: host2')
    edit(cluster.host(2), 'name: n2', 'name: host2')
    for (const node of cluster.nodes) cluster.start(node)
    await cluster.settled()
    assert.doesNotMatch(await healthOn(cluster.host(1)), /resolves/)
    writeFileSync(hosts, '127.0.1.1 host2\n')
    await healthReaches(cluster.host(1), /WARNING: on node 2 \(n2\): the name of node 2 now resolves to 127\.0\.1\.1/)
    await cluster.stop(2)
    cluster.start(2)
    await cluster.logs(2, /gives this node the loopback address 127\.0\.1\.1/)
  })

  it('warns of a node with another key, without a nodelist', async t => {
    const cluster = await ServiceCluster.create(['ours', 'ours'])
    t.after(() => cluster.down())
    for (const node of cluster.nodes) {
      const { configFile, directory } = cluster.host(node)
      const key = join(directory, 'authkey')
      writeFileSync(key, randomBytes(128), { mode: 0o400 })
      const ring = 'interface {\nringnumber: 0\nbindnetaddr: 10.77.0.0\nmcastaddr: 239.192.0.1\nmcastport: 5405\n}'
      writeFileSync(configFile, `totem {\nversion: 2\nkeyfile: ${key}\n${ring}\n}\nlogging {\nto_syslog: no\n}\n`)
      cluster.start(node)
    }
    await healthReaches(
      cluster.host(1),
      /^1 WARNING: this node refuses packets from 10\.77\.0\.2\. .*another key[^\n]*$/,
    )
  })
})
