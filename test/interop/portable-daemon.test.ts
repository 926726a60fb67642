// The daemon without native modules, in rings with our native daemon and the C daemon, through kills and cuts.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { oneDirection } from '../support/testbed/combination.js'
import { quickLinks, writeKey } from '../support/testbed/knet-ring.js'
import { createLegacyRing, type LegacyRing, type LegacyVersion, ringsShow } from '../support/testbed/legacy-peers.js'
import { converged, createCluster, type Peer } from '../support/testbed/peers.js'
import { interopSkip, type Testbed, until } from '../support/testbed/testbed.js'

const WAIT_MS = 60_000
const TOKEN = '  token: 1000\n'

const together = (peers: readonly Peer[]) =>
  converged(
    peers,
    peers.map(({ node }) => node),
    WAIT_MS,
  )

async function exchange(peers: readonly Peer[], group: string) {
  await together(peers)
  for (const sender of peers) await oneDirection(sender, peers, `${group}-${sender.node}`, 20_000, 20)
}

/** The first peer is the portable one. */
async function killAndCut(testbed: Testbed, peers: readonly Peer[]) {
  for (const victim of peers.slice(0, 2)) {
    await victim.kill()
    await together(peers.filter(peer => peer !== victim))
    victim.start()
    await together(peers)
  }
  for (let link = 0; link < testbed.links; link++) testbed.host(1).cut(link)
  await Promise.all([together(peers.slice(0, 1)), together(peers.slice(1))])
  for (let link = 0; link < testbed.links; link++) testbed.host(1).heal(link)
  await exchange(peers, 'healed')
}

async function leave(peers: readonly Peer[]) {
  const logged = peers[1]!.log().length
  assert.equal(await peers[0]!.stop(), 0)
  await together(peers.slice(1))
  assert.doesNotMatch(peers[1]!.log().slice(logged), /Failed to receive the leave message/)
}

describe('a portable daemon, which uses no native modules,', { skip: interopSkip(), concurrency: 2 }, () => {
  for (const transport of ['knet', 'udp', 'udpu'] as const) {
    const isKnet = transport === 'knet'
    it(`shares a ring with C daemons and our native daemons over ${transport}${isKnet ? ' with secauth, despite killed daemons and cut links' : ''}`, async t => {
      const { testbed, peers } = await createCluster(['portable', 'c', 'daemon'], {
        links: isKnet ? 2 : 1,
        record: false,
      })
      t.after(() => testbed.down())
      const knet = `  secauth: on\n  keyfile: ${writeKey(join(testbed.directory, 'authkey'), 1)}\n${quickLinks(2)}`
      testbed.configure({ transport, totem: `${TOKEN}  token_coefficient: 0\n${isKnet ? knet : ''}` })
      for (const peer of peers) peer.start()
      await exchange(peers, 'formed')
      if (isKnet) await killAndCut(testbed, peers)
      await leave(peers)
    })
  }

  it('finds its own address on an unplugged interface, even if the kernel allows binding to any address', async t => {
    const { testbed, peers } = await createCluster(['c', 'portable'], { record: false })
    t.after(() => testbed.down())
    const host = testbed.host(2)
    testbed.configure({ transport: 'udpu', totem: TOKEN })
    writeFileSync(host.configFile, readFileSync(host.configFile, 'utf8').replace(/ name: n\d/g, ''))
    host.network('sh', ['-c', 'echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind'])
    host.cut()
    await until(
      'the loss of the carrier',
      WAIT_MS,
      async () => /NO-CARRIER/.test((await host.run('ip', ['link'])).stdout) || undefined,
    )
    for (const peer of peers) peer.start()
    await together(peers.slice(1))
    host.heal()
    await together(peers)
  })

  const RINGS: readonly (readonly [LegacyVersion, LegacyRing])[] = [
    ['1.4', { transport: 'udp', rrp: 'passive' }],
    ['1.4', { transport: 'broadcast' }],
    ['2.4', { transport: 'udp', ip: 6, rrp: 'active' }],
  ]
  for (const [version, ring] of RINGS) {
    it(`joins an encrypted ring on the corosync ${version} protocol over ${ring.transport}${ring.ip === 6 ? ' on IPv6' : ''}, with ${ring.rrp ?? 'no'} redundant rings`, async t => {
      const { testbed, peers } = await createLegacyRing(version, ['portable', 'ours'], {
        ...ring,
        totem: `${TOKEN}  secauth: on\n`,
      })
      t.after(() => testbed.down())
      for (const peer of peers) peer.start()
      await exchange(peers, 'formed')
      if (ring.rrp === 'passive') {
        await killAndCut(testbed, peers)
        testbed.host(1).cut(0)
        await exchange(peers, 'one-ring')
        await ringsShow(peers[0]!, /FAULTY/)
      }
      await leave(peers)
    })
  }
})
