// The addresses of this host, and the node ids that they give. In: the network interfaces. Out: addresses, ids, and the
// hardware address by which a renumbered host differs from a clone.

import { networkInterfaces } from 'node:os'
import { generateNodeId } from '../../engine/config/addresses.js'

export function interfaceAddresses(): readonly string[] {
  return Object.values(networkInterfaces()).flatMap(each => each?.map(({ address }) => address) ?? [])
}

/** The id depends on the wire format and on `clear_node_high_bit`. */
export function idsOf(address: string): readonly (number | undefined)[] {
  return (['big-endian', 'little-endian'] as const).flatMap(rule =>
    [false, true].map(clearsHighBit => generateNodeId(address, rule, clearsHighBit)),
  )
}

/** The MAC address of the interface whose address gives this id, as a number; 0 if there is none. */
export function hardwareOf(nodeId: number): number {
  const all = Object.values(networkInterfaces()).flatMap(each => each ?? [])
  const mac = all.find(({ address }) => idsOf(address).includes(nodeId))?.mac ?? ''
  return Number.parseInt(mac.replaceAll(':', ''), 16) || 0
}
