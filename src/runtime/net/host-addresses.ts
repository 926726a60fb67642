// A one-time list of this host's addresses. It comes from the kernel, because node:os omits interfaces without a
// carrier. If the native binding is unavailable, node:os is the fallback.

import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { networkInterfaces } from 'node:os'
import { isPortableEngine } from '../../base/sys/engine-choice.js'
import { type InterfaceAddress, listAddresses } from '../../base/sys/netlink.js'
import { isLinkLocal, parseIp, sameIp } from '../../engine/config/ip.js'

/** Connecting a datagram socket needs a port, but sends nothing. */
const DISCARD_PORT = 9
/** Loopback, multicast and wildcard addresses, which every host can use. */
const SHARED_ADDRESS = /^(127\.|22[4-9]\.|23\d\.|0\.|ff..:|::)/

export function hostAddresses(): InterfaceAddress[] {
  if (isPortableEngine()) return addressesOfNode()
  try {
    return listAddresses()
  } catch {
    return addressesOfNode()
  }
}

let lastListed: readonly InterfaceAddress[] = []

/**
 * For finding the interface of an address that is in use. Listing needs a free descriptor; without one, this returns
 * the list of the last call. So it proves nothing about the presence of an address.
 */
export function knownAddresses(): readonly InterfaceAddress[] {
  try {
    lastListed = hostAddresses()
  } catch {
    // The next call tries again.
  }
  return lastListed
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
      // Node.js lists an alias, such as eth0:1, as an interface.
      const names = name.includes(':') ? { name: name.split(':')[0]!, label: name } : { name }
      return [{ ...names, index, up: true, family: address.family, address: address.bytes, prefixLength }]
    }),
  )
}

/** The interface that a link-local address belongs to; 0 for other addresses. */
export function scopeOf(address: string): number {
  const parsed = parseIp(address)
  if (parsed === undefined || !isLinkLocal(parsed.bytes)) return 0
  return knownAddresses().find(own => sameIp(own.address, parsed.bytes))?.index ?? 0
}

/**
 * Whether an address belongs to this host, even on an interface without a carrier. Binding alone proves nothing: with
 * ip_nonlocal_bind, which is common in clusters, it always succeeds. The kernel must also route from the address.
 */
export async function isOwnAddress(text: string): Promise<boolean> {
  const address = parseIp(text)
  if (address === undefined || SHARED_ADDRESS.test(address.text)) return false
  const socket = createSocket(`udp${address.family}`)
  try {
    // IPv4 checks a bound source when it connects. IPv6 does not, but chooses a local destination as its own source.
    const bound = once(socket, 'listening')
    socket.bind({ address: address.family === 4 ? address.text : '::', exclusive: true })
    await bound
    const connected = once(socket, 'connect')
    socket.connect(DISCARD_PORT, address.text)
    await connected
    return parseIp(socket.address().address)?.text === address.text
  } catch {
    return false
  } finally {
    socket.close()
  }
}
