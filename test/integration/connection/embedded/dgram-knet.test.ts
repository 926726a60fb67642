// knet on the portable engine, with real sockets on 127.0.0.x. Rings with the native engine are in start.test.ts.

import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { SIDE_MAGIC } from '../../../../src/base/wire/side-datagram.js'
import { DgramDriver } from '../../../../src/connection/embedded/dgram-driver.js'
import { type NodeDescription, startNode } from '../../../../src/index.js'
import { growBuffer } from '../../../../src/runtime/net/portable/dgram.js'
import type { KnetTransportConfig } from '../../../../src/runtime/net/transport.js'
import { eventually } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { FakeNode, keptLog, MemoryRingId } from '../../../support/runtime/fake-node.js'

const LINK = { priority: 1, pingIntervalMs: 20, pingTimeoutMs: 10_000, pingPrecision: 2048, pongCount: 1 }
const KEY = '3f9c1b7e5a2d48c6b0e7d1a49f82c53b'
const cryptoWith = (byte: number) =>
  ({
    model: 'nss',
    cipher: 'aes256',
    hash: 'sha256',
    key: new Uint8Array(128).fill(byte),
    because: 'secauth',
  }) as KnetTransportConfig['crypto'] & {}
const membersAt = (...addresses: string[]) =>
  addresses.map((list, i) => ({ nodeId: i + 1, addresses: list.split(' ') }))

async function open(t: TestContext, nodeId: number, port: number, more: Partial<KnetTransportConfig> = {}) {
  const { lines, log } = keptLog()
  const transport: KnetTransportConfig = {
    transport: 'knet',
    nodeId,
    members: membersAt('127.0.0.1', '127.0.0.2'),
    ports: [port, port],
    linkMode: 'passive',
    settings: { links: [LINK, LINK], pmtudIntervalMs: 30_000, manualMtu: 0, blockUnlistedIps: true },
    crypto: cryptoWith(1),
    typeOfService: 0,
    offload: false,
    ...more,
  }
  const driver = new DgramDriver({ transport, ringId: new MemoryRingId(), log, shutdownRequested: assert.fail })
  t.after(() => driver.close())
  const node = new FakeNode()
  const packets: Uint8Array[] = []
  node.onReceive = (buf, off, len) => packets.push(Uint8Array.from(buf.subarray(off, off + len)))
  const seen = { side: [] as string[], unknown: new Set<string>() }
  driver.watchPeers({
    checksSenders: true,
    sideDatagram: (_now, bytes, from, source) => seen.side.push(`${bytes.length} ${from} ${source}`),
    unknownSender: (_now, from, sender) => seen.unknown.add(`${sender} ${from}`),
  })
  await driver.open(node)
  const linksUp = () => driver.transport.readings().filter(({ connected }) => connected).length
  return { driver, node, lines, packets, seen, linksUp }
}

async function pair(t: TestContext, first: Partial<KnetTransportConfig> = {}, second = first) {
  const port = await freePort()
  return { port, a: await open(t, 1, port, first), b: await open(t, 2, port, second) }
}

