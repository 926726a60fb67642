// Rings of C daemons and ours over knet: every pair of what a ring can be made of is in one of them.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { bothDirections } from '../support/testbed/combination.js'
import { sufferFaults } from '../support/testbed/faults.js'
import { dataMtu, type KnetRing, linksShown, ringConfig, SHRUNK } from '../support/testbed/knet-ring.js'
import { converged, createCluster, type Peer } from '../support/testbed/peers.js'
import { interopSkip, type Testbed } from '../support/testbed/testbed.js'

const ONE_OF_OURS = ['c', 'daemon', 'c'] as const
const TWO_OF_OURS = ['daemon', 'c', 'daemon'] as const

type Row = readonly [
  KnetRing['compression'],
  KnetRing['mode'],
  KnetRing['crypto'],
  KnetRing['path'],
  KnetRing['links'],
  KnetRing['ip'],
  KnetRing['kinds'],
  faults?: number,
]

// biome-ignore format: a table
const RINGS: readonly Row[] = [
  ['zlib',  'passive', 'none',          1500,        2, 4, ONE_OF_OURS, 3],
  ['zlib',  'active',  'aes256/sha256', 9000,        2, 6, ONE_OF_OURS, 3],
  ['zlib',  'rr',      'aes128/sha1',   'shrinking', 1, 6, TWO_OF_OURS],
  ['lz4',   'passive', 'aes256/sha256', 'shrinking', 2, 6, TWO_OF_OURS, 3],
  ['lz4',   'active',  'aes128/sha1',   1500,        1, 4, TWO_OF_OURS],
  ['lz4',   'rr',      'none',          9000,        2, 6, ONE_OF_OURS, 3],
  ['lzma',  'passive', 'aes128/sha1',   9000,        2, 4, ONE_OF_OURS],
  ['lzma',  'active',  'none',          'shrinking', 1, 6, TWO_OF_OURS],
  ['lzma',  'rr',      'aes256/sha256', 1500,        2, 4, ONE_OF_OURS],
  ['bzip2', 'passive', 'none',          1500,        1, 6, ONE_OF_OURS],
  ['bzip2', 'active',  'aes256/sha256', 9000,        1, 6, TWO_OF_OURS],
  ['bzip2', 'rr',      'aes128/sha1',   'shrinking', 2, 4, ONE_OF_OURS],
]

/** Size and number of the messages of a load: in one datagram, in some, in several packets of totem. */
const LOADS = [
  [200, 500],
  [8000, 100],
  [200_000, 5],
] as const

RINGS.forEach(([compression, mode, crypto, path, links, ip, kinds, faults], row) => {
  const ring: KnetRing = { compression, mode, crypto, path, links, ip, kinds }
  const settings = [
    `${links === 1 ? 'one link' : `${links} links`} in ${mode === 'rr' ? 'round-robin' : mode} mode`,
    `IPv${ip}`,
    crypto === 'none' ? 'unencrypted' : `${crypto} encryption`,
    `${compression} compression`,
    path === 'shrinking' ? 'a path MTU that shrinks' : `MTU ${path}`,
  ].join(', ')
  const title = `a knet ring of C and TypeScript daemons (${settings})`
  describe(title, { skip: interopSkip() }, () => {
    let testbed: Testbed
    let peers: Peer[]

    before(async () => {
      ;({ testbed, peers } = await createCluster(kinds, { links, ...(path === 9000 ? { mtu: 9000 } : {}) }))
      testbed.configure(ringConfig(ring, testbed))
    })
    after(() => testbed?.down())

    const load = async (say: (line: string) => void) => {
      const [someC, someOurs] = [peers[kinds.indexOf('c')]!, peers[kinds.indexOf('daemon')]!]
      for (const [bytes, count] of LOADS) {
        const [ofC, ofOurs] = await bothDirections(someC, someOurs, peers, bytes, count, say)
        say(`${bytes} B: from C ${ofC}, from ours ${ofOurs}`)
      }
    }

    it('forms, and reports which links are up', async () => {
      for (const peer of peers) peer.start()
      await converged(peers, [1, 2, 3])
      await linksShown(testbed, ring, () => ({ mtu: dataMtu(ring, path === 9000 ? 9000 : 1500) }))
    })

    it('delivers messages of all sizes in both directions', async t => {
      await load(line => t.diagnostic(line))
      for (const peer of peers) {
        const host = testbed.host(peer.node)
        const { stdout } = await host.run('corosync-cmapctl', ['-m', 'stats', 'stats.knet.handle.'])
        assert.match(stdout, /tx_compressed_packets .* = [1-9]/)
      }
    })

    if (path === 'shrinking')
      it('detects that the path MTU has shrunk, and keeps delivering messages', async t => {
        // A C daemon that encrypts tries a size again and again, each time for twice as long, before it tries a smaller
        // one.
        testbed.shrink(SHRUNK, crypto === 'none' ? 'at the switch' : 'at the hosts')
        await linksShown(testbed, ring, () => ({ mtu: dataMtu(ring, SHRUNK) }), 60_000)
        await load(line => t.diagnostic(line))
      })

    if (faults !== undefined)
      it(`survives random faults`, async t => {
        await sufferFaults(testbed, peers, {
          seed: Number(process.env.INTEROP_SEED ?? row),
          count: Number(process.env.INTEROP_FAULTS ?? faults),
          trace: { group: 'faults', maxBytes: 20_000, perSecond: 60 },
          settleMs: 15_000,
          holdMs: 2500,
          say: line => t.diagnostic(line),
        })
      })

    it('shuts down cleanly', async () => {
      assert.deepEqual(await Promise.all(peers.map(peer => peer.stop())), [0, 0, 0])
    })
  })
})
