// The types of a loaded configuration, and of the problems in a file. Plain data without behaviour, so that tests can
// write a configuration by hand.

import type { LogLevel, TraceTag } from '../../base/log-types.js'
import type { TotemParameters } from '../totem/parameters.js'
import type { ConfigMap, MapValue } from './map.js'
import type { RepeatedItem } from './repeated-sections.js'
import type { StatusListen } from './status.js'

/** A position in a file, counted from 1. Line 0 means the file as a whole (something is missing, not wrong). */
export interface Place {
  readonly file: string
  readonly line: number
  readonly column: number
}

/** The startup stage that found a problem. It determines how the problem is printed (spec: config 12). */
export type ProblemStage = 'parser' | 'logging' | 'validation'

/**
 * Identifies the problems that callers treat specially.
 * - `no_local_node`: no node of the nodelist is this host.
 * - `needs_wire_24`: only corosync 2 has the setting, and `help` says so.
 */
export type ProblemCode = 'no_local_node' | 'needs_wire_24'

/** One mistake in a configuration, with its position and advice. See `problems` of `ConfigurationError`. */
export interface ConfigProblem extends Place {
  /** @internal */
  readonly code?: ProblemCode
  readonly stage: ProblemStage
  /** The key at fault, as a cmap path, where there is one. */
  readonly key?: string
  /** The message of the C daemon, without the position. */
  readonly message: string
  /** Advice on how to fix the problem. */
  readonly help: string
  /** Advice about the whole file, which may make the correction unnecessary. */
  readonly note?: string
  /** True if the problem may pass without a change of the file, once a name resolves to this host. */
  readonly isTemporary?: boolean
}

/** A valid but unsupported setting, which prevents the daemon from starting. */
export interface StartRefusal extends ConfigProblem {
  readonly key: string
  readonly exitCode: number
}

export interface ConfigWarning {
  /** Why knet rejects a value, without the fallback. Absent from advice on accepted values. */
  readonly rejection?: string
  /** True if the warning matters only beside a resource manager, such as Pacemaker. */
  readonly isForResourceManagers?: boolean
  readonly message: string
  readonly key?: string
  readonly place?: Place
}

/** The corosync version whose defaults and node id generation rule apply. */
export type DefaultsGeneration = '1.4' | '2.4' | '3'
/** The wire protocol version, `totem.wire`. */
export type WireName = '3' | '2.4' | '1.4'
export type Transport = 'udpu' | 'udp' | 'knet' | 'iba'
export type IpVersion = 'ipv4' | 'ipv6' | 'ipv4-6' | 'ipv6-4'
export type AddressFamily = 4 | 6

export interface ConfiguredMember {
  readonly nodeId: number
  readonly name?: string
  /** The node's numeric addresses, indexed by link number; '' for links where it has none. */
  readonly addresses: readonly string[]
  /** The address family of the first link in use. */
  readonly family: AddressFamily
}

/** One link (ring, in old files). udp and udpu have exactly one. */
export interface LinkConfiguration {
  readonly number: number
  /** This node's numeric address on the link. */
  readonly localAddress: string
  readonly family: AddressFamily
  readonly mcastPort: number
  /** The multicast group, or 255.255.255.255 for broadcast. Undefined for unicast transports. */
  readonly mcastAddress?: string
  readonly broadcast: boolean
  readonly ttl: number
  readonly knet: KnetLinkConfiguration
}

export interface KnetLinkConfiguration {
  readonly transport: 'udp' | 'sctp'
  readonly priority: number
  readonly pingIntervalMs: number
  readonly pingTimeoutMs: number
  readonly pingPrecision: number
  readonly pongCount: number
}

/** The knet settings that are not per link. */
export interface KnetConfiguration {
  readonly linkMode: 'passive' | 'active' | 'rr'
  readonly pmtudIntervalMs: number
  /** The maximum IP packet size in bytes; 0 enables path MTU discovery. */
  readonly mtu: number
  /** The compression settings. If absent, packets are not compressed. */
  readonly compression?: {
    readonly model: string
    /** Packets up to this size are not compressed; 0 selects the default. */
    readonly threshold: number
    /** The compression level from the file. Its meaning depends on the model. */
    readonly level: number
  }
}

