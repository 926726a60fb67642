// Detects a member that has crashed and restarted before the timeouts removed it: its joins announce another death
// notice. Such a node is never absent, so in a crash loop it would escape readmission.ts. In: joins. Out: the members
// that have restarted, and a verdict on one that has failed before or has stalled the ring.

import { Feature, type Join, type Processor } from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'
import type { Membership } from './membership.js'
import { SENDERS_MAX } from './peer-features.js'

/** A member counts as running if one of its joins has arrived within this many join intervals. */
const RECENT_JOINS = 3

interface Run {
  /** The hash of the death notice, which identifies one run of a daemon. */
  readonly id: string | undefined
  readonly runId: number | undefined
  readonly at: number
  readonly ringSeq: number
  readonly failed: readonly Processor[]
}

export class Restarts {
  readonly #environment: RingEnvironment
  readonly #membership: Membership
  /** The runs that formed the installed ring, and those that have sent joins since. */
  #installed = new Map<Processor, Run>()
  #latest = new Map<Processor, Run>()
  #installedAt = 0
  /** When each restarted member was first noticed. */
  readonly #noticedAt = new Map<Processor, number>()
  /** When the first join of this membership change arrived in GATHER. */
  #gatheringSince = Number.POSITIVE_INFINITY

  constructor(environment: RingEnvironment, membership: Membership) {
    this.#environment = environment
    this.#membership = membership
  }

  has(processor: Processor): boolean {
    return this.#noticedAt.has(processor)
  }

  /**
   * A time at which a node that has failed in this change was still running. Only a later start is a restart.
   *
   * A new node that only the others have heard may have started at any time until now. For a member, the time must be
   * recent: after days, a clock that is a little slow makes its uptime too short.
   */
  lastSeenAt(processor: Processor, wasMember: boolean): number {
    const { now, parameters } = this.#environment.timers
    if (!wasMember) return /* rule: first-start-is-no-restart */ this.#latest.get(processor)?.at ?? now
    return Math.max(this.#installedAt, Math.min(now, this.#gatheringSince) - 2 * parameters.tokenTimeoutMs)
  }

  ringInstalled(): void {
    this.#installedAt = this.#environment.timers.now
    const { runs } = this.#membership
    // If the last join was a delayed one of an earlier run, the member's next join would look like a restart.
    // rule: delayed-join-is-no-member
    this.#installed = new Map([...this.#latest].filter(([sender, { runId }]) => runs.isInRing(sender, runId, true)))
    this.#latest = new Map()
    this.#noticedAt.clear()
    this.#gatheringSince = Number.POSITIVE_INFINITY
  }

  /** Called for each join. Returns true if the join must be ignored. */
  rejects({ systemFrom: sender, notes, failedList, ringSeq }: Join): boolean {
    const { timers, event, wire } = this.#environment
    const { now, parameters } = timers
    const membership = this.#membership
    const { state, members, readmission, features } = membership
    const id = notes?.deathNotice?.hash.join()
    const before = this.#installed.get(sender)?.id
    if (this.#latest.size < SENDERS_MAX || this.#latest.has(sender))
      this.#latest.set(sender, { id, runId: notes?.deathNotice?.runId, at: now, ringSeq, failed: [...failedList] })
    // An operational ring is interrupted by the join itself, unless that is a delayed one of an earlier run.
    if (state !== 'gather' || !members.includes(sender)) return false
    this.#gatheringSince = Math.min(this.#gatheringSince, now)
    if (id === undefined || before === undefined || id === before) return false
    if (!this.has(sender)) event({ kind: 'memberRestarted', nodeId: wire.nodeIdOf(sender) })
    const noticedAt = this.#noticedAt.get(sender) ?? now
    this.#noticedAt.set(sender, noticedAt)
    if (!membership.expects(sender) || !features.has(sender, Feature.probation)) return false
    const others = membership.candidates().filter(other => other !== sender)
    // Members can remember different failures. If only 1 removes the restarted node 3, then 3 lists 1 as failed, and 2
    // must not side with 3.
    // rule: restarted-node-displaces-no-member
    const accusesMember = failedList.some(other => others.includes(other))
    const mustWait = readmission.failuresOf(sender) > 0 || accusesMember || this.#isLate(sender, noticedAt)
    if (!mustWait || !readmission.canDoWithout(others)) return false
    // Only members of one ring accept each other's verdicts, so during a merge the round would end without consensus.
    // rule: no-restart-verdict-in-merge
    if (membership.keptOut.wasByAny || others.some(other => !members.includes(other))) return false
    // If another member is unresponsive or has restarted too, the ring may need this node.
    const since = now - RECENT_JOINS * parameters.joinMs
    if (!others.every(other => this.#acceptsVerdict(other, sender, since))) return noticedAt > since
    membership.removeRestarted(sender)
    return true
  }

  /** Whether a member has sent a join since that time, and shows no sign of a restart or has the same verdict. */
  #acceptsVerdict(member: Processor, restarted: Processor, since: number): boolean {
    const latest = this.#latest.get(member)
    if (latest === undefined || latest.at <= since || this.has(member)) return false
    const isSameRun = latest.id !== undefined && latest.id === this.#installed.get(member)?.id
    if (isSameRun || latest.failed.includes(restarted)) return true
    // `has` misses a restart if its join interrupted the ring, or if no join of the earlier run was recorded.
    // rule: second-restart-prevents-verdict
    return this.#membership.isOwnRingSequence(latest.ringSeq)
  }

  /**
   * Whether the ring had already broken, and a C daemon would not hear the node yet. Another crash would then stall
   * this ring a second time, but not a ring of C daemons.
   */
  #isLate(restarted: Processor, noticedAt: number): boolean {
    const { timers, wire, lower } = this.#environment
    const hadBroken = noticedAt - this.#gatheringSince > RECENT_JOINS * timers.parameters.joinMs
    // rule: late-restart-waits
    return hadBroken && (lower.signs?.libknetUpAt?.(wire.nodeIdOf(restarted)) ?? 0) > timers.now
  }
}
