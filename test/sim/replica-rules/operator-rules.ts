// The rules that preserve the built-in services through restarts, upgrades, restores and disk damage, each with a
// mutation and the script that detects it.

import { type Change, force, rewrite, set, skip, unfiltered } from '../../support/mutants/edits.js'
import { ANY_REPLICA_OPENS, ANY_WINNER_OPENS } from './joining-rules.js'
import type { BrokenRule } from './rules.js'

const STRAY_NODE = 'a stray node meets a working cluster'

/** `firstSeed` only saves time, where few timings show the fault. */
const TABLE: readonly (readonly [words: string, script: string, change: Change, firstSeed?: number])[] = [
  ['one bad disk stops two nodes', 'the disk of one of two nodes is sick', skip('sick-disk-allows-takeover')],
  [
    'a replica returns to an earlier term',
    'the only voter restarts beside a busy non-voter',
    [...ANY_REPLICA_OPENS, ...force('earlier-term-restarts-election', false)],
  ],
  [
    'a late member needs a snapshot after a takeover',
    'the replica with the sick disk reports late',
    set('late-member-follows-takeover', 'false'),
  ],
  [
    'commands are sent before a takeover is committed',
    'a write follows a forgotten takeover',
    skip('commands-wait-for-takeover'),
  ],
  [
    'a non-voter reports writes that no voter has stored',
    'a write precedes a forgotten takeover',
    skip('only-voters-report-tail'),
  ],
  [
    'a forgotten takeover wins by its era',
    'a forgotten takeover misses a write',
    rewrite('forgotten-takeover-loses', 'return false'),
  ],
  [
    'a takeover keeps the vote of a sick disk',
    'the disk of one of two nodes is sick',
    set('takeover-omits-sick-disks', '[]'),
  ],
  [
    'a voter is in sync before its vote is on the other disk',
    'the disk of a lone node hangs while the other regains its vote',
    set('sync-needs-stored-vote', 'true'),
  ],
  [
    'a new replica never counts one holder',
    'a replica joins just before the term opens',
    // Holders of older releases send no checksum.
    [...skip('unheard-holder-counts-later'), ...force('matching-follower-is-holder', false)],
  ],
  [
    'two states stay active in one term',
    'a server starts late after both sides have continued',
    [...ANY_REPLICA_OPENS, ...skip('rival-opening-restarts-election')],
    255,
  ],
  [
    'a marked host counts as empty',
    'the restored directory is unreadable at first',
    set('marked-host-is-unknown', 'false'),
  ],
  [
    'a state starts before the host reports are read',
    'the host reports are late after a restore',
    skip('founding-waits-for-host-reports'),
  ],
  [
    'a client on a marked host counts as empty',
    'the restored host has a C daemon and a client',
    skip('client-reports-marker'),
  ],
  [
    'a C daemon of a durable cluster counts as a tie-breaker',
    'the restored host has only a C daemon',
    rewrite('durable-cluster-needs-unreported-hosts', 'if ($1) return false'),
  ],
  [
    'a new directory hides the previous one',
    'all servers start with the wrong directory',
    rewrite('other-directory-blocks-new-state', 'if ($1) return false'),
  ],
  [
    'a client vouches for a voter that may have continued alone',
    'the node that continued alone returns without its directory',
    skip('out-of-sync-needs-all-directories'),
  ],
  [
    'a replica is not sure after the others have said that they leave',
    'a clean rolling restart in memory',
    force('sure-after-departures', false),
  ],
  [
    'a replica that leaves the ring counts as departed',
    'a voter is partitioned, and meets one that has restarted',
    skip('departure-is-explicit'),
  ],
  [
    'a replica stops before the members have its state',
    'the last holder stops while a new replica is slow',
    force('hand-over-before-leaving', false),
  ],
  [
    'a departure does not say that all copies are in the ring',
    'the ring changes when the last holder has just handed over',
    force('departure-passes-on-certainty', false),
  ],
  [
    'an unused state waits for an administrator',
    'two voters are killed before the first write',
    force('restart-unused-state', false),
  ],
  [
    'an interrupted recovery waits for an administrator',
    'the ring changes while a state continues from one directory',
    force('repeat-interrupted-recovery', false),
  ],
  ['a state is silently empty', 'the last holder is killed in front of the others', skip('report-emptied-state')],
  [
    "a non-voter's state blocks that of the voters",
    'the voters restart in memory, and a non-voter does not',
    skip('state-of-voters-wins'),
    3,
  ],
  [
    'a non-voter stops although its voters have started a new state',
    'the voters get new disks, and a non-voter does not',
    force('directory-of-non-voter-yields', false),
  ],
  [
    'a state in memory replaces the durable one',
    'clients start before servers that follow the quorum',
    force('durable-state-outlasts-memory', false),
  ],

  [
    'a replica votes on its unreadable batch',
    'the only reachable copy of a write is damaged',
    unfiltered('unreadable-batch-abstains'),
  ],
  [
    'one lost directory of two needs an administrator',
    'one of two voters gets a new disk',
    force('half-of-the-directories-suffice', false),
  ],
  [
    'damaged directories start an empty state',
    'all directories are damaged',
    skip('damaged-directory-blocks-new-state'),
  ],
  [
    'a replica that has diverged continues',
    'two disks lose a write that they have acknowledged',
    set('stop-when-diverged', 'undefined'),
  ],
  [
    'uncommitted entries behind a gap count as divergence',
    'C daemons are partitioned under load',
    force('only-committed-entries-diverge', false),
    15,
  ],
  [
    'a log of locks from disk counts as complete',
    'the power fails before locks are on disk',
    skip('restarted-log-lacks-memory-commits'),
  ],
  [
    'the voters of locks change in memory',
    'the voters of locks change while two disks stall',
    set('secure-changes-on-disk', 'committed'),
  ],

  ['the feature level rises while a voter is absent', 'an upgrade', set('upgrade-needs-all-voters', '[]'), 4],
  ['only the hold of the proposer counts', 'a hold, a rollback and a finalize', set('any-member-holds-level', '0')],
  [
    'a finalize shuts out an older replica',
    'a hold, a rollback and a finalize',
    skip('finalize-spares-older-replicas'),
  ],
  [
    'the previous release opens a log of a later level',
    'a rollback after the switch',
    force('new-level-needs-image', false),
  ],
  ['a new state starts at the base level', 'a tie-breaker of unknown version', set('unknown-founder-is-recent', '1')],
  [
    'a current tie-breaker blocks the level',
    'the daemon of a tie-breaker is upgraded',
    set('daemon-stands-in-for-replica', '1'),
  ],
  [
    'a daemon stands in for a stopped server',
    'an old server restarts on a new daemon',
    skip('stopped-voter-keeps-level'),
  ],
  ['a takeover raises the level', 'the old one of two nodes restarts', force('takeover-keeps-level', false)],
  [
    'an old replica waits instead of being refused',
    'a node goes back to the old release',
    skip('refuse-older-replicas'),
  ],
  [
    'the rules of a durable state are enough during the switch',
    'the switch to disks reaches one node',
    set('both-rules-during-switch', '!input.commitsInMemory'),
    89,
  ],
  [
    'terms decide between a restored cluster and the old one',
    'a restore, and a node of the old cluster',
    rewrite('restored-cluster-wins', 'if ($1) return false'),
    501,
  ],
  [
    'a directory of the old cluster is overwritten',
    'a restore, and a node of the old cluster',
    skip('refuse-old-cluster'),
  ],
  [
    'a restored directory is overwritten',
    'a backup is restored on one node of a running cluster',
    skip('keep-restored-directory'),
  ],

  ['a directory of another cluster is overwritten', STRAY_NODE, skip('refuse-other-cluster')],
  ['unrelated states are ranked by their terms', STRAY_NODE, skip('rank-unrelated-states'), 71],
  ['the lowest node wins over a larger cluster', STRAY_NODE, skip('larger-cluster-wins')],
  [
    'a minority blocks a smaller cluster that works',
    'half of a cluster meets a cluster of one node',
    skip('working-cluster-wins'),
  ],
  ['an unused state stops a used one', 'an unused node meets a used one', skip('used-cluster-wins')],
  [
    'a state in memory with a later era stops a working cluster',
    'a stray node without a directory meets a working cluster',
    rewrite('working-cluster-outlasts-memory', 'if ($1) return false'),
  ],
  [
    'a replica that reports late stops at once',
    'a cluster starts and meets a stray node',
    force('halt-after-full-election', true),
  ],
  [
    'a replica stops while its voters are busy',
    'a stray node meets a busy cluster',
    force('halt-waits-for-busy-voters', false),
  ],

  [
    'a node is ready before it votes again',
    'a node is killed when its peer is ready again',
    force('ready-with-vote', true),
  ],
  [
    'a node stops before its peer votes again',
    'a node stops as soon as its peer has started',
    skip('hand-over-the-vote'),
  ],
  [
    'any replica may answer the request for a takeover',
    'a stale replica joins during a takeover',
    [...ANY_WINNER_OPENS, ...force('takeover-needs-report', true)],
    4,
  ],
  [
    'a client without a directory becomes the only voter',
    'a client without a directory brings the later write to the other side',
    set('takeover-prefers-voters', '[]'),
  ],
  [
    'a forced recovery loses against a term that is open',
    'the replica of a forced recovery joins a term of the others',
    force('later-era-restarts-election', false),
  ],
  [
    'the later write loses against a term that is open',
    'the side that has written joins a term of the other',
    force('late-side-restarts-election', false),
  ],
  [
    'the later write loses because its report is late',
    'the side that has written is busy at the merge',
    force('late-writer-keeps-its-log', false),
  ],
  [
    'a late replica gives up the log that wins the merge',
    'the side that has written is busy at the merge',
    skip('longer-history-is-kept'),
  ],
  [
    'terms decide a merge',
    'one side writes, and the other only opens handles',
    rewrite('later-write-wins', 'return false'),
  ],
  [
    'opening a handle counts as a write',
    'one side writes, and the other only opens handles',
    force('bookkeeping-is-no-write', true),
  ],
  [
    'only writes that are known to be committed are reported',
    'a side restarts after its last write, and loses the merge',
    force('report-tail-from-disk', false),
  ],
  [
    'a replica stops because an open term has no holder',
    'a node stops while a ring change voids its takeover',
    set('term-needs-another-holder', 'this.#term !== undefined && !this.follows'),
  ],
  ['a merge discards writes silently', 'both sides write', skip('report-discarded-writes')],
  [
    'a majority that has lost the quorum continues',
    'the vote moves from a minority to the majority',
    [...skip('out-of-sync-needs-all-voters'), ...skip('out-of-sync-needs-all-directories')],
  ],
  [
    'commits do not need the quorum',
    'the vote moves away from a node that runs alone',
    skip('commit-needs-cluster-quorum'),
  ],
  [
    'a decision that comes before its ring is forgotten',
    'a node learns of its lost quorum before the ring',
    skip('lost-quorum-ends-sync'),
  ],
  ['a paused replica stays in sync', 'one of two voters is paused', skip('pause-ends-sync')],
  [
    'a ring is used before the check for pauses',
    'one of two voters is paused',
    set('quorum-waits-for-pause-check', 'undefined'),
  ],
  [
    'a replica reports that it is in sync before the check for pauses',
    'voters of three are paused',
    force('report-sync-after-check', true),
  ],
  [
    'entries from before a pause bring a replica back in sync',
    'a pause is detected before the ring ends',
    set('sync-needs-entry-after-pause', 'true'),
  ],
  [
    'locks are granted before the takeover is on disk',
    'the power fails before a takeover of locks is on disk',
    skip('takeover-of-locks-waits-for-disk'),
  ],
  [
    'a replica is sure although the other voter may have taken over',
    'a node continues alone, and loses its disk',
    set('takeover-ends-certainty', 'false'),
  ],
  [
    'half of the directories suffice without a sure replica',
    'a node continues alone, and loses its disk',
    force('sure-half-suffices', true),
  ],
  [
    'half of the directories do not suffice with a sure replica',
    'two voters that follow the quorum roll onto new disks',
    force('sure-half-suffices', false),
  ],
  [
    'a voter stops before new directories are recorded',
    'three voters roll onto new disks',
    skip('hand-over-to-new-directories'),
  ],
  [
    'a voter stops before the change of directories is committed',
    'two servers roll onto new disks',
    set('new-directory-is-committed', 'false'),
  ],
  [
    'the last needed directory does not wait for absent voters',
    'three voters roll onto new disks',
    skip('last-directory-waits'),
  ],
  [
    'new directories of half of the voters start no election',
    'two servers roll onto new disks',
    set('new-directories-restart-election', 'false'),
  ],
  [
    'a void takeover leaves its replica unsure',
    'a ring change voids a takeover, and the other voter gets a new disk',
    set('void-term-keeps-certainty', 'false'),
  ],
  [
    'a replica reports its disk before it may commit',
    'a voter with a new disk learns of the quorum late',
    skip('stored-report-needs-quorum'),
  ],
  [
    'a replica stays in sync through an undecided ring',
    'a ring ends before its quorum is decided',
    skip('undecided-ring-ends-sync'),
  ],
  [
    'a replica stays in sync while another voter was away',
    'a node is alone and returns before the other has formed a ring',
    skip('returning-voter-ends-sync'),
  ],
  [
    'a handover does not wait for the quorum decision',
    'the only copy closes before a quorum decision',
    skip('new-directories-wait-for-quorum'),
  ],
  [
    'a voter ignores a takeover that a non-voter follows',
    'a ring ends at a takeover on the voter',
    set('interrupted-takeover-is-followed', 'isCertain'),
  ],
  [
    'a departure after a takeover leaves the last copy unsure',
    'a ring ends at a takeover on the non-voter',
    skip('departure-settles-takeover'),
  ],
  [
    'an interrupted takeover is followed beside another voter',
    'a ring ends at a takeover that a voter misses',
    rewrite('interrupted-takeover-has-no-rival', 'return true'),
  ],
  [
    'a departure at the end of a ring leaves the last copy unsure',
    'a ring ends at the last departure',
    skip('departure-counts-at-ring-end'),
  ],
  [
    'a departure at the end of a ring hides a partitioned copy',
    'a ring ends at a departure, in a partition',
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