export interface CryptoConfiguration {
  readonly model: string
  readonly cipher: string
  readonly hash: string
  /** Key bytes, as read from `keyfile`, or `key` with its terminator. */
  readonly key: Uint8Array
  /** A key that is accepted too, and is used for sending once a peer uses it. Only embedded nodes have one. */
  readonly nextKey?: Uint8Array
}

/** Redundant rings, as `totem.rrp_mode` and the other rrp keys describe them. */
export interface LegacyRings {
  readonly mode: 'none' | 'passive' | 'active'
  readonly parameters: {
    readonly tokenExpiredTimeoutMs: number
    readonly problemCountTimeoutMs: number
    readonly problemCountThreshold: number
    readonly problemCountMcastThreshold: number
    readonly autorecoveryCheckTimeoutMs: number
  }
}

// Figures: untested: the key format of these releases is fixed
/** The packet security settings of corosync 1.4 (secauth) and 2.4. The key is the first 128 bytes of the key file. */
export type LegacySecurity =
  | {
      readonly wire: '1.4'
      /** The cipher for outgoing packets. Incoming packets identify their own cipher. */
      readonly cipher: 'sober' | 'nss'
      /** Which incoming packets are accepted: `old` rejects packets encrypted with nss. */
      readonly accept: 'old' | 'new'
      readonly threads: number
      readonly key: Uint8Array
    }
  | {
      readonly wire: '2.4'
      /** Cipher and hash may be `none`. */
      readonly cipher: string
      readonly hash: string
      /** The shared key; empty if the hash is `none`. */
      readonly key: Uint8Array
    }

/** Settings that exist only with the 1.4 and 2.4 wire protocols. */
export interface LegacyWireConfiguration {
  /** The name of the ring id file in the state directory, derived from the ring 0 address. */
  readonly ringIdFile: string
  readonly rings: LegacyRings
  /** The packet security settings. If undefined, 1.4 packets are sent without encryption or authentication. */
  readonly security?: LegacySecurity
  /** The service synchronization mode of corosync 1.4. */
  readonly compatibility: 'whitetank' | 'none'
  /** The addresses of all nodes that the file lists, including this one, indexed by ring. */
  readonly memberAddresses: readonly (readonly string[])[]
}

export type Debug = 'off' | 'on' | 'trace'

/** The log levels and destinations of one subsystem, with inherited values filled in (spec: config 7 and 16.2). */
export interface SubsystemLogging {
  /** Least severe level that goes to syslog; `debug` is already taken into account. */
  readonly syslogLevel: LogLevel
  /** Least severe level that goes to the file, and to stderr. */
  readonly fileLevel: LogLevel
  readonly toFile: boolean
  readonly logFile?: string
  readonly debug: Debug
  /** The kinds of event to trace. Absent without tags, or if `debug` is off. */
  readonly tags?: readonly TraceTag[]
}

export interface LoggingConfiguration {
  readonly timestamp: 'off' | 'on' | 'hires'
  readonly fileLine: boolean
  readonly functionName: boolean
  readonly blackbox: boolean
  readonly toStderr: boolean
  readonly toSyslog: boolean
  readonly syslogFacility: string
  /** The settings for subsystems that have no section of their own. */
  readonly global: SubsystemLogging
  readonly subsystems: ReadonlyMap<string, SubsystemLogging>
}

export interface SchedulingConfiguration {
  readonly roundRobin: boolean
  /** The process priority when round-robin scheduling is off: a nice value, `max` or `min`. */
  readonly priority: number | 'max' | 'min'
  readonly moveToRootCgroup: 'yes' | 'no' | 'auto'
}

/** A `service { name, ver }` section of an old file. */
export interface ServiceDeclaration {
  readonly name: string
  readonly version: number
  readonly place: Place
}

export type ValueOrigin =
  | { readonly kind: 'file'; readonly place: Place }
  | { readonly kind: 'default' }
  | { readonly kind: 'derived'; readonly from: string }

/** One line of the table that `-t -v` prints. */
export interface EffectiveValue {
  readonly key: string
  readonly value: string
  readonly origin: ValueOrigin
  /** Why the key has no effect, if it has none. */
  readonly noEffect?: string
}

