// The member lists of old files (spec: config 9): `member` sections in the interface of a ring. In: the settings, and
// what resolves names. Out: addresses and nodes.

import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import { type ResolvedAddress, resolveAddress, sameAddress } from './addresses.js'
import { type LinkDraft, linkKey } from './links.js'
import type { HostInfo } from './localnode.js'
import { PARSE_ERROR, type Settings } from './settings.js'
import type { ConfiguredMember, DefaultsGeneration, IpVersion, WireName } from './types.js'

/** Old daemons take an address of either family as it is written. */
export const LEGACY_IP_VERSION: IpVersion = 'ipv4-6'

interface FoundMember {
  readonly member: ConfiguredMember
  readonly key: string
}

/** Without bindnetaddr the member that is an address of this host says where to bind. */
export function localMember(settings: Settings, number: number, host: HostInfo): ResolvedAddress | undefined {
  for (const { text } of memberTexts(settings, number)) {
    const found = resolveAddress(text, LEGACY_IP_VERSION, name => host.resolve(name))
    if (found !== undefined && host.interfaces.some(own => sameAddress(own.address, found.address))) return found
  }
  return undefined
}

/** Member addresses in the order of the file; the map numbers them backwards. */
function memberTexts(settings: Settings, number: number): { key: string; text: string }[] {
  const prefix = linkKey(number, 'member.')
  return settings.map
    .keys(prefix)
    .filter(key => /^\d+$/.test(key.slice(prefix.length)))
    .sort((a, b) => Number(b.slice(prefix.length)) - Number(a.slice(prefix.length)))
    .map(key => ({ key, text: settings.given(key) ?? '' }))
}

/**
 * For the token coefficient, 2.x takes the entries of ring 0 for nodes, with any transport (spec: legacy 5.1). 1.x has
 * none.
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

/** The members of a ring without duplicates, this node among them. */
export function readAddresses(
  settings: Settings,
  draft: LinkDraft,
  resolve: (name: string) => readonly string[],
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
  if (!has(own)) {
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

/** On the old wires the ids of other nodes are in their messages, so a file need not tell them. */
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
