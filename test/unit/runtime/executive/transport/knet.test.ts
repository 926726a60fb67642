// knet on real sockets: loops on 127.0.0.x with nodes that only record. Several loops share this thread, turned in
// turns.

import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { SocketOption } from '../../../../../src/base/sys/layout.js'
import { UdpSocket } from '../../../../../src/base/sys/socket.js'
import { RingLoop } from '../../../../../src/runtime/executive/loop.js'
import type { KnetTransport } from '../../../../../src/runtime/executive/transport/knet.js'
import type { KnetTransportConfig, TransportMember } from '../../../../../src/runtime/net/transport.js'
import { WAIT_MS } from '../../../../support/processes/eventually.js'
import { freePort } from '../../../../support/processes/free-port.js'
import { itInOwnNetwork } from '../../../../support/processes/own-network.js'
import { unless } from '../../../../support/requirements.js'
import { FakeNode, keptLog, MemoryRingId } from '../../../../support/runtime/fake-node.js'

const LINK = { priority: 1, pingIntervalMs: 20, pingTimeoutMs: 300, pingPrecision: 2048, pongCount: 2 }

const open: RingLoop[] = []
afterEach(() => {
  for (const loop of open.splice(0)) loop.close()
})

function knetConfig(
  nodeId: number,
  members: readonly TransportMember[],
  ports: readonly number[],
): KnetTransportConfig {
  return {
    transport: 'knet',
    nodeId,
    members,
    ports,
    linkMode: 'passive',
    settings: { links: ports.map(() => LINK), pmtudIntervalMs: 30_000, manualMtu: 1500, blockUnlistedIps: true },
    typeOfService: 0,
    offload: true,
  }
}

/** Real time from 0, without the stalls of a busy machine, which would take links down. */
function steadyClock(): () => number {
  let last = performance.now()
  let elapsedMs = 0
  return () => {
    const now = performance.now()
    elapsedMs += Math.min(now - last, LINK.pingIntervalMs)
    last = now
    return elapsedMs
  }
}

class Fixture {
  readonly nodes: FakeNode[] = []
  readonly loops: RingLoop[] = []
  readonly logs = [1, 2, 3].map(() => keptLog())
  readonly #configs: readonly KnetTransportConfig[]

  constructor(configs: readonly KnetTransportConfig[]) {
    this.#configs = configs
    for (const index of configs.keys()) this.#start(index)
  }

  /** Restarts a node as a new process would, with its clock reset. */
  restart(index: number): void {
    this.loops[index]!.close()
    this.#start(index)
    // Its ports are open before a peer turns: a ping that is refused would take a link down.
    this.loops[index]!.turn(0)
  }

  #start(index: number): void {
    const loop = new RingLoop({
      transport: this.#configs[index]!,
      ringId: new MemoryRingId(),
      log: this.logs[index]!.log,
      shutdownRequested: () => {},
      clock: steadyClock(),
    })
    const node = new FakeNode()
    loop.attach(node)
    open.push(loop)
    this.nodes[index] = node
    this.loops[index] = loop
  }

  transport(index: number): KnetTransport {
    return this.loops[index]!.transport as KnetTransport
  }

  turnUntil(what: string, condition: () => boolean): void {
    const limit = performance.now() + WAIT_MS
    while (!condition()) {
      assert.ok(performance.now() < limit, `waited too long for ${what}`)
      for (const loop of this.loops) loop.turn(1)
    }
  }

  connected(index: number): string {
    const hosts = this.transport(index).endpoint.hosts()
    return hosts.map(host => host.links.map(link => (link.connected ? '+' : '-')).join('')).join(' ')
  }
}

/** Nodes on as many links as there are ports: 127.0.LINK.NODE. */
async function fixture(nodes: number, links: number, more: Partial<KnetTransportConfig> = {}): Promise<Fixture> {
  const ports: number[] = []
  while (ports.length < links) ports.push(await freePort())
  const members = Array.from({ length: nodes }, (_, i) => ({
    nodeId: i + 1,
    addresses: ports.map((_port, link) => `127.0.${link}.${i + 1}`),
  }))
  return new Fixture(members.map(({ nodeId }) => ({ ...knetConfig(nodeId, members, ports), ...more })))
}

/** A Totem message as knet sees it: the target node id is at offset 9. */
function packet(sequence: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length)
  new DataView(bytes.buffer).setUint32(16, sequence)
  bytes.fill(sequence & 0xff, 20)
  return bytes
}

const CRYPTO = { model: 'nss', cipher: 'aes256', hash: 'sha256', key: new Uint8Array(128).fill(7) }

