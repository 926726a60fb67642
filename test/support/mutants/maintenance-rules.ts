// Each safety rule of maintenance mode is needed: without it, a history goes wrong.

import type { BrokenRule } from './broken-rules.js'
import { force, rewrite, set, skip } from './edits.js'

const UNLEASED = /runs without a lease|are active for/
const ORDERED = /(instantiate|terminate|cleanup) of .* in maintenance mode/

export const MAINTENANCE_RULES: readonly BrokenRule[] = [
  {
    words: 'an expired lease counts as a stop in maintenance mode',
    change: skip('held-unit-is-not-released'),
    fault: UNLEASED,
  },
  {
    words: 'a clean leave counts as a stop in maintenance mode',
    change: rewrite('clean-leave-proves-nothing', 'for (const [dn] of this.#nodesOf(owner)) this.stopped(dn)'),
    fault: UNLEASED,
  },
  {
    words: 'leases are enforced again before the probes that end maintenance mode',
    change: set('held-until-probed', "mode.phase !== 'ending'"),
    fault: UNLEASED,
  },
  {
    words: 'maintenance mode ends without probing what is running',
    change: set('maintenance-awaits-probes', "phase === 'ending'"),
    fault: UNLEASED,
  },
  {
    words: 'a late report is counted for the next phase of maintenance mode',
    change: force('maintenance-report-is-current', true),
    fault: /runs without a lease|the guard would stop/,
  },
  {
    words: 'maintenance mode begins before the guard processes have confirmed it',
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
