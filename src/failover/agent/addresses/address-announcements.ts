// The packets that update the neighbours' caches after an address has moved: gratuitous ARP (RFC 5944, 4.6), and
// unsolicited neighbour advertisements (RFC 4861, 7.2.6). Also the probes that ask whether a host has an address.
// In: an IP address and a MAC address. Out: packets.

import type { EthernetPacket } from '../../../base/sys/packet-socket.js'
import { sameIp } from '../../../engine/config/ip.js'

const ARP = 0x0806
const ARP_FOR_IPV4 = [0, 1, 0x08, 0, 6, 4]
/** Some devices accept only requests, and others only replies. */
const ARP_OPERATIONS = [1, 2]
const IPV6 = 0x86dd
const ICMPV6 = 58
const HOP_LIMIT = 255
const SOLICITATION = 135
const ADVERTISEMENT = 136
const ROUTER = 0x80
const OVERRIDE = 0x20
const SOURCE_MAC_OPTION = [1, 1]
const TARGET_MAC_OPTION = [2, 1]
const SOLICITED_NODE_PREFIX = [0xff, 2, ...new Uint8Array(9), 1, 0xff]
const ALL_NODES = [0xff, 2, ...new Uint8Array(13), 1]

/** `isRouter`: the interface forwards IPv6. Without that flag, neighbours drop their routes through the address. */
export function announcementsOf(ip: Uint8Array, mac: Uint8Array, isRouter: boolean): readonly EthernetPacket[] {
  if (ip.length === 4) {
    return ARP_OPERATIONS.map(operation => ({
      destination: new Uint8Array(6).fill(0xff),
      etherType: ARP,
      payload: Uint8Array.of(...ARP_FOR_IPV4, 0, operation, ...mac, ...ip, ...mac, ...ip),
    }))
  }
  const flags = OVERRIDE | (isRouter ? ROUTER : 0)
  const message = Buffer.of(ADVERTISEMENT, 0, 0, 0, flags, 0, 0, 0, ...ip, ...TARGET_MAC_OPTION, ...mac)
  return [multicastOf(ip, ALL_NODES, message)]
}

/**
 * An ARP probe (RFC 5227, 2.1.1) or a neighbour solicitation (RFC 4861, 7.2.2). The latter comes from this host's
 * address `own`, because one from :: would disable the address on a host that is just adding it.
 */
export function probeOf(ip: Uint8Array, own: Uint8Array, mac: Uint8Array): EthernetPacket {
  if (ip.length === 4) {
    const payload = Uint8Array.of(...ARP_FOR_IPV4, 0, 1, ...mac, ...new Uint8Array(10), ...ip)
    return { destination: new Uint8Array(6).fill(0xff), etherType: ARP, payload }
  }
  const message = Buffer.of(SOLICITATION, ...new Uint8Array(7), ...ip, ...SOURCE_MAC_OPTION, ...mac)
  return multicastOf(own, [...SOLICITED_NODE_PREFIX, ...ip.subarray(-3)], message)
}

/** True for an ARP packet whose sender is `ip`, or a neighbour advertisement whose target it is. */
export function claimsAddress(payload: Uint8Array, ip: Uint8Array): boolean {
  if (ip.length === 4) return sameIp(payload.subarray(14, 18), ip)
  return payload[6] === ICMPV6 && payload[40] === ADVERTISEMENT && sameIp(payload.subarray(48, 64), ip)
}

function multicastOf(source: Uint8Array, group: readonly number[], message: Buffer): EthernetPacket {
  message.writeUInt16BE(checksumOf([...source, ...group, 0, message.length, 0, ICMPV6, ...message]), 2)
  const payload = Uint8Array.of(0x60, 0, 0, 0, 0, message.length, ICMPV6, HOP_LIMIT, ...source, ...group, ...message)
  return { destination: Uint8Array.of(0x33, 0x33, ...group.slice(-4)), etherType: IPV6, payload }
}

function checksumOf(bytes: readonly number[]): number {
  const sum = bytes.reduce((total, byte, i) => total + (i % 2 === 0 ? byte << 8 : byte), 0)
  return 0xffff - (sum % 0xffff || 0xffff)
}
