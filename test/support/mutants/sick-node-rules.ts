// The rules of slow nodes and readmission, each broken, and the test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, set, skip } from './edits.js'

export const SICK_NODE_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('sim/slow-nodes', {
    'for a pause that is short relative': [['the limit is fixed', set('slow-limit-follows-network', '0')]],
    'if all nodes are slow': [['a slow node removes others', set('slow-node-tolerates-pauses', '$1')]],
    'its short pauses add up': [['each pause counts alone', skip('short-stalls-add-up')]],
    'if two nodes cannot reach each other': [['a minority removes a node', set('slow-removal-keeps-majority', 'true')]],
    'is removed if it cannot reach one': [['one member readmits', set('slow-node-passes-on-all', 'true')]],
    'is excluded for growing periods of up': [['gaps do not count', set('probation-needs-steady-answers', '$1')]],
    'all paths drop large packets': [['the sender is blamed', set('large-reports-prove-paths', 'alike')]],
    'loses most of its packets': [['lost reports do not count', skip('lost-reports-add-up')]],
    'based on stale reports that waited': [['a resumed node decides at once', skip('paused-node-abstains')]],
    'delays all packets': [['delayed reports count', skip('isolated-node-abstains')]],
    'that is sending bulk data over a slow': [['a busy sender counts as slow', skip('keep-backlogged-node')]],
  }),
  ...caughtIn('sim/unheard-nodes', {
    'pauses for 3 s': [['a short silence counts', set('auto-tolerates-short-silence', 'pausesMs')]],
    'on a busy host too': [['each gap restarts the silence', set('auto-outlasts-own-gaps', 'false')]],
    'returns at once': [['it is kept out as slow', set('unheard-node-returns-at-once', 'false')]],
  }),
  ...caughtIn('integration/coordination/leases/large-cluster', {
    'pauses the writes': [
      ['only the representative knows the setting', set('representative-confirms-setting', 'false')],
    ],
    'keeps its lock': [['a removal ends the ownership', set('auto-covers-removals', "'no'")]],
    'loses its ephemeral entries': [
      ['they stay for a lease', skip('silent-owner-follows-timeouts')],
      ['they go at the removal', set('silent-owner-outlasts-removal', '0')],
    ],
    'among the waiters': [['a dead waiter gets the lock', skip('silent-waiter-goes-at-once')]],
    'has as long to stop': [['the lease runs to its end', set('minority-leaves-time-to-stop', 'false')]],
  }),
  ...caughtIn('unit/engine/totem/membership/connectivity', {
    'sends joins with the next ring sequence': [['the others wait in COMMIT', skip('yielding-node-ends-commit')]],
  }),
  ...caughtIn('unit/engine/totem/membership/gather-sets', {
    'may have learned of the failure from': [['each waits for the other', set('own-report-is-no-witness', 'current')]],
  }),
  ...caughtIn('sim/death-notices', {
    'does not prove that the new process': [
      ['its locks are released at once', set('delayed-leave-proves-no-exit', 'true')],
    ],
    'does not prove that the next run': [['a delayed notice counts', skip('notice-of-earlier-run-is-ignored')]],
    'proves no exit in random histories': [['any run proves an exit', set('exit-names-run-in-ring', 'true')]],
    'if that run was rolled back': [
      ['a message without an id counts', set('ring-numbers-need-no-ids', 'runId === undefined')],
    ],
    'if the next run is rolled back': [
      ['any id counts for a member without one', set('ring-numbers-need-no-ids', 'inRing === undefined')],
    ],
  }),
  ...caughtIn('unit/engine/totem/membership/runs', {
    'look like a restart': [['a delayed join stands for the member', set('delayed-join-is-no-member', 'this.#latest')]],
    'has filled in its entry': [['a token of an earlier run is accepted', set('own-entry-names-own-run', 'true')]],
  }),
  ...caughtIn('sim/sick-reports', {
    'no packet loss after a quick reboot': [['pings to the old daemon count as lost', skip('restart-is-not-loss')]],
    'no restart of a new node': [['its first start is a restart', set('first-start-is-no-restart', '0')]],
    'only a guess if a firewall': [['a refusal proves a crash', force('refusal-is-a-guess', true)]],
  }),
  ...caughtIn('sim/readmission', {
    'repeated partitions': [['every failure causes a wait', set('only-repeated-restarts-wait', 'true')]],
    'while another node joins': [
      ['it is removed', [...skip('no-restart-verdict-in-merge'), ...set('second-restart-prevents-verdict', 'true')]],
    ],
    'two nodes restart together': [['one of them is removed', set('second-restart-prevents-verdict', 'true')]],
    'brings back all nodes of its partition': [['only the invited node responds', set('readmit-whole-ring', 'false')]],
    'is delayed longer after each restart': [['the wait is constant', set('probation-grows', '1')]],
    'loss of quorum if it loses its peers': [
      ['it waits for lost joins', set('yielding-node-gives-up-quorum', 'false')],
    ],
    'in the same round': [['the second node yields a round later', skip('yield-before-round-restarts')]],
    'happens at the time when libknet': [['quick pings shorten the wait', set('readmit-no-sooner-than-libknet', '0')]],
    'stalls the ring only once': [['the first restart is admitted', set('late-restart-waits', 'false')]],
    'only some members remember': [
      ['the others wait in COMMIT', skip('verdict-on-restart-ends-commit')],
      [
        'a member sides with the restarted node',
        [...set('restarted-node-displaces-no-member', 'false'), ...set('late-restart-waits', 'false')],
      ],
    ],
    'does not stall the ring again after two': [
      ['it forgets that it has yielded', set('yield-outlasts-merge', 'false')],
      ['its join for that node interrupts the others', set('refusing-node-must-invite', 'false')],
    ],
    'a reload turns': [['the wait outlasts the setting', set('setting-off-ends-wait', 'false')]],
    'a ring with a C daemon': [['some members keep a node out', skip('all-members-keep-out')]],
    'is not delayed if the node is needed': [['a needed node waits', set('readmit-needed-node', 'true')]],
    'happens in time to replace a member': [
      ['the ring first forms without it', skip('needed-node-joins-next-ring')],
      ['it waits for the member that has left', skip('rejoining-node-accepts-verdicts')],
    ],
  }),
]
