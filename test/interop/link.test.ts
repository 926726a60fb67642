// The real loop on virtual cables: interfaces that go down and up, change their address, are taken away; IPv6; frames
// larger than the interface takes. Two network namespaces, each living as long as the process in it.

import assert from 'node:assert/strict'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { frameMtu } from '../../src/engine/config/derive.js'
import type { TransportConfig } from '../../src/runtime/net/transport.js'
import { unless } from '../support/requirements.js'
import { unicastTransport } from '../support/runtime/fake-node.js'
import { LinkHost, plugCable } from '../support/runtime/link-hosts.js'
import type { LinkReport } from '../support/runtime/link-process.js'

const skip = unless('namespaces', 'ip')

const PORT = 5405
const V4 = ['10.99.0.1', '10.99.0.2']
const V6 = ['fd99::1', 'fd99::2']

let a: LinkHost
let b: LinkHost

async function assertTalk(from: LinkHost, to: LinkHost, count = 20): Promise<LinkReport> {
  // Neighbour discovery may still be going on: what is sent meanwhile waits in the kernel, up to a second.
  await from.do({ send: { size: 500, count } })
  const report = await to.do({ until: { received: count, ms: 3000 } })
  assert.equal(report.received, count)
  return report
}

beforeEach(async () => {
  if (skip) return
  ;[a, b] = [await LinkHost.create(), await LinkHost.create()]
  await plugCable(a, b)
})
afterEach(async () => {
  if (!skip) for (const host of [a, b]) await host.end()
})

describe('a network interface', { skip, timeout: 60_000 }, () => {
  it('that goes down is detected at once, and traffic stops until it is up again', async () => {
    await a.open(unicastTransport(1, V4, PORT))
    await b.open(unicastTransport(2, V4, PORT))
    await assertTalk(a, b)
    await a.ip('link set eth0 down')
    const down = await a.do({ until: { state: 'down', ms: 500 } })
    assert.equal(down.state, 'down')
    assert.equal(down.interfaceChanges, 0)
    assert.ok(down.lines.includes('The network interface is down.'))
    const sent = await a.do({ send: { size: 500, count: 3 } })
    assert.equal(sent.stats.unsentLinkDown, 3)
    await a.ip('link set eth0 up')
    const up = await a.do({ until: { state: 'up', ms: 500 } })
    assert.equal(up.interfaceChanges, 0)
    assert.ok(up.lines.includes('The network interface [10.99.0.1] is now up.'))
    await assertTalk(a, b)
    await assertTalk(b, a)
  })

  it('that loses its carrier is still treated as up by the transport', async () => {
    await a.open(unicastTransport(1, V4, PORT))
    await b.ip('link set eth0 down')
    const report = await a.do({ until: { state: 'down', ms: 600 } })
    assert.equal(report.state, 'up')
    assert.equal(report.interfaceChanges, 0)
  })

  it('that loses its nodelist address counts as down until the address is back', async () => {
    await a.open(unicastTransport(1, V4, PORT))
    await b.open(unicastTransport(2, V4, PORT))
    await a.ip('addr add 10.99.0.77/24 dev eth0')
    await a.ip('addr del 10.99.0.1/24 dev eth0')
    assert.equal((await a.do({ until: { state: 'down', ms: 500 } })).state, 'down')
    await a.ip('addr add 10.99.0.1/24 dev eth0')
    assert.equal((await a.do({ until: { state: 'up', ms: 500 } })).interfaceChanges, 0)
    await assertTalk(a, b)
  })

  it('that changes its address stays in use if it was selected by bindnetaddr', async () => {
    const open = { transport: 'udp', group: '239.192.77.1', bindAddress: '10.99.0.0', bindExact: false, members: [] }
    const transport = (nodeId: number) => ({ ...unicastTransport(nodeId, V4, PORT), ...open }) as TransportConfig
    await a.open(transport(1))
    await b.open(transport(2))
    assert.equal((await assertTalk(a, b)).from, '10.99.0.1')
    await a.ip('addr del 10.99.0.1/24 dev eth0')
    await a.ip('addr add 10.99.0.33/24 dev eth0')
    await a.ip('route replace 239.192.0.0/16 dev eth0')
    const between = await a.do({ until: { state: 'down', ms: 300 } })
    const moved = await a.do({ until: { state: 'up', ms: 500 } })
    const lines = [...between.lines, ...moved.lines]
    assert.ok(lines.includes('The network interface [10.99.0.33] is now up.'), lines.join('\n'))
    assert.equal((await assertTalk(a, b)).from, '10.99.0.33')
    await assertTalk(b, a)
  })

  it('that is deleted and recreated works again', async () => {
    await a.open(unicastTransport(1, V4, PORT))
    await b.open(unicastTransport(2, V4, PORT))
    await a.ip('link del eth0')
    assert.equal((await a.do({ until: { state: 'down', ms: 500 } })).state, 'down')
    assert.equal((await b.do({ until: { state: 'down', ms: 500 } })).state, 'down')
    await plugCable(a, b)
    assert.equal((await a.do({ until: { state: 'up', ms: 1500 } })).state, 'up')
    assert.equal((await b.do({ until: { state: 'up', ms: 1500 } })).state, 'up')
    await assertTalk(a, b)
    await assertTalk(b, a)
  })

  it('that is down at startup keeps udpu from starting until it is up', async () => {
    await a.ip('link set eth0 down')
    const opened = await a.open(unicastTransport(1, V4, PORT))
    assert.equal(opened.started, false)
    assert.equal(opened.state, 'starting')
    await a.ip('link set eth0 up')
    assert.equal((await a.do({ until: { state: 'up', ms: 1500 } })).started, true)
  })
})

