// The peer control of embedded nodes, with real sockets on loopback addresses, in every engine and transport.
import assert from 'node:assert/strict'
import dgram from 'node:dgram'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { SIDE_DATAGRAM_MAX, SIDE_MAGIC } from '../../../../src/base/wire/side-datagram.js'
import type { EngineConnection } from '../../../../src/connection/core/engine-connection.js'
import { ConfiguredNodes } from '../../../../src/connection/core/nodelist/configured-nodes.js'
import { createDgramConnection } from '../../../../src/connection/embedded/dgram-connection.js'
import type { NodeDescription } from '../../../../src/connection/embedded/node-description.js'
import { WorkerConnection } from '../../../../src/connection/embedded/worker-connection.js'
import { Cluster } from '../../../../src/node/cluster/cluster.js'
import { startConfiguration } from '../../../../src/node/startup/start.js'
import { executiveSetup } from '../../../../src/runtime/executive/setup.js'
import { eventually } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'

const KINDS = [
  'native engine, udpu transport',
  'native engine, knet transport',
  'dgram engine, udpu transport',
] as const
const list = (...ids: number[]) => ids.map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
const side = (text: string) => Uint8Array.from([...SIDE_MAGIC, ...Buffer.from(text)])

async function start(t: TestContext, kind: (typeof KINDS)[number], config: NodeDescription) {
  const encryption = kind === 'native engine, knet transport' && { key: 'b1946ac92492d2347c6235b4d2611184' }
  const described = { quorum: { provider: 'corosync_votequorum' }, token: 3000, ...config }
  const configuration = await startConfiguration({ config: described, encryption, log() {} }, () => {})
  const setup = executiveSetup(configuration, { otherwise: -1, ranks: {} }, { stateDir: undefined })
  let engine!: EngineConnection
  const cluster = new Cluster(listener => {
    engine =
      kind === 'dgram engine, udpu transport'
        ? createDgramConnection(setup, listener, () => {}, undefined)
        : new WorkerConnection(setup, listener, () => {}, undefined)
    return engine
  })
  t.after(() => cluster.close())
  await once(cluster, 'ring')
  const value = async (key: string) => (await cluster.cmap.get(key))?.value
  return { cluster, peers: engine.peers!, value }
}

const ringOf = (members: string, ...nodes: { cluster: Cluster }[]) =>
  eventually(`a ring of ${members}`, () => nodes.every(({ cluster }) => cluster.members.join() === members))

