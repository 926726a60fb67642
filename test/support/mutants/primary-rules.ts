// The rules of the primary component, each broken, and the test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, rewrite, set, skip } from './edits.js'

export const PRIMARY_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('sim/primary-component', {
    'is unique no matter how attempts': [
      ['a minority is primary', force('primary-needs-majority', true)],
      ['both halves are primary', force('half-needs-tie-breaker', true)],
      ['ambiguous attempts are ignored', set('ambiguous-attempts-count', '[]')],
      ['an attempt is sent before it is stored', skip('attempt-is-stored-first')],
      ['one attempt forms a session', skip('primary-needs-all-attempts')],
      ['session numbers repeat', set('attempt-has-highest-number', '(history.last?.number ?? 0) + 1')],
    ],
    'keeps the older of two histories': [
      ['a silent node gives up its record', skip('unheard-history-is-kept')],
      ['an emptied voter gets a second vote', force('step-needs-recorded-directories', true)],
    ],
    'in memory are frozen': [['a frozen replica counts as empty', set('new-state-needs-frozen-replicas', '[]')]],
    'a change of port': [
      ['a node uses a second folder', skip('node-has-one-folder')],
      ['an unreadable folder counts as empty', set('unreadable-folder-counts', 'false')],
      ['a recovery ignores another folder', skip('other-folder-allows-no-new-history')],
    ],
    'breaks ties': [['the tie-breaker has one vote', force('tie-breaker-votes-twice', false)]],
    'restarts alone': [['a restarted node founds a primary', force('restarted-node-founds-nothing', true)]],
    'passes to whichever node stops last': [
      ['a leaver stays a member', skip('leaver-resigns')],
      ['a replica closes with its vote', skip('leaver-passes-on-its-vote')],
    ],
    'stays unavailable until its members': [
      ['a log serves outside the primary', force('logs-follow-primary', true)],
      ['a log takes over', force('primary-allows-no-takeover', true)],
    ],
    'previous ring': [['an old decision counts', skip('decision-is-for-one-ring')]],
    'a new disk': [['a new record counts as the old one', force('new-record-does-not-count', true)]],
    'no empty state': [['a later member creates a state', force('new-state-needs-founders', false)]],
  }),
  ...caughtIn('sim/primary-hosts', {
    'an old cluster without': [['an unused primary wins', set('data-beats-unused-history', 'true')]],
    'before a power cut': [['a power cut resets the age', skip('age-is-stored')]],
    'before those of the winner': [
      ['a defeated log is chosen', set('primary-chooses-for-all-logs', 'input.reports')],
      ['a defeated log continues alone', set('defeated-log-waits-for-founders', '[]')],
    ],
    'it would replace': [['a recovery replaces the data of its node', set('recovery-keeps-own-data', 'false')]],
    'sends no data to an empty losing': [
      ["an unused loser is credited with the winner's data", set('decision-precedes-other-log', 'true')],
    ],
    'marks a log as belonging to the winner': [
      [
        'a label precedes its log',
        rewrite('label-follows-log', '$it; this.#context.options.service?.primaryLabel?.storeRoot(root)'),
      ],
    ],
    'under release 0.3.0': [['a longer log of release 0.3.0 wins', set('upgraded-log-defeats-older-one', 'false')]],
    'in the same ring': [['a defeated log stays in its term', skip('defeat-ends-term')]],
    'before the nodes have voted': [['a log yields to an unknown history', skip('log-yields-only-to-own-history')]],
    'can vote once a primary component': [
      ['a moved disk completes a majority', set('moved-disk-needs-all-members', '[]')],
    ],
    'has later writes': [['a moved directory completes a majority', skip('moved-directory-needs-all-voters')]],
    'can be the primary alone': [['one clone makes a second primary', skip('one-clone-makes-no-second-primary')]],
    'MAC address is unknown': [['an unknown host counts as another', skip('unknown-host-proves-nothing')]],
    'before they moved': [['moved voters stay unrecorded', skip('late-moves-restart-election')]],
    'can commit alone': [['one clone continues a log', skip('one-clone-continues-no-log')]],
    'do not replace an original that they': [
      ['a clone stands in for its original', set('clone-forgets-its-original', '-1')],
    ],
    'had left behind': [['a continued history wins', force('continued-history-ranks-last', true)]],
  }),
  ...caughtIn('unit/replication/primary/ranking', {
    'treats a component recorded by release': [
      ['an upgraded cluster counts as new', set('older-release-is-older', '0')],
    ],
    'prefers a forcibly recovered component': [
      ['a forced recovery beats an older cluster', set('older-history-wins', '0')],
    ],
    'prefers a cluster restored from a backup': [
      ['an old node blocks a restored cluster', set('restored-history-wins', '0')],
    ],
    'prefers a component that kept running': [
      ['an interrupted move defeats its ancestor', set('unformed-descendant-ranks-last', 'false')],
    ],
    'keeps the outcome of an earlier ranking': [
      ['an interrupted merge is forgotten', set('defeat-outlasts-merge', '[]')],
    ],
  }),
  ...caughtIn('integration/coordination/voters/primary-file', {
    'another daemon': [['a daemon takes the folder of another', set('neighbour-keeps-its-folder', 'false')]],
  }),
  ...caughtIn('unit/coordination/leases/memory-leases', {
    'outside the primary': [
      ['outdated voters renew the lease of a lock', skip('heartbeat-needs-primary')],
      ['outdated voters renew the lease of an agent', force('renewal-needs-primary', true)],
    ],
  }),
  ...caughtIn('unit/replication/primary/decision', {
    'does not count': [['a former member counts', set('abandoned-history-does-not-count', '[]')]],
    'ignores a record of earlier primary': [['an abandoned history wins', force('abandoned-history-ranks-last', true)]],
  }),
]
