// The rules of downtime and fencing tokens, each broken, and the unit test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, rewrite, set, skip } from './edits.js'

export const CLOCK_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('integration/coordination/time/downtime', {
    'is exact if the last writer': [['a node uses the clock of another', set('downtime-on-own-clock', '$2')]],
    'is exact if one of three clocks jumps': [
      ['the longest downtime wins', set('downtime-is-the-median', 'Math.max(...measured)')],
      ['two clocks that disagree decide at once', set('disagreement-waits-for-voters', 'replies.size > 0')],
    ],
    'is exact for a single voter': [
      ['an idle node does not report a jump', skip('idle-replica-reports-clock')],
      ['a command does not report a jump', skip('command-follows-clock-report')],
    ],
    'that was not counted towards TTLs': [['offsets outlast their epoch', skip('new-epoch-drops-offsets')]],
    'is not counted towards TTLs twice': [
      ['a clock outlasts its epoch', skip('new-epoch-resets-clock')],
      ['a stamp outlasts its epoch', skip('earlier-epoch-is-no-reading')],
    ],
    'refuses calls until a second node': [
      ['one clock decides', skip('downtime-needs-two-clocks')],
      ['a timeout counts no time', skip('silent-clocks-refuse-calls')],
    ],
    'counts towards TTLs even if it begins': [
      ['a write precedes the reports', force('commands-wait-for-second-report', false)],
    ],
    'only replica with a running clock returns': [
      ['a stale stamp is a clock', set('observed-stamps-are-no-clock', 'true')],
    ],
    'after a backup': [['stamps carry their own clock', skip('stamps-carry-median-clock')]],
    'the only node that has reported': [['the founder is trusted', skip('single-report-is-no-reference')]],
    'the last writer of an older release': [['the last writer is trusted', set('last-writer-is-no-reference', '$1')]],
  }),
  ...caughtIn('unit/coordination/time/time-keeper', {
    'sends its own reading before the peer': [
      ['each replica trusts its own start', skip('unanswered-replicas-share-clocks')],
    ],
    'does not set the clock of that replica': [
      ['a stamp from a disk counts as a clock', skip('stored-stamps-are-no-clock')],
    ],
  }),
  ...caughtIn('unit/coordination/time/time-and-absences', {
    'ignores the wall clock': [['the time of day moves a running clock', skip('running-time-ignores-wall-clock')]],
  }),
  ...caughtIn('integration/node/backup/counter-floors', {
    'do not drift ahead': [
      ['a restart adds a minute', set('restart-adds-no-margin', 'MARGIN')],
      ['a restart skips many tokens', set('room-grows-with-uptime', 'MARGIN')],
    ],
    'keep increasing across repeated restores': [
      ['restored tokens follow the clock', force('restored-cluster-raises-tokens', false)],
      ['one clock raises the tokens', set('raise-by-median-clock', 'clock(this.#timers)')],
      ['one clock raises the ceiling', skip('ceiling-by-median-clock')],
    ],
    'keep increasing across a forced recovery': [
      ['a stale ceiling is the floor', rewrite('recovery-raises-tokens', 'if ($1) return false')],
    ],
    'stay above a stored upper bound that is far': [['a restore forgets the lead', skip('restore-keeps-greater-lead')]],
    'below feature level 5': [['a restore allows for no lead', set('restored-tokens-lead', 'restoredAt')]],
    'keep increasing across a restore': [['job ids follow the restoring clock', skip('restored-job-ids-lead')]],
  }),
]