describe('the UDP transport over IPv6', { skip, timeout: 60_000 }, () => {
  it('carries unicast traffic in both directions', async () => {
    await a.open(unicastTransport(1, V6, PORT))
    await b.open(unicastTransport(2, V6, PORT))
    assert.equal((await assertTalk(a, b)).from, 'fd99::1')
    await assertTalk(b, a)
  })

  it('carries multicast', async () => {
    const udp = { transport: 'udp' as const, group: 'ff15::77' }
    await a.open({ ...unicastTransport(1, V6, PORT), ...udp })
    await b.open({ ...unicastTransport(2, V6, PORT), ...udp })
    assert.equal((await assertTalk(a, b)).from, 'fd99::1')
    await assertTalk(b, a)
  })

  it('works between link-local addresses', async () => {
    await a.ip('-6 addr add fe80::a1/64 dev eth0 nodad')
    await b.ip('-6 addr add fe80::b2/64 dev eth0 nodad')
    const addresses = ['fe80::a1', 'fe80::b2']
    await a.open(unicastTransport(1, addresses, PORT))
    await b.open(unicastTransport(2, addresses, PORT))
    assert.equal((await assertTalk(a, b)).from, 'fe80::a1')
    await assertTalk(b, a)
  })

  it('gets echo replies from a link-local address, although another interface has the preferred route', async () => {
    await a.ip('link add other0 type veth peer name other1')
    for (const name of ['other0', 'other1']) await a.ip(`link set ${name} up`)
    await a.ip('-6 route add fe80::/64 dev other0 metric 1')
    await a.ip('-6 addr add fe80::a1/64 dev eth0 nodad')
    await b.ip('-6 addr add fe80::b2/64 dev eth0 nodad')
    await a.open(unicastTransport(1, ['fe80::a1', 'fe80::b2'], PORT))
    assert.equal((await a.do({ until: { echoOf: 2, ms: 20_000 } })).echoed, true)
  })

  it('waits for an address until duplicate address detection has finished', async () => {
    await a.ip('-6 addr add fd99::5/64 dev eth0')
    const opened = await a.open(unicastTransport(1, ['fd99::5', 'fd99::2'], PORT))
    assert.equal(opened.started, false)
    const settled = await a.do({ until: { state: 'up', ms: 5000 } })
    assert.equal(settled.state, 'up')
    assert.equal(settled.started, true)
  })

  it("carries our daemon's largest frames unfragmented, but fragments the C daemon's largest frames", async () => {
    await a.open(unicastTransport(1, V6, PORT))
    await b.open(unicastTransport(2, V6, PORT))
    await assertTalk(a, b)
    const ours = frameMtu(1500, 'udpu', 6) - 45
    const before = (await a.do({})).ipv6Fragments
    await a.do({ send: { size: ours, count: 17 } })
    const whole = await b.do({ until: { received: 17, ms: 2000 } })
    assert.equal(whole.received, 17)
    assert.equal((await a.do({})).ipv6Fragments, before)
    await a.do({ send: { size: 1500 - 45, count: 17 } })
    const cut = await b.do({ until: { received: 17, ms: 2000 } })
    assert.equal(cut.received, 17)
    assert.equal((await a.do({})).ipv6Fragments, before + 34)
  })
})

describe('frames larger than the interface MTU', { skip, timeout: 60_000 }, () => {
  it('are sent one by one after the kernel has once refused segmentation offload for them', async () => {
    await a.open(unicastTransport(1, V4, PORT))
    await b.open(unicastTransport(2, V4, PORT))
    for (const round of [1, 2, 3]) {
      const sent = await a.do({ send: { size: 4000, count: 10 } })
      assert.equal(sent.stats.segmentationRefused, 1, `round ${round}`)
      assert.equal(sent.stats.sendFailures, 0)
      assert.equal((await b.do({ until: { received: 10, ms: 3000 } })).received, 10)
    }
  })
})
