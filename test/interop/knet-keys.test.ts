// Encrypted rings of C daemons and ours: key changes under load, nodes with a different key, and datagrams that were
// altered in flight or replayed.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { WAIT_MS } from '../support/processes/eventually.js'
import { oneDirection } from '../support/testbed/combination.js'
import { checkTraces } from '../support/testbed/faults.js'
import { cryptoLines, quickLinks, type Sealing, writeKey } from '../support/testbed/knet-ring.js'
import { converged, createCluster, type Peer } from '../support/testbed/peers.js'
import { type Host, interopSkip, pause, type Testbed, until } from '../support/testbed/testbed.js'

/** Long enough for a busy machine, so that only the code under test can cause a ring change. */
const TIMERS = '  token: 3000\n  token_coefficient: 0\n  consensus: 3600\n'
/** A key change can lose the token at every hop, and a slow node's links too. The token is resent every 250 ms. */
const CHANGE_TIMERS = '  token: 10000\n  token_coefficient: 0\n  token_retransmits_before_loss_const: 40\n'
/** A light load, because under a flood the phases of a key change queue behind messages. */
const TRACE = { group: 'keys', maxBytes: 4000, perSecond: 50 } as const
/** How long the load runs with each key. */
const LOAD_MS = 1000
/** Load, activate and clean up. Each starts with a message that was sent in the phase before it. */
const PHASES = 3

/** Configures every node with this encryption, and a key that is the same for the same seed. */
function configure(testbed: Testbed, crypto: Sealing, seed: (node: number) => number, timers = TIMERS): void {
  const key = (node: number) => writeKey(join(testbed.host(node).directory, 'authkey'), seed(node))
  testbed.configure({
    transport: 'knet',
    totem: node => timers + cryptoLines(crypto, key(node)) + quickLinks(testbed.links),
  })
}

/** The limit on log lines about one sender, in three minutes. */
const LINES_MAX = 8

/** Lines about new rings in each node's log. */
function ringsLogged(peers: readonly Peer[]): number[] {
  return peers.map(peer => peer.log().match(/A new membership/g)?.length ?? 0)
}

function keysLoaded(peer: Peer): number {
  return peer.log().match(/crypto reconfigured/g)?.length ?? 0
}

async function handleStat(host: Host, name: string): Promise<number> {
  const { stdout } = await host.run('corosync-cmapctl', ['-m', 'stats', `stats.knet.handle.${name}`])
  return Number(/= (\d+)/.exec(stdout)?.[1])
}

// A C daemon that takes the token from another may refuse it when keys change, and the ring breaks
// (docs/reference/differences.md); here none does.
describe('the knet encryption of a busy ring of C daemons and our daemons', { skip: interopSkip() }, () => {
  let testbed: Testbed
  let peers: Peer[]

  before(async () => {
    ;({ testbed, peers } = await createCluster(['c', 'daemon', 'c', 'daemon']))
    configure(testbed, 'aes256/sha256', () => 1, CHANGE_TIMERS)
    for (const peer of peers) peer.start()
    await converged(peers, [1, 2, 3, 4], WAIT_MS)
  })
  after(() => testbed?.down())

  /**
   * Changes the files, requests a reload on this node, and waits until all nodes have completed it. Otherwise a slow
   * node would read the files of the next change, skip a key, and drop out of the ring.
   */
  const change = async (crypto: Sealing, seed: number, node: number) => {
    // Our daemon reads the files asynchronously. The C daemon does not, and loses log lines during a reload.
    const ours = peers.filter(peer => peer.kind === 'daemon')
    const before = ours.map(keysLoaded)
    configure(testbed, crypto, () => seed, CHANGE_TIMERS)
    const { code, stderr } = await testbed.host(node).run('corosync-cfgtool', ['-R'], WAIT_MS)
    assert.equal(code, 0, stderr)
    await until(
      `our daemons to load ${crypto}`,
      WAIT_MS,
      () => ours.every((peer, i) => keysLoaded(peer) > before[i]!) || undefined,
      () => peers.map(peer => `\n-- node ${peer.node}\n${peer.log().slice(-1500)}`).join(''),
    )
    // A node's messages are delivered in order, so each round trip completes one of its phases.
    await Promise.all(peers.map(peer => peer.ping(`phases-${peer.node}`, 100, PHASES)))
  }

  it('can change its key, and be turned off and on, without losing a message or a member', async t => {
    const before = ringsLogged(peers)
    for (const peer of peers) await peer.startTrace(TRACE)
    for (let round = 0; round < 2; round++) {
      for (const [node, crypto] of (['aes256/sha256', 'none', 'aes128/sha1'] as const).entries()) {
        await change(crypto, 10 + round, node + 1)
        await pause(LOAD_MS)
      }
    }
    await checkTraces(peers, 500, line => t.diagnostic(line))
    assert.deepEqual(ringsLogged(peers), before)
  })

  // In some changes a C daemon misses a message and keeps sending with the old key, which ours must still accept.
  it('can change its key several times in rapid succession without a membership change', async () => {
    const before = ringsLogged(peers)
    for (let round = 0; round < 10; round++) {
      await change('aes128/sha256', 20, 3)
      await change('none', 4, 2)
      await change('aes256/sha256', 4, 2)
    }
    assert.deepEqual(ringsLogged(peers), before)
  })

  // With a hash alone in between, C daemons among themselves part (docs/reference/differences.md).
  it('can change its cipher while the key stays the same', async t => {
    await change('aes256/sha256', 20, 1)
    const before = ringsLogged(peers)
    for (const peer of peers) await peer.startTrace(TRACE)
    for (const [node, crypto] of (['aes128/sha256', 'aes256/sha256', 'aes128/sha256'] as const).entries()) {
      await change(crypto, 20, node + 1)
      await pause(LOAD_MS)
    }
    await checkTraces(peers, 150, line => t.diagnostic(line))
    assert.deepEqual(ringsLogged(peers), before)
  })

  it('is turned off by one configuration reload, and on by another', async () => {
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

describe('nodes with a different knet key', { skip: interopSkip() }, () => {
  let testbed: Testbed
  let peers: Peer[]

  before(async () => {
    ;({ testbed, peers } = await createCluster(['c', 'daemon', 'c', 'daemon']))
    configure(testbed, 'aes256/sha256', node => (node <= 2 ? 1 : 2))
  })
  after(() => testbed?.down())

  it('do not join or disturb the nodes that have the right key', async () => {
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

  it('are each named in the log, with a rate limit', t => {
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

describe('an unencrypted daemon among daemons that encrypt', { skip: interopSkip() }, () => {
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

  it("is named in its peer's log, and names the encrypting peers in its own log", async () => {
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
  { kinds: ['c', 'daemon', 'c'], from: 'the formation of the ring' },
  { kinds: ['daemon', 'daemon', 'daemon'], from: 'its beginning' },
] as const

for (const { kinds, from } of SESSIONS)
  describe(`a replay of a knet ring's own traffic, captured ${from === 'its beginning' ? 'while and after' : 'after'} the ring formed,`, {
    skip: interopSkip(),
  }, () => {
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
      it(`has no effect on the ring when the replayed datagrams are ${way === 'whole' ? 'intact' : way}`, async t => {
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
