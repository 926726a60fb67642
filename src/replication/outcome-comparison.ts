// Compares which commands threw with the other replicas of an application, for the life of one driver. In: the outcomes
// of this replica, and the notices of the others. Out: reports, log messages, `stateLost`, and the stop of a replica
// that differs from a majority. application/differences.ts decides. The reports also carry what `verify()` has
// found. While no command throws, only that, a transfer or a backup causes reports.

import { CsError } from '../base/cs-errors.js'
import { ERROR_SENTENCES } from '../base/wire/released-sentences.js'
import { invokeCallback } from '../connection/core/callbacks.js'
import { ClusterError, withCondition } from '../connection/core/errors.js'
import type { GroupEvent, Member } from '../connection/core/events.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { nodesInWords, sameMember } from '../connection/core/members.js'
import type { Timer } from '../connection/core/timers.js'
import { Differences, firstOf, sortedNodes } from './application/differences.js'
import type { ApplicationMachine } from './application/machine.js'
import {
  decodeNotice,
  encodeOutcomeReport,
  NO_VERDICT,
  type OutcomeFinding,
  type OutcomeReport,
  type VerifyVerdict,
} from './application/notices.js'
import { type Outcomes, rangeAfter } from './application/outcomes.js'
import { nextVerdict } from './application/verdict.js'
import type { ReplicaDriver } from './driver.js'
import type { MajorityControl, ReplicaOutput, SnapshotRelease } from './machine/types.js'
import { COMPARISON_NOTICE } from './presence.js'
import { Verifier } from './verifier.js'

/** The least time between two reports. Ordinary rejections can be thousands a second. */
export const REPORT_INTERVAL_MS = 100
/** A report that has not returned by then is repeated. A C daemon may drop a message when its queue is full. */
const RESEND_MS = 2000
/** The longest wait of a snapshot for the reports. A frozen replica sends none, and neither does release 0.5.0. */
export const SNAPSHOT_WAIT_MS = 1000
const REPAIR = 'See "Replicas of an application differ" in docs/how-to/repair.md'

/** Running replicas have had different outcomes of a command. */
export interface ReplicaDifference {
  /** The first such command, as far as it is known. */
  readonly index: number
  /** The nodes of all replicas that differ from another one. */
  readonly nodes: readonly number[]
  /** Continues "The replicas 'name'". */
  readonly text: string
}

interface HeldSnapshot {
  /** The last command that was applied when it was taken, or a later one. */
  readonly index: number
  readonly release: SnapshotRelease
  readonly timer: Timer
}

export class ReplicaComparison {
  /** Set on every replica while two that differ are running. */
  difference: ReplicaDifference | undefined
  readonly verifier: Verifier
  readonly #cluster: ClusterHandle
  readonly #name: string
  readonly #self: Member
  readonly #machine: ApplicationMachine<unknown>
  readonly #outcomes: Outcomes
  readonly #differences: Differences
  #driver: ReplicaDriver<unknown> | undefined
  #finding: OutcomeFinding | undefined
  /** While the state is marked as disputed: the command up to which a majority must agree with it. */
  #disputedUpTo: number | undefined
  #verdict = NO_VERDICT
  /** The last report to the others. Undefined if the next report must be whole. */
  #sent: (Pick<OutcomeReport, 'history' | 'epoch'> & { readonly to: number; readonly facts: string }) | undefined
  /** When the next report may be sent, and when the last one was. */
  #nextReportAt = Number.NEGATIVE_INFINITY
  #lastReportAt = Number.NEGATIVE_INFINITY
  #isInFlight = false
  #timer: Timer | undefined
  readonly #held: HeldSnapshot[] = []
  readonly #announcements = new Set<string>()
  /** The nodes whose replicas differed from a majority, and have not started again. */
  readonly #outvoted = new Set<number>()

