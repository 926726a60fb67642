// Reads the links (rings, in legacy files) for both file styles: which links exist, their multicast group, port and
// ttl, and the knet values derived from the token timeout (spec: config 5, 10.3, 11.1).

import { textBytes } from '../../base/wire/text.js'
import { addressBytes, BROADCAST_ADDRESS, generateGroup, isMulticast, type ResolvedAddress } from './addresses.js'
import { PARSE_ERROR, type Settings } from './settings.js'
import type {
  AddressFamily,
  ConfiguredMember,
  IpVersion,
  KnetLinkConfiguration,
  LinkConfiguration,
  Transport,
} from './types.js'

/** Highest link number. */
export const LINK_MAX = 7
/** Corosync 1.x and 2.x have at most two rings. */
export const RING_MAX = 1
export const DEFAULT_MCAST_PORT = 5405

/** A link without its knet values, which are derived later from the timers. */
export type LinkDraft = Omit<LinkConfiguration, 'knet'>

/** The network settings (transport, local node, links and members) that validation steps 8 to 12 produce. */
export interface ConfiguredNetwork {
  readonly transport: Transport
  readonly ipVersion: IpVersion
  readonly nodeId: number
  readonly localNodePosition?: number
  readonly localName?: string
  readonly members: readonly ConfiguredMember[]
  /** The configuration key of each member's first address, in the same order as `members`. */
  readonly memberKeys: readonly string[]
  /** The addresses of all nodes that the file lists, indexed by link. */
  readonly memberAddresses: readonly (readonly string[])[]
  readonly links: readonly LinkDraft[]
  readonly bindAddress: string
  readonly bindNetwork?: string
  /** The node count for the token coefficient: nodes with an address on link 0, or the members of a legacy file. */
  readonly nodesOnLinkZero: number
}

export function linkKey(link: number, name: string): string {
  return `totem.interface.${link}.${name}`
}

/** Returns the numbers of the links that have at least one key, in cmap order. */
export function interfaceLinks(settings: Settings): number[] {
  const links = new Set<number>()
  for (const key of settings.map.keys('totem.interface.')) {
    const match = /^totem\.interface\.(\d{1,3})\./.exec(key)
    if (match !== null) links.add(Number(match[1]))
  }
  return [...links]
}

export function isBroadcast(settings: Settings, link: number, transport: Transport): boolean {
  return transport === 'udp' && settings.given(linkKey(link, 'broadcast')) === 'yes'
}

/**
 * Returns a link's configured port, or its default. Default ports are two apart before corosync 3, and from the first
 * broadcast link onwards.
 */
export function portOf(settings: Settings, link: number): number {
  const given = settings.givenNumber(linkKey(link, 'mcastport'), 'totem.interface.mcastport')
  if (given !== undefined) return given
  const broadcasts = (number: number) => settings.given(linkKey(number, 'broadcast')) === 'yes'
  const apart =
    settings.generation !== '3' || Array.from({ length: link + 1 }, (_, number) => number).some(broadcasts) ? 2 : 1
  return DEFAULT_MCAST_PORT + apart * link
}

export function ttlOf(settings: Settings, link: number): number {
  return settings.number(linkKey(link, 'ttl'), 'totem.interface.ttl')
}

/**
 * Returns the multicast group of a udp link: the broadcast address, `given` (already resolved), or an address derived
 * from the cluster name. `suffix` is appended to error messages: 3.x names the interface, and 1.x does not.
 */
export function groupOf(
  settings: Settings,
  link: number,
  family: AddressFamily,
  given: ResolvedAddress | undefined,
  suffix: string,
): string {
  const key = linkKey(link, 'mcastaddr')
  if (isBroadcast(settings, link, 'udp')) return BROADCAST_ADDRESS
  const clusterName = settings.given('totem.cluster_name')
  if (given === undefined && clusterName !== undefined) {
    return generateGroup(textBytes(clusterName), link, family)
  }
  if (given === undefined) {
    return settings.fail(
      undefined,
      `${PARSE_ERROR}No multicast address specified${suffix}`,
      'set totem.cluster_name, from which an address is generated, or mcastaddr in the interface section',
    )
  }
  if (given.family !== family) {
    settings.fail(
      key,
      `${PARSE_ERROR}Multicast address family does not match bind address family${suffix}`,
      `use an IPv${family} group: the node addresses are IPv${family}`,
    )
  }
  if (!isMulticast(addressBytes(given.address) ?? new Uint8Array(4))) {
    settings.fail(
      key,
      `${PARSE_ERROR}mcastaddr is not a correct multicast address${suffix}`,
      family === 4 ? 'use an address from 224.0.0.0 to 239.255.255.255' : 'use an address that begins with ff',
    )
  }
  return given.address
}

/** Completes the link drafts with their knet values. */
export function finishLinks(settings: Settings, drafts: readonly LinkDraft[], token: number): LinkConfiguration[] {
  return drafts.map(draft => ({ ...draft, knet: knetLink(settings, draft.number, token) }))
}

/** Returns a link's configured or derived knet values. Publishes the two ping timers in cmap, for every transport. */
export function knetLink(settings: Settings, link: number, token: number): KnetLinkConfiguration {
  const number = (name: string) => settings.number(linkKey(link, name), `totem.interface.${name}`)
  const given = (name: string) => settings.givenNumber(linkKey(link, name), `totem.interface.${name}`)
  const pongCount = number('knet_pong_count')
  const pingIntervalMs = given('knet_ping_interval') ?? Math.floor(token / (pongCount * 2))
  const pingTimeoutMs = given('knet_ping_timeout') ?? Math.floor(token / pongCount)
  const prefix = `runtime.config.${linkKey(link, '')}`
  settings.write(`${prefix}knet_ping_interval`, { type: 'u32', value: pingIntervalMs })
  settings.write(`${prefix}knet_ping_timeout`, { type: 'u32', value: pingTimeoutMs })
  return {
    transport: settings.given(linkKey(link, 'knet_transport')) === 'sctp' ? 'sctp' : 'udp',
    priority: number('knet_link_priority'),
    pingIntervalMs,
    pingTimeoutMs,
    pingPrecision: number('knet_ping_precision'),
    pongCount,
  }
}
