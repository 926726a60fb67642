// Decides which log continues in a new ring, if any may. In: the replicas' status reports and the membership. Out: the
// chosen log, or the reason for blocking. The function is pure and runs on every replica; the first OPEN in delivery
// order wins.

import type { RingHosts } from '../context.js'
import { BASE_LEVEL, hasRule } from '../feature-rules.js'
import type { StatusReport } from '../messages.js'
import {
  addressKey,
  compareAddresses,
  keepsState,
  NO_REPLICA,
  type ReplicaAddress,
  type ReplicaId,
  sameReplica,
} from '../replica-id.js'
import { compareLogs, compareTerms, sameFingerprint, sameLog, type Term } from '../term.js'
import { blockingOf, majorityOf } from '../voters.js'
import { unreadStorage, withoutReadDirectory } from './founding.js'
import { isBackup, isDispensable, type PrecedenceRules, restoredAtOf, withoutSuperseded } from './precedence.js'
import { mayHaveWrites, votesFor } from './unrelated.js'

export interface ReplicaStatus {
  readonly replica: ReplicaId
  readonly report: StatusReport
  /** The report names its voters and directories by their new ids; see moved-directories.ts. */
  readonly hasMoved?: boolean
}

export interface ChoiceInput extends PrecedenceRules {
  readonly members: readonly ReplicaAddress[]
  /** The status reports received so far, by replica address. */
  readonly statuses: ReadonlyMap<string, ReplicaStatus>
  /** The nodes in the current ring. */
  readonly nodes: readonly number[]
  /** All configured nodes of the cluster. */
  readonly configured: readonly number[]
  /** The voters that a new state would have. */
  readonly voters: readonly number[]
  /** True if the timeout for the members' status reports has expired. */
  readonly isOverdue: boolean
  /** True while a new or recovered state should still wait for the replicas of all voters. */
  readonly waitsForVoters?: boolean
  /** This option and the next two are copied from the `ServiceOptions` of a coordination service. */
  readonly commitsInMemory?: boolean | undefined
  readonly running?: readonly ReplicaAddress[] | undefined
  readonly hosts?: RingHosts | undefined
  /** The ring is known to have the cluster's quorum. Relevant only with `followsQuorum`. */
  readonly isQuorate?: boolean
  /** True for a forced recovery or a takeover, which continues with the replicas that are present. */
  readonly isRecoveryForced: boolean
  /** The term that opens if this election chooses a log. */
  readonly term: Term
}

/**
 * Why no log can be chosen yet, and the nodes that the choice waits for.
 * - `answers`: members have not reported yet.
 * - `voters`: no majority of the voters is present.
 * - `memory`: a majority is present, but too many have restarted and may have lost committed entries.
 * - `disk`: too few voters have completed a required disk write.
 * - `nodes`: no replica here holds a state, and one of these nodes may.
 * - `unread`: these nodes have a directory that no replica has read, and that may have the latest state.
 * - `states`: two states were created independently.
 * - `diverged`: these nodes have committed different entries of one state, and neither side is a majority.
 * - `witness`: only witnesses know of the last commands, which these nodes may have.
 * - `damaged`: a directory is damaged, and these nodes may have the entries that it lost.
 * - `replaced`: the directories of these nodes were damaged, and no replica has the state.
 * - `restored`: a backup was restored, and these nodes still have the old cluster's state.
 * - `quorum`: the cluster is not quorate, or this ring is not the primary component without these nodes.
 */
export interface BlockingReason {
  readonly kind:
    | 'answers'
    | 'voters'
    | 'memory'
    | 'disk'
    | 'nodes'
    | 'unread'
    | 'states'
    | 'diverged'
    | 'witness'
    | 'damaged'
    | 'replaced'
    | 'restored'
    | 'quorum'
  readonly nodes: readonly number[]
  /** The subset of `nodes` with a replica that has not answered, if there are any. Only for reports. */
  readonly silent?: readonly number[]
}

export interface ChosenLog {
  readonly kind: 'log'
  readonly best: ReplicaStatus
  readonly holders: readonly ReplicaId[]
  /** True if no replica has held the state continuously. This leftover log continues under a new state id. */
  readonly isLeft: boolean
  /** The log comes from disks, and entries that were committed in memory may be missing. */
  readonly mayHaveLost: boolean
  /**
   * True if too few recorded directories remain for a majority. The log then continues under a new state id, with the
   * directories that are present.
   */
  readonly replacesDirectories: boolean
}

export type Choice =
  | ChosenLog
  | { readonly kind: 'new'; readonly founder: ReplicaId }
  | { readonly kind: 'none'; readonly blockingReason: BlockingReason }

