// Mutations of the availability manager, each with the fault that random histories find.

import type { BrokenRule } from '../../../../support/mutants/broken-rules.js'
import { force, rewrite, set, skip } from '../../../../support/mutants/edits.js'

export const BROKEN_RULES: readonly BrokenRule[] = [
  {
    words: 'a unit becomes active while another one may still be',
    change: skip('one-active-unit'),
    fault: /are active for/,
  },
  {
    words: 'a new model applies while components of the old one still run',
    firstSeed: 6,
    change: skip('old-components-stop-first'),
    fault: /are active for|does not know/,
  },
  {
    words: 'nobody waits until a lost node has stopped',
    change: rewrite('wait-for-lost-node', 'this.#release(nodeDn)'),
    fault: /are active for/,
  },
  {
    words: 'a node counts as lost although it says that it is alive',
    change: [...skip('heartbeat-stops-timer'), ...skip('heartbeat-starts-timer')],
    fault: /does not know what runs/,
  },
  {
    words: 'others take over from a program that does not end',
    firstSeed: 28,
    change: skip('no-takeover-after-failed-stop'),
    fault: /are active for/,
  },
  {
    words: 'a component is ready for others while it is active',
    firstSeed: 61,
    change: force('no-standby-while-active', true),
    fault: /becomes standby while it is active/,
  },
  {
    words: 'a component becomes active while it has other work',
    firstSeed: 198,
    change: force('release-other-work-first', true),
    fault: /becomes active while it is standby|times active/,
  },
  {
    words: 'a part becomes active before what it depends on',
    firstSeed: 35,
    change: skip('dependencies-first'),
    fault: /becomes active on .* before/,
  },
  {
    words: 'restarts are not counted',
    firstSeed: 25,
    change: skip('count-unit-restarts'),
    fault: /does not come to rest/,
  },
  {
    words: 'failovers are not counted',
    firstSeed: 42,
    change: [...skip('count-unit-failovers'), ...skip('count-node-failovers')],
    fault: /does not come to rest/,
  },
  {
    words: 'a replica that begins with a snapshot forgets timers',
    change: set('restore-whole-state', '$it.timers.clear(), $it'),
    fault: /two replicas/,
  },
]