  constructor(cluster: ClusterHandle, name: string, machine: ApplicationMachine<unknown>) {
    this.#cluster = cluster
    this.#name = name
    this.#self = { nodeId: cluster.nodeId, pid: process.pid }
    this.#machine = machine
    this.#outcomes = machine.outcomes
    this.#outcomes.nodeId = cluster.nodeId
    this.#differences = new Differences(machine.outcomes)
    this.verifier = new Verifier(this.#self, machine, (index, groups) => this.#verified(index, groups))
  }

  /** Adds this comparison to the output of a new algorithm. Call `attach` before the driver joins. */
  extend(output: ReplicaOutput): ReplicaOutput {
    return {
      ...output,
      changed: () => {
        output.changed()
        if (this.#driver?.algorithm.state === 'closed') this.#close()
        else this.#reviewSoon()
      },
      holdSnapshot: release => this.#hold(release),
      compareReplaced: (history, unapplied) => {
        const own = this.#machine.lastOutcomes
        return this.#hasFailedVerify(own) ? 'different' : this.#differences.compareReplaced(own, history, unapplied)
      },
      disputedStateReplaced: () => this.#disputedStateReplaced(),
      digestRequested: request => this.verifier.answer(request),
    }
  }

  /** The optimistic algorithm compares nothing. `previous` had the same state machine before an outage. */
  attach(driver: ReplicaDriver<unknown>, previous: ReplicaComparison | undefined): void {
    const { control } = driver.algorithm
    if (control === undefined) return
    this.#driver = driver
    if (previous !== undefined) {
      control.isDisputed ||= previous.#control?.isDisputed === true
      this.#verdict = previous.#verdict
    }
    this.verifier.attach(driver)
    this.#outcomes.onChange = () => this.#reviewSoon()
    driver.presence.comparison = {
      onNotice: (from, bytes) => this.#hear(from, bytes),
      onMembers: event => this.#membersChanged(event),
    }
  }

  /** For health checks and metrics, which would miss `difference`: an outvoted replica stops at once. */
  get unresolvedDifference(): string | undefined {
    if (this.difference !== undefined) return `its replicas ${this.difference.text}`
    const nodes = this.#cluster.nodes.filter(node => this.#outvoted.has(node))
    if (nodes.length === 0) return this.#verdictText && `its replicas ${this.#verdictText}`
    return `it differs from a majority on ${nodesInWords(nodes)}, and must be restarted there`
  }

  get #control(): MajorityControl | undefined {
    return this.#driver?.algorithm.control
  }

  get #voters(): readonly number[] {
    return this.#driver!.algorithm.voters!
  }

  get #others(): readonly Member[] {
    return (this.#driver!.presence.members ?? []).filter(member => !sameMember(member, this.#self))
  }

  #hear(from: Member, bytes: Uint8Array): void {
    const notice = decodeNotice(bytes)
    if (notice === undefined || this.#driver!.algorithm.state === 'closed') return
    if (notice.kind === 'digest') {
      this.verifier.hear(from, notice)
      return
    }
    const isOwn = sameMember(from, this.#self)
    if (isOwn) this.#returned()
    else this.#differences.hear(from, notice)
    // rule: replicas-share-verdict
    this.#adopt(notice.verdict)
    const { finding } = notice
    if (finding?.isOutvoted) this.#announced(from, finding)
    this.#review(isOwn ? finding : undefined)
  }

  #returned(): void {
    this.#isInFlight = false
    this.#nextReportAt = this.#lastReportAt + REPORT_INTERVAL_MS
  }

