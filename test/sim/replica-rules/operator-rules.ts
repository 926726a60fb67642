// The rules that preserve the built-in services through restarts, upgrades, restores and disk damage, each with a
// mutation and the script that detects it.

import { type Change, force, rewrite, set, skip, unfiltered } from '../../support/mutants/edits.js'
import { ANY_WINNER_OPENS } from './joining-rules.js'
import type { BrokenRule } from './rules.js'

const STRAY_NODE = 'a node of another cluster meets a working cluster'

/** `firstSeed` only saves time, where few timings show the fault. */
const TABLE: readonly (readonly [words: string, script: string, change: Change, firstSeed?: number])[] = [
  [
    'one failing disk blocks writes in a two-node cluster',
    'the disk of one of two nodes is failing',
    skip('sick-disk-allows-takeover'),
  ],
  [
    'a replica that reports its status late needs a full snapshot after a failover',
    'a replica with a failing disk reports its status late',
    set('late-member-follows-takeover', 'false'),
  ],
  [
    'a surviving node sends commands before the failover to it is committed',
    'a write follows a failover that never reached the disk',
    skip('commands-wait-for-takeover'),
  ],
  [
    'a non-voter reports writes that no voter has stored',
    'a write precedes a failover that never reached the disk',
    skip('only-voters-report-tail'),
  ],
  [
    'the log of a failover that never reached the disk wins an election because of its higher epoch',
    'a failover never reaches the disk, and its log lacks a write',
    rewrite('forgotten-takeover-loses', 'return false'),
  ],
  [
    'a node with a failing disk keeps its vote after a failover to its peer',
    'the disk of one of two nodes is failing',
    set('takeover-omits-sick-disks', '[]'),
  ],
  [
    'a returning voter counts as in sync before its peer has stored that it is a voter again',
    'the disk of a node that ran alone hangs while its returning peer regains its vote',
    set('sync-needs-stored-vote', 'true'),
  ],
  [
    'a new replica never counts one of its peers towards the commit majority',
    'a replica joins just before a term starts',
    // Holders of older releases send no checksum.
    [...skip('unheard-holder-counts-later'), ...force('matching-follower-is-holder', false)],
  ],
  [
    'a host counts as having no data although a file on it records that it has a state directory',
    'a state directory restored from a backup is unreadable at first',
    set('marked-host-is-unknown', 'false'),
  ],
  [
    'an empty state is created before the hosts have reported whether they have data',
    'the hosts are slow to report their data after a restore from a backup',
    skip('founding-waits-for-host-reports'),
  ],
  [
    'a client reports that its host has no data although the host is known to have a state directory',
    'a host restored from a backup runs only a C daemon and a client',
    skip('client-reports-marker'),
  ],
  [
    'a node that runs the C daemon is treated as a data-less tie-breaker although it may have data',
    'a host restored from a backup runs only a C daemon',
    rewrite('durable-cluster-needs-unreported-hosts', 'if ($1) return false'),
  ],
  [
    'an empty state is created although the host previously kept its data in a different directory',
    'all servers start with the wrong directory',
    rewrite('other-directory-blocks-new-state', 'if ($1) return false'),
  ],
  [
    'a client without data stands in for a voter that may have committed writes alone',
    'the node that continued alone returns without its directory',
    skip('out-of-sync-needs-all-directories'),
  ],
  [
    'the last replica treats its state as stale although all others have left cleanly',
    'in-memory replicas are restarted cleanly one by one',
    force('sure-after-departures', false),
  ],
  [
    'a partitioned replica is treated as having shut down cleanly',
    'a partitioned voter meets a voter that has restarted',
    skip('departure-is-explicit'),
  ],
  [
    'a replica shuts down before it has handed over the only copy of the state',
    'the last replica with the state shuts down while a new replica is slow',
    force('hand-over-before-leaving', false),
  ],
  [
    'a replica that shuts down does not tell its successor that no newer copy exists',
    'the ring changes just after the last replica has handed over its state',
    force('departure-passes-on-certainty', false),
  ],
  [
    'a state that was never written to needs a forced recovery',
    'two voters are killed before the first write',
    force('restart-unused-state', false),
  ],
  [
    'an interrupted automatic recovery is not retried',
    'the ring changes while the state is being recovered from a single disk',
    force('repeat-interrupted-recovery', false),
  ],
  [
    'the state is reset to empty without a warning',
    'the last replica with the state is killed while its peers are connected',
    skip('report-emptied-state'),
  ],
  [
    "a non-voter's old state blocks the new state of the voters",
    'the in-memory voters restart while a non-voter keeps running',
    skip('state-of-voters-wins'),
    3,
  ],
  [
    'a non-voter halts instead of adopting the new state of the voters',
    'the voters get new disks, and a non-voter does not',
    force('directory-of-non-voter-yields', false),
  ],
  [
    'an in-memory state replaces the state on disk',
    'clients start before servers that commit by cluster quorum',
    force('durable-state-outlasts-memory', false),
  ],

  [
    'a replica votes although the end of its log is unreadable',
    'the only reachable copy of a write is damaged',
    unfiltered('unreadable-batch-abstains'),
  ],
  [
    'the loss of one of two state directories needs a forced recovery',
    'one of two voters gets a new disk',
    force('half-of-the-directories-suffice', false),
  ],
  [
    'replicas with damaged state directories create an empty state',
    'all directories are damaged',
    skip('damaged-directory-blocks-new-state'),
  ],
  [
    'a replica that has diverged continues',
    'two disks lose a write that they have acknowledged',
    set('stop-when-diverged', 'undefined'),
  ],
  [
    'uncommitted entries after a message gap count as log divergence',
    'C daemons are partitioned under load',
    force('only-committed-entries-diverge', false),
    15,
  ],
  [
    'the lock service trusts a log read from disk, although it commits in memory only',
    'the power fails before locks are on disk',
    skip('restarted-log-lacks-memory-commits'),
  ],
  [
    'a voter change of the lock service is committed without reaching the disk',
    'the voters of the lock service change while two disks stall',
    set('secure-changes-on-disk', 'committed'),
  ],

  [
    'the cluster enables a newer protocol version (feature level) while a voter is absent',
    'the nodes are upgraded to a new release',
    set('upgrade-needs-all-voters', '[]'),
    4,
  ],
  [
    'a request to defer a protocol upgrade is ignored unless it comes from the node that proposes it',
    'an upgrade is deferred, rolled back and then finalized',
    set('any-member-holds-level', '0'),
  ],
  [
    'finalizing an upgrade locks out a running replica of an older release',
    'an upgrade is deferred, rolled back and then finalized',
    skip('finalize-spares-older-replicas'),
  ],
  [
    'the previous release can open a log written with a newer protocol version (feature level)',
    'a node is downgraded after the cluster has enabled a newer protocol version',
    force('new-level-needs-image', false),
  ],
  [
    'an old log switches only when all voters are present',
    'old logs of unequal length, one with an uncommitted tail, start without a voter',
    force('old-log-switches-with-majority', false),
  ],
  ['an old log switches in spite of a hold', 'a node holds the level of an old log', set('hold-keeps-old-log', '[]')],
  [
    'a command is sent before an old log has switched',
    'a node holds the level of an old log',
    skip('commands-wait-for-switch'),
  ],
  [
    'a service opens before an old log has switched',
    'a node holds the level of an old log',
    skip('open-waits-for-level'),
  ],
  [
    'an old log switches without room for its snapshot',
    'the volumes have no room for the switch of an old log',
    set('switch-needs-room', 'obstacles'),
  ],
  [
    'an old log switches beside a member of the previous release',
    'a member of the previous release keeps an old log',
    skip('older-member-decides-switch'),
  ],
  [
    'a replica runs beside releases before the previous one',
    'a node is upgraded beside releases before the previous one',
    skip('old-member-stops-replica'),
  ],
  [
    'an up-to-date tie-breaker node blocks the switch to a newer protocol version (feature level)',
    'the daemon of a tie-breaker is upgraded',
    set('daemon-stands-in-for-replica', '1'),
  ],
  [
    'the protocol version (feature level) rises although a stopped server is still on an old release',
    'a server of an old release restarts on an upgraded daemon',
    skip('stopped-voter-keeps-level'),
  ],
  [
    'the protocol version (feature level) rises while one of two nodes continues alone',
    'the node with the older release restarts in a two-node cluster',
    force('takeover-keeps-level', false),
  ],
  [
    'a replica of a release that is too old waits instead of being refused',
    'a node goes back to the old release',
    skip('refuse-older-replicas'),
  ],
  [
    'elections ignore the rules for in-memory replicas while the state is being moved to disk',
    'the switch from in-memory to on-disk state reaches only one node',
    force('both-rules-during-switch', true),
  ],
  [
    'a higher term lets the old cluster win over one restored from a backup',
    'a cluster restored from a backup meets a node of the old cluster',
    rewrite('restored-cluster-wins', 'if ($1) return false'),
    501,
  ],
  [
    'a state directory that predates a restore from a backup is overwritten',
    'a cluster restored from a backup meets a node of the old cluster',
    skip('refuse-old-cluster'),
  ],
  [
    'a state directory restored from a backup is overwritten',
    'a backup is restored on one node of a running cluster',
    skip('keep-restored-directory'),
  ],

  ['the state directory of another cluster is overwritten', STRAY_NODE, skip('refuse-other-cluster')],
  ['the states of two unrelated clusters are ranked by their terms', STRAY_NODE, skip('rank-unrelated-states'), 71],
  ['the lowest node id, not the larger cluster, wins when two clusters meet', STRAY_NODE, skip('larger-cluster-wins')],
  [
    'a minority of a larger cluster blocks a smaller cluster that has a majority',
    'half of a cluster meets a cluster of one node',
    skip('working-cluster-wins'),
  ],
  [
    'a cluster that was never written to halts one that has data',
    'a node that was never written to meets an unrelated node with data',
    skip('used-cluster-wins'),
  ],
  [
    "another cluster's in-memory state with a higher epoch halts a working cluster",
    'a diskless node of another cluster meets a working cluster',
    rewrite('working-cluster-outlasts-memory', 'if ($1) return false'),
  ],
  [
    'a replica that meets a foreign cluster halts before the election is complete',
    'a starting cluster meets a node of another cluster',
    force('halt-after-full-election', true),
  ],
  [
    'a replica that meets a foreign cluster halts without waiting for its busy voters',
    'a node of another cluster meets a busy cluster',
    force('halt-waits-for-busy-voters', false),
  ],

  [
    'a restarted node reports ready before it has regained its vote',
    'a node is killed as soon as its restarted peer is ready',
    force('ready-with-vote', true),
  ],
  [
    'a node shuts down before its restarted peer has regained its vote',
    'a node stops as soon as its peer has started',
    skip('hand-over-the-vote'),
  ],
  [
    'any replica, even a stale one, may take over from failed voters',
    'a stale replica joins during a failover',
    [...ANY_WINNER_OPENS, ...force('takeover-needs-report', true)],
    4,
  ],
  [
    'a client without a state directory becomes the only voter',
    'a diskless client carries the later write to the other side of a partition',
    set('takeover-prefers-voters', '[]'),
  ],
  [
    'a forced recovery is overridden by a term that is already running',
    'a force-recovered replica joins peers that have already elected a leader',
    force('later-era-restarts-election', false),
  ],
  [
    'after a split brain, the side with the later write loses because the other already has a leader',
    'the side of a partition that has written rejoins after the other side has elected a leader',
    force('late-side-restarts-election', false),
  ],
  [
    'after a split brain, the side with the later write loses because it reports its log late',
    'the side of a partition that has written is busy when the partition heals',
    force('late-writer-keeps-its-log', false),
  ],
  [
    'a replica that joins the election late discards the log that should win after a split brain',
    'the side of a partition that has written is busy when the partition heals',
    skip('longer-history-is-kept'),
  ],
  [
    'the higher term, not the later write, wins after a split brain',
    'one side of a partition writes, and the other only opens handles',
    rewrite('later-write-wins', 'return false'),
  ],
  [
    'merely opening a handle counts as a write when a split brain is resolved',
    'one side of a partition writes, and the other only opens handles',
    force('bookkeeping-is-no-write', true),
  ],
  [
    'a restarted replica omits its last stored writes when a split brain is resolved',
    'one side of a split brain restarts after its last write, and its writes are discarded',
    force('report-tail-from-disk', false),
  ],
  [
    'a replica halts because no other replica has the log of the current term',
    'a node shuts down while a ring change cancels a failover to it',
    set('term-needs-another-holder', 'core.hasOpenTerm && !follows'),
  ],
  [
    'writes are discarded without a warning after a split brain',
    'both sides of a partition write',
    skip('report-discarded-writes'),
  ],
  [
    'a majority of replicas keeps committing after it has lost the cluster quorum',
    'the deciding quorum vote moves from a minority of nodes to the majority',
    [...skip('out-of-sync-needs-all-voters'), ...skip('out-of-sync-needs-all-directories')],
  ],
  [
    'writes are committed without the cluster quorum',
    'the deciding quorum vote moves away from a node that runs alone',
    skip('commit-needs-cluster-quorum'),
  ],
  [
    'a loss of quorum is ignored if it is reported before the ring change',
    'a node learns of its loss of quorum before it learns of the ring change',
    skip('lost-quorum-ends-sync'),
  ],
  [
    'a replica still counts as in sync after its process was paused',
    'one of two voters is paused',
    skip('pause-ends-sync'),
  ],
  [
    'a replica trusts its quorum before it has checked whether it was paused',
    'one of two voters is paused',
    set('quorum-waits-for-pause-check', 'undefined'),
  ],
  [
    'a replica reports that it is in sync before it has checked whether it was paused',
    'voters of a three-node cluster are paused',
    force('report-sync-after-check', true),
  ],
  [
    'log entries from before a process pause make a replica count as in sync again',
    'a node detects its own pause before the ring changes',
    set('sync-needs-entry-after-pause', 'true'),
  ],
  [
    'a surviving node grants locks before the failover to it is recorded on disk',
    'the power fails before a failover of the lock service is on disk',
    skip('takeover-of-locks-waits-for-disk'),
  ],
  [
    'a replica assumes that it is up to date although its peer may have continued alone',
    'a node continues alone, and loses its disk',
    set('takeover-ends-certainty', 'false'),
  ],
  [
    'exactly half of the voters elect a leader although none of their disks is known to be current',
    'a node continues alone, and loses its disk',
    force('sure-half-suffices', true),
  ],
  [
    'exactly half of the voters elect no leader although one of their disks is known to be current',
    'two voters that commit by cluster quorum get new disks one after the other',
    force('sure-half-suffices', false),
  ],
  [
    'a voter shuts down before the new state directories of its peers are recorded',
    'three voters get new disks one after the other',
    skip('hand-over-to-new-directories'),
  ],
  [
    'a voter shuts down before the replacement of a state directory is committed',
    'two servers get new disks one after the other',
    set('new-directory-is-committed', 'false'),
  ],
  [
    'a voter whose disk is still needed shuts down without waiting for absent voters',
    'three voters get new disks one after the other',
    skip('last-directory-waits'),
  ],
  [
    'no election starts when half of the voters have new state directories',
    'two servers get new disks one after the other',
    set('new-directories-restart-election', 'false'),
  ],
  [
    'a replica treats its own state as stale after a failover attempt that had no effect',
    'a ring change cancels a failover to one of two voters, and the other gets a new disk',
    set('void-term-keeps-certainty', 'false'),
  ],
  [
    'a replica acknowledges stored entries before its node has quorum',
    'a voter with a new disk learns of the quorum late',
    skip('stored-report-needs-quorum'),
  ],
  [
    'a replica counts as in sync after a ring whose quorum was never decided',
    'a ring is replaced before its quorum is decided',
    skip('undecided-ring-ends-sync'),
  ],
  [
    'a replica counts as in sync although another voter may have run alone',
    'one of two nodes is isolated, and returns before its peer has formed a new ring',
    skip('returning-voter-ends-sync'),
  ],
  [
    'a replica that shuts down hands over its state without waiting for the quorum decision',
    'the only replica with the state shuts down before quorum is decided',
    skip('new-directories-wait-for-quorum'),
  ],
  [
    'a voter ignores an interrupted failover that a non-voter has accepted',
    'the ring changes before a voter has processed its own failover',
    set('interrupted-takeover-is-followed', 'isCertain'),
  ],
  [
    'the last replica treats its state as stale after its peer takes over and leaves cleanly',
    'the ring changes before a non-voter has processed a failover',
    skip('departure-settles-takeover'),
  ],
  [
    'an interrupted failover is accepted although another voter may have missed it',
    'the ring changes during a failover that one voter misses',
    rewrite('interrupted-takeover-has-no-rival', 'return true'),
  ],
  [
    'the last replica treats its state as stale if its peer leaves cleanly during a ring change',
    'the ring changes just as the last peer leaves cleanly',
    skip('departure-counts-at-ring-end'),
  ],
  [
    'a clean leave during a ring change makes a replica forget a partitioned peer',
    'the ring changes just as a replica leaves cleanly during a partition',
    skip('partitioned-copies-still-count'),
  ],
]

export const BROKEN_OPERATOR_RULES: readonly BrokenRule[] = TABLE.map(([words, shown, change, firstSeed = 1]) => ({
  words,
  shown,
  isScript: true,
  firstSeed,
  change,
}))
