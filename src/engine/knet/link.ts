// One link to one peer, with its heartbeat, MTU and counters. In: parameters, pongs and probe replies. Out: whether the
// link may carry data, and the maximum fragment size. It knows nothing about other links or Totem packets.

import { Heartbeat } from './heartbeat.js'
import { LinkQuality } from './link-quality.js'
import { createLinkStats } from './link-stats.js'
import { failsafeRoom, firstRoom, ipOverhead, type Overheads, probeMtu, roomOfMtu, sealedLength } from './mtu.js'
import { MtuDiscovery } from './mtu-discovery.js'
import { PING_LENGTH } from './packets.js'
import type { KnetLinkParameters, KnetPath, LinkDown } from './types.js'

/** Between full MTU discoveries, the known MTU is confirmed with one probe after this many ping intervals. */
const PINGS_PER_CONFIRMATION = 4
/** A path whose MTU is too small is measured again after this delay. */
const RETRY_MS = 5000
/**
 * An ICMP error stays valid for this long, or for two ping intervals if that is longer. Hosts send about one per
 * second; for an unreachable host, the local kernel reports one every four seconds.
 */
const REFUSAL_MS = 5000
/**
 * An ICMP error is attributed to a firewall if the peer sent a packet within this many ping intervals before the error.
 */
const HEARD_INTERVALS = 2
/** A link is flapping if it times out again within this time of its recovery from a timeout. */
const FLAP_MS = 60_000
/** The number of failures whose times a link remembers. */
export const FAILURES_KEPT = 3
/** Libknet checks its links at this interval, so it rounds the ping interval up to a multiple. */
const LIBKNET_TICK_MS = 200

export class KnetLink {
  readonly number: number
  readonly address: string
  readonly path: number
  /** A one-element array of `path`, preallocated for sending. */
  readonly paths: readonly number[]
  readonly family: 4 | 6
  readonly stats = createLinkStats()
  readonly heartbeat: Heartbeat
  readonly quality = new LinkQuality()
  /** The number of pings received since this node last sent one. */
  pingsSinceOwn = 0
  /** Time of the last packet from the peer. */
  heardAt = Number.NEGATIVE_INFINITY
  /** Time of the last data packet or pong from the peer. */
  dataOrPongAt = Number.NEGATIVE_INFINITY
  /** The time of an early ping to a reconnecting peer, or Infinity if none is scheduled. */
  hurryAt = Number.POSITIVE_INFINITY
  /** The number of pings received; see KnetLinkView. */
  pings = 0
  /** The reason why the link is down, as of the last evaluation. It is meaningless while the link is up. */
  down: LinkDown = 'no-answer'
  /** When the link last went down, oldest first. */
  failedAt: readonly number[] = []
  readonly discovery = new MtuDiscovery()
  /** The largest IP packet size known to pass, or 0 if it has not been measured. */
  mtu = 0
  /** False if MTU discovery found less than the minimum that every path must carry. */
  carriesData = true
  /** The times of the next full MTU discovery and of the next confirmation probe. */
  nextMeasure = Number.POSITIVE_INFINITY
  nextConfirmation = Number.POSITIVE_INFINITY
  /** Whether the link is flapping (see FLAP_MS). It is re-evaluated each time the link goes down. */
  isFlapping = false
  /** Whether the link had been up for less than FLAP_MS when it last went down. */
  wasShortLived = false
  #hasTimedOut = false
  #upAt = 0
  #parameters: KnetLinkParameters
  /** The last error that the kernel reported for this path. */
  #refusal: LinkDown = 'no-answer'
  #refusedAt = Number.NEGATIVE_INFINITY
  /** When the kernel reported the first error of the current uninterrupted series of errors on this path. */
  #refusedSince = Number.NEGATIVE_INFINITY

  constructor(now: number, { link, address, family, path }: KnetPath, parameters: KnetLinkParameters) {
    this.number = link
    this.address = address
    this.family = family
    this.path = path
    this.paths = [path]
    this.#parameters = parameters
    this.heartbeat = new Heartbeat(now, parameters, this.stats)
    // A new link counts as having gone down once, as in the C engine.
    this.stats.down_count = 1
  }

  get usable(): boolean {
    return this.heartbeat.connected && this.carriesData
  }

  /** True if the link recovered quickly from a timeout. It gets no extended timeout, which would hide flapping. */
  get isOnProbation(): boolean {
    return this.#hasTimedOut && !this.isFlapping
  }

