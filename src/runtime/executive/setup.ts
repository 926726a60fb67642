// The executive's setup: plain values, derived from a configuration, that can be sent to a worker thread. In: the
// configuration. Out: the parameters of the node and the transport. Makes no decisions itself.

import type { Audience } from '../../base/program-wording.js'
import type { WireGeneration } from '../../base/wire/generation.js'
import { createGeneration3 } from '../../base/wire/generation3.js'
import { BROADCAST_ADDRESS } from '../../engine/config/addresses.js'
import { isLoopbackAddress } from '../../engine/config/ip.js'
import type { ConfigMap, MapValue } from '../../engine/config/map.js'
import type { RepeatedItem } from '../../engine/config/repeated-sections.js'
import { memberListEntries } from '../../engine/config/shared-state.js'
import type { TuningFacts } from '../../engine/config/tuning.js'
import type { Configuration, LegacyWireConfiguration, SchedulingConfiguration } from '../../engine/config/types.js'
import { KNET_LINKS_MAX } from '../../engine/knet/types.js'
import type { NodeConfig } from '../../engine/node/types.js'
import { LiveMap } from '../../engine/services/cmap/live-map.js'
import type { TotemParameters } from '../../engine/totem/parameters.js'
import type { IpcTransport } from '../ipc/types.js'
import type { LogFilterState } from '../log/filter.js'
import type { RingIdStore } from '../net/driver.js'
import { knetSettings, type TransportConfig } from '../net/transport.js'
import { createRingsGeneration, ringsParts, ringsTransportConfig, secondName } from './legacy-setup.js'
import type { NameSetup } from './name-check.js'
import { RingIdFile } from './ring-id-file.js'
import { type RingIdReserve, sequenceOfClock } from './ring-id-reserve.js'
import type { RingsParts } from './transport/rings.js'

export interface ExecutiveSetup {
  readonly nodeId: number
  readonly memberNodeIds: readonly number[]
  /** The configuration map at start. */
  readonly map: readonly (readonly [string, MapValue])[]
  /** The values of the file or description, without derived ones. */
  readonly given?: Configuration['given']
  readonly repeatedItems?: readonly RepeatedItem[]
  readonly totem: TotemParameters
  /** The inputs for computing timers, in addition to the map. */
  readonly tuning: TuningFacts
  readonly transport: TransportConfig
  /** True if the names of peers are looked up again at run time. */
  readonly hasLiveNames: boolean
  /** True if all configured addresses of this node are on loopback. */
  readonly isOnLoopback?: boolean
  /** Set only for the wire generations 1.4 and 2.4. */
  readonly legacyWire?: LegacyWireConfiguration | undefined
  /** The directory that stores the ring id; undefined if it is not persisted. */
  readonly stateDir: string | undefined
  /** Embedded nodes only: the folder of the coordination services. */
  readonly servicesFolder?: string | undefined
  /** The last ring sequence number of a node that ran in this process under another address. */
  readonly ringSequenceMin?: number | undefined
  /** The text of base/wire/host-report.ts at the start. */
  readonly hostReport?: string
  /** If true, the node forms a ring of its own, and meets other nodes only after `connect` (peers.ts). */
  readonly startsIsolated?: boolean
  /** Set for a node that starts isolated. */
  readonly names?: NameSetup | undefined
  readonly logFilter: LogFilterState
  readonly audience?: Audience | undefined
  /** Daemon only: realtime scheduling and locked memory. The embedded library leaves the thread unchanged. */
  readonly scheduling?: SchedulingConfiguration
  /** Daemon only: serves IPC clients on this host. */
  readonly ipc?: IpcSetup
  /** The maximum unread bytes of an in-process group member. */
  readonly maxQueuedBytes?: number
  /** Embedded nodes only: the thread runs the portable engine, whatever the process has chosen. */
  readonly isPortable?: boolean
}

export interface IpcSetup {
  readonly transport: IpcTransport
  /** The prefix of the services' socket names. */
  readonly prefix: string
  /** The group that the portable engine admits, besides the daemon's user. */
  readonly gid?: number | undefined
}

export function executiveSetup(
  configuration: Configuration,
  logFilter: LogFilterState,
  more: Pick<ExecutiveSetup, 'scheduling' | 'maxQueuedBytes' | 'ipc' | 'hostReport'> & {
    readonly stateDir: string | undefined
  },
): ExecutiveSetup {
  const { nodeId, members, legacy, transport } = configuration
  return {
    nodeId,
    memberNodeIds: members.map(member => member.nodeId),
    map: [...mapEntries(configuration.map), ...memberListEntries(configuration)],
    given: configuration.given,
    repeatedItems: configuration.repeatedItems,
    totem: configuration.totem,
    tuning: {
      transport,
      family: configuration.family,
      netMtu: configuration.netMtu,
      defaults: configuration.defaults,
      legacy,
    },
    transport: transportConfig(configuration, more.ipc === undefined),
    hasLiveNames: configuration.hasLiveNames,
    isOnLoopback: [configuration.bindAddress, ...configuration.links.map(link => link.localAddress)].every(
      isLoopbackAddress,
    ),
    legacyWire: configuration.legacyWire,
    logFilter,
    ...more,
  }
}

