// The security of rings of corosync 1.x and 2.x, which covers whole datagrams and has to be the same on all nodes.

import type { OpenFailure, PacketSecurity } from '../../engine/knet/types.js'

/**
 * Why a datagram was not opened, and what the C engines log about it:
 * - 'mark', 2.x only: "Unsupported incoming packet (probably sent by ...). Rejecting"
 * - 'size': "Received message is too short...  ignoring N."
 * - others: "Received message has invalid digest... ignoring."
 */
export type DatagramFailure = OpenFailure | 'mark'

/**
 * As for packets of knet, but `headroom` is everything in front of the message, and `digest` everything behind its
 * padding. So there must be room for `block + digest` bytes behind a message.
 */
export interface DatagramSecurity extends Omit<PacketSecurity, 'open'> {
  /** Opens a datagram in place; nothing is changed unless its digest is right. Undefined, or why not. */
  open(bytes: Uint8Array, off: number, length: number): DatagramFailure | undefined
}

/** The ring's key, the authkey, of both. */
export const AUTHKEY_BYTES = 128
