// The interface of a node that runs on a simulated host. ClusterNode implements it directly, and the single-ring
// protocol through a thin wrapper. A node accesses its environment only through HostServices.

import type { WireGeneration } from '../base/wire/generation.js'
import type { NodeOutput } from '../engine/node/types.js'
import type { CpgConnection, CpgListener } from '../engine/services/cpg/types.js'
import type { FastPathCounts } from '../engine/totem/ordering/fast-path/counts.js'
import type { TotemParameters } from '../engine/totem/parameters.js'
import type { TotemObserver } from '../engine/totem/types.js'
import type { ExplanationsOptions } from '../runtime/executive/explanations.js'
import type { ListedRefusal, MeasuredLink } from '../runtime/executive/transport/transport.js'
import type { KeyPhase } from './host-configuration.js'
import type { PacketTap } from './packet-tap.js'

export interface SimNode {
  start(now: number, ringSequence: number): void
  /** Passes a received datagram to the node. `from` names the sender in log lines. */
  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void
  expire(now: number): void
  /** Sets the node's clock before a client's call. */
  advance?(now: number): void
  /** The time at which `expire` should be called. A time not in the future means as soon as possible. */
  nextDeadline(): number
  interfaceChanged(now: number): void
  /**
   * Starts a clean shutdown, in which services send their final messages. `leave` follows once `drained`, or after a
   * timeout.
   */
  prepareToLeave?(now: number): void
  readonly drained?: boolean
  /** Leaves the ring cleanly. The host then stops the node. */
  leave(now: number): void
  /** Closed process groups, where the node offers them. */
  readonly cpg?: { connect(listener: CpgListener): CpgConnection }
  /** The components that are checked and explained, if the node exposes them. */
  readonly ring?: ReturnType<ExplanationsOptions['ring']> & {
    readonly pool: { readonly inUse: number }
    readonly queueSize: number
    readonly isFastPathOn?: boolean
    readonly fastPathCounts?: Readonly<FastPathCounts>
  }
  readonly layer?: { readonly reassembly: { readonly heldOrigins: number; readonly heldBytes: number } }
  /** Sends a raw packet, if the node supports that. Returns false while the queue is full. */
  sendRaw?(buf: Uint8Array, off: number, len: number): boolean
  /** Starts a round and sends a direct message, if the node offers these and its fast path is on. */
  takeShortcuts?(): void
  setTotemParameters?(now: number, parameters: TotemParameters): void
  /** Reports that a datagram sent on this link was refused, because the peer's port is closed. */
  refused?(now: number, nodeId: number, link: number): void
  deathNotice?(now: number, nodeId: number, hash: Uint8Array): void
  /** Performs one phase of an encryption key change. */
  changeKey?(now: number, phase: KeyPhase, key: number): void
  /** Reports that the set of configured links (`HostLinks.has`) has changed. */
  linksChanged?(now: number): void
  /** The measurements of the links and the rejected datagrams, if the transport has any. */
  readings?(): MeasuredLink[]
  refusals?(): ListedRefusal[]
  /** The number of Totem packets sent, counted per receiver. Provided if the transport's datagram count differs. */
  readonly sentPackets?: number
}

/** The network interface for transports with several links. Links are identified by number, and hosts by node id. */
export interface HostLinks {
  /** The encryption key at node start. 0 means no encryption. */
  readonly key: number
  /** Whether a link is in the host's configuration at the moment. */
  has(link: number): boolean
  /** The host's clock, for sends that a client triggers outside any call into the node. */
  now(): number
  /** The source address that `receive` reports for datagrams from this node on this link. */
  address(nodeId: number, link: number): string
  send(nodeId: number, link: number, buf: Uint8Array, off: number, len: number): void
  /** The path MTU known to the kernel, or Infinity if it knows no limit. */
  knownMtu(nodeId: number, link: number): number
}

/** Everything a node needs from its host. */
export interface HostServices {
  /** Reports that the node has sent a frame along the ring. */
  readonly forwarded?: () => void
  /** `output` has this tap. A transport that replaces `output.network` must add it again. */
  readonly tap?: PacketTap | undefined
  readonly output: NodeOutput
  readonly random: () => number
  readonly observer: TotemObserver
  readonly links: HostLinks
}

export interface SimNodeConfig {
  readonly nodeId: number
  readonly memberNodeIds: readonly number[]
  readonly totem: TotemParameters
  readonly wire: WireGeneration
}

/** Makes one incarnation of a node. */
export type SimNodeFactory = (config: SimNodeConfig, services: HostServices) => SimNode
