// Chooses the address or host name under which a node of `joinCluster` runs, if its options have none. In: the address
// that the cluster lists for its id, the one of its last start, and the resolver. Out: that address or name.
//
// A listed name stays in use, because the other nodes find this one by it, even if it resolves to this host only after
// a while. But host n4, which replaces host n3 as node 3, must not wait for the name n3 to lead to it.
// It runs at its local address, and the list keeps the name, because nothing tells whether that name will follow.

import { hostname } from 'node:os'
import { parseIp } from '../../engine/config/ip.js'
import { addressesOfName } from '../../runtime/executive/name-service.js'
import { isOnHost } from '../../runtime/executive/own-address.js'

export interface JoinPlace {
  readonly listed: string
  /** The address or name of this disk's last start; undefined if the disk is empty. */
  readonly previous: string | undefined
  /** The option `member`, which may name this host too. */
  readonly members: readonly string[]
  /** The numeric address that reaches the cluster. */
  readonly local: string
}

export interface NameFacts {
  hostName(): string
  leadsHere(name: string): Promise<boolean>
}

const THIS_HOST: NameFacts = {
  hostName: hostname,
  leadsHere: async name => (await Promise.all((await addressesOfName(name)).found.map(isOnHost))).includes(true),
}

export async function joinAddress(place: JoinPlace, facts: NameFacts = THIS_HOST): Promise<string> {
  const { listed, previous, members, local } = place
  if (parseIp(listed) !== undefined) return local
  const isHostName = (name: string): boolean => labelOf(name) === labelOf(facts.hostName())
  if (listed === previous || isHostName(listed)) return listed
  const names = [listed, previous ?? local, ...members.filter(isHostName)].filter(each => parseIp(each) === undefined)
  for (const name of names) if (await facts.leadsHere(name)) return name
  return local
}

function labelOf(name: string): string {
  return name.split('.')[0]!.toLowerCase()
}
