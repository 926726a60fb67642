// Sends Ethernet frames through a packet socket, which needs CAP_NET_RAW. The socket receives nothing.

import { Socket } from './layout.js'
import { bindFunctions, checkResult, native } from './native.js'

export interface EthernetPacket {
  readonly destination: Uint8Array
  readonly etherType: number
  readonly payload: Uint8Array
}

interface PacketFunctions {
  sendto(fd: number, bytes: Uint8Array, length: number, flags: number, address: Uint8Array, size: number): number
}

const AF_PACKET = 17
const SOCKADDR_LL_SIZE = 20

let functions: PacketFunctions | undefined
/** Stays open, because closing a packet socket blocks for milliseconds. */
let fd: number | undefined

export function sendEthernet(interfaceIndex: number, { destination, etherType, payload }: EthernetPacket): void {
  functions ??= bindFunctions<PacketFunctions>(null, {
    sendto: ['int', ['int', 'void *', 'size_t', 'int', 'void *', 'uint']],
  })
  fd ??= checkResult(native().socket(AF_PACKET, Socket.DGRAM | Socket.NONBLOCK | Socket.CLOEXEC, 0), 'socket(packet)')
  const address = Buffer.alloc(SOCKADDR_LL_SIZE)
  address.writeUInt16LE(AF_PACKET, 0)
  address.writeUInt16BE(etherType, 2)
  address.writeInt32LE(interfaceIndex, 4)
  address.set([destination.length, ...destination], 11)
  checkResult(functions.sendto(fd, payload, payload.length, 0, address, address.length), 'sendto(packet)')
}
