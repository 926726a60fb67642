// The heartbeat of one link: periodic pings and their pongs (spec: knet 6.3, 6.4). In: the time and pongs. Out: when to
// ping, whether the link is up, and its latency, jitter and loss. It knows nothing about packet formats or other links.
//
// Each pong counts once, and only if it answers one of this node's pings within the ping timeout. An unanswered ping
// is repeated many times before that timeout, so packet loss does not take a link down, but a one-way cut does.

import type { KnetLinkParameters, KnetLinkStats } from './types.js'

/** Maximum number of pings that are waiting for an answer. */
const PINGS_KEPT = 128
/** Packet loss is computed over this many recent pings, so it tracks the network within seconds. */
const LOSS_PINGS = 32
const ALL_LOST = 1000
/** This many consecutive lost pings count as an outage: the peer was unreachable or not running. */
const OUTAGE = 5
/**
 * If a link is a peer's only usable one, its timeout is multiplied by this factor, which decreases by one each second.
 */
const TIMEOUT_FACTOR = 10
const FACTOR_STEP_MS = 1000
/** Weight of a sample in the mean deviation (RFC 3550, section 6.4.1). */
const JITTER_WEIGHT = 1 / 16

/** The repeats of an unanswered ping. With 50 % loss in each direction, all of them fail once in a million times. */
const REPEATS = 48
/** The first repeat waits for this many repeat intervals, so that a peer that is merely busy gets none. */
const FIRST_REPEAT_STEPS = 16
const REPEAT_MIN_MS = 2
/** A ping is lost once the pong arrives for a ping that was sent this much later. */
const REORDERING_MS = 50

/**
 * A `timed` ping restarts the ping interval, and is repeated until a pong arrives. An `untimed` one announces the
 * sequence number. An `extra` one only measures; on the wire it is a timed ping.
 */
export type PingKind = 'timed' | 'untimed' | 'extra'

const Fate = { none: 0, waiting: 1, answered: 2 } as const

export class Heartbeat {
  connected = false
  /** The send time of the newest ping whose pong has arrived. */
  confirmedAt = Number.NEGATIVE_INFINITY
  /** The send time of the first answered ping after the last outage, even if an extended timeout kept the link up. */
  resumedAt = Number.NEGATIVE_INFINITY
  lastRoundTripMs = 0
  /** The number of pings that were sent after the newest answered one. */
  inFlight = 0
  /** The number of recent pings that `takeOutcomes` has not returned. */
  #undecided = 0
  #parameters: KnetLinkParameters
  readonly #stats: KnetLinkStats
  /** The timestamps of recent pings, in microseconds. */
  readonly #stamps = new Float64Array(PINGS_KEPT)
  readonly #fates = new Uint8Array(PINGS_KEPT)
  /** 1 for a ping that does not count as loss, because something else explains a missing pong. */
  readonly #excused = new Uint8Array(PINGS_KEPT)
  /** Whether the pings are excused until the next pong. */
  #isInterrupted = false
  #next = 0
  #nextPing: number
  #lastPong = Number.NEGATIVE_INFINITY
  #repeatAt = Number.POSITIVE_INFINITY
  #repeats = 0
  #pongs = 0
  #latencyMs = 0
  #samples = 0
  #lastLatency = 0
  /** When the timeout multiplier (TIMEOUT_FACTOR) started to decrease. */
  #factorSince: number

  constructor(now: number, parameters: KnetLinkParameters, stats: KnetLinkStats) {
    this.#parameters = parameters
    this.#stats = stats
    this.#nextPing = now
    this.#factorSince = now
  }

  setParameters(parameters: KnetLinkParameters, now: number): void {
    if (parameters.pingTimeoutMs < this.#parameters.pingTimeoutMs) {
      // The last pong dates from the old, longer interval and may already exceed the new timeout.
      this.#nextPing = now
      if (this.connected) this.#lastPong = Math.max(this.#lastPong, now)
    }
    this.#parameters = parameters
    this.#nextPing = Math.min(this.#nextPing, now + parameters.pingIntervalMs)
  }

  /** Mean latency, in ms. */
  get latencyMs(): number {
    return this.#latencyMs
  }

  /** Whether any pong has arrived since the link last went down. */
  get answered(): boolean {
    return this.#pongs > 0
  }

