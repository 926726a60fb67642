// The interfaces of a complete node (Totem, process groups, synchronisation and services), which performs no I/O. The
// native loop, the node:dgram driver and the simulator each supply a NodeOutput and call ClusterNode; nothing else
// accesses a node.

import type { LogSink } from '../../base/log-types.js'
import type { WireGeneration } from '../../base/wire/generation.js'
import type { CfgEnvironment } from '../services/cfg/types.js'
import type { LiveMap } from '../services/cmap/live-map.js'
import type { AddressesOf } from '../services/cmap/member-keys.js'
import type { HostReadings } from '../services/host-readings.js'
import type { OpenaisStore } from '../services/openais/peers.js'
import type { TrackingStore } from '../services/votequorum/service.js'
import type { TotemEvent } from '../totem/events.js'
import type { TotemParameters } from '../totem/parameters.js'
import type { LifeSigns, OwnDeathNotice, RingIdentity, TotemObserver } from '../totem/types.js'
import type { Reporter } from './survey.js'

export interface NodeConfig {
  readonly nodeId: number
  /** Every configured node, this one included. Empty when membership is open (multicast without a nodelist). */
  readonly memberNodeIds: readonly number[]
  readonly totem: TotemParameters
  readonly wire: WireGeneration
}

/** The network interface that a driver provides to a node. Buffers are valid only during the call. */
export interface NodeNetwork {
  /** Sends a datagram to one other node, after flushing all earlier multicasts. */
  unicast(nodeId: number, buf: Uint8Array, off: number, len: number, isRepeat?: boolean): void
  /** Sends a datagram to all other nodes. It may be queued until the next unicast or the end of the loop iteration. */
  multicast(buf: Uint8Array, off: number, len: number): void
  /**
   * Like `unicast`, which is the default, but the datagram may be queued like a multicast. If `waitMs` is above 0, it
   * may be dropped after waiting that long.
   */
  forward?(nodeId: number, buf: Uint8Array, off: number, len: number, waitMs?: number): void
  /** Like `unicast`, which is the default, for a transport that takes every unicast for a token. */
  query?(nodeId: number, buf: Uint8Array, off: number, len: number): void
  /** True if a unicast can reach only this node's successor in the ring, which rules out queries. */
  readonly reachesOnlySuccessor?: boolean
  /** Discards received datagrams that have not been processed, including those in the kernel. Returns their number. */
  discardInput(): number
  /** Returns the capacity of the receive buffers in bytes. If omitted, the capacity is unlimited. */
  receiveRoom?(): number
  /** Called when a member requests lost messages, before they are retransmitted. */
  lossReported?(): void
  /** Returns the number of datagrams that the receive buffers have dropped. If omitted, none are dropped. */
  droppedInput?(): number
  /** Liveness information about peers. If the driver omits it, failed nodes are detected only by timeouts. */
  readonly signs?: LifeSigns | undefined
  /** True if link failures are symmetric: a node stops sending to a peer that it cannot hear, as knet does. */
  readonly cutsAreMutual?: boolean
  /** Called when the current datagram is a join message from this node id, or with 0 for a leave message. */
  joinReceived?(nodeId: number): void
  /** Called when the current datagram is a merge detect or probe from this non-member. */
  outsiderReceived?(nodeId: number): void
}

export interface NodeOutput {
  readonly network: NodeNetwork
  /**
   * Identifies this run of the node: a number from RUN_ID_MIN to RUN_ID_MAX that differs at each start. If omitted, the
   * other nodes tell its runs apart only by ring numbers.
   */
  readonly runId?: number | undefined
  /** This node's own death notice. If omitted, the node neither announces one nor accepts any. */
  readonly deathNotice?: OwnDeathNotice | undefined
  /** Writes the ring id file synchronously. Throws on failure, which is fatal. */
  persistRingSequence(seq: number): void
  /**
   * Asks the driver to leave the ring and stop, after a fatal error or because other nodes have a newer configuration.
   */
  shutdownRequested(reason: string): void
  readonly log: LogSink
}

