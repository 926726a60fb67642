// The extra setup of a node that uses wire 1.4 or 2.4: its rings, its generation object, which identifies processors by
// address, and packet security (spec: legacy 2, 11 to 14). In: the configuration. Out: plain values for the worker
// thread, and the components that it builds from them.

import type { WireGeneration } from '../../base/wire/generation.js'
import { createLegacyGeneration } from '../../base/wire/generation-legacy.js'
import { BROADCAST_ADDRESS, generateNodeId, LOOPBACK_ADDRESS, NO_ADDRESS } from '../../engine/config/addresses.js'
import { parseIp } from '../../engine/config/ip.js'
import type {
  Configuration,
  LegacySecurity,
  LegacyWireConfiguration,
  LinkConfiguration,
} from '../../engine/config/types.js'
import type { DatagramSecurity } from '../crypto/datagram-security.js'
import { createSecurity1x } from '../crypto/security-1x.js'
import { createSecurity2x } from '../crypto/security-2x.js'
import { type PlainTransportConfig, peersAmong, type RingsTransportConfig } from '../net/transport.js'
import type { RingsParts } from './transport/rings.js'

export type LegacyWireName = RingsTransportConfig['wire']

/** The settings that all transports share. */
type CommonConfig = Pick<PlainTransportConfig, 'nodeId' | 'members' | 'typeOfService' | 'offload'>

export function ringsTransportConfig(
  configuration: Configuration,
  wire: LegacyWireName,
  { rings: redundancy, memberAddresses }: LegacyWireConfiguration,
  common: CommonConfig,
): RingsTransportConfig {
  const { nodeId, members, links } = configuration
  return {
    transport: 'rings',
    wire,
    nodeId,
    members: common.members,
    rings: links.map((link, ring) => ({
      ...common,
      // Member lists of 1.4 hold only addresses; the node ids behind them are not known in advance.
      members: configuration.legacy
        ? peersAmong(memberAddresses[ring] ?? [], link.localAddress, nodeId)
        : listedOn(members, link),
      ...ringConfig(configuration, link),
    })),
    ...(configuration.transport === 'iba' && { usesRdma: true }),
    redundancy,
    threads: configuration.threads,
  }
}

/** The nodelist may have no addresses for a multicast ring. */
function listedOn(members: Configuration['members'], { number }: LinkConfiguration): CommonConfig['members'] {
  return members.flatMap(({ nodeId, addresses }) => {
    const address = addresses[number]
    return address ? [{ nodeId, addresses: [address] }] : []
  })
}

function ringConfig(
  { wire, transport, blockUnlistedIps, totem }: Configuration,
  { localAddress, mcastPort, mcastAddress, broadcast, ttl }: LinkConfiguration,
): Omit<PlainTransportConfig, keyof CommonConfig> {
  const group = broadcast ? BROADCAST_ADDRESS : mcastAddress
  return {
    transport: transport === 'udpu' ? 'udpu' : 'udp',
    // Bind to exactly this address, because legacy rings identify a node by its address.
    bindAddress: localAddress,
    bindExact: true,
    port: mcastPort,
    ...(transport !== 'udpu' && group !== undefined ? { group } : {}),
    ttl,
    // Corosync 1.4 accepts packets from any address.
    blockUnlistedIps: blockUnlistedIps && wire !== '1.4',
    downcheckMs: totem.downcheckMs,
  }
}

/** The node id and the address that this node announces for ring 1. */
export function secondName(
  { wire, nodeId, rings }: RingsTransportConfig,
  clearHighBit: boolean,
  bindAddress: string,
): [nodeId: number, address: Uint8Array] {
  // As in the C daemon, a ring without an address announces loopback. Tokens for it then reach no node.
  const address = bindAddress === NO_ADDRESS ? LOOPBACK_ADDRESS : bindAddress
  const idOf = (text: string): number | undefined =>
    generateNodeId(text, wire === '1.4' ? 'little-endian' : 'big-endian', clearHighBit)
  // If node ids are derived from addresses, the node has a separate id on the second ring.
  return [(idOf(rings[0]!.bindAddress) === nodeId && idOf(address)) || nodeId, bytesOf(address)]
}

/**
 * Creates the node's wire codec for a 1.4 or 2.4 ring. It knows the listed nodes, and learns others from their
 * messages.
 */
export function createRingsGeneration(config: RingsTransportConfig, clearHighBit: boolean): WireGeneration {
  const { wire, nodeId, members, rings } = config
  const generation = createLegacyGeneration({ name: wire, nodeId, own: [bytesOf(rings[0]!.bindAddress)] })
  if (rings[1] !== undefined) generation.setSecondAddress?.(...secondName(config, clearHighBit, rings[1].bindAddress))
  for (const { nodeId: id, addresses } of members) {
    const known = addresses.filter(address => address !== '').map(bytesOf)
    if (id !== nodeId && known.length > 0) generation.learn(id, known)
  }
  return generation
}

export function ringsParts(wire: WireGeneration, security: LegacySecurity | undefined): RingsParts {
  return {
    security: security === undefined ? undefined : datagramSecurity(security),
    key: security && sealKey(security),
    addressOf: (nodeId, ring) => wire.addressOf(wire.processorOfNode(nodeId), ring === 0 ? 0 : 1),
    iba: { wire },
  }
}

/** Creates the packet security of a 1.4 or 2.4 ring. Throws UnavailableAlgorithmError. */
export function datagramSecurity(security: LegacySecurity): DatagramSecurity {
  if (security.wire === '2.4') return createSecurity2x(security)
  const { accept, cipher, key } = security
  return createSecurity1x({ accept, type: cipher, key })
}

function sealKey(security: LegacySecurity): RingsParts['key'] {
  if (security.wire === '1.4') return { ...security, type: security.cipher }
  return security.hash === 'none' ? undefined : security
}

function bytesOf(address: string): Uint8Array {
  const parsed = parseIp(address)
  if (parsed === undefined) throw new TypeError(`'${address}' is not a numeric address`)
  return parsed.bytes
}
