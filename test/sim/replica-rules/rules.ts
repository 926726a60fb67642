// The rules that keep an acknowledged command from being lost, each with one or more mutations and the history that
// detects them.

import type { SimDelivery } from '../../../src/sim/replicas/replica.js'
import { type Change, force, rewrite, set, skip, unfiltered } from '../../support/mutants/edits.js'

export interface BrokenRule {
  /** A description of the mutated behaviour. */
  readonly words: string
  /**
   * A history of test/support/replication/replica-histories.ts, or the number of seeds among which the simulator finds
   * one.
   */
  readonly shown: string | number
  /** The delivery modes of the replicas in that history. */
  readonly deliveries?: readonly SimDelivery[]
  /** `shown` is a script of test/support/replication/operator-scripts.ts or membership-scripts.ts. */
  readonly isScript?: true
  /** Where a search among seeds starts (1). A seed that is known to fail only saves time. */
  readonly firstSeed?: number
  readonly change: Change
}

export const BROKEN_RULES: readonly BrokenRule[] = [
  {
    words: 'a minority partition keeps committing',
    shown: 'an isolated node forms several rings in a row',
    change: set('majority-of-voters', '1'),
  },
  {
    words: 'the longest log wins an election, regardless of its term',
    shown: 'a longer log competes with a log of a later term',
    change: set('later-term-wins', '0'),
  },
  {
    words: 'the log with the most copies wins an election, rather than the latest',
    shown: 'a command commits on three of five nodes, and only one of those three later joins the other two',
    change: set('best-log-wins', 'holdersOfLog(report, reports).length > holdersOfLog(best, reports).length'),
  },
  {
    words: 'replicas vote although they lost their log in a restart',
    shown: 'one replica restarts empty while the only other one with the last command is partitioned',
    change: set('restarted-replicas-abstain', 'reports'),
  },
  {
    words: 'every replica that has kept its log assumes that it is up to date',
    shown: 'one replica restarts empty while the only other one with the last command is partitioned',
    change: force('sure-replica', true),
  },
  {
    words: 'the only copy of a newly created state is not trusted to be up to date',
    shown: 'the other replicas restart before they have received the initial state',
    change: force('only-copy-is-sure', false),
  },
  {
    words: 'an empty state is created while nodes that may have data are absent',
    shown: 'two replicas restart empty while the third is partitioned',
    change: set('new-state-needs-all-nodes', 'missing.length > configured.length / 2'),
  },
  {
    words: 'a single replica creates the initial state without waiting for the other voters',
    shown: 'most replicas of a new cluster start late',
    change: force('new-state-needs-voters', false),
  },
  {
    words: 'a replica keeps an initial state that it created, although no other replica knows of it',
    shown: 'the creator of the initial state is partitioned before any peer learns of it',
    change: force('new-state-must-be-known', true),
  },
  {
    words: 'replicas that were present when the initial state was created are not counted as voters',
    shown: 'the creator of the initial state is partitioned during the state transfer',
    change: skip('saw-beginning-counts'),
  },
  {
    words: 'a delivered command is committed even if other nodes may not have received it',
    shown: 'a command reaches only its sender before a partition',
    change: force('commit-only-safe', false),
  },
  {
    words: 'a command is committed although only a minority has the log',
    shown: 'only one replica has the latest log, and the others cannot catch up',
    change: force('commit-needs-majority', false),
  },
  {
    words: 'the state machine is rolled back to the snapshot of a lagging replica',
    firstSeed: 127,
    shown: 400,
    change: force('state-never-goes-back', false),
  },
  {
    words: 'a replica discards its log before the state transfer is complete',
    shown: 'a replica dies while it sends its snapshot to the others',
    change: rewrite('keep-log-during-transfer', '$it this.#context.stayBehind(true)'),
  },
  {
    words: 'a replica with a stale log casts the vote of its node',
    shown: 'only one of two replicas on a node has the committed commands',
    change: force('stale-replica-abstains', true),
  },
  {
    words: 'entries are appended to the log after a gap in the delivered messages',
    shown: 'messages are delivered after a gap in the message sequence numbers',
    change: skip('stop-log-at-gap'),
  },
  {
    words: 'the voter set changes before the change is announced to the other replicas',
    shown: 'a change of voters reaches only one node',
    change: rewrite('announce-voters-first', 'this.#voters = voters; this.#votersAt = this.#point.length + 1'),
  },
  {
    words: 'one reconfiguration adds or removes several voters',
    shown: 'the voter set grows from three to five before a partition',
    change: set('one-voter-at-a-time', '$1 > 0'),
  },
  {
    words: 'a restarted replica is mistaken for its previous incarnation',
    shown: 100,
    change: set('incarnation-in-replica-number', 'nodeId * 0x200000 + pid'),
  },
  {
    words: 'terms are ordered by ring number alone, even after ring numbers are reset',
    shown: 'the ring sequence numbers are reset',
    change: skip('new-era-when-rings-restart'),
  },
  {
    words: 'a log from before a forced recovery wins a later election',
    shown: 'the majority returns after a forced recovery of the minority',
    change: force('forced-recovery-starts-era', false),
  },
  {
    words: 'a pending command of a replica that has been removed is still applied',
    shown: 'a command reaches only its sender before a partition',
    change: force('void-after-departure', false),
  },
  {
    words: 'a retransmitted command is applied twice',
    shown: 100,
    change: set('deduplicate-commands', '0'),
  },
  {
    words: 'a durable write is committed before it is on disk',
    shown: 'the power fails while disks are slow',
    change: force('commit-waits-for-disks', false),
  },
  {
    words: 'a received snapshot counts as durable before it is written to disk',
    shown: 'a snapshot is sent to replicas with slow disks',
    change: set('new-log-is-not-stored', 'log.point.length'),
  },
  {
    words: 'a node may vote with any state directory, even a replaced one',
    shown: 'a voter starts with an empty state directory, and later with its old one',
    change: unfiltered('vote-from-known-directory'),
  },
  {
    words: 'a node votes with a new state directory before a majority has recorded the replacement',
    shown: 'a voter starts with an empty state directory, and later with its old one',
    change: force('move-directory-in-two-steps', false),
  },
  {
    words: "the two steps that register a voter's new state directory are allowed to overlap",
    shown: 'a voter starts with an empty state directory, and later with its old one',
    change: force('one-directory-change-at-a-time', false),
  },
  {
    words: 'a replica takes part in an election term before it has persisted that term',
    shown: 'a ring number is reused because a slow disk did not store it',
    change: unfiltered('promise-on-disk'),
  },
  {
    words: 'a restarted replica trusts log files that were not synced to disk',
    shown: 20,
    change: force('only-durable-files-count', true),
  },
  {
    words: 'a committed command is lost if only a witness node can attest to it',
    shown: 'only a witness node can tell a stale replica that it lacks the last command',
    change: force('log-of-latest-term', true),
  },
  {
    words: 'a witness node votes although it lost its log in a restart',
    shown: 'a restarted witness node forms a ring with a stale replica',
    change: set(
      'restarted-replicas-abstain',
      'reports.filter(report => remembers(report) || report.replica.incarnation >= 2 ** 31)',
    ),
  },
  {
    words: 'a witness node, which stores no data, creates the initial state',
    shown: 'the witness, which stores no data, has the lowest node id',
    change: set('founder-holds-state', 'input.reports'),
  },
  {
    words: 'a newly joined replica accepts any term, even an invalid one, that starts at its own log position',
    shown: 'a replica joins a running term and receives a duplicate start message for that term',
    change: force('late-follower-was-member', true),
  },
  {
    words: 'a replica waits for a term that was never validly started',
    shown: 'a replica joins a running term and receives a conflicting start message for that term',
    change: set('leave-void-term', 'known === undefined'),
  },
  {
    words: 'an election waits for the log of a term in which nothing was committed',
    shown: 'only the witness node learns of a new term',
    change: set('ignore-void-terms', '$1'),
  },
  {
    words: 'a witness node, which stores no data, is chosen to send the snapshot',
    shown: 'the witness, which stores no data, has the lowest node id',
    change: set('donor-holds-state', 'true'),
  },
  {
    words: 'an election waits for uncommitted entries that only a witness node has seen',
    shown: 'a witness node has seen uncommitted commands',
    change: set('log-of-latest-term', '$it && log.point.length === latest.log.point.length'),
  },
  {
    words: 'a witness node stays in a term after all data replicas have left',
    shown: 'all data replicas restart empty while the witness node keeps running',
    change: force('witness-leaves-abandoned-term', false),
  },
]
