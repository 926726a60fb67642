// Converts between the sizes of IP packets, encrypted datagrams, and the totem bytes in one fragment (spec: knet 7.2).
// Peers need not agree on these numbers, but both compute them in the same way, so that the status shows the same
// values everywhere. No state.

import { PING_LENGTH } from './packets.js'
import type { PacketSecurity } from './types.js'

const UDP_HEADER = 8
const IPV4_HEADER = 20
const IPV6_HEADER = 40
/** Every fragment leaves room for the largest control header, though its own is shorter. */
const HEADER_ROOM = PING_LENGTH
/** What every host of the Internet takes, less the largest headers. */
const FAILSAFE_DATAGRAM = 576 - 40 - 28
const IPV4_DATAGRAM_FIRST = 576 - IPV4_HEADER - UDP_HEADER
const IPV6_DATAGRAM_FIRST = 1280 - IPV6_HEADER - UDP_HEADER

/** What these numbers depend on; undefined for packets in the clear. */
export type Overheads = Pick<PacketSecurity, 'headroom' | 'block' | 'digest'> | undefined

/** Bytes of IP and UDP in front of a datagram. */
export function ipOverhead(family: 4 | 6): number {
  return (family === 4 ? IPV4_HEADER : IPV6_HEADER) + UDP_HEADER
}

/** Bytes of a packet that one fragment holds when datagrams have `datagram` bytes; below 1 when there is no room. */
export function dataRoom(datagram: number, security: Overheads): number {
  if (security === undefined) return datagram - HEADER_ROOM
  const room = datagram - security.headroom - security.digest
  // One byte short of a whole block: padding always adds at least one.
  const padded = security.block === 0 ? room : room - (room % security.block) - 1
  return padded - HEADER_ROOM
}

/** Length of a datagram that holds `plain` bytes. */
export function sealedLength(plain: number, security: Overheads): number {
  if (security === undefined) return plain
  const padding = security.block === 0 ? 0 : security.block - (plain % security.block)
  return security.headroom + plain + padding + security.digest
}

/** Used while a path has not been measured. */
export function failsafeRoom(security: Overheads): number {
  return dataRoom(FAILSAFE_DATAGRAM, security)
}

/** What status shows of a link that was never measured. */
export function firstRoom(family: 4 | 6, security: Overheads): number {
  return dataRoom(family === 4 ? IPV4_DATAGRAM_FIRST : IPV6_DATAGRAM_FIRST, security)
}

/** Bytes of a packet that one fragment holds on a path of this MTU. */
export function roomOfMtu(mtu: number, family: 4 | 6, security: Overheads): number {
  return dataRoom(mtu - ipOverhead(family), security)
}

/** Unsealed, a probe for IP packets of this size has so many bytes. */
export function probeLength(mtu: number, family: 4 | 6, security: Overheads): number {
  return roomOfMtu(mtu, family, security) + HEADER_ROOM
}

/** The size of IP packets that a probe for `mtu` bytes really has: with a cipher it ends on a block. */
export function probeMtu(mtu: number, family: 4 | 6, security: Overheads): number {
  return sealedLength(probeLength(mtu, family, security), security) + ipOverhead(family)
}
