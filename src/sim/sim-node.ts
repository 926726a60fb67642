// What the simulator asks of the thing it runs on a host. ClusterNode satisfies it as it is; a bare single-ring machine
// does with a few lines around it. Everything a node may touch comes through HostServices.

import type { WireGeneration } from '../base/wire/generation.js'
import type { NodeOutput } from '../engine/node/types.js'
import type { CpgConnection, CpgListener } from '../engine/services/cpg/types.js'
import type { TotemParameters } from '../engine/totem/parameters.js'
import type { TotemObserver } from '../engine/totem/types.js'
import type { KeyPhase } from './host-configuration.js'

export interface SimNode {
  start(now: number, ringSequence: number): void
  /** `from` names the sender for log lines. */
  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void
  expire(now: number): void
  /** When `expire` wants to be called; a value at or before the present means as soon as possible. */
  nextDeadline(): number
  interfaceChanged(now: number): void
  /** First half of an orderly end: services say their last words. `leave` follows once `drained`, or after a while. */
  prepareToLeave?(now: number): void
  readonly drained?: boolean
  /** Leaves the ring in order. The host takes the node down afterwards. */
  leave(now: number): void
  /** Closed process groups, where the node offers them. */
  readonly cpg?: { connect(listener: CpgListener): CpgConnection }
  /** The parts that hold memory, where the node shows them. */
  readonly ring?: { readonly pool: { readonly inUse: number }; readonly queueSize: number }
  readonly layer?: { readonly reassembly: { readonly heldOrigins: number; readonly heldBytes: number } }
  /** Raw packets, where the node offers them: false while the queue is full. */
  sendRaw?(buf: Uint8Array, off: number, len: number): boolean
  /** Nobody listens at the other end of a link: what was sent there has come back as an error. */
  refused?(now: number, nodeId: number, link: number): void
  deathNotice?(now: number, nodeId: number, hash: Uint8Array): void
  /** One phase of a change to another key for all packets. */
  changeKey?(now: number, phase: KeyPhase, key: number): void
  /** `has` of its links says something else than before. */
  linksChanged?(now: number): void
  /** Packets of totem sent so far, one for each receiver, where datagrams are something else. */
  readonly sentPackets?: number
}

/** The network as a transport sees it that uses several links. Links have numbers, hosts their node ids. */
export interface HostLinks {
  /** What packets are sealed with when the node starts; 0: they are in the clear. */
  readonly key: number
  /** Whether a link is in the host's configuration at the moment. */
  has(link: number): boolean
  /** The host's own clock, for what a node sends when nothing was handed in: a program has asked for it. */
  now(): number
  /** What `receive` names as the source of datagrams that a node sent on a link. */
  address(nodeId: number, link: number): string
  send(nodeId: number, link: number, buf: Uint8Array, off: number, len: number): void
  /** The longest datagram that the kernel believes to get through; Infinity while it knows of no bound. */
  knownMtu(nodeId: number, link: number): number
}

/** Everything a node needs from its host. */
export interface HostServices {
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
