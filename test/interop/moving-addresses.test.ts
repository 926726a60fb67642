// Daemons with `bindnetaddr`, on hosts whose addresses come late, change or float.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { generateNodeId } from '../../src/engine/config/addresses.js'
import { UnixReceiver } from '../support/daemon/unix-receiver.js'
import {
  addressOn,
  changeAddresses,
  DAEMON,
  hasMembers,
  logs,
  useNetworkFile,
} from '../support/testbed/moving-hosts.js'
import { interopSkip, Testbed, until } from '../support/testbed/testbed.js'

/** ARP entries are not verified for an hour, and can be replaced at once. */
const NEVER_EXPIRE = ['base_reachable_time_ms=3600000', 'delay_first_probe_time=3600', 'locktime=0'].map(
  setting => `net.ipv4.neigh.eth0.${setting}`,
)

const EXPLAIN = fileURLToPath(new URL('../../../bin/corosync-explain', import.meta.url))

async function explained(host: ReturnType<Testbed['host']>, ...args: string[]): Promise<string> {
  return (await host.run(process.execPath, [EXPLAIN, ...args])).stderr
}

describe('a daemon with bindnetaddr', { skip: interopSkip(), concurrency: 2 }, () => {
  it('waits for an address, takes a new node id when the address changes, and ignores a floating address', async t => {
    const testbed = await Testbed.create({ hosts: 2 })
    t.after(() => testbed.down())
    useNetworkFile(testbed, () => 'wire: 2.4')
    const [peer, host] = [testbed.host(1), testbed.host(2)]
    peer.start([DAEMON])
    changeAddresses(host, 0, 'del 2')
    assert.equal((await host.run(DAEMON, ['-t', '-c', host.configFile])).code, 8)

    const socket = join(host.directory, 'notify')
    const manager = new UnixReceiver(socket)
    t.after(() => manager.close())
    const waiting = host.spawn(DAEMON, ['-f', '-c', host.configFile], { ...process.env, NOTIFY_SOCKET: socket })
    const notice = await until('the notification', 30_000, () => manager.take()[0])
    assert.match(notice, /^STATUS=Waiting for an address .* on ring 0\nEXTEND_TIMEOUT_USEC=\d+\n/)
    assert.equal(await waiting.stop('SIGTERM'), 0)

    host.start([DAEMON])
    changeAddresses(host, 0, 'add 100 label eth0:vip')
    await logs(host, /does not use \S+\.100/)
    assert.match(
      await explained(host, 'quorum'),
      /waiting for an address .*\n.*bindnetaddr is wrong.*\n.*not use \S+\.100/,
    )
    changeAddresses(host, 0, 'add 2')
    await hasMembers(peer, '1 2')
    changeAddresses(host, 0, 'add 101', 'del 2')
    await logs(host, /does not use \S+\.101/)
    changeAddresses(host, 0, 'add 12')
    const [, id] = await hasMembers(host, '1 12')
    assert.equal(id, generateNodeId(addressOn(host, 0, 12), 'big-endian', false))
    assert.equal((await host.run('corosync-cfgtool', ['-R'])).code, 0)
    assert.equal(await host.daemon!.stop('SIGTERM'), 0)
  })

  it('says through corosync-explain that it waits for its name, if it has a nodelist instead', async t => {
    const testbed = await Testbed.create({ hosts: 1 })
    t.after(() => testbed.down())
    const host = testbed.host(1)
    const nodelist = 'nodelist {\nnode {\nnodeid: 1\nring0_addr: n1.invalid\n}\n}\n'
    writeFileSync(host.configFile, `totem {\nversion: 2\nsecauth: off\nname_lookup: live\n}\n${nodelist}`)
    const daemon = host.spawn(DAEMON, ['-f', '-c', host.configFile])
    const reason = /waiting for the host names .*\n.*Waiting up to 60 s for the name of this node/s
    await until('the explanation', 30_000, async () => reason.test(await explained(host, 'timers')) || undefined)
    await daemon.stop('SIGKILL')
    assert.match(await explained(host, 'timers'), /The daemon is not running\./)
  })

  for (const [name, wire, engine] of [
    ['corosync 1.4 protocol', '1.4', 'native'],
    ['corosync 3 protocol, without native modules', '3', 'portable'],
  ])
    it(`rejoins with a new MAC address after a crash or link loss, despite stale neighbour caches (${name})`, async t => {
      const testbed = await Testbed.create({ hosts: 3 })
      t.after(() => testbed.down())
      useNetworkFile(testbed, host => `wire: ${wire}\ntransport: udp\nnodeid: ${host.index}\ntoken: 1000`)
      const [peer, host] = [testbed.host(1), testbed.host(3)]
      const command = ['env', `COROSYNC_ENGINE=${engine}`, DAEMON]
      for (const each of testbed.hosts) {
        each.network('sysctl', ['-qw', ...NEVER_EXPIRE])
        each.start(each === host ? command : [DAEMON])
      }
      await hasMembers(peer, '1 2 3')
      await host.daemon!.stop('SIGKILL')
      await hasMembers(peer, '1 2')
      host.network('ip', ['link', 'set', 'eth0', 'address', '02:00:00:00:00:99'])
      // Monitoring reaches the host first, so it knows one peer already.
      await peer.run('ip', ['neigh', 'flush', 'to', host.address()])
      await peer.run('bash', ['--norc', '-c', `echo > /dev/udp/${host.address()}/9`])
      host.start(command)
      await hasMembers(peer, '1 2 3')
      host.cut()
      await hasMembers(peer, '1 2')
      host.network('ip', ['link', 'set', 'eth0', 'address', '02:00:00:00:00:98'])
      host.heal()
      await hasMembers(peer, '1 2 3')
    })

  it('starts using a second ring that appears late, and exits when another host takes its address', async t => {
    const testbed = await Testbed.create({ hosts: 3, links: 2 })
    t.after(() => testbed.down())
    useNetworkFile(testbed, () => 'rrp_mode: active')
    const [peer, host, newcomer] = [testbed.host(1), testbed.host(2), testbed.host(3)]
    changeAddresses(host, 1, 'del 2')
    for (const each of [peer, host]) each.start([DAEMON])
    // Loopback stands for the missing address.
    await hasMembers(peer, '1/1 2/1')
    changeAddresses(host, 1, 'add 2')
    await hasMembers(peer, '1/1 2/2')

    changeAddresses(host, 0, 'del 2', 'add 12')
    await logs(host, /moves to it once it is alone/)
    assert.doesNotMatch(peer.log(), /Members left/)
    changeAddresses(newcomer, 0, 'del 3', 'add 2')
    newcomer.start([DAEMON])
    await hasMembers(peer, '1/1 2/3 12/2')
  })
})