for (const [name, crypto] of [
  ['unencrypted', undefined],
  ['encrypted', CRYPTO],
] as const) {
  describe(`knet packets that are sent ${name}`, { skip: unless('binding') }, () => {
    it('reach every peer intact and in order, ahead of a token that is sent after them', async () => {
      const all = await fixture(3, 1, crypto === undefined ? {} : { crypto })
      const { nodes, loops } = all
      all.turnUntil('links', () => [0, 1, 2].every(i => all.connected(i) === '+ + +'))
      const sizes = [1400, 1400, 1400, 64, 9000, 65_000, 40]
      const seen = nodes.map(node => {
        const sequences: number[] = []
        node.onReceive = (buf, off, len, from) => {
          const sequence = new DataView(buf.buffer, buf.byteOffset + off).getUint32(16)
          assert.equal(from, '127.0.0.1')
          assert.equal(len, sequence === 999 ? 70 : sizes[sequence % sizes.length])
          assert.equal(buf[off + len - 1], sequence & 0xff)
          sequences.push(sequence)
        }
        return sequences
      })
      const count = 70
      for (let i = 0; i < count; i++) {
        const length = sizes[i % sizes.length]!
        loops[0]!.transport.multicast(packet(i, length), 0, length)
        if (i % 7 === 6) all.turnUntil('the packets', () => seen[1]!.length > i && seen[2]!.length > i)
      }
      loops[0]!.transport.multicast(packet(count, sizes[0]!), 0, sizes[0]!)
      loops[0]!.transport.unicast(2, packet(999, 70), 0, 70)
      all.turnUntil('the token', () => seen[1]!.length === count + 2 && seen[2]!.length === count + 1)
      const order = Array.from({ length: count + 1 }, (_, i) => i)
      assert.deepEqual(seen, [[], [...order, 999], order])
      assert.equal(all.transport(0).stats.sendFailures, 0)
    })
  })
}

describe('knet datagrams of equal size', { skip: unless('binding') }, () => {
  it('share one system call per peer with the token that follows them', async () => {
    const all = await fixture(3, 1)
    all.turnUntil('links', () => all.connected(0) === '+ + +')
    const { stats } = all.transport(0)
    for (const loop of all.loops) loop.transport.flush()
    const before = stats.sendCalls
    for (let i = 0; i < 17; i++) all.loops[0]!.transport.multicast(packet(i, 1400), 0, 1400)
    all.loops[0]!.transport.unicast(3, packet(999, 70), 0, 70)
    assert.equal(stats.sendCalls - before, 2)
  })
})

describe('a burst of large knet packets', { skip: unless('binding') }, () => {
  it('starts to arrive while the sender is still assembling the rest', async () => {
    const all = await fixture(2, 1, { crypto: CRYPTO })
    all.turnUntil('links', () => all.connected(0) === '+ +' && all.connected(1) === '+ +')
    let received = 0
    all.nodes[1]!.onReceive = () => received++
    for (let i = 0; i < 5; i++) all.loops[0]!.transport.multicast(packet(i, 60_000), 0, 60_000)
    const limit = performance.now() + WAIT_MS
    while (received === 0 && performance.now() < limit) all.loops[1]!.turn(1)
    assert.ok(received > 0 && received < 5, `${received} of 5 have come`)
  })
})

describe('knet with two links', { skip: unless('binding') }, () => {
  it('keeps delivering when one link fails', async () => {
    const all = await fixture(2, 2)
    all.turnUntil('links', () => all.connected(0) === '+ ++' && all.connected(1) === '++ +')
    let received = 0
    all.nodes[1]!.onReceive = () => received++
    // The peer no longer listens on its first link.
    const only = all
      .transport(1)
      .addressesOf(2)
      .map((address, link) => (link === 0 ? '' : address))
    all.loops[1]!.transport.setMembers([
      { nodeId: 1, addresses: all.transport(1).addressesOf(1) },
      { nodeId: 2, addresses: only },
    ])
    all.turnUntil('the end of a link', () => all.connected(0) === '+ -+')
    all.loops[0]!.transport.multicast(packet(1, 100), 0, 100)
    all.turnUntil('the packet', () => received === 1)
  })
})

