// The part of the failure detector that serves `remove_slow_nodes` (docs/reference/membership.md). The detector's
// probes find a silent neighbour and request the token. While the token is late, every node acts as a relay: its probes
// go to all others, and report which nodes it does not hear. In: token visits, such reports and the 'stall' timer. Out:
// this node's reports, and verdicts. It works in every state, because a node can also freeze while a ring is forming.
//
// With `auto`, only seconds of silence count. That needs no probes and few reports, and a healthy ring sends none.

import { Feature, Probe, type Processor } from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'
import type { Membership } from '../membership/membership.js'
import { reportIntervalMs } from '../parameters.js'
import { RingTimer } from '../timers.js'
import type { GapVerdict } from './message-gaps.js'
import {
  accuses,
  decodeReport,
  disconnected,
  encodeReport,
  isBacklogged,
  outvoted,
  PeerState,
  type Report,
  type Reports,
  witnessesAgainst,
} from './stall-reports.js'

// Each of these three times grows with the measured rotation, so that they hold on slow networks.
/** A token that is this late starts the reports. */
const LATE_MS = 40
/** A report is valid for this long. */
const QUIET_MS = 80
/** A peer that sends nothing during this much of a stall is reported as unheard. */
const UNHEARD_MS = 180
/** The rotations until a report arrives: the token is late at different times on different nodes. */
const REPORT_ROTATIONS = 3
/** A peer is intermittent when its quiet time adds up to this. One ms is forgiven for every FORGIVE_MS that pass. */
const INTERMITTENT_MS = 240
const FORGIVE_MS = 50
/** A peer is intermittent, too, when this many more of its reports were lost than received. */
const LOSSY_BALANCE = 12
/** One gap counts as this many lost reports at most, so that an outage does not look like loss. */
const GAP_REPORTS_MAX = 4
const BALANCE_KEPT_MS = 5000
/** A cut must be reported this many times in a row. When an outage ends, the last reports look like a cut. */
const CUT_REPORTS = 3

// The times of `auto`. They do not follow the rotation: a node reports long before it could count as unheard.
const AUTO_LATE_MS = 500
const AUTO_REPORT_MS = 100
/** With the new ring and the election after it, writes pause for about as long as the timeouts of three nodes. */
export const AUTO_UNHEARD_MS = 3300
/** A node reports a peer as unheard only if it has listened without a gap for this many report intervals. */
const AUTO_ATTENTIVE_REPORTS = 3

interface Stall {
  /** When each peer became a member or candidate in this stall. */
  readonly expectedSince: Map<Processor, number>
  /** The nodes that a cut would exclude, and the number of reports in a row that say so. */
  cut: string
  cutReports: number
  isLogged: boolean
  /** When this node last had the reports of a majority. */
  majorityAt: number
}

interface Peer {
  report: Report | undefined
  reportAt: number
  reportNumber: number
  /** The peer's lost reports, less those received. It is never negative. */
  lossBalance: number
  /** When the peer's quiet time will be forgiven. */
  forgivenAt: number
  cutFrom: readonly Processor[]
}

export class SlowNodes {
  readonly #environment: RingEnvironment
  readonly #membership: Membership
  readonly #peers = new Map<Processor, Peer>()
  /** True if every member of the installed ring has this node's setting. */
  #isActive = false
  /** True until this node, as the representative of a new ring, has told the others so. */
  #mustConfirm = false
  #rotationMs = 0
  /** The number of reports that this node has sent. */
  #reportNumber = 0
  /** Until then this node gives no verdict, because the reports that it receives may be outdated. */
  #abstainsUntil = 0
  /** The time from which the token should be moving. It is in the future while the token is held. */
  #dueAt = Number.POSITIVE_INFINITY
  /** When the last ring stopped; undefined while it is operational. */
  #stoppedAt: number | undefined
  #stall: Stall | undefined
  #removedForGap: readonly Processor[] = []

  constructor(environment: RingEnvironment, membership: Membership) {
    this.#environment = environment
    this.#membership = membership
  }

  /** True if the detector must probe the neighbours, and look for dropped messages. */
  get needsProbes(): boolean {
    return this.#isActive && !this.#isAuto
  }

