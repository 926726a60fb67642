// The knet transport on real sockets: an endpoint with its peers, up to eight links to each, and the kernel's errors
// about them (spec: knet 5, 6 and 10). In: the node's packets, readable sockets, changes of members and settings. Out:
// datagrams, packets for the node.

import { earlier } from '../../../base/deadlines.js'
import type { LogSink } from '../../../base/log-types.js'
import type { NativeMemory } from '../../../base/sys/native.js'
import { SOCKADDR_SIZE } from '../../../base/sys/sockaddr.js'
import type { CryptoConfiguration, KnetConfiguration } from '../../../engine/config/types.js'
import { KnetEndpoint } from '../../../engine/knet/endpoint.js'
import type { KnetSettings, PacketCompression, PacketSecurity } from '../../../engine/knet/types.js'
import type { DrivenNode } from '../../../engine/node/types.js'
import type { LinkStatusSource } from '../../../engine/services/cfg/types.js'
import type { StatsMap } from '../../../engine/services/cmap/stats-map.js'
import type { LifeSigns } from '../../../engine/totem/types.js'
import { createCompression } from '../../crypto/compression.js'
import { createPacketSecurity } from '../../crypto/packet-security.js'
import { UnavailableAlgorithmError } from '../../crypto/primitives.js'
import { TransportError } from '../../net/driver.js'
import { scopeOf } from '../../net/host-addresses.js'
import { KNET_PATHS_MAX, KnetPaths, type LocalLink } from '../../net/knet-paths.js'
import type { LinkStateName } from '../../net/link-state.js'
import type { PeerTransport } from '../../net/peer-transport.js'
import { TransportStats } from '../../net/stats.js'
import { type KnetTransportConfig, knetSettings, type TransportMember } from '../../net/transport.js'
import { deliverDeathNotice, type NoticeLinks } from '../death-notice.js'
import { hostClockMs } from '../host-clock.js'
import { HostEcho } from './host-echo.js'
import { KnetErrors } from './knet-errors.js'
import { linkReadings, listedRefusals } from './knet-readings.js'
import { KnetReceiver } from './knet-receive.js'
import { type KnetSocket, KnetSockets } from './knet-sockets.js'
import { KnetStats } from './knet-stats.js'
import { KnetStatus } from './knet-status.js'
import { KnetTransmitter } from './knet-transmit.js'
import { SideSender } from './side-sender.js'
import type { ListedRefusal, MeasuredLink, RingTransport, TransportEnvironment, TransportTuning } from './transport.js'

/** Maximum receive calls to drain a socket after a pause: enough to empty its buffer, but bounded during a flood. */
const DISCARD_ROUNDS_MAX = 512
/**
 * The maximum time for which input is paused while a configuration is read, in ms. It is longer than reading the files
 * takes, and shorter than the time after which links go down.
 */
const HOLD_MAX_MS = 100

