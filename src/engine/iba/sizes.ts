// What fits into the datagrams of transport iba, which are never fragmented (spec: iba 6). In: the wire generation and
// the MTU of a port. Out: the size of frames, and the reason why a ring or another node's frame is too large.

import { MessageType, type WireGeneration } from '../../base/wire/generation.js'

/** The MTU of RoCE on ordinary Ethernet, assumed for a port that is down at the start. */
export const IBA_ASSUMED_MTU = 1024

/** Totem's `netMtu` for datagrams of this size. 1.4 leaves no room for the second header that recovery adds. */
export function ibaFrameMtu(wire: WireGeneration, datagramBytes: number): number {
  return datagramBytes - (2 - wire.behaviour.headersPerFrame) * wire.mcastHeaderLength
}

export function ringSizeProblem(wire: WireGeneration, mtu: number, nodes: number): string | undefined {
  if (wire.commitTokenLength(nodes) <= mtu) return undefined
  let most = nodes
  while (wire.commitTokenLength(most) > mtu) most--
  return `a ring of ${nodes} nodes is too large for transport iba: its commit token has ${wire.commitTokenLength(nodes)} bytes, and the RDMA MTU of ${mtu} allows ${most} nodes. Raise the MTU, or use transport udpu`
}

/** The `encapsulated` byte of a multicast that already has both headers. */
const ENCAPSULATED = 1

/** Whether a received message would exceed the MTU if it had to be sent again during recovery. */
export function isUnrecoverable(wire: WireGeneration, mtu: number, buf: Uint8Array, off: number, len: number): boolean {
  return len + wire.mcastHeaderLength > mtu && buf[off] === MessageType.mcast && buf[off + 1] !== ENCAPSULATED
}
