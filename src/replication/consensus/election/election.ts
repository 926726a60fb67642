// One round of an election, until its term opens. In: status reports, changes of members, and timeouts. Out: OPEN, if
// this replica wins. It only collects the input of the decision, which choice.ts repeats after each event.

import type { ReplicaContext } from '../context.js'
import { addressKey, compareAddresses, type ReplicaAddress, type ReplicaId } from '../replica-id.js'
import { assures, hasDirectory, type RecoveryRequest, type StatusReport } from '../status/report.js'
import { nextTerm, type Term } from '../term.js'
import { chooseLog } from './choice.js'
import { durabilityConflict, unlessDurabilityDiffers } from './durability.js'
import type { BlockingReason, ChoiceInput } from './input.js'
import { recoveryRefusal } from './recovery-refusal.js'
import { termRequestOf, type WinningChoice } from './term-request.js'
import { needsRecoveryWithoutData } from './unused-state.js'

/**
 * A service with a directory waits this many timeouts, about 3 s, for the replicas of all voters before it starts a
 * state. Without them, that state is in memory only.
 */
const DURABLE_START_TIMEOUTS = 4
/** A replica with a sick disk waits this many timeouts for the report of a healthy voter before it takes over. */
const SICK_TAKEOVER_TIMEOUTS = 4

