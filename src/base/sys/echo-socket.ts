// Sends ICMP echo requests, like `ping`. In: an address and a payload. Out: the payloads of the replies. It needs
// CAP_NET_RAW, unless net.ipv4.ping_group_range includes the user's group.

import { DatagramSender, ReceiveBatch } from './datagrams.js'
import { Socket } from './layout.js'
import { checkResult, NativeMemory, native } from './native.js'
import { encodeSockaddr, SOCKADDR_SIZE } from './sockaddr.js'
import { closeFd, closeWithThread } from './thread-fd.js'

/** The ICMP header size for IPv4 and IPv6: type, code, checksum, identifier, sequence number. */
const ICMP_HEADER = 8
const CHECKSUM = 2
const ICMP = {
  4: { domain: Socket.AF_INET, protocol: 1, request: 8, reply: 0 },
  6: { domain: Socket.AF_INET6, protocol: 58, request: 128, reply: 129 },
} as const
/** The maximum length of the IPv4 header, which precedes each reply on a raw socket. */
const IP_HEADER_MAX = 60
const DATA_BYTES_DEFAULT = 32
const BATCH_MESSAGES = 32

export class EchoSocket {
  readonly fd: number
  readonly #family: 4 | 6
  /** True for a raw IPv4 socket, which returns the IP header with each reply. */
  readonly #showsIpHeader: boolean
  readonly #request: NativeMemory
  readonly #address = new NativeMemory(SOCKADDR_SIZE)
  readonly #addressLength = new Uint8Array(1)
  readonly #sender: DatagramSender
  readonly #batch: ReceiveBatch

  /** Throws SysError if this process may not send echo requests. */
  constructor(family: 4 | 6, dataBytesMax = DATA_BYTES_DEFAULT) {
    const { domain, protocol } = ICMP[family]
    const open = (type: number): number => native().socket(domain, type | Socket.NONBLOCK | Socket.CLOEXEC, protocol)
    const unprivileged = open(Socket.DGRAM)
    this.fd = closeWithThread(unprivileged >= 0 ? unprivileged : checkResult(open(Socket.RAW), 'socket'))
    this.#family = family
    this.#showsIpHeader = unprivileged < 0 && family === 4
    const slotBytes = IP_HEADER_MAX + ICMP_HEADER + dataBytesMax
    this.#request = new NativeMemory(slotBytes)
    this.#sender = new DatagramSender(this.#request, this.#address, this.#addressLength)
    this.#batch = new ReceiveBatch(BATCH_MESSAGES, slotBytes)
  }

  /**
   * `scope`: the interface index for a link-local address. `data`: at most `dataBytesMax` bytes. Send errors are
   * ignored, and show as a missing reply.
   */
  send(address: Uint8Array, scope: number, data: Uint8Array): void {
    const { bytes, view } = this.#request
    const length = ICMP_HEADER + data.length
    bytes.fill(0, 0, ICMP_HEADER)
    bytes[0] = ICMP[this.#family].request
    bytes.set(data, ICMP_HEADER)
    // The checksum pads an odd length with a zero.
    bytes[length] = 0
    // For IPv6, the kernel computes the checksum.
    if (this.#family === 4) view.setUint16(CHECKSUM, checksum(view, length))
    this.#addressLength[0] = encodeSockaddr(this.#address.bytes, 0, address, 0, scope)
    this.#sender.send(this.fd, 0, 0, length, 0)
  }

  /**
   * The payloads of a batch of pending replies, valid until the next call. A raw socket also receives replies meant for
   * other processes.
   */
  replies(): Uint8Array[] {
    const batch = this.#batch
    const found: Uint8Array[] = []
    for (let i = 0, count = batch.receive(this.fd); i < count; i++) {
      if (batch.truncated(i)) continue
      const packet = batch.slab.bytes.subarray(batch.offset(i), batch.offset(i) + batch.length(i))
      const icmp = packet.subarray(this.#showsIpHeader ? ((packet[0] ?? 0) & 0xf) * 4 : 0)
      if (icmp[0] === ICMP[this.#family].reply) found.push(icmp.subarray(ICMP_HEADER))
    }
    return found
  }

  close(): void {
    closeFd(this.fd)
  }
}

/** The Internet checksum (RFC 1071). */
function checksum(view: DataView, length: number): number {
  let sum = 0
  for (let at = 0; at < length; at += 2) sum += view.getUint16(at)
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16)
  return ~sum & 0xffff
}