export interface NodeOptions {
  readonly config: NodeConfig
  readonly output: NodeOutput
  /** Returns a uniform random number in [0, 1). */
  readonly random: () => number
  /** The configuration map, which services read and publish their state to. Defaults to an empty map. */
  readonly map?: LiveMap
  /** If set, the node exchanges no packet with others until `connect`. It is called for each one that is dropped. */
  readonly whileIsolated?: (() => void) | undefined
  /** If set, the node drops each packet for which it returns false. `otherRing` is set for a join from another ring. */
  readonly admits?: ((now: number, from: string, otherRing?: number) => boolean) | undefined
  /** This node's host report (base/wire/host-report.ts). If omitted, it reports nothing. */
  readonly hostReport?: string | undefined
  /** Writes this node's report. If omitted, the node takes no part in surveys. */
  readonly reporter?: Reporter | undefined
  /** Executes administrative commands. If omitted, they are only logged. */
  readonly host?: CfgEnvironment | undefined
  /** The host's clock and resource readings. If omitted, resources and scheduling delays are not monitored. */
  readonly readings?: HostReadings | undefined
  /** Returns a node's addresses in link order, for publishing in cmap. If omitted, no addresses are known. */
  readonly addressesOf?: AddressesOf | undefined
  /** Returns the number of consecutive failed sends. If omitted, sends never fail. */
  readonly sendFailures?: (() => number) | undefined
  /** Called when an administrator requests a flight data dump. */
  readonly dumpFlightData?: (() => void) | undefined
  /** Persistent storage for the highest expected votes, if votequorum tracks them across restarts. */
  readonly expectedVotes?: TrackingStore | undefined
  /** Persistent storage for the list of nodes that run openais. */
  readonly openaisStore?: OpenaisStore | undefined
  readonly observer?: TotemObserver | undefined
  /** Called each time this node receives the token. */
  readonly tokenReceived?: ((now: number) => void) | undefined
  /** Called when messages were delivered locally before being sent, so waiting clients can be notified immediately. */
  readonly deliveredEarly?: (() => void) | undefined
  /** Receives samples of timer lateness in ms, three times per token timeout. Requires `readings`. */
  readonly late?: ((ms: number) => void) | undefined
  /** Called for each ring event, after it is logged. */
  readonly totemEvent?: ((now: number, event: TotemEvent) => void) | undefined
  /** For tests only: the first sequence number of a new ring, which lets tests reach the wraparound quickly. */
  readonly firstSeq?: number
  /**
   * If true (tests and the simulator), a violated ring invariant throws. Otherwise it is logged and the ring continues.
   */
  readonly strict?: boolean
}

export interface NodeMembership {
  readonly ring: RingIdentity
  /** Node ids in ring order; empty before the first ring. */
  readonly members: readonly number[]
  /** True once services have exchanged their state and ordinary messages flow again. */
  readonly synchronised: boolean
}

/** The interface through which a driver runs a node. ClusterNode implements it, and driver tests use fakes. */
export interface DrivenNode {
  /** Called when the interface first comes up, or without an interface if the transport can start as a single node. */
  start(now: number, ringSequence: number): void
  /** Processes a datagram that passed the checks of runtime/net/. `from` is used only for logging. */
  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void
  /** Reports that a node's host rejected a datagram. All datagrams received before that have already been passed in. */
  refused?(now: number, nodeId: number): void
  /** Processes a death notice for a node. `hash` is the hash of the whole datagram. */
  deathNotice?(now: number, nodeId: number, hash: Uint8Array): void
  expire(now: number): void
  /** Returns when `expire` is next due: Infinity if never, or a past time if work is pending. */
  nextDeadline(): number
  interfaceChanged(now: number): void
  leave(now: number): void
}
