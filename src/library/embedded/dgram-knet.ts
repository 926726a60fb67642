// The knet transport of the portable engine: the endpoint of engine/knet on node:dgram sockets, with node:crypto. In:
// the node's packets, datagrams, changes of members. Out: datagrams, packets for the node. It sends the same packets as
// the native transport, but gets no ICMP errors, so links go down by timeout only.

import { DATAGRAM_SIZE_MAX } from '../../base/sys/datagrams.js'
import { SOCKADDR_SIZE } from '../../base/sys/sockaddr.js'
import { parseIp } from '../../engine/config/ip.js'
import { KnetEndpoint } from '../../engine/knet/endpoint.js'
import type { KnetPath, PacketCompression, PacketSecurity, ProbeResult, SentKind } from '../../engine/knet/types.js'
import type { LinkStatusSource } from '../../engine/services/cfg/types.js'
import type { StatsMap } from '../../engine/services/cmap/stats-map.js'
import { createPacketSecurity } from '../../runtime/crypto/packet-security.js'
import { UnavailableAlgorithmError } from '../../runtime/crypto/primitives.js'
import { hostClockMs, linkReadings, listedRefusals } from '../../runtime/executive/transport/knet-readings.js'
import { KnetStats } from '../../runtime/executive/transport/knet-stats.js'
import { KnetStatus } from '../../runtime/executive/transport/knet-status.js'
import type { ListedRefusal, MeasuredLink, TransportTuning } from '../../runtime/executive/transport/transport.js'
import { TransportError } from '../../runtime/net/driver.js'
import { KNET_PATHS_MAX, KnetPaths, type LocalLink } from '../../runtime/net/knet-paths.js'
import { assumedMtu } from '../../runtime/net/portable/dgram.js'
import { type KnetTransportConfig, knetSettings, type TransportMember } from '../../runtime/net/transport.js'
import { LinkSockets } from './dgram-links.js'
import type { DgramEnvironment, DgramTransport } from './dgram-transport.js'

export class DgramKnet implements DgramTransport {
  readonly cutsAreMutual = true
  readonly signs: DgramTransport['signs'] = {
    heardAt: (nodeId, only) => this.#endpoint.heardAt(nodeId, only),
    libknetUpAt: nodeId => this.#endpoint.libknetUpAt(nodeId),
    ping: nodeId => this.#endpoint.ping(this.#environment.clock(), nodeId),
  }
  readonly ports: readonly number[]
  readonly #config: KnetTransportConfig
  readonly #environment: DgramEnvironment
  readonly #endpoint: KnetEndpoint
  readonly #sockets: LinkSockets
  readonly #paths = new KnetPaths(new Uint8Array(KNET_PATHS_MAX * SOCKADDR_SIZE))
  /** The endpoint builds each datagram at the start of this buffer. */
  readonly #datagram = new Uint8Array(DATAGRAM_SIZE_MAX)
  /** The paths in use, by path number. */
  #routes: ReadonlyMap<number, KnetPath> = new Map()
  #members: readonly TransportMember[] = []
  #keys: KnetStats | undefined

