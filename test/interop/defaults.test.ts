// Mixed rings with the default timers, which give a token timeout of 3650 ms for three nodes. One ring also uses the
// default transport, knet.
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { oneDirection } from '../support/testbed/combination.js'
import { converged, createCluster, type Peer } from '../support/testbed/peers.js'
import { interopSkip, type Testbed } from '../support/testbed/testbed.js'

/** Token 3650 ms, consensus 1.2 times that, a few rounds of gathering. */
const SETTLE_MS = 30_000

const RINGS = [
  { transport: 'udpu', ours: 'ours' },
  { transport: 'default', ours: 'daemon' },
] as const

for (const { transport, ours } of RINGS)
  describe(`a ring of our daemon and two C daemons, with default timers and the ${transport} transport,`, {
    skip: interopSkip(),
  }, () => {
    let testbed: Testbed
    let peers: Peer[]

    before(async () => {
      ;({ testbed, peers } = await createCluster(['c', ours, 'c']))
      testbed.configure({ transport })
      for (const peer of peers) peer.start()
      await converged(peers, [1, 2, 3], SETTLE_MS)
    })
    after(() => testbed?.down())

    it('delivers messages in both directions', async () => {
      await Promise.all([
        oneDirection(peers[0]!, peers, 'from-c', 8192, 500),
        oneDirection(peers[1]!, peers, 'from-ours', 8192, 500),
      ])
    })

    it('removes a powered-off C node only after the token timeout, and readmits it', async t => {
      const began = performance.now()
      testbed.host(3).cut()
      await peers[2]!.kill()
      await converged(peers.slice(0, 2), [1, 2], SETTLE_MS)
      const took = performance.now() - began
      t.diagnostic(`noticed after ${took.toFixed(0)} ms`)
      assert.ok(took > 3650, `${took} ms is less than the token timeout`)
      testbed.host(3).heal()
      peers[2]!.start()
      await converged(peers, [1, 2, 3], SETTLE_MS)
    })

    it('removes our daemon when it is killed, and readmits it', async () => {
      await peers[1]!.kill()
      await converged([peers[0]!, peers[2]!], [1, 3], SETTLE_MS)
      peers[1]!.start()
      await converged(peers, [1, 2, 3], SETTLE_MS)
    })
  })
