// One link to one peer: its heartbeat, its MTU, its counters. In: parameters, pongs, answers to probes. Out: whether it
// may carry data, and the maximum size of fragments. Must not know: other links, the packets of totem.

import { Heartbeat } from './heartbeat.js'
import { createLinkStats } from './link-stats.js'
import { failsafeRoom, firstRoom, ipOverhead, type Overheads, probeMtu, roomOfMtu, sealedLength } from './mtu.js'
import { MtuDiscovery } from './mtu-discovery.js'
import { PING_LENGTH } from './packets.js'
import type { KnetLinkParameters, KnetPath, LinkDown } from './types.js'

/** Between two measurements one probe of the measured size goes out after so many pings. */
const PINGS_PER_CONFIRMATION = 4
/** A path with a too small MTU is measured again after this time. */
const RETRY_MS = 5000
/**
 * An ICMP refusal is valid for this time, or for two pings. Hosts send about one per
 * second; for an unreachable host, the own kernel reports one every four seconds.
 */
const REFUSAL_MS = 5000
/** If the peer was heard within this number of ping intervals before a refusal, a firewall sent that, not its host. */
const HEARD_INTERVALS = 2
/** A link is flapping if it times out again within this time of its recovery from a timeout. */
const FLAP_MS = 60_000

export class KnetLink {
  readonly number: number
  readonly address: string
  readonly path: number
  /** The path alone, as datagrams for it are addressed. */
  readonly paths: readonly number[]
  readonly family: 4 | 6
  readonly stats = createLinkStats()
  readonly heartbeat: Heartbeat
  /** Time of the last packet from the peer. */
  heardAt = Number.NEGATIVE_INFINITY
  /** When to ping out of turn, because the peer has come back; Infinity if not. */
  hurryAt = Number.POSITIVE_INFINITY
  /** See KnetLinkView. */
  pings = 0
  /** Why it is not up, where it is not, as far as was known when time passed last. */
  down: LinkDown = 'no-answer'
  readonly discovery = new MtuDiscovery()
  /** The largest IP packet that is known to pass; 0 while it has not been measured. */
  mtu = 0
  /** False after a measurement that found less than every path must carry. */
  carriesData = true
  /** When to measure the path again, and when to look whether it still carries as much. */
  nextMeasure = Number.POSITIVE_INFINITY
  nextConfirmation = Number.POSITIVE_INFINITY
  /** See FLAP_MS. Decided each time that the link goes down. */
  isFlapping = false
  #hasTimedOut = false
  #upAt = 0
  #parameters: KnetLinkParameters
  /** What the kernel said last of datagrams on this path. */
  #refusal: LinkDown = 'no-answer'
  #refusedAt = Number.NEGATIVE_INFINITY
  /** When the first of them came that have not ceased since. */
  #refusedSince = Number.NEGATIVE_INFINITY

  constructor(now: number, { link, address, family, path }: KnetPath, parameters: KnetLinkParameters) {
    this.number = link
    this.address = address
    this.family = family
    this.path = path
    this.paths = [path]
    this.#parameters = parameters
    this.heartbeat = new Heartbeat(now, parameters, this.stats)
    // As the C engine counts: a link begins by being down.
    this.stats.down_count = 1
  }

  get usable(): boolean {
    return this.heartbeat.connected && this.carriesData
  }

  /** It came back from a timeout at the quick pace. A longer timeout would now hide that it flaps. */
  get isOnProbation(): boolean {
    return this.#hasTimedOut && !this.isFlapping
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

  /** Bytes of a packet that one fragment on this link holds. */
  room(security: Overheads): number {
    return this.mtu === 0 ? failsafeRoom(security) : roomOfMtu(this.mtu, this.family, security)
  }

  /** The same, as status shows it. */
  shownRoom(security: Overheads): number {
    return this.mtu === 0 ? firstRoom(this.family, security) : this.room(security)
  }

  /** `manual`: 0, or the size that an administrator set, which is not measured. */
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
    this.isFlapping = why === 'no-answer' && this.#hasTimedOut && now - this.#upAt < FLAP_MS
    this.#hasTimedOut = why === 'no-answer'
    this.heartbeat.down(now)
    this.discovery.stop()
    this.nextMeasure = Number.POSITIVE_INFINITY
    this.nextConfirmation = Number.POSITIVE_INFINITY
  }

  refused(now: number, why: LinkDown): void {
    if (this.#isOver(now)) this.#refusedSince = now
    this.#refusal = why
    this.#refusedAt = now
    this.judge(now)
  }

  /** Looks again at why this link would be down. */
  judge(now: number): void {
    const { pingIntervalMs } = this.#parameters
    const lately = this.#refusedAt - HEARD_INTERVALS * pingIntervalMs
    const isThere = this.heardAt > Math.max(this.#refusedSince, lately)
    this.down = this.#isOver(now) || (isThere && this.#refusal === 'unreachable') ? 'no-answer' : this.#refusal
  }

  /** The link is down, and the peer's host has recently answered with "port unreachable". */
  isRefused(now: number): boolean {
    return !this.heartbeat.connected && this.#refusal === 'unreachable' && !this.#isOver(now)
  }

  #isOver(now: number): boolean {
    return now - this.#refusedAt > Math.max(REFUSAL_MS, 2 * this.#parameters.pingIntervalMs)
  }

  /** When a discovery is due; Infinity while one is under way. */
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

  /** Applies the result of a discovery. Returns true if anything changed. */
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
