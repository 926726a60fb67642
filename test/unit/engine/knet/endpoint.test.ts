import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { writeTarget } from '../../../../src/base/wire/generation3.js'
import { createPacketSecurity } from '../../../../src/runtime/crypto/packet-security.js'
import { KnetNet, LINK, message, settings } from '../../../support/engine/knet-net.js'

describe('two knet endpoints', () => {
  it('bring their link up after three pongs, and discover the path MTU', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(150)
    assert.deepEqual(net.linksUp(1, 2), [false])
    net.run(100)
    assert.deepEqual(net.linksUp(1, 2), [true])
    assert.deepEqual(net.linksUp(2, 1), [true])
    assert.equal(net.endpoint(1).dataMtu, 1446)
    assert.ok(net.log.includes('1 info KNET rx: host: 2 link: 0 is up'))
  })

  it('deliver packets of every size, fragmented or not, in order and exactly once', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(300)
    const packets = [20, 1446, 1447, 5000, 65_491].map((length, i) => message(length, i + 3))
    for (const packet of packets) net.multicast(1, packet)
    net.run(10)
    assert.deepEqual(
      net.received.map(({ bytes }) => Buffer.from(bytes).toString('hex')),
      packets.map(packet => Buffer.from(packet).toString('hex')),
    )
  })

  it('deliver a packet once when its fragments are reordered and duplicated', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(300)
    const held: (typeof net.sent)[number][] = []
    net.pass = datagram => {
      if (datagram.bytes[1] !== 0) return true
      held.push(datagram)
      return false
    }
    net.multicast(1, message(6000))
    for (const datagram of [...held.reverse(), ...held]) net.inject(datagram)
    net.run(10)
    assert.deepEqual(net.lengthsAt(2), [6000])
  })

  it('resume delivery after one of them restarts', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(300)
    for (let i = 0; i < 10; i++) net.multicast(1, message(100))
    net.run(10)
    net.restart(1)
    net.run(400)
    net.multicast(1, message(77))
    net.run(10)
    assert.deepEqual(net.lengthsAt(2).slice(10), [77])
  })

  it('resume delivery after one of them restarts unnoticed during a short outage', () => {
    const net = new KnetNet({ nodes: 3, links: 2 })
    net.run(300)
    for (let i = 0; i < 100; i++) net.multicast(1, message(100))
    net.run(10)
    // The outage is too short for a single, recently established link to time out.
    net.pass = ({ from, to }) => from === 3 || to === 3 || (from !== 1 && to !== 1)
    net.restart(1)
    net.run(300)
    for (let i = 0; i < 5; i++) net.multicast(1, message(50))
    net.run(10)
    net.pass = () => true
    net.run(400)
    net.received.length = 0
    net.multicast(1, message(77))
    net.run(10)
    assert.deepEqual(net.lengthsAt(2), [77])
    assert.deepEqual(net.lengthsAt(3), [77])
  })

  for (const packets of [100, 5000, 40_000]) {
    it(`ignore old packets that are replayed after ${packets} newer packets`, () => {
      const net = new KnetNet({ nodes: 2, links: 1 })
      net.run(1000)
      for (let i = 0; i < 50; i++) net.multicast(1, message(1000))
      net.run(300)
      const session = net.sent.slice()
      for (let i = 0; i < packets; i++) {
        net.multicast(1, message(20))
        net.sent.length = 0
        if (i % 100 === 0) net.run(1)
      }
      net.run(10)
      net.received.length = 0
      for (const datagram of session) net.inject({ ...datagram, bytes: datagram.bytes.slice() })
      net.run(10)
      assert.deepEqual(net.lengthsAt(2), [])
      net.multicast(1, message(77))
      net.run(10)
      assert.deepEqual(net.lengthsAt(2), [77])
    })
  }

  it('resume delivery after thousands of lost packets', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(1000)
    net.multicast(1, message(20))
    net.run(10)
    net.pass = ({ bytes }) => bytes[1] !== 0
    for (let i = 0; i < 20_000; i++) net.multicast(1, message(20))
    net.pass = () => true
    // Wait for the next ping.
    net.run(200)
    net.received.length = 0
    net.multicast(1, message(77))
    net.run(10)
    assert.deepEqual(net.lengthsAt(2), [77])
  })

  for (const pingIntervalMs of [100, 60_000]) {
    it(`accept a multicast after long unicast traffic to a third node, with pings every ${pingIntervalMs} ms`, () => {
      const parameters = { ...LINK, pingIntervalMs, pingTimeoutMs: 2 * pingIntervalMs }
      const net = new KnetNet({ nodes: 3, links: 1, settings: { links: [parameters] } })
      net.run(4 * pingIntervalMs)
      const token = message(70)
      for (let tokens = 500; tokens <= 10_000; tokens += 500) {
        for (let i = 0; i < tokens; i++) {
          net.endpoint(1).unicast(net.now, 2, token, 0, token.length)
          if (i % 20 === 0) net.run(1)
        }
        net.received.length = 0
        net.sent.length = 0
        net.multicast(1, message(77))
        net.run(1)
        assert.deepEqual(net.lengthsAt(3), [77], `after ${tokens} tokens`)
      }
    })
  }

  it('keep their path MTU after one of them was unresponsive for some seconds', () => {
    const parameters = { ...LINK, pingIntervalMs: 750, pingTimeoutMs: 1500 }
    const net = new KnetNet({ nodes: 2, links: 1, settings: { links: [parameters] } })
    // Up since 1.5 s; the path is looked at again after four pings.
    net.run(4400)
    net.pass = () => false
    net.run(2800)
    net.pass = () => true
    net.run(1500)
    assert.deepEqual(net.linksUp(1, 2), [true])
    // One size may have been given up before the silence was noticed.
    assert.ok(net.endpoint(1).dataMtu > 1400, `${net.endpoint(1).dataMtu}`)
  })

  it('keep delivering when the 16-bit sequence number wraps around', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(300)
    for (let i = 0; i < 66_000; i++) {
      net.multicast(1, message(20))
      net.sent.length = 0
      if (i % 100 === 0) net.run(1)
    }
    net.run(10)
    assert.equal(net.received.length, 66_000)
  })
})

