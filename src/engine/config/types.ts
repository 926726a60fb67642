// The types of a loaded configuration, and of the problems in a file. Plain data without behaviour, so that tests can
// write a configuration by hand.

import type { LogLevel } from '../../base/log-types.js'
import type { TotemParameters } from '../totem/parameters.js'
import type { ConfigMap } from './map.js'

/** A position in a file, counted from 1. Line 0 means the file as a whole (something is missing, not wrong). */
export interface Place {
  readonly file: string
  readonly line: number
  readonly column: number
}

/** Which part of the start found a problem; it decides the form in which the problem is printed (spec: config 12). */
export type ProblemStage = 'parser' | 'logging' | 'validation'

export interface ConfigProblem extends Place {
  readonly stage: ProblemStage
  /** The key at fault, as a cmap path, where there is one. */
  readonly key?: string
  /** The message of the C daemon, without the position. */
  readonly message: string
  /** How to correct it. */
  readonly help: string
  /** Advice about the whole file, which may make the correction unnecessary. */
  readonly note?: string
}

/** A valid setting that `-t` accepts, but that is not supported. */
export interface StartRefusal extends ConfigProblem {
  readonly key: string
  readonly exitCode: number
}

export interface ConfigWarning {
  readonly message: string
  readonly key?: string
  readonly place?: Place
}

/** Whose defaults apply, and how node ids are generated. */
export type DefaultsGeneration = '1.4' | '2.4' | '3'
/** The wire generation, `totem.wire`. */
export type WireName = '3' | '2.4' | '1.4'
export type Transport = 'udpu' | 'udp' | 'knet'
export type IpVersion = 'ipv4' | 'ipv6' | 'ipv4-6' | 'ipv6-4'
export type AddressFamily = 4 | 6

export interface ConfiguredMember {
  readonly nodeId: number
  readonly name?: string
  /** Numeric address per link, at the index of the link number; '' where the node has none. */
  readonly addresses: readonly string[]
  /** Family on the first link in use. */
  readonly family: AddressFamily
}

