// Keeps a failed node out of the ring until it has answered steadily (docs/reference/membership.md), because each of
// its failures stalls all members. In: installed rings, datagrams from non-members and the 'probation' timer. Out:
// probes, whether to ignore a non-member, and merges.
//
// No node is kept out of a ring that needs it, or that has a member without this extension: that member would admit it.
// After an ordinary failure each member decides for itself, and absent.ts then applies. A slow node may be cut from
// just one member, so the representative readmits it when it has passed on all members.

import {
  Feature,
  type Join,
  type MergeDetect,
  PROCESSOR_COUNT_MAX,
  Probe,
  type Processor,
} from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'
import type { FailureCause } from '../events.js'
import { reportIntervalMs } from '../parameters.js'
import { RingTimer } from '../timers.js'
import type { Membership } from './membership.js'
import { Probation } from './probation.js'

/** One failure is forgotten for each such period as a member. */
const FORGET_MS = 60_000
/** The probe interval, unless the token timeout is short or the node was slow. */
const PROBE_MS = 100
const PROBES_PER_TOKEN_TIMEOUT = 16
/** A node that is needed must have answered within this time, or the new ring would wait for it. */
const ANSWERING_MS = 300

interface History {
  failures: number
  /** When the node last became a member; Infinity while it is absent. */
  memberSince: number
}

export class Readmission {
  readonly #environment: RingEnvironment
  readonly #membership: Membership
  readonly #histories = new Map<Processor, History>()
  readonly #probations = new Map<Processor, Probation>()

  constructor(environment: RingEnvironment, membership: Membership) {
    this.#environment = environment
    this.#membership = membership
  }

