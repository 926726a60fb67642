// One mixed ring for `npm run test:all`: a node of ours between two C daemons. The matrix is in test/interop.
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { WAIT_MS } from '../support/processes/eventually.js'
import { membersOf, oneDirection } from '../support/testbed/combination.js'
import { type CPeer, converged, createCluster, type Peer } from '../support/testbed/peers.js'
import { interopSkip, type Testbed, until } from '../support/testbed/testbed.js'

/** Long enough that a stall on a busy machine does not split the ring. */
const TIMERS = '  token: 3000\n  token_coefficient: 0\n'

describe('a corosync-ts node in a ring with two C daemons', { skip: interopSkip() }, () => {
  let testbed: Testbed
  let peers: Peer[]

  before(async () => {
    ;({ testbed, peers } = await createCluster(['c', 'ours', 'c']))
    testbed.configure({ transport: 'udpu', totem: TIMERS })
    for (const peer of peers) peer.start()
    await converged(peers, [1, 2, 3], WAIT_MS)
  })
  after(() => testbed?.down())

  it('exchanges messages with them', async () => {
    await Promise.all([
      oneDirection(peers[0]!, peers, 'from-c', 20_000, 50),
      oneDirection(peers[1]!, peers, 'from-ours', 20_000, 50),
    ])
  })

  it('is listed by corosync-cpgtool', async () => {
    const group = 'listed'
    const listening = peers[1]!.listen({ group, count: 1, seconds: 120 })
    await until('our member in the list', WAIT_MS, async () => {
      const { stdout } = await (peers[0] as CPeer).host.run('corosync-cpgtool', [])
      return membersOf(stdout, group).includes(2) ? true : undefined
    })
    await peers[0]!.flood({ group, bytes: 16, count: 1 })
    await listening
  })

  it('is removed when it is killed, and rejoins', async () => {
    await peers[1]!.kill()
    await converged([peers[0]!, peers[2]!], [1, 3], WAIT_MS)
    peers[1]!.start()
    await converged(peers, [1, 2, 3], WAIT_MS)
  })

  it('leaves cleanly', async () => {
    assert.equal(await peers[1]!.stop(), 0)
    await converged([peers[0]!, peers[2]!], [1, 3], WAIT_MS)
  })
})