describe('a knet unicast packet', () => {
  it("goes only to its target, and carries the target's node id", () => {
    const net = new KnetNet({ nodes: 3, links: 1 })
    net.run(300)
    const token = message(70)
    assert.equal(net.endpoint(1).unicast(net.now, 3, token, 0, token.length), true)
    net.run(10)
    assert.deepEqual(
      net.received.map(({ at }) => at),
      [3],
    )
    assert.deepEqual([...net.received[0]!.bytes.subarray(9, 13)], [3, 0, 0, 0])
    assert.deepEqual([...token.subarray(9, 13)], [0, 0, 0, 0])
  })

  it('is dropped by another node that receives it by mistake', () => {
    const net = new KnetNet({ nodes: 3, links: 1 })
    net.run(300)
    const token = message(70)
    writeTarget(token, 0, 3)
    net.endpoint(1).unicast(net.now, 3, token, 0, token.length)
    net.inject({ ...net.sent.at(-1)!, to: 2 })
    net.run(10)
    assert.deepEqual(
      net.received.map(({ at }) => at),
      [3],
    )
  })

  it('is refused while its target is unreachable', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    assert.equal(net.endpoint(1).unicast(net.now, 2, message(70), 0, 70), false)
    assert.equal(net.endpoint(1).unicast(net.now, 9, message(70), 0, 70), false)
  })
})

describe('a knet packet of an unknown type', () => {
  it('is ignored', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(300)
    net.pass = ({ bytes }) => bytes[1] !== 0
    net.multicast(1, message(70))
    const data = net.sent.at(-1)!
    for (const type of [1, 0x7f, 0x80, 0xff]) {
      const bytes = data.bytes.slice()
      bytes[1] = type
      net.inject({ ...data, bytes })
    }
    net.run(10)
    assert.deepEqual(net.lengthsAt(2), [])
    net.inject(data)
    net.run(10)
    assert.deepEqual(net.lengthsAt(2), [70])
  })
})

