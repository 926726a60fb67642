// Names the nodes that slow the ring down or keep failing. In: the events of the ring, and the records of membership
// changes. Out: rate-limited log lines, and a report. It has no timer and does not affect the ring. A sick node sees
// trouble with all its peers, so a peer is named only by a node that is in contact with the others.

import { durationText } from '../../base/duration.js'
import type { LogSink } from '../../base/log-types.js'
import type { TotemEvent } from '../../engine/totem/events.js'
import { type Departure, departureOf, hasDeathNotice } from './departure.js'
import type { MembershipRecord } from './membership-record.js'
import {
  type KeptOutNode,
  keptOutSentence,
  type Sickness,
  type SickReason,
  type SickReport,
  type Suspect,
  sicknessSentence,
} from './sickness.js'
import { TokenLosses } from './token-losses.js'
import { nodes, sentence } from './words.js'

/** The same line is logged at most once in this time. */
export const LOG_INTERVAL_MS = 60_000
/**
 * The incidents that make a node sick, and the time without one after which they are forgotten. Kubernetes waits up to
 * five minutes before it restarts a container.
 */
const RULES: Readonly<Record<SickReason, { readonly count: number; readonly forgetMs: number }>> = {
  packet_loss: { count: 1, forgetMs: 60_000 },
  unresponsive: { count: 3, forgetMs: 60_000 },
  flapping: { count: 3, forgetMs: 360_000 },
  crash_loop: { count: 3, forgetMs: 360_000 },
}
/** A node that is not back this long after its wait has stopped answering. A slow one may wait for other members. */
const OVERDUE_MS = 5000
const SLOW_OVERDUE_MS = 60_000
/** The departures that point at the departed node, if most members stay together. */
const FAILURES: readonly Departure[] = ['frozen', 'silent', 'gone', 'stuck', 'deaf', 'lossy', 'slow']

/** A ring that has broken sooner than this may not have been installed on all members. */
const INSTALLED_MS = 100

const LACKS = {
  quorum: 'quorum',
  majority: 'a majority of the votes',
  services: 'a majority for the coordination services',
  leases: 'leases for locks: a coordination service is starting',
} as const

type EventOf<Kind> = Extract<TotemEvent, { kind: Kind }>
type Incident = Omit<Sickness, 'reason' | 'count'>

export interface SickNodesOptions {
  readonly nodeId: number
  /** Returns the number of token visits so far, without those at which the token was held. */
  readonly rotations: () => number
  readonly log: LogSink
}

export class SickNodes {
  readonly #options: SickNodesOptions
  readonly #losses = new TokenLosses()
  readonly #findings = new Recent<string, Sickness>()
  readonly #keptOut = new Recent<number, KeptOutNode>()
  readonly #removedAsSlow = new Recent<number, number>()
  readonly #logged = new Recent<string, true>()
  readonly #stallsMs = new Recent<number, number>()
  /** The restarts that are accounted for since each node was last a member: by a counted crash, or by a command. */
  readonly #absentCrashes = new Recent<number, number>()
  /** The absent nodes that an administrator has killed or removed. The ring cannot tell that from a crash. */
  readonly #stoppedByOrder = new Recent<number, true>()
  #holds = 0
  #changedAt = Number.NEGATIVE_INFINITY

  constructor(options: SickNodesOptions) {
    this.#options = options
  }

  report(now: number): SickReport {
    const found = this.#findings.values(now).filter(one => this.#isReported(now, one))
    return {
      localNodeId: this.#options.nodeId,
      sick: found,
      keptOut: this.#keptOut.values(now),
      removedAsSlow: this.#removedAsSlow.values(now),
    }
  }

  /** Drops what was found about a node that an administrator has removed from the nodelist. */
  forget(now: number, nodeId: number): void {
    for (const one of this.#findings.values(now)) {
      if (one.nodeId === nodeId || one.from === nodeId) this.#findings.delete(keyOf(one.reason, one))
    }
    this.#keptOut.delete(nodeId)
    this.#removedAsSlow.delete(nodeId)
  }

  /** How long a node has stalled the ring since this node started. */
  stallMsOf(now: number, nodeId: number): number {
    return this.#stallsMs.get(now, nodeId) ?? 0
  }