  /** Throws TransportError if the runtime lacks the cipher or the hash. */
  constructor(config: KnetTransportConfig, environment: DgramEnvironment) {
    const { log, clock } = environment
    const { crypto } = config
    this.#config = config
    this.#environment = environment
    this.ports = config.ports
    this.#sockets = new LinkSockets(environment)
    this.#endpoint = new KnetEndpoint({
      nodeId: config.nodeId,
      linkMode: config.linkMode,
      settings: config.settings,
      output: {
        bytes: this.#datagram,
        reserve: () => 0,
        send: (length, paths, kind) => this.#send(length, paths, kind),
        flush() {},
        probe: (length, path) => this.#probe(length, path),
      },
      upper: {
        receive: environment.deliver,
        unknownSender: (now, from, nodeId) => environment.peers()?.unknownSender(now, from, nodeId),
      },
      log,
      security: securityOf(crypto),
      compression: noCompression(environment),
      hostClockMs: hostClockMs() - clock(),
      nanoseconds: () => performance.now() * 1e6,
    })
    if (crypto?.nextKey !== undefined) this.#endpoint.loadSecurity(securityOf({ ...crypto, key: crypto.nextKey }))
    this.setMembers(config.members)
  }

  open(): Promise<void> {
    return this.#sockets.open()
  }

  close(): Promise<void> {
    return this.#sockets.close()
  }

  unicast(nodeId: number, buf: Uint8Array, off: number, len: number, isRepeat?: boolean): void {
    const { clock, stats } = this.#environment
    if (!this.#endpoint.unicast(clock(), nodeId, buf, off, len, isRepeat)) stats.unsentLinkDown++
  }

  joinReceived(nodeId: number): void {
    this.#endpoint.joinReceived(nodeId)
  }

  multicast(buf: Uint8Array, off: number, len: number): void {
    this.#endpoint.multicast(this.#environment.clock(), buf, off, len)
  }

  sendSide(address: string, port: number, bytes: Uint8Array): void {
    this.#sockets.of(0)?.send(bytes, address, port)
  }

  /** The endpoint does the access control. */
  admits(): boolean {
    return true
  }

  receive(now: number, bytes: Uint8Array, from: string): void {
    this.#endpoint.receive(now, bytes, 0, bytes.length, from)
  }

  receiveRoom(): number {
    return this.#sockets.receiveRoom
  }

  expire(now: number): void {
    this.#endpoint.expire(now)
  }

  nextDeadline(): number {
    return this.#endpoint.nextDeadline()
  }

  setMembers(members: readonly TransportMember[]): void {
    const { nodeId, settings, ports } = this.#config
    this.#members = members
    const own = this.addressesOf(nodeId)
    const local = settings.links.map((parameters, link): LocalLink | undefined => {
      const address = own[link] ?? ''
      // The socket adds the zone of link-local addresses itself.
      return parameters === undefined || address === '' ? undefined : { address, port: ports[link]!, scope: 0 }
    })
    const others = members.filter(member => member.nodeId !== nodeId)
    const peers = this.#paths.arrange(others, local)
    this.#routes = new Map(peers.flatMap(({ paths }) => paths.map(route => [route.path, route] as const)))
    this.#sockets.arrange(this.#paths.ends(local))
    this.#endpoint.setPeers(this.#environment.clock(), peers)
    this.#keys?.linksChanged()
  }

  /** Only the timers change: a node list cannot add a link. */
  tune({ knet, blockUnlistedIps }: TransportTuning): void {
    if (knet === undefined) return
    this.#endpoint.setSettings(this.#environment.clock(), knetSettings(knet.links, knet, blockUnlistedIps))
  }

  addressesOf(nodeId: number): readonly string[] {
    return this.#members.find(member => member.nodeId === nodeId)?.addresses ?? []
  }

  linkStatus(): LinkStatusSource {
    const { nodeId } = this.#config
    return new KnetStatus({ nodeId, endpoint: this.#endpoint, addressesOf: node => this.addressesOf(node) })
  }

  readings(): MeasuredLink[] {
    return linkReadings(this.#endpoint, this.#config.nodeId)
  }

  refusals(): ListedRefusal[] {
    return listedRefusals(this.#endpoint, this.#members)
  }

  foreign(now: number, from: string): void {
    this.#endpoint.refusals.note(now, 'version', from, 0)
  }

  defineStats(stats: StatsMap): void {
    this.#keys = new KnetStats(stats, this.#endpoint)
  }

  #send(length: number, paths: readonly number[], kind: SentKind): void {
    const bytes = this.#datagram.slice(0, length)
    for (const path of paths) {
      const { link, address } = this.#routes.get(path)!
      this.#sockets.of(link)?.send(bytes, address, this.ports[link]!, () => this.#endpoint.sendFailed(path, kind))
    }
  }

  #probe(length: number, path: number): ProbeResult {
    const { link, address } = this.#routes.get(path)!
    const mtu = assumedMtu(parseIp(address)!, length)
    if (mtu > 0) return mtu
    if (this.#sockets.of(link) === undefined) return 'failed'
    this.#send(length, [path], 'pmtu')
    return 'sent'
  }
}

function securityOf(crypto: KnetTransportConfig['crypto']): PacketSecurity | undefined {
  try {
    return crypto && createPacketSecurity({ ...crypto, direct: false })
  } catch (error) {
    if (!(error instanceof UnavailableAlgorithmError)) throw error
    const advice = 'Choose another crypto_cipher or crypto_hash, on every node'
    throw new TransportError(
      `cannot encrypt packets as configured: node:crypto of this runtime does not support ${error.algorithm}. ${advice}`,
    )
  }
}

/** Compresses nothing, and logs once that a peer does. The compression libraries need the native binding. */
function noCompression({ log }: DgramEnvironment): PacketCompression {
  let isReported = false
  return {
    outgoing: undefined,
    readsZstd: false,
    result: new Uint8Array(0),
    compress: () => 0,
    decompress(): number {
      const problem = 'another node compresses its packets, which the portable engine cannot read'
      if (!isReported) log('error', 'KNET', `compress: ${problem}. Remove totem.knet_compression_model on every node.`)
      isReported = true
      return -1
    },
  }
}