describe('two knet links to one peer', () => {
  const dataLinks = (net: KnetNet) => net.sent.filter(({ bytes }) => bytes[1] === 0).map(({ link }) => link)

  it('carry data on the best link, and fail over to the other while the best is down', () => {
    const net = new KnetNet({ nodes: 2, links: 2 })
    net.run(300)
    net.multicast(1, message(100))
    net.pass = ({ link }) => link !== 0
    net.run(400)
    assert.deepEqual(net.linksUp(1, 2), [false, true])
    net.multicast(1, message(100))
    net.pass = () => true
    net.run(500)
    net.multicast(1, message(100))
    assert.deepEqual(dataLinks(net), [0, 1, 0])
  })

  it('are chosen by their configured priorities', () => {
    const net = new KnetNet({ nodes: 2, links: 2 })
    net.run(300)
    const { links, ...rest } = settings(2)
    net.endpoint(1).setSettings(net.now, { ...rest, links: [links[0], { ...links[1]!, priority: 9 }] })
    net.multicast(1, message(100))
    assert.deepEqual(dataLinks(net), [1])
  })

  it('both carry every packet in active mode, and the packet is delivered once', () => {
    const net = new KnetNet({ nodes: 2, links: 2, mode: 'active' })
    net.run(300)
    for (let i = 0; i < 3; i++) net.multicast(1, message(3000))
    net.run(10)
    assert.equal(dataLinks(net).length, 18)
    assert.deepEqual(net.lengthsAt(2), [3000, 3000, 3000])
  })

  it('alternate packet by packet in round-robin mode', () => {
    const net = new KnetNet({ nodes: 2, links: 2, mode: 'rr' })
    net.run(300)
    for (let i = 0; i < 4; i++) net.multicast(1, message(2000))
    const [first] = dataLinks(net)
    const other = 1 - first!
    assert.deepEqual(dataLinks(net), [first, first, other, other, first, first, other, other])
  })
})

describe('shortening the knet ping interval and timeout at run time', () => {
  it('takes no link down', () => {
    const slow = { ...LINK, pingIntervalMs: 4000, pingTimeoutMs: 8000 }
    const net = new KnetNet({ nodes: 3, links: 2, settings: { links: [slow, slow] } })
    net.run(30_000)
    const before = net.log.length
    // The others hear of it a moment later.
    for (const nodeId of [1, 2, 3]) {
      net.endpoint(nodeId).setSettings(net.now, settings(2))
      net.run(LINK.pingTimeoutMs / 2)
    }
    net.run(2000)
    assert.deepEqual(
      net.log.slice(before).filter(line => line.includes('is down')),
      [],
    )
  })
})

