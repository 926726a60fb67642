// Finds a floating address and its interface on this host. In: the kernel's lists. Out: the interface, or what is wrong
// with it.

import type { InterfaceAddress, InterfaceDump, NetworkLink } from '../../../base/sys/netlink.js'
import type { FloatingAddress } from '../../../engine/config/amf/model.js'
import { parseIp, sameIp, sameNetwork } from '../../../engine/config/ip.js'
import type { Host } from '../host/host.js'

/** The host's addresses whose subnet has the floating one. A load balancer's back end may also have it on loopback. */
function candidatesOf(dump: InterfaceDump, address: FloatingAddress, isSame: boolean): InterfaceAddress[] {
  const { bytes } = parseIp(address.ip)!
  return dump
    .list(true)
    .filter(({ name }) => (address.interface === undefined ? name !== 'lo' : name === address.interface))
    .filter(each => sameNetwork(each.address, bytes, each.prefixLength) && sameIp(each.address, bytes) === isSame)
}

export function copiesOfAddress(dump: InterfaceDump, address: FloatingAddress): readonly InterfaceAddress[] {
  return candidatesOf(dump, address, true)
}

/** The other addresses of its subnet, the longest prefix first. */
export function addressesBeside(dump: InterfaceDump, address: FloatingAddress): readonly InterfaceAddress[] {
  return candidatesOf(dump, address, false).sort((a, b) => b.prefixLength - a.prefixLength)
}

export function removeFloatingAddress(host: Host, dump: InterfaceDump, address: FloatingAddress): void {
  for (const copy of copiesOfAddress(dump, address)) host.native.deleteAddress(copy)
}

export function linkOfAddress(dump: InterfaceDump, address: FloatingAddress): NetworkLink | undefined {
  const name = address.interface ?? (copiesOfAddress(dump, address)[0] ?? addressesBeside(dump, address)[0])?.name
  return dump.links.find(link => link.name === name)
}

export function linkProblemOf(dump: InterfaceDump, address: FloatingAddress): string | undefined {
  const link = linkOfAddress(dump, address)
  if (link?.hasCarrier) return undefined
  if (link !== undefined) return `interface ${link.name} ${link.up ? 'has no carrier' : 'is down'}`
  if (address.interface !== undefined) return `there is no interface ${address.interface}`
  return `no interface is in the subnet of ${address.ip}, and the key interface is not set`
}
