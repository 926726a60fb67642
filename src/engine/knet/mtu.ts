// Converts between the sizes of IP packets, encrypted datagrams, and the totem bytes in one fragment (spec: knet 7.2).
// Peers need not agree on these numbers, but both compute them in the same way, so that the status shows the same
// values everywhere. No state.

import { PING_LENGTH } from './packets.js'
import type { PacketSecurity } from './types.js'

const UDP_HEADER = 8
const IPV4_HEADER = 20
const IPV6_HEADER = 40
/** The header space in every fragment. It fits the largest control header, although a data header is shorter. */
const HEADER_ROOM = PING_LENGTH
/** A datagram size that fits any path: the 576 bytes that every Internet host accepts, minus the largest headers. */
const FAILSAFE_DATAGRAM = 576 - 40 - 28
const IPV4_DATAGRAM_FIRST = 576 - IPV4_HEADER - UDP_HEADER
const IPV6_DATAGRAM_FIRST = 1280 - IPV6_HEADER - UDP_HEADER

/** The encryption overheads that the size calculations need; undefined for unencrypted packets. */
export type Overheads = Pick<PacketSecurity, 'headroom' | 'block' | 'digest'> | undefined

/** Returns the combined size of the IP and UDP headers. */
export function ipOverhead(family: 4 | 6): number {
  return (family === 4 ? IPV4_HEADER : IPV6_HEADER) + UDP_HEADER
}

/** Returns the payload bytes per fragment for a datagram size. The result is below 1 if nothing fits. */
export function dataRoom(datagram: number, security: Overheads): number {
  if (security === undefined) return datagram - HEADER_ROOM
  const room = datagram - security.headroom - security.digest
  // With a block cipher, the plaintext must end one byte before a block boundary, because padding adds at least one
  // byte.
  const padded = security.block === 0 ? room : room - (room % security.block) - 1
  return padded - HEADER_ROOM
}

/** Returns the datagram length for `plain` bytes after encryption and authentication. */
export function sealedLength(plain: number, security: Overheads): number {
  if (security === undefined) return plain
  const padding = security.block === 0 ? 0 : security.block - (plain % security.block)
  return security.headroom + plain + padding + security.digest
}

/** Returns the conservative payload size used until a path has been measured. */
export function failsafeRoom(security: Overheads): number {
  return dataRoom(FAILSAFE_DATAGRAM, security)
}

/** Returns the payload size that status output shows for a link that has never been measured. */
export function firstRoom(family: 4 | 6, security: Overheads): number {
  return dataRoom(family === 4 ? IPV4_DATAGRAM_FIRST : IPV6_DATAGRAM_FIRST, security)
}

/** Returns the payload bytes per fragment on a path with this MTU. */
export function roomOfMtu(mtu: number, family: 4 | 6, security: Overheads): number {
  return dataRoom(mtu - ipOverhead(family), security)
}

/** Returns the length, before encryption, of a probe for this MTU. */
export function probeLength(mtu: number, family: 4 | 6, security: Overheads): number {
  return roomOfMtu(mtu, family, security) + HEADER_ROOM
}

/** Returns the actual IP packet size of a probe for `mtu`, which a cipher rounds down to a block boundary. */
export function probeMtu(mtu: number, family: 4 | 6, security: Overheads): number {
  return sealedLength(probeLength(mtu, family, security), security) + ipOverhead(family)
}