  #membersChanged(event: GroupEvent): void {
    if (event.type === 'membership') {
      this.#differences.membersLeft(event.left)
      for (const { nodeId } of event.joined) this.#outvoted.delete(nodeId)
    }
    // A member that has joined, or was on another ring, has missed reports.
    if (event.type !== 'membership' || event.joined.length > 0) this.#sent = undefined
    this.verifier.membersChanged()
    this.#reviewSoon()
  }

  #reviewSoon(): void {
    if (this.#timer !== undefined) return
    const hasFacts = this.#control?.isDisputed || this.#verdict.serial > 0
    if (hasFacts || this.#differences.hasReports || this.#differences.wanted >= 0) this.#reviewAfter(0)
  }

  #reviewAfter(ms: number): void {
    this.#timer?.cancel()
    this.#timer = this.#cluster.context.timers.after(ms, () => {
      this.#timer = undefined
      this.#review()
    })
    this.#timer.unref()
  }

  /** `returned` is the finding in a report of this replica that has just been delivered. */
  #review(returned?: OutcomeFinding): void {
    const history = this.#control?.appliedHistory
    if (history !== undefined) {
      this.#differences.compare(history)
      this.#conclude()
      this.#markDispute()
      const isAnnounced = returned?.isOutvoted && returned.hasAcknowledged === this.#finding?.hasAcknowledged
      // All replicas read the announcements in one order, and the sender of one no longer votes. So whenever a replica
      // stops, a majority remains.
      if (this.#finding?.isOutvoted && /* rule: stop-follows-announcement */ isAnnounced) {
        this.#control!.stopAsOutvoted(outvotedError(this.#finding.index))
        return
      }
      this.#report(history, this.#finding)
    } else this.#breakTie()
    this.#releaseSnapshots()
  }

  /**
   * A replica that is behind reports only while the others differ, and draws no conclusion. If 2 and 3 differ, neither
   * sends a snapshot. Without this report, 1 would wait for ever, although its outcomes can outvote one of them.
   */
  #breakTie(): void {
    const history = this.#control?.lastHistory
    if (history === undefined) return
    this.#differences.compare(history)
    if (/* rule: lagging-replica-breaks-tie */ this.#differences.reported.length > 0) this.#report(history, undefined)
  }

  #conclude(): void {
    const { nodeId } = this.#self
    const others = this.#others
    const found = this.#differences.findingOf(nodeId, this.#voters, others)
    const isAlone = !others.some(other => other.nodeId === nodeId)
    const hasAcknowledged = found?.isOutvoted === true && this.#outcomes.hasAcknowledged(found.index, isAlone)
    this.#finding = found && { ...found, hasAcknowledged }

    const own = found ? [{ ...found, nodes: [nodeId, ...found.nodes] }] : []
    const findings = [...own, ...this.#differences.reported]
    const first = firstOf(findings)
    const previous = this.difference
    this.difference = undefined
    if (first === undefined) return
    const { index, isExact } = first
    const nodes = sortedNodes(findings.flatMap(finding => finding.nodes))
    const command = isExact ? `command ${index}` : `command ${index} or an earlier one`
    const text = `differ among ${nodesInWords(nodes)}: apply has thrown for ${command} on some of them only`
    this.difference = { index, nodes, text }
    const isNew = index !== previous?.index || nodes.some(node => !previous.nodes.includes(node))
    if (isNew) this.#alert(`The replicas '${this.#name}' ${text}. ${REPAIR}.`)
  }

  /** The mark outlasts the finding, which ends as soon as the other replica is out of reach. */
  #markDispute(): void {
    const control = this.#control!
    control.isDisputed ||= this.#isDisputed || /* rule: verify-marks-dispute */ this.#hasFailedVerify(this.#outcomes)
    if (!control.isDisputed) return
    this.#disputedUpTo ??= this.#outcomes.to
    // Equal outcomes do not refute what `verify` has found.
    const awaitsVerify = /* rule: dispute-awaits-verify */ this.#verdict.disputed.includes(this.#self.nodeId)
    if (this.#isDisputed || awaitsVerify) return
    // rule: agreement-ends-dispute
    const isAgreed = this.#differences.isConfirmed(this.#self.nodeId, this.#voters, this.#disputedUpTo, true)
    if (!isAgreed) return
    control.isDisputed = false
    this.#disputedUpTo = undefined
  }

  #disputedStateReplaced(): void {
    this.#disputedUpTo = undefined
    const message =
      `The replica '${this.#name}' on node ${this.#self.nodeId} has differed from another, and now gets the state ` +
      `of another replica. The effects of commands that it has acknowledged may be lost. ${REPAIR}.`
    this.#alert(message)
    // A listener may close the replica, which is in the middle of the transfer.
    queueMicrotask(() => invokeCallback(() => this.#cluster.emit('stateLost', { service: this.#name, message })))
  }

  #announced({ nodeId }: Member, { index, hasAcknowledged }: OutcomeFinding): void {
    const cluster = this.#cluster
    const loss = hasAcknowledged ? ' It has acknowledged that command or later ones, whose effects may be lost.' : ''
    const message = `The replica '${this.#name}' on node ${nodeId} differs from a majority since command ${index}.${loss}`
    this.#outvoted.add(nodeId)
    if (this.#announcements.has(message)) return
    this.#announcements.add(message)
    this.#alert(message)
    if (hasAcknowledged) invokeCallback(() => cluster.emit('stateLost', { service: this.#name, message }))
  }

  #alert(message: string): void {
    this.#cluster.context.alert('error', message)
  }

  #report(history: string, finding: OutcomeFinding | undefined): void {
    const outcomes = this.#outcomes
    const { epoch, to } = outcomes
    const { wanted } = this.#differences
    const now = this.#cluster.context.timers.now()
    const isLost = this.#isInFlight && now >= this.#nextReportAt
    if (isLost || this.#sent?.history !== history || this.#sent.epoch !== epoch) this.#sent = undefined
    const reported = this.#sent?.to ?? -1
    const asked = Math.max(this.#held.at(-1)?.index ?? 0, this.#disputedUpTo ?? 0)
    const facts = JSON.stringify([finding, asked, this.#verdict.serial])
    const isDue = (wanted > reported && to > reported) || facts !== (this.#sent?.facts ?? '[null,0,0]')
    // Each further millisecond may acknowledge a command with the wrong state.
    const isUrgent = finding?.isOutvoted === true && !this.#isInFlight
    if (isDue && (isUrgent || now >= this.#nextReportAt)) {
      const range = rangeAfter(outcomes, reported)
      const isWhole = range.from === outcomes.from
      this.#sent = { history, epoch, to, facts }
      this.#isInFlight = true
      this.#lastReportAt = now
      this.#nextReportAt = now + RESEND_MS
      const bytes = encodeOutcomeReport({ history, epoch, range, isWhole, asked, finding, verdict: this.#verdict })
      this.#driver!.presence.notify(bytes, COMPARISON_NOTICE).catch(() => {})
    } else if (isLost) this.#isInFlight = false
    outcomes.isWatched = wanted > (this.#sent?.to ?? -1)
    this.#timer?.cancel()
    this.#timer = undefined
    if (now < this.#nextReportAt) this.#reviewAfter(this.#nextReportAt - now)
  }

  // Differences that `verify` has found. They stop no replica, because equal states can have different snapshots.

  async #verified(index: number, groups: readonly (readonly number[])[]): Promise<void> {
    const { algorithm, presence } = this.#driver!
    const holders = algorithm.established.map(({ nodeId }) => nodeId)
    const verdict = nextVerdict(this.#verdict, index, groups, this.#voters, holders)
    if (verdict === this.#verdict) return
    this.#adopt(verdict)
    // The caller may end its process at once.
    this.#nextReportAt = Number.NEGATIVE_INFINITY
    this.#review()
    await presence.reachAll()
  }

  #adopt(verdict: VerifyVerdict): void {
    if (verdict.serial <= this.#verdict.serial) return
    const previous = this.#verdictText
    this.#verdict = verdict
    const text = this.#verdictText
    if (text === previous) return
    if (text !== undefined) this.#alert(`The replicas '${this.#name}' ${text}. ${REPAIR}.`)
    else this.#cluster.context.log('notice', `verify() has found the replicas '${this.#name}' equal again.`)
  }

  /** Continues "The replicas 'name'". */
  get #verdictText(): string | undefined {
    const { index, nodes, suspects } = this.#verdict
    if (nodes.length === 0) return undefined
    const minority = suspects.length === 0 ? '' : `, with a majority against ${nodesInWords(suspects)}`
    return `differ among ${nodesInWords(nodes)}: verify() has found different states after command ${index}${minority}`
  }

  /** True if `verify` has found no majority for the state of this record. A state received since then is not meant. */
  #hasFailedVerify({ from, to, epoch }: Outcomes): boolean {
    const { index, disputed } = this.#verdict
    const wasCompared = from < index || (from === index && epoch === this.verifier.hashedEpoch)
    return disputed.includes(this.#self.nodeId) && wasCompared && index <= to
  }

  /** True if `verify` has found a majority against this replica, and a better state is at hand. */
  get #isSuspect(): boolean {
    const isSuspect = ({ nodeId }: Member): boolean => this.#verdict.suspects.includes(nodeId)
    if (!isSuspect(this.#self)) return false
    return /* rule: last-state-is-not-withheld */ !this.#driver!.algorithm.established.every(isSuspect)
  }

  // Snapshots for another replica or a backup, which could pass a wrong state on.

  /** True if waiting longer would show nothing new about the commands up to this one. */
  #isAnswered(index: number): boolean {
    if (this.#control?.appliedHistory === undefined) return false
    const hasAnswered = (holder: Member): boolean =>
      sameMember(holder, this.#self) || this.#differences.hasAnswered(holder, index)
    return (
      this.#differences.isConfirmed(this.#self.nodeId, this.#voters, index) ||
      this.#driver!.algorithm.established.every(hasAnswered)
    )
  }

  /** True if this replica differs from another, and no majority is known to be on its side. */
  get #isDisputed(): boolean {
    const finding = this.#finding
    if (finding === undefined) return false
    return finding.isOutvoted || !this.#differences.isConfirmed(this.#self.nodeId, this.#voters, finding.index)
  }

  /** It asks for reports even if nothing has thrown here, because a command may have thrown on all the others. */
  #hold(release: SnapshotRelease): void {
    const timer = this.#cluster.context.timers.after(SNAPSHOT_WAIT_MS, () => this.#releaseFirst())
    this.#held.push({ index: this.#outcomes.to, release, timer })
    this.#releaseSnapshots()
    if (this.#held.length > 0) this.#reviewAfter(0)
  }

  #releaseSnapshots(): void {
    // The receiver compares its old state with this replica's report, which must therefore precede the snapshot.
    const reported = this.#isInFlight ? -1 : (this.#sent?.to ?? -1)
    // rule: snapshot-waits-for-comparison
    const isFree = ({ index }: HeldSnapshot): boolean =>
      index === 0 || /* rule: report-precedes-snapshot */ (reported >= index && this.#isAnswered(index))
    while (this.#held.length > 0 && isFree(this.#held[0]!)) this.#releaseFirst()
  }

  #releaseFirst(): void {
    const { timer, release } = this.#held.shift()!
    timer.cancel()
    const isRefused = /* rule: disputed-state-is-not-sent */ this.#isDisputed
    // Otherwise an empty replica would receive the wrong state, and give it the majority.
    const isSuspect = /* rule: suspect-state-is-not-sent */ this.#isSuspect
    if (isRefused) release(new Error(`it differs from the replica on ${nodesInWords(this.#finding!.nodes)}`))
    else release(isSuspect ? new Error('verify() has found that it differs from a majority') : undefined)
  }

  #close(): void {
    this.#timer?.cancel()
    this.#outcomes.onChange = () => {}
    this.#outcomes.isWatched = false
    this.verifier.membersChanged()
    while (this.#held.length > 0) this.#releaseFirst()
  }
}

function outvotedError(index: number): ClusterError {
  const text =
    `its state differs from that of a majority, because apply has thrown for command ${index} either here or there. ` +
    `Correct the cause, and restart it: it then gets the state of the majority. ${REPAIR}`
  return withCondition(new ClusterError(CsError.BAD_OPERATION, `${ERROR_SENTENCES.halted}${text}`), 'halted')
}
