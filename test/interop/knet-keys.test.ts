// Encrypted rings of C daemons and ours: key changes under load, nodes with a different key, and datagrams that were
// altered in flight or replayed.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { oneDirection } from '../support/testbed/combination.js'
import { checkTraces } from '../support/testbed/faults.js'
import { cryptoLines, quickLinks, type Sealing, writeKey } from '../support/testbed/knet-ring.js'
import { converged, createCluster, type Peer } from '../support/testbed/peers.js'
import { type Host, interopSkip, pause, type Testbed, until } from '../support/testbed/testbed.js'

/** Long enough for a busy machine, so that only the code under test can cause a ring change. */
const TIMERS = '  token: 3000\n  token_coefficient: 0\n  consensus: 3600\n'
/** A light load, because under a flood the phases of a key change queue behind messages. */
const TRACE = { group: 'keys', maxBytes: 4000, perSecond: 50 } as const
const CHANGE_MS = 1000
/** Too soon for a token that was lost to one change to be sent again before the next. */
const HASTY_MS = 250

/** Configures every node with this encryption, and a key that is the same for the same seed. */
function configure(testbed: Testbed, crypto: Sealing, seed: (node: number) => number): void {
  const key = (node: number) => writeKey(join(testbed.host(node).directory, 'authkey'), seed(node))
  testbed.configure({
    transport: 'knet',
    totem: node => TIMERS + cryptoLines(crypto, key(node)) + quickLinks(testbed.links),
  })
}

/** The limit on log lines about one sender, in three minutes. */
const LINES_MAX = 8

/** Lines about new rings in each node's log. */
function ringsLogged(peers: readonly Peer[]): number[] {
  return peers.map(peer => peer.log().match(/A new membership/g)?.length ?? 0)
}

async function handleStat(host: Host, name: string): Promise<number> {
  const { stdout } = await host.run('corosync-cmapctl', ['-m', 'stats', `stats.knet.handle.${name}`])
  return Number(/= (\d+)/.exec(stdout)?.[1])
}

// A C daemon that takes the token from another may refuse it when keys change, and the ring breaks
// (docs/reference/network.md); here none does.
describe('keys of a ring of c, daemon, c, daemon that carries messages', { skip: interopSkip() }, () => {
  let testbed: Testbed
  let peers: Peer[]

  before(async () => {
    ;({ testbed, peers } = await createCluster(['c', 'daemon', 'c', 'daemon']))
    configure(testbed, 'aes256/sha256', () => 1)
    for (const peer of peers) peer.start()
    await converged(peers, [1, 2, 3, 4])
  })
  after(() => testbed?.down())

  /** Changes the files, orders a reload from this node, and gives the nodes `ms` for the phases of the change. */
  const change = async (crypto: Sealing, seed: number, node: number, ms = CHANGE_MS) => {
    configure(testbed, crypto, () => seed)
    const { code, stderr } = await testbed.host(node).run('corosync-cfgtool', ['-R'])
    assert.equal(code, 0, stderr)
    await pause(ms)
  }

  it('change, vanish and come back without a message lost or a node outside', async t => {
    const before = ringsLogged(peers)
    for (const peer of peers) await peer.startTrace(TRACE)
    for (let round = 0; round < 2; round++) {
      await change('aes256/sha256', 10 + round, 1)
      await change('none', 0, 2)
      await change('aes128/sha1', 10 + round, 3)
    }
    await checkTraces(peers, 500, line => t.diagnostic(line))
    assert.deepEqual(ringsLogged(peers), before)
  })

  it('change in haste, and the ring stays', async () => {
    const before = ringsLogged(peers)
    for (let round = 0; round < 5; round++) {
      await change('aes128/sha256', 20, 3, HASTY_MS)
      await change('none', 4, 2, HASTY_MS)
      await change('aes256/sha256', 4, 2, HASTY_MS)
    }
    await pause(CHANGE_MS)
    assert.deepEqual(ringsLogged(peers), before)
  })

  // With a hash alone in between, C daemons among themselves part (docs/reference/network.md).
  it('stay while the cipher changes', async t => {
    await change('aes256/sha256', 20, 1)
    const before = ringsLogged(peers)
    for (const peer of peers) await peer.startTrace(TRACE)
    for (const [node, crypto] of (['aes128/sha256', 'aes256/sha256', 'aes128/sha256'] as const).entries()) {
      await change(crypto, 20, node + 1)
    }
    await checkTraces(peers, 150, line => t.diagnostic(line))
    assert.deepEqual(ringsLogged(peers), before)
  })

  it('are in use after a reload, and out of use after another', async () => {
    for (const crypto of ['none', 'aes256/sha256'] as const) {
      await change(crypto, 4, 2)
      for (const peer of peers) {
        const host = testbed.host(peer.node)
        const before = await handleStat(host, 'tx_crypt_packets')
        await oneDirection(peer, peers, `${crypto}-${peer.node}`, 100, 10)
        const encrypted = (await handleStat(host, 'tx_crypt_packets')) - before
        assert.equal(
          encrypted > 0,
          crypto !== 'none',
          `node ${peer.node} encrypted ${encrypted} packets with ${crypto}`,
        )
      }
    }
  })
})

