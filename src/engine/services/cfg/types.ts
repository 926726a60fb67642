// The interfaces of the configuration service: to the node that runs it, to the links, and to programs.

import type { CsErrorCode } from '../../../base/cs-errors.js'
import type { NodeStatus, RingStatusText } from '../../../base/wire/cfg-ipc.js'
import type { MapValue } from '../../config/map.js'

/**
 * What the transport knows of links and nodes. The driver has one; udp and udpu are the plain case (spec: services
 * 6.1).
 */
export interface LinkStatusSource {
  /** Links of this node in the order of their numbers, as RINGSTATUSGET shows them. */
  ringStatus(): readonly RingStatusText[]
  /** Undefined where the transport has to know a node to speak of it and does not. */
  nodeStatus(nodeId: number): NodeStatus | undefined
  /** Addresses of a node in the order of its links, 4 or 16 bytes each; empty when it is unknown. */
  nodeAddresses(nodeId: number): readonly Uint8Array[]
  /** Calls all redundant rings sound. Left out: links recover by themselves. */
  readonly reenable?: () => void
}

/** Where a node has no transport that could be asked: tests and simulations of services. */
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
  /** Numeric text per link, at the index of the link's number; '' where the node has none. */
  readonly addresses: readonly string[]
}

/** Cipher, hash and key of packets. Goes to the transport and nowhere else: not to the log, not to the map. */
export interface PacketKeys {
  readonly model: string
  readonly cipher: string
  readonly hash: string
  readonly key: Uint8Array
}

/** The configuration file of this node, read again (spec: services 6.4). Plain data: it comes from another thread. */
export type ConfigurationRead =
  /** It cannot be read or understood. `problem` is the text of the log line. */
  | { readonly kind: 'unreadable'; readonly problem: string }
  /** It was understood, but cannot be used. `problem` is the text of the log line. */
  | {
      readonly kind: 'invalid'
      readonly problem: string
      /** It cannot be, because this host is not in its list of nodes. */
      readonly unlisted?: boolean
    }
  | {
      readonly kind: 'valid'
      /** What the file says, in the order of the keys. */
      readonly file: readonly MapEntry[]
      /** What follows from it: keys that the daemon itself writes. */
      readonly derived: readonly MapEntry[]
      /** Every configured node, this one included; empty when membership is open. */
      readonly nodes: readonly ConfiguredNode[]
      /** How packets are sealed; left out: they travel in the clear. */
      readonly crypto?: PacketKeys
    }
export type ValidConfiguration = ConfigurationRead & { readonly kind: 'valid' }

/** What the service asks of the node's surroundings. A node without them (simulations) has none of this done. */
export interface CfgEnvironment {
  readonly links: LinkStatusSource
  /** Another node, or an administrator here, wants this node to end at once, without a word. */
  killed(reason: string): void
  /** Node `by` has ordered that of another node. */
  othersKilled(nodeId: number, by: number): void
  /** An administrator requested a clean shutdown of this node. */
  shutdown(reason: string): void
  /** Read the configuration file; `configurationRead` of the service follows. Asked one at a time. */
  readConfiguration(): void
  /**
   * Why the configuration cannot replace the one in force, as the text of a log line. Undefined if it can: `apply` and
   * `loadCrypto` then succeed. Changes nothing.
   */
  refuses(configuration: ValidConfiguration): string | undefined
  /** Puts the nodes of an accepted configuration into force. The map has settled; timers follow from it. */
  apply(configuration: ValidConfiguration): void
  /**
   * Understands packets under the keys of an accepted configuration from now on, beside those in force. False when they
   * are the same; nothing is to follow then.
   */
  loadCrypto(configuration: ValidConfiguration): boolean
  /** Close and open the log files; `logFilesReopened` of the service follows. */
  reopenLogFiles(): void
  /** This node's word that it has the new key of packets has gone round: send with it. */
  activateCrypto(): void
  /** The change is over here. Others may lag behind: the old key of packets is forgotten in some seconds. */
  cleanUpCrypto(): void
}

/** A program connected to the service. */
export interface CfgProgram {
  /** Asks whether the node may go. */
  testShutdown(flags: number): void
  /** Answers its request to shut down. */
  shutdownDecided(result: CsErrorCode): void
  /** Answers its request to reload. */
  reloaded(result: CsErrorCode): void
  /** Answers its request to call failed rings sound. */
  ringsReenabled(result: CsErrorCode): void
  /** Answers its request to reopen the log files. */
  logFilesReopened(result: CsErrorCode): void
}
