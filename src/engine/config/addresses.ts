// Address handling for the configuration: resolves addresses, and generates node ids and multicast groups (spec: config
// 10.2, 10.4, 11.2). Performs no I/O; the caller supplies the name resolver.

import { type IpAddress, parseIp, sameIp } from './ip.js'
import type { AddressFamily, IpVersion } from './types.js'

/** The longest name that DNS allows, with a final dot. */
export const HOST_NAME_MAX = 254

export interface ResolvedAddress {
  /** The address in canonical numeric form. */
  readonly address: string
  readonly family: AddressFamily
}

/** The 4 or 16 bytes of a numeric address, or undefined. A zone (`%eth0`) is not part of it. */
export function addressBytes(text: string): Uint8Array | undefined {
  return parseNumeric(text)?.bytes
}

export function numericAddress(text: string): ResolvedAddress | undefined {
  const parsed = parseNumeric(text)
  return parsed === undefined ? undefined : { address: parsed.text, family: parsed.family }
}

/** Whether the text could be a host name, as opposed to a mistyped address such as 10.0.0.256 or host:5405. */
export function isHostName(text: string): boolean {
  return text.length <= HOST_NAME_MAX && /^\w[\w.-]*$/.test(text) && !/(^|\.)\d+\.?$/.test(text)
}

export function sameAddress(a: string, b: string): boolean {
  const left = addressBytes(a)
  const right = addressBytes(b)
  return left !== undefined && right !== undefined && sameIp(left, right)
}

function parseNumeric(text: string): IpAddress | undefined {
  const zone = text.indexOf('%')
  return parseIp(zone < 0 ? text : text.slice(0, zone))
}

export function isMulticast(bytes: Uint8Array): boolean {
  return bytes.length === 4 ? bytes[0]! >= 224 && bytes[0]! <= 239 : bytes[0] === 0xff
}

/**
 * Resolves a configured address or host name. Returns the first result of the preferred address family, or else of the
 * other family if `version` allows it.
 */
export function resolveAddress(
  text: string,
  version: IpVersion,
  resolve: (name: string) => readonly string[],
): ResolvedAddress | undefined {
  const own = numericAddress(text)
  const found = own !== undefined ? [own] : resolve(text).flatMap(address => numericAddress(address) ?? [])
  const first = (family: AddressFamily) => found.find(candidate => candidate.family === family)
  switch (version) {
    case 'ipv4':
      return first(4)
    case 'ipv6':
      return first(6)
    case 'ipv4-6':
      return first(4) ?? first(6)
    case 'ipv6-4':
      return first(6) ?? first(4)
  }
}

/** The byte order used to derive a node id from an IPv4 address. Corosync 1.x uses little-endian. */
export type NodeIdRule = 'big-endian' | 'little-endian'

/** Derives a node id from an IPv4 address. Returns undefined for IPv6, and for ids that the C engine rejects. */
export function generateNodeId(address: string, rule: NodeIdRule, clearHighBit: boolean): number | undefined {
  const bytes = addressBytes(address)
  if (bytes?.length !== 4) return undefined
  const word = new DataView(bytes.buffer).getUint32(0, rule === 'little-endian')
  const id = clearHighBit ? word & 0x7fffffff : word
  return id === 0 || id === 0xffffffff ? undefined : id
}

/** The address of a second ring until the host has one. No interface matches it. */
export const NO_ADDRESS = '0.0.0.0'
export const LOOPBACK_ADDRESS = '127.0.0.1'

/** The destination that replaces the multicast group when `broadcast: yes` is set. */
export const BROADCAST_ADDRESS = '255.255.255.255'

/**
 * Derives a link's multicast group from the cluster name. In IPv4, the third octet is modulo 256 and the last is modulo
 * 255.
 */
export function generateGroup(clusterName: Uint8Array, link: number, family: AddressFamily): string {
  let hash = 0
  for (const byte of clusterName) hash = (hash * 2 + ((byte << 24) >> 24)) | 0
  const id = ((hash & 0xffff) + link) & 0xffff
  return family === 4 ? `239.192.${id >> 8}.${id % 255}` : `ff15::${id.toString(16)}`
}
