// One election round of a ring, until its term opens. It collects the replicas' status reports, and sends OPEN if this
// replica is the chosen one. The rules are in choice.ts.

import type { ReplicaContext } from '../context.js'
import { BASE_LEVEL, hasRule } from '../feature-rules.js'
import { stateIdOf } from '../log.js'
import { GroupMessage, type StatusReport } from '../messages.js'
import { addressKey, type ReplicaAddress, type ReplicaId } from '../replica-id.js'
import type { Term } from '../term.js'
import { commonLevel, directoryIdsOf, durableDirectoryIds, nodesWithoutDirectory } from '../upgrade.js'
import { blockingOf } from '../voters.js'
import {
  type BlockingReason,
  type Choice,
  type ChoiceInput,
  chooseLog,
  hasDirectory,
  nextTerm,
  type ReplicaStatus,
} from './choice.js'
import { unlessDiverged, withoutOutvoted } from './conflicts.js'
import { withoutDefeated } from './defeated-logs.js'
import { withMovedDirectories } from './moved-directories.js'

/**
 * A service with a directory waits this many timeouts, about 3 s, for the replicas of all voters before it starts a
 * state. Without them, that state is in memory only.
 */
const DURABLE_START_TIMEOUTS = 4
/** A replica with a sick disk waits this many timeouts for the report of a healthy voter before it takes over. */
const SICK_TAKEOVER_TIMEOUTS = 4

type Proposal = Exclude<Choice, { readonly kind: 'none' }>

function winnerOf(choice: Proposal): ReplicaId {
  return choice.kind === 'log' ? choice.best.replica : choice.founder
}

export class Election {
  readonly #context: ReplicaContext
  readonly #ring: Term
  readonly #statuses = new Map<string, ReplicaStatus>()
  /** Members that have replied to this replica's request to create a new state. */
  readonly #answered = new Set<string>()
  #hasAsked = false
  #ownTimeouts = 0
  /** The election of the previous view that this one repeats. */
  #repeated: Election | undefined
  #isForced = false
  #isTakeoverRequested = false
  #hasProposed = false
  /** True if this replica has won without members whose leases it has revoked. */
  #excludesMembers = false
  #blockingReason: BlockingReason | undefined
  #winner: ReplicaId | undefined

  constructor(context: ReplicaContext, ring: Term) {
    this.#context = context
    this.#ring = ring
  }

  /** Why no term is open, as far as this replica can tell. */
  get blockingReason(): BlockingReason | undefined {
    return this.#blockingReason
  }

  /** The replica that must send OPEN. A forced recovery names none, because another round would cancel it. */
  get winner(): ReplicaId | undefined {
    return this.#blockingReason === undefined && !this.#isForced ? this.#winner : undefined
  }

  /** True if all members have reported, and the election waits only for nodes that have no replica in the group. */
  get isComplete(): boolean {
    const kind = this.#blockingReason?.kind
    return (kind === 'nodes' || kind === 'voters') && this.#statuses.size === this.#context.group.members.length
  }

  /** True if this replica has won, but must not send OPEN in this view. */
  get needsView(): boolean {
    // rule: winner-needs-whole-view
    return this.#hasProposed && (!this.#context.hasSeenWholeView || this.#excludesMembers)
  }

