// Endpoints with the default timers of three nodes, on links that lose or delay packets.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { KnetType } from '../../../../src/engine/knet/packets.js'
import type { LinkMode } from '../../../../src/engine/knet/types.js'
import { Prng } from '../../../../src/sim/prng.js'
import { type Datagram, KnetNet, LINK, message } from '../../../support/engine/knet-net.js'

const TIMERS = { ...LINK, pingIntervalMs: 912, pingTimeoutMs: 1825 }
/** The byte of a pong that identifies its sender's implementation. */
const TIMED = 25
const TOKEN = message(70)
const BULK = message(30_000)

function connected(links: number, mode: LinkMode = 'passive', nodes = 2): KnetNet {
  const net = new KnetNet({ nodes, links, mode, settings: { links: Array(links).fill(TIMERS) } })
  net.run(12_000)
  net.log.length = 0
  net.sent.length = 0
  return net
}

function lose(net: KnetNet, rate: (datagram: Datagram) => number): void {
  const prng = new Prng(1, 'loss')
  net.pass = datagram => !prng.chance(rate(datagram))
}

/** Sends two tokens between nodes 1 and 2, and returns the links that they take. */
function linksUsed(net: KnetNet, { from = 1, isRepeat = false } = {}): number[] {
  net.sent.length = 0
  for (let i = 0; i < 2; i++) net.endpoint(from).unicast(net.now, 3 - from, TOKEN, 0, TOKEN.length, isRepeat)
  return [...new Set(net.sent.map(({ link }) => link))].sort()
}

/** Returns the time until node 1 uses only this link. */
function timeUntilUsed(net: KnetNet, link: number, isRepeat = false): number {
  const began = net.now
  while (String(linksUsed(net)) !== String(link)) {
    assert.ok(net.now - began < 100_000, `link ${link} is not used`)
    linksUsed(net, { isRepeat })
    net.run(50)
  }
  return net.now - began
}

const logged = (net: KnetNet, text: string) => net.log.filter(line => line.startsWith('1 ') && line.includes(text))
const pings = (net: KnetNet) => net.sent.filter(({ from, bytes }) => from === 1 && bytes[1] === KnetType.ping).length

describe('the only knet link to a peer', () => {
  it('stays up and keeps its MTU with 40 % loss in each direction', () => {
    const net = connected(1)
    lose(net, () => 0.4)
    net.run(600_000)
    assert.deepEqual(net.log, [])
  })

  it('goes down at both ends after a one-way failure, and is then pinged only at the normal rate', () => {
    const net = connected(1)
    net.pass = ({ from }) => from === 1
    net.run(TIMERS.pingTimeoutMs)
    assert.deepEqual([net.linksUp(1, 2), net.linksUp(2, 1)], [[false], [false]])
    net.stop(2)
    net.sent.length = 0
    net.run(10 * TIMERS.pingIntervalMs)
    assert.equal(pings(net), 10)
  })
})

describe('knet links without packet loss', () => {
  it('are pinged only at the normal rate, even if one link is much slower', () => {
    const net = connected(2)
    net.delayMs = ({ link }) => 40 * link
    net.run(5000)
    net.sent.length = 0
    net.run(50 * TIMERS.pingIntervalMs)
    assert.equal(pings(net), 2 * 50)
  })

  it('all carry a retransmitted token, which is delivered once', () => {
    const net = connected(2)
    assert.deepEqual(linksUsed(net, { isRepeat: true }), [0, 1])
    net.run(10)
    assert.deepEqual(net.lengthsAt(2), [70, 70])
  })

  it('are not marked as degraded when the peer pauses', () => {
    const net = connected(2)
    net.delayMs = ({ to, link }) => (to === 2 ? Math.max(0, 800 - link - (net.now % 1000)) : 0)
    for (let i = 0; i < 200; i++) {
      linksUsed(net, { isRepeat: true })
      net.run(50)
    }
    assert.deepEqual(net.log, [])
  })
})