export class KnetTransport implements RingTransport {
  readonly stats = new TransportStats()
  /** Always 'up', with or without sockets: the node runs alone, and finds its peers when links come up. */
  readonly linkState: LinkStateName = 'up'
  readonly cutsAreMutual = true
  readonly endpoint: KnetEndpoint
  readonly signs: LifeSigns = {
    heardAt: (nodeId, only) => this.endpoint.heardAt(nodeId, only),
    libknetUpAt: nodeId => this.endpoint.libknetUpAt(nodeId),
    ping: nodeId => this.endpoint.ping(this.#host.clock(), nodeId),
    askHost: nodeId => this.#echo.ask(nodeId),
    hostAnsweredAt: nodeId => this.#echo.answeredAt(nodeId),
    hasUnread: () => this.#sockets.hasUnread,
  }
  readonly noticeLinks: NoticeLinks = { ports: () => this.#ports, addressesOf: nodeId => this.addressesOf(nodeId) }
  readonly peers: PeerTransport = {
    setMembers: members => this.setMembers(members),
    watchPeers: listener => {
      this.#receiver.peers = listener
    },
    sendSide: (address, port, bytes) => this.#sendSide(address, port, bytes),
  }
  readonly #echo: HostEcho
  readonly #config: KnetTransportConfig
  readonly #host: TransportEnvironment
  readonly #paths: KnetPaths
  readonly #sockets: KnetSockets
  readonly #transmitter: KnetTransmitter
  readonly #receiver: KnetReceiver
  readonly #errors: KnetErrors
  readonly #open = new Map<number, KnetSocket>()
  /** Input is paused until this time; Infinity while it is not paused. */
  #heldUntil = Number.POSITIVE_INFINITY
  #node: DrivenNode | undefined
  #ringSequence = 0
  #started = false
  #discarding = false
  #members: readonly TransportMember[]
  #settings: KnetSettings
  #ports: readonly number[]
  #compression: KnetConfiguration['compression']
  #warned: readonly string[] = []
  #local: readonly (LocalLink | undefined)[] = []
  #keys: KnetStats | undefined
  #sideSender: SideSender | undefined
  /** The most recently loaded key, until it is activated. */
  #loaded: { readonly crypto: CryptoConfiguration; readonly security: PacketSecurity } | undefined

  constructor(config: KnetTransportConfig, host: TransportEnvironment) {
    const { nodeId, linkMode, settings, members, ports, crypto, compression, typeOfService, offload } = config
    const { log, clock, sockets } = host
    this.#config = config
    this.#host = host
    this.#echo = new HostEcho(host, nodeId, other => this.addressesOf(other))
    this.#members = members
    this.#settings = settings
    this.#ports = ports
    this.#compression = compression
    log('notice', 'TOTEM', 'Initializing transport (Kronosnet).')
    const sockaddrs = sockets.memory(KNET_PATHS_MAX * SOCKADDR_SIZE)
    this.#paths = new KnetPaths(sockaddrs.bytes)
    this.#errors = new KnetErrors(sockets, this.#paths, fd => this.#open.get(fd)?.links ?? [])
    this.#sockets = new KnetSockets({
      sockets,
      typeOfService,
      offload,
      log,
      opened: socket => this.#listen(socket),
      closing: socket => this.#forget(socket),
    })
    this.#transmitter = new KnetTransmitter({
      sockets,
      paths: this.#paths,
      sockaddrs,
      fds: this.#sockets.fds,
      offload,
      stats: this.stats,
      log,
      clock,
      failures: {
        takeErrors: fd => this.#errors.take(fd),
        takeLocalMtu: () => this.#errors.takeLocalMtu(),
        sendRetried: (path, kind) => this.endpoint.sendRetried(path, kind),
        sendFailed: (path, errno, kind) => {
          this.endpoint.sendFailed(path, kind)
          this.#errors.sendFailed(path, errno)
        },
      },
    })
    this.endpoint = new KnetEndpoint({
      nodeId,
      linkMode,
      settings,
      output: this.#transmitter,
      upper: {
        receive: (now, buf, off, len, from) => this.#receive(now, buf, off, len, from),
        refused: (now, other) => this.#node!.refused?.(now, other),
        keyActivated: () => this.#shareKey(),
        unknownSender: (now, from, other) => this.#receiver.peers?.unknownSender(now, from, other),
      },
      log,
      security: this.#firstSecurity(crypto),
      compression: this.#compressionOf(compression),
      hostClockMs: hostClockMs() - clock(),
      nanoseconds: () => performance.now() * 1e6,
    })
    this.#receiver = new KnetReceiver({
      endpoint: this.endpoint,
      errors: this.#errors,
      stats: this.stats,
      host,
      deathNotice: (now, buf, off) => deliverDeathNotice(this.#node!, now, buf, off),
      holding: () => this.#holding,
    })
    this.#shareKey()
    if (crypto?.nextKey !== undefined) this.loadSecurity({ ...crypto, key: crypto.nextKey })
    log('info', 'TOTEM', 'totemknet initialized')
  }

  attach(node: DrivenNode, ringSequence: number): void {
    this.#node = node
    this.#ringSequence = ringSequence
  }

  get arenas(): readonly NativeMemory[] {
    return [...this.#transmitter.arenas, this.#receiver.arena]
  }

  unicast(nodeId: number, buf: Uint8Array, off: number, len: number, isRepeat?: boolean): void {
    this.#transmitter.relay(0)
    if (!this.endpoint.unicast(this.#host.clock(), nodeId, buf, off, len, isRepeat)) this.stats.unsentLinkDown++
  }

  forward(nodeId: number, buf: Uint8Array, off: number, len: number, waitMs = 0): void {
    this.#transmitter.relay(waitMs)
    if (!this.endpoint.forward(this.#host.clock(), nodeId, buf, off, len)) this.stats.unsentLinkDown++
  }

  joinReceived(nodeId: number): void {
    this.endpoint.joinReceived(nodeId)
  }

  multicast(buf: Uint8Array, off: number, len: number): void {
    this.#transmitter.relay(0)
    this.endpoint.multicast(this.#host.clock(), buf, off, len)
  }

  /**
   * Discards pending input at the next turn. It is still read, because links depend on their heartbeats, but packets
   * for the node are dropped. Returns 0, because their number is not known yet.
   */
  discardInput(): number {
    this.#discarding = true
    return 0
  }

  lossReported(): void {
    this.#transmitter.lossReported()
  }

  droppedInput(): number {
    return this.#sockets.dropped
  }

  flush(): void {
    this.#transmitter.flush()
  }

  expire(now: number): void {
    if (!this.#started) this.#start(now)
    if (this.#discarding) this.#discard()
    if (this.#errors.hasNews) this.#errors.tell(now, this.endpoint)
    if (now >= this.#heldUntil) this.releaseInput()
    // Retry the sockets that could not be opened: the interface of a link-local address may have appeared.
    if (now >= this.#sockets.nextTry()) this.#arrange(now)
    this.endpoint.expire(now)
  }

  nextDeadline(): number {
    if (!this.#started || this.#discarding || this.#errors.hasNews) return Number.NEGATIVE_INFINITY
    const retryAt = earlier(this.#sockets.nextTry(), this.#transmitter.retryAt)
    return earlier(earlier(this.endpoint.nextDeadline(), this.#heldUntil), retryAt)
  }

  setMembers(members: readonly TransportMember[]): void {
    this.#members = members
    this.#arrange(this.#host.clock())
  }

  holdInput(): void {
    this.#heldUntil = this.#host.clock() + HOLD_MAX_MS
    for (const fd of this.#open.keys()) this.#host.removeFd(fd)
  }

  releaseInput(): void {
    if (!this.#holding) return
    this.#heldUntil = Number.POSITIVE_INFINITY
    for (const fd of this.#open.keys()) this.#receiver.listen(fd)
  }

  get #holding(): boolean {
    return this.#heldUntil !== Number.POSITIVE_INFINITY
  }

  tune({ knet, blockUnlistedIps }: TransportTuning): void {
    if (knet === undefined) return
    const { log, clock } = this.#host
    const warnings = knet.warnings.map(({ message }) => message)
    for (const warning of warnings) if (!this.#warned.includes(warning)) log('warning', 'TOTEM', warning)
    this.#warned = warnings
    for (const { link, port: old, paths } of this.#paths.ends(this.#local)) {
      const port = knet.ports[link]
      if (port === undefined || port === old || port === this.#ports[link] || paths.length === 0) continue
      const remedy = 'until the link is removed and added again'
      log(
        'warning',
        'TOTEM',
        `Link ${link} still uses port ${old} to the existing nodes ${remedy}; port ${port} is used for new nodes only`,
      )
    }
    this.#settings = knetSettings(knet.links, knet, blockUnlistedIps)
    this.#ports = knet.ports
    this.endpoint.setSettings(clock(), this.#settings)
    if (JSON.stringify(knet.compression) !== JSON.stringify(this.#compression)) {
      this.#compression = knet.compression
      this.endpoint.setCompression(this.#compressionOf(knet.compression))
    }
    this.#arrange(clock())
  }

  loadSecurity(crypto: CryptoConfiguration | undefined): void {
    this.endpoint.loadSecurity(this.#load(crypto))
  }

  activateSecurity(): void {
    this.endpoint.activateSecurity(this.#host.clock())
  }

  cleanUpSecurity(): void {
    this.endpoint.cleanUpSecurity(this.#host.clock())
  }

  addressesOf(nodeId: number): readonly string[] {
    return this.#members.find(member => member.nodeId === nodeId)?.addresses ?? []
  }

  linkStatus(): LinkStatusSource {
    const { nodeId } = this.#config
    return new KnetStatus({ nodeId, endpoint: this.endpoint, addressesOf: node => this.addressesOf(node) })
  }

  readings(): MeasuredLink[] {
    return linkReadings(this.endpoint, this.#config.nodeId)
  }

  refusals(): ListedRefusal[] {
    return listedRefusals(this.endpoint, this.#members)
  }

  foreign(now: number, from: string): void {
    this.endpoint.refusals.note(now, 'version', from, 0)
  }

  defineStats(stats: StatsMap): void {
    this.#keys = new KnetStats(stats, this.endpoint)
  }

  publish(): void {}
  rings(): undefined {}
  ringFormed(): void {}

  close(): void {
    this.#transmitter.finish()
    this.#sockets.close()
    this.#echo.close()
  }

  // ---- members, links, keys --------------------------------------------------------------------------------------

  /**
   * Totem does not wait for links: it starts as a single-node ring and merges with other nodes once they are reachable.
   */
  #start(now: number): void {
    this.#started = true
    this.#arrange(now)
    const { failure } = this.#sockets
    if (failure !== undefined && this.#config.needsSocket) throw new TransportError(failure)
    this.#node!.start(now, this.#ringSequence)
  }

  #arrange(now: number): void {
    // Flush first, so that removed peers still receive what was queued for them.
    this.#transmitter.flush()
    const local = this.#localLinks()
    for (const [link, after] of local.entries()) {
      const before = this.#local[link]
      if (after === undefined || before?.address === after.address) continue
      this.#host.log('info', 'TOTEM', `Configuring link ${link}`)
      const where = `local addr: ${after.address}, port=${after.port}`
      this.#host.log('info', 'TOTEM', `Configured link number ${link}: ${where}`)
    }
    this.#local = local
    const others = this.#members.filter(member => member.nodeId !== this.#config.nodeId)
    const peers = this.#paths.arrange(others, local)
    this.#sockets.arrange(now, this.#paths.ends(local))
    this.endpoint.setPeers(now, peers)
    this.#transmitter.forget()
    this.#keys?.linksChanged()
  }

  #sendSide(address: string, port: number, bytes: Uint8Array): void {
    const socket = [...this.#open.values()].find(({ links }) => links.includes(0))
    if (socket === undefined) return
    this.#sideSender ??= new SideSender(this.#host.sockets)
    this.#sideSender.send(socket.fd, this.#local[0]?.scope ?? 0, address, port, bytes)
  }

  #localLinks(): (LocalLink | undefined)[] {
    const own = this.addressesOf(this.#config.nodeId)
    return this.#settings.links.map((parameters, link) => {
      const address = own[link] ?? ''
      if (parameters === undefined || address === '') return undefined
      return { address, port: this.#ports[link]!, scope: scopeOf(address) }
    })
  }

  #load(crypto: CryptoConfiguration | undefined): PacketSecurity | undefined {
    const security = crypto && createPacketSecurity({ ...crypto, direct: this.#host.sockets.isNative })
    this.#loaded = crypto && security && { crypto, security }
    return security
  }

  /** Passes the key that has just been activated to the encryption threads, if any are configured. */
  #shareKey(): void {
    const loaded = this.#loaded
    this.#loaded = undefined
    if (loaded === undefined || !this.#host.sockets.isNative) return
    this.#transmitter.sealInParallel({ ...loaded.crypto, wire: '3' }, loaded.security, this.#config.threads)
  }

  #firstSecurity(crypto: CryptoConfiguration | undefined): PacketSecurity | undefined {
    try {
      return this.#load(crypto)
    } catch (error) {
      if (!(error instanceof UnavailableAlgorithmError)) throw error
      const advice = 'Choose another crypto_cipher or crypto_hash, on every node'
      const lacking = `node:crypto of this runtime does not support ${error.algorithm}. ${advice}`
      const reason = this.#host.sockets.isNative ? error.message : lacking
      throw new TransportError(`cannot encrypt packets as configured: ${reason}`)
    }
  }

  /** Packets of peers may be compressed whether or not this node's are. */
  #compressionOf(compression: KnetConfiguration['compression']): PacketCompression {
    const { log, sockets } = this.#host
    if (!sockets.isNative) return noCompression(log, compression?.model)
    return createCompression({ model: 'none', level: 0, threshold: 0, ...compression, log })
  }

  // ---- receiving -------------------------------------------------------------------------------------------------

  #listen(socket: KnetSocket): void {
    this.#open.set(socket.fd, socket)
    if (!this.#holding) this.#receiver.listen(socket.fd)
  }

  #forget(socket: KnetSocket): void {
    this.#open.delete(socket.fd)
    this.#host.removeFd(socket.fd)
  }

  #receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void {
    if (this.#discarding) this.stats.discarded++
    else this.#node!.receive(now, buf, off, len, from)
  }

  #discard(): void {
    for (const fd of this.#open.keys()) this.#receiver.read(fd, DISCARD_ROUNDS_MAX)
    this.#discarding = false
  }
}

// knet's compression on the portable engine, which cannot load the compression libraries. Out: one error for this
// node's setting, and one for the packets of peers.

function noCompression(log: LogSink, model = 'none'): PacketCompression {
  if (model !== 'none') {
    log('error', 'KNET', `compress: ${model} needs the native engine on Linux; packets are sent uncompressed`)
  }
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