export function chooseLog(input: ChoiceInput): Choice {
  const { members, statuses } = input
  const all = [...statuses.values()].sort((a, b) => compareAddresses(a.replica, b.replica))
  const silent = members.filter(member => !statuses.has(addressKey(member))).map(({ nodeId }) => nodeId)
  const answers = withoutSuperseded(all, input)
  const choice = chooseAmong(input, answers, silent)
  const restoredAt = Math.max(0, ...answers.map(({ report }) => restoredAtOf(report)))
  const old = answers.filter(({ report }) => report.remembers && restoredAtOf(report) < restoredAt)
  if (old.length === 0) return choice
  // A restored backup is about to start. It may replace an unused state, such as one that the other voters have created
  // meanwhile. With a nodelist, such a state cannot be durable, because that needs every voter. A durable state
  // therefore belongs to the old cluster, whose other services may have writes, and counts as used.
  const used = old.filter(
    ({ report }) =>
      mayHaveWrites(report) ||
      /* rule: backup-spares-durable-state */ (report.isDurable && input.configured.length > 0),
  )
  const isReplaced = used.length === 0 && votersWithout(input.voters, answers).length === 0
  const mayContinue = choice.kind === 'none' ? choice.blockingReason.kind === 'answers' : !input.isRecoveryForced
  if (mayContinue && !isReplaced) return choice
  const oldVoters = nodesOf(used).filter(node => input.voters.includes(node))
  if (oldVoters.length > 0 && !input.isRecoveryForced) return none('restored', oldVoters)
  const others = answers.filter(status => !used.includes(status))
  return chooseWithoutMemory(input, others, silent)
}

function chooseAmong(input: ChoiceInput, answers: readonly ReplicaStatus[], silent: readonly number[]): Choice {
  const { isOverdue, isRecoveryForced } = input
  const knowing = answers.filter(({ report }) => report.remembers)
  // rule: ignore-void-terms
  const remembering = withoutVoidTerms(knowing)
  const latest = bestOf(remembering)
  // Choose only among logs of the latest term. Each has all its committed entries, even if a witness's log is longer.
  const isLatest = ({ report }: ReplicaStatus) =>
    isRecoveryForced || /* rule: log-of-latest-term */ compareTerms(report.point.term, latest!.report.point.term) === 0
  const best = bestOf(remembering.filter(status => keepsState(status.replica) && isLatest(status)))
  if (latest === undefined || (best === undefined && isRecoveryForced))
    return chooseWithoutMemory(input, answers, silent)
  if (silent.length > 0 && !isOverdue) return none('answers', silent)
  const known = best ?? latest
  const { isDurable, voters, details } = known.report
  if (input.followsQuorum && hasRule(details?.level ?? BASE_LEVEL, 'clusterQuorum')) {
    if (!input.isQuorate) return none('quorum', [])
    // Any absent voter may have taken over, unless a replica here is in sync.
    const absent = votersWithout(voters, answers)
    const isInSync = answers.some(({ report }) => report.isInSync)
    // rule: out-of-sync-needs-all-voters
    if (absent.length > 0 && !isInSync && !isRecoveryForced) return none('voters', absent)
    // Only its directory shows whether it has.
    const unread = isDurable ? withoutReadDirectory(voters, answers) : []
    // rule: out-of-sync-needs-all-directories
    if (unread.length > 0 && !isInSync && !isRecoveryForced) return none('unread', unread)
  }
  const replacesDirectories =
    !isRecoveryForced && /* rule: half-of-the-directories-suffice */ mayReplaceDirectories(known, answers, input)
  const verdict = isRecoveryForced
    ? undefined
    : isDurable
      ? durableVerdict(known, answers, input, replacesDirectories)
      : memoryVerdict(known, answers, input)
  const blockingReason = verdict === 'may have lost' ? undefined : verdict
  // Allow time for disk writes before reporting them as the reason for blocking.
  if (blockingReason?.kind === 'disk' && !isOverdue) return none('answers', blockingReason.nodes)
  if (
    blockingReason?.kind === 'memory' &&
    input.isService &&
    !isDurable &&
    /* rule: restart-unused-state */ knowing.every(({ replica, report }) => isDispensable(report, replica.nodeId))
  ) {
    return chooseWithoutMemory(input, answers, silent)
  }
  if (blockingReason !== undefined) return { kind: 'none', blockingReason: asHeard(blockingReason, silent, voters) }
  if (best !== undefined)
    return { ...chosen(best, remembering, false), mayHaveLost: verdict === 'may have lost', replacesDirectories }
  return silent.length > 0 ? none('answers', silent) : none('witness', votersWithout(latest.report.voters, knowing))
}