describe('a lossy knet link', () => {
  for (const mode of ['passive', 'rr'] as const) {
    for (const rate of [0.02, 0.05, 0.3]) {
      it(`is avoided within seconds in ${mode === 'rr' ? 'round-robin' : mode} mode at ${100 * rate} % loss in one direction`, () => {
        const net = connected(2, mode)
        lose(net, ({ link, from }) => (link === 0 && from === 1 ? rate : 0))
        assert.ok(timeUntilUsed(net, 1, true) < 8000)
        net.run(60_000)
        assert.match(logged(net, 'lossy').join(), /^1 warning KNET link: host: 2 link: 0 is avoided \S+ loss=[\d.]+%$/)
        const { connected: isUp, avoided, avoidedLoss = 0 } = net.endpoint(1).host(2)!.links[0]!
        assert.deepEqual([isUp, avoided], [true, 'lossy'])
        assert.ok(avoidedLoss > 400 * rate && avoidedLoss < 2000 * rate, `${avoidedLoss}`)
      })
    }
  }

  it('is also avoided by a peer that has measured no loss itself', () => {
    const net = connected(2)
    lose(net, ({ link, from }) => (link === 0 && from === 1 ? 0.03 : 0))
    timeUntilUsed(net, 1, true)
    net.run(5000)
    assert.deepEqual(linksUsed(net, { from: 2 }), [1])
  })

  it('is used again after a loss-free period, which doubles if the loss returns', () => {
    const net = connected(2)
    for (const holdMs of [20_000, 40_000]) {
      lose(net, ({ link }) => (link === 0 ? 0.2 : 0))
      net.run(15_000)
      net.pass = () => true
      const waitedMs = timeUntilUsed(net, 0)
      assert.ok(waitedMs > holdMs && waitedMs < holdMs + 12_000, `${waitedMs} ms`)
    }
    net.run(20_000)
    net.sent.length = 0
    net.run(20 * TIMERS.pingIntervalMs)
    assert.equal(pings(net), 2 * 20, 'the surveys end')
  })

  for (const rate of [0.3, 1]) {
    it(`is used again if the other link loses ${100 * rate} % of its packets`, () => {
      const net = connected(2)
      lose(net, ({ link }) => (link === 0 ? 0.03 : 0))
      timeUntilUsed(net, 1, true)
      lose(net, ({ link }) => (link === 0 ? 0.03 : rate))
      assert.ok(timeUntilUsed(net, 0) < 15_000)
    })
  }

  it('does not cause flapping when the other link is equally lossy', () => {
    const net = connected(2)
    lose(net, ({ link }) => (link === 0 ? 0.2 : 0))
    net.run(15_000)
    net.log.length = 0
    lose(net, () => 0.2)
    net.run(300_000)
    assert.deepEqual(net.log, [])
  })
})

describe('a knet link that stops answering pings', () => {
  function cut(): KnetNet {
    const net = connected(2)
    net.pass = ({ link, from }) => link !== 0 || from !== 1
    net.endpoint(1).ping(net.now, 2)
    net.run(70)
    return net
  }

  it('is avoided within 70 ms of an unanswered ping, and is used again soon after a short outage', () => {
    const net = cut()
    assert.deepEqual(linksUsed(net), [1])
    net.run(200)
    net.pass = () => true
    assert.ok(timeUntilUsed(net, 0) < 3000)
  })

  it('is still used if the other link goes down', () => {
    const net = cut()
    net.endpoint(1).pathRefused(net.now, net.peersOf(1, 2)[0]!.paths[1]!.path, 'no-route')
    assert.deepEqual(linksUsed(net), [0])
  })
})

