// Finds out which members a late token is waiting for, for the log and the metrics. It removes no member. In: the
// first repeat of a token, the 'rollCall' timer and the next token. Out: probes to the members that are silent, and one
// event after the stall. It does nothing while tokens arrive on time.

import { Feature, Probe, type Processor } from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'
import type { Membership } from '../membership/membership.js'
import { RingTimer } from '../timers.js'

/** Lost packets and ordinary scheduling delays are over before the first probe. */
const FIRST_PROBE_MS = 50
/** The probe interval is this, or a quarter of the stall so far. */
const PROBE_MIN_MS = 20
const PROBE_SHARE = 0.25
/** A member is reported if it was silent for at least this long, which is four probes, and for most of the stall. */
const SILENT_MIN_MS = 125
/** If this node was itself paused for this share of a stall, the silence of the others means nothing. */
const PAUSED_SHARE = 0.25

interface Stall {
  readonly since: number
  /** How long each member is known to have been silent. Members that cannot be probed may be missing. */
  readonly silentMs: Map<Processor, number>
  dueAt: number
  pausedMs: number
}

export class RollCall {
  readonly #environment: RingEnvironment
  readonly #membership: Membership
  #stall: Stall | undefined

  constructor(environment: RingEnvironment, membership: Membership) {
    this.#environment = environment
    this.#membership = membership
  }

  tokenRepeated(): void {
    const { timers } = this.#environment
    if (this.#stall !== undefined || this.#membership.state !== 'operational') return
    this.#stall = { since: timers.now, silentMs: new Map(), dueAt: timers.now + FIRST_PROBE_MS, pausedMs: 0 }
    timers.start(RingTimer.rollCall, this.#stall.dueAt)
  }

  /** Handles the 'rollCall' timer. */
  probe(): void {
    const { timers, lower, wire, self } = this.#environment
    const { members, features, messages, ring } = this.#membership
    const { signs } = lower
    const stall = this.#stall
    if (stall === undefined || signs === undefined) return
    const lateMs = timers.now - stall.since
    stall.pausedMs += timers.now - stall.dueAt
    stall.dueAt = timers.now + Math.max(PROBE_MIN_MS, PROBE_SHARE * lateMs)
    for (const member of members) {
      const nodeId = wire.nodeIdOf(member)
      // A C daemon answers only the pings of knet.
      const answersProbes = features.has(member, Feature.probation) === true && timers.parameters.usesDeathNotices
      const heardAt = signs.heardAt(nodeId)
      // Without a nodelist, the transport may not track this member.
      if (member === self || !Number.isFinite(heardAt)) continue
      const isHeard = heardAt > stall.since
      if (isHeard && !stall.silentMs.has(member)) stall.silentMs.set(member, 0)
      if (isHeard || !(answersProbes || signs.ping !== undefined)) continue
      stall.silentMs.set(member, lateMs)
      if (answersProbes) messages.sendProbe(ring, member, Probe.question)
      else signs.ping?.(nodeId)
      timers.start(RingTimer.rollCall, stall.dueAt)
    }
  }

  tokenCame(): void {
    if (this.#stall === undefined) return
    this.#report(this.#stall)
    this.cancel()
  }

  /** Called when the ring ends. Its membership change is explained instead. */
  cancel(): void {
    this.#stall = undefined
    this.#environment.timers.cancel(RingTimer.rollCall)
  }

  #report({ since, silentMs, pausedMs }: Stall): void {
    const { timers, event } = this.#environment
    const stallMs = timers.now - since
    const silent = [...silentMs].flatMap(([member, ms]) => (ms >= Math.max(SILENT_MIN_MS, stallMs / 2) ? member : []))
    if (silent.length === 0 || pausedMs > PAUSED_SHARE * stallMs) return
    const responsive = silentMs.size - silent.length
    event({ kind: 'tokenStalled', silent: this.#membership.nodeIds(silent), responsive, stallMs })
  }
}