  take(now: number, event: TotemEvent): void {
    const { nodeId, rotations, log } = this.#options
    switch (event.kind) {
      case 'tokenHeld':
        this.#holds++
        break
      case 'tokenRecovered': {
        const located = this.#losses.add(now, rotations() + this.#holds, event.from, event.to, event.delayMs)
        if (located !== undefined) this.#count(now, 'packet_loss', located)
        break
      }
      case 'tokenStalled':
        for (const suspect of this.#suspectsOf(event))
          this.#count(now, 'unresponsive', { ...suspect, stallMs: event.stallMs })
        break
      case 'slowNodeRemoved': {
        this.#removedAsSlow.set(event.nodeId, event.nodeId, now + SLOW_OVERDUE_MS)
        const cut = event.cutFrom.length === 0 ? '' : `: it has no connection to ${nodes(event.cutFrom)}`
        const cause = event.dropsMessages ? ': its network passes the token but drops messages; check the MTU' : cut
        const text = `node ${event.nodeId} was removed, because it stalled the ring for ${durationText(event.stallMs)}${cause}`
        log('warning', 'TOTEM', `${sentence(text)} node=${event.nodeId} stall_ms=${event.stallMs}`)
        break
      }
      case 'slowNodeKept': {
        const text = `No response from ${nodes(event.nodeIds)}. No node is removed early, because the rest would lack ${LACKS[event.lacking]}.`
        this.#warn(now, event.kind, () => text)
        break
      }
      case 'slowNodesUnsupported':
        this.#warn(
          now,
          event.kind,
          () =>
            `Slow nodes are not removed, because remove_slow_nodes is not set or not supported on ${nodes(event.nodeIds)}.`,
        )
        break
      case 'readmissionDelayed':
        this.#delayed(now, event)
        break
      case 'keptOut':
        this.#keepOut(now, { nodeId, cause: 'unknown', waitMs: event.waitMs }, `by=${event.by}`)
        break
      case 'readmitted':
        log('notice', 'TOTEM', `Node ${event.nodeId} was readmitted after ${durationText(event.absentMs)}.`)
        break
    }
  }

  /** Counts the failures in a membership change. Returns the nodes that are in a crash loop. */
  changed(now: number, record: MembershipRecord): number[] {
    const { before, after, joined, left, unannounced, localNodeId } = record
    if (before?.members.join() !== after.members.join()) this.#losses.clear()
    const isMajority = 2 * unannounced.length < (before?.members.length ?? 0)
    // If a change is interrupted, healthy members reach the next ring from different rings.
    const wasInterrupted =
      now - record.tookMs - this.#changedAt < INSTALLED_MS ||
      record.grounds.some(({ kind }) => kind.endsWith('InRecovery'))
    this.#changedAt = now
    for (const nodeId of left) {
      const how = departureOf(record, nodeId)
      const hasCrashed = how === 'ended' || how === 'restarted'
      const incident = { nodeId, stallMs: record.tookMs }
      const hasFailed = FAILURES.includes(how) || (how === 'separated' && !wasInterrupted)
      const wasOrdered = how === 'killed' || how === 'removed'
      this.#absentCrashes.set(nodeId, hasCrashed || wasOrdered ? 1 : 0)
      if (wasOrdered) this.#stoppedByOrder.set(nodeId, true)
      if (hasCrashed) this.#countCrash(now, incident, hasDeathNotice(record, nodeId))
      else if (isMajority && hasFailed) this.#count(now, 'flapping', incident)
      else if (how === 'left') this.#findings.delete(keyOf('crash_loop', incident))
    }
    for (const nodeId of joined) {
      this.#keptOut.delete(nodeId)
      this.#removedAsSlow.delete(nodeId)
      this.#stoppedByOrder.delete(nodeId)
    }
    if (joined.length > 0) this.#keptOut.delete(localNodeId)
    return this.report(now).sick.flatMap(({ reason, nodeId }) => (reason === 'crash_loop' ? nodeId : []))
  }

