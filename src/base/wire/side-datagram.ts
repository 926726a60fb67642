// Side datagrams share the ring's socket, but bypass Totem, knet and their encryption. They let a node talk to a host
// that is not in its node list. The transports recognise them by their prefix and do not interpret the rest.

/**
 * The prefix of every side datagram. No packet of Totem (first byte 0x70 or 0xc0, or 0 to 5 before corosync 3) or of
 * knet (1) starts with it, so other nodes drop it. An encrypted packet starts with it by a chance of 1 in 2^64.
 */
export const SIDE_MAGIC: Uint8Array = Uint8Array.of(0xd5, 0x43, 0x53, 0x53, 0x49, 0x44, 0x45, 0x01)
/** The maximum length including the prefix. It fits into an Ethernet frame, with room for a tunnel's header. */
export const SIDE_DATAGRAM_MAX = 1400

export function isSideDatagram(buf: Uint8Array, off: number, len: number): boolean {
  if (buf[off] !== 0xd5 || len < SIDE_MAGIC.length || len > SIDE_DATAGRAM_MAX) return false
  for (let i = 1; i < SIDE_MAGIC.length; i++) if (buf[off + i] !== SIDE_MAGIC[i]) return false
  return true
}
