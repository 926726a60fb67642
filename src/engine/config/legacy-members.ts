// Reads the member lists of legacy files (spec: config 9): the `member` sections inside a ring's interface section. In:
// the settings and a name resolver. Out: addresses and nodes.

import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import { type ResolvedAddress, resolveAddress, sameAddress } from './addresses.js'
import { type LinkDraft, linkKey } from './links.js'
import type { HostInfo } from './localnode.js'
import { PARSE_ERROR, type Settings } from './settings.js'
import type { ConfiguredMember, DefaultsGeneration, IpVersion, WireName } from './types.js'

/** Corosync 1.x and 2.x accept addresses of either family. */
export const LEGACY_IP_VERSION: IpVersion = 'ipv4-6'

interface FoundMember {
  readonly member: ConfiguredMember
  readonly key: string
}

/** Finds the member address that belongs to this host. It is the bind address if bindnetaddr is not set. */
export function localMember(settings: Settings, number: number, host: HostInfo): ResolvedAddress | undefined {
  for (const { text } of memberTexts(settings, number)) {
    const found = resolveAddress(text, LEGACY_IP_VERSION, name => host.resolve(name))
    if (found !== undefined && host.interfaces.some(own => sameAddress(own.address, found.address))) return found
  }
  return undefined
}

/** Returns the member addresses in file order. In cmap they are numbered in reverse. */
function memberTexts(settings: Settings, number: number): { key: string; text: string }[] {
  const prefix = linkKey(number, 'member.')
  return settings.map
    .keys(prefix)
    .filter(key => /^\d+$/.test(key.slice(prefix.length)))
    .sort((a, b) => Number(b.slice(prefix.length)) - Number(a.slice(prefix.length)))
    .map(key => ({ key, text: settings.given(key) ?? '' }))
}

/**
 * Returns the node count for the token coefficient. Corosync 2.x counts the members of ring 0, with any transport
 * (spec: legacy 5.1). Corosync 1.x has no token coefficient.
 */
export function countedMembers(
  map: { keys(prefix: string): readonly string[] },
  generation: DefaultsGeneration,
): number {
  return generation === '2.4' ? map.keys(linkKey(0, 'member.')).length : 0
}

interface MemberAddress extends ResolvedAddress {
  readonly key: string
}

/** Returns a ring's member addresses without duplicates, including this node's address. */
export function readAddresses(
  settings: Settings,
  draft: LinkDraft,
  resolve: (name: string) => readonly string[],
  isAddressMissing = false,
): readonly MemberAddress[] {
  const own = draft.localAddress
  const members: MemberAddress[] = []
  const has = (address: string) => members.some(member => sameAddress(member.address, address))
  for (const { key, text } of memberTexts(settings, draft.number)) {
    const found = resolveAddress(text, LEGACY_IP_VERSION, resolve)
    if (found === undefined) {
      settings.fail(key, `failed to parse node address '${text}'`, 'use a numeric address, or a name that resolves')
    }
    if (!has(found.address)) members.push({ ...found, key })
  }
  if (!has(own) && !isAddressMissing) {
    settings.warn(
      `${own}, the address of this node, is not in the member list. It is added here, but the files of the other nodes need it too.`,
    )
    members.push({ address: own, family: draft.family, key: linkKey(draft.number, 'bindnetaddr') })
  }
  const beyond = members[PROCESSOR_COUNT_MAX]
  if (beyond !== undefined) {
    settings.fail(
      beyond.key,
      `${PARSE_ERROR}The member list has ${members.length} nodes, this one included; a ring can have ${PROCESSOR_COUNT_MAX}`,
      'remove members, or make two clusters',
    )
  }
  return members
}

/**
 * Returns the members with their node ids. The legacy protocols carry node ids in messages, so the file need not list
 * them.
 */
export function readMembers(
  settings: Settings,
  draft: LinkDraft,
  localId: number,
  idOf: (address: string) => number | undefined,
  addresses: readonly MemberAddress[],
  wire: WireName,
): FoundMember[] {
  if (wire !== '3' && (settings.givenNumber('totem.nodeid') !== undefined || draft.family === 6)) return []
  return addresses.map(({ key, address, family }) => {
    const nodeId = sameAddress(address, draft.localAddress) ? localId : idOf(address)
    if (nodeId === undefined) {
      settings.fail(
        key,
        `${PARSE_ERROR}An IPV6 network requires that a node ID be specified.`,
        'nodeids are generated from IPv4 addresses only; with IPv6, write a nodelist with a nodeid for each node',
      )
    }
    return { member: { nodeId, addresses: [address], family }, key }
  })
}
