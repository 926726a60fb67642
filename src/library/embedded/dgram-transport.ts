// The interface between the portable engine's driver and a transport: the driver queues input and keeps the timers, and
// a transport owns the sockets and the peers. There is one for udpu and one for knet.

import type { NodeNetwork } from '../../engine/node/types.js'
import type { LinkStatusSource } from '../../engine/services/cfg/types.js'
import type { StatsMap } from '../../engine/services/cmap/stats-map.js'
import type { ListedRefusal, MeasuredLink, TransportTuning } from '../../runtime/executive/transport/transport.js'
import type { PeerListener } from '../../runtime/net/peer-transport.js'
import type { TransportMember } from '../../runtime/net/transport.js'
import type { SocketEnvironment } from './dgram-socket.js'

/** The part of the driver that a transport uses. */
export interface DgramEnvironment extends SocketEnvironment {
  /** The listener for packets from unexpected addresses, once there is one. */
  peers(): PeerListener | undefined
  /** Passes a Totem packet to the node. The bytes are valid only during the call. */
  deliver(now: number, buf: Uint8Array, off: number, len: number, from: string): void
}

export interface DgramTransport {
  /** See NodeNetwork. */
  readonly cutsAreMutual: boolean
  readonly signs: Pick<NonNullable<NodeNetwork['signs']>, 'heardAt' | 'ping' | 'libknetUpAt'>
  /** The UDP port of each link, by link number. */
  readonly ports: readonly number[]
  /** Binds the sockets. Rejects with TransportError, after which it may be called again. */
  open(): Promise<void>
  /** Closes the sockets once the queued datagrams have been sent. */
  close(): Promise<void>

  unicast(nodeId: number, buf: Uint8Array, off: number, len: number, isRepeat?: boolean): void
  joinReceived?(nodeId: number): void
  multicast(buf: Uint8Array, off: number, len: number): void
  /** Sends a datagram as it is, from the socket of link 0. */
  sendSide(address: string, port: number, bytes: Uint8Array): void
  /** Whether a datagram is queued for `receive`. `from` is in canonical form. Counts those that are not. */
  admits(bytes: Uint8Array, from: string): boolean
  /** Processes a datagram, which it may overwrite. */
  receive(now: number, bytes: Uint8Array, from: string): void
  receiveRoom(): number
  expire(now: number): void
  nextDeadline(): number

  /** Replaces the list of nodes. A peer whose address is '' is down. */
  setMembers(members: readonly TransportMember[]): void
  tune(tuning: TransportTuning): void
  /** Addresses of a node in the order of its links; none when it is unknown. */
  addressesOf(nodeId: number): readonly string[]
  /** The link status for clients, if the transport monitors its links. */
  linkStatus(): LinkStatusSource
  readings(): readonly MeasuredLink[]
  refusals(): readonly ListedRefusal[]
  /** Records that the ring received a packet of another protocol. */
  foreign(now: number, from: string): void
  /** Adds the transport's counters to the statistics map. */
  defineStats(stats: StatsMap): void
}