export interface AvailabilityConfiguration {
  /** The path of amf.conf, which defines the applications. */
  readonly file: string
  /** Errors that prevent the file from being used. The node still takes part in the cluster. */
  readonly problems: readonly ConfigProblem[]
  /** @internal Set if the file does not say how a lost node is stopped. Its services start nevertheless. */
  readonly missingFencing?: string
}

export interface Configuration {
  readonly file: string
  /** True for a legacy file, which has interface sections instead of a nodelist (spec: config 9). */
  readonly legacy: boolean
  readonly defaults: DefaultsGeneration
  readonly wire: WireName
  readonly nodeId: number
  /** This node's position in the nodelist; undefined in legacy mode. */
  readonly localNodePosition?: number
  readonly localName?: string
  readonly clusterName?: string
  readonly transport: Transport
  readonly ipVersion: IpVersion
  /** True if names of peers are looked up again at run time. A member's address is then '' until its name resolves. */
  readonly hasLiveNames: boolean
  /** The address family of the first link. */
  readonly family: AddressFamily
  /** Every configured node, this one included; empty when membership is open (udp without a nodelist). */
  readonly members: readonly ConfiguredMember[]
  readonly links: readonly LinkConfiguration[]
  /** This node's numeric address on the first link. */
  readonly localAddress: string
  /** The address to match against the host's interfaces: this node's address, or a legacy file's bindnetaddr. */
  readonly bindAddress: string
  /** The network that bindnetaddr matched, as address/prefix (legacy mode only). */
  readonly bindNetwork?: string
  readonly mcastAddress?: string
  readonly mcastPort: number
  readonly ttl: number
  readonly broadcast: boolean
  /** The value of `totem.netmtu`. The part available to frames is in `totem.netMtu`. */
  readonly netMtu: number
  readonly blockUnlistedIps: boolean
  readonly udpOffload: boolean
  /** totem.threads: at most this many further threads help to encrypt. */
  readonly threads: number
  /** Address of the status server; undefined if there is none. */
  readonly statusListen?: StatusListen
  /** The DSCP value of outgoing packets: the IP type-of-service byte divided by four. */
  readonly ipDscp: number
  /** The knet settings. Present only with the knet transport. */
  readonly knet?: KnetConfiguration
  readonly crypto?: CryptoConfiguration
  /** The legacy settings. Present only with the 1.4 and 2.4 wire protocols. */
  readonly legacyWire?: LegacyWireConfiguration
  readonly totem: TotemParameters
  readonly configVersion: bigint
  readonly stateDir: string
  readonly scheduling: SchedulingConfiguration
  readonly ipcType: 'native' | 'shm' | 'socket'
  /** The prefix of the services' IPC socket names. */
  readonly ipcPrefix: string
  /** The id of system.ipc_group. */
  readonly ipcGid?: number
  readonly logging: LoggingConfiguration
  readonly quorumProvider?: string
  readonly services: readonly ServiceDeclaration[]
  /** @internal What confdb shows of sections that the map has merged. */
  readonly repeatedItems: readonly RepeatedItem[]
  /** The availability manager's configuration, or undefined if it is disabled. */
  readonly availability?: AvailabilityConfiguration
  readonly warnings: readonly ConfigWarning[]
  /** Unsupported settings that prevent startup although the file is valid. */
  readonly refusals: readonly StartRefusal[]
  readonly effective: readonly EffectiveValue[]
  readonly map: ConfigMap
  /** @internal The values that were read, before any other was derived from them. */
  readonly given: readonly (readonly [string, MapValue])[]
  /** Where each key of the map was written, for those that come from a file. */
  readonly origins: ReadonlyMap<string, Place>
}

export type LoadResult =
  | { readonly ok: true; readonly configuration: Configuration }
  | {
      readonly ok: false
      readonly problems: readonly ConfigProblem[]
      readonly exitCode: number
      readonly warnings: readonly ConfigWarning[]
      /** The logging settings, if they were read before the failure. Problems are printed in their format. */
      readonly logging?: LoggingConfiguration
    }

/** Thrown by the first failing check; caught inside engine/config/. */
export class InvalidConfiguration extends Error {
  readonly problems: readonly ConfigProblem[]
  readonly exitCode: number

  constructor(problems: readonly ConfigProblem[], exitCode: number) {
    super(problems[0]?.message ?? 'invalid configuration')
    this.problems = problems
    this.exitCode = exitCode
  }
}
