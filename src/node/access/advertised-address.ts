// Chooses the address under which clients learn of this server. In: the listener, its certificate, and the node's place
// in the ring. Out: a host that the certificate covers, because clients verify a learned host like any other.

import type { X509Certificate } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { hostname, networkInterfaces } from 'node:os'
import { loopbackAddressOf } from '../../connection/call-protocol/network.js'

/** Lookups run one at a time, so that a dead name server occupies only one thread of the pool. */
export const NAME_LOOKUPS_MAX = 64

export interface ListenerPlace {
  /** As configured, and as bound. */
  readonly host: string
  readonly boundAddress: string
  /** The node's name in the node list, if it has one, and then its numeric addresses. */
  readonly ringHosts: readonly string[]
  readonly certificate: X509Certificate
}

export interface HostFacts {
  name(): string
  addresses(): readonly string[]
  lookUp(name: string): Promise<readonly string[]>
}

export const THIS_HOST: HostFacts = {
  name: hostname,
  addresses: () => Object.values(networkInterfaces()).flatMap(list => list?.map(({ address }) => address) ?? []),
  lookUp: async name => (await lookup(name, { all: true })).map(({ address }) => address),
}

export function isLoopbackHost(host: string): boolean {
  return loopbackAddressOf(host.replace(/^::ffff:/, '')) !== undefined
}

export function covers(certificate: X509Certificate, host: string): boolean {
  return (isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host)) !== undefined
}

/** True if only clients on this host can connect, although the cluster has other hosts. */
export function isLocalListener({ boundAddress, ringHosts }: ListenerPlace): boolean {
  return isLoopbackHost(boundAddress) && !ringHosts.every(isLoopbackHost)
}

/** True if the ring uses a network, but the listener's name leads to loopback, as a host's own does on Debian. */
export function isLocalByMistake({ host, boundAddress, ringHosts }: ListenerPlace): boolean {
  const hasNetwork = ringHosts.some(each => isIP(each) !== 0 && !isLoopbackHost(each))
  return hasNetwork && isLoopbackHost(boundAddress) && !isLoopbackHost(host)
}

/** Undefined if the certificate covers no host that leads to this listener alone. */
export async function advertisedHost(place: ListenerPlace, facts: HostFacts): Promise<string | undefined> {
  const { host, boundAddress, ringHosts, certificate } = place
  const isWildcard = boundAddress === '0.0.0.0' || boundAddress === '::'
  const isServed = (ip: string): boolean =>
    ip === boundAddress || boundAddress === '::' || (isWildcard && isIP(ip) === 4)
  const isCovered = (each: string): boolean => !each.includes('%') && covers(certificate, each)
  const ringNames = ringHosts.filter(each => isIP(each) === 0)
  const ringAddresses = ringHosts.filter(each => isIP(each) !== 0 && isServed(each))
  const onRing = ringAddresses.length === 0 ? [] : [...ringNames, ...ringAddresses]
  const plain = [...(isWildcard ? [] : [host, boundAddress]), ...onRing].find(isCovered)
  if (plain !== undefined) return plain

  // Clients use another network than the ring, or names where the ring has addresses.
  const local = facts.addresses()
  const labels = [facts.name(), ...ringNames].map(name => name.split('.')[0]!.toLowerCase())
  const certified = Array.from(certificate.subjectAltName?.matchAll(/DNS:([\w.*-]+)/g) ?? [], ([, name]) => name!)
  const names = [...new Set(certified.flatMap(name => labels.map(label => name.replace('*', label))))]
  const isLikely = (name: string): boolean => labels.includes(name.split('.')[0]!)
  const ordered = [...names.filter(isLikely), ...names.filter(name => !isLikely(name) && name !== 'localhost')]
  for (const name of ordered.slice(0, NAME_LOOKUPS_MAX)) {
    const found = await facts.lookUp(name).catch(() => [])
    // A name of several servers is no way to reach this one. Debian gives a host's own name a loopback address.
    if (found.some(isServed) && found.every(ip => local.includes(ip) || isLoopbackHost(ip))) return name
  }
  return local.find(ip => isServed(ip) && !isLoopbackHost(ip) && isCovered(ip))
}
