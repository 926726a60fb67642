// The rules of totem.name_lookup for loading a nodelist (docs/reference/network.md). With `live`, a peer's name need
// not resolve, but this node's name must lead to this host. In: the settings and the host. Out: addresses, or a
// problem.

import { addressBytes, type ResolvedAddress, resolveAddress, sameAddress } from './addresses.js'
import type { HostInfo } from './localnode.js'
import type { Settings } from './settings.js'
import type { AddressFamily, IpVersion, Transport, WireName } from './types.js'

const KEY = 'totem.name_lookup'
const LOOPBACK_NET = 127

export function readLiveNames(settings: Settings, transport: Transport, wire: WireName, isDefault: boolean): boolean {
  const given = settings.given(KEY)
  const isPossible = !settings.legacy && wire === '3' && transport !== 'udp'
  if (given === 'live' && !isPossible) {
    settings.warn(`${KEY}: live is ignored: it needs a nodelist, totem.wire 3, and the transport knet or udpu.`, KEY)
  }
  return isPossible && (given === undefined ? isDefault : given === 'live')
}

/** The address of a peer's name in the family of the local end of the link; '' if it has none yet. */
export function peerAddress(name: string, family: AddressFamily, host: HostInfo): ResolvedAddress {
  return resolveAddress(name, `ipv${family}`, text => host.resolve(text)) ?? { address: '', family }
}

/** The address of this node's own name. After a restart, a cache may still give the previous one, which is refused. */
export function ownAddress(
  settings: Settings,
  key: string,
  name: string,
  version: IpVersion,
  host: HostInfo,
): ResolvedAddress {
  const all = host.resolve(name)
  // Choose the family from all addresses, as the peers do.
  const family = resolveAddress(name, version, () => all)?.family
  const own = family && resolveAddress(name, `ipv${family}`, () => all.filter(address => isLocal(address, host)))
  if (own !== undefined) return own
  const fault =
    all.length === 0 ? 'does not resolve' : `resolves to ${all.join(', ')}, but to no usable address of this host`
  const addresses = host.interfaces.map(({ address }) => address).join(', ')
  const help = `make it resolve to one of ${addresses} (totem.ip_version: ${version}), or use a numeric address`
  return settings.failWith(
    { isTemporary: true },
    key,
    `The name '${name}' of this node ${fault}${lookupFailureNote(name, host)}`,
    help,
  )
}

/** The end of a message about a name without addresses. Empty unless the lookup itself has failed. */
export function lookupFailureNote(name: string, host: HostInfo): string {
  const failure = host.lookupFailure?.(name)
  return failure === undefined ? '' : `: ${failure}`
}

function isLocal(address: string, host: HostInfo): boolean {
  const bytes = addressBytes(address)
  if (bytes?.length === 4 && bytes[0] === LOOPBACK_NET) return true
  return host.interfaces.some(own => sameAddress(own.address, address))
}
