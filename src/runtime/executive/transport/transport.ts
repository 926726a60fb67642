// The interface between the event loop and a network: the loop waits and schedules work, and a transport owns the
// sockets. There is one for udp and udpu, and one for knet. In: the node's packets, readable sockets, the time. Out:
// packets for the node.

import type { LogSink } from '../../../base/log-types.js'
import type { NativeMemory } from '../../../base/sys/native.js'
import type { Tuning } from '../../../engine/config/tuning.js'
import type { CryptoConfiguration } from '../../../engine/config/types.js'
import type { KnetRefusal } from '../../../engine/knet/refusals.js'
import type { KnetLinkView } from '../../../engine/knet/types.js'
import type { DrivenNode, NodeNetwork } from '../../../engine/node/types.js'
import type { LinkStatusSource } from '../../../engine/services/cfg/types.js'
import type { LiveMap } from '../../../engine/services/cmap/live-map.js'
import type { StatsMap } from '../../../engine/services/cmap/stats-map.js'
import type { TotemEvent } from '../../../engine/totem/events.js'
import type { LinkStateName } from '../../net/link-state.js'
import type { PeerTransport } from '../../net/peer-transport.js'
import type { SocketLayer } from '../../net/socket-types.js'
import type { TransportStats } from '../../net/stats.js'
import type { TransportMember } from '../../net/transport.js'
import type { LinkReading } from '../../observe/membership-journal.js'
import type { RingReading } from '../../observe/snapshot.js'
import type { NoticeLinks } from '../death-notice.js'
import type { RingView } from './plain-status.js'

/** Called with the time of the turn and the epoll events of the descriptor. */
export type FdHandler = (now: number, events: number) => void

/** The part of the loop that a transport uses. */
export interface TransportEnvironment {
  readonly log: LogSink
  /** The clock that is passed to the node. */
  readonly clock: () => number
  readonly sockets: SocketLayer
  /** Listens to a descriptor (level-triggered; `Epoll.IN` and so on). */
  addFd(fd: number, events: number, handler: FdHandler): void
  /** Stops watching a descriptor. Call this before closing it. */
  removeFd(fd: number): void
}

/** Values that may change while a node runs. */
export type TransportTuning = Extract<Tuning, { readonly ok: true }>

export interface ListedRefusal extends KnetRefusal {
  /** The id of the node that has the sender's address in the nodelist, if any. */
  readonly listedAs: number | undefined
  /** True if the packets were accepted despite the problem; see Refusal. */
  readonly accepted?: boolean
}

/** A link's measurements. `loss` is used to explain membership changes, so it excludes outages. */
export interface MeasuredLink extends LinkReading, Pick<KnetLinkView, 'avoided' | 'avoidedLoss' | 'failedAt'> {
  /** The ping loss in thousandths, as shown to users and monitoring. It is 1000 while the link is down. */
  readonly shownLoss: number
  /** The link drops IP packets above this size without an ICMP error; 0 or absent if it is not known to. */
  readonly blackHoleMtu?: number
}

export interface RingTransport extends NodeNetwork {
  readonly stats: TransportStats
  /** Whether this node can send and receive at all. */
  readonly linkState: LinkStateName
  /** The datagram buffers, which are accessed at every turn. */
  readonly arenas: readonly NativeMemory[]
  /**
   * The ports and addresses to which this node's death notice is sent. Absent on wires 1.4 and 2.4, which have no death
   * notices.
   */
  readonly noticeLinks?: NoticeLinks
  /** Absent on wires 1.4 and 2.4, whose peers cannot change at run time. */
  readonly peers?: PeerTransport
  /** Called once, before the node exists. Limits Totem's `netMtu` to the network's. Throws TransportError. */
  fitFrames?(netMtu: number): number
  /** The reason why the network cannot carry a ring of this size. */
  sizeProblem?(nodes: number): string | undefined
  totemEvent?(now: number, event: TotemEvent): void
  /** The node to drive. The transport starts it, at the next `expire` or when its interface is there. */
  attach(node: DrivenNode, ringSequence: number): void

  /** Called when the node has joined a new ring with this many members. Only redundant rings use it. */
  ringFormed(members: number): void
  /** Sends all queued packets. Called at the end of every turn. */
  flush(): void

  /**
   * Runs the transport's expired timers, at the start of a loop iteration. Throws TransportError if the ring is
   * unreachable.
   */
  expire(now: number): void
  /** When `expire` must be called next; in the past if something is due. */
  nextDeadline(): number

  /** Moves a ring to another address of this host: ring 1 of wires 1.4 and 2.4, or the link of udp on wire 3. */
  rebind?(address: string): void
  /** Replaces the list of peers, which may or may not include this node. */
  setMembers(members: readonly TransportMember[]): void
  /**
   * Pauses input briefly during a configuration reload, because peers may start using new keys before this node has
   * loaded them. Does nothing on transports without keys.
   */
  holdInput(): void
  releaseInput(): void
  tune(tuning: TransportTuning): void
  /** Changes the packet keys, in the phases of KnetEndpointApi. Does nothing on transports without keys. */
  loadSecurity(crypto: CryptoConfiguration | undefined): void
  activateSecurity(): void
  cleanUpSecurity(): void
  /** Addresses of a node in the order of its links, as text; none when it is unknown. */
  addressesOf(nodeId: number): readonly string[]
  /** The link status for clients. `ring` is a function, because the ring may not exist yet. */
  linkStatus(ring: () => RingView): LinkStatusSource
  /** The state of the redundant rings of wires 1.4 and 2.4. Undefined for the transports of 3.x. */
  rings(): readonly RingReading[] | undefined
  /** The link measurements that explain membership changes; empty if links are not measured. */
  readings(): readonly MeasuredLink[]
  refusals(): readonly ListedRefusal[]
  /** Records that the ring received a packet of another protocol. */
  foreign(now: number, from: string): void
  /** Adds the transport's counters to the statistics map. */
  defineStats(stats: StatsMap): void
  /** Keeps the transport's keys in the configuration map up to date. Only redundant rings have any. */
  publish(map: LiveMap): void
  /** Called after a fatal error. Releases the resources that, unlike sockets, would outlive this thread. */
  abort?(): void
  /** Closes all descriptors. */
  close(): void
}
