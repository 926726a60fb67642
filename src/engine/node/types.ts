// The edges of a whole node (totem, process groups, synchronisation, services) without I/O. The real loop, the
// node:dgram driver and the simulator each give it a NodeOutput and call ClusterNode; nothing else touches a node.

import type { LogSink } from '../../base/log-types.js'
import type { WireGeneration } from '../../base/wire/generation.js'
import type { CfgEnvironment } from '../services/cfg/types.js'
import type { LiveMap } from '../services/cmap/live-map.js'
import type { AddressesOf } from '../services/cmap/member-keys.js'
import type { HostReadings } from '../services/host-readings.js'
import type { TrackingStore } from '../services/votequorum/service.js'
import type { TotemEvent } from '../totem/events.js'
import type { TotemParameters } from '../totem/parameters.js'
import type { LifeSigns, OwnDeathNotice, RingIdentity, TotemObserver } from '../totem/types.js'

export interface NodeConfig {
  readonly nodeId: number
  /** Every configured node, this one included. Empty when membership is open (multicast without a nodelist). */
  readonly memberNodeIds: readonly number[]
  readonly totem: TotemParameters
  readonly wire: WireGeneration
}

/** The network as a node sees it. Bytes are valid for the length of the call. */
export interface NodeNetwork {
  /** To one other node. Before it leaves, everything multicast earlier leaves. */
  unicast(nodeId: number, buf: Uint8Array, off: number, len: number): void
  /** To all other nodes. May be queued until the next unicast or the end of the driver's turn. */
  multicast(buf: Uint8Array, off: number, len: number): void
  /** Throws away datagrams that were received but not handed in yet, kernel queue included; returns how many. */
  discardInput(): number
  /** How many bytes the receive buffers hold before something is lost. Left out: more than any window has. */
  receiveRoom?(): number
  /** A member requests lost messages. Called before they are retransmitted. */
  lossReported?(): void
  /** A counter of the datagrams that the receive buffers have dropped. Left out: they drop none. */
  droppedInput?(): number
  /** Left out where the driver reports no refusals. Only timeouts find failed nodes then. */
  readonly signs?: LifeSigns | undefined
  /** A node that does not hear another one stops sending to it, as over knet. */
  readonly cutsAreMutual?: boolean
  /** The datagram being received is a join of that node; 0: a leave message. Left out: nobody needs to know. */
  joinReceived?(nodeId: number): void
}

export interface NodeOutput {
  readonly network: NodeNetwork
  /** Left out: the node announces no death notice, and gets none. */
  readonly deathNotice?: OwnDeathNotice | undefined
  /** Writes the ring-id file; synchronous; throws when it cannot (fatal). */
  persistRingSequence(seq: number): void
  /** The node wants to end (a fatal condition or a newer configuration elsewhere): leave the ring and stop. */
  shutdownRequested(reason: string): void
  readonly log: LogSink
}

export interface NodeOptions {
  readonly config: NodeConfig
  readonly output: NodeOutput
  /** Uniform in [0, 1). */
  readonly random: () => number
  /** The configuration map; services read it and write their state to it. Left out: an empty one. */
  readonly map?: LiveMap
  /** What administrators' orders are carried out by. Left out: they are logged and nothing happens. */
  readonly host?: CfgEnvironment | undefined
  /** What services know of the host. Left out: nothing; nobody monitors it, and missed turns are not noticed. */
  readonly readings?: HostReadings | undefined
  /** Addresses of a node in the order of its links, as text; for the map. Left out: none are known. */
  readonly addressesOf?: AddressesOf | undefined
  /** Sends of the transport that failed in a row. Left out: none ever do. */
  readonly sendFailures?: (() => number) | undefined
  /** An administrator wants flight data to be written. */
  readonly dumpFlightData?: (() => void) | undefined
  /** Where votequorum keeps the highest expected votes, if it is to track them beyond this life. */
  readonly expectedVotes?: TrackingStore | undefined
  readonly observer?: TotemObserver | undefined
  /** Each time that the token is here. */
  readonly tokenReceived?: ((now: number) => void) | undefined
  /** Messages were delivered that have yet to be sent. Programs that wait for them can be told at once. */
  readonly deliveredEarly?: (() => void) | undefined
  /**
   * How late the node was told that a deadline has passed: a sample, three times per token timeout. Needs `readings`.
   */
  readonly late?: ((ms: number) => void) | undefined
  /** Told of what happens to the ring, after the log. */
  readonly totemEvent?: ((now: number, event: TotemEvent) => void) | undefined
  /** Tests only: sequence number from which a new ring counts, so that the wrap is near. */
  readonly firstSeq?: number
  /** Tests and the simulator: a broken invariant of the ring throws. Otherwise it is logged, and the ring continues. */
  readonly strict?: boolean
}

export interface NodeMembership {
  readonly ring: RingIdentity
  /** Node ids in ring order; empty before the first ring. */
  readonly members: readonly number[]
  /** Services have exchanged their state: ordinary messages flow. */
  readonly synchronised: boolean
}

/** What a driver of a node calls. ClusterNode is one; tests of drivers bring their own. */
export interface DrivenNode {
  /** The interface is up the first time (or missing, where the transport may start alone). */
  start(now: number, ringSequence: number): void
  /** One datagram that passed the checks of runtime/net/. `from` is only for log text. */
  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void
  /** The host of that node has refused a datagram. Datagrams that came earlier have been handed in. */
  refused?(now: number, nodeId: number): void
  /** A death notice in the name of that node has arrived. `hash` is that of the whole datagram. */
  deathNotice?(now: number, nodeId: number, hash: Uint8Array): void
  expire(now: number): void
  /** When `expire` is wanted; Infinity if never, in the past when work is pending. */
  nextDeadline(): number
  interfaceChanged(now: number): void
  leave(now: number): void
}
