// The packets that update the neighbours' caches after an address has moved: gratuitous ARP (RFC 5944, 4.6), and
// unsolicited neighbour advertisements (RFC 4861, 7.2.6). In: an IP address and a MAC address. Out: packets.

import type { EthernetPacket } from '../../../base/sys/packet-socket.js'

const ARP = 0x0806
const ARP_FOR_IPV4 = [0, 1, 0x08, 0, 6, 4]
/** Some devices accept only requests, and others only replies. */
const ARP_OPERATIONS = [1, 2]
const IPV6 = 0x86dd
const ICMPV6 = 58
const HOP_LIMIT = 255
const ADVERTISEMENT = 136
const ROUTER = 0x80
const OVERRIDE = 0x20
const TARGET_MAC_OPTION = [2, 1]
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
  message.writeUInt16BE(checksumOf([...ip, ...ALL_NODES, 0, message.length, 0, ICMPV6, ...message]), 2)
  const payload = Uint8Array.of(0x60, 0, 0, 0, 0, message.length, ICMPV6, HOP_LIMIT, ...ip, ...ALL_NODES, ...message)
  return [{ destination: Uint8Array.of(0x33, 0x33, 0, 0, 0, 1), etherType: IPV6, payload }]
}

function checksumOf(bytes: readonly number[]): number {
  const sum = bytes.reduce((total, byte, i) => total + (i % 2 === 0 ? byte << 8 : byte), 0)
  return 0xffff - (sum % 0xffff || 0xffff)
}
