// The multicasts of unencrypted captures of 1.4 and 2.4, ring by ring in total order. Reads only what it needs of the
// header, by the offsets of the specification (legacy 3).

import type { WireGeneration } from '../../../src/base/wire/generation.js'
import { createLegacyGeneration } from '../../../src/base/wire/generation-legacy.js'
import { packetDataOffset, pieceLength } from '../../../src/base/wire/pg.js'
import type { Packet } from '../engine/fake-ring.js'
import { loadCapture } from './captures.js'

export type OldGeneration = '1.4' | '2.4'

const OFFSETS = {
  '1.4': { start: 0, seq: 52, ring: 60, body: 98 },
  // Four bytes of the envelope come first, and one more in the middle.
  '2.4': { start: 4, seq: 53, ring: 61, body: 99 },
} as const
const MCAST = 1
const WRAPPED = 1

/** Node N of the captures has the address 10.78.0.N, from which its id is made. */
export const NODES: Readonly<Record<OldGeneration, readonly number[]>> = {
  '1.4': [0x01004e0a, 0x02004e0a, 0x03004e0a],
  '2.4': [0x0a4e0001, 0x0a4e0002, 0x0a4e0003],
}

/** The wire codec for a node that knows the captured nodes. Any other node N has the address 10.78.0.N. */
export function oldGeneration(name: OldGeneration, nodeId: number): WireGeneration {
  const addressOf = (id: number) => Uint8Array.of(10, 78, 0, NODES[name].indexOf(id) + 1 || id)
  const generation = createLegacyGeneration({ name, nodeId, own: [addressOf(nodeId)], littleEndian: true })
  for (const id of NODES[name]) if (id !== nodeId) generation.learn(id, [addressOf(id)])
  return generation
}

export interface OldRing {
  /** 'representative.sequence', in decimal. */
  readonly id: string
  /** Family and address of the representative, as in its ring id. */
  readonly address: Buffer
  /** The packets of the ring, except those that the capture missed. */
  readonly packets: readonly Packet[]
}

/** A frame of 1.4 that ends in a fragment may be longer than what is in it. */
function withoutTail(packet: Buffer): Buffer {
  const count = packet.readUInt16LE(6)
  let length = packetDataOffset(count)
  for (let i = 0; i < count; i++) length += pieceLength(packet, 0, i, true)
  return packet.subarray(0, length)
}

export function oldRings(capture: string, generation: OldGeneration): OldRing[] {
  const { start, seq, ring, body } = OFFSETS[generation]
  const rings = new Map<string, { address: Buffer; packets: Packet[] }>()
  const add = (message: Buffer): void => {
    if (message[0] !== MCAST) return
    if (message[1] === WRAPPED) {
      add(message.subarray(body))
      return
    }
    const id = `${message.readUInt32LE(ring)}.${message.readBigUInt64LE(ring + 22)}`
    const known = rings.get(id) ?? { address: message.subarray(ring + 4, ring + 22), packets: [] }
    rings.set(id, known)
    const packet = { origin: message.readUInt32LE(4), bytes: withoutTail(message.subarray(body)), little: true }
    known.packets[message.readUInt32LE(seq) - 1] ??= packet
  }
  for (const { payload } of loadCapture(capture).datagrams) add(payload.subarray(start))
  return [...rings].map(([id, { address, packets }]) => ({
    id,
    address,
    packets: packets.filter(packet => packet !== undefined),
  }))
}