describe('nodes with another key', { skip: interopSkip() }, () => {
  let testbed: Testbed
  let peers: Peer[]

  before(async () => {
    ;({ testbed, peers } = await createCluster(['c', 'daemon', 'c', 'daemon']))
    configure(testbed, 'aes256/sha256', node => (node <= 2 ? 1 : 2))
  })
  after(() => testbed?.down())

  it('are no members of those who have the right one, whom they do not disturb', async () => {
    for (const peer of peers) peer.start()
    await Promise.all([converged(peers.slice(0, 2), [1, 2]), converged(peers.slice(2), [3, 4])])
    const before = ringsLogged(peers)
    await oneDirection(peers[0]!, peers.slice(0, 2), 'right', 2000, 2000)
    await pause(4000)
    assert.deepEqual(ringsLogged(peers), before)
    for (const peer of peers) {
      const { stdout } = await testbed.host(peer.node).run('corosync-cfgtool', ['-s'])
      assert.equal(stdout.match(/\tconnected/g)?.length, 1, stdout)
      assert.equal(stdout.match(/\tdisconnected/g)?.length, 2, stdout)
    }
  })

  it('are each named in the log, and seldom', t => {
    for (const peer of peers) {
      const lines = peer.log().match(/Digest does not match.*/g) ?? []
      t.diagnostic(`${peer.kind}: ${lines.length} lines`)
      assert.ok(lines.length > 0, `node ${peer.node} says nothing`)
      // The C daemon has a line for each packet, without its sender.
      if (peer.kind !== 'daemon') continue
      for (const node of peer.node <= 2 ? [3, 4] : [1, 2]) {
        const own = lines.filter(line => line.includes(`from=${testbed.host(node).address()} `)).length
        assert.ok(own >= 1 && own <= LINES_MAX, `node ${peer.node} names node ${node} ${own} times`)
      }
    }
  })
})

describe('a daemon that does not encrypt, among a C daemon and one that do', { skip: interopSkip() }, () => {
  let testbed: Testbed
  let peers: Peer[]

  before(async () => {
    ;({ testbed, peers } = await createCluster(['c', 'daemon', 'daemon']))
    const key = writeKey(join(testbed.directory, 'authkey'), 1)
    testbed.configure({
      transport: 'knet',
      totem: node => TIMERS + cryptoLines(node === 3 ? 'none' : 'aes256/sha256', key) + quickLinks(1),
    })
    for (const peer of peers) peer.start()
    await Promise.all([converged(peers.slice(0, 2), [1, 2]), converged(peers.slice(2), [3])])
  })
  after(() => testbed?.down())

  it('is named, and names them', async () => {
    const says = (node: number, words: string) =>
      until(`node ${node} to say: ${words}`, 5000, () => peers[node - 1]!.log().includes(words) || undefined)
    const address = (node: number) => testbed.host(node).address()
    await says(2, `packets from ${address(3)} are not encrypted`)
    for (const node of [1, 2]) await says(3, `packets from ${address(node)} are encrypted`)
  })
})

const REPLAY = fileURLToPath(new URL('../support/captures/replay-datagrams.js', import.meta.url))

/**
 * A ring with C daemons re-forms when the traffic of its own formation is replayed: libknet takes old pings for those
 * of a restarted node, and old packets for new ones. So only traffic from after its formation is replayed to it.
 */
const SESSIONS = [
  { kinds: ['c', 'daemon', 'c'], from: 'its formation on' },
  { kinds: ['daemon', 'daemon', 'daemon'], from: 'its beginning' },
] as const

for (const { kinds, from } of SESSIONS)
  describe(`a session of ${kinds.join(', ')} that is sent once more, from ${from}`, { skip: interopSkip() }, () => {
    let testbed: Testbed
    let peers: Peer[]
    let file: string

    before(async () => {
      ;({ testbed, peers } = await createCluster(kinds))
      configure(testbed, 'aes256/sha256', () => 1)
      file = join(testbed.directory, 'session.pcap')
      const form = async () => {
        for (const peer of peers) peer.start()
        await converged(peers, [1, 2, 3])
      }
      if (from !== 'its beginning') await form()
      const capture = testbed.spawnAtSwitch('tshark', ['-q', '-i', 'br0', '-f', 'udp', '-F', 'pcap', '-w', file])
      await until('tshark to capture', 20_000, () => (/Capturing on/.test(capture.stderr) ? true : undefined))
      if (from === 'its beginning') await form()
      await Promise.all([
        oneDirection(peers[0]!, peers, 'old-1', 1000, 300),
        oneDirection(peers[1]!, peers, 'old-2', 1000, 300),
      ])
      await capture.stop('SIGINT')
    })
    after(() => testbed?.down())

    for (const way of ['damaged', 'whole'])
      it(`changes nothing while its datagrams are ${way}`, async t => {
        const before = ringsLogged(peers)
        // Members of the group whose messages come again would hear them.
        const listening = peers.map(peer => peer.listen({ group: 'old-1', count: 1, seconds: 5 }))
        const replays = testbed.hosts.map(host =>
          host.run(process.execPath, [REPLAY, file, host.address(), way], 30_000),
        )
        const loads = [
          oneDirection(peers[0]!, peers, `${way}-1`, 1000, 1000),
          oneDirection(peers[1]!, peers, `${way}-2`, 1000, 1000),
        ]
        for (const { stdout, stderr } of await Promise.all(replays)) {
          assert.match(stdout, /^\d+ datagrams/, stderr)
          t.diagnostic(stdout.trim())
        }
        await Promise.all(loads)
        for (const { delivered } of await Promise.all(listening)) assert.equal(delivered, 0)
        assert.deepEqual(ringsLogged(peers), before)
      })
  })