describe('knet path MTU discovery', () => {
  it('logs the MTU of a recovered link only once it is measured, and only if it has changed', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    const told = () => net.log.filter(line => line.startsWith('1 ') && line.includes('Global data MTU'))
    net.run(1000)
    for (const mtu of [1500, 1400]) {
      net.pass = () => false
      net.run(5000)
      assert.deepEqual(net.linksUp(1, 2), [false])
      net.pass = () => true
      net.mtu = mtu
      net.run(1000)
      assert.deepEqual(net.linksUp(1, 2), [true])
    }
    assert.deepEqual(told(), [
      '1 info KNET pmtud: Global data MTU changed to: 1446',
      '1 info KNET pmtud: Global data MTU changed to: 1346',
    ])
  })

  it('uses binary search on a path that silently drops large packets', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.pass = ({ bytes }) => bytes.length + 28 <= 1304
    net.run(300)
    assert.deepEqual(net.linksUp(1, 2), [true])
    net.run(10_000)
    assert.equal(net.endpoint(1).dataMtu, 1250)
  })

  it('notices a reduced MTU between two scheduled measurements', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(300)
    net.pass = ({ bytes }) => bytes.length + 28 <= 1300
    net.run(8000)
    assert.equal(net.endpoint(1).dataMtu, 1246)
  })

  it('applies a shorter measurement interval immediately', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.mtu = 1300
    net.run(1000)
    assert.equal(net.endpoint(1).dataMtu, 1246)
    net.mtu = 1500
    net.endpoint(1).setSettings(net.now, settings(1, { pmtudIntervalMs: 2000 }))
    net.run(2100)
    assert.equal(net.endpoint(1).dataMtu, 1446)
  })

  it('sends no probes if the MTU is set manually', () => {
    const net = new KnetNet({ nodes: 2, links: 1, settings: { manualMtu: 1400 } })
    net.run(1000)
    assert.equal(net.endpoint(1).dataMtu, 1346)
    assert.equal(net.sent.filter(({ bytes }) => bytes[1] === 0x83).length, 0)
    net.endpoint(1).setSettings(net.now, settings(1, { manualMtu: 1300 }))
    assert.equal(net.endpoint(1).dataMtu, 1246)
    assert.ok(net.log.includes('1 info KNET pmtud: MTU manually set to: 1300'))
  })

  it('keeps an MTU that is set manually during a measurement', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.pass = ({ bytes }) => bytes[1] !== 0x84
    net.run(300)
    net.endpoint(1).setSettings(net.now, settings(1, { manualMtu: 1300 }))
    net.pass = () => true
    net.run(10_000)
    assert.equal(net.endpoint(1).dataMtu, 1246)
  })
})

describe('a knet link without ping replies', () => {
  it("goes down at once when the kernel reports that the peer's port is unreachable", () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(300)
    net.endpoint(1).pathRefused(net.now, 16)
    assert.deepEqual(net.linksUp(1, 2), [false])
  })

  describe('is reported as down with the reason', () => {
    /** Passes `ms` while the kernel refuses what is sent to the other node, if it does. */
    const pass = (net: KnetNet, ms: number, refusal?: 'unreachable' | 'no-route') => {
      for (let i = 0; i < ms / LINK.pingIntervalMs; i++) {
        net.run(LINK.pingIntervalMs)
        if (refusal !== undefined) net.endpoint(1).pathRefused(net.now, 16, refusal)
      }
    }
    const down = (net: KnetNet) => net.endpoint(1).hosts()[1]!.links[0]!.down
    const connected = () => {
      const net = new KnetNet({ nodes: 2, links: 1 })
      net.run(300)
      assert.equal(down(net), undefined)
      return net
    }

    it("'unreachable' only for as long as the peer's port is closed", () => {
      const net = connected()
      net.stop(2)
      pass(net, 500, 'unreachable')
      assert.equal(down(net), 'unreachable')
      // Now its host is gone, too.
      pass(net, 5500)
      assert.equal(down(net), 'no-answer')
      net.restart(2)
      pass(net, 500)
      assert.equal(down(net), undefined)
    })

    it("'unreachable' if the peer's port has closed, even just after its last packet", () => {
      const net = connected()
      net.stop(2)
      pass(net, LINK.pingIntervalMs, 'unreachable')
      assert.equal(down(net), 'unreachable')
    })

    it("'no-answer' if the peer's packets still arrive but a firewall rejects the packets sent to the peer", () => {
      const net = connected()
      net.pass = ({ to }) => to !== 2
      pass(net, 5000, 'unreachable')
      assert.equal(down(net), 'no-answer')
    })

    it("'no-route' only for as long as the kernel has no route", () => {
      const net = connected()
      net.pass = () => false
      pass(net, 500, 'no-route')
      assert.equal(down(net), 'no-route')
      pass(net, 5500)
      assert.equal(down(net), 'no-answer')
    })
  })

  it('does not time out because of a stall of the local process', () => {
    const net = new KnetNet({ nodes: 2, links: 2 })
    net.run(300)
    net.now += 5000
    net.run(20)
    assert.deepEqual(net.linksUp(1, 2), [true, true])
  })

  it('is detected as down without extra delay after a local process stall, even if an old pong was queued', () => {
    const net = new KnetNet({ nodes: 2, links: 2 })
    // The last pings have arrived, and their replies are in flight.
    net.run(300.3)
    net.pass = ({ link }) => link !== 0
    net.now += 5000
    net.run(LINK.pingTimeoutMs + 50)
    assert.deepEqual(net.linksUp(1, 2), [false, true])
  })
})