  /** Continues an election that has needed a new view, with its forced recovery or its timeouts. */
  repeat(election: Election): void {
    // A forced recovery needs no majority, so it waits for silent members again.
    // rule: new-view-keeps-forced-recovery
    if (election.#isForced) this.#context.reportStatus({ forcesRecovery: true })
    else this.#repeated = election
  }

  /** The timeouts of a repeated election count once all members that had reported in it have done so again. */
  get #timeouts(): number {
    const repeated = this.#repeated
    if (!repeated?.statuses.every(({ replica }) => this.#statuses.has(addressKey(replica)))) return this.#ownTimeouts
    // rule: new-view-keeps-timeouts
    return this.#ownTimeouts + repeated.#ownTimeouts
  }

  get isForced(): boolean {
    return this.#isForced
  }

  /** The status reports received so far. */
  get statuses(): readonly ReplicaStatus[] {
    return [...this.#statuses.values()]
  }

  hear(sender: ReplicaId, report: StatusReport): void {
    this.#statuses.set(addressKey(sender), { replica: sender, report })
    if (report.answered === this.#context.options.self.incarnation) this.#answered.add(addressKey(sender))
    if (report.asks) this.#context.reportStatus({ answered: sender.incarnation })
    this.#context.memory.expect(this.#nextTerm)
    this.#choose()
  }

  /** Handles a membership change. The status is repeated for new members, which have not received it. */
  membersChanged(left: readonly ReplicaAddress[], hasJoined: boolean): void {
    for (const member of left) {
      this.#statuses.delete(addressKey(member))
      this.#answered.delete(addressKey(member))
    }
    if (hasJoined) {
      this.#hasAsked = false
      this.#context.reportStatus()
    }
    this.#choose()
  }

  /** A forced recovery, or the takeover of a replica that follows the cluster's quorum. */
  forceRecovery(isTakeover: boolean): void {
    if (isTakeover) this.#isTakeoverRequested = true
    else this.#isForced = true
    this.#choose()
  }

  /** Chooses again, because the cluster's quorum, the host reports or the conflicts have changed. */
  review(): void {
    this.#choose()
  }

  repliesTimedOut(): void {
    this.#ownTimeouts++
    this.#choose()
  }

  /**
   * True if a takeover was requested and an in-sync replica has reported. A new member may receive the request first.
   */
  get #isTakeover(): boolean {
    const hasAll = this.statuses.some(({ report }) => report.isInSync)
    return this.#isTakeoverRequested && !this.#isForced && /* rule: takeover-needs-report */ hasAll
  }

  /** True if only sick disks would vote after a takeover now. A healthy voter whose report is late is worth a wait. */
  get #isSickTakeover(): boolean {
    const { sickDisks } = this.#context.group
    return (
      this.#isTakeover &&
      this.statuses.every(({ replica, report }) => !report.isInSync || sickDisks.has(replica.nodeId))
    )
  }

  get #isRecoveryForced(): boolean {
    return this.#isForced || this.#isTakeover
  }

  get #nextTerm(): Term {
    return nextTerm(
      this.#ring,
      this.statuses.map(({ report }) => report),
    )
  }

