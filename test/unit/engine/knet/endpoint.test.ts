import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { writeTarget } from '../../../../src/base/wire/generation3.js'
import { createPacketSecurity } from '../../../../src/runtime/crypto/packet-security.js'
import { KnetNet, LINK, message, settings } from '../../../support/engine/knet-net.js'

describe('two endpoints', () => {
  it('see each other after three answers, and measure the path', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(150)
    assert.deepEqual(net.linksUp(1, 2), [false])
    net.run(100)
    assert.deepEqual(net.linksUp(1, 2), [true])
    assert.deepEqual(net.linksUp(2, 1), [true])
    assert.equal(net.endpoint(1).dataMtu, 1446)
    assert.ok(net.log.includes('1 info KNET rx: host: 2 link: 0 is up'))
  })

  it('carry packets of every size, cut and whole, in order and once', () => {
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

  it('lose nothing when fragments come in any order and twice', () => {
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

  it('begin anew when one of them does', () => {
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

  it('begin anew when one of them did while the other heard nothing of it', () => {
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
    it(`are not misled by a session that is sent again, ${packets} packets later`, () => {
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

  it('go on after thousands of packets that were lost', () => {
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
    it(`hear a node that spoke to another for long, with pings every ${pingIntervalMs} ms`, () => {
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

  it('still know their path when one of them stood still', () => {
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

  it('count round 65535 packets', () => {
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

describe('a packet for one node', () => {
  it('goes to nobody else and carries its name', () => {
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

  it('is dropped by another that gets it all the same', () => {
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

  it('is refused while the node cannot be reached', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    assert.equal(net.endpoint(1).unicast(net.now, 2, message(70), 0, 70), false)
    assert.equal(net.endpoint(1).unicast(net.now, 9, message(70), 0, 70), false)
  })
})

describe('a packet of a type that there is not', () => {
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

describe('two links', () => {
  const dataLinks = (net: KnetNet) => net.sent.filter(({ bytes }) => bytes[1] === 0).map(({ link }) => link)

  it('carry data on the best one, and on the other while that is cut', () => {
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

  it('follow priorities', () => {
    const net = new KnetNet({ nodes: 2, links: 2 })
    net.run(300)
    const { links, ...rest } = settings(2)
    net.endpoint(1).setSettings(net.now, { ...rest, links: [links[0], { ...links[1]!, priority: 9 }] })
    net.multicast(1, message(100))
    assert.deepEqual(dataLinks(net), [1])
  })

  it('carry every packet when both are active, and it comes once', () => {
    const net = new KnetNet({ nodes: 2, links: 2, mode: 'active' })
    net.run(300)
    for (let i = 0; i < 3; i++) net.multicast(1, message(3000))
    net.run(10)
    assert.equal(dataLinks(net).length, 18)
    assert.deepEqual(net.lengthsAt(2), [3000, 3000, 3000])
  })

  it('take turns packet by packet with rr', () => {
    const net = new KnetNet({ nodes: 2, links: 2, mode: 'rr' })
    net.run(300)
    for (let i = 0; i < 4; i++) net.multicast(1, message(2000))
    const [first] = dataLinks(net)
    const other = 1 - first!
    assert.deepEqual(dataLinks(net), [first, first, other, other, first, first, other, other])
  })
})

describe('timers that become shorter', () => {
  it('take no link down', () => {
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

describe('a path', () => {
  it('that comes back is told with its size once that is known, and only if it is another', () => {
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

  it('that swallows large packets is measured by halving', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.pass = ({ bytes }) => bytes.length + 28 <= 1304
    net.run(300)
    assert.deepEqual(net.linksUp(1, 2), [true])
    net.run(10_000)
    assert.equal(net.endpoint(1).dataMtu, 1250)
  })

  it('that shrinks is noticed between two measurements', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(300)
    net.pass = ({ bytes }) => bytes.length + 28 <= 1300
    net.run(8000)
    assert.equal(net.endpoint(1).dataMtu, 1246)
  })

  it('is measured more often as soon as that is wanted', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.mtu = 1300
    net.run(1000)
    assert.equal(net.endpoint(1).dataMtu, 1246)
    net.mtu = 1500
    net.endpoint(1).setSettings(net.now, settings(1, { pmtudIntervalMs: 2000 }))
    net.run(2100)
    assert.equal(net.endpoint(1).dataMtu, 1446)
  })

  it('of a size set by hand is not measured', () => {
    const net = new KnetNet({ nodes: 2, links: 1, settings: { manualMtu: 1400 } })
    net.run(1000)
    assert.equal(net.endpoint(1).dataMtu, 1346)
    assert.equal(net.sent.filter(({ bytes }) => bytes[1] === 0x83).length, 0)
    net.endpoint(1).setSettings(net.now, settings(1, { manualMtu: 1300 }))
    assert.equal(net.endpoint(1).dataMtu, 1246)
    assert.ok(net.log.includes('1 info KNET pmtud: MTU manually set to: 1300'))
  })

  it('keeps a size that is set by hand while it is being measured', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.pass = ({ bytes }) => bytes[1] !== 0x84
    net.run(300)
    net.endpoint(1).setSettings(net.now, settings(1, { manualMtu: 1300 }))
    net.pass = () => true
    net.run(10_000)
    assert.equal(net.endpoint(1).dataMtu, 1246)
  })
})

describe('a link that nobody answers on', () => {
  it('goes down at once when the kernel says that nobody listens', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(300)
    net.endpoint(1).pathRefused(net.now, 16)
    assert.deepEqual(net.linksUp(1, 2), [false])
  })

  describe('is said to be down because', () => {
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

    it('nobody listens there, for as long as that is so', () => {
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

    it('nobody listens there any more, though it was heard a moment ago', () => {
      const net = connected()
      net.stop(2)
      pass(net, LINK.pingIntervalMs, 'unreachable')
      assert.equal(down(net), 'unreachable')
    })

    it('no answers come, where it is heard and a firewall refuses', () => {
      const net = connected()
      net.pass = ({ to }) => to !== 2
      pass(net, 5000, 'unreachable')
      assert.equal(down(net), 'no-answer')
    })

    it('no way leads there, for as long as that is so', () => {
      const net = connected()
      net.pass = () => false
      pass(net, 500, 'no-route')
      assert.equal(down(net), 'no-route')
      pass(net, 5500)
      assert.equal(down(net), 'no-answer')
    })
  })

  it('is not judged by the time that this endpoint stood still', () => {
    const net = new KnetNet({ nodes: 2, links: 2 })
    net.run(300)
    net.now += 5000
    net.run(20)
    assert.deepEqual(net.linksUp(1, 2), [true, true])
  })

  it('is noticed as soon after a standstill as at other times, though an answer was waiting', () => {
    const net = new KnetNet({ nodes: 2, links: 2 })
    // The last pings have arrived, and their replies are in flight.
    net.run(300.3)
    net.pass = ({ link }) => link !== 0
    net.now += 5000
    net.run(LINK.pingTimeoutMs + 50)
    assert.deepEqual(net.linksUp(1, 2), [false, true])
  })
})

describe('a node that does not encrypt, among others that do', () => {
  const sealed = (first: number, cipher = 'aes256') =>
    createPacketSecurity({ model: 'nss', cipher, hash: 'sha256', key: new Uint8Array(128).fill(first) })
  const warnings = (net: KnetNet, nodeId: number) =>
    net.log.filter(line => line.startsWith(`${nodeId} `) && /Digest does not match|version does not match/.test(line))
  const refusals = (net: KnetNet, nodeId: number) =>
    net.endpoint(nodeId).refusals.list.map(({ cause, from, nodeId: claimed }) => [cause, from, claimed])

  it('is named by them, and names them', () => {
    const net = new KnetNet({ nodes: 3, links: 1, security: nodeId => (nodeId === 3 ? undefined : sealed(1)) })
    net.run(900)
    for (const nodeId of [1, 2]) {
      assert.deepEqual(warnings(net, nodeId), [
        `${nodeId} warning KNET Digest does not match: packets from 10.0.0.3 are not encrypted, but those of this node are. ` +
          'Compare totem.secauth and totem.crypto_* on both nodes.',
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

  it('is not taken for one that signs with another key', () => {
    const net = new KnetNet({ nodes: 2, links: 1, security: nodeId => sealed(nodeId, 'none') })
    net.run(900)
    assert.deepEqual(refusals(net, 1), [['key', '10.0.0.2', 0]])
    assert.match(
      warnings(net, 1)[0]!,
      /^1 error KNET Digest does not match\. Check crypto key and configuration\. from=/,
    )
  })

  it('says nothing aloud about packets of strangers', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.inject({ from: 9, to: 1, link: 0, bytes: new Uint8Array(100).fill(7) })
    net.run(10)
    assert.deepEqual(warnings(net, 1), ['1 debug KNET rx: Packet version does not match from=10.0.0.9'])
  })
})

describe('a peer that comes back, where pings are rare', () => {
  const slow = { links: [{ ...LINK, pingIntervalMs: 5000, pingTimeoutMs: 10_000 }] }
  const [PONG, TIMED] = [0x82, 25]

  it('is reached within a second', () => {
    const net = new KnetNet({ nodes: 3, links: 1, settings: slow })
    net.stop(3)
    net.run(1000)
    assert.deepEqual(net.linksUp(1, 2), [true])
    net.restart(3)
    net.run(1000)
    assert.deepEqual([net.linksUp(1, 3), net.linksUp(3, 1)], [[true], [true]])
  })

  it('keeps the pace of libknet while a node of that answers, so that its links come up together', () => {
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
