// Finds a floating address and its interface on this host. In: the kernel's lists. Out: the interface, or what is wrong
// with it.

import {
  deleteAddress,
  type InterfaceAddress,
  type InterfaceDump,
  type NetworkLink,
} from '../../../../base/sys/netlink.js'
import type { FloatingAddress } from '../../../../engine/config/amf/model.js'
import { parseIp, sameIp, sameNetwork } from '../../../../engine/config/ip.js'

/** The host's addresses whose subnet has the floating one. A load balancer's back end may also have it on loopback. */
function candidatesOf(host: InterfaceDump, address: FloatingAddress, isSame: boolean): InterfaceAddress[] {
  const { bytes } = parseIp(address.ip)!
  return host
    .list(true)
    .filter(({ name }) => (address.interface === undefined ? name !== 'lo' : name === address.interface))
    .filter(each => sameNetwork(each.address, bytes, each.prefixLength) && sameIp(each.address, bytes) === isSame)
}

export function copiesOfAddress(host: InterfaceDump, address: FloatingAddress): readonly InterfaceAddress[] {
  return candidatesOf(host, address, true)
}

/** The other addresses of its subnet, the longest prefix first. */
export function addressesBeside(host: InterfaceDump, address: FloatingAddress): readonly InterfaceAddress[] {
  return candidatesOf(host, address, false).sort((a, b) => b.prefixLength - a.prefixLength)
}

export function removeFloatingAddress(host: InterfaceDump, address: FloatingAddress): void {
  for (const copy of copiesOfAddress(host, address)) deleteAddress(copy)
}

export function linkOfAddress(host: InterfaceDump, address: FloatingAddress): NetworkLink | undefined {
  const name = address.interface ?? (copiesOfAddress(host, address)[0] ?? addressesBeside(host, address)[0])?.name
  return host.links.find(link => link.name === name)
}

export function linkProblemOf(host: InterfaceDump, address: FloatingAddress): string | undefined {
  const link = linkOfAddress(host, address)
  if (link?.hasCarrier) return undefined
  if (link !== undefined) return `interface ${link.name} ${link.up ? 'has no carrier' : 'is down'}`
  if (address.interface !== undefined) return `there is no interface ${address.interface}`
  return `no interface is in the subnet of ${address.ip}, and the key interface is not set`
}
