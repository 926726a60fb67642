// Applies changes to a running executive: administrative commands, configuration reloads, and values that clients write
// to the map (spec: services 6 and 7.5, config 13). In: calls from the configuration service, map changes, replies from
// the main thread. Out: new members, timers and log settings, and requests to the main thread. Never blocks.

import type { LogSink } from '../../base/log-types.js'
import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import { type TuningFacts, tune } from '../../engine/config/tuning.js'
import { RELOAD_TOTEM_KEY } from '../../engine/services/cfg/reload.js'
import type {
  CfgEnvironment,
  LinkStatusSource,
  MapEntry,
  PacketKeys,
  ValidConfiguration,
} from '../../engine/services/cfg/types.js'
import type { LiveMap } from '../../engine/services/cmap/live-map.js'
import type { StatsMap } from '../../engine/services/cmap/stats-map.js'
import type { TotemParameters } from '../../engine/totem/parameters.js'
import type { TransportMember } from '../net/transport.js'
import { EXPLAIN_FILE_TOTEM } from '../observe/keys.js'
import type { Order } from '../observe/membership-record.js'
import type { LoopWorker } from './loop.js'
import { cryptoBlocker, knetBlocker, listedLinks, mapOf, protocolOf } from './reload-blockers.js'
import type { RingView } from './transport/plain-status.js'
import type { RingTransport } from './transport/transport.js'

const TOTEM_PREFIX = 'totem.'
const LOGGING_PREFIX = 'logging.'
/** The C daemon's error message for an attempt to reconfigure an existing link. */
const RECREATE =
  'Cannot configure new interface definitions: To reconfigure an interface it must be deleted and recreated. A working interface needs to be available to corosync at all times'

/**
 * How long removed nodes stay reachable while this node still has messages to send, in ms: a few rotations of a slow
 * ring. Disconnecting them breaks the ring, so queued messages would have to wait for the next ring.
 */
const PARTING_MS = 250

/** The tasks that the executive delegates to the main thread. */
export interface MainThread {
  /** Reads the configuration file; the result goes to `CfgService.configurationRead`. */
  readConfiguration(): void
  /** Reopens the log files; the result goes to `CfgService.logFilesReopened`. */
  reopenLogFiles(): void
  /** Reports a change of the logging settings, with all keys below `logging.`. */
  loggingChanged(entries: readonly MapEntry[]): void
  /** Requests a graceful shutdown of the node. */
  leaveWanted(reason: string): void
  /** Requests an immediate exit of the node. */
  killed(reason: string): void
}

/** The part of the transport that reconfiguration uses. */
export type ReconfiguredTransport = Pick<
  RingTransport,
  | 'holdInput'
  | 'sizeProblem'
  | 'setMembers'
  | 'tune'
  | 'linkStatus'
  | 'loadSecurity'
  | 'activateSecurity'
  | 'cleanUpSecurity'
>

/** The part of the node that reconfiguration uses. */
export interface ReconfiguredNode {
  readonly ring: RingView
  readonly layer: { readonly sent: boolean }
  setTotemParameters(now: number, parameters: TotemParameters): void
}

export interface ReconfigurationOptions {
  readonly map: LiveMap
  readonly transport: ReconfiguredTransport
  /** The clock that is passed to the node. */
  readonly clock: () => number
  readonly log: LogSink
  readonly facts: TuningFacts
  /** The nodes of the node list at startup. */
  readonly members: readonly TransportMember[]
  /** The packet encryption keys at startup. */
  readonly keys?: PacketKeys | undefined
  /** With live names: takes the members in place of the transport, and lets the addresses of peers change. */
  readonly liveNames?: { readonly nodeId: number; setMembers(members: readonly TransportMember[]): void } | undefined
  readonly main: MainThread
  /** Records an administrative command that removes a node, for the membership explanation. */
  readonly ordered: (order: Order) => void
  /** Called when the map has the values of an accepted reload. */
  readonly reloaded?: (configuration: ValidConfiguration) => void
}

interface Parting {
  /** The nodes of the new nodelist that the transport already knows while the removed nodes are still connected. */
  readonly present: readonly TransportMember[]
  /** All nodes of the new nodelist. */
  readonly members: readonly TransportMember[]
  readonly until: number
}

export class Reconfiguration implements CfgEnvironment, LoopWorker {
  readonly links: LinkStatusSource
  readonly #options: ReconfigurationOptions
  #node: ReconfiguredNode | undefined
  /** Every configured node, with its addresses. */
  #members: ReadonlyMap<number, readonly string[]>
  /** A pending disconnection of nodes that were removed from the nodelist; undefined if there is none. */
  #parting: Parting | undefined
  /** The packet encryption keys that were loaded last. */
  #keys: PacketKeys | undefined
  /** The index of the current keys. It alternates between 1 and 2, as in the C daemon's log. */
  #keysIndex = 1
  #loggingTold: string
  /** The numeric values of the file's totem section, before clients change the map. */
  #fileNumbers: Readonly<Record<string, number>>
  #loggingChanged = false