  /** Updates the rotation time. An idle ring measures 0, and keeps the last value. */
  measured(rotationMs: number): void {
    if (this.#isAuto) this.#rotationMs = 0
    else if (rotationMs > 0) this.#rotationMs = rotationMs
  }

  ringInstalled(): void {
    const { timers, event, wire, self } = this.#environment
    const membership = this.#membership
    const { features, members } = membership
    const stallMs = Math.round(timers.now - (this.#stoppedAt ?? timers.now))
    for (const [processor, evidence] of membership.evidence) {
      if (evidence !== 'slow') continue
      const cutFrom = membership.nodeIds(this.#peers.get(processor)?.cutFrom ?? [])
      const dropsMessages = this.#removedForGap.includes(processor)
      event({ kind: 'slowNodeRemoved', nodeId: wire.nodeIdOf(processor), stallMs, cutFrom, dropsMessages })
    }
    this.#removedForGap = []
    for (const processor of this.#peers.keys()) if (!members.includes(processor)) this.#peers.delete(processor)
    this.#stoppedAt = undefined
    timers.cancel(RingTimer.stall)
    const without = features.without(members, this.#feature)
    this.#isActive = features.allHave(members, this.#feature)
    // Only the representative is sure to have all joins. If it fell silent, no other member might start the reports.
    // rule: representative-confirms-setting
    this.#mustConfirm = this.#isAuto && membership.isRepresentative
    if (!this.#isAuto && without.length > 0 && !without.includes(self))
      event({ kind: 'slowNodesUnsupported', nodeIds: membership.nodeIds(without) })
  }

  /** Called at the end of a token visit. `isHeld` is true if the ring is idle. */
  tokenPassed(isHeld: boolean): void {
    if (!this.#isActive) return
    const { now, parameters } = this.#environment.timers
    const membership = this.#membership
    // Once the token has returned to the representative, all members have installed the ring.
    if (this.#mustConfirm && membership.state === 'operational' && membership.isInstalledByAll) {
      this.#mustConfirm = false
      this.#sendEmptyReport()
    }
    this.#stall = undefined
    this.#expectToken(isHeld ? now + parameters.holdMs : now)
  }

  /** Called when any member asks for a held token. */
  tokenRequested(): void {
    const { now } = this.#environment.timers
    if (this.#isActive && this.#dueAt > now) this.#expectToken(now)
  }

  gatherEntered(): void {
    this.tokenRequested()
    this.#stoppedAt ??= this.#dueAt
  }

  /**
   * Called when the consensus timer expires. A member that could not be removed as slow gets the token timeout too,
   * even if the round started early. Returns true if it restarted the timer.
   */
  extendsRound(): boolean {
    const { timers, stats } = this.#environment
    const membership = this.#membership
    const end = stats.token_last_received + timers.roundMs
    if (!this.#isActive || timers.now >= end) return false
    const responsive = membership.responsiveCandidates()
    if (membership.members.every(member => !membership.expects(member) || responsive.includes(member))) return false
    timers.start(RingTimer.consensus, end)
    return true
  }

  /** Called for a report from this ring. It shows that all members have the setting, even one whose joins were lost. */
  confirm(): void {
    const { features, members, isInstalled } = this.#membership
    if (this.#isActive || !isInstalled || features.without(members, this.#feature).length > 0) return
    this.#isActive = true
    this.#stall = undefined
    this.#expectToken(this.#environment.timers.now)
  }

  reportCame(sender: Processor, [number = 0, ...values]: readonly number[]): void {
    const { now } = this.#environment.timers
    const peer = this.#peer(sender)
    const lost = this.#isAuto ? 0 : Math.max(0, Math.min(GAP_REPORTS_MAX, number - peer.reportNumber - 1))
    // rule: lost-reports-add-up
    peer.lossBalance = Math.max(0, Math.min(2 * LOSSY_BALANCE, lossBalanceOf(peer, now) + lost - 1))
    peer.reportNumber = number
    peer.report = decodeReport(values)
    peer.reportAt = now
    this.tokenRequested()
  }

  /** Notes the cause of a stall in which the token still passes. Another node may have announced the verdict. */
  gapFound({ nodes, since }: GapVerdict): void {
    this.#removedForGap = nodes
    this.#stoppedAt ??= since
  }

  /** Handles the 'stall' timer. */
  examine(): void {
    const { timers, doubt, self } = this.#environment
    const membership = this.#membership
    const { messages, ring } = membership
    const nodes = membership.candidates()
    timers.startIn(RingTimer.stall, this.#intervalMs(nodes))
    if (!nodes.includes(self) || membership.features.without(nodes, this.#feature).length > 0) return
    if (this.#stall === undefined) {
      const expectedSince = new Map(membership.members.map(member => [member, this.#dueAt]))
      this.#stall = { expectedSince, cut: '', cutReports: 0, isLogged: false, majorityAt: this.#dueAt }
      // The request for the token may have come from a member that is cut from the representative.
      if (membership.state === 'operational') messages.sendHoldCancel(ring)
    }
    // A busy host often stalls for a second, and a full exchange of reports would only prolong that.
    if (this.#isAuto && timers.now < this.#dueAt + AUTO_UNHEARD_MS - AUTO_LATE_MS) {
      this.#stall.majorityAt = timers.now
      this.#sendEmptyReport()
      timers.startIn(RingTimer.stall, AUTO_LATE_MS)
      return
    }
    doubt.checkSocket(timers.now)
    membership.majority.noteSize(nodes.length)
    const reports = this.#collect(this.#stall, nodes)
    messages.multicastProbe(ring, Probe.stallReport, [
      ++this.#reportNumber,
      ...encodeReport(reports.get(self) as Report),
    ])
    this.#noteIsolation(this.#stall, reports)
    // Of two rings that merge, at most one decides.
    if (membership.majority.isHeldBy(membership.members)) this.#evaluate(this.#stall, nodes, reports)
  }

  /** If the reports of a majority are missing, the network may be delaying all packets. They then arrive outdated. */
  #noteIsolation(stall: Stall, reports: Reports): void {
    const { now, parameters } = this.#environment.timers
    if (this.#membership.majority.isHeldBy([...reports.keys()])) stall.majorityAt = now
    const gapMs = now - stall.majorityAt
    if (gapMs <= this.#lateMs + QUIET_MS) return
    // rule: isolated-node-abstains
    this.#abstainsUntil = Math.max(this.#abstainsUntil, now + Math.min(2 * gapMs, parameters.tokenTimeoutMs / 2))
  }

  #sendEmptyReport(): void {
    const { messages, ring } = this.#membership
    messages.multicastProbe(ring, Probe.stallReport, [++this.#reportNumber])
  }

  #expectToken(dueAt: number): void {
    this.#dueAt = dueAt
    this.#environment.timers.start(RingTimer.stall, dueAt + this.#lateMs)
  }

  get #lateMs(): number {
    return this.#isAuto ? AUTO_LATE_MS : LATE_MS + 1.5 * this.#rotationMs
  }

  #intervalMs(nodes: readonly Processor[]): number {
    return Math.max(reportIntervalMs(nodes.length), this.#isAuto ? AUTO_REPORT_MS : 0)
  }

  get #isAuto(): boolean {
    return this.#environment.timers.parameters.removesUnheardNodes
  }

  get #feature(): number {
    return this.#isAuto ? Feature.unheardNodes : Feature.slowNodes
  }

  /** Returns the valid reports, with a new one of this node. */
  #collect({ expectedSince }: Stall, nodes: readonly Processor[]): Reports {
    const { timers, doubt, lower, wire, self } = this.#environment
    const { now } = timers
    const intervalMs = this.#intervalMs(nodes)
    // rule: slow-limit-follows-network
    const networkMs = REPORT_ROTATIONS * this.#rotationMs
    const quietMs = Math.max(QUIET_MS, 2 * intervalMs) + networkMs
    const own = new Map<Processor, number>()
    const reports = new Map<Processor, Report>([[self, own]])
    for (const node of nodes) {
      const { report, reportAt } = this.#peer(node)
      if (!expectedSince.has(node)) expectedSince.set(node, now)
      if (report !== undefined && now - reportAt < quietMs) reports.set(node, report)
    }
    // A node that pauses allows the others the same, so that none is removed if all are slow.
    // rule: slow-node-tolerates-pauses
    const pausesMs = quietMs + 2 * doubt.recentPauseMs(now)
    // rule: auto-tolerates-short-silence
    const toleratedMs = Math.max(pausesMs, this.#isAuto ? AUTO_UNHEARD_MS : 0)
    const unheardMs = Math.max(toleratedMs, quietMs + UNHEARD_MS - QUIET_MS)
    // A busy host never listens for seconds without a gap, but a running peer would have been heard since the last one.
    // rule: auto-outlasts-own-gaps
    const hasListened = this.#isAuto && doubt.attentiveMs(now) >= AUTO_ATTENTIVE_REPORTS * intervalMs
    for (const node of nodes.filter(other => !reports.has(other))) {
      const peer = this.#peer(node)
      const since = Math.max(peer.reportAt, expectedSince.get(node) as number)
      const heardAt = Math.max(since, lower.signs?.heardAt(wire.nodeIdOf(node), 'exceptPings') ?? since)
      const silentMs = hasListened ? now - heardAt : Math.min(now - heardAt, doubt.attentiveMs(now))
      // A reply on a spare link shows that only one link has failed.
      if (now - since >= quietMs) lower.signs?.ping?.(wire.nodeIdOf(node))
      if (silentMs >= unheardMs) own.set(node, PeerState.unheard)
      else if (heardAt > since + this.#lateMs) own.set(node, PeerState.backlogged)
      else if (silentMs < toleratedMs || isBacklogged(reports, node)) own.set(node, PeerState.quiet)
      else if (peer.forgivenAt - now >= INTERMITTENT_MS * FORGIVE_MS) own.set(node, PeerState.intermittent)
      else {
        // rule: short-stalls-add-up
        peer.forgivenAt = Math.max(peer.forgivenAt, now) + intervalMs * FORGIVE_MS
        own.set(node, PeerState.quiet)
      }
    }
    for (const node of nodes.filter(other => own.get(other) !== PeerState.unheard)) {
      const balance = lossBalanceOf(this.#peer(node), now)
      if (balance >= LOSSY_BALANCE) own.set(node, PeerState.intermittent)
      else if (balance >= GAP_REPORTS_MAX - 1 && !own.has(node)) own.set(node, PeerState.quiet)
    }
    return reports
  }

  #evaluate(stall: Stall, nodes: readonly Processor[], reports: Reports): void {
    const { self, event, timers, doubt } = this.#environment
    const membership = this.#membership
    const { majority } = membership
    // After a pause, this node reads reports that have been waiting in its socket.
    // rule: paused-node-abstains
    if (doubt.attentiveMs(timers.now) < 2 * QUIET_MS + REPORT_ROTATIONS * this.#rotationMs) return
    const cut = this.#examineCut(stall, nodes, reports)
    const slow = outvoted(nodes, reports, witnesses => majority.isHeldBy(witnesses))
    const verdict = slow.length > 0 ? slow : cut
    const suspects = verdict.length > 0 ? verdict : nodes.filter(node => accuses(reports.get(self), node))
    if (suspects.length === 0 || suspects.includes(self)) return
    const rest = nodes.filter(node => !suspects.includes(node))
    const healthy = rest.filter(node => !reports.get(self)?.has(node))
    // rule: slow-removal-keeps-majority
    const canContinue = majority.lackForRemoval(healthy) === undefined
    if (canContinue) {
      if (verdict.length > 0 && timers.now >= this.#abstainsUntil) membership.removeSlow(verdict)
      return
    }
    const lacking = majority.lackForRemoval(rest)
    if (lacking === undefined || (lacking !== 'leases' && membership.readmission.admitAnswering())) return
    if (!stall.isLogged) {
      stall.isLogged = true
      event({ kind: 'slowNodeKept', nodeIds: membership.nodeIds(suspects), lacking })
    }
  }

  /** Returns the nodes that this node should remove because they are cut from some peers. */
  #examineCut(stall: Stall, nodes: readonly Processor[], reports: Reports): Processor[] {
    const { self, quorumRules } = this.#environment
    const { members } = this.#membership
    const preferred = [...new Set([...members.filter(member => nodes.includes(member)), ...nodes])]
    const excluded = disconnected(preferred, reports, quorumRules())
    const connected = preferred.filter(node => !excluded.includes(node))
    for (const node of nodes) {
      const witnesses = excluded.includes(node) ? witnessesAgainst(reports, node) : []
      this.#peer(node).cutFrom = witnesses.length < connected.length ? witnesses : []
    }
    stall.cutReports = stall.cut === excluded.join() ? stall.cutReports + 1 : 1
    stall.cut = excluded.join()
    const needed = CUT_REPORTS + Math.floor(this.#rotationMs / this.#intervalMs(nodes))
    // Only one node decides, or both ends of the cut could be removed.
    return connected[0] === self && stall.cutReports >= needed ? excluded : []
  }

  #peer(processor: Processor): Peer {
    let peer = this.#peers.get(processor)
    if (peer === undefined) {
      peer = {
        report: undefined,
        reportAt: Number.NEGATIVE_INFINITY,
        reportNumber: 0,
        lossBalance: 0,
        forgivenAt: 0,
        cutFrom: [],
      }
      this.#peers.set(processor, peer)
    }
    return peer
  }
}

function lossBalanceOf({ lossBalance, reportAt }: Peer, now: number): number {
  return now - reportAt < BALANCE_KEPT_MS ? lossBalance : 0
}