  #suspectsOf({ silent, responsive }: EventOf<'tokenStalled'>): Suspect[] {
    const local = this.#options.nodeId
    if (responsive >= silent.length) return silent.map(nodeId => ({ nodeId }))
    if (responsive === 0 && silent.length > 1) return [{ nodeId: local }]
    return silent.map(nodeId => ({ nodeId, from: local }))
  }

  #delayed(now: number, { nodeId, cause, failures, restarts, waitMs }: EventOf<'readmissionDelayed'>): void {
    if (restarts > (this.#absentCrashes.get(now, nodeId) ?? 0)) {
      this.#absentCrashes.set(nodeId, restarts)
      this.#stoppedByOrder.delete(nodeId)
      this.#countCrash(now, { nodeId, stallMs: 0 }, false)
    }
    let why: KeptOutNode['cause'] = cause
    if (this.#stoppedByOrder.get(now, nodeId)) why = 'stopped'
    else if (this.#has(now, 'crash_loop', nodeId)) why = 'crash_loop'
    else if (restarts > 0 && cause === 'timeout') why = 'restarted'
    const isGuess = why === 'crash_loop' && this.#findings.get(now, keyOf(why, { nodeId }))?.isGuess
    this.#keepOut(now, { nodeId, cause: why, waitMs, ...(isGuess && { isGuess }) }, `failures=${failures}`)
  }

  #keepOut(now: number, node: KeptOutNode, facts: string): void {
    const { nodeId, cause, waitMs } = node
    this.#keptOut.set(
      nodeId,
      node,
      now + waitMs + (cause === 'slow' || cause === 'unknown' ? SLOW_OVERDUE_MS : OVERDUE_MS),
    )
    this.#warn(
      now,
      `kept out ${nodeId} ${cause}`,
      () => `${sentence(keptOutSentence(node, this.#options.nodeId))} node=${nodeId} wait_ms=${waitMs} ${facts}`,
    )
  }

  /** A crash loop is a guess until one of its crashes is proven. */
  #countCrash(now: number, incident: Incident, isProven: boolean): void {
    const earlier = this.#findings.get(now, keyOf('crash_loop', incident))
    const isGuess = !isProven && (earlier === undefined || earlier.isGuess)
    this.#count(now, 'crash_loop', { ...incident, ...(isGuess && { isGuess }) })
  }

  #count(now: number, reason: SickReason, incident: Incident): void {
    const { nodeId, from } = incident
    const key = keyOf(reason, incident)
    // A crash without a death notice counts as flapping at first.
    const earlier = reason === 'crash_loop' ? this.#findings.get(now, keyOf('flapping', incident)) : undefined
    const { count = 0, stallMs = earlier?.stallMs ?? 0 } = this.#findings.get(now, key) ?? {}
    const sickness = { ...incident, reason, count: count + 1, stallMs: stallMs + incident.stallMs }
    if (this.#isSideEffect(now, sickness)) return
    this.#findings.set(key, sickness, now + RULES[reason].forgetMs)
    if (from === undefined) this.#stallsMs.set(nodeId, this.stallMsOf(now, nodeId) + incident.stallMs)
    if (this.#isReported(now, sickness)) this.#warn(now, key, () => logLine(sickness, this.#options.nodeId))
  }

  /** Whether another finding accounts for this one. */
  #isSideEffect(now: number, { reason, nodeId, from }: Sickness): boolean {
    const isLossy = (id: number): boolean => this.#has(now, 'packet_loss', id)
    if (reason === 'unresponsive') return isLossy(this.#options.nodeId) || isLossy(nodeId)
    return from !== undefined && (isLossy(nodeId) || isLossy(from))
  }

  #isReported(now: number, sickness: Sickness): boolean {
    const { reason, nodeId, count } = sickness
    if (reason === 'flapping' && this.#has(now, 'crash_loop', nodeId)) return false
    return count >= RULES[reason].count && !this.#isSideEffect(now, sickness)
  }

  #has(now: number, reason: SickReason, nodeId: number): boolean {
    return (this.#findings.get(now, keyOf(reason, { nodeId }))?.count ?? 0) >= RULES[reason].count
  }

  #warn(now: number, key: string, text: () => string): void {
    if (this.#logged.get(now, key)) return
    this.#logged.set(key, true, now + LOG_INTERVAL_MS)
    this.#options.log('warning', 'TOTEM', text())
  }
}

function keyOf(reason: SickReason, { nodeId, from }: Suspect): string {
  return `${reason} ${nodeId} ${from}`
}

function logLine(sickness: Sickness, localNodeId: number): string {
  const { nodeId, from, reason, stallMs } = sickness
  const where = from === undefined ? `node=${nodeId}` : `from=${from} to=${nodeId}`
  return `${sentence(sicknessSentence(sickness, localNodeId))} ${where} reason=${reason} stall_ms=${Math.round(stallMs)}`
}

// A bounded map whose entries expire. It takes the time as an argument, and needs no timer.

/** Room for a few entries per member of the largest ring. Beyond it, the entry that was set longest ago is dropped. */
export const RECENT_MAX = 2048

export class Recent<Key, Value> {
  readonly #entries = new Map<Key, { readonly value: Value; readonly until: number }>()

  get(now: number, key: Key): Value | undefined {
    const entry = this.#entries.get(key)
    return entry !== undefined && now < entry.until ? entry.value : undefined
  }

  values(now: number): Value[] {
    return [...this.#entries.values()].filter(({ until }) => now < until).map(({ value }) => value)
  }

  set(key: Key, value: Value, until = Number.POSITIVE_INFINITY): void {
    this.#entries.delete(key)
    this.#entries.set(key, { value, until })
    if (this.#entries.size > RECENT_MAX) this.#entries.delete(this.#entries.keys().next().value!)
  }

  delete(key: Key): void {
    this.#entries.delete(key)
  }
}