describe('a knet link with bulk traffic', () => {
  /** Node 1 floods node 2. `loss` and `queueMs` apply to whichever link carries the flood. */
  function flood(net: KnetNet, ms: number, loss: number, queueMs: number, cableLoss = 0): void {
    let loaded = 0
    const meetsQueue = ({ from, link }: Datagram) => from === 1 && link === loaded
    // The data itself is of no interest.
    const isData = ({ bytes }: Datagram) => bytes[1] === KnetType.data
    lose(net, it => (isData(it) ? 1 : (meetsQueue(it) ? loss : 0) + (it.link === 0 ? cableLoss : 0)))
    net.delayMs = datagram => (meetsQueue(datagram) ? queueMs : 0)
    net.multicast(1, BULK)
    for (let time = 0; time < ms; time += 20) {
      net.multicast(1, BULK)
      const used = linksUsed(net, { isRepeat: true })
      assert.equal(used.length, 1, 'a repeated token does not overtake the data')
      loaded = used[0]!
      net.run(20)
    }
  }

  it('stays in use when its packet loss comes from the overflow of a large network queue', () => {
    const net = connected(2)
    flood(net, 8000, 0.2, 300)
    assert.deepEqual(logged(net, 'avoided'), [])
  })

  it('is taken out of use only once when its packet loss comes from the overflow of a small network queue', () => {
    const net = connected(2)
    flood(net, 20_000, 0.2, 0)
    assert.deepEqual(
      logged(net, 'avoided').map(line => /reason=(\S+)/.exec(line)![1]),
      ['lossy', 'congestion'],
    )
  })

  it('is taken out of use if it loses packets without congestion', () => {
    const net = connected(2)
    flood(net, 10_000, 0, 0, 0.05)
    assert.deepEqual(linksUsed(net), [1])
  })
})

describe('a restarted knet peer in a cluster with a libknet node', () => {
  it('is reconnected no sooner than libknet would reconnect it, whatever the peer sends', () => {
    const net = connected(1, 'passive', 3)
    net.pass = ({ from, to, bytes }) => {
      if (from === 3 && to === 1 && bytes[1] === KnetType.pong) bytes[TIMED] = 1
      return true
    }
    net.stop(2)
    net.run(5000)
    net.restart(2)
    const { stats } = net.endpoint(1).host(2)!.links[0]!
    const pongs = stats.rx_pong_packets
    while (stats.rx_pong_packets === pongs) net.run(10)
    for (let time = 0; time < 1950; time += 50) {
      net.multicast(2, TOKEN)
      net.endpoint(1).ping(net.now, 2)
      net.run(50)
    }
    assert.deepEqual(net.linksUp(1, 2), [false])
    net.run(100)
    assert.deepEqual(net.linksUp(1, 2), [true])
  })
})

describe('a knet peer in a crash loop', () => {
  /** Restarts node 2, which sends data from its first pong on. Returns whether node 1 has its link up after `ms`. */
  function reconnects(libknet: number, ms: number, before?: (net: KnetNet) => void): boolean {
    const net = connected(1, 'passive', 3)
    net.pass = ({ from, bytes }) => {
      if (from === libknet && bytes[1] === KnetType.pong) bytes[TIMED] = 1
      return true
    }
    before?.(net)
    net.stop(2)
    net.run(5000)
    net.restart(2)
    const { stats } = net.endpoint(1).host(2)!.links[0]!
    const pongs = stats.rx_pong_packets
    while (stats.rx_pong_packets === pongs) net.run(10)
    for (let time = 0; time < ms; time += 50) {
      net.multicast(2, TOKEN)
      net.endpoint(1).ping(net.now, 2)
      net.run(50)
    }
    return net.linksUp(1, 2)[0]!
  }

  it('is reconnected only after a delay if it runs libknet', () => {
    assert.deepEqual([reconnects(2, 1800), reconnects(2, 2100)], [false, true])
  })

  it('is reconnected at once if no node runs libknet, if it stopped cleanly, or if a majority depends on it', () => {
    const leave = (net: KnetNet) => {
      net.multicast(2, TOKEN)
      net.run(1)
      net.endpoint(1).joinReceived(0)
    }
    const isolate = (net: KnetNet) => net.restart(3).setPeers(net.now, [])
    assert.deepEqual([reconnects(0, 500), reconnects(2, 500, leave), reconnects(2, 500, isolate)], [true, true, true])
  })

  it('is assumed to be reachable from libknet nodes two ping intervals (rounded) after its first pong', () => {
    const net = connected(2)
    net.stop(2)
    net.run(5000)
    assert.equal(net.endpoint(1).libknetUpAt(2), Number.NEGATIVE_INFINITY)
    net.restart(2)
    net.endpoint(1).ping(net.now, 2)
    net.run(1000)
    assert.ok(Math.abs(net.endpoint(1).libknetUpAt(2) - net.now - 1000) < 1)
  })
})
