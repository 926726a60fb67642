// Each safety rule of maintenance mode is needed: without it, a history goes wrong.

import type { BrokenRule } from './broken-rules.js'
import { force, rewrite, set, skip } from './edits.js'

const UNLEASED = /runs without a lease|are active for/
const ORDERED = /(instantiate|terminate|cleanup) of .* in maintenance mode/

export const MAINTENANCE_RULES: readonly BrokenRule[] = [
  {
    words: 'a service in maintenance mode counts as stopped when the lease of its node expires',
    change: skip('held-unit-is-not-released'),
    fault: UNLEASED,
  },
  {
    words: 'a service in maintenance mode counts as stopped when its node leaves cleanly',
    change: rewrite('clean-leave-proves-nothing', 'for (const [dn] of this.#nodesOf(owner)) this.stopped(dn)'),
    fault: UNLEASED,
  },
  {
    words: 'node leases are enforced after maintenance mode before the services have been probed',
    change: set('held-until-probed', "mode.phase !== 'ending'"),
    fault: UNLEASED,
  },
  {
    words: 'maintenance mode ends without probing what is running',
    change: set('maintenance-awaits-probes', "phase === 'ending'"),
    fault: UNLEASED,
  },
  {
    words: 'a late reply from a node is counted for the next phase of maintenance mode',
    change: force('maintenance-report-is-current', true),
    fault: /runs without a lease|the guard would stop/,
  },
  {
    words: 'maintenance mode begins before the process supervisors have confirmed it',
    change: set('maintenance-awaits-guards', "phase === 'beginning'"),
    fault: /the guard would stop/,
  },
  {
    words: 'maintenance mode begins while a component is starting or stopping',
    change: set('maintenance-begins-at-rest', 'undefined'),
    fault: /runs without a lease|in maintenance mode/,
  },
  {
    words: 'the components of a disabled node are stopped in maintenance mode',
    firstSeed: 5,
    change: skip('maintenance-orders-nothing'),
    fault: ORDERED,
  },
  {
    words: 'the failure of another service stops a service that is in maintenance mode',
    firstSeed: 5,
    change: skip('maintenance-stops-nothing'),
    fault: ORDERED,
  },
  {
    words: 'a component that stopped during maintenance mode is treated as running',
    change: skip('maintenance-restarts-the-stopped'),
    fault: /does not know what runs/,
  },
]
