// The rules against more quorum than a C daemon grants, each broken, and the unit test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, skip } from './edits.js'

export const QUORUM_MUTATIONS: readonly TestedMutation[] = caughtIn('unit/engine/node/exit', {
  'gives no vote, however its start': [
    ['a refused node keeps running its services', skip('refused-node-withdraws')],
    ['a refused node finishes its synchronisation', skip('halted-node-ends-no-sync')],
    ['a peer interrupts the first ring', skip('first-ring-alone')],
  ],
  'synchronises no later ring': [['a refused node synchronises again', skip('withdrawn-node-starts-no-sync')]],
  'does not lower the expected': [['a refused node announces its leave', skip('withdrawn-node-sends-nothing')]],
  'joins no primary component': [['ykd counts an outdated node', force('ykd-awaits-version-check', false)]],
  'gives no vote to a node that joins': [['a node votes while it shuts down', skip('exiting-node-has-no-vote')]],
  'handles no later message': [['a killed node handles messages', skip('withdrawn-node-delivers-nothing')]],
}).concat(
  caughtIn('unit/engine/services/votequorum/recorded', {
    'keeps the loser of a tie': [['both sides of a tie are quorate', skip('odd-tie-before-joiners')]],
    'starts again on a node that loses': [['outdated own flags end wait_for_all', skip('own-votes-end-no-wait')]],
  }),
)
