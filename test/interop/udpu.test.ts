import { describe, it } from 'node:test'
import { describeCombination, SHORT_TIMERS } from '../support/testbed/combination.js'
import { receiveVisits } from '../support/testbed/fast-path-visits.js'
import { createCluster } from '../support/testbed/peers.js'
import { interopSkip } from '../support/testbed/testbed.js'

const ring = { transport: 'udpu', totem: SHORT_TIMERS } as const

describeCombination({ kinds: ['ours', 'c', 'c'], ring, faults: 15, seed: 1 })
describeCombination({ kinds: ['c', 'ours', 'ours'], ring, faults: 5, seed: 2 })

describe('a udpu ring with `fast_path: yes`', { skip: interopSkip() }, () => {
  it('disables the fast path while a C node is a member, and keeps one total order', async t => {
    const { testbed, peers } = await createCluster(['c', 'ours', 'dgram', 'daemon'])
    t.after(() => testbed.down())
    testbed.configure({ ...ring, totem: `${SHORT_TIMERS}  fast_path: yes\n` })
    const visits = [
      { load: 'light', end: 'kill' },
      { load: 'heavy', end: 'stop' },
    ] as const
    await receiveVisits(peers.slice(1), peers[0]!, visits, line => t.diagnostic(line))
  })
})