  /** The ping timeout, in ms, if another link can replace this one. */
  get allowanceMs(): number {
    return this.#parameters.pingTimeoutMs + 2 * this.#latencyMs
  }

  /** The send time of the oldest ping in flight, or Infinity. */
  get inFlightSince(): number {
    return this.inFlight === 0 ? Number.POSITIVE_INFINITY : this.#stamps[this.#recent(this.inFlight)]! / 1000
  }

  /**
   * Returns, for each ping whose outcome has become known, whether it was lost. It uses no timeout, so a paused peer or
   * a long queue loses none.
   */
  takeOutcomes(): boolean[] {
    const outcomes: boolean[] = []
    for (; this.#undecided > 0; this.#undecided--) {
      const place = this.#recent(this.#undecided)
      const isLost = this.#fates[place] === Fate.waiting
      if (isLost && this.#stamps[place]! / 1000 > this.confirmedAt - REORDERING_MS) break
      outcomes.push(isLost)
    }
    return outcomes
  }

  /** Delays the next routine ping. */
  postpone(ms: number): void {
    this.#nextPing += ms
  }

  nextPing(): number {
    return this.#nextPing
  }

  /** Returns when an unanswered ping is repeated, or Infinity. */
  nextRepeat(): number {
    return this.connected && this.#repeats < REPEATS ? this.#repeatAt : Number.POSITIVE_INFINITY
  }

  /** The interval that spreads the repeats over the time between a ping and the link's timeout. */
  get #repeatMs(): number {
    const { pingTimeoutMs, pingIntervalMs } = this.#parameters
    return Math.max(REPEAT_MIN_MS, (pingTimeoutMs - pingIntervalMs) / (FIRST_REPEAT_STEPS + REPEATS))
  }

