// The guides' steps for corosync-node, in one short sequence. `npm run campaign operate` runs them all.

import { describe, it } from 'node:test'
import { playHistory } from '../support/operate/history.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('the steps of the corosync-node operations guide', { skip: interopSkip() }, () => {
  // With this seed, the node that is renumbered is the replacement, so the old host finds its id absent.
  it('keep the documented guarantees through a host replacement, a renumbering, a backup and a restore', t =>
    playHistory({
      seed: 6,
      steps: ['replace', 'renumber', 'backup', 'restore'],
      naming: 'addresses',
      mistakeChance: 0,
      leaseMs: 6000,
      log: line => t.diagnostic(line),
    }))
})