  #choose(): void {
    const { comparison, group, nodes, options, isCertain } = this.#context
    const { members } = group
    if (this.#hasProposed || !isCertain || members.length === 0) return
    const { configured, voters, self, service } = options
    const conflicts = this.#isForced ? [] : comparison.conflicts
    const statuses = withoutOutvoted(this.#statuses, conflicts)
    const isOverdue = this.#timeouts >= (this.#isSickTakeover ? SICK_TAKEOVER_TIMEOUTS : 1)
    const input: ChoiceInput = {
      members,
      statuses,
      nodes,
      configured,
      voters,
      isOverdue,
      waitsForVoters:
        service !== undefined && directoryIdsOf(this.statuses).length > 0 && this.#timeouts < DURABLE_START_TIMEOUTS,
      isQuorate: this.#context.isQuorate,
      isService: service !== undefined,
      commitsInMemory: service?.commitsInMemory,
      running: service?.running?.(),
      hosts: service?.hosts,
      followsQuorum: service?.followsQuorum,
      hasPrimary: service?.primary !== undefined,
      isRecoveryForced: this.#isRecoveryForced,
      term: this.#nextTerm,
    }
    const decide = (among: ChoiceInput, excluded: readonly number[]): Choice =>
      this.#withinPrimary(unlessDiverged(this.#chooseLog(among, excluded), statuses, conflicts, isOverdue), excluded)
    const withAll = decide(input, options.excluded?.() ?? [])
    const choice = withAll.kind === 'none' ? (this.#withoutSilent(input, decide) ?? withAll) : withAll
    this.#blockingReason = choice.kind === 'none' ? choice.blockingReason : undefined
    if (choice.kind === 'none') return
    this.#winner = winnerOf(choice)
    if (addressKey(this.#winner) !== addressKey(self)) return
    // As in a partition, they must count as absent for the feature level, and for the pause of the grants.
    // rule: revoked-member-is-excluded
    this.#excludesMembers = members.some(member => this.#context.silentHolders.isRevoked(member))
    const isRemembered = choice.kind === 'log' && !choice.isLeft
    // Before creating a state, wait for every member's reply: after replying, a member cannot receive another state
    // without this replica noticing.
    const hasAnswers = members.every(member => this.#answered.has(addressKey(member)))
    if (isRemembered || hasAnswers || this.#excludesMembers) this.#propose(choice)
    else if (!this.#hasAsked) {
      this.#hasAsked = true
      this.#context.reportStatus({ asks: true })
    }
  }

  /**
   * The recovery of locks that this replica would open if the silent replicas were partitioned. Undefined until their
   * leases are revoked.
   */
  #withoutSilent(
    input: ChoiceInput,
    decide: (among: ChoiceInput, excluded: readonly number[]) => Choice,
  ): Proposal | undefined {
    const { options, silentHolders } = this.#context
    const { running = [], members, nodes, isOverdue } = input
    // rule: silent-holders-are-revoked
    if (options.service?.revokeLeases === undefined || !isOverdue) return undefined
    const silent = running.filter(each => !this.#statuses.has(addressKey(each)))
    if (silent.length === 0) return undefined
    const voters = [...input.voters, ...[...this.#statuses.values()].flatMap(({ report }) => report.voters)]
    // A voter may be the only one that remembers the locks. For example, 3 restarts while the application on 2 is
    // blocked, and 1 is partitioned for a moment. No majority has crashed, so all holders must keep their locks.
    // rule: silent-voter-is-awaited
    if (silent.some(({ nodeId }) => voters.includes(nodeId))) return undefined
    const isHeard = (replica: ReplicaAddress): boolean => !silent.some(each => addressKey(each) === addressKey(replica))
    const isPresent = (node: number): boolean => !silent.some(({ nodeId }) => nodeId === node)
    const others = {
      members: members.filter(isHeard),
      running: running.filter(isHeard),
      nodes: nodes.filter(isPresent),
    }
    const choice = decide({ ...input, ...others }, (options.excluded?.() ?? []).filter(isPresent))
    if (choice.kind === 'none' || addressKey(winnerOf(choice)) !== addressKey(options.self)) return undefined
    const mayLoseLocks = choice.kind === 'new' || choice.isLeft || choice.mayHaveLost
    return mayLoseLocks && silentHolders.revoke(silent) ? choice : undefined
  }

  /** With a primary component, the outcome of its merges and the moves of its disks apply before all other rules. */
  #chooseLog(input: ChoiceInput, excluded: readonly number[]): Choice {
    const { primary, followsQuorum } = this.#context.options.service ?? {}
    if (primary === undefined || followsQuorum) return chooseLog(input)
    const among = (statuses: ChoiceInput['statuses']): Choice =>
      chooseLog({ ...input, statuses: input.isRecoveryForced ? statuses : withMovedDirectories(statuses, primary) })
    // rule: primary-chooses-for-all-logs
    const statuses = withoutDefeated(input.statuses, primary)
    const choice = among(statuses)
    if (choice.kind !== 'new' || statuses === input.statuses || this.#withinPrimary(choice, excluded) !== choice)
      return choice
    // A defeated log is better than an empty one, but only the winner's founders can tell that it has none.
    const founders = primary.founders.length > 0 ? primary.founders : primary.members
    const hasRead = ({ report }: ReplicaStatus): boolean => primary.founders.length === 0 || hasDirectory(report)
    const heard = this.statuses.filter(hasRead).map(({ replica }) => replica.nodeId)
    // rule: defeated-log-waits-for-founders
    const nodes = this.#isForced ? [] : founders.filter(node => !heard.includes(node))
    if (nodes.length === 0) return among(input.statuses)
    return { kind: 'none', blockingReason: { kind: input.isOverdue ? 'nodes' : 'answers', nodes } }
  }

  /** `excluded` are the nodes of replicas that run outside the view. */
  #withinPrimary(choice: Choice, excluded: readonly number[]): Choice {
    const { options, isInPrimary } = this.#context
    const { primary, followsQuorum } = options.service ?? {}
    if (primary === undefined || followsQuorum) return choice
    // Later members of the primary cannot tell whether there is a state.
    // rule: new-state-needs-founders
    const absent = choice.kind === 'new' && !this.#isForced ? primary.absentFounders : []
    const lacksState = choice.kind === 'new' || (choice.kind === 'log' && choice.isLeft)
    // rule: new-state-needs-frozen-replicas
    const frozen = lacksState && !this.#isForced ? excluded : []
    const nodes = [...new Set([...absent, ...frozen])]
    if (isInPrimary) return nodes.length === 0 ? choice : { kind: 'none', blockingReason: { kind: 'nodes', nodes } }
    if (isInPrimary === undefined && choice.kind === 'none') return choice
    return {
      kind: 'none',
      blockingReason: { kind: isInPrimary === false ? 'quorum' : 'answers', nodes: primary.missing },
    }
  }

  #propose(choice: Proposal): void {
    this.#hasProposed = true
    // A term may have opened before this replica joined, and the reports may be older than that.
    if (this.needsView) return
    const { options, memory, group, send } = this.#context
    const { log } = memory
    const { incarnation } = options.self
    const isNew = choice.kind === 'new'
    const isRecoveryForced = this.#isRecoveryForced
    const mayHaveLost = !isNew && (choice.isLeft || choice.mayHaveLost || (isRecoveryForced && !this.#isTakeover))
    const moved = !isNew && choice.best.hasMoved && !choice.isLeft ? choice.best.report : undefined
    const isOther = isNew || mayHaveLost || isRecoveryForced || choice.replacesDirectories || moved !== undefined
    // Start a new era, so that a replica that holds the old state and misses this message cannot block the new one.
    const givesUpState = (isNew || choice.isLeft) && this.statuses.some(({ report }) => report.remembers)
    const term = this.#nextTerm
    const members = group.identify(log.members)
    const voters = moved?.voters ?? (isOther ? this.#votersOf(choice, members) : [])
    const level = Math.max(
      isNew ? BASE_LEVEL : log.features.level,
      isOther ? this.#commonLevel(voters, isNew) : BASE_LEVEL,
    )
    const directoryIds = moved?.directoryIds ?? (isOther ? this.#directoryIdsOf(choice, level, voters) : [])
    // An absent voter may have created a durable state that has reached no other disk. It must not replace this one.
    // rule: empty-directories-start-era
    const outranksAbsent = isNew && directoryIds.length === 0 && this.#hasDirectoryMajority(voters)
    send({
      type: GroupMessage.OPEN,
      incarnation,
      // A forced recovery starts a new era, so that discarded logs lose against it wherever they reappear.
      // rule: forced-recovery-starts-era
      term: isRecoveryForced || givesUpState || outranksAbsent ? { ...term, era: term.era + 1 } : term,
      isNew,
      stateId: isOther ? stateIdOf(options.self, term) : log.stateId,
      point: log.point,
      voters,
      directoryIds,
      holders: isNew ? [] : choice.holders,
      members,
      level,
      mayHaveLost,
    })
  }

  /** Returns the voters for a new state, or for a log that continues under a new state id. */
  #votersOf(choice: Proposal, members: readonly ReplicaId[]): readonly number[] {
    const { options, memory } = this.#context
    const { voters, isDurable } = memory.log
    if (!this.#isRecoveryForced) return choice.kind === 'new' || voters.length === 0 ? options.voters : voters
    const present = [...new Set(members.map(({ nodeId }) => nodeId))]
    const candidates =
      this.#isTakeover && choice.kind === 'log' ? this.#takeoverVotersOf(choice.holders, present) : [present]
    // Clients on nodes without a directory must not end the durability of a service.
    const withoutDirectories =
      options.service !== undefined && isDurable ? nodesWithoutDirectory(present, directoryIdsOf(this.statuses)) : []
    const durable = candidates.map(nodes => nodes.filter(node => !withoutDirectories.includes(node)))
    return [...durable, ...candidates].find(nodes => nodes.length > 0) ?? present
  }

  /** The possible voters after a takeover, the best first. A non-voter may be the only holder after a merge. */
  #takeoverVotersOf(holders: readonly ReplicaId[], present: readonly number[]): readonly (readonly number[])[] {
    const { options, memory } = this.#context
    const holding = [...new Set(holders.map(({ nodeId }) => nodeId))]
    const among = (nodes: readonly number[], voters: readonly number[]): readonly number[] =>
      nodes.filter(node => voters.includes(node))
    // rule: takeover-prefers-voters
    const otherVoters = among(present, options.voters)
    return [
      this.#votersBesideSickDisks,
      among(holding, memory.log.voters),
      among(holding, options.voters),
      otherVoters,
      holding,
    ]
  }

  /**
   * The voters that continue without those whose disk is sick; empty if there are none. They must be in sync, because
   * otherwise a sick disk may still record that its node continues alone.
   */
  get #votersBesideSickDisks(): readonly number[] {
    const { group, memory } = this.#context
    const { voters, features, isDurable } = memory.log
    const healthy = voters.filter(node => !group.sickDisks.has(node))
    if (healthy.length === voters.length || !isDurable || !hasRule(features.level, 'sickDiskTakeover')) return []
    const inSync = directoryIdsOf(this.statuses.filter(({ report }) => report.isInSync))
    // rule: takeover-omits-sick-disks
    return healthy.filter(node => inSync.some(({ nodeId }) => nodeId === node))
  }

  /** True if a majority of the voters has reported a directory, but not all of them. */
  #hasDirectoryMajority(voters: readonly number[]): boolean {
    const missing = nodesWithoutDirectory(voters, directoryIdsOf(this.statuses)).length
    return missing > 0 && missing < blockingOf(voters)
  }

  #commonLevel(voters: readonly number[], isNew: boolean): number {
    const { options, group } = this.#context
    const isKnown = options.service !== undefined && this.#statuses.size === group.members.length
    return isKnown ? commonLevel(this.#context, voters, this.statuses, isNew) : BASE_LEVEL
  }

  /** Returns the voting directories for a new state, or for a log that continues under a new state id. */
  #directoryIdsOf(choice: Proposal, level: number, voters: readonly number[]): readonly ReplicaId[] {
    const { options, memory } = this.#context
    if (options.service === undefined) return options.directoryId === undefined ? [] : directoryIdsOf(this.statuses)
    if (choice.kind === 'log' && choice.mayHaveLost && !choice.replacesDirectories && !this.#isRecoveryForced)
      return memory.log.directoryIds
    return durableDirectoryIds(level, voters, this.statuses)
  }
}