  constructor(options: ReconfigurationOptions) {
    const { transport, map } = options
    this.#options = options
    this.#keys = options.keys
    this.#members = new Map(options.members.map(member => [member.nodeId, member.addresses]))
    this.links = this.#withoutRemovedAddresses(transport.linkStatus(() => this.#attached.ring))
    this.#loggingTold = JSON.stringify(this.#logging())
    this.#fileNumbers = this.#totemNumbers()
    map.track(TOTEM_PREFIX, () => this.#retune(), { prefix: true })
    map.track(LOGGING_PREFIX, () => this.#logChanges(), { prefix: true })
    map.track(RELOAD_TOTEM_KEY, () => {
      this.#retune()
      this.#logChanges()
    })
  }

  /** As in the C daemon, a removed node has no address once the reload returns, even if it is still connected. */
  #withoutRemovedAddresses(links: LinkStatusSource): LinkStatusSource {
    const isRemoved = (nodeId: number): boolean => this.#parting !== undefined && !this.#members.has(nodeId)
    return {
      ringStatus: () => links.ringStatus(),
      nodeStatus: nodeId => links.nodeStatus(nodeId),
      nodeAddresses: nodeId => (isRemoved(nodeId) ? [] : links.nodeAddresses(nodeId)),
      ...(links.reenable && { reenable: links.reenable.bind(links) }),
    }
  }

  /** Attaches the node, once it has been created. */
  attach(node: ReconfiguredNode): void {
    this.#node = node
  }

  defineStats(stats: StatsMap): void {
    stats.define(EXPLAIN_FILE_TOTEM, () => ({ type: 'str', value: JSON.stringify(this.#fileNumbers) }))
  }

  killed(reason: string): void {
    this.#options.main.killed(reason)
  }

  othersKilled(nodeId: number, by: number): void {
    this.#options.ordered({ kind: 'killed', nodeId, by })
  }

  shutdown(reason: string): void {
    this.#options.main.leaveWanted(reason)
  }

  readConfiguration(): void {
    this.#options.transport.holdInput()
    this.#options.main.readConfiguration()
  }

  reopenLogFiles(): void {
    this.#options.main.reopenLogFiles()
  }

  refuses(configuration: ValidConfiguration): string | undefined {
    const { map, facts } = this.#options
    const { crypto } = configuration
    return (
      this.#changedLink(configuration) ??
      this.#options.transport.sizeProblem?.(configuration.nodes.length) ??
      knetBlocker(map, configuration, facts) ??
      (crypto === undefined || sameKeys(crypto, this.#keys) ? undefined : cryptoBlocker(crypto))
    )
  }

  /** Returns the reason for refusal if the address or protocol of an existing link would change. */
  #changedLink(configuration: ValidConfiguration): string | undefined {
    const { log, map, facts, liveNames } = this.#options
    let refused: string | undefined
    const next = mapOf(configuration)
    const links = listedLinks(next)
    for (const link of facts.transport === 'knet' ? listedLinks(map) : []) {
      if (!links.includes(link) || protocolOf(map, link) === protocolOf(next, link)) continue
      log('error', 'TOTEM', `New config has different knet transport for link ${link}. Internal value was NOT changed.`)
      refused = RECREATE
    }
    for (const { nodeId, addresses } of configuration.nodes) {
      if (liveNames !== undefined && nodeId !== liveNames.nodeId) continue
      for (const [link, before] of (this.#members.get(nodeId) ?? []).entries()) {
        const after = addresses[link] ?? ''
        if (before === after || before === '' || after === '') continue
        const change = `addr changed from ${before} to ${after}`
        const problem = `new config has different address for link ${link} (${change})`
        log('error', 'TOTEM', `${problem}. Internal value was NOT changed.`)
        refused = RECREATE
      }
    }
    return refused
  }

  /** Applies a new nodelist. Timers are updated later, when the reload flag is cleared. */
  apply(configuration: ValidConfiguration): void {
    const { transport, clock, map, facts, ordered } = this.#options
    this.#fileNumbers = this.#totemNumbers()
    this.#options.reloaded?.(configuration)
    const members = configuration.nodes
    // Without a nodelist, any node may join, and the transport learns its address at that point.
    if (members.length === 0) return
    const before = this.#members
    this.#members = new Map(members.map(member => [member.nodeId, member.addresses]))
    const leaving = [...before].filter(([nodeId]) => !this.#members.has(nodeId))
    for (const [nodeId] of leaving) ordered({ kind: 'removed', nodeId })
    // Apply the new settings first, so that added nodes are contacted at the ports of the new configuration.
    const tuning = tune(map, facts)
    if (tuning.ok) transport.tune(tuning)
    // A transport holds at most PROCESSOR_COUNT_MAX nodes. If old and new nodes exceed that, add the new ones after the
    // old are gone.
    const fits = members.length + leaving.length <= PROCESSOR_COUNT_MAX
    const present = fits ? members : members.filter(({ nodeId }) => before.has(nodeId))
    this.#setMembers([...present, ...leaving.map(([nodeId, addresses]) => ({ nodeId, addresses }))])
    if (leaving.length > 0) this.#parting = { present, members, until: clock() + PARTING_MS }
    else this.#parting = undefined
  }

  loadCrypto({ crypto }: ValidConfiguration): boolean {
    const { transport, log } = this.#options
    if (sameKeys(crypto, this.#keys)) return false
    transport.loadSecurity(crypto)
    this.#keys = crypto
    this.#keysIndex = 3 - this.#keysIndex
    const { model, cipher, hash } = crypto ?? CLEAR
    log('info', 'TOTEM', `kronosnet crypto reconfigured on index ${this.#keysIndex}: ${model}/${cipher}/${hash}`)
    return true
  }

  activateCrypto(): void {
    this.#options.transport.activateSecurity()
  }

  cleanUpCrypto(): void {
    this.#options.transport.cleanUpSecurity()
  }

  work(now: number): boolean {
    const parted = this.#part(now)
    return this.#tellLogging() || parted
  }

  nextDeadline(): number {
    if (this.#loggingChanged) return Number.NEGATIVE_INFINITY
    return this.#parting?.until ?? Number.POSITIVE_INFINITY
  }

  #part(now: number): boolean {
    const parting = this.#parting
    if (parting === undefined || (now < parting.until && !this.#attached.layer.sent)) return false
    this.#parting = undefined
    // Two steps, because knet reuses the paths of removed nodes only in the next call.
    if (parting.present.length < parting.members.length) this.#setMembers(parting.present)
    this.#setMembers(parting.members)
    return true
  }

  #setMembers(members: readonly TransportMember[]): void {
    const { liveNames, transport } = this.#options
    const receiver = liveNames ?? transport
    receiver.setMembers(members)
  }

  /** Reports logging changes at most once per turn, however many keys a client writes. */
  #tellLogging(): boolean {
    if (!this.#loggingChanged) return false
    this.#loggingChanged = false
    const entries = this.#logging()
    const told = JSON.stringify(entries)
    if (told === this.#loggingTold) return false
    this.#loggingTold = told
    this.#options.main.loggingChanged(entries)
    return true
  }

  /** True while a reload rewrites the map. No settings are read from it until that is done. */
  get #reloading(): boolean {
    return this.#options.map.getNumber(RELOAD_TOTEM_KEY, 'u8') === 1
  }

  #retune(): void {
    if (this.#reloading) return
    const { map, log, facts, transport, clock } = this.#options
    const tuning = tune(map, facts)
    if (!tuning.ok) {
      log('error', 'TOTEM', tuning.problem)
      return
    }
    for (const [key, value] of tuning.published) map.set(key, value)
    transport.tune(tuning)
    this.#attached.setTotemParameters(clock(), tuning.totem)
  }

  #totemNumbers(): Record<string, number> {
    const { map } = this.#options
    return Object.fromEntries(
      map.keys(TOTEM_PREFIX).flatMap(key => {
        const value = map.getNumber(key, 'u32')
        return value === undefined ? [] : [[key.slice(TOTEM_PREFIX.length), value]]
      }),
    )
  }

  #logChanges(): void {
    if (!this.#reloading) this.#loggingChanged = true
  }

  #logging(): MapEntry[] {
    const { map } = this.#options
    return map.keys(LOGGING_PREFIX).flatMap(key => {
      const value = map.get(key)
      // Values that are not strings count as missing.
      return value?.type === 'str' ? [{ key, value }] : []
    })
  }

  get #attached(): ReconfiguredNode {
    if (this.#node === undefined) throw new Error('no node attached')
    return this.#node
  }
}

/** The algorithm names that are logged for unencrypted packets. */
const CLEAR = { model: 'nss', cipher: 'none', hash: 'none' } as const

function sameKeys(a: PacketKeys | undefined, b: PacketKeys | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  const named = a.model === b.model && a.cipher === b.cipher && a.hash === b.hash
  return named && a.key.length === b.key.length && a.key.every((byte, i) => byte === b.key[i])
}