  /** True if the link is down after a timeout, or after less than FLAP_MS, as in a crash loop. */
  get hasFailed(): boolean {
    return !this.heartbeat.connected && (this.#hasTimedOut || this.wasShortLived)
  }

  /** How much longer libknet waits between two pings than the configured interval. */
  get libknetLagMs(): number {
    const { pingIntervalMs } = this.#parameters
    return Math.ceil(pingIntervalMs / LIBKNET_TICK_MS) * LIBKNET_TICK_MS - pingIntervalMs
  }

  /** The earliest time at which libknet would have brought this link up after its last outage. */
  get libknetUpAt(): number {
    const { pongCount, pingIntervalMs } = this.#parameters
    return this.heartbeat.resumedAt + pongCount * (pingIntervalMs + this.libknetLagMs)
  }

  get pingTimeoutMs(): number {
    return this.#parameters.pingTimeoutMs
  }

  get priority(): number {
    return this.#parameters.priority
  }

  setParameters(parameters: KnetLinkParameters, now: number): void {
    this.#parameters = parameters
    this.heartbeat.setParameters(parameters, now)
  }

  /** Returns the payload bytes that fit in one fragment on this link. */
  room(security: Overheads): number {
    return this.mtu === 0 ? failsafeRoom(security) : roomOfMtu(this.mtu, this.family, security)
  }

  /**
   * Returns the payload bytes per fragment as reported in status output, which differs before the first measurement.
   */
  shownRoom(security: Overheads): number {
    return this.mtu === 0 ? firstRoom(this.family, security) : this.room(security)
  }

  /** Marks the link as up. `manual` is a configured MTU, which disables discovery, or 0. */
  up(now: number, manual: number): void {
    this.#upAt = now
    this.discovery.stop()
    this.#refusedAt = Number.NEGATIVE_INFINITY
    this.carriesData = true
    this.mtu = manual
    this.nextMeasure = manual === 0 ? now : Number.POSITIVE_INFINITY
    this.nextConfirmation = Number.POSITIVE_INFINITY
  }

  goDown(now: number, why: LinkDown): void {
    this.failedAt = [...this.failedAt, now].slice(-FAILURES_KEPT)
    this.wasShortLived = now - this.#upAt < FLAP_MS
    this.isFlapping = why === 'no-answer' && this.#hasTimedOut && this.wasShortLived
    this.#hasTimedOut = why === 'no-answer'
    this.heartbeat.down(now)
    this.quality.wentDown()
    this.discovery.stop()
    this.nextMeasure = Number.POSITIVE_INFINITY
    this.nextConfirmation = Number.POSITIVE_INFINITY
  }

  refused(now: number, why: LinkDown): void {
    if (this.#isOver(now)) this.#refusedSince = now
    this.#refusal = why
    this.#refusedAt = now
    this.heartbeat.interrupted()
    this.evaluate(now)
  }

  /** Re-evaluates the reason that is reported while this link is down. */
  evaluate(now: number): void {
    const { pingIntervalMs } = this.#parameters
    const lately = this.#refusedAt - HEARD_INTERVALS * pingIntervalMs
    const isThere = this.heardAt > Math.max(this.#refusedSince, lately)
    this.down = this.#isOver(now) || (isThere && this.#refusal === 'unreachable') ? 'no-answer' : this.#refusal
  }

  /** Whether the link is down and the peer's host has recently responded with "port unreachable". */
  isRefused(now: number): boolean {
    return !this.heartbeat.connected && this.#refusal === 'unreachable' && !this.#isOver(now)
  }

  #isOver(now: number): boolean {
    return now - this.#refusedAt > Math.max(REFUSAL_MS, 2 * this.#parameters.pingIntervalMs)
  }

  /** Returns when the next path MTU discovery is due, or Infinity while one is in progress. */
  nextDiscovery(): number {
    return this.discovery.state === 'idle'
      ? Math.min(this.nextMeasure, this.nextConfirmation)
      : Number.POSITIVE_INFINITY
  }

  beginDiscovery(now: number, intervalMs: number, security: Overheads): void {
    const works = ipOverhead(this.family) + sealedLength(PING_LENGTH, security)
    const round = (size: number) => probeMtu(size, this.family, security)
    if (now >= this.nextMeasure) {
      this.nextMeasure = now + intervalMs
      this.discovery.measure(works, round)
    } else this.discovery.confirm(round(this.mtu), works, round)
    this.nextConfirmation = Number.POSITIVE_INFINITY
  }

  /**
   * Applies the result of a path MTU discovery. Returns true if the link's MTU or its ability to carry data changed.
   */
  takeDiscovered(now: number, security: Overheads): boolean {
    const { mtu, carriesData } = this
    this.discovery.stop()
    this.mtu = this.discovery.size
    this.carriesData = this.room(security) >= failsafeRoom(security)
    if (this.carriesData) this.nextConfirmation = now + PINGS_PER_CONFIRMATION * this.#parameters.pingIntervalMs
    else this.nextMeasure = Math.min(this.nextMeasure, now + RETRY_MS)
    return mtu !== this.mtu || carriesData !== this.carriesData
  }
}
