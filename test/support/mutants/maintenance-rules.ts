// Each safety rule of maintenance mode is needed: without it, a history goes wrong.

import type { BrokenRule } from './broken-rules.js'
import { force, rewrite, set, skip } from './edits.js'

const UNLEASED = /runs without a lease|are active for/
const ORDERED = /(instantiate|terminate|cleanup) of .* in maintenance mode/

export const MAINTENANCE_RULES: readonly BrokenRule[] = [
  { words: 'an expired lease counts as a stop', change: skip('held-unit-is-not-released'), fault: UNLEASED },
  {
    words: 'a clean leave counts as a stop',
    change: rewrite('clean-leave-proves-nothing', 'for (const [dn] of this.#nodesOf(owner)) this.stopped(dn)'),
    fault: UNLEASED,
  },
  {
    words: 'leases count before the probe',
    change: set('held-until-probed', "mode.phase !== 'ending'"),
    fault: UNLEASED,
  },
  {
    words: 'the mode ends without probes',
    change: set('maintenance-awaits-probes', "phase === 'ending'"),
    fault: UNLEASED,
  },
  {
    words: 'a late report counts for the next phase',
    change: force('maintenance-report-is-current', true),
    fault: /runs without a lease|the guard would stop/,
  },
  {
    words: 'the mode begins before the guards have confirmed it',
    change: set('maintenance-awaits-guards', "phase === 'beginning'"),
    fault: /the guard would stop/,
  },
  {
    words: 'the mode begins during a start or a stop',
    change: set('maintenance-begins-at-rest', 'undefined'),
    fault: /runs without a lease|in maintenance mode/,
  },
  {
    words: 'components are stopped for a disabled node',
    firstSeed: 5,
    change: skip('maintenance-orders-nothing'),
    fault: ORDERED,
  },
  {
    words: 'the failure of another service stops this one',
    firstSeed: 5,
    change: skip('maintenance-stops-nothing'),
    fault: ORDERED,
  },
  {
    words: 'a component that has stopped is adopted',
    change: skip('maintenance-restarts-the-stopped'),
    fault: /does not know what runs/,
  },
]
