// The udpu transport of the portable engine: one socket, and one unencrypted datagram per packet and peer. In: the
// node's packets, datagrams, changes of members. Out: datagrams, packets for the node.

import { RateLimitedLog } from '../../base/log-rate-limit.js'
import { announcerOf } from '../../base/wire/generation3.js'
import { parseIp } from '../../engine/config/ip.js'
import { type LinkStatusSource, NO_LINKS } from '../../engine/services/cfg/types.js'
import type { PlainTransportConfig, TransportMember } from '../../runtime/net/transport.js'
import { DgramSocket } from './dgram-socket.js'
import type { DgramEnvironment, DgramTransport } from './dgram-transport.js'

export class DgramUdpu implements DgramTransport {
  readonly cutsAreMutual = false
  readonly signs: DgramTransport['signs'] = { heardAt: nodeId => this.#heardAt.get(nodeId) ?? Number.NEGATIVE_INFINITY }
  readonly ports: readonly number[]
  readonly #config: PlainTransportConfig
  readonly #environment: DgramEnvironment
  readonly #rejections: RateLimitedLog
  readonly #heardAt = new Map<number, number>()
  #members: readonly TransportMember[] = []
  /** The canonical address of each peer that has one. */
  #peers: ReadonlyMap<number, string> = new Map()
  #nodeAt: ReadonlyMap<string, number> = new Map()
  #socket: DgramSocket | undefined

  constructor(config: PlainTransportConfig, environment: DgramEnvironment) {
    this.ports = [config.port]
    this.#config = config
    this.#environment = environment
    this.#rejections = new RateLimitedLog(environment.log, 'debug', 'TOTEM')
    this.setMembers(config.members)
  }

  async open(): Promise<void> {
    const { bindAddress: address, bindExact: isExact, port } = this.#config
    this.#socket = await DgramSocket.open({ address, isExact, port, transport: 'udpu' }, this.#environment)
  }

  async close(): Promise<void> {
    await this.#socket?.close()
  }

  unicast(nodeId: number, buf: Uint8Array, off: number, len: number): void {
    const address = this.#peers.get(nodeId)
    if (address !== undefined) this.#socket?.send(buf.slice(off, off + len), address, this.#config.port)
  }

  multicast(buf: Uint8Array, off: number, len: number): void {
    const bytes = buf.slice(off, off + len)
    for (const address of this.#peers.values()) this.#socket?.send(bytes, address, this.#config.port)
  }

  sendSide(address: string, port: number, bytes: Uint8Array): void {
    this.#socket?.send(bytes, address, port)
  }

  admits(bytes: Uint8Array, from: string): boolean {
    const isOwn = from === this.#socket?.address
    const nodeId = isOwn ? undefined : this.#nodeAt.get(from)
    const announcer = announcerOf(bytes, 0, bytes.length)
    if (nodeId !== undefined && (announcer === 0 || announcer === nodeId)) return true
    const { stats, clock, peers } = this.#environment
    const now = clock()
    if (isOwn) stats.rejectedOwn++
    else {
      peers()?.unknownSender(now, from, announcer)
      if (!this.#config.blockUnlistedIps || (nodeId !== undefined && peers()?.checksSenders !== true)) return true
      stats.rejectedSource++
    }
    if (this.#rejections.ready(now)) this.#rejections.write(now, `Packet rejected from ${from}`)
    return false
  }

  receive(now: number, bytes: Uint8Array, from: string): void {
    const nodeId = this.#nodeAt.get(from)
    if (nodeId !== undefined) this.#heardAt.set(nodeId, now)
    this.#environment.deliver(now, bytes, 0, bytes.length, from)
  }

  receiveRoom(): number {
    return this.#socket?.receiveRoom ?? 0
  }

  expire(): void {}

  nextDeadline(): number {
    return Number.POSITIVE_INFINITY
  }

  setMembers(members: readonly TransportMember[]): void {
    const peers = new Map<number, string>()
    for (const { nodeId, addresses } of members) {
      const address = parseIp(addresses[0] ?? '')
      if (address !== undefined && nodeId !== this.#config.nodeId) peers.set(nodeId, address.text)
    }
    for (const nodeId of this.#heardAt.keys()) if (!peers.has(nodeId)) this.#heardAt.delete(nodeId)
    this.#members = members
    this.#peers = peers
    this.#nodeAt = new Map([...peers].map(([nodeId, address]) => [address, nodeId]))
  }

  tune(): void {}

  addressesOf(nodeId: number): readonly string[] {
    return this.#members.find(member => member.nodeId === nodeId)?.addresses.slice(0, 1) ?? []
  }

  linkStatus(): LinkStatusSource {
    return NO_LINKS
  }

  readings(): [] {
    return []
  }

  refusals(): [] {
    return []
  }

  foreign(): void {}

  defineStats(): void {}
}