/** One link (ring, in old files). udp and udpu have exactly one. */
export interface LinkConfiguration {
  readonly number: number
  /** This node's own address on the link, numeric. */
  readonly localAddress: string
  readonly family: AddressFamily
  readonly mcastPort: number
  /** Group address; 255.255.255.255 with broadcast; undefined where the transport has none. */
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

/** The knet settings besides the links. */
export interface KnetConfiguration {
  readonly linkMode: 'passive' | 'active' | 'rr'
  readonly pmtudIntervalMs: number
  /** Size of IP packets; 0 measures it. */
  readonly mtu: number
  /** Absent: packets are not compressed. */
  readonly compression?: {
    readonly model: string
    /** Packets up to this size are not compressed; 0 selects the default. */
    readonly threshold: number
    /** As in the file: its meaning depends on the model. */
    readonly level: number
  }
}

export interface CryptoConfiguration {
  readonly model: string
  readonly cipher: string
  readonly hash: string
  /** Key bytes, as read from `keyfile`, or `key` with its terminator. */
  readonly key: Uint8Array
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

/** Packet security of 1.4 (secauth) and 2.4. The key has 128 bytes: the first ones of the key file. */
export type LegacySecurity =
  | {
      readonly wire: '1.4'
      /** For sent packets. Received ones name theirs. */
      readonly cipher: 'sober' | 'nss'
      /** `old` refuses packets with nss. */
      readonly accept: 'old' | 'new'
      readonly threads: number
      readonly key: Uint8Array
    }
  | {
      readonly wire: '2.4'
      /** Cipher and hash may be `none`. */
      readonly cipher: string
      readonly hash: string
      /** Empty if there is no hash. */
      readonly key: Uint8Array
    }

/** What only the wire generations 1.4 and 2.4 have. */
export interface LegacyWireConfiguration {
  /** Name in the state directory, from the address on ring 0. */
  readonly ringIdFile: string
  readonly rings: LegacyRings
  /** Undefined: packets of 1.4 travel as they are. */
  readonly security?: LegacySecurity
  /** How the services of 1.4 synchronise. */
  readonly compatibility: 'whitetank' | 'none'
  /** By ring: the addresses of all nodes as far as the file lists them, this one included. */
  readonly memberAddresses: readonly (readonly string[])[]
}

export type Debug = 'off' | 'on' | 'trace'

/** Levels and destinations of one subsystem, everything inherited filled in (spec: config 7 and 16.2). */
export interface SubsystemLogging {
  /** Least severe level that goes to syslog; `debug` is already taken into account. */
  readonly syslogLevel: LogLevel
  /** Least severe level that goes to the file, and to stderr. */
  readonly fileLevel: LogLevel
  readonly toFile: boolean
  readonly logFile?: string
  readonly debug: Debug
}

export interface LoggingConfiguration {
  readonly timestamp: 'off' | 'on' | 'hires'
  readonly fileLine: boolean
  readonly functionName: boolean
  readonly blackbox: boolean
  readonly toStderr: boolean
  readonly toSyslog: boolean
  readonly syslogFacility: string
  /** For every subsystem without a section of its own. */
  readonly global: SubsystemLogging
  readonly subsystems: ReadonlyMap<string, SubsystemLogging>
}

export interface SchedulingConfiguration {
  readonly roundRobin: boolean
  /** Used when round robin is off: a nice value, or the extreme ones. */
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
  /** With the applications. */
  readonly file: string
  /** Why no application can be read from it. The node takes part all the same. */
  readonly problems: readonly ConfigProblem[]
}

export interface Configuration {
  readonly file: string
  /** An old-style file: interface sections instead of a nodelist (spec: config 9). */
  readonly legacy: boolean
  readonly defaults: DefaultsGeneration
  readonly wire: WireName
  readonly nodeId: number
  /** Position in the nodelist; undefined in legacy mode. */
  readonly localNodePosition?: number
  readonly localName?: string
  readonly clusterName?: string
  readonly transport: Transport
  readonly ipVersion: IpVersion
  /** Family of the first link. */
  readonly family: AddressFamily
  /** Every configured node, this one included; empty when membership is open (udp without a nodelist). */
  readonly members: readonly ConfiguredMember[]
  readonly links: readonly LinkConfiguration[]
  /** Own address on the first link, numeric. */
  readonly localAddress: string
  /** What to look for among the host's interfaces: the own address, or the bindnetaddr of an old file. */
  readonly bindAddress: string
  /** The network that bindnetaddr matched, as address/prefix (legacy mode only). */
  readonly bindNetwork?: string
  readonly mcastAddress?: string
  readonly mcastPort: number
  readonly ttl: number
  readonly broadcast: boolean
  /** `totem.netmtu`; the part of it that frames may use is in `totem.netMtu`. */
  readonly netMtu: number
  readonly blockUnlistedIps: boolean
  readonly udpOffload: boolean
  /** Address of the status server; undefined if there is none. */
  readonly statusListen?: { readonly address: string; readonly port: number }
  /** IP type of service divided by four. */
  readonly ipDscp: number
  /** Only with transport knet. */
  readonly knet?: KnetConfiguration
  readonly crypto?: CryptoConfiguration
  /** Only with the wire generations 1.4 and 2.4. */
  readonly legacyWire?: LegacyWireConfiguration
  readonly totem: TotemParameters
  readonly configVersion: bigint
  readonly stateDir: string
  readonly scheduling: SchedulingConfiguration
  readonly ipcType: 'native' | 'shm' | 'socket'
  /** Prefix of the names of the services' sockets. */
  readonly ipcPrefix: string
  readonly logging: LoggingConfiguration
  readonly quorumProvider?: string
  readonly services: readonly ServiceDeclaration[]
  /** Undefined if the availability manager is disabled. */
  readonly availability?: AvailabilityConfiguration
  readonly warnings: readonly ConfigWarning[]
  /** What prevents the start although the file is valid. */
  readonly refusals: readonly StartRefusal[]
  readonly effective: readonly EffectiveValue[]
  readonly map: ConfigMap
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
      /** As far as it was read; the problems are printed in its format. */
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