/** Drops witnesses that alone know of the latest term, if too few voters took part in it to commit anything. */
function withoutVoidTerms(remembering: readonly ReplicaStatus[]): readonly ReplicaStatus[] {
  const latest = bestOf(remembering)
  if (latest === undefined || latest.report.votersMayChange) return remembering
  const { voters, point } = latest.report
  const earlier = remembering.filter(({ report }) => compareTerms(report.point.term, point.term) < 0)
  const isWitnessed = remembering.every(status => earlier.includes(status) || !keepsState(status.replica))
  // Voters that are absent or have lost their state count as possible participants of that term.
  const isVoid = votersWithout(voters, earlier).length < majorityOf(voters)
  return isWitnessed && isVoid ? withoutVoidTerms(earlier) : remembering
}

/** Chooses a leftover log or a new state, for the case that no replica has held a state continuously. */
function chooseWithoutMemory(input: ChoiceInput, answers: readonly ReplicaStatus[], silent: readonly number[]): Choice {
  const { nodes, configured, voters, isOverdue, isRecoveryForced, waitsForVoters } = input
  if (silent.length > 0) return none('answers', silent)
  // Wait for all nodes, not only the initial voters: the state may have moved to other nodes since.
  const missing = configured.filter(node => !nodes.includes(node))
  // rule: new-state-needs-all-nodes
  if (missing.length > 0 && !isRecoveryForced) return none('nodes', missing)
  const damaged = answers.filter(({ report }) => report.isDamaged)
  const intact = answers.filter(({ report }) => hasDirectory(report) && !report.isDamaged)
  const mayHaveLost = voters.length - votersWithout(voters, intact).length < majorityOf(voters)
  // rule: damaged-directory-blocks-new-state
  if (damaged.length > 0 && mayHaveLost && !isRecoveryForced) return none('replaced', nodesOf(damaged))
  const full = answers.filter(({ replica }) => keepsState(replica))
  const restoredAt = Math.max(0, ...full.map(({ report }) => restoredAtOf(report)))
  const left = full.filter(({ report }) => report.point.length > 0 && restoredAtOf(report) === restoredAt)
  const longest = bestOf(left)
  const unread = isRecoveryForced ? undefined : unreadStorage(input, answers, longest === undefined)
  if (unread !== undefined) return isOverdue ? { kind: 'none', blockingReason: unread } : none('answers', unread.nodes)
  // Wait for the voters: a replica that misses the creation of a state cannot prove later that it never held it.
  const isRestored = longest !== undefined && isBackup(longest.report)
  const needed = longest === undefined || isRestored ? voters : longest.report.voters
  const absent = votersWithout(needed, answers)
  // rule: new-state-needs-voters
  if (absent.length > 0 && !isRecoveryForced) {
    if (!isOverdue) return none('answers', absent)
    // The backup may have been restored on the absent voters too.
    if (needed.length - absent.length < majorityOf(needed) || isRestored) return none('voters', absent)
    if (waitsForVoters) return none('answers', absent)
  }
  // A non-voter may have the only copy of a state in memory. A restored backup would replace that anyway.
  const busy = isRecoveryForced || isRestored ? [] : busyNonVoters(input, needed)
  if (busy.length > 0) return none('answers', busy)
  if (longest !== undefined) return chosen(longest, left, true)
  // rule: founder-holds-state
  const [founder] = full
  return founder === undefined ? none('voters', needed) : { kind: 'new', founder: founder.replica }
}

/** The nodes without a vote whose replica runs on this ring, but has not reported. */
function busyNonVoters({ running = [], statuses }: ChoiceInput, voters: readonly number[]): readonly number[] {
  // rule: busy-non-voter-is-awaited
  const busy = running.filter(each => !voters.includes(each.nodeId) && !statuses.has(addressKey(each)))
  return [...new Set(busy.map(({ nodeId }) => nodeId))]
}

function chosen(best: ReplicaStatus, candidates: readonly ReplicaStatus[], isLeft: boolean): ChosenLog {
  const holders = candidates.filter(({ report }) => sameLog(report.point, best.report.point))
  return {
    kind: 'log',
    best,
    holders: holders.map(({ replica }) => replica),
    isLeft,
    mayHaveLost: false,
    replacesDirectories: false,
  }
}

/** Why the best log may not continue; undefined if it may. */
type Verdict = BlockingReason | 'may have lost' | undefined