  /** The number of the node's recent failures. */
  failuresOf(processor: Processor): number {
    const history = this.#histories.get(processor)
    if (history === undefined) return 0
    const memberMs = Math.max(0, this.#environment.timers.now - history.memberSince)
    return Math.max(0, history.failures - Math.floor(memberMs / FORGET_MS))
  }

  /** Whether a ring of these nodes may keep others out. */
  canDoWithout(ring: readonly Processor[]): boolean {
    const { features, majority } = this.#membership
    // rule: all-members-keep-out
    if (features.without(ring, Feature.probation).length > 0) return false
    // rule: readmit-needed-node
    return majority.lackOf(ring) === undefined
  }

  /** `failed` holds the nodes that have failed since the last ring. One that has restarted can be a member again. */
  ringInstalled(failed: ReadonlyMap<Processor, FailureCause>, lastSeenAt: (processor: Processor) => number): void {
    const { timers, event, wire, self } = this.#environment
    const { now, parameters } = timers
    const { members, majority, features } = this.#membership
    // For a minority, all other nodes seem to have failed.
    const counts = features.has(self, Feature.probation) && majority.isHeldBy(members)
    for (const [processor, cause] of counts ? failed : []) {
      if (!this.#histories.has(processor) && this.#histories.size >= PROCESSOR_COUNT_MAX) continue
      if (features.has(processor, Feature.probation) === false) continue
      const probation = new Probation(now, cause, this.failuresOf(processor), parameters, lastSeenAt(processor))
      this.#probations.set(processor, probation)
      this.#recordFailures(processor, probation)
    }
    for (const [processor, { isReported, beganAt }] of this.#probations) {
      const history = this.#histories.get(processor)
      if (history === undefined || !members.includes(processor)) continue
      history.memberSince = now
      this.#probations.delete(processor)
      if (isReported)
        event({ kind: 'readmitted', nodeId: wire.nodeIdOf(processor), absentMs: Math.round(now - beganAt) })
    }
    if (this.#probations.size > 0) timers.startIn(RingTimer.probation, 0)
  }

  #recordFailures(processor: Processor, { failures }: Probation): void {
    this.#histories.set(processor, { failures, memberSince: Number.POSITIVE_INFINITY })
  }

  /** Forgets the failures of a node that stops cleanly, or that now runs a daemon which does not answer the probes. */
  joinCame({ systemFrom, notes }: Join): void {
    // A leave message has no notes.
    if (((notes?.features ?? 0) & Feature.probation) !== 0) return
    this.#histories.delete(systemFrom)
    this.#probations.delete(systemFrom)
  }

  /** Ends all probations, because this node has been removed itself. */
  withdrew(): void {
    const { now } = this.#environment.timers
    for (const history of this.#histories.values()) history.memberSince = Math.min(history.memberSince, now)
    this.#probations.clear()
  }

  /** Called for a datagram from a node that is neither member nor candidate. Returns true if it must be ignored. */
  keepsOut(processor: Processor): boolean {
    const { timers } = this.#environment
    const probation = this.#probations.get(processor)
    if (probation === undefined || probation.isOver || this.#isNeeded) return false
    probation.heardAt = timers.now
    if (!timers.isRunning(RingTimer.probation)) timers.startIn(RingTimer.probation, 0)
    return true
  }

  /** Returns the nodes on probation that the ring needs, and that are running. */
  needed(): Processor[] {
    const answering = this.#answering()
    return answering.length > 0 && this.#isNeeded ? answering : []
  }

  /** Starts a ring with the nodes on probation that are running. Returns false if there are none. */
  admitAnswering(): boolean {
    return this.#membership.readmit(this.#answering())
  }

  /** Handles the 'probation' timer. */
  probe(): void {
    const { timers } = this.#environment
    const membership = this.#membership
    const { state, ring, messages, members } = membership
    if ((state === 'operational' || state === 'gather') && membership.readmit(this.needed())) return
    const isNeeded = this.#isNeeded
    for (const [processor, { isOver, heardAt, cause, probeValues }] of this.#probations) {
      // A dead node gets no probes.
      if (isOver || timers.now - heardAt > timers.parameters.tokenTimeoutMs || membership.expects(processor)) continue
      const isSlow = cause === 'slow'
      if (!isNeeded) messages.sendProbeWith(ring, processor, Probe.probation, probeValues)
      const intervalMs = isSlow
        ? reportIntervalMs(members.length)
        : timers.parameters.tokenTimeoutMs / PROBES_PER_TOKEN_TIMEOUT
      timers.startIn(
        RingTimer.probation,
        Math.min(PROBE_MS, intervalMs, timers.remaining(RingTimer.probation, timers.now)),
      )
    }
  }

  answerCame(answer: MergeDetect): void {
    const { timers, doubt, event, lower } = this.#environment
    const { now } = timers
    const membership = this.#membership
    const { systemFrom: processor, nodeId, values } = answer
    const probation = this.#probations.get(processor)
    if (probation === undefined || probation.isOver) return
    const { cause } = probation
    // rule: readmit-no-sooner-than-libknet
    const from = (cause === 'timeout' || cause === 'restarted' ? lower.signs?.libknetUpAt?.(nodeId) : 0) ?? 0
    const starts = probation.answered(now, values?.[0] ?? 0, doubt.attentiveMs(now), from)
    this.#recordFailures(processor, probation)
    const { waitMs, failures, restarts } = probation
    if (starts && !probation.hasPassed && (waitMs > 0 || restarts > 0)) {
      probation.isReported = true
      const facts = { nodeId, cause, failures, restarts }
      event({ kind: 'readmissionDelayed', ...facts, waitMs: Math.round(waitMs + Math.max(0, from - now)) })
    }
    // A C daemon admits a node in GATHER too.
    if (membership.state !== 'operational' && (membership.state !== 'gather' || waitMs > 0)) return
    const isSettingOff = membership.features.without(membership.members, Feature.slowNodes).length > 0
    // rule: setting-off-ends-wait
    const isWaived = cause === 'slow' && isSettingOff
    if (cause === 'slow' && !isWaived) {
      // After the limit, one member's word is enough.
      if (probation.hasReachedLimit || (probation.hasPassed && this.#hasPassedOnAll(processor, probation))) {
        probation.restart()
        membership.readmit([processor])
      }
    } else if (isWaived || probation.hasPassed) {
      probation.isOver = true
      membership.messages.sendProbeWith(membership.ring, processor, Probe.probation, [0])
      // With a target, the answer would count as a request to merge, even if the node is still cut from another member.
      membership.otherRings.receiveMergeDetect({ ...answer, targetNodeId: 0 })
    }
  }

  /** Records another member's report that a slow node has passed. */
  passCame(member: Processor, processor: Processor): void {
    if (this.#membership.members.includes(member))
      this.#probations.get(processor)?.passedAt.set(member, this.#environment.timers.now)
  }

  /** Called when a slow node has passed here. Only the representative can return true; the others report to it. */
  #hasPassedOnAll(processor: Processor, { passedAt, gapMs }: Probation): boolean {
    const { now } = this.#environment.timers
    const { members, messages, ring, isRepresentative } = this.#membership
    if (!isRepresentative) {
      messages.sendProbe(ring, members[0] as Processor, Probe.probationPassed, processor)
      return false
    }
    // rule: slow-node-passes-on-all
    return members.slice(1).every(member => now - (passedAt.get(member) ?? Number.NEGATIVE_INFINITY) <= gapMs)
  }

  get #isNeeded(): boolean {
    return !this.canDoWithout(this.#membership.responsiveCandidates())
  }

  #answering(): Processor[] {
    const since = this.#environment.timers.now - ANSWERING_MS
    return [...this.#probations].flatMap(([processor, probation]) =>
      !probation.isOver && probation.hasAnsweredSince(since) ? processor : [],
    )
  }
}
