// Mutations of the availability manager, each with the fault that random histories find.

import type { BrokenRule } from '../../../support/mutants/broken-rules.js'
import { force, rewrite, set, skip } from '../../../support/mutants/edits.js'

export const BROKEN_RULES: readonly BrokenRule[] = [
  {
    words: 'a service unit becomes active while another may still be active',
    change: skip('one-active-unit'),
    fault: /are active for/,
  },
  {
    words: 'a new service configuration applies while components of the old one still run',
    firstSeed: 6,
    change: skip('old-components-stop-first'),
    fault: /are active for|does not know/,
  },
  {
    words: 'a failover does not wait until a lost node has stopped its services',
    change: rewrite('wait-for-lost-node', 'this.#release(nodeDn)'),
    fault: /are active for/,
  },
  {
    words: 'a node counts as lost although it still sends heartbeats',
    change: [...skip('heartbeat-stops-timer'), ...skip('heartbeat-starts-timer')],
    fault: /does not know what runs/,
  },
  {
    words: 'another node takes over from a process that has not exited',
    firstSeed: 28,
    change: skip('no-takeover-after-failed-stop'),
    fault: /are active for/,
  },
  {
    words: 'a component accepts a standby assignment while it is active',
    firstSeed: 61,
    change: force('no-standby-while-active', true),
    fault: /becomes standby while it is active/,
  },
  {
    words: 'a component becomes active while it still has another assignment',
    firstSeed: 198,
    change: force('release-other-work-first', true),
    fault: /becomes active while it is standby|times active/,
  },
  {
    words: 'a component becomes active before its dependencies',
    firstSeed: 35,
    change: skip('dependencies-first'),
    fault: /becomes active on .* before/,
  },
  {
    words: 'component restarts do not count towards the restart limit',
    firstSeed: 25,
    change: skip('count-unit-restarts'),
    fault: /does not come to rest/,
  },
  {
    words: 'failovers do not count towards the failover limit',
    firstSeed: 42,
    change: [...skip('count-unit-failovers'), ...skip('count-node-failovers')],
    fault: /does not come to rest/,
  },
  {
    words: 'a replica that starts from a snapshot loses its pending timers',
    change: set('restore-whole-state', '$it.timers.clear(), $it'),
    fault: /two replicas/,
  },
]
