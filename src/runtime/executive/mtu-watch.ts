// Notices a network that drops large packets silently. When the ring makes no progress, it measures the paths to the
// other nodes; where knet measures them itself, it reports what knet found. A healthy ring causes no packet and no
// wake-up. In: events of the ring, links. Out: a warning, and a report for corosync-explain. Changes nothing.

import type { LogSink } from '../../base/log-types.js'
import { wordingFor } from '../../base/program-wording.js'
import type { LiveMap } from '../../engine/services/cmap/live-map.js'
import type { StatsMap } from '../../engine/services/cmap/stats-map.js'
import type { TotemEvent } from '../../engine/totem/events.js'
import type { SingleRing } from '../../engine/totem/single-ring.js'
import { scopeOf } from '../net/host-addresses.js'
import { explainMtu, type MtuPath, type MtuReport } from '../observe/explain-mtu.js'
import { EXPLAIN_MTU } from '../observe/keys.js'
import { listedNames } from './listed-names.js'
import type { LoopWorker } from './loop.js'
import { IP_PACKET_MAX, type MtuProber } from './mtu-echo.js'
import { MtuSearch, SMALL_PROBE_BYTES } from './mtu-search.js'
import type { ExecutiveSetup } from './setup.js'
import type { RingTransport } from './transport/transport.js'

/** Services synchronise within this time on a ring that delivers messages. */
const SYNC_MS = 3000
/**
 * The ring counts as stalled after this many token visits that request the same message, without a token loss in
 * between.
 */
const STALL_REQUESTS = 6
/**
 * The number of retransmit requests, and their minimum duration, after which a stall is reported without an MTU
 * measurement.
 */
const LASTING_REQUESTS = 24
const LASTING_MS = 2000
/** Maximum number of messages whose retransmit requests are counted; a token holds at most 30 requests. */
const REQUESTS_MAX = 128
const ROUND_MS = 50
/** Paths that are probed at the same time, so that the probes fit the buffers of a socket. */
const SEARCHES_MAX = 8
/** The interval between measurements, while a stall lasts or a path's MTU is too small. */
export const MEASURE_AGAIN_MS = 15_000
/** The interval between reads of knet's measurements. They are read only when the loop is awake anyway. */
const LINKS_MS = 2000
/** Nodes that have been members are remembered up to this number, for rings without a nodelist. */
const MEMBERS_MAX = 384
/** The same warning is not repeated within this time, even if the fault comes and goes. */
const REPEAT_MS = 600_000
/** The IPv4 and UDP headers. */
const IPV4_UDP_BYTES = 28
/** The padding and the type byte of 1.4's encryption, which its netmtu does not allow for. */
const SECAUTH_EXCESS_BYTES = 17

export interface MtuWatchOptions {
  readonly setup: Pick<ExecutiveSetup, 'nodeId' | 'audience'> & {
    readonly tuning: Pick<ExecutiveSetup['tuning'], 'transport' | 'family' | 'netMtu'>
  }
  readonly transport: Pick<RingTransport, 'readings' | 'addressesOf'>
  readonly ring: () => Pick<SingleRing, 'state' | 'headerLength' | 'tokenTimeoutMs'>
  readonly map: Pick<LiveMap, 'get' | 'getNumber' | 'getString' | 'keys'>
  readonly prober: MtuProber
  readonly log: LogSink
}

interface Search {
  readonly nodeId: number
  readonly address: string
  readonly scope: number
  readonly search: MtuSearch
}

export class MtuWatch implements LoopWorker {
  readonly #options: MtuWatchOptions
  readonly #members = new Set<number>()
  /** For each message sequence number, how often and since when its retransmission has been requested. */
  readonly #requests = new Map<number, { count: number; readonly since: number }>()
  #stall: MtuReport['stall']
  #stallEndsAt = Number.POSITIVE_INFINITY
  #syncOverdueAt = Number.POSITIVE_INFINITY
  /** When the next measurement, or the next round of the running one, is due. */
  #probeAt = Number.POSITIVE_INFINITY
  #measuredAt = Number.NEGATIVE_INFINITY
  #linksAt: number
  #searches: readonly Search[] = []
  #paths: readonly MtuPath[] = []
  #echoPasses = false
  /** When each node, or the stall, was last the subject of a warning. */
  readonly #warnedAt = new Map<number | 'stall', number>()
  #deadline = Number.POSITIVE_INFINITY

  constructor(options: MtuWatchOptions) {
    this.#options = options
    this.#linksAt = options.setup.tuning.transport === 'knet' ? 0 : Number.POSITIVE_INFINITY
  }

