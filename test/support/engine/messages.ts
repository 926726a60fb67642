// The receiving end of packets for tests: one that collects what is delivered, and packets written by hand in
// either byte order.

import {
  groupHeaderLength,
  packetDataOffset,
  writeGroupHeader,
  writePacketHeader,
  writePieceLength,
} from '../../../src/base/wire/pg.js'
import type { GroupBit, GroupReceiver } from '../../../src/engine/pg/types.js'

export interface Received {
  readonly group: GroupBit
  readonly origin: number
  readonly bytes: Buffer
  readonly little: boolean
}

export class Collector {
  readonly messages: Received[] = []
  /** Called with each message, while it is being delivered. */
  onMessage: () => void = () => {}

  /** The receiver of one group. */
  of(group: GroupBit): GroupReceiver {
    return {
      receive: (buf, off, len, origin, little) => {
        this.messages.push({ group, origin, bytes: Buffer.from(buf.subarray(off, off + len)), little })
        this.onMessage()
      },
    }
  }

  get texts(): string[] {
    return this.messages.map(message => message.bytes.toString('latin1'))
  }
}

/** A message with its group header. */
export function grouped(group: Uint8Array, payload: Uint8Array, little = true): Uint8Array {
  const message = new Uint8Array(groupHeaderLength(group) + payload.length)
  message.set(payload, writeGroupHeader(group, message, 0, little))
  return message
}

export interface PacketShape {
  readonly fragmented?: number
  readonly continuation?: number
  readonly little?: boolean
}

export function packetOf(pieces: readonly Uint8Array[], shape: PacketShape = {}): Uint8Array {
  const { fragmented = 0, continuation = 0, little = true } = shape
  const data = packetDataOffset(pieces.length)
  const packet = new Uint8Array(data + pieces.reduce((sum, piece) => sum + piece.length, 0))
  writePacketHeader(packet, 0, fragmented, continuation, pieces.length, little)
  let at = data
  pieces.forEach((piece, index) => {
    writePieceLength(packet, 0, index, piece.length, little)
    packet.set(piece, at)
    at += piece.length
  })
  return packet
}

export function text(value: string): Uint8Array {
  return Buffer.from(value, 'latin1')
}