function memoryVerdict(best: ReplicaStatus, answers: readonly ReplicaStatus[], input: ChoiceInput): Verdict {
  const { stateId, point } = best.report
  const others = answers.filter(({ report }) => report.remembers && !sameFingerprint(report.stateId, stateId))
  // Ignore logs from before a forced recovery.
  const rivals = others.filter(({ report }) => report.point.term.era === point.term.era)
  if (rivals.length > 0 && !input.followsQuorum && !input.hasPrimary) return { kind: 'states', nodes: nodesOf(rivals) }
  return forgetfulMajority(best, answers)
}

/** Returns a reason for blocking if an entry that was committed in memory may be missing from the best log. */
function forgetfulMajority(best: ReplicaStatus, answers: readonly ReplicaStatus[]): BlockingReason | undefined {
  const { stateId, voters, point } = best.report
  const ofState = answers.filter(({ report }) => sameFingerprint(report.stateId, stateId))
  // The commit index on disk lags, so another replica with the same log may know that the change is committed.
  const votersMayChange =
    best.report.votersMayChange &&
    !ofState.some(({ report }) => report.remembers && !report.votersMayChange && sameLog(report.point, point))
  // rule: majority-of-voters
  const majority = majorityOf(voters)
  const absent = votersWithout(voters, answers)
  if (voters.length - absent.length < majority) return { kind: 'voters', nodes: absent }
  // These replicas know for certain which entries their nodes have held, even if that is none.
  // rule: restarted-replicas-abstain
  const knowing = ofState.filter(({ report }) => (report.remembers && !report.hasRestarted) || report.sawBeginning)
  const forgetful = votersWithout(voters, knowing)
  const isSure = knowing.some(({ report }) => report.sure)
  // Every majority that committed an entry must include a replica that still knows which entries its node has held.
  const needed = votersMayChange ? majority : blockingOf(voters)
  if (voters.length - forgetful.length < needed && !isSure) return { kind: 'memory', nodes: forgetful }
  return undefined
}

/**
 * True if the log may continue although half of the voters have new directories. With an even number of voters, every
 * majority overlaps any half, so if all voters are present, the other half has every committed entry. This does not
 * hold after a takeover, when one lost directory may have had the only copy. A state that follows the quorum therefore
 * needs a replica that is sure, and so does the state of an application.
 */
function mayReplaceDirectories(
  { report }: ReplicaStatus,
  answers: readonly ReplicaStatus[],
  input: ChoiceInput,
): boolean {
  const { voters, directoryIds } = report
  if (!report.isDurable || report.votersMayChange) return false
  const isSure = ({ report: { sure, stateId, supportedLevel } }: ReplicaStatus): boolean =>
    // Older releases report that they are sure even if another voter may have taken over.
    sure &&
    sameFingerprint(stateId, report.stateId) &&
    (!input.followsQuorum || hasRule(supportedLevel, 'takeoverDoubt'))
  const needsSure = !input.isService || input.followsQuorum
  if (needsSure && !(/* rule: sure-half-suffices */ answers.some(isSure))) return false
  const onDisk = answers.filter(status => hasDirectory(status.report))
  const counting = onDisk.filter(status =>
    directoryIds.some(directoryId => sameReplica(directoryId, status.report.directoryId)),
  )
  const count = voters.length - votersWithout(voters, counting).length
  return votersWithout(voters, onDisk).length === 0 && count >= blockingOf(voters) && count < majorityOf(voters)
}

function durableVerdict(
  best: ReplicaStatus,
  answers: readonly ReplicaStatus[],
  input: ChoiceInput,
  replacesDirectories: boolean,
): Verdict {
  const { stateId, voters, point } = best.report
  const blockingReason = durableBlockingReasonOf(
    best,
    answers,
    input.term,
    (replacesDirectories ? blockingOf : majorityOf)(voters),
  )
  if (blockingReason !== undefined) return blockingReason
  // A lost directory may have had the only intact copy of a batch.
  if (replacesDirectories && answers.some(({ report }) => compareLogs(point, report.details?.unreadable ?? point) < 0))
    return 'may have lost'
  const isSwitchCommitted = answers.some(
    ({ report }) => report.isDurable && !report.isBecomingDurable && sameFingerprint(report.stateId, stateId),
  )
  // Until the switch to durable storage is committed, replicas that missed it may have kept committing in memory.
  // rule: both-rules-during-switch
  if (isSwitchCommitted && !input.commitsInMemory) return undefined
  const forgetful = forgetfulMajority(best, answers)
  if (forgetful === undefined) return undefined
  // Wait for a replica that is only busy: it will confirm this log, and the locks then stay with their holders.
  const silentAmong = (replicas: readonly ReplicaAddress[] = []): readonly number[] =>
    forgetful.nodes.filter(node => replicas.some(each => each.nodeId === node && !input.statuses.has(addressKey(each))))
  const busy = [...silentAmong(input.running), ...busyNonVoters(input, voters)]
  // In a rolling restart, a slow member may be the only one that still has the state in memory.
  const slow = input.waitsForVoters ? silentAmong(input.members) : []
  // rule: recovery-waits-for-slow-member
  if (slow.length > 0) return { kind: 'answers', nodes: slow }
  // rule: recovery-waits-for-busy-replica
  if (busy.length > 0) return { kind: 'answers', nodes: busy }
  return input.commitsInMemory || votersWithout(voters, answers).length === 0 ? 'may have lost' : forgetful
}

