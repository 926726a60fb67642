// corosync-ts/client on three real nodes under faults. `npm run campaign clients` has more faults and rounds.

import { describe, it } from 'node:test'
import { playLostHolders } from '../support/client-faults/lost-holders.js'
import { playPacedWrites } from '../support/client-faults/paced-writes.js'
import { playServerFaults } from '../support/client-faults/server-faults.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('TLS clients of a three-node cluster', { skip: interopSkip(), concurrency: true }, () => {
  it('lose no write, lock or change notification while one server at a time fails', async t => {
    await playServerFaults({
      faults: ['kill', 'lost replies', 'freeze', 'partition from peers', 'rolling restart'],
      allowsStalls: true,
      pauseMs: 150,
      log: line => t.diagnostic(line),
    })
  })

  it('lose no write or change notification under steady load when a node freezes or packets are lost', playPacedWrites)

  it('acquire a lock only after its previous holder has stopped', async t => {
    await playLostHolders(['partitioned holder', 'all servers killed', 'revoked credential'], line =>
      t.diagnostic(line),
    )
  })
})
