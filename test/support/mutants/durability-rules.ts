// The rules of storage, backups and the coordination services, each broken, and the unit test that then fails.
// `npm run campaign mutations` runs them.

import { fileURLToPath } from 'node:url'
import { NO_TERM } from '../../../src/replication/consensus/term.js'
import { type Change, force, rewrite, set, skip } from './edits.js'

export interface NamedTest {
  /** The compiled test file. */
  readonly file: string
  /** A part of the name of a test. */
  readonly name: string
}

export interface TestedMutation {
  readonly words: string
  readonly change: Change
  readonly test: NamedTest
}

/** By the name of a test, the mutations that it catches. */
type Table = Readonly<Record<string, readonly (readonly [words: string, change: Change])[]>>

export function caughtIn(path: string, table: Table): readonly TestedMutation[] {
  const file = fileURLToPath(new URL(`../../${path}.test.js`, import.meta.url))
  return Object.entries(table).flatMap(([name, rows]) => {
    const test = { file, name }
    return rows.map(([words, change]) => ({ words, change, test }))
  })
}

const NO_PROMISE = JSON.stringify({ count: 0, value: NO_TERM })

export const DURABILITY_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('unit/coordination/storage/service-storage', {
    'fails with the cause while its state': [
      ['an unusable directory gives way to memory', skip('unusable-directory-is-an-error')],
    ],
  }),
  ...caughtIn('unit/coordination/leases/ring-pauses', {
    'counts an engine delay above the token': [['a paused daemon goes unnoticed', set('engine-reports-pause', '0')]],
    'counts any long process stall if the engine': [['no record means no pause', set('gap-is-pause', '0')]],
    'counts a system suspend, but not a clock': [['a suspend goes unnoticed', set('suspend-is-pause', '0')]],
  }),
  ...caughtIn('unit/replication/report-timer', {
    'expires once for each lost acknowledgement': [
      ['each loss lengthens the timeout', skip('lost-report-is-no-sample')],
    ],
    'grows so that slow disks no longer': [['the timeout is fixed', set('report-timeout-adapts', '25')]],
  }),
  ...caughtIn('sim/replication/majority/steps', {
    'releases its snapshot, and leaves': [
      ['an aborted transfer keeps its view', skip('donor-closes-view')],
      ['a restart applies uncommitted entries', set('replay-only-committed', 'log.point.length')],
    ],
    'replaces a stored state without loading it': [
      ['a backlog is appended to the files of the old log', force('detached-log-is-not-written', true)],
    ],
    'that is incomplete does not count': [
      ['a partial log votes for its node', skip('partial-log-beside-sibling-abstains')],
    ],
    'keeps all buffered commands across': [
      ['a partial log wins over witnesses', force('no-partial-log-beside-witness', false)],
    ],
    'is sent one more chunk for each chunk': [['a donor outruns the decoder', skip('donor-waits-for-decoder')]],
    'never makes writers wait': [['writers wait for a slow receiver', skip('slow-receiver-spares-writers')]],
    'slows writers': [['writers outrun a transfer', skip('writers-keep-pace')]],
    'releases its view of the state when too': [['a hung disk keeps a view open', skip('disk-error-closes-views')]],
    'keeps entries intact for a state': [['a page is reused during a transfer', skip('shared-page-is-not-reused')]],
  }),
  ...caughtIn('integration/coordination/leases/lease-revocation', {
    'its lock passes on after two leases': [
      ['a hung replica stops all locks', force('silent-holders-are-revoked', true)],
      ['locks are recovered beside a hung holder', set('recovery-waits-for-revocation', 'true')],
      ['a revoked holder keeps its locks', skip('revocation-ends-ownership')],
    ],
    'they wait for it, and grant its lock': [
      ['a blocked voter loses its lock', force('silent-voter-is-awaited', false)],
    ],
    'is excluded first if it hangs': [
      ['a revoked replica stays in the view', set('revoked-member-is-excluded', 'false')],
    ],
    'keeps its lock if it resumes within': [['a lease is revoked at once', skip('revocation-waits-for-lease')]],
    'renews no lease of its clients': [['a revoked replica renews leases', skip('revoked-heartbeat-reads-log')]],
    'is awaited without limit if its release': [
      ['an older release counts as revoked', skip('only-obeying-replicas-are-revoked')],
    ],
  }),
  ...caughtIn('unit/replication/consensus/chunk-window', {
    'uses a slow link fully': [['chunks queue for seconds', set('window-follows-link', '$2')]],
    'grows to its full size': [['a busy donor counts as a slow link', skip('drained-window-grows')]],
    'opens again without a delivery': [['each tick opens the window', force('only-lost-chunks-reopen-window', true)]],
  }),
  ...caughtIn('sim/replication/majority/long-transfers', {
    'completes while the lowest holder blocks': [
      ['holders wait for an idle leader', force('idle-leader-is-not-awaited', true)],
    ],
    'outlasts the views of a replica whose': [
      ['a transfer ends with its term', force('transfer-outlives-term', true)],
      ['chunks of an earlier view are dropped', skip('chunks-outlive-term')],
    ],
    'continues for a receiver that is excluded': [
      ['an excluded receiver drops its chunks', skip('excluded-receiver-keeps-chunks')],
    ],
    'completes while another holder blocks': [
      ['a stalled view makes a donor look frozen', skip('held-message-is-a-heartbeat')],
    ],
    'completes although all possible donors': [
      ['the timeout is reset during a transfer', set('transfer-keeps-timeout', 'true')],
    ],
    'outlasts the elections that a blocked': [
      ['a receiver gets a second transfer', set('resuming-replica-needs-no-transfer', 'true')],
    ],
    'gets another donor if its donor freezes': [['a frozen donor is awaited', skip('silent-donor-is-not-resumed')]],
    'keeps its backlog if a view ends': [['a view drops the backlog', set('backlog-outlives-term', 'false')]],
    'leaves the leader its log': [['a receiver is ready in a term that has ended', skip('ended-term-gets-no-holder')]],
    'is repeated if the leader has given up': [
      ['a leader without a log stays', force('leader-without-log-resigns', false)],
    ],
    'is released by its donor': [['a donor keeps its view for good', skip('unused-transfer-expires')]],
    'get no new credit when another': [['each departure releases the writers', force('departure-keeps-pace', true)]],
    'may take 30 s, while the other': [['a slow snapshot counts as frozen', set('snapshot-extends-timeout', 'false')]],
    'may take as long behind C daemons': [['a slow donor is excluded', set('view-waits-for-snapshot', '0')]],
  }),
  ...caughtIn('integration/replication/storage/damage', {
    'is not reported after a mere torn': [['a torn write counts as damage', skip('stale-trailer-is-no-damage')]],
    'never loses data silently if': [
      ['checksums are not compared', skip('block-checksum')],
      ['a directory without an identity is new', force('missing-identity-is-damage', true)],
      [
        'a log file with a damaged first block is empty',
        rewrite('bad-first-block-is-damage', 'if ($1) return { start: { length: 1 }, end: 0 }'),
      ],
      ['a log file may end before the next one starts', skip('log-files-are-contiguous')],
      ['a damaged tail after a clean close is dropped', skip('closed-log-is-complete')],
      ['a short preallocated file is accepted', skip('short-log-is-damage')],
      [
        'damage before the last batch counts as a torn write',
        rewrite('only-last-batch-is-torn', "if ($1) return { kind: 'unfinished' }"),
      ],
      ['a zeroed tail counts as a torn write', rewrite('unexplained-tail-is-damage', "return { kind: 'unfinished' }")],
      ['a damaged last batch is dropped silently', skip('report-unreadable-batch')],
      [
        'a promise with two bad copies was never made',
        set('no-copy-is-damage', `$it ?? (name === 'promise' ? ${NO_PROMISE} : undefined)`),
      ],
      ['the latest promise has one copy', skip('record-has-two-copies')],
    ],
    'a missing last log file': [
      [
        'a missing log file is skipped',
        [
          ...set('listed-file-must-exist', '$it.slice(0, 1)'),
          ...set('read-every-listed-log', '$it.filter(name => names.has(name))'),
        ],
      ],
    ],
    'repairs one bad copy of the promise': [['a bad copy stays', skip('repair-bad-copy')]],
    'is quarantined despite a crash at any': [
      ['a crash while files are set aside hides the damage', skip('damage-outlasts-crash')],
      ['a replaced directory looks new', rewrite('replacement-is-marked', 'await create(files, identity, EMPTY)')],
      ['any image ends the damage', force('only-another-log-resolves', true)],
    ],
    'is reported after every restart': [
      ['a restart forgets the unreadable batch', set('unreadable-outlasts-restart', 'undefined')],
      ['a log file is listed before its name is on disk', skip('list-log-after-its-name')],
    ],
    'through two crashes in a row': [['a continued log stays closed', skip('resumed-log-is-not-closed')]],
    'never drops a damaged batch silently': [
      ['a continued log has no last batch', skip('resumed-log-marks-last-batch')],
    ],
    'does not let the next process trust': [['the page cache counts after a failed sync', skip('rewrite-last-batch')]],
    'is retried in the same one of the two': [
      [
        'after a failed sync, the intact copy is overwritten first',
        [
          ...skip('failed-copy-is-written-first'),
          ...rewrite('record-has-two-copies', 'await file.write(page, PAGE_BYTES)'),
        ],
      ],
    ],
    'reports damage, or an unreadable': [
      ['a migration trusts a torn log of version 1', force('doubtful-migration-is-unreadable', false)],
    ],
  }),
  ...caughtIn('integration/replication/storage/lock', {
    'thread that holds it': [['the socket of a running holder is removed', skip('listener-keeps-lock')]],
    'needs the native binding once, after the crash': [
      ['a holder without a socket is overlooked', skip('holder-without-socket')],
    ],
  }),
  ...caughtIn('integration/replication/storage/storage', {
    'are recycled on a full volume, unless': [['a spare file replaces a log', skip('spare-replaces-no-file')]],
    'whenever the power fails': [
      ['batches are not synced', force('log-waits-for-disk', false)],
      ['new files are not synced', skip('sync-new-file')],
      ['an image is listed before its name is on disk', skip('list-image-after-its-name')],
    ],
    'keep the logs of two successive replica': [
      ['entries count before their image is listed', skip('report-only-listed-log')],
    ],
    'are rewritten after a disk failure': [['a disk error is final', skip('rewrite-after-disk-error')]],
    'are used by one replica at a time': [['other processes may use the directory', skip('directory-lock')]],
    'unless another replica has replaced it': [
      ['a replica reclaims the files of another', skip('spare-other-replica')],
    ],
    'not overwrite a restored directory': [
      ['a replica writes to whatever has its path', skip('write-only-locked-directory')],
    ],
    'can be restored into an empty directory only': [
      ['an image overwrites a directory', skip('image-needs-empty-directory')],
    ],
    'are refused if they belong to another state': [
      ['a copy of the directory of another node is accepted', skip('refuse-copied-directory')],
      ['files of a later release are read', skip('refuse-newer-block')],
    ],
  }),
  ...caughtIn('unit/coordination/fencing/grant-gate', {
    'stay below that bound until it is raised': [
      ['a token follows the clock past the ceiling', set('clamp-to-ceiling', '$1')],
    ],
    'are refused when the reserved range': [['tokens count up past the ceiling', skip('refuse-near-ceiling')]],
    'ignore a new bound that they have': [
      ['a ceiling below the tokens is confirmed', set('ceiling-is-above-tokens', '$1')],
    ],
    'continue above that bound after a power': [
      ['tokens continue from the last one on disk', rewrite('continue-above-ceiling', 'this.#locks.recover(0)')],
    ],
    'exceed both the tokens in a backup': [
      ['restored tokens ignore the clock', skip('restore-raises-tokens')],
      ['restored tokens ignore the ceiling of the backup', skip('restore-recovers-gate')],
      ['locks outlast a restore', skip('restore-drops-locks')],
    ],
    'blocks old waiters and new requests': [
      ['a stop of all nodes does not pause grants', skip('restart-pauses-grants')],
      ['requests pass during the pause', skip('pause-refuses-requests')],
      ['a resume from before the recovery ends the pause', force('ignore-earlier-epoch', false)],
    ],
    'applies to SA Forum locks': [['SA Forum locks outlast a restore', skip('restore-drops-sa-locks')]],
  }),
  ...caughtIn('integration/coordination/fencing/grant-keeper', {
    'confirms a new upper bound for fencing': [
      ['a ceiling counts before it is on disk', force('ceiling-on-disk-first', true)],
    ],
  }),
  ...caughtIn('integration/coordination/leases/late-replies', {
    'waits one lease period if the third': [
      ['the first grant does not wait for a frozen server', set('pause-waits-for-silent-replicas', 'isInRing')],
    ],
  }),
  ...caughtIn('unit/coordination/maps/state', {
    'applies a conditional write only if the entry': [['a write ignores its version', skip('compare-version')]],
  }),
  ...caughtIn('sim/connection/codecs/record-tree', {
    'behaves like a sorted map, and its views': [['a view sees later changes', skip('views-keep-old-records')]],
  }),
  ...caughtIn('integration/coordination/maps/large', {
    'give the same results as single deletes': [
      ['ephemeral entries are visible until they are freed', skip('departure-hides-entries')],
      ['a snapshot includes a cleared map', set('clear-hides-entries', 'true')],
      ['freeing a deleted entry drops the key of its successor', skip('new-key-frees-hidden-entry')],
      ['a departure deletes later entries of its owner', skip('returned-owner-keeps-new-entries')],
      ['a cleared prefix is visible until it is freed', skip('prefix-clear-hides-entries')],
      ['freeing a cleared prefix deletes later entries', force('cleared-prefix-keeps-new-entries', true)],
      ['a departure counts the entries of a cleared prefix', skip('prefix-clear-unindexes-owners')],
      ['the history hides that it lacks deletes', skip('mass-delete-leaves-gap')],
    ],
    'of a prefix read no entries beyond': [['the history lacks the last clear', skip('history-waits-for-clear')]],
    'reach a watch incrementally, and before later': [
      ['a write overtakes the deletes of a clear', set('changes-wait-for-backlog', 'false')],
    ],
    'when its entry is overwritten': [['a read returns the bytes of a page', set('reads-copy-values', 'entry.value')]],
  }),
  ...caughtIn('unit/coordination/maps/revisions', {
    'gets every kind of change, each with its own': [['a delete takes no revision', skip('deletes-have-revisions')]],
    'gets the same changes if its replica': [
      ['a snapshot is always a resync', set('watch-replays-history', 'undefined')],
    ],
    'can resume on another replica after any': [['a resumed watch skips the history', skip('resume-replays-history')]],
    'that falls behind the change history': [
      ['a resumed watch continues after a gap', skip('gap-ends-resumed-watch')],
      ['a resync has no mark', set('gap-marks-differences', 'false')],
      ['a gap without differences is silent', skip('gap-marks-next-change')],
      ['a watch can resume in the middle of a resync', set('resync-ends-with-revision', 'toRevision')],
    ],
    'is resynchronised if a merge of partitions': [
      ['a watch resumes from any revision', skip('unknown-revision-is-a-gap')],
    ],
    'state is replaced by a different': [
      ['equal revisions mean equal states', set('history-must-match-state', 'true')],
    ],
    'the restore of a backup': [['a restore keeps the history', skip('restore-drops-history')]],
    'is resynchronised from snapshots': [['the history covers older writes', skip('history-begins-at-switch')]],
    'a bounded number of changes': [
      ['the history has no bound', set('history-bound', 'Infinity')],
      ['dropped changes leave no trace', skip('history-floor-follows')],
    ],
    'is trimmed to make room for new entries': [
      ['the history passes the size limit', set('history-within-size-limit', 'Infinity')],
    ],
  }),
  ...caughtIn('unit/coordination/maps/operations', {
    'survives a snapshot, and makes commands': [
      ['a snapshot has no deadlines', set('deadline-in-snapshot', '0')],
      ['a condition sees an expired entry', set('commands-see-no-expired-entry', 'false')],
    ],
    'is kept or replaced by a later write': [
      ['an update drops the expiry', skip('write-keeps-expiry')],
      ['an update drops the owner', set('write-keeps-owner', 'false')],
    ],
    'is derived from the time of the write': [['older entries get no deadline', skip('old-entries-get-deadlines')]],
    'sets the TTL only when it creates': [
      ['each increment restarts the TTL', set('increment-sets-expiry-once', 'false')],
    ],
    'applies all of its writes if every': [
      ['a transaction ignores its conditions', set('transaction-checks-versions', 'true')],
    ],
    'refuses to clear a prefix': [['a prefix is cleared at any level', skip('prefix-clears-begin-at-switch')]],
    'rejects the commands of later releases': [
      ['new map commands apply at any level', skip('map-commands-begin-at-switch')],
    ],
  }),
  ...caughtIn('unit/coordination/maps/cluster', {
    'concurrent writes in batches': [['a large command overtakes a batch', skip('batch-is-not-overtaken')]],
    'hide an expired entry even before the expiry': [
      ['a size includes expired entries', skip('size-omits-expired-entries')],
      ['a read ignores the clock', skip('read-commits-expiry')],
      ['a read ignores the time of the state', set('reads-hide-expired-entries', '0')],
    ],
  }),
  ...caughtIn('unit/coordination/client-copy/old-copies', {
    'gets a snapshot': [['an old copy skips the clear of a prefix', skip('old-copy-gets-snapshot')]],
  }),
  ...caughtIn('integration/saforum/fencing', {
    'cannot write checkpoints until it': [
      ['a former holder repeats its revoked write', skip('lost-lock-ends-changes')],
      ['a checkpoint accepts a revoked write', skip('ended-epoch-refuses-changes')],
    ],
    'write with an unknown result is revoked': [
      ['a writer does not mark its locks', skip('confirm-locks-in-epoch')],
      ['a lock is granted without a revocation', skip('revoke-before-grant')],
      ['a release clears the mark of a write in flight', set('failed-change-keeps-mark', 'locks')],
    ],
    'sees a checkpoint write that preceded': [['a release overtakes a write', skip('release-follows-changes')]],
  }),
  ...caughtIn('integration/saforum/pipelined-histories', {
    'keep their guarantees': [
      ['a queued write follows a failed one', skip('failed-write-drops-later-changes')],
      ['a new write follows a failed one', skip('failed-write-refuses-new-changes')],
      ['a batch continues after a refusal', skip('refusal-ends-batch')],
      ['two batches are in flight', rewrite('batch-runs-alone', 'this.#send(step)')],
      ['a write joins a batch that was sent', skip('sent-batch-is-closed')],
      ['a write joins a batch before another change', skip('change-ends-batch')],
      ['a batch with an unknown result is repeated', skip('unknown-write-is-not-repeated')],
      ['the backlog of writes has no limit', skip('write-backlog-is-bounded')],
      ['a read overtakes a pipelined write', force('read-follows-writes', true)],
      ['a read hides a failed write', skip('read-reports-failed-write')],
      ['a release hides a failed write', force('release-reports-failed-write', true)],
      ['a finalization hides a failed write', skip('finalization-reports-failed-write')],
      ['the batch of a former holder is applied', skip('ended-epoch-refuses-changes')],
    ],
  }),
  ...caughtIn('integration/saforum/durable-handles', {
    'by a rolling restart': [
      ['a state transfer restarts retention times', set('retention-travels-with-state', 'undefined')],
      [
        'retention starts at the time of day',
        rewrite('retention-starts-in-service-time', 'this.since.set(id, timeOfDay)'),
      ],
    ],
    'are enforced at the first call of a process': [
      ['the first call revives an expired item', skip('first-call-sees-nothing-expired')],
    ],
    'keeps its SA Forum locks and open': [
      ['a busy process loses its checkpoints', set('absent-owner-keeps-checkpoints', "'none'")],
      ['a busy process loses its event channels', set('absent-owner-keeps-sa-channels', "'none'")],
      ['a busy process loses its message queues', set('absent-owner-keeps-sa-queues', "'none'")],
      ['a busy process loses its SA Forum locks', set('absent-owner-keeps-sa-locks', "'none'")],
      [
        'a left-out process gives up its SA Forum locks',
        rewrite('left-out-keeps-sa-locks', 'super.activeChanged(isActive, reason)'),
      ],
    ],
  }),
  ...caughtIn('sim/coordination/state-machine/steps', {
    'keeps a snapshot consistent while': [
      ['a view sees later fields', skip('view-saves-object')],
      ['a view sees later bytes', skip('view-saves-bytes')],
      ['a view sees later entries', skip('view-saves-link')],
      ['a view sees later jobs', skip('shared-job-order-is-copied')],
      ['a late cleanup forgets the id of another job', force('cleanup-spares-reused-id', true)],
    ],
  }),
  ...caughtIn('unit/coordination/time/retention-starts', {
    'is the wall-clock time if the period': [
      ['the switch restarts retention times', skip('retention-from-before-the-switch')],
    ],
    'is taken from the next replicated': [
      ['an old time starts a retention', set('old-time-starts-no-retention', 'timeMicros > 0')],
    ],
    'clock if the restore of a backup': [
      ['open handles of a backup count the downtime', skip('restore-starts-retention-later')],
    ],
  }),
  ...caughtIn('sim/coordination/full-volumes', {
    'is the lowest value that any node': [['concurrent writers pass the quota', skip('quota-at-apply')]],
    'keeps room for compaction under bursts': [
      ['data takes the room to compact', skip('keep-room-to-compact')],
      ['the log fills the volume', skip('compact-before-space-ends')],
      ['a burst fills the volume', set('bytes-in-flight', 'Infinity')],
    ],
    'can delete its data after another': [['the reserve is not used', set('full-volume-uses-reserve', 'false')]],
    'keeps room for its log if another': [
      ['an image takes the whole reserve', set('compaction-spares-contested-reserve', 'false')],
    ],
    'keeps its last free space for a clear()': [['deletes take the whole reserve', skip('last-space-is-for-clear')]],
    'recovers from a crash while it replaces': [
      ['its space stays taken', set('unfinished-image-frees-its-space', 'false')],
    ],
    'the last commit depends on': [['a needed copy is removed', set('remove-only-outdated-files', 'true')]],
    'keeps another voter from stopping': [['a full voter counts', skip('stop-needs-room')]],
    'causes no refused writes if it is one': [['the smallest volume decides', set('majority-has-room', '2')]],
  }),
  ...caughtIn('unit/node/backup/stopped-node', {
    'last write, changes no file, and refuses': [
      ['a running node is backed up', skip('backup-needs-stopped-node')],
      ['the last acknowledged write is missing', set('backup-has-whole-log', '0')],
    ],
  }),
  ...caughtIn('integration/node/backup/replicas', {
    'fails instead of waiting': [['a backup waits for a hung replica', skip('backup-refuses-unfit-replica')]],
    'fails and keeps the earlier file': [['a replica without a majority is backed up', skip('backup-syncs-replica')]],
    'refuses a directory of the old cluster': [
      ['the old state competes with the restored one', set('restored-replica-reports-cluster', 'false')],
    ],
    'has the commands after the last snapshot': [
      ['a killed node restores only its snapshot', set('restore-keeps-later-entries', '{ entries: [] }')],
    ],
  }),
  ...caughtIn('integration/coordination/stop-of-all', {
    'issue higher fencing tokens even': [['the first grant does not wait', skip('first-grant-waits')]],
  }),
  ...caughtIn('integration/coordination/stores', {
    'a multi-lock request takes each name': [
      ['locks are taken in the order of UTF-16', set('locks-have-one-order', '$0.sort()')],
    ],
    'a multi-lock request holds nothing': [
      ['a failed call keeps its locks', set('failed-set-holds-nothing', 'Promise.resolve()')],
    ],
    'a multi-lock request has one deadline': [['each lock has its own deadline', set('set-has-one-deadline', '0')]],
    'a multi-lock is lost when any of its locks': [
      ['a lost set keeps its other locks', force('lost-set-holds-nothing', false)],
    ],
  }),
  ...caughtIn('unit/coordination/state-machine/connections', {
    'fill up exactly to the size limit': [['there is no size limit', skip('size-limit')]],
    'have no size limit in the oldest': [
      ['the limit applies before all replicas have it', force('rules-begin-at-switch', true)],
      ['a state above the limit cannot shrink', set('full-state-may-shrink', '$2')],
    ],
    'lose only ephemeral entries': [
      ['ephemeral entries outlast a restore', skip('restore-drops-ephemeral')],
      ['restored versions ignore the clock', skip('restore-raises-versions')],
      ['restored versions ignore the backup', set('restore-raises-versions', '$2')],
    ],
    'requeue jobs in progress': [
      ['jobs stay taken after a restore', skip('restore-requeues-jobs')],
      ['restored job ids ignore the clock', skip('restore-raises-job-ids')],
      ['restored job ids ignore the backup', set('restore-raises-job-ids', '$2')],
    ],
  }),
  ...caughtIn('sim/coordination/queues/retries', {
    'is not delivered before it is due': [
      ['a delayed job is due at once', set('delayed-job-waits', 'Number.MAX_SAFE_INTEGER')],
    ],
    'becomes a dead letter after its last': [
      ['a job is retried after its last attempt', skip('last-attempt-ends-job')],
      ['a job is dropped after its last attempt', skip('keep-dead-letter')],
    ],
    'the application never saw': [['every grant is an attempt', set('unseen-grant-is-no-attempt', '$1')]],
    'do not make a full replicated state': [
      ['errors of jobs pass the size limit', set('job-errors-obey-size-limit', 'true')],
    ],
    'is remembered while the job exists': [
      ['a duplicate put adds a job', force('duplicate-put-adds-nothing', true)],
      ['the id of a finished job is forgotten at once', set('remember-id-of-finished-job', '$1')],
    ],
    'ends at a fixed time on the replicated': [
      ['a renewed job keeps its deadline', skip('renewal-moves-job-deadline')],
    ],
    'refuse the commands of later releases': [
      ['job options apply before the switch', force('job-options-begin-at-switch', true)],
    ],
  }),
  ...caughtIn('integration/coordination/stores', {
    'a cancelled take': [
      [
        'a cancelled take uses an attempt',
        rewrite('cancelled-take-is-unseen', "if ($1) return { outcome: 'returned' }"),
      ],
    ],
    'undecodable jobs': [['an undecodable job stays in its queue', skip('undecodable-job-leaves-queue')]],
  }),
  ...caughtIn('unit/coordination/snapshots/backup-pause', {
    'delays the next command': [['commands do not pause behind a marker', skip('marker-pauses-commands')]],
  }),
  ...caughtIn('isolated/coordination/snapshots/backup-snapshots', {
    'are taken again if the services may': [['a late marker is accepted', force('late-marker-repeats-backup', false)]],
    'are taken again if another node uses': [
      ['a first write during a backup is missed', force('unused-service-stays-unused', true)],
    ],
  }),
  ...caughtIn('unit/engine/services/safe-delivery', {
    'gets a replication log record immediately': [
      ['a command is committed before it is safe', set('receipt-waits-for-safe-records', '0')],
    ],
  }),
  ...caughtIn('sim/regressions', {
    'founder exits': [['a failed first start has writes', skip('commands-wait-for-first-commit')]],
  }),
  ...caughtIn('unit/node/backup/file', {
    'is refused if it is truncated at any': [['a damaged backup is restored', skip('backup-checksum')]],
    'is refused if a newer release wrote it': [['a newer backup is restored', skip('refuse-newer-backup')]],
    'accepts an empty target folder, and refuses': [
      ['the folder is not checked first', skip('restore-needs-empty-folder')],
    ],
  }),
  ...caughtIn('integration/coordination/leases/late-replies', {
    'still has its full time to live when the client': [
      ['a late grant is not renewed', force('late-grant-is-renewed', false)],
    ],
    'survives an outage of almost a whole': [
      ['a late renewal confirms a grant', skip('late-renewal-is-repeated')],
      ['a grant needs no fresh lease', skip('grant-needs-fresh-lease')],
    ],
    'AbortSignal fired before the lock': [
      ['a holder counts its time to live from the reply', set('holder-expires-first', 'afterLongDelay($1, ttlMs, $3)')],
    ],
    'counts its time to live from the call': [
      ['a holder without the time counts from the reply', set('unknown-time-counts-from-renewal', 'ttlMs')],
    ],
    'extends the lease from the time': [
      ['the lease runs from the reply', rewrite('lease-runs-from-sending', 'this.confirm(this.#timers.now())')],
    ],
    'does not form a majority with a stale': [['an overflow forgets nothing', skip('overflow-forgets')]],
    'mistaken for the current time': [['a late reading counts', force('late-reading-is-repeated', true)]],
    'gets the service time, and serves': [['a slow reply never counts', set('reply-waits-on-slow-ring', 'REPLY_MS')]],
    'polls the wall clocks only once': [['a first start is repeated', skip('own-start-is-trusted')]],
  }),
  ...caughtIn('unit/coordination/time/time-keeper', {
    'does not shorten deadlines that an older': [['a first start is corrected', skip('first-start-is-not-corrected')]],
    'does not jump if another replica': [['a used time is corrected', skip('used-time-is-not-corrected')]],
  }),
  ...caughtIn('integration/failover/agent/guard/guard-cleanups', {
    'reverse start order': [['cleanups run in any order', set('cleanups-reverse-the-starts', 'all.slice(0, 0)')]],
    'ignore a failed stop command': [
      ['a stop command always succeeds', force('stop-may-find-nothing', true)],
      ['a failed start excuses a failed stop', skip('spawned-start-counts')],
    ],
    'for a failed stop to be ignored, whatever': [
      ['a health check excuses a failed stop', set('health-check-proves-no-stop', 'component.monitor')],
    ],
    'use the monitor': [['the monitor is not asked', force('monitor-judges-failed-stop', true)]],
    'kill an unfinished start': [['a start runs beside the stop', set('unfinished-start-is-killed-first', '$1')]],
    'wait for a stop that the agent has already': [['two stop commands overlap', set('stop-runs-once', 'undefined')]],
    'after a frozen process': [['a hung stop is final', force('hung-stop-is-repeated', false)]],
    'keep a leaderless process group only if a member': [
      ['any group with that id is killed', force('reused-group-is-spared', true)],
    ],
    'are never kept in a folder that other': [['any folder has the records', skip('run-folder-is-private')]],
  }),
  ...caughtIn('integration/failover/agent/components/component-probes', {
    'does not trust a monitor': [
      ['a remote reply gets the standby fenced', force('remote-reply-proves-nothing', true)],
    ],
  }),
  ...caughtIn('unit/failover/agent/reporting/monitoring', {
    'tests a fence device only with the monitor': [
      ['a test powers off the node', set('fence-test-replaces-action', 'parameters')],
    ],
    'skips a fence device test that is disabled': [
      ['a test runs any script', set('unknown-fence-agent-is-not-tested', 'true')],
    ],
  }),
  ...caughtIn('integration/failover/agent/components/scripts', {
    'is stopped by its stop command': [['the stop command is skipped', force('stop-command-is-the-cleanup', false)]],
    'stays blocked': [
      ['a retry excuses a failed stop', set('retry-is-no-repair', '$it || this.#failedCleanups.has(dn)')],
    ],
    'gets a longer stop timeout': [['a stop may outlast the takeover wait', skip('takeover-wait-grows-first')]],
    'counts as started when its monitor': [
      ['a start does not wait for the monitor', force('start-waits-for-monitor', true)],
    ],
  }),
  ...caughtIn('isolated/failover/agent/processes/process-supervisor', {
    'recorded identity, even when the supervisor': [['marks are ignored', skip('marked-orphan-is-a-member')]],
    'is stopped even if it has reset the inherited': [
      ['an unmarked orphan survives', set('unmarked-orphan-is-a-member', '[]')],
    ],
    'is used only if the cgroup is the guard': [['any cgroup is used', skip('only-own-scope-is-changed')]],
    'ends with SIGKILL at the lease deadline': [
      ['a stop outlasts the lease', set('grace-ends-before-takeover', '() => end')],
    ],
    'ends early enough to leave the remaining': [
      ['a program uses the time of stop commands', set('grace-leaves-time-for-commands', '0')],
    ],
  }),
  ...caughtIn('isolated/failover/agent/addresses/address-lifetime', {
    'ends before another node takes over': [
      ["the kernel's delay is ignored", set('address-expires-before-takeover', 'endsWithinMs')],
    ],
    'is not refreshed': [['a late refresh reaches the kernel', skip('late-refresh-is-killed')]],
  }),
  ...caughtIn('unit/failover/manager/copies/observations', {
    'whose stop has failed': [['a move relies on a stop that has failed', skip('move-needs-working-stop')]],
    'until a node that has just joined': [
      ['a move does not wait for other nodes', set('move-awaits-probes', 'undefined')],
    ],
  }),
  ...caughtIn('unit/failover/manager/fitness', {
    'must be reported before the preferred': [['an unchecked unit becomes active', skip('activation-awaits-fitness')]],
    'makes the service move from a node': [['an unfit unit is chosen', skip('unfit-unit-is-not-chosen')]],
  }),
  ...caughtIn('integration/failover/agent/guard/process-guard', {
    'is replaced when': [['a frozen guard stays', skip('silent-guard-is-replaced')]],
  }),
  ...caughtIn('unit/failover/agent/guard/guard-watchdog', {
    'is neither fed': [
      ['the watchdog is always fed', force('unsafe-host-is-not-fed', true)],
      ['the watchdog can always be disarmed', skip('unsafe-host-keeps-countdown')],
    ],
  }),
  ...caughtIn('isolated/failover/agent/fencing/fencer', {
    'does not fence a node that is still': [
      ['a node is fenced while its agent restarts', force('restarting-agent-is-spared', true)],
    ],
  }),
  ...caughtIn('unit/failover/manager/fencing', {
    'has its services taken over as soon': [['a failed fence releases the work', force('only-success-releases', true)]],
    'does not have its services taken': [
      ['the lease replaces the fence', force('fenced-node-needs-confirmation', false)],
    ],
    'while it is being fenced': [['a node joins during its fence', skip('no-join-during-fence')]],
    'is reported by a node that rejoins': [
      ['a join forgets a failed cleanup', force('failed-cleanup-survives-join', true)],
    ],
    'with the active node': [['both sides take over', skip('split-needs-confirmation')]],
    'fences the peer again after a local': [['a fence counts for ever', skip('reboot-voids-confirmations')]],
    'has never joined': [['an unseen node runs nothing', force('unseen-node-may-be-active', false)]],
    'wait a full lease for a lost standby': [
      ['an old heartbeat counts', skip('follower-counts-from-departure')],
      ['a lost standby runs nothing', skip('doubt-blocks-activation')],
    ],
  }),
  ...caughtIn('unit/failover/manager/dependencies', {
    'stop in reverse': [['all components stop at once', set('stops-reverse-the-starts', '$1')]],
    'keep running while a component that depends': [
      ['the stops go on after a failure', force('failed-stop-halts-the-stops', false)],
    ],
    'restart together with a failed component': [['dependents keep running', skip('dependents-stop-too')]],
  }),
  ...caughtIn('isolated/failover/agent/components/component-commands', {
    'if it has a monitor': [['the end of a helper is a failure', force('monitor-decides', false)]],
  }),
  ...caughtIn('unit/replication/consensus/election/choice', {
    'for a slow member': [['locks are recovered beside a slow member', skip('recovery-waits-for-slow-member')]],
  }),
  ...caughtIn('unit/coordination/leases/evictor', {
    'waits for an up-to-date member list': [['an eviction trusts old members', skip('evict-by-recent-members')]],
    'counts the lease from about the end': [
      ['a lost heartbeat shortens the wait', set('lease-counts-from-end-of-ring', '$1')],
    ],
    'evicts no holder in a minority partition': [['a partitioned replica evicts', skip('evict-only-from-majority')]],
    'lease when a snapshot is installed': [['a lease counts from before it', skip('lease-counts-from-restore')]],
    'is cancelled when the log shows that a process': [
      ['an earlier exit counts for a later absence', skip('return-forgets-exit')],
    ],
    'does not mistake a lost node for a process': [
      ['a lost node stays in the ring until the next one', skip('lost-node-leaves-with-its-members')],
    ],
  }),
  ...caughtIn('unit/coordination/time/time-and-absences', {
    'does not go back': [
      [
        'an old stamp sets the time back',
        rewrite('service-time-never-decreases', 'if ($1) return { micros: reading, timeOfDay, isRunning: true }'),
      ],
    ],
    'ignores an estimated time once a replica': [
      ['an estimate overrides a reply', set('estimate-only-without-reply', '$1')],
    ],
    'departure, which may come long after the latest': [
      ['a departure has the time of the last command', skip('departure-has-no-time')],
    ],
    'that has returned is not evicted': [['an absence outlasts the return', set('return-ends-absence', 'undefined')]],
  }),
  ...caughtIn('unit/engine/node/exited-nodes', {
    'is recorded as cleanly exited only if it': [['a silent node counts as exited', force('exit-needs-proof', true)]],
  }),
  ...caughtIn('integration/node/backup/cluster', {
    'issues ids above those of a backup': [['the cluster id is the local time', set('restore-floor', 'clock()')]],
    'has the entries, events and jobs': [
      ['counters ignore the time of the restore', set('restore-floor', 'content.takenAt + 1')],
    ],
    'is refused by every service of a running': [
      ['a backup replaces the unused services of a running cluster', force('backup-spares-durable-state', false)],
    ],
  }),
]