/**
 * Checks the quorum of a durable state. Votes belong to directories, not processes: each directory recorded in the log
 * votes for its node, even if it is empty. It must have stored a promise to take part in no earlier term.
 */
function durableBlockingReasonOf(
  best: ReplicaStatus,
  answers: readonly ReplicaStatus[],
  term: Term,
  needed: number,
): BlockingReason | undefined {
  const { voters, point } = best.report
  const isMinority = (missing: readonly number[]) => voters.length - missing.length < needed
  const absent = votersWithout(voters, answers)
  if (isMinority(absent)) return { kind: 'voters', nodes: absent }
  // rule: vote-from-known-directory
  const counting = answers.filter(({ report }) => votesFor(report, best.report))
  const lost = votersWithout(voters, counting)
  if (isMinority(lost)) return { kind: 'memory', nodes: lost }
  // An unreadable batch on disk may have been acknowledged. Continuing is safe only if the best log contains it, a
  // majority never stored it, or all voters are present and none can supply it.
  // rule: unreadable-batch-abstains
  const intact = counting.filter(({ report }) => compareLogs(point, report.details?.unreadable ?? point) >= 0)
  // A node counts as present only if its replica has a directory. A client on it knows nothing of the unreadable batch.
  const unheard = lost.filter(
    node => !answers.some(({ replica, report }) => replica.nodeId === node && hasDirectory(report)),
  )
  if (isMinority(votersWithout(voters, intact)) && unheard.length > 0) return { kind: 'damaged', nodes: unheard }
  // rule: promise-on-disk
  const promising = counting.filter(({ report }) => compareTerms(report.promised, term) >= 0)
  const late = votersWithout(voters, promising)
  return isMinority(late) ? { kind: 'disk', nodes: late } : undefined
}

export function hasDirectory({ directoryId }: StatusReport): boolean {
  return !sameReplica(directoryId, NO_REPLICA)
}

/** Reports 'answers' instead of the given reason while members that have not reported could complete a majority. */
function asHeard(blockingReason: BlockingReason, silent: readonly number[], voters: readonly number[]): BlockingReason {
  const unheard = blockingReason.nodes.filter(node => silent.includes(node))
  const known = voters.length - blockingReason.nodes.length
  if (unheard.length === 0) return blockingReason
  return known < majorityOf(voters) && known + unheard.length >= majorityOf(voters)
    ? { kind: 'answers', nodes: unheard }
    : { ...blockingReason, silent: unheard }
}

function none(kind: BlockingReason['kind'], nodes: readonly number[]): Choice {
  return { kind: 'none', blockingReason: { kind, nodes } }
}

/** Returns the status with the best log. The lowest replica wins a tie. */
function bestOf(statuses: readonly ReplicaStatus[]): ReplicaStatus | undefined {
  let best = statuses[0]
  for (const status of statuses) {
    if (best === undefined || /* rule: best-log-wins */ compareLogs(status.report.point, best.report.point) > 0) {
      best = status
    }
  }
  return best
}

function nodesOf(statuses: readonly ReplicaStatus[]): number[] {
  return [...new Set(statuses.map(({ replica }) => replica.nodeId))]
}

function votersWithout(voters: readonly number[], statuses: readonly ReplicaStatus[]): readonly number[] {
  const nodes = nodesOf(statuses)
  return voters.filter(voter => !nodes.includes(voter))
}

/** Returns a term above all that the replicas know, even if ring sequence numbers have been reset. */
export function nextTerm(ring: Term, replicas: readonly Pick<StatusReport, 'seen'>[]): Term {
  let era = 0
  for (const { seen } of replicas) era = Math.max(era, seen.era)
  // rule: new-era-when-rings-restart
  for (const { seen } of replicas) if (compareTerms({ ...ring, era }, seen) <= 0) return { ...ring, era: era + 1 }
  return { ...ring, era }
}
