// The rules for replicas of an application that differ, each broken, with the test that then fails.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, set, skip, unfiltered } from './edits.js'

export const DIFFERENCE_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('unit/replication/application/differences', {
    'counts neither a tally nor': [['an inherited tally stops a replica', force('tally-casts-no-vote', true)]],
    'counts a node only if all': [['one of two replicas votes for its node', set('divided-node-casts-no-vote', '[]')]],
    'are not compared across histories': [['histories are mixed', unfiltered('outcomes-of-one-history')]],
  }),
  ...caughtIn('integration/replication/differences', {
    'all emit stateLost': [['a replica stops unannounced', force('stop-follows-announcement', true)]],
    'sends no snapshot to a member': [
      ['a snapshot is sent uncompared', set('snapshot-waits-for-comparison', '() => true')],
    ],
    'although the others have restarted': [['a close hides a difference', skip('image-keeps-outcomes')]],
    'replaces its large image': [['a received state gets the old record', skip('transfer-drops-stored-outcomes')]],
    'report a state that is replaced': [
      ['a restart forgets a dispute', skip('dispute-outlasts-restart')],
      ['the files of a disputed state are deleted', skip('disputed-state-is-kept')],
    ],
    'reports its lost command': [['a state is replaced uncompared', force('replaced-state-is-compared', false)]],
    'replays its last command after a kill': [
      ['only replayed commands count', set('killed-replica-may-have-acknowledged', '0')],
      ['an unknown outcome stays unknown', force('unknown-outcomes-are-replayed', false)],
    ],
    'if no record of the others': [['an unknown state counts as equal', force('uncompared-state-is-kept', false)]],
    'gets the report of a donor': [['a snapshot overtakes its report', force('report-precedes-snapshot', true)]],
    'has failed verify': [
      ['verify marks no dispute', force('verify-marks-dispute', false)],
      ['equal outcomes end what verify has found', force('dispute-awaits-verify', false)],
    ],
    'once they are repaired': [['a dispute never ends', set('agreement-ends-dispute', 'false')]],
    'keeps a minority from passing': [
      ['only the caller knows what verify has found', skip('replicas-share-verdict')],
      ['a minority sends its state', force('suspect-state-is-not-sent', false)],
    ],
    'until it has compared all those': [
      ['any equal nodes end a difference', set('verdict-needs-all-its-nodes', 'isEqual')],
    ],
    'does not withhold the last state': [['the last state is withheld', force('last-state-is-not-withheld', true)]],
    'that needs their snapshot': [['a replica that is behind is silent', force('lagging-replica-breaks-tie', false)]],
    'by a replica that was outvoted': [['an outvoted state votes again', force('outvoted-state-breaks-no-tie', false)]],
    'give no state to a third': [['a disputed state is sent', force('disputed-state-is-not-sent', false)]],
    'gets the state of the majority at its restart': [
      ['an outvoted replica forgets that', skip('outvoted-replica-marks-directory')],
    ],
    'continues alone only after a forced': [['an outvoted log competes', skip('outvoted-log-does-not-compete')]],
    'does not let a voter continue': [
      ['an outvoted directory votes for any log', set('outvoted-log-bounds-election', 'unreadable')],
    ],
    'is not the source of the state': [['an outvoted state continues', force('outvoted-state-is-last-resort', false)]],
    'skips a replica that does not reply': [['one replica verifies itself', force('verify-needs-two-replicas', false)]],
  }),
]