describe('knet on the portable (node:dgram) engine', () => {
  it('carries the largest packet in datagrams that macOS and BSD can send', async t => {
    const { a, b } = await pair(t)
    await eventually(() => b.linksUp() === 1 && a.driver.transport.readings()[0]?.mtu === 8885)
    const packet = Uint8Array.from({ length: 65_536 }, (_, i) => i % 251)
    a.driver.multicast(packet, 0, packet.length)
    await eventually(() => b.packets.length === 1)
    assert.deepEqual(b.packets, [packet])
    assert.deepEqual(a.driver.transport.linkStatus(assert.fail).ringStatus(), [{ name: '0 127.0.0.1', status: 'n3' }])
  })

  it('rejects and reports a peer with a different key', async t => {
    const { a, b } = await pair(t, {}, { crypto: cryptoWith(2) })
    await eventually(() => a.driver.transport.refusals().length > 0 && b.driver.stats.receivedDatagrams > 5)
    assert.equal(a.driver.transport.refusals()[0]?.listedAs, 2)
    assert.match(a.lines.join('\n'), /127\.0\.0\.2.*key/)
    assert.deepEqual([a.linksUp(), b.linksUp()], [0, 0])
  })

  it("reports packets from a peer with no known address, and follows the peer's address changes", async t => {
    const { port, a, b } = await pair(t, { members: membersAt('127.0.0.1', '') }, {})
    await eventually(() => a.seen.unknown.has('2 127.0.0.2'))
    assert.equal(a.driver.stats.sentDatagrams, 0)
    a.driver.setMembers(membersAt('127.0.0.1', '127.0.0.2'))
    await eventually(() => a.linksUp() === 1)
    await b.driver.close()
    const members = membersAt('127.0.0.1', '127.0.0.3')
    const moved = await open(t, 2, port, { members })
    await eventually(() => a.seen.unknown.has('2 127.0.0.3'))
    a.driver.setMembers(members)
    await eventually(() => a.linksUp() === 1 && moved.linksUp() === 1)
    a.driver.setMembers(membersAt('127.0.0.1'))
    assert.deepEqual(a.driver.transport.readings(), [])
  })

  it('exchanges out-of-band datagrams with a host that is not in its node list', async t => {
    const { port, a, b } = await pair(t, { members: membersAt('127.0.0.1') }, {})
    a.driver.sendSide('127.0.0.2', port, Uint8Array.of(...SIDE_MAGIC, 1))
    b.driver.sendSide('127.0.0.1', port, SIDE_MAGIC)
    await eventually(() => a.seen.side.length + b.seen.side.length === 2)
    assert.deepEqual([a.seen.side, b.seen.side], [[`8 127.0.0.2 ${port}`], [`9 127.0.0.1 ${port}`]])
  })

  it('starts while the port of one link is in use, and opens it later', async t => {
    const port = await freePort()
    const blocker = createSocket('udp4').unref()
    await once(blocker.bind(port, '127.0.0.3'), 'listening')
    const members = membersAt('127.0.0.1 127.0.0.3', '127.0.0.2 127.0.0.4')
    const [a] = [await open(t, 1, port, { members }), await open(t, 2, port, { members })]
    await eventually(() => a.linksUp() === 1)
    assert.match(
      a.lines.join('\n'),
      /error .*knet_link_set_config failed: address already in use.* link=1 address=127\.0\.0\.3 /,
    )
    blocker.close()
    await eventually(() => a.linksUp() === 2)
  })
})

describe('settings that need the native engine, used on the portable engine', () => {
  const describeNode = async (totem: NodeDescription['totem'] & {}): Promise<NodeDescription> => ({
    nodeId: 1,
    nodes: [{ nodeId: 1, address: '127.0.0.1' }],
    port: await freePort(),
    totem,
  })

  it('are refused if the node could not communicate with the others', async () => {
    const config = await describeNode({ knet_compression_model: 'lz4' })
    await assert.rejects(
      startNode({ config, engine: 'dgram', encryption: { key: KEY } }),
      /^EngineError: the portable engine does not compress; totem.knet_compression_model: lz4 needs the native engine/,
    )
  })

  it('cause only a warning if the node can still communicate with the others', async () => {
    const totem = { crypto_model: 'openssl', remove_dead_daemons: 'yes', remove_silent_hosts: 'yes', ip_dscp: 10 }
    const named: string[] = []
    const cluster = await startNode({
      config: await describeNode(totem),
      engine: 'dgram',
      encryption: { key: KEY },
      log: ({ message }) => named.push(...(/^totem\.(\w+).* has no effect on this node/.exec(message)?.slice(1) ?? [])),
    })
    await cluster.close()
    assert.deepEqual(named, Object.keys(totem))
  })
})

describe('a socket of the portable (node:dgram) engine', () => {
  it('halves a buffer size that the system rejects, and never shrinks the buffer', () => {
    const tried: number[] = []
    const limitedTo = (limit: number) => (bytes: number) => {
      tried.push(bytes >> 20)
      assert.ok(bytes <= limit)
    }
    growBuffer(8 << 20, 42_080, limitedTo(2 << 20))
    growBuffer(8 << 20, 2 << 20, limitedTo(0))
    assert.deepEqual(tried, [8, 4, 2, 8, 4])
  })
})