describe('knet diagnostics for packets with mismatched encryption', () => {
  const sealed = (first: number, cipher = 'aes256') =>
    createPacketSecurity({ model: 'nss', cipher, hash: 'sha256', key: new Uint8Array(128).fill(first) })
  const warnings = (net: KnetNet, nodeId: number) =>
    net.log.filter(line => line.startsWith(`${nodeId} `) && /Digest does not match|version does not match/.test(line))
  const refusals = (net: KnetNet, nodeId: number) =>
    net.endpoint(nodeId).refusals.list.map(({ cause, from, nodeId: claimed }) => [cause, from, claimed])

  it('are logged on both nodes, each naming its peer, if only one of them encrypts', () => {
    const net = new KnetNet({ nodes: 3, links: 1, security: nodeId => (nodeId === 3 ? undefined : sealed(1)) })
    net.run(900)
    for (const nodeId of [1, 2]) {
      assert.deepEqual(warnings(net, nodeId), [
        `${nodeId} warning KNET Digest does not match: packets from 10.0.0.3 are not encrypted, but those of this node are. ` +
          'Encrypt on that node, as corosync-node always does. A daemon joins an unencrypted ring with "secauth: off".',
      ])
      assert.deepEqual(refusals(net, nodeId), [['unsealed', '10.0.0.3', 3]])
    }
    // In any order: one encrypted packet in 256 begins like one that is not.
    const [first, second, ...more] = warnings(net, 3).sort()
    assert.match(
      first!,
      /^3 warning KNET rx: Packet version does not match: packets from 10\.0\.0\.1 are encrypted, but/,
    )
    assert.match(second!, /packets from 10\.0\.0\.2 are encrypted/)
    assert.deepEqual(more, [])
  })

  it('distinguish a peer that signs with another key from one that does not encrypt', () => {
    const net = new KnetNet({ nodes: 2, links: 1, security: nodeId => sealed(nodeId, 'none') })
    net.run(900)
    assert.deepEqual(refusals(net, 1), [['key', '10.0.0.2', 0]])
    assert.match(
      warnings(net, 1)[0]!,
      /^1 error KNET Digest does not match\. Check crypto key and configuration\. from=/,
    )
  })

  it('are logged only at debug level for packets from unknown senders', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.inject({ from: 9, to: 1, link: 0, bytes: new Uint8Array(100).fill(7) })
    net.run(10)
    assert.deepEqual(warnings(net, 1), ['1 debug KNET rx: Packet version does not match from=10.0.0.9'])
  })
})

describe('a knet peer with a long ping interval', () => {
  const slow = { links: [{ ...LINK, pingIntervalMs: 5000, pingTimeoutMs: 10_000 }] }
  const [PONG, TIMED] = [0x82, 25]

  it('is reconnected within a second after it restarts', () => {
    const net = new KnetNet({ nodes: 3, links: 1, settings: slow })
    net.stop(3)
    net.run(1000)
    assert.deepEqual(net.linksUp(1, 2), [true])
    net.restart(3)
    net.run(1000)
    assert.deepEqual([net.linksUp(1, 3), net.linksUp(3, 1)], [[true], [true]])
  })

  it('is connected as slowly as libknet would connect it if the cluster has a libknet node, so that all links come up together', () => {
    const net = new KnetNet({ nodes: 3, links: 1, settings: slow })
    net.pass = ({ from, bytes }) => {
      if (from === 2 && bytes[1] === PONG) bytes[TIMED] = 1
      return true
    }
    net.run(9000)
    assert.deepEqual(net.linksUp(1, 3), [false])
    net.run(1100)
    assert.deepEqual([net.linksUp(1, 2), net.linksUp(1, 3)], [[true], [true]])
  })
})
