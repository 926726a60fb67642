// The heartbeat of one link: pings at an interval, and the pongs that answer them (spec: knet 6.3, 6.4). In: the time,
// pongs. Out: whether to ping now, whether the link is up; latency, jitter, loss. Must not know: packets, other links.
//
// A pong counts once, and only when it answers a ping of ours that was sent within the ping timeout.

import type { KnetLinkParameters, KnetLinkStats } from './types.js'

/** Maximum number of pings that are waiting for an answer. */
const PINGS_KEPT = 128
/** The loss is computed from this number of recent pings, so it follows the network within seconds. */
const LOSS_PINGS = 32
const ALL_LOST = 1000
/** This number of lost pings in a row is an outage: the peer was unreachable or not running. */
const OUTAGE = 5
/** If no other link can replace this one, its timeout starts at this multiple and shrinks by one each second. */
const PATIENCE = 10
const PATIENCE_STEP_MS = 1000
/** Weight of a sample in the mean deviation (RFC 3550, section 6.4.1). */
const JITTER_WEIGHT = 1 / 16

const Fate = { none: 0, waiting: 1, answered: 2 } as const

export class Heartbeat {
  connected = false
  #parameters: KnetLinkParameters
  readonly #stats: KnetLinkStats
  /** Microseconds, as pings carry them. */
  readonly #stamps = new Float64Array(PINGS_KEPT)
  readonly #fates = new Uint8Array(PINGS_KEPT)
  #next = 0
  #nextPing: number
  #lastPong = Number.NEGATIVE_INFINITY
  #pongs = 0
  #latencyMs = 0
  #samples = 0
  #lastLatency = 0
  /** When patience began; it ends PATIENCE steps later. */
  #patientSince: number

  constructor(now: number, parameters: KnetLinkParameters, stats: KnetLinkStats) {
    this.#parameters = parameters
    this.#stats = stats
    this.#nextPing = now
    this.#patientSince = now
  }

  setParameters(parameters: KnetLinkParameters, now: number): void {
    if (parameters.pingTimeoutMs < this.#parameters.pingTimeoutMs) {
      // The last answer is that to a ping of the old, longer interval, and may be too old already.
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

  /** Answers seen since the link was down last. */
  get answered(): boolean {
    return this.#pongs > 0
  }

  /** When the last answer came. */
  get answeredAt(): number {
    return this.#lastPong
  }

  /** The ping timeout, in ms, if another link can replace this one. */
  get allowanceMs(): number {
    return this.#parameters.pingTimeoutMs + 2 * this.#latencyMs
  }

  nextPing(): number {
    return this.#nextPing
  }

  /** When the link is down unless a pong comes; Infinity while it is not up. */
  deadline(now: number, alone: boolean): number {
    if (!this.connected) return Number.POSITIVE_INFINITY
    const patience = alone ? Math.max(1, PATIENCE - Math.floor((now - this.#patientSince) / PATIENCE_STEP_MS)) : 1
    return this.#lastPong + this.#parameters.pingTimeoutMs * patience + 2 * this.#latencyMs
  }

  /** This endpoint was paused: missing answers do not count for that time. */
  forgive(now: number, ms: number): void {
    // An answer that was waiting may have been read before this.
    this.#lastPong = Math.min(now, this.#lastPong + ms)
  }

  /** A ping leaves: the time to write into it, in microseconds. No two pings of a link have the same. */
  pinged(now: number, timed: boolean): number {
    if (timed) this.#nextPing = now + this.#parameters.pingIntervalMs
    const before = this.#stamps[(this.#next + PINGS_KEPT - 1) % PINGS_KEPT]!
    const stamp = Math.max(Math.floor(now * 1000), before + 1)
    const place = this.#next
    this.#next = (place + 1) % PINGS_KEPT
    this.#stamps[place] = stamp
    this.#fates[place] = Fate.waiting
    return stamp
  }

  /** True when the link comes up by it. */
  ponged(now: number, stamp: number): boolean {
    const place = this.#placeOf(stamp)
    if (place < 0) return false
    this.#fates[place] = Fate.answered
    const latency = Math.max(0, now - stamp / 1000)
    this.#lastPong = Math.max(this.#lastPong, now)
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
    this.#lastPong = now
    this.#stats.up_count++
  }

  /** The link does not work, or does not work any more. */
  down(now: number): void {
    if (this.connected) this.#stats.down_count++
    this.connected = false
    this.#stats.loss = ALL_LOST
    this.#pongs = 0
    this.#patientSince = now
  }

  /** Answers that stayed out in a row end the way up, as they end a link that is up. */
  expire(now: number): void {
    if (!this.connected && this.#pongs > 0 && now > this.#lastPong + this.allowanceMs) this.#pongs = 0
    this.#measureLoss(now)
  }

  #placeOf(stamp: number): number {
    for (let i = 1; i <= PINGS_KEPT; i++) {
      const place = (this.#next + PINGS_KEPT - i) % PINGS_KEPT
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

  /** Loss among the pings whose timeout has passed. */
  #measureLoss(now: number): void {
    const until = (now - this.#parameters.pingTimeoutMs) * 1000
    let answered = 0
    let lost = 0
    let inRow = 0
    for (let i = LOSS_PINGS; i > 0; i--) {
      const place = (this.#next + PINGS_KEPT - i) % PINGS_KEPT
      if (this.#fates[place] === Fate.answered) {
        // What was lost before the first answer was sent before the peer was there.
        if (inRow < OUTAGE && answered > 0) lost += inRow
        inRow = 0
        answered++
      } else if (this.#fates[place] === Fate.waiting && this.#stamps[place]! < until) inRow++
    }
    if (inRow < OUTAGE && answered > 0) lost += inRow
    const between = share(lost, answered)
    this.#stats.loss = this.connected ? between : ALL_LOST
    this.#stats.loss_between_outages = between
  }
}

/** In thousandths. */
function share(lost: number, answered: number): number {
  return lost === 0 ? 0 : Math.round((ALL_LOST * lost) / (answered + lost))
}
