// The cfg service's interfaces to its node, to the links and to clients.

import type { CsErrorCode } from '../../../base/cs-errors.js'
import type { NodeStatus, RingStatusText } from '../../../base/wire/cfg-ipc.js'
import type { MapValue } from '../../config/map.js'
import type { RepeatedItem } from '../../config/repeated-sections.js'

/**
 * The transport's status of links and nodes, provided by the driver. It is trivial for udp and udpu (spec: services
 * 6.1).
 */
export interface LinkStatusSource {
  /** Returns the status of this node's links in link order, for RINGSTATUSGET. */
  ringStatus(): readonly RingStatusText[]
  /** Returns a node's status, or undefined if the transport tracks individual nodes and does not know this one. */
  nodeStatus(nodeId: number): NodeStatus | undefined
  /** Addresses of a node in the order of its links, 4 or 16 bytes each; empty when it is unknown. */
  nodeAddresses(nodeId: number): readonly Uint8Array[]
  /** Re-enables all redundant rings. Omitted by transports whose links recover automatically. */
  readonly reenable?: () => void
}

/** An empty status source for nodes without a transport, as in tests and simulations of services. */
export const NO_LINKS: LinkStatusSource = {
  ringStatus: () => [],
  nodeStatus: () => undefined,
  nodeAddresses: () => [],
}

export interface MapEntry {
  readonly key: string
  readonly value: MapValue
}

export interface ConfiguredNode {
  readonly nodeId: number
  /** The node's numeric addresses, indexed by link number; '' for links where it has none. */
  readonly addresses: readonly string[]
}

/** The cipher, hash and key for packets. They are passed only to the transport, never to the log or the map. */
export interface PacketKeys {
  readonly model: string
  readonly cipher: string
  readonly hash: string
  readonly key: Uint8Array
}

/**
 * The result of rereading this node's configuration file (spec: services 6.4). It is plain data, as it crosses threads.
 */
export type ConfigurationRead =
  /** The file cannot be read or parsed. `problem` is the message to log. */
  | { readonly kind: 'unreadable'; readonly problem: string }
  /** The file was parsed but is not usable. `problem` is the message to log. */
  | {
      readonly kind: 'invalid'
      readonly problem: string
      /** True if the file is invalid because this host is not in the nodelist. */
      readonly unlisted?: boolean
    }
  | {
      readonly kind: 'valid'
      /** The file's values, in key order. */
      readonly file: readonly MapEntry[]
      /** The values that the daemon derives from the file. */
      readonly derived: readonly MapEntry[]
      readonly repeatedItems?: readonly RepeatedItem[]
      /** Every configured node, this one included; empty when membership is open. */
      readonly nodes: readonly ConfiguredNode[]
      /** The packet encryption settings. If omitted, packets are not encrypted. */
      readonly crypto?: PacketKeys
    }
export type ValidConfiguration = ConfigurationRead & { readonly kind: 'valid' }

/** The operations that the cfg service needs from the daemon. Simulated nodes omit them. */
export interface CfgEnvironment {
  readonly links: LinkStatusSource
  /** Called when a local or remote administrator kills this node. It must exit immediately, without a leave message. */
  killed(reason: string): void
  /** Called when node `by` has killed another node. */
  othersKilled(nodeId: number, by: number): void
  /** Called when an administrator requests a clean shutdown of this node. */
  shutdown(reason: string): void
  /** Starts reading the configuration file, then calls the service's `configurationRead`. Calls never overlap. */
  readConfiguration(): void
  /**
   * Returns a log message explaining why the configuration cannot replace the current one, or undefined if it can, in
   * which case `apply` and `loadCrypto` will succeed. It has no side effects.
   */
  refuses(configuration: ValidConfiguration): string | undefined
  /** Applies the nodelist of an accepted configuration. The map is already updated, and timers are derived from it. */
  apply(configuration: ValidConfiguration): void
  /**
   * Starts accepting packets with the new configuration's key, in addition to the current key. Returns false if the key
   * is unchanged, in which case no rotation follows.
   */
  loadCrypto(configuration: ValidConfiguration): boolean
  /** Reopens the log files, then calls the service's `logFilesReopened`. */
  reopenLogFiles(): void
  /** Starts sending with the new key. Called when this node's activation message has been delivered. */
  activateCrypto(): void
  /** Ends key rotation on this node. The old key is discarded after a few seconds, because other nodes may lag. */
  cleanUpCrypto(): void
}

/** A client connected to the cfg service. */
export interface CfgProgram {
  /** Asks the client whether the node may shut down. */
  testShutdown(flags: number): void
  /** Responds to the client's shutdown request. */
  shutdownDecided(result: CsErrorCode): void
  /** Responds to the client's reload request. */
  reloaded(result: CsErrorCode): void
  /** Responds to the client's request to re-enable failed rings. */
  ringsReenabled(result: CsErrorCode): void
  /** Responds to the client's request to reopen the log files. */
  logFilesReopened(result: CsErrorCode): void
}
