// Sends and receives Ethernet frames through packet sockets, which need CAP_NET_RAW.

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
const PAYLOAD_MAX_BYTES = 1500
/** Ends a read on a busy interface. */
const READ_MAX_FRAMES = 1024

let functions: PacketFunctions | undefined
/** Stays open, because closing a packet socket blocks for milliseconds. */
let fd: number | undefined

export function sendEthernet(interfaceIndex: number, { destination, etherType, payload }: EthernetPacket): void {
  functions ??= bindFunctions<PacketFunctions>(null, {
    sendto: ['int', ['int', 'void *', 'size_t', 'int', 'void *', 'uint']],
  })
  fd ??= openSocket()
  const address = socketAddressOf(interfaceIndex, etherType, destination)
  checkResult(functions.sendto(fd, payload, payload.length, 0, address, address.length), 'sendto(packet)')
}

/** Receives the frames of one type from one interface. */
export class EthernetReceiver {
  readonly #fd = openSocket()

  listen(interfaceIndex: number, etherType: number): void {
    const address = socketAddressOf(interfaceIndex, etherType, new Uint8Array())
    checkResult(native().bind(this.#fd, address, address.length), 'bind(packet)')
  }

  /** The payloads that have arrived. Each is valid until the next one is read. */
  *read(): Generator<Uint8Array> {
    const buffer = Buffer.alloc(PAYLOAD_MAX_BYTES)
    for (let i = 0; i < READ_MAX_FRAMES; i++) {
      const length = native().recv(this.#fd, buffer, buffer.length, 0)
      if (length < 0) return
      yield buffer.subarray(0, length)
    }
  }

  close(): void {
    native().close(this.#fd)
  }
}

function openSocket(): number {
  return checkResult(native().socket(AF_PACKET, Socket.DGRAM | Socket.NONBLOCK | Socket.CLOEXEC, 0), 'socket(packet)')
}

function socketAddressOf(interfaceIndex: number, etherType: number, destination: Uint8Array): Buffer {
  const address = Buffer.alloc(SOCKADDR_LL_SIZE)
  address.writeUInt16LE(AF_PACKET, 0)
  address.writeUInt16BE(etherType, 2)
  address.writeInt32LE(interfaceIndex, 4)
  address.set([destination.length, ...destination], 11)
  return address
}
