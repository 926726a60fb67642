// Links (rings, in old files) as both styles of file describe them: which exist, their group, port and ttl, and the
// knet values that follow from the token timeout (spec: config 5, 10.3, 11.1).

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
const DEFAULT_PORT = 5405

/** A link before the timers are known; the knet values are derived from them. */
export type LinkDraft = Omit<LinkConfiguration, 'knet'>

/** The network, as steps 8 to 12 of the validation determine it. */
export interface ConfiguredNetwork {
  readonly transport: Transport
  readonly ipVersion: IpVersion
  readonly nodeId: number
  readonly localNodePosition?: number
  readonly localName?: string
  readonly members: readonly ConfiguredMember[]
  /** The key that holds the first address of each member, in the same order. */
  readonly memberKeys: readonly string[]
  /** By link: the addresses of all nodes, as far as the file lists them. */
  readonly memberAddresses: readonly (readonly string[])[]
  readonly links: readonly LinkDraft[]
  readonly bindAddress: string
  readonly bindNetwork?: string
  /** Nodes with an address on link 0, or the members of an old file, as the token coefficient counts them. */
  readonly nodesOnLinkZero: number
}

export function linkKey(link: number, name: string): string {
  return `totem.interface.${link}.${name}`
}

/** The links that have any key of their own, in map order; anything but a number up to 255 is no link. */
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
 * The port of the file, or the default where one applies: links are two ports apart before 3.x, and from a link with
 * broadcast on.
 */
export function portOf(settings: Settings, link: number): number {
  const given = settings.givenNumber(linkKey(link, 'mcastport'), 'totem.interface.mcastport')
  if (given !== undefined) return given
  const broadcasts = (number: number) => settings.given(linkKey(number, 'broadcast')) === 'yes'
  const apart =
    settings.generation !== '3' || Array.from({ length: link + 1 }, (_, number) => number).some(broadcasts) ? 2 : 1
  return DEFAULT_PORT + apart * link
}

export function ttlOf(settings: Settings, link: number): number {
  return settings.number(linkKey(link, 'ttl'), 'totem.interface.ttl')
}

/**
 * The group of a udp link: broadcast, `given` (resolved already), or made from the cluster name. `suffix` ends the
 * messages: 3.x names the interface, 1.x does not.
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

/** Adds the knet values. */
export function finishLinks(settings: Settings, drafts: readonly LinkDraft[], token: number): LinkConfiguration[] {
  return drafts.map(draft => ({ ...draft, knet: knetLink(settings, draft.number, token) }))
}

/** As written or computed. Publishes the two timers, as the daemon does for every transport. */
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
