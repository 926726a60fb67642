// Rings of the older generations on virtual cables: one cable out, an interface down, both down; multicast, broadcast
// and IPv6; full frames with security, which are larger than an interface takes.

import assert from 'node:assert/strict'
import { afterEach, beforeEach, describe, it } from 'node:test'
import type { RrpMode } from '../../src/engine/rrp/types.js'
import type { PlainTransportConfig, RingsTransportConfig } from '../../src/runtime/net/transport.js'
import { unless } from '../support/requirements.js'
import { unicastTransport } from '../support/runtime/fake-node.js'
import { LinkHost, plugCable } from '../support/runtime/link-hosts.js'
import type { LinkReport } from '../support/runtime/link-process.js'
import { QUICK_RRP } from '../support/runtime/made-up-rings.js'

const skip = unless('namespaces', 'ip')
const PORT = 5405
const KEY = 7
/** More than the difference that makes a ring FAULTY, on each of two rings in turn. */
const MANY = 4 * QUICK_RRP.problemCountMcastThreshold

let a: LinkHost
let b: LinkHost

const v4 = (ring: number) => [`10.99.${ring}.1`, `10.99.${ring}.2`]

function rings(
  nodeId: number,
  addresses: readonly (readonly string[])[],
  mode: RrpMode,
  more: (ring: number) => Partial<PlainTransportConfig> = () => ({}),
): RingsTransportConfig {
  return {
    transport: 'rings',
    wire: '2.4',
    nodeId,
    members: [1, 2].map(id => ({ nodeId: id, addresses: addresses.map(ring => ring[id - 1]!) })),
    rings: addresses.map((ring, number) => ({ ...unicastTransport(nodeId, ring, PORT), ...more(number) })),
    redundancy: { mode, parameters: QUICK_RRP },
  }
}

async function open(...config: [Parameters<typeof rings>[1], RrpMode, Parameters<typeof rings>[3]?]): Promise<void> {
  await a.do({ open: rings(1, ...config), key: KEY })
  await b.do({ open: rings(2, ...config), key: KEY })
}

async function assertTalk(from: LinkHost, to: LinkHost, { size = 500, copies = 1 } = {}): Promise<LinkReport> {
  const count = 20 * copies
  await from.do({ send: { size, count: 20 } })
  const report = await to.do({ until: { received: count, ms: 3000 } })
  assert.equal(report.received, count)
  return report
}

beforeEach(async () => {
  if (skip) return
  ;[a, b] = [await LinkHost.create(), await LinkHost.create()]
  for (const link of [0, 1]) await plugCable(a, b, link)
})
afterEach(async () => {
  if (!skip) for (const host of [a, b]) await host.end()
})

describe('two redundant rings', { skip, timeout: 60_000 }, () => {
  it('lose no messages from a node with one interface down, and cause no membership change', async () => {
    await open([v4(0), v4(1)], 'passive')
    await assertTalk(a, b)
    for (const link of [1, 0]) {
      await a.ip(`link set eth${link} down`)
      const report = await a.do({ until: { ms: 300, received: 1 } })
      assert.deepEqual([report.state, report.interfaceChanges], ['up', 0])
      assert.equal((await assertTalk(a, b)).from, `10.99.${1 - link}.1`)
      await a.ip(`link set eth${link} up`)
      const back = await a.do({ until: { ms: 300, received: 1 } })
      assert.ok(back.lines.includes(`The network interface [10.99.${link}.1] is now up.`), back.lines.join('\n'))
    }
  })

  it('are reported as down when both interfaces are down, and work again when one interface recovers', async () => {
    await open([v4(0), v4(1)], 'active')
    await assertTalk(a, b, { copies: 2 })
    for (const link of [0, 1]) await a.ip(`link set eth${link} down`)
    const down = await a.do({ until: { state: 'down', ms: 1000 } })
    assert.deepEqual([down.state, down.interfaceChanges], ['down', 0])
    await a.ip('link set eth1 up')
    const up = await a.do({ until: { state: 'up', ms: 1000 } })
    assert.deepEqual([up.state, up.interfaceChanges], ['up', 0])
    await assertTalk(a, b)
  })

  it("let a node mark one ring as faulty when its peer's interface on that ring is down", async () => {
    await open([v4(0), v4(1)], 'passive')
    await assertTalk(a, b)
    await assertTalk(b, a)
    await a.ip('link set eth1 down')
    await a.do({ until: { ms: 300, received: 1 } })
    await a.do({ send: { size: 100, count: MANY } })
    const verdict = await b.do({ until: { faulty: 1, ms: 3000 } })
    assert.deepEqual(verdict.faulty, [1])
    assert.ok(verdict.lines.includes('Marking ringid 1 interface 10.99.1.2 FAULTY'), verdict.lines.join('\n'))
    await assertTalk(b, a)
  })
})

describe('the corosync 1.x/2.x transport with a single ring', { skip, timeout: 60_000 }, () => {
  for (const [name, addresses, group] of [
    ['multicast', v4(0), '239.192.7.1'],
    ['broadcast', v4(0), '255.255.255.255'],
    ['multicast on IPv6', ['fd99::1', 'fd99::2'], 'ff15::7'],
  ] as const) {
    it(`works with ${name}`, async () => {
      await open([addresses], 'none', () => ({ transport: 'udp', group }))
      assert.equal((await assertTalk(a, b)).from, addresses[0])
      await assertTalk(b, a)
    })
  }

  it('carries frames that exceed the interface MTU once the security header is added', async () => {
    await open([v4(0)], 'none')
    // With salt, padding and digest, more than 1472 bytes.
    await assertTalk(a, b, { size: 1450 })
  })
})

describe('two redundant multicast rings', { skip, timeout: 60_000 }, () => {
  it('keep their multicast groups separate', async () => {
    const group = (ring: number) => ({ transport: 'udp' as const, group: `239.${192 + ring}.7.1` })
    await open([v4(0), v4(1)], 'active', group)
    await assertTalk(a, b, { copies: 2 })
    await assertTalk(b, a, { copies: 2 })
  })
})
