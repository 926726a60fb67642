// The cluster side of the cmap service (service 0). Nodes announce their totem.config_version in every synchronisation
// and after every change. A node shuts down if it joins nodes that have a newer version (spec: services 7.4). In: the
// map and the members' versions. Out: this node's version, runtime.members.*, and at most one shutdown request. Client
// requests are handled in library.ts. The same message carries each node's host report, which this service only relays.

import { earlier } from '../../../base/deadlines.js'
import type { LogSink } from '../../../base/log-types.js'
import { CMAP_MCAST_LENGTH_MAX, CmapReason, readCmapMcast, writeCmapMcast } from '../../../base/wire/cmap.js'
import { HOST_REPORTS_KEY } from '../../../base/wire/host-report.js'
import { SERVICE_DISPLAY_NAMES, ServiceId } from '../../../base/wire/service.js'
import type { SyncSteps } from '../../sync/types.js'
import type { ConfigurationChange } from '../../totem/types.js'
import type { RingHandler, RingPort, Service } from '../types.js'
import { CmapLibrary } from './library.js'
import type { LiveMap } from './live-map.js'
import { type AddressesOf, MemberKeys } from './member-keys.js'
import { ProgramLiveMap } from './program-map.js'
import { StatsMap } from './stats-map.js'

const MCAST_MIN_LENGTH = 48
const VERSION_KEY = 'totem.config_version'
const NOTHING = new Uint8Array(0)
/** Interval at which trackers of counters are notified of changes. */
const COUNTERS_INTERVAL_MS = 100

export interface CmapServiceOptions {
  readonly port: RingPort
  readonly map: LiveMap
  readonly log: LogSink
  /** Called when this node must leave because its configuration is older than that of the ring it joined. */
  readonly shutdown: (reason: string) => void
  /** Provides the addresses for runtime.members.ID.ip. If omitted, no addresses are published. */
  readonly addressesOf?: AddressesOf | undefined
  readonly hostReport?: string | undefined
}

export class CmapService implements Service {
  readonly id = ServiceId.cmap
  readonly name = SERVICE_DISPLAY_NAMES.cmap
  readonly priority = 1
  readonly handlers: readonly RingHandler[]
  readonly sync: SyncSteps
  readonly library: CmapLibrary
  /** The stats map, to which each part of the node adds its counters. */
  readonly stats = new StatsMap()
  readonly #port: RingPort
  readonly #map: LiveMap
  readonly #members: MemberKeys
  readonly #bytes = new Uint8Array(CMAP_MCAST_LENGTH_MAX)
  /** This node's config version at the start of the synchronisation, and the highest version seen during it. */
  #mine = 0n
  #highest = 0n
  #metOthers = false
  #alone = true
  #hostReport: string | undefined
  /** The host reports of the ring's members, by node id. */
  readonly #hostReports = new Map<number, string>()
  /** True if the version or the host report has changed and the ring has not yet accepted the announcement. */
  #news = false
  #countersAt = Number.NEGATIVE_INFINITY

  constructor(options: CmapServiceOptions) {
    const { port, map } = options
    this.#port = port
    this.#map = map
    this.#hostReport = options.hostReport
    this.stats.defineUnlisted(HOST_REPORTS_KEY, () => ({
      type: 'str',
      value: Array.from(this.#hostReports, entry => entry.join(' ')).join('\n'),
    }))
    this.#members = new MemberKeys(map, options.log, options.addressesOf)
    this.library = new CmapLibrary({ live: new ProgramLiveMap(map, options.log), stats: this.stats })
    this.handlers = [
      {
        name: 'mcast',
        minLength: MCAST_MIN_LENGTH,
        receive: (buf, off, len, origin, little) => this.#receive(buf, off, len, origin, little),
      },
    ]
    this.sync = {
      init: transitional => {
        this.#alone = transitional.length === 0
        this.#mine = this.#version() ?? 0n
        this.#highest = this.#mine
      },
      process: () => port.sendInSync(this.#bytes, 0, this.#write(CmapReason.sync)),
      activate: () => this.#activate(options),
      abort() {},
    }
  }

  start(): void {
    this.#map.track(VERSION_KEY, () => {
      this.#news = true
      this.retry()
    })
  }

  /** True while this node has a config version that may yet turn out to be older than that of the members. */
  get isVersionUnchecked(): boolean {
    return this.#mine !== 0n && !this.#alone && !this.#metOthers
  }

  /** Whether this node has a config version, and so could be refused. */
  get hasVersion(): boolean {
    return (this.#version() ?? 0n) !== 0n
  }

  configurationChanged(change: ConfigurationChange): void {
    this.#members.configurationChanged(change)
    for (const nodeId of change.left) this.#hostReports.delete(nodeId)
  }

  /** Announces a change of this node's host report. */
  reportHost(text: string): void {
    if (text === this.#hostReport) return
    this.#hostReport = text
    this.#news = true
    this.retry()
  }

  /** Retries a pending version announcement, when the ring may have room again. */
  retry(): void {
    if (this.#news) this.#news = !this.#sendNews()
  }

  nextDeadline(): number {
    const counters = this.#map.computedTracked ? this.#countersAt : Number.POSITIVE_INFINITY
    return earlier(this.stats.nextDeadline(), counters)
  }

  expire(now: number): void {
    this.stats.expire(now)
    if (now < this.#countersAt || !this.#map.computedTracked) return
    this.#countersAt = now + COUNTERS_INTERVAL_MS
    this.#map.tellComputed()
  }

  /** Returns totem.config_version, or undefined if it is missing or not a u64. */
  #version(): bigint | undefined {
    return this.#map.getBigInt(VERSION_KEY, 'u64')
  }

  #write(reason: number): number {
    const message = { reason, configVersion: this.#version(), hostReport: this.#hostReport }
    return writeCmapMcast(message, this.#bytes, 0, this.#port.littleEndian)
  }

  #sendNews(): boolean {
    const length = this.#write(CmapReason.newConfigVersion)
    return this.#port.send(this.#bytes, 0, length, NOTHING, 0, 0)
  }

  #receive(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const message = readCmapMcast(buf, off, len, little)
    if (message === undefined) return
    if (message.hostReport === undefined) this.#hostReports.delete(origin)
    else this.#hostReports.set(origin, message.hostReport)
    const version = message.configVersion ?? 0n
    if (version > this.#highest && origin !== this.#port.nodeId) this.#highest = version
    this.#members.version(origin, version)
  }

  #activate({ log, shutdown }: CmapServiceOptions): void {
    if (this.#alone) {
      log('debug', 'CMAP', 'Single node sync -> no action')
      return
    }
    // Compare config versions only on the first join after startup, so that an established member never exits because
    // of a new node.
    if (this.#metOthers) return
    this.#metOthers = true
    if (this.#mine === 0n) {
      log('debug', 'CMAP', 'My config version is 0 -> no action')
      return
    }
    if (this.#highest === this.#mine) return
    log(
      'error',
      'CMAP',
      `Received config version (${this.#highest}) is different than my config version (${this.#mine})! Exiting`,
    )
    shutdown('the configuration is older than that of the cluster')
  }
}
