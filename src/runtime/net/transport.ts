// The settings that a driver needs for each transport, and the transports' constants (spec: totem 7). Addresses are
// numeric strings: names are resolved beforehand.

import { NO_ADDRESS } from '../../engine/config/addresses.js'
import type {
  CryptoConfiguration,
  KnetConfiguration,
  KnetLinkConfiguration,
  LegacyRings,
} from '../../engine/config/types.js'
import type { KnetSettings, LinkMode } from '../../engine/knet/types.js'

export interface TransportMember {
  readonly nodeId: number
  /**
   * Numeric text per link, at the index of the link's number; '' where the node has none. udp and udpu use the first.
   */
  readonly addresses: readonly string[]
}

export interface PlainTransportConfig {
  readonly transport: 'udp' | 'udpu'
  readonly nodeId: number
  /**
   * Own address (nodelist), or the address or network of the interface to use (bindnetaddr). A network is matched under
   * the netmask of each interface.
   */
  readonly bindAddress: string
  /** Whether only the exact address may be bound. True with a nodelist, because peers send to the listed address. */
  readonly bindExact: boolean
  /** udpu: the start fails without the address, even on the portable engine. */
  readonly needsSocket?: boolean
  /** Every configured node, this one included or not; empty when membership is open (udp without a nodelist). */
  readonly members: readonly TransportMember[]
  /** totem.interface.mcastport, 5405 by default. */
  readonly port: number
  /** udp: the multicast group; '255.255.255.255' is broadcast. */
  readonly group?: string
  /** udp: the TTL of multicasts. */
  readonly ttl: number
  /** udpu: datagrams from addresses that no member has are dropped. */
  readonly blockUnlistedIps: boolean
  /** The IP type-of-service byte: totem.ip_dscp times four. */
  readonly typeOfService: number
  /** Segmented sends and coalesced receives (system.udp_offload). */
  readonly offload: boolean
  /** How often an interface that is down is checked again. */
  readonly downcheckMs: number
}

/** knet: up to eight links to every node. */
export interface KnetTransportConfig {
  readonly transport: 'knet'
  readonly nodeId: number
  /** Every configured node, this one with its own addresses among them. */
  readonly members: readonly TransportMember[]
  /** UDP port of each link, on all nodes alike. */
  readonly ports: readonly number[]
  /** The start fails if no link can open its socket. A daemon keeps retrying instead. */
  readonly needsSocket?: boolean
  readonly linkMode: LinkMode
  readonly settings: KnetSettings
  /** If omitted, packets are not compressed. */
  readonly compression?: KnetConfiguration['compression']
  /** If omitted, packets are not encrypted. */
  readonly crypto?: CryptoConfiguration
  /** totem.threads: at most this many further threads help to encrypt. */
  readonly threads?: number
  /** The IP type-of-service byte; 0 selects low delay, as in the C engine. */
  readonly typeOfService: number
  readonly offload: boolean
}

/** The generations 1.4 and 2.4: one ring, or two that carry the same messages (spec: legacy 13 and 14). */
export interface RingsTransportConfig {
  readonly transport: 'rings'
  readonly wire: '1.4' | '2.4'
  readonly nodeId: number
  /** Every configured node with its addresses by ring; empty when membership is open. */
  readonly members: readonly TransportMember[]
  /**
   * The settings of each ring, as if it were the only one. `bindAddress` is the local address, without which the ring
   * is down; `members` are the other nodes, whose ids here only distinguish them.
   */
  readonly rings: readonly PlainTransportConfig[]
  /** True with transport iba, whose rings have the addresses of udp. */
  readonly usesRdma?: true
  readonly redundancy: LegacyRings
  /** totem.threads: at most this many further threads help to encrypt. */
  readonly threads?: number
}

export type TransportConfig = PlainTransportConfig | KnetTransportConfig | RingsTransportConfig

/** The other nodes in a member list of 1.4. Their ids only tell them apart, from each other and from this node. */
export function peersAmong(addresses: readonly string[], own: string, ownId: number): TransportMember[] {
  return addresses.flatMap((address, i) => {
    const nodeId = i + 1 === ownId ? addresses.length + 1 : i + 1
    return address === own || address === NO_ADDRESS ? [] : [{ nodeId, addresses: [address] }]
  })
}

/** Converts the configuration to the knet endpoint's settings. `links` is indexed by link number. */
export function knetSettings(
  links: readonly (KnetLinkConfiguration | undefined)[],
  { pmtudIntervalMs, mtu }: KnetConfiguration,
  blockUnlistedIps: boolean,
): KnetSettings {
  return { links, pmtudIntervalMs, manualMtu: mtu, blockUnlistedIps }
}

/** The requested size of a socket's receive buffer. */
export const RECEIVE_BUFFER_BYTES = 8 * 1024 * 1024
/** The requested size of a socket's send buffer: as in the C engine, room for sixteen datagrams of its largest size. */
export const SEND_BUFFER_BYTES = 16 * 136192
/** SO_PRIORITY of the socket that carries tokens. */
export const TOKEN_PRIORITY = 6