  take(now: number, event: TotemEvent): void {
    switch (event.kind) {
      case 'retransmitList':
        this.#requested(now, event.seqs)
        break
      case 'tokenResent':
      case 'tokenRecovered':
        // The token is small, so its loss does not indicate an MTU problem. Restart the count of retransmit requests.
        this.#requests.clear()
        return
      case 'recoveryEntered':
      case 'operationalEntered':
        this.#requests.clear()
        this.#syncOverdueAt = Math.min(this.#syncOverdueAt, now + SYNC_MS)
        break
      case 'synchronised':
        this.#syncOverdueAt = Number.POSITIVE_INFINITY
        break
      case 'membershipFormed':
        if (this.#members.size >= MEMBERS_MAX) this.#members.clear()
        for (const nodeId of event.joined) this.#members.add(nodeId)
        return
      case 'gatherEntered':
        // These failures may indicate an MTU problem, because the commit token and the joins of a large ring are large
        // packets.
        if (event.reason === 'tokenLostInCommit' || event.reason === 'failedToReceive') this.#suspect(now)
        break
      case 'messageOverdue':
      case 'unableToForm':
        this.#suspect(now)
        break
      default:
        return
    }
    this.#schedule()
  }

  nextDeadline(): number {
    return this.#deadline
  }

  work(now: number): boolean {
    if (now >= this.#linksAt) this.#readLinks(now)
    if (now < this.#deadline) return false
    if (now >= this.#stallEndsAt) {
      this.#stall = undefined
      this.#stallEndsAt = Number.POSITIVE_INFINITY
    }
    if (now >= this.#syncOverdueAt) {
      this.#syncOverdueAt = Number.POSITIVE_INFINITY
      this.#suspect(now)
    }
    if (now >= this.#probeAt) this.#probe(now)
    this.#schedule()
    return true
  }

  report(): MtuReport {
    const isKnet = this.#options.setup.tuning.transport === 'knet'
    const paths = this.#paths
    return {
      key: isKnet ? 'totem.knet_mtu' : 'totem.netmtu',
      adapts: this.#adapts,
      ...(this.#options.setup.tuning.transport === 'iba' && { isRdma: true }),
      paths,
      ...(paths.length === 0 ? {} : { fits: Math.min(...paths.map(({ mtu }) => mtu)) - this.#recoveryExcessBytes }),
      ...(this.#stall === undefined ? {} : { stall: this.#stall }),
      ...(this.#stall !== undefined && this.#echoPasses ? { echoPasses: true } : {}),
    }
  }

  defineStats(stats: StatsMap): void {
    stats.define(EXPLAIN_MTU, () => ({ type: 'str', value: JSON.stringify(this.report()) }))
  }

  close(): void {
    this.#options.prober.close()
  }

  #schedule(): void {
    this.#deadline = Math.min(this.#stallEndsAt, this.#syncOverdueAt, this.#probeAt)
  }

  // ---- signs of trouble ------------------------------------------------------------------------------------------

  #requested(now: number, seqs: readonly number[]): void {
    if (this.#requests.size >= REQUESTS_MAX) this.#requests.clear()
    let most = 0
    let isLasting = false
    for (const seq of seqs) {
      const requests = this.#requests.get(seq) ?? { count: 0, since: now }
      this.#requests.set(seq, requests)
      most = Math.max(most, ++requests.count)
      isLasting ||= requests.count >= LASTING_REQUESTS && now - requests.since >= LASTING_MS
    }
    if (most < STALL_REQUESTS) return
    this.#stallEndsAt = now + this.#options.ring().tokenTimeoutMs
    this.#suspect(now)
    const isMeasuring = this.#searches.length > 0 || this.#probeAt <= now
    if (this.#stall === 'lasting') return
    this.#stall = isLasting && !isMeasuring ? 'lasting' : 'recent'
    if (this.#stall === 'lasting') this.#warn(now)
  }

  #suspect(now: number): void {
    if (!this.#adapts) this.#probeAt = Math.min(this.#probeAt, Math.max(now, this.#measuredAt + MEASURE_AGAIN_MS))
  }

  // ---- sizes -----------------------------------------------------------------------------------------------------

  get #knetMtu(): number {
    return this.#options.map.getNumber('totem.knet_mtu', 'u32') ?? 0
  }

  get #adapts(): boolean {
    const isSet = this.#knetMtu > 0 && this.#knetMtu <= IP_PACKET_MAX
    return this.#options.setup.tuning.transport === 'knet' && !isSet
  }

  /** The bytes by which IP packets exceed totem.netmtu when a full frame is encapsulated during recovery. */
  get #recoveryExcessBytes(): number {
    const { setup, map, ring } = this.#options
    const wire = map.getString('runtime.totem.wire')
    if (wire === '1.4') return ring().headerLength + SECAUTH_EXCESS_BYTES
    return wire === '2.4' || setup.tuning.transport === 'knet' || setup.tuning.family === 6 ? 0 : IPV4_UDP_BYTES
  }

  /** The largest IP packet that the ring sends now. */
  get #fullBytes(): number {
    const { setup, ring } = this.#options
    const bytes = setup.tuning.transport === 'knet' ? this.#knetMtu : setup.tuning.netMtu
    const excess = ring().state === 'recovery' ? this.#recoveryExcessBytes : 0
    return Math.max(SMALL_PROBE_BYTES + 1, Math.min(bytes + excess, IP_PACKET_MAX))
  }

  // ---- measurements ----------------------------------------------------------------------------------------------

  #probe(now: number): void {
    if (this.#searches.length === 0) this.#searches = this.#newSearches()
    let running = 0
    for (const [index, { address, scope, search }] of this.#searches.entries()) {
      const pair = running < SEARCHES_MAX ? search.nextRound() : undefined
      if (pair === undefined) continue
      running++
      for (const bytes of [pair.bytes, pair.controlBytes]) {
        this.#options.prober.send({ address, scope, search: index, roundBytes: pair.bytes, bytes }, this.#answered)
      }
    }
    if (running > 0) this.#probeAt = now + ROUND_MS
    else this.#measured(now)
  }

  readonly #answered = (search: number, roundBytes: number, bytes: number): void => {
    this.#searches[search]?.search.answered(roundBytes, bytes)
  }

  #newSearches(): Search[] {
    const { setup, transport, map } = this.#options
    // ICMP does not show the MTU of an RDMA port.
    if (this.#adapts || setup.tuning.transport === 'iba') return []
    const own = transport.addressesOf(setup.nodeId)
    const others = new Set([...listedNames(map).keys(), ...this.#members])
    others.delete(setup.nodeId)
    return [...others].flatMap(nodeId =>
      transport.addressesOf(nodeId).flatMap((address, link) => {
        if (address === '') return []
        return [{ nodeId, address, scope: scopeOf(own[link] ?? ''), search: new MtuSearch(this.#fullBytes) }]
      }),
    )
  }

  #measured(now: number): void {
    this.#options.prober.close()
    this.#paths = this.#searches.flatMap(({ nodeId, address, search: { result } }) =>
      typeof result === 'object' ? [{ nodeId, address, mtu: result.mtu }] : [],
    )
    this.#echoPasses = this.#searches.some(({ search }) => search.result === 'passes')
    this.#searches = []
    this.#measuredAt = now
    this.#probeAt = this.#paths.length > 0 ? now + MEASURE_AGAIN_MS : Number.POSITIVE_INFINITY
    this.#warn(now)
  }

  /**
   * Reads the MTU black holes that knet detected. Random loss can also drop three of its probes, so a new finding
   * counts only on a link that loses no pings.
   */
  #readLinks(now: number): void {
    this.#linksAt = now + LINKS_MS
    if (!this.#adapts) return
    const { transport } = this.#options
    const known = this.#paths
    this.#paths = transport.readings().flatMap(({ nodeId, link, connected, loss, blackHoleMtu: mtu = 0 }) => {
      if (mtu === 0 || !connected) return []
      const address = transport.addressesOf(nodeId)[link] ?? ''
      const isKnown = known.some(path => path.address === address && path.mtu === mtu)
      return loss === 0 || isKnown ? [{ nodeId, address, mtu }] : []
    })
    if (this.#paths.length > 0) this.#warn(now)
  }

  /** Logs one warning when the problem begins, and another when it spreads to further nodes. */
  #warn(now: number): void {
    const explanation = explainMtu(this.report(), wordingFor(this.#options.setup))
    if (explanation === undefined) return
    for (const [subject, at] of this.#warnedAt) if (now - at >= REPEAT_MS) this.#warnedAt.delete(subject)
    const subjects = this.#paths.length > 0 ? this.#paths.map(({ nodeId }) => nodeId) : ['stall' as const]
    const isNews = subjects.some(subject => !this.#warnedAt.has(subject))
    for (const subject of subjects) this.#warnedAt.set(subject, now)
    if (isNews) this.#options.log('warning', 'TOTEM', `MTU problem: ${explanation.summary}`)
  }
}