describe('the peer list of an embedded node', { concurrency: true }, () => {
  for (const kind of KINDS) {
    it(`grows from one node, follows address changes, and shrinks (${kind})`, async t => {
      const port = await freePort()
      const one = await start(t, kind, { nodeId: 1, port, nodes: list(1) })
      const configured = await ConfiguredNodes.of(one.cluster)
      const expects = (votes: number) =>
        eventually(
          `${votes} expected votes`,
          async () => (await one.cluster.votequorum.info()).highestExpected === votes,
        )

      await one.peers.setNodes([{ nodeId: 3, address: '127.0.0.3', sharedState: false }, ...list(1, 2)])
      assert.deepEqual(one.cluster.nodes, [3, 1, 2])
      assert.equal(one.peers.addressOf(2), '127.0.0.2')
      assert.equal(await one.value('nodelist.local_node_pos'), 1)
      assert.equal(await one.value('runtime.config.totem.token'), 3650)
      await eventually('the voters', () => JSON.stringify(configured.lists) === '{"nodes":[1,2,3],"voters":[1,2]}')
      await expects(3)
      const two = await start(t, kind, { nodeId: 2, port, nodes: list(1, 2, 3) })
      await ringOf('1,2', one, two)
      await two.cluster.close()

      const moved = [...list(1), { nodeId: 2, address: '127.0.0.22' }]
      await one.peers.setNodes(moved)
      await expects(2)
      const again = await start(t, kind, { nodeId: 2, port, nodes: moved })
      await ringOf('1,2', one, again)
      assert.equal(await one.value('runtime.members.2.ip'), 'r(0) ip(127.0.0.22) ')

      await one.peers.setNodes(list(1))
      assert.equal(one.peers.addressOf(2), undefined)
      await again.cluster.close()
      await ringOf('1', one)
      await expects(1)
      assert.equal(await one.value('runtime.config.totem.token'), 3000)
      assert.equal(await one.value('nodelist.node.1.nodeid'), undefined)
    })

    it(`does not restrict out-of-band datagrams to its peers, and drops a removed node (${kind})`, async t => {
      const port = await freePort()
      const nodes = [...list(1), { nodeId: 2, address: '127.0.0.99' }]
      const one = await start(t, kind, { nodeId: 1, port, nodes })
      const two = await start(t, kind, { nodeId: 2, port, nodes: list(1, 2) })
      const heard: string[] = []
      one.peers.onDatagram((bytes, address, from) => heard.push(`${bytes.length} ${address} ${from}`))
      const exchange = (text: string) =>
        eventually('a datagram', () => {
          two.peers.send('127.0.0.1', port, side(text))
          return heard.includes(`${SIDE_MAGIC.length + text.length} 127.0.0.2 ${port}`)
        })
      await exchange('x'.repeat(SIDE_DATAGRAM_MAX - SIDE_MAGIC.length))
      assert.deepEqual(one.cluster.members, [1])

      one.peers.hint(2, '127.0.0.2')
      await ringOf('1,2', one, two)
      assert.equal(one.peers.addressOf(2), '127.0.0.2')
      await exchange('from a member')

      const socket = dgram.createSocket('udp4')
      t.after(() => socket.close())
      await new Promise<void>(resolve => socket.bind(0, '127.0.0.7', resolve))
      one.peers.send('127.0.0.7', socket.address().port, side('out'))
      const [bytes, from] = await once(socket, 'message')
      assert.deepEqual([new Uint8Array(bytes), from.address, from.port], [side('out'), '127.0.0.1', port])

      // Node 2 keeps running and sending, but is no longer heard.
      await one.peers.setNodes(list(1))
      await ringOf('1', one)
      const { ring } = one.cluster
      await ringOf('2', two)
      await exchange('from a removed node')
      assert.deepEqual(one.cluster.ring, ring)
    })
  }

  it('is unchanged after an invalid list or datagram, which is refused', async t => {
    const port = await freePort()
    const { cluster, peers } = await start(t, 'dgram engine, udpu transport', { nodeId: 1, port, nodes: list(1, 2) })
    await assert.rejects(peers.setNodes(list(2)), /it lacks this node, 1/)
    await assert.rejects(peers.setNodes(list(1, 2, 2)), /node id 2 appears twice/)
    await assert.rejects(peers.setNodes([...list(1), { nodeId: 2, address: '::1' }]), /but this node uses IPv4/)
    await assert.rejects(peers.setNodes([...list(1), { nodeId: 2, address: '10.0.0.256' }]), /neither an IP address/)
    assert.deepEqual(cluster.nodes, [1, 2])
    assert.throws(() => peers.send('127.0.0.2', port, Buffer.from('no prefix here')), /prefix/)
    assert.throws(() => peers.send('127.0.0.2', port, side('x'.repeat(SIDE_DATAGRAM_MAX))), /at most 1400/)
    assert.throws(() => peers.send('localhost', port, side('')), /numeric/)
    await cluster.close()
    await assert.rejects(peers.setNodes(list(1)), { name: 'ClosedError' })
  })

  it('cannot be changed with a legacy wire protocol', async t => {
    const config = { nodeId: 1, port: await freePort(), nodes: list(1), totem: { wire: '2.4', secauth: 'off' } }
    const { peers } = await start(t, 'native engine, udpu transport', config)
    await assert.rejects(peers.setNodes(list(1, 2)), /totem.wire is 2.4; it must be 3/)
  })
})
