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
    words: 'a part without a majority continues',
    shown: 'a lone node that goes from ring to ring',
    change: set('majority-of-voters', '1'),
  },
  {
    words: 'the longest log wins',
    shown: 'a log that is longer, and one of a later term',
    change: set('later-term-wins', '0'),
  },
  {
    words: 'the log with most holders wins',
    shown: 'five nodes, three have a command, all fall apart, and the other two meet one of the three',
    change: set(
      'best-log-wins',
      `statuses.filter(other => sameLog(other.report.point, status.report.point)).length >
        statuses.filter(other => sameLog(other.report.point, best.report.point)).length`,
    ),
  },
  {
    words: 'replicas that have restarted vote',
    shown: 'a replica that restarts empty, and the one that remembers',
    change: set('restarted-replicas-abstain', 'answers'),
  },
  {
    words: 'every replica that remembers is sure',
    shown: 'a replica that restarts empty, and the one that remembers',
    change: force('sure-replica', true),
  },
  {
    words: 'a state that nobody else has is not sure',
    shown: 'a new state that its founder has given to nobody',
    change: force('only-copy-is-sure', false),
  },
  {
    words: 'a new state begins while nodes are missing',
    shown: 'two that restart empty while the third is cut off',
    change: set('new-state-needs-all-nodes', 'missing.length > configured.length / 2'),
  },
  {
    words: 'a new state begins as soon as one replica is there',
    shown: 'a new state, and replicas that come later',
    change: force('new-state-needs-voters', false),
  },
  {
    words: 'a founder keeps a state of which nobody else knows',
    shown: 'a new state of which only its founder knows',
    change: force('new-state-must-be-known', true),
  },
  {
    words: 'replicas that saw a state begin do not count',
    shown: 'a new state whose founder is cut off before others have it',
    change: skip('saw-beginning-counts'),
  },
  {
    words: 'what is delivered is committed, safely or not',
    shown: 'a command that reaches only its sender',
    change: force('commit-only-safe', false),
  },
  {
    words: 'holders need no majority',
    shown: 'a replica that alone has the best log',
    change: force('commit-needs-majority', false),
  },
  {
    words: 'the state goes back to that of a holder that knows less',
    firstSeed: 127,
    shown: 400,
    change: force('state-never-goes-back', false),
  },
  {
    words: 'a replica gives up its log when another one is offered',
    shown: 'a replica that dies while it gives its state to the others',
    change: rewrite('keep-log-during-transfer', '$it this.#context.memory.stayBehind(true)'),
  },
  {
    words: 'a replica speaks for its node with an old log',
    shown: 'two replicas on a node, of which one has what was committed',
    change: force('stale-replica-abstains', true),
  },
  {
    words: 'the log continues behind a gap',
    shown: 'messages behind a gap',
    change: skip('stop-log-at-gap'),
  },
  {
    words: 'voters change without an announcement',
    shown: 'a change of voters that only one node knows of',
    change: rewrite('announce-voters-first', 'this.#voters = voters; this.#votersAt = this.#point.length + 1'),
  },
  {
    words: 'several voters change at once',
    shown: 'three voters that become five',
    change: set('one-voter-at-a-time', '$1 > 0'),
  },
  {
    words: 'a replica counts as the one that had its address before',
    shown: 100,
    change: set('incarnation-in-replica-number', 'nodeId * 0x200000 + pid'),
  },
  {
    words: 'a term is as late as the number of its ring',
    shown: 'rings that count from the beginning again',
    change: skip('new-era-when-rings-restart'),
  },
  {
    words: 'what was given up by order comes back',
    shown: 'an order to continue, and those that come back',
    change: force('forced-recovery-starts-era', false),
  },
  {
    words: 'a command of a replica that was declared gone counts',
    shown: 'a command that reaches only its sender',
    change: force('void-after-departure', false),
  },
  {
    words: 'a command counts again',
    shown: 100,
    change: set('deduplicate-commands', '0'),
  },
  {
    words: 'a durable state does not wait for disks',
    shown: 'a power cut, and disks that are slow',
    change: force('commit-waits-for-disks', false),
  },
  {
    words: 'a state that has just come counts as stored',
    shown: 'a state that is given to replicas whose disks are slow',
    change: set('new-log-is-not-stored', 'log.point.length'),
  },
  {
    words: 'a node votes from any directory',
    shown: 'a voter that starts in an empty directory, and in its old one again',
    change: unfiltered('vote-from-known-directory'),
  },
  {
    words: 'a node votes from another directory before a majority has that on disk',
    shown: 'a voter that starts in an empty directory, and in its old one again',
    change: force('move-directory-in-two-steps', false),
  },
  {
    words: 'the second half of such a change does not wait for the first',
    shown: 'a voter that starts in an empty directory, and in its old one again',
    change: force('one-directory-change-at-a-time', false),
  },
  {
    words: 'a replica takes part in a term before it has promised that on disk',
    shown: 'a ring whose number is given again, for a disk was too slow',
    change: unfiltered('promise-on-disk'),
  },
  {
    words: 'files that nobody waited for count as memory',
    shown: 20,
    change: force('only-durable-files-count', true),
  },
  {
    words: 'what only a witness knows is given up',
    shown: 'two voters and a witness, which alone knows of the last command',
    change: force('log-of-latest-term', true),
  },
  {
    words: 'a witness that has restarted votes',
    shown: 'a witness that restarts, and a replica that was away',
    change: set(
      'restarted-replicas-abstain',
      'answers.filter(({ replica, report }) => report.remembers || !keepsState(replica))',
    ),
  },
  {
    words: 'a witness begins a state',
    shown: 'a witness on the lowest node',
    change: set('founder-holds-state', 'answers'),
  },
  {
    words: 'a replica that has just come follows any opening of its log',
    shown: 'a replica that comes when a term is open, and hears a second opening of it',
    change: force('late-follower-was-member', true),
  },
  {
    words: 'two terms of a ring stay open',
    shown: 'a majority that restarts while the last one gives its state',
    change: skip('one-open-term'),
  },
  {
    words: 'a replica waits for a term whose opening did not count',
    shown: 'a replica that comes when a term is open, and hears an opening of another era',
    change: set('leave-void-term', 'known === undefined'),
  },
  {
    words: 'replicas wait for a term in which nothing was committed',
    shown: 'a term of which only the witness knows',
    change: set('ignore-void-terms', '$1'),
  },
  {
    words: 'a witness gives the state',
    shown: 'a witness on the lowest node',
    change: set('donor-holds-state', '$0[0]'),
  },
  {
    words: 'replicas wait for what a witness has, committed or not',
    shown: 'a witness that has more than was committed',
    change: set('log-of-latest-term', 'compareLogs(report.point, latest.report.point) === 0'),
  },
  {
    words: 'a witness stays in a term without replicas',
    shown: 'a witness that outlives all replicas',
    change: force('witness-leaves-abandoned-term', false),
  },
]
