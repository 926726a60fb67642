// Floods on links with a rate (tc tbf). The tests count drops and retransmissions, which do not depend on the speed of
// the machine.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { converged, createCluster, type Peer, type PeerKind } from '../support/testbed/peers.js'
import { interopSkip, type RingConfig, type Testbed, until } from '../support/testbed/testbed.js'

/** A token timeout long enough that no token is retransmitted, even on a busy machine. */
const TIMERS = '  token: 10000\n'
const MESSAGE_BYTES = 30_000

async function form(t: TestContext, transport: RingConfig['transport'], kinds: readonly PeerKind[], totem = '') {
  const { testbed, peers } = await createCluster(kinds, { record: false })
  t.after(() => testbed.down())
  testbed.configure({ transport, totem: TIMERS + totem })
  for (const peer of peers) peer.start()
  await converged(
    peers,
    peers.map(peer => peer.node),
  )
  return { testbed, peers }
}

/** Floods from the first node until the last has every message. Returns what the logs say of loss and membership. */
async function flood(peers: readonly Peer[], count: number): Promise<string[]> {
  const logged = peers.map(peer => peer.log().length)
  const [heard, sent] = await Promise.all([
    peers.at(-1)!.listen({ group: 'flood', count, seconds: 60 }),
    peers[0]!.flood({ group: 'flood', bytes: MESSAGE_BYTES, count, members: 2 }),
  ])
  assert.deepEqual([sent.errors, heard.errors, heard.delivered], [0, 0, count])
  const news = peers.map((peer, i) => peer.log().slice(logged[i])).join('')
  return news.match(/Retransmit List.*|A new membership.*|is down.*/g) ?? []
}

function shaper(device: string, settings: string): string[] {
  return ['qdisc', 'add', 'dev', device, 'root', 'tbf', ...settings.split(' ')]
}

/** The counters of the first host's transmit queue. */
async function queueOfSender(testbed: Testbed): Promise<{ bytes: number; drops: number }> {
  const { stdout } = await testbed.host(1).run('tc', ['-s', '-j', 'qdisc', 'show', 'dev', 'eth0'])
  return JSON.parse(stdout)[0]
}

describe('a message flood on a rate-limited link', { skip: interopSkip() }, () => {
  it('waits for room in a transmit queue that is too small for the data sent per token visit, over knet', async t => {
    const { testbed, peers } = await form(t, 'knet', ['daemon', 'daemon', 'c'])
    testbed.host(1).network('tc', shaper('eth0', 'rate 20mbit burst 96k limit 200k'))
    assert.deepEqual(await flood(peers, 60), [])
    assert.ok((await queueOfSender(testbed)).drops > 0)
    const { stdout } = await testbed.host(1).run('corosync-cmapctl', ['-m', 'stats', 'stats.knet.'])
    assert.match(stdout, /tx_data_retries \(u32\) = [1-9]/)
  })

  it('waits for room in a small transmit queue, over udpu', async t => {
    const { testbed, peers } = await form(t, 'udpu', ['daemon', 'daemon', 'daemon', 'c'])
    testbed.host(1).network('tc', shaper('eth0', 'rate 10mbit burst 32k limit 32k'))
    assert.deepEqual(await flood(peers, 12), [])
    assert.ok((await queueOfSender(testbed)).drops > 0)
  })

  for (const transport of ['knet', 'udpu'] as const) {
    it(`is relayed along the ring if the sender's link is the bottleneck, over ${transport}`, async t => {
      const { testbed, peers } = await form(
        t,
        transport,
        ['daemon', 'daemon', 'daemon', 'daemon'],
        'ring_forwarding: yes\n',
      )
      testbed.host(1).network('tc', shaper('eth0', 'rate 20mbit burst 32k limit 4m'))
      const count = 100
      // The ring may first find direct sends faster, if the machine is busy.
      await until('a flood that leaves the sender less than twice', 120_000, async () => {
        const before = await queueOfSender(testbed)
        assert.deepEqual(await flood(peers, count), [])
        return (await queueOfSender(testbed)).bytes - before.bytes < 2 * count * MESSAGE_BYTES || undefined
      })
      const { stdout } = await testbed
        .host(2)
        .run('corosync-cmapctl', ['-m', 'stats', '-g', 'stats.srp.forwarded_bytes'])
      assert.match(stdout, /\(u64\) = [1-9]/)
    })
  }

  it('does not overrun a slow switch port, over udpu', async t => {
    const { testbed, peers } = await form(t, 'udpu', ['daemon', 'daemon', 'daemon'])
    testbed.switchCommand('tc', shaper('v0-2', 'rate 8mbit burst 4k limit 60k'))
    assert.deepEqual(await flood(peers, 40), [])
  })
})