export class Election {
  readonly #context: ReplicaContext
  readonly #ring: Term
  readonly #reports = new Map<string, StatusReport>()
  /** Members that have replied to this replica's request to create a new state. */
  readonly #answered = new Set<string>()
  #hasAsked = false
  #ownTimeouts = 0
  /** The election of the previous view that this one repeats. */
  #repeated: Election | undefined
  /** A forced recovery overrides a takeover. */
  #requested: RecoveryRequest | undefined
  #hasWon = false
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
    return this.#blockingReason === undefined && !this.isForced ? this.#winner : undefined
  }

  /** True if all members have reported, and the election waits only for nodes that have no replica in the group. */
  get isComplete(): boolean {
    const kind = this.#blockingReason?.kind
    return (kind === 'nodes' || kind === 'voters') && this.#reports.size === this.#context.group.members.length
  }

  /**
   * True if this replica has won, but must repeat the election in a new view. After joining a view, it may have heard
   * only reports from before an OPEN, and would open that term again without its writes. "Who may open a term" in
   * docs/internals/safety.md has an example.
   */
  get needsView(): boolean {
    // rule: winner-needs-whole-view
    return this.#hasWon && (!this.#context.hasSeenWholeView || this.#excludesMembers)
  }

  get isForced(): boolean {
    return this.#recovery === 'forced'
  }

  /** The reports received so far. */
  get reports(): readonly StatusReport[] {
    return [...this.#reports.values()]
  }

  /** Continues an election that has needed a new view, with its forced recovery or its timeouts. */
  repeat(election: Election): void {
    // The new view repeats a forced recovery. Otherwise that would have no effect if 1 has the best log and has joined
    // last. A forced recovery needs no majority, so it waits for silent members again.
    // rule: new-view-keeps-forced-recovery
    if (election.isForced) this.#context.reportStatus({ recovery: election.#requested! })
    else this.#repeated = election
  }

  hear(report: StatusReport): void {
    const { kernel, options } = this.#context
    const { replica, request } = report
    this.#reports.set(addressKey(replica), report)
    if (request.answered === options.self.incarnation) this.#answered.add(addressKey(replica))
    if (request.asks) this.#context.reportStatus({ answered: replica.incarnation })
    kernel.promise(nextTerm(this.#ring, this.reports))
    this.review()
  }

  /** Handles a membership change. The status is repeated for new members, which have not received it. */
  membersChanged(left: readonly ReplicaAddress[], hasJoined: boolean): void {
    for (const member of left) {
      this.#reports.delete(addressKey(member))
      this.#answered.delete(addressKey(member))
    }
    if (hasJoined) {
      this.#hasAsked = false
      this.#context.reportStatus()
    }
    this.review()
  }

  recover(recovery: RecoveryRequest): void {
    if (this.#requested !== 'forced') this.#requested = recovery
    this.review()
  }

  repliesTimedOut(): void {
    this.#ownTimeouts++
    this.review()
  }

  /** Decides again. Call this too when the cluster's quorum, the host reports or the conflicts have changed. */
  review(): void {
    const { group, options, silentHolders, isCertain } = this.#context
    const { members } = group
    if (this.#hasWon || !isCertain || members.length === 0) return
    const input = this.#input
    const withAll = chooseLog(input)
    const chosen = withAll.kind === 'none' ? (silentHolders.chooseWithout(input) ?? withAll) : withAll
    const conflict = durabilityConflict(chosen, input, options)
    if (conflict?.misfits.some(({ replica }) => compareAddresses(replica, options.self) === 0)) {
      this.#context.refuse(conflict.isDurable)
      return
    }
    const choice = unlessDurabilityDiffers(chosen, conflict, input)
    this.#blockingReason = choice.kind === 'none' ? this.#withUsage(choice.blockingReason, input) : undefined
    if (choice.kind === 'none') return
    this.#winner = choice.best.replica
    if (compareAddresses(this.#winner, options.self) !== 0) return
    // A new view excludes the members whose leases are revoked. As in a partition, they must count as absent for the
    // feature level, and for the pause of the grants.
    // rule: revoked-member-is-excluded
    this.#excludesMembers = members.some(member => silentHolders.isRevoked(member))
    // Before creating a state, wait for every member's reply: after replying, a member cannot receive another state
    // without this replica noticing.
    const hasAnswers = members.every(member => this.#answered.has(addressKey(member)))
    if (choice.kind === 'log' || hasAnswers || this.#excludesMembers) this.#win(choice, input)
    else if (!this.#hasAsked) {
      this.#hasAsked = true
      this.#context.reportStatus({ asks: true })
    }
  }

  #withUsage(reason: BlockingReason, input: ChoiceInput): BlockingReason {
    const isUnused = !this.#context.usedState.isKnown && needsRecoveryWithoutData(reason, input)
    return isUnused ? { ...reason, isUnused } : reason
  }

  #win(choice: WinningChoice, input: ChoiceInput): void {
    const context = this.#context
    this.#hasWon = true
    if (!this.needsView) context.send(context.kernel.propose(termRequestOf(choice, input, context)))
  }

  get #input(): ChoiceInput {
    const { comparison, group, nodes, options, rules, isQuorate, isInPrimary } = this.#context
    const { configured, voters, service, storingNodes } = options
    const { reports } = this
    const isSilent = (replica: ReplicaAddress): boolean => !this.#reports.has(addressKey(replica))
    return {
      rules,
      reports,
      silent: group.members.filter(isSilent),
      busy: service?.running?.()?.filter(isSilent) ?? [],
      excluded: options.excluded?.() ?? [],
      nodes,
      configured,
      voters,
      hosts: service?.hosts,
      isOnDisk: options.storage !== undefined,
      storingNodes: storingNodes && (() => storingNodes(this.#context.totemRingSeq)),
      conflicts: this.isForced ? [] : comparison.conflicts,
      isOverdue: this.#timeouts >= (this.#isSickTakeover ? SICK_TAKEOVER_TIMEOUTS : 1),
      waitsForVoters: rules.isService && reports.some(hasDirectory) && this.#timeouts < DURABLE_START_TIMEOUTS,
      isQuorate,
      isInPrimary,
      recovery: this.#recovery,
      term: nextTerm(this.#ring, reports),
    }
  }

  /** The timeouts of a repeated election count once all members that had reported in it have done so again. */
  get #timeouts(): number {
    const repeated = this.#repeated
    if (!repeated?.reports.every(({ replica }) => this.#reports.has(addressKey(replica)))) return this.#ownTimeouts
    // rule: new-view-keeps-timeouts
    return this.#ownTimeouts + repeated.#ownTimeouts
  }

  /** A takeover counts once a replica that is in sync has reported. A stale new member may get the request first. */
  get #recovery(): RecoveryRequest | undefined {
    if (this.#requested === 'guarded') {
      // The only replica with the state may have left while the request was in flight.
      // rule: election-checks-guarded-recovery
      const refusal = recoveryRefusal(this.#context, this.#context.totemNodes ?? this.#context.nodes)
      return refusal === undefined ? 'forced' : undefined
    }
    if (this.#requested !== 'takeover') return this.#requested
    // rule: takeover-needs-report
    return this.reports.some(report => assures(report, 'isInSync')) ? 'takeover' : undefined
  }

  /** True if only sick disks would vote after a takeover now. A healthy voter whose report is late is worth a wait. */
  get #isSickTakeover(): boolean {
    const { sickDisks } = this.#context.group
    return (
      this.#recovery === 'takeover' &&
      this.reports.every(report => !assures(report, 'isInSync') || sickDisks.has(report.replica.nodeId))
    )
  }
}
