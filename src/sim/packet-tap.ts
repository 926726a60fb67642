// Observes the Totem packets that an engine sends, before a transport wraps them. Input: every unicast and multicast.
// Output: the kind and the fields of each packet, for triggers, packet faults and checkers. Only for the wire of 3.x.

import {
  ACK_WANTED,
  createMcastHeader,
  createMergeDetect,
  createOrfToken,
  MessageType,
  Probe,
} from '../base/wire/generation.js'
import { createGeneration3 } from '../base/wire/generation3.js'
import type { NodeNetwork } from '../engine/node/types.js'

/** The packets that only the fast path sends, named as in `Probe`. */
export const SHORTCUT_PACKETS = [
  'tokenRequest',
  'tokenLoan',
  'acknowledgement',
  'safeNotice',
  'round',
  'directMessage',
] as const
/** A `flaggedFrame` asks for acknowledgements. */
export const PACKET_KINDS = [...SHORTCUT_PACKETS, 'flaggedFrame', 'frame', 'holdCancel', 'token'] as const
export type PacketKind = (typeof PACKET_KINDS)[number]

const KIND_OF_PROBE = new Map<number | undefined, PacketKind>(SHORTCUT_PACKETS.map(kind => [Probe[kind], kind]))

export function isShortcutProbe(probe: number | undefined): boolean {
  return KIND_OF_PROBE.has(probe)
}

/** Decodes packets. Its fields hold the last packet of each type. */
export class PacketReader {
  readonly token = createOrfToken()
  readonly probe = createMergeDetect()
  readonly #mcast = createMcastHeader()
  readonly #wire = createGeneration3()

  /** Returns undefined for the packets of the membership protocol and of failure detection. */
  read(buf: Uint8Array, off: number, len: number): PacketKind | undefined {
    const wire = this.#wire
    switch (wire.open(buf, off, len)) {
      case MessageType.orfToken:
        return wire.readToken(buf, off, len, this.token) ? 'token' : undefined
      case MessageType.mcast:
        if (!wire.readMcast(buf, off, len, this.#mcast)) return undefined
        return (this.#mcast.guarantee & ACK_WANTED) === 0 ? 'frame' : 'flaggedFrame'
      case MessageType.mergeDetect:
        return wire.readMergeDetect(buf, off, len, this.probe) ? KIND_OF_PROBE.get(this.probe.probe) : undefined
      case MessageType.tokenHoldCancel:
        return 'holdCancel'
      default:
        return undefined
    }
  }
}

/** The datagrams of a packet reach the network between the two calls. `toNodeId` is 0 for a multicast. */
export interface PacketTap {
  begin(toNodeId: number, buf: Uint8Array, off: number, len: number): void
  end(): void
}

export function tapped(tap: PacketTap | undefined, network: NodeNetwork): NodeNetwork {
  if (tap === undefined) return network
  return {
    ...network,
    unicast: (nodeId, buf, off, len, isRepeat) => {
      tap.begin(nodeId, buf, off, len)
      network.unicast(nodeId, buf, off, len, isRepeat)
      tap.end()
    },
    multicast: (buf, off, len) => {
      tap.begin(0, buf, off, len)
      network.multicast(buf, off, len)
      tap.end()
    },
  }
}