function transportConfig(configuration: Configuration, isEmbedded: boolean): TransportConfig {
  const { nodeId, wire, legacyWire, transport, legacy, knet, crypto, links } = configuration
  const members = configuration.members.map(({ nodeId, addresses }) => ({ nodeId, addresses }))
  const common = { nodeId, members, typeOfService: configuration.ipDscp * 4, offload: configuration.udpOffload }
  if (wire !== '3' && legacyWire !== undefined) return ringsTransportConfig(configuration, wire, legacyWire, common)
  if (transport === 'knet') {
    if (knet === undefined) throw new TypeError('the configuration selects knet, but has no knet settings')
    const byNumber = Array.from({ length: KNET_LINKS_MAX }, (_, number) => links.find(link => link.number === number))
    const parameters = byNumber.map(link => link?.knet)
    return {
      ...common,
      transport,
      ports: byNumber.map(link => link?.mcastPort ?? 0),
      needsSocket: isEmbedded,
      threads: configuration.threads,
      linkMode: knet.linkMode,
      settings: knetSettings(parameters, knet, configuration.blockUnlistedIps),
      ...(knet.compression === undefined ? {} : { compression: knet.compression }),
      ...(crypto === undefined ? {} : { crypto }),
    }
  }
  if (transport === 'iba') throw new TypeError('the configuration selects iba, but not the wire of 1.4 or 2.4')
  const group = configuration.broadcast ? BROADCAST_ADDRESS : configuration.mcastAddress
  return {
    ...common,
    transport,
    // The daemon chooses among the addresses of a network on its main thread.
    bindAddress: isEmbedded ? configuration.bindAddress : configuration.localAddress,
    bindExact: !legacy || !isEmbedded,
    needsSocket: isEmbedded,
    port: configuration.mcastPort,
    ...(transport === 'udp' && group !== undefined ? { group } : {}),
    ttl: configuration.ttl,
    blockUnlistedIps: configuration.blockUnlistedIps,
    downcheckMs: configuration.totem.downcheckMs,
  }
}

/** A map as plain data, which can go to another thread. */
export function mapEntries(map: ConfigMap): [string, MapValue][] {
  return map.keys().flatMap(key => {
    const value = map.get(key)
    return value === undefined ? [] : [[key, value] as [string, MapValue]]
  })
}

/** The live map of a node that starts with these entries. */
export function liveMap(entries: readonly (readonly [string, MapValue])[]): LiveMap {
  const map = new LiveMap()
  for (const [key, value] of entries) map.set(key, value)
  return map
}

export function nodeConfig(setup: ExecutiveSetup): NodeConfig {
  const { nodeId, memberNodeIds, totem, transport } = setup
  const wire =
    transport.transport === 'rings' ? createRingsGeneration(transport, clearsHighBit(setup)) : createGeneration3()
  return { nodeId, memberNodeIds, totem, wire }
}

function clearsHighBit({ map }: ExecutiveSetup): boolean {
  return map.some(([key, { value }]) => key === 'totem.clear_node_high_bit' && value === 'yes')
}

/** Undefined on wire 3. `addressTaken` is called if another host joins with this node's address of ring 0. */
export function ringsPartsOf(
  setup: ExecutiveSetup,
  wire: WireGeneration,
  addressTaken: (by: string) => void,
): RingsParts | undefined {
  const { transport, legacyWire } = setup
  if (transport.transport !== 'rings') return undefined
  return {
    ...ringsParts(wire, legacyWire?.security),
    announce: address => wire.setSecondAddress?.(...secondName(transport, clearsHighBit(setup), address)),
    watchName: (buf, off, len, from) => {
      if (wire.isJoinOfOwnAddress?.(buf, off, len)) addressTaken(from)
    },
  }
}

export function ringIdFileName({ nodeId, legacyWire }: ExecutiveSetup): string {
  return legacyWire?.ringIdFile ?? `ringid_${nodeId}`
}

/**
 * For a node without a state directory. The other nodes adopt a higher ring number permanently, which does no harm even
 * if this clock is decades ahead.
 */
export function clockRingIdStore(): RingIdStore & { close(): void } {
  return { sequence: sequenceOfClock(), write() {}, close() {} }
}

/** For the ring's thread, which writes only a number beyond the reserve. `refill` asks the main thread for the rest. */
export function openRingIdStore(
  setup: ExecutiveSetup,
  reserve: RingIdReserve,
  refill: () => void,
): RingIdStore & { close(): void } {
  if (setup.stateDir === undefined) return clockRingIdStore()
  const file = new RingIdFile(setup.stateDir, ringIdFileName(setup))
  const write = (sequence: number): void => {
    const isReserved = reserve.use(sequence)
    // First, so that the main thread can report a disk that blocks this one.
    refill()
    if (isReserved) return
    file.write(reserve.wanted)
    reserve.written(reserve.wanted)
  }
  return { sequence: Math.max(file.sequence, setup.ringSequenceMin ?? 0), write, close: () => file.close() }
}
