// The packet security interface for corosync 1.x and 2.x rings. It covers whole datagrams, and all nodes must use the
// same settings.

import type { OpenFailure, PacketSecurity } from '../../engine/knet/types.js'

/**
 * The reason why a datagram was rejected, and the corresponding log line of the C engines:
 * - 'mark', 2.x only: "Unsupported incoming packet (probably sent by ...). Rejecting"
 * - 'size': "Received message is too short...  ignoring N."
 * - others: "Received message has invalid digest... ignoring."
 */
export type DatagramFailure = OpenFailure | 'mark'

/**
 * Like knet's PacketSecurity, but `headroom` covers everything before the message, and `digest` everything after its
 * padding. A message therefore needs `block + digest` free bytes after it.
 */
export interface DatagramSecurity extends Omit<PacketSecurity, 'open'> {
  /**
   * Authenticates and decrypts a datagram in place; nothing is changed unless its digest is valid. Returns the failure,
   * if any.
   */
  open(bytes: Uint8Array, off: number, length: number): DatagramFailure | undefined
}

/** The length of the ring's key (the authkey) in both 1.x and 2.x. */
export const AUTHKEY_BYTES = 128