describe('a knet node', { skip: unless('binding') }, () => {
  itInOwnNetwork(
    import.meta.url,
    'starts at once, even if a peer is down and its own address is unavailable',
    async () => {
      const port = await freePort()
      const members = [
        { nodeId: 1, addresses: ['192.0.2.1'] },
        { nodeId: 2, addresses: ['192.0.2.2'] },
      ]
      const all = new Fixture([knetConfig(1, members, [port])])
      all.loops[0]!.turn(0)
      assert.equal(all.nodes[0]!.startedWith, 0)
      const about = all.logs[0]!.lines.filter(line => line.includes('link'))
      const configured = `info [TOTEM] Configured link number 0: local addr: 192.0.2.1, port=${port}`
      assert.deepEqual(about.slice(0, 2), ['info [TOTEM] Configuring link 0', configured])
    },
  )

  it('keeps running if its port is in use, logs the error once, and binds the port when it is free', async () => {
    const port = await freePort()
    const other = new UdpSocket(4)
    other.setInt(SocketOption.SOL_SOCKET, SocketOption.SO_REUSEADDR, 0)
    other.bind(Uint8Array.of(127, 0, 0, 1), port)
    const members = [1, 2].map(nodeId => ({ nodeId, addresses: [`127.0.0.${nodeId}`] }))
    const all = new Fixture([knetConfig(1, members, [port]), knetConfig(2, members, [port])])
    const about = () => all.logs[0]!.lines.filter(line => line.includes('knet_link_set_config failed'))
    const until = all.loops[0]!.clock() + 1200
    all.turnUntil('a second try', () => all.loops[0]!.clock() > until)
    assert.equal(about().length, 1)
    assert.match(about()[0]!, /^error \[TOTEM\] knet_link_set_config failed: Address already in use \(98\)/)
    other.close()
    all.turnUntil('the link', () => all.connected(0) === '+ +')
  })

  it('counts a ping that could not be sent as a ping error, not as a data error', async () => {
    const port = await freePort()
    // The socket may not send to the broadcast address of loopback.
    const members = ['127.0.0.1', '127.255.255.255'].map((address, i) => ({ nodeId: i + 1, addresses: [address] }))
    const all = new Fixture([knetConfig(1, members, [port])])
    const errors = () => {
      const stats = all.transport(0).endpoint.hosts()[1]?.links[0]?.stats
      return [stats?.tx_ping_errors ?? 0, stats?.tx_data_errors]
    }
    all.turnUntil('an error', () => errors()[0]! > 0)
    assert.equal(errors()[1], 0)
  })

  it('sends its queued pings before it waits for input', async t => {
    const { transport } = (await fixture(2, 1)).loops[0]!
    const steps: string[] = []
    for (const step of ['expire', 'flush', 'nextDeadline'] as const) {
      const original = transport[step].bind(transport) as (now: number) => number
      t.mock.method(transport, step, (now: number) => {
        steps.push(step)
        return original(now)
      })
    }
    open[0]!.turn(0)
    // The deadline is asked for once to see whether something is due, and again to see how long to wait.
    assert.deepEqual(steps.slice(0, 4), ['nextDeadline', 'expire', 'flush', 'nextDeadline'])
  })

  it('discards the packets that arrived while its process was paused, and keeps its links up', async () => {
    const all = await fixture(2, 1)
    all.turnUntil('links', () => all.connected(0) === '+ +' && all.connected(1) === '+ +')
    let received = 0
    all.nodes[1]!.onReceive = () => {
      received++
      if (received === 1) all.loops[1]!.transport.discardInput()
    }
    for (let i = 0; i < 10; i++) all.loops[0]!.transport.multicast(packet(i, 100 + i), 0, 100 + i)
    all.loops[0]!.turn(0)
    for (let i = 0; i < 5; i++) all.loops[1]!.turn(10)
    assert.equal(received, 1)
    assert.equal(all.transport(1).stats.discarded, 9)
    all.loops[0]!.transport.multicast(packet(1, 100), 0, 100)
    all.turnUntil('the next packet', () => received === 2)
    assert.equal(all.connected(1), '+ +')
  })

  it('has its packets accepted at once after a restart that was too quick for its peer to notice', async () => {
    const links = [{ ...LINK, pingTimeoutMs: 60_000 }]
    const all = await fixture(2, 1, {
      settings: { links, pmtudIntervalMs: 30_000, manualMtu: 1500, blockUnlistedIps: true },
    })
    all.turnUntil('links', () => all.connected(0) === '+ +' && all.connected(1) === '+ +')
    let received = 0
    all.nodes[0]!.onReceive = () => received++
    for (let i = 0; i < 10; i++) all.loops[1]!.transport.multicast(packet(i, 100), 0, 100)
    all.turnUntil('the packets', () => received === 10)
    all.restart(1)
    all.turnUntil('the link', () => all.connected(1) === '+ +')
    all.loops[1]!.transport.multicast(packet(1, 100), 0, 100)
    all.turnUntil('the packet', () => received === 11)
    assert.ok(!all.logs[0]!.lines.some(line => line.includes('is down')))
  })

  it('marks a link as down without a ping timeout when the kernel reports the peer as unreachable', async () => {
    const all = await fixture(2, 1, {
      settings: {
        links: [{ ...LINK, pingTimeoutMs: 60_000 }],
        pmtudIntervalMs: 30_000,
        manualMtu: 1500,
        blockUnlistedIps: true,
      },
    })
    all.turnUntil('links', () => all.connected(0) === '+ +')
    all.loops.pop()!.close()
    all.turnUntil('the news', () => all.connected(0) === '+ -')
    assert.ok(all.logs[0]!.lines.includes('info [KNET] link: host: 2 link: 0 is down reason=unreachable'))
  })
})

