// What stands between the loop and a network: the loop waits and shares out time, a transport has the sockets. One for
// udp and udpu, one for knet. In: packets of the node, readable sockets, the passing of time. Out: packets for the
// node.

import type { LogSink } from '../../../base/log-types.js'
import type { NativeMemory } from '../../../base/sys/native.js'
import type { Tuning } from '../../../engine/config/tuning.js'
import type { CryptoConfiguration } from '../../../engine/config/types.js'
import type { KnetRefusal } from '../../../engine/knet/refusals.js'
import type { DrivenNode, NodeNetwork } from '../../../engine/node/types.js'
import type { LinkStatusSource } from '../../../engine/services/cfg/types.js'
import type { LiveMap } from '../../../engine/services/cmap/live-map.js'
import type { StatsMap } from '../../../engine/services/cmap/stats-map.js'
import type { LinkStateName } from '../../net/link-state.js'
import type { TransportStats } from '../../net/stats.js'
import type { TransportMember } from '../../net/transport.js'
import type { LinkReading } from '../../observe/membership-journal.js'
import type { RingReading } from '../../observe/snapshot.js'
import type { NoticeLinks } from '../death-notice.js'
import type { RingView } from './plain-status.js'

/** Called with the time of the turn and the epoll events of the descriptor. */
export type FdHandler = (now: number, events: number) => void

/** What a transport needs of the loop. */
export interface TransportEnvironment {
  readonly log: LogSink
  /** The time that the node is told. */
  readonly clock: () => number
  /** Listens to a descriptor (level-triggered; `Epoll.IN` and so on). */
  addFd(fd: number, events: number, handler: FdHandler): void
  /** To be called before the descriptor is closed. */
  removeFd(fd: number): void
}

/** Values that may change while a node runs. */
export type TransportTuning = Extract<Tuning, { readonly ok: true }>

export interface ListedRefusal extends KnetRefusal {
  /** The node that has this address in the list. */
  readonly listedAs: number | undefined
  /** See Refusal. */
  readonly accepted?: boolean
}

/** The `loss` of a reading explains changes of membership, so that outages do not count. */
export interface MeasuredLink extends LinkReading {
  /** For people and monitors: 1000 while the link is down. */
  readonly shownLoss: number
  /** The link drops IP packets above this size without an ICMP error; 0 or absent if it is not known to. */
  readonly blackHoleMtu?: number
}

export interface RingTransport extends NodeNetwork {
  readonly stats: TransportStats
  /** Whether this node can be heard at all. */
  readonly linkState: LinkStateName
  /** Memory that datagrams pass through at every turn. */
  readonly arenas: readonly NativeMemory[]
  /** Where this node's death notice goes. Absent on the wires of 1.4 and 2.4, which have none. */
  readonly noticeLinks?: NoticeLinks
  /** The node to drive. The transport starts it, at the next `expire` or when its interface is there. */
  attach(node: DrivenNode, ringSequence: number): void

  /** The node is in a new ring, with so many members. Only redundant rings need to know. */
  ringFormed(members: number): void
  /** Everything that waits leaves now. Called at the end of every turn. */
  flush(): void

  /**
   * Does what is due; called at the start of a turn when something is. Throws TransportError when the ring cannot be
   * reached.
   */
  expire(now: number): void
  /** When `expire` is wanted; in the past when something is due. */
  nextDeadline(): number

  /** Whom there is to talk to from now on, this node among them or not. */
  setMembers(members: readonly TransportMember[]): void
  /**
   * The configuration is being read again, and may bring keys that peers use sooner than this node has them: what they
   * send waits, for a moment at most. Nothing happens where packets have no keys.
   */
  holdInput(): void
  releaseInput(): void
  tune(tuning: TransportTuning): void
  /** Other keys of packets, in the phases of KnetEndpointApi. Nothing happens where packets have none. */
  loadSecurity(crypto: CryptoConfiguration | undefined): void
  activateSecurity(): void
  cleanUpSecurity(): void
  /** Addresses of a node in the order of its links, as text; none when it is unknown. */
  addressesOf(nodeId: number): readonly string[]
  /** What programs are told about links. `ring` is asked for when it is needed: it may not have been made yet. */
  linkStatus(ring: () => RingView): LinkStatusSource
  /** Redundant rings of older generations; undefined where there are links instead. */
  rings(): readonly RingReading[] | undefined
  /** What changes of membership are explained by: nothing where links are not measured. */
  readings(): readonly MeasuredLink[]
  refusals(): readonly ListedRefusal[]
  /** The ring got a packet of another protocol. */
  foreign(now: number, from: string): void
  /** Puts counters of its own among the statistics that programs read. */
  defineStats(stats: StatsMap): void
  /** Keeps keys of its own in the configuration map up to date. Nothing happens where there are links. */
  publish(map: LiveMap): void
  /** Gives back every descriptor. */
  close(): void
}
