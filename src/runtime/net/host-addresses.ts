// A one-time list of this host's addresses. It comes from the kernel, because node:os omits interfaces without a
// carrier. If the native binding is unavailable, node:os is the fallback.

import { networkInterfaces } from 'node:os'
import { isPortableEngine } from '../../base/sys/engine-choice.js'
import { type InterfaceAddress, listAddresses } from '../../base/sys/netlink.js'
import { isLinkLocal, parseIp, sameIp } from '../../engine/config/ip.js'

export function hostAddresses(): InterfaceAddress[] {
  if (isPortableEngine()) return addressesOfNode()
  try {
    return listAddresses()
  } catch {
    return addressesOfNode()
  }
}

/** The addresses that node:os reports, which covers only interfaces that are up and have a carrier. */
function addressesOfNode(): InterfaceAddress[] {
  return Object.entries(networkInterfaces()).flatMap(([name, entries = []]) =>
    entries.flatMap(entry => {
      const address = parseIp(entry.address)
      if (address === undefined || entry.cidr === null) return []
      const prefixLength = Number(entry.cidr.split('/')[1])
      // Only a link-local address shows the index of its interface.
      const index = (entry.family === 'IPv6' && entries.find(({ scopeid }) => scopeid)?.scopeid) || 0
      return [{ name, index, up: true, family: address.family, address: address.bytes, prefixLength }]
    }),
  )
}

/** The interface that a link-local address belongs to; 0 for other addresses. */
export function scopeOf(address: string): number {
  const parsed = parseIp(address)
  if (parsed === undefined || !isLinkLocal(parsed.bytes)) return 0
  return hostAddresses().find(own => sameIp(own.address, parsed.bytes))?.index ?? 0
}