describe('incoming knet packets that are held back during an encryption key change', {
  skip: unless('binding'),
}, () => {
  it('are decrypted with the newly loaded keys and delivered when they are released', async () => {
    const all = await fixture(2, 1, { crypto: CRYPTO })
    all.turnUntil('links', () => all.connected(0) === '+ +' && all.connected(1) === '+ +')
    const [first, second] = [all.transport(0), all.transport(1)]
    let received = 0
    all.nodes[1]!.onReceive = () => received++
    second.holdInput()
    const other = { ...CRYPTO, key: new Uint8Array(128).fill(9) }
    first.loadSecurity(other)
    first.activateSecurity()
    for (let i = 0; i < 5; i++) all.loops[0]!.transport.multicast(packet(i, 500), 0, 500)
    all.loops[0]!.turn(0)
    all.loops[1]!.turn(0)
    assert.equal(received, 0)
    second.loadSecurity(other)
    second.releaseInput()
    all.turnUntil('the packets', () => received === 5)
    assert.ok(!all.logs[1]!.lines.some(line => line.includes('Digest')))
  })

  it('are held only for a short time', async () => {
    const all = await fixture(2, 1)
    all.turnUntil('links', () => all.connected(0) === '+ +' && all.connected(1) === '+ +')
    let received = 0
    all.nodes[1]!.onReceive = () => received++
    all.transport(1).holdInput()
    all.loops[0]!.transport.multicast(packet(1, 500), 0, 500)
    all.turnUntil('the packet', () => received === 1)
  })
})

describe('a change of the knet encryption keys', { skip: unless('binding') }, () => {
  for (const [name, crypto] of [
    ['to other keys', { ...CRYPTO, key: new Uint8Array(128).fill(9) }],
    ['to no encryption', undefined],
  ] as const) {
    it(`succeeds on a node that switches ${name} only after its peer has discarded the old keys`, async () => {
      const all = await fixture(2, 1, { crypto: CRYPTO })
      all.turnUntil('links', () => all.connected(0) === '+ +' && all.connected(1) === '+ +')
      const [first, second] = [all.transport(0), all.transport(1)]
      first.loadSecurity(crypto)
      first.activateSecurity()
      // Discard the old keys, as if the change had been long ago.
      first.endpoint.cleanUpSecurity(Number.NEGATIVE_INFINITY)
      second.loadSecurity(crypto)
      let received = 0
      all.nodes[0]!.onReceive = () => received++
      all.nodes[1]!.onReceive = () => {
        all.loops[1]!.transport.multicast(packet(2, 100), 0, 100)
      }
      all.loops[0]!.transport.multicast(packet(1, 100), 0, 100)
      all.turnUntil('an answer', () => received === 1)
    })
  }

  for (const [name, from, to] of [
    [
      'key, cipher and hash all change',
      CRYPTO,
      { ...CRYPTO, cipher: 'aes128', hash: 'sha1', key: new Uint8Array(200) },
    ],
    ['only the cipher changes', CRYPTO, { ...CRYPTO, cipher: 'aes128' }],
    ['the cipher is switched off', CRYPTO, { ...CRYPTO, cipher: 'none' }],
    ['the cipher is switched on', { ...CRYPTO, cipher: 'none' }, CRYPTO],
    ['authentication without a cipher is switched off', { ...CRYPTO, cipher: 'none' }, undefined],
  ] as const) {
    it(`loses no packet in any phase when ${name}`, async () => {
      const all = await fixture(2, 1, { crypto: from })
      all.turnUntil('links', () => all.connected(0) === '+ +' && all.connected(1) === '+ +')
      let received = 0
      for (const node of all.nodes) node.onReceive = () => received++
      let sent = 0
      const send = () => {
        for (const { transport } of all.loops) transport.multicast(packet(sent++, 3000), 0, 3000)
        all.turnUntil('the packets', () => received === sent)
      }
      const phases: ((transport: KnetTransport) => void)[] = [
        transport => transport.loadSecurity(to),
        transport => transport.activateSecurity(),
        transport => transport.cleanUpSecurity(),
      ]
      for (const phase of phases) {
        for (const index of [0, 1]) {
          phase(all.transport(index))
          send()
        }
      }
      assert.equal(received, 12)
    })
  }
})
