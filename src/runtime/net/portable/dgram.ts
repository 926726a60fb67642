// The rules of node:dgram: creating sockets, zones of addresses, buffer sizes, and MTUs. A node gets no ICMP errors
// through it, so a knet link fails by timeout, or when this host has no route.

import { createSocket, type Socket } from 'node:dgram'
import { type IpAddress, ipFromBytes, isLinkLocal, isLoopback, sameIp } from '../../../engine/config/ip.js'
import { ipOverhead } from '../../../engine/knet/mtu.js'
import { knownAddresses } from '../host-addresses.js'

/**
 * The largest IP packet that path MTU discovery tries. node:dgram cannot forbid IP fragmentation, so a larger probe
 * would pass in fragments. This size fits the usual tunnels of cloud and container networks. totem.knet_mtu overrides
 * it.
 */
export const NETWORK_MTU_MAX = 1400
/** The same on loopback. By default, macOS and BSD send datagrams of at most 9216 bytes. */
export const LOOPBACK_MTU_MAX = 9000
/** The smallest buffer size that is requested. Every system's default is about this large. */
const BUFFER_BYTES_MIN = 64 * 1024
const IPV6_MULTICAST = 0xff
/** The low bits of a multicast address's second byte are its scope. */
const SCOPE_MASK = 0x0f
const LINK_SCOPE = 2

/** A socket for numeric addresses. Without the DNS lookup, Node.js binds and sends within the call. */
export function createNumericSocket(family: 4 | 6, reuseAddr = false): Socket {
  return createSocket({
    type: family === 4 ? 'udp4' : 'udp6',
    reuseAddr,
    lookup: (host, _options, callback) => callback(null, host, family),
  })
}

/**
 * An address as node:dgram takes it: with the name of an interface if its scope is the link. That is the one with the
 * index `scope`, or with the address `own` if the runtime reports no index.
 */
export function zonedText(address: Uint8Array, scope: number, own = address): string {
  const { text, family } = ipFromBytes(address)
  const isLinkGroup = family === 6 && address[0] === IPV6_MULTICAST && (address[1]! & SCOPE_MASK) <= LINK_SCOPE
  if (!isLinkGroup && !isLinkLocal(address)) return text
  const name = knownAddresses().find(each => (scope === 0 ? sameIp(each.address, own) : each.index === scope))?.name
  return name === undefined ? text : `${text}%${name}`
}

/** The MTU to assume instead of sending a probe of this length; 0 if the probe may be sent. */
export function assumedMtu(address: IpAddress, length: number): number {
  const limit = isLoopback(address) ? LOOPBACK_MTU_MAX : NETWORK_MTU_MAX
  return length + ipOverhead(address.family) > limit ? limit : 0
}

/** Requests ever smaller sizes until one is accepted: Linux clamps an oversized buffer, but macOS and BSD reject it. */
export function growBuffer(wantedBytes: number, currentBytes: number, resize: (bytes: number) => void): void {
  for (let bytes = wantedBytes; bytes > Math.max(currentBytes, BUFFER_BYTES_MIN); bytes >>= 1) {
    try {
      resize(bytes)
      return
    } catch {
      // Try half of it.
    }
  }
}
