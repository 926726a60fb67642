// The real daemons of corosync 1.4.10 and 2.4.6 among themselves: proves that the trees which the environment names are
// usable as peers, in each kind of ring that ours is to join.
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { oneDirection } from '../support/testbed/combination.js'
import {
  createLegacyRing,
  type LegacyPeer,
  type LegacyRing,
  type LegacyRingMember,
  legacySkip,
  ringsShow,
} from '../support/testbed/legacy-peers.js'
import { converged } from '../support/testbed/peers.js'
import type { Testbed } from '../support/testbed/testbed.js'

const CLEAR = '  secauth: off\n'
const RINGS: readonly [string, LegacyRing][] = [
  ['unencrypted udp', { transport: 'udp', totem: CLEAR }],
  ['udpu with the default security', { transport: 'udpu' }],
  ['broadcast', { transport: 'broadcast', totem: CLEAR }],
  ['two passive redundant rings', { transport: 'udp', rrp: 'passive', totem: CLEAR }],
  ['two active redundant rings', { transport: 'udpu', rrp: 'active' }],
]

for (const version of ['1.4', '2.4'] as const) {
  for (const [name, ring] of RINGS) {
    describe(`a cluster of unmodified C corosync ${version} daemons over ${name}`, {
      skip: legacySkip(version),
    }, () => {
      let testbed: Testbed
      let peers: (LegacyPeer | LegacyRingMember)[]

      before(async () => {
        ;({ testbed, peers } = await createLegacyRing(version, ['legacy', 'legacy'], ring))
        for (const peer of peers) peer.start()
        await converged(peers, [1, 2])
      })
      after(() => testbed?.down())

      it('delivers messages in both directions', async () => {
        await oneDirection(peers[0]!, peers, 'from-1', 100_000, 20)
        await oneDirection(peers[1]!, peers, 'from-2', 64, 500)
      })

      it('reports each of its rings as active with no faults', async () => {
        // On a busy machine a token is late now and then. That is a problem of its ring, forgiven after 2 s.
        await ringsShow(peers[0]!, /ring \d active with no faults/, testbed.links)
      })

      it('keeps running after a node has left', async () => {
        assert.equal(await peers[1]!.stop(), 0)
        await converged([peers[0]!], [1])
      })
    })
  }
}
