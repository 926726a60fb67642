// What a transport offers for peers that change at run time, and for side datagrams (base/wire/side-datagram.ts). The
// transports, the node:dgram driver and the test cluster's network implement it.

import { isSideDatagram } from '../../base/wire/side-datagram.js'
import { isStopNotice } from '../../base/wire/stop-notice.js'
import type { TransportMember } from './transport.js'

export interface PeerListener {
  /** If true, udpu drops a join or merge detect from an address that belongs to another node. */
  readonly checksSenders: boolean
  /** If true, other side datagrams than stop notices are rejected like any other foreign packet. */
  readonly takesOnlyNotices?: boolean
  /** The bytes are valid only during the call. */
  sideDatagram(now: number, bytes: Uint8Array, from: string, port: number): void
  /**
   * A packet came from an address that its sender does not have. `nodeId` is 0 if the packet does not name its sender.
   */
  unknownSender(now: number, from: string, nodeId: number): void
}

/** True if the packet is a side datagram for this listener. */
export function isForListener(listener: PeerListener | undefined, buf: Uint8Array, off: number, len: number): boolean {
  if (listener === undefined || !isSideDatagram(buf, off, len)) return false
  return listener.takesOnlyNotices !== true || isStopNotice(buf.subarray(off, off + len))
}

export interface PeerTransport {
  /** Replaces the list of peers, which includes this node. A peer's address is '' while it is unknown. */
  setMembers(members: readonly TransportMember[]): void
  /** Without a listener, side datagrams are rejected like any other foreign packet. */
  watchPeers(listener: PeerListener): void
  /** Sends from the socket of link 0 to a numeric address. The datagram is lost if that fails. */
  sendSide(address: string, port: number, bytes: Uint8Array): void
}