  /** Returns the time at which the link goes down unless a pong arrives, or Infinity if the link is not up. */
  deadline(now: number, alone: boolean): number {
    if (!this.connected) return Number.POSITIVE_INFINITY
    const factor = alone ? Math.max(1, TIMEOUT_FACTOR - Math.floor((now - this.#factorSince) / FACTOR_STEP_MS)) : 1
    return this.#lastPong + this.#parameters.pingTimeoutMs * factor + 2 * this.#latencyMs
  }

  /** Extends the deadline by `ms` after this process was paused, so that the pause does not count as missing pongs. */
  forgive(now: number, ms: number): void {
    // Cap the time of the last pong at `now`, because a queued pong may already have been processed.
    this.#lastPong = Math.min(now, this.#lastPong + ms)
    // This node's own socket may have overflowed, and the extended deadline would hide an outage of the peer.
    if (ms >= this.#parameters.pingIntervalMs) this.interrupted()
  }

  /** Pongs are missing for a known reason, such as a closed port. Until the next pong, no ping counts as loss. */
  interrupted(): void {
    this.#isInterrupted = true
    this.#excuse(this.inFlight)
  }

  /** The peer's daemon has just started, so any earlier ping may have found no daemon. */
  peerStarted(): void {
    this.#excuse(PINGS_KEPT)
    this.#measureLoss()
  }

  #excuse(newest: number): void {
    for (let age = 1; age <= newest; age++) this.#excused[this.#recent(age)] = 1
  }

  /** Records an outgoing ping and returns its timestamp in microseconds, which is unique on this link. */
  pinged(now: number, kind: PingKind): number {
    if (now >= this.#repeatAt) {
      this.#repeats++
      this.#repeatAt = now + this.#repeatMs
    }
    if (kind === 'timed') {
      this.#nextPing = now + this.#parameters.pingIntervalMs
      // rule: repeat-lost-pings
      this.#repeatAt = Math.min(this.#repeatAt, now + FIRST_REPEAT_STEPS * this.#repeatMs + 2 * this.#latencyMs)
    }
    const before = this.#stamps[this.#recent(1)]!
    const stamp = Math.max(Math.floor(now * 1000), before + 1)
    const place = this.#next
    this.#next = (place + 1) % PINGS_KEPT
    this.#stamps[place] = stamp
    this.#fates[place] = Fate.waiting
    this.#excused[place] = Number(this.#isInterrupted)
    this.inFlight = Math.min(PINGS_KEPT, this.inFlight + 1)
    this.#undecided = Math.min(PINGS_KEPT, this.#undecided + 1)
    return stamp
  }

  /** Processes a pong. Returns true if it brings the link up. */
  ponged(now: number, stamp: number): boolean {
    const place = this.#placeOf(stamp)
    if (place < 0) return false
    this.#fates[place] = Fate.answered
    this.#isInterrupted = false
    const latency = Math.max(0, now - stamp / 1000)
    if (this.connected ? now > this.#lastPong + this.allowanceMs : !this.answered) {
      this.resumedAt = now - Math.min(latency, this.#parameters.pingTimeoutMs)
      // An outage is over. It can have few pings, because none is repeated while the link is down.
      this.#excuse(this.inFlight)
    }
    this.#lastPong = Math.max(this.#lastPong, now)
    this.lastRoundTripMs = latency
    this.inFlight = Math.min(this.inFlight, (this.#next + PINGS_KEPT - 1 - place) % PINGS_KEPT)
    this.confirmedAt = Math.max(this.confirmedAt, stamp / 1000)
    this.#repeatAt = Number.POSITIVE_INFINITY
    this.#repeats = 0
    if (latency > this.#parameters.pingTimeoutMs) return false
    this.#measure(latency)
    if (this.connected) return false
    if (this.#pongs < this.#parameters.pongCount) {
      this.#pongs++
      return false
    }
    this.up(now)
    return true
  }

  up(now: number): void {
    this.connected = true
    this.#undecided = 0
    this.#lastPong = now
    this.#stats.up_count++
  }

  /** Marks the link as down. */
  down(now: number): void {
    if (this.connected) this.#stats.down_count++
    this.connected = false
    this.#stats.loss = ALL_LOST
    this.#pongs = 0
    this.#factorSince = now
  }

  /** Updates the loss statistics, and resets the pong count of a link that timed out while it was coming up. */
  expire(now: number): void {
    if (!this.connected && this.#pongs > 0 && now > this.#lastPong + this.allowanceMs) this.#pongs = 0
    this.#measureLoss()
  }

  /** The index of the `age`th newest ping, counted from 1. */
  #recent(age: number): number {
    return (this.#next + PINGS_KEPT - age) % PINGS_KEPT
  }

  #placeOf(stamp: number): number {
    for (let i = 1; i <= PINGS_KEPT; i++) {
      const place = this.#recent(i)
      if (this.#stamps[place] === stamp) return this.#fates[place] === Fate.waiting ? place : -1
      if (this.#stamps[place]! < stamp) return -1
    }
    return -1
  }

  #measure(latencyMs: number): void {
    const stats = this.#stats
    this.#samples = Math.min(this.#samples + 1, Math.max(1, this.#parameters.pingPrecision))
    this.#latencyMs += (latencyMs - this.#latencyMs) / this.#samples
    const us = Math.round(latencyMs * 1000)
    if (stats.latency_samples > 0) {
      const deviation = Math.abs(us - this.#lastLatency)
      stats.jitter += (deviation - stats.jitter) * JITTER_WEIGHT
    }
    this.#lastLatency = us
    stats.latency_min = Math.min(stats.latency_min, us)
    stats.latency_max = Math.max(stats.latency_max, us)
    stats.latency_samples++
    stats.latency_ave = Math.round(this.#latencyMs * 1000)
  }

  /** Updates the loss statistics. A ping is lost only once a later one has a pong: the peer may be paused. */
  #measureLoss(): void {
    const until = (this.confirmedAt - REORDERING_MS) * 1000
    let answered = 0
    let lost = 0
    let inRow = 0
    let counted = 0
    for (let i = LOSS_PINGS; i > 0; i--) {
      const place = this.#recent(i)
      if (this.#fates[place] === Fate.answered) {
        // Pings lost before the first pong were sent before the peer was running, so they do not count.
        if (inRow < OUTAGE && answered > 0) lost += counted
        inRow = 0
        counted = 0
        answered++
      } else if (this.#fates[place] === Fate.waiting) {
        inRow++
        if (this.#excused[place] === 0 && this.#stamps[place]! < until) counted++
      }
    }
    const between = lossShare(lost, answered)
    this.#stats.loss = this.connected ? between : ALL_LOST
    this.#stats.loss_between_outages = between
  }
}

/** Returns the loss rate in thousandths. */
export function lossShare(lost: number, answered: number): number {
  return lost === 0 ? 0 : Math.round((ALL_LOST * lost) / (answered + lost))
}
