// One node's knet endpoint. It sends Totem packets to one or all peers and receives theirs, over up to eight links per
// peer, which it monitors and measures (spec: knet 3, 5, 6). In: packets, datagrams, the time, and kernel errors for
// paths. Out: datagrams, packets and log lines. It has no sockets and does not interpret the packets.

import { clearRepeatedBy, isToken, targetOf, writeTarget } from '../../base/wire/generation3.js'
import { BulkTraffic } from './bulk-traffic.js'
import { DropLog } from './drop-log.js'
import type { PingKind } from './heartbeat.js'
import { KnetHost, turnsOfAll } from './host.js'
import { KnetLink } from './link.js'
import { addTime, clearHandleStats, clearLinkStats, createHandleStats, createLinkStats, isTimed } from './link-stats.js'
import { LinkUpPace } from './link-up-pace.js'
import { failsafeRoom, probeLength } from './mtu.js'
import {
  DATA_HEADER,
  type DataHeader,
  isLibknetPong,
  KnetType,
  linkOf,
  markPong,
  PING_LENGTH,
  PROBE_HEADER,
  packetType,
  pingIsTimed,
  pingNumber,
  pingReadsZstd,
  pingSent,
  pongStamp,
  probeSize,
  readData,
  rejectPacket,
  sourceOf,
  writeAnswer,
  writePing,
  writeProbe,
} from './packets.js'
import { Refusals } from './refusals.js'
import { SecuritySlots } from './security-slots.js'
import { Sender } from './sender.js'
import {
  KNET_PACKET_MAX,
  type KnetEndpointApi,
  type KnetEndpointOptions,
  type KnetHostView,
  type KnetLinkView,
  type KnetPeer,
  type KnetSettings,
  type LinkDown,
  type PacketCompression,
  type PacketSecurity,
  type SentKind,
} from './types.js'

/** After this many packets, all peers are pinged with the latest sequence number to keep their windows in sync. */
const NUMBERS_PER_PING = 8191
/** A timer that fires this late means that the process was paused. Missing pongs are not counted for that period. */
const STALL_MS = 50
/** The ping interval for a peer that is reconnecting. The normal interval grows with the cluster: 5.6 s at 32 nodes. */
const HURRY_MS = 100
/** The interval between rounds of pings to one peer (link-selection.ts). It grows if more peers get them at once. */
const ROUND_MS = 10
const PEERS_PER_ROUND = 4
const CONTROL = 0x80
/** MTU of the loopback link, as status shows it. */
const LOOPBACK_MTU = 65535
/** The id of the zstd compression model, which not every peer can decompress. */
const ZSTD = 7

export class KnetEndpoint implements KnetEndpointApi {
  readonly stats = createHandleStats()
  /** Counts of rejected datagrams, used for diagnostics. */
  readonly refusals = new Refusals()
  readonly #options: KnetEndpointOptions
  readonly #slots: SecuritySlots
  readonly #sender: Sender
  readonly #nanoseconds: () => number
  readonly #hostClockUs: number
  #settings: KnetSettings
  #hosts: ReadonlyMap<number, KnetHost> = new Map()
  /** The links, indexed by path id (a small integer). */
  #links: (KnetLink | undefined)[] = []
  /** The sets of paths that successive broadcasts rotate through; see host.ts. */
  #turns: readonly (readonly number[])[] = []
  #turn = 0
  #deadline = Number.POSITIVE_INFINITY
  /** The data MTU that was last logged. */
  #toldRoom = 0
  readonly #header: DataHeader = { number: 0, model: 0, toAll: false, fragments: 0, fragment: 0 }
  /** A buffer for a unicast packet with the target node id filled in. */
  readonly #addressed = new Uint8Array(KNET_PACKET_MAX)
  readonly #ownStats = createLinkStats()
  readonly #bulk = new BulkTraffic()
  readonly #pace = new LinkUpPace()
  /** The sender of the last delivered packet. */
  #source: KnetHost | undefined
  readonly #dropLog: DropLog

  constructor(options: KnetEndpointOptions) {
    const { nodeId, output, log, security, compression } = options
    this.#options = options
    this.#settings = options.settings
    this.#nanoseconds = options.nanoseconds ?? (() => 0)
    this.#hostClockUs = Math.round((options.hostClockMs ?? 0) * 1000)
    this.#slots = new SecuritySlots(security, log)
    this.#sender = new Sender({
      nodeId,
      output,
      security: this.#slots,
      stats: this.stats,
      nanoseconds: this.#nanoseconds,
    })
    this.#sender.compression = compression
    this.#sender.room = failsafeRoom(security)
    this.#dropLog = new DropLog(log)
    this.#ownStats.up_count = 1
  }

  get dataMtu(): number {
    return this.#sender.room
  }

  // ---- peers and settings -------------------------------------------------------------------------------------------

  setPeers(now: number, peers: readonly KnetPeer[]): void {
    const hosts = new Map<number, KnetHost>()
    const links: (KnetLink | undefined)[] = []
    for (const peer of peers) {
      const host =
        this.#hosts.get(peer.nodeId) ?? new KnetHost(peer.nodeId, this.#options.linkMode, this.#bulk, this.#options.log)
      host.links = peer.paths
        .flatMap(path => {
          const parameters = this.#settings.links[path.link]
          if (parameters === undefined) return []
          const kept = host.links.find(link => link.path === path.path && link.address === path.address)
          return [kept ?? new KnetLink(now, path, parameters)]
        })
        .sort((a, b) => a.number - b.number)
      for (const link of host.links) links[link.path] = link
      hosts.set(peer.nodeId, host)
    }
    this.#hosts = hosts
    this.#pace.hosts = [...hosts.values()]
    this.#links = links
    for (const host of hosts.values()) this.#choose(host)
    this.#rechoose()
    this.#deadline = now
  }

  setSettings(now: number, settings: KnetSettings): void {
    const measured = settings.manualMtu !== this.#settings.manualMtu
    if (measured) this.#options.log('info', 'KNET', `pmtud: MTU manually set to: ${settings.manualMtu}`)
    this.#settings = settings
    for (const host of this.#hosts.values()) {
      for (const link of host.links) {
        const parameters = settings.links[link.number]
        if (parameters !== undefined) link.setParameters(parameters, now)
        if (!link.heartbeat.connected) continue
        if (measured) link.up(now, settings.manualMtu)
        else if (settings.manualMtu === 0) link.nextMeasure = Math.min(link.nextMeasure, now + settings.pmtudIntervalMs)
      }
      this.#choose(host)
    }
    this.#rechoose()
    this.#deadline = now
  }

  // ---- keys and compression -----------------------------------------------------------------------------------------

  setCompression(compression: PacketCompression | undefined): void {
    this.#sender.compression = compression
  }

  loadSecurity(security: PacketSecurity | undefined): void {
    this.#slots.load(security)
  }

  activateSecurity(now: number): void {
    if (!this.#slots.activate()) return
    this.#options.upper.keyActivated?.()
    // The new cipher changes the packet overhead and the possible probe sizes, so measure the path MTUs again.
    for (const link of this.#links) {
      if (link?.heartbeat.connected && this.#settings.manualMtu === 0) link.nextMeasure = now
    }
    this.#rechoose()
    this.#deadline = now
  }

  cleanUpSecurity(now: number): void {
    this.#slots.cleanUp(now)
  }

  // ---- sending ------------------------------------------------------------------------------------------------------

  unicast(now: number, nodeId: number, buf: Uint8Array, off: number, len: number, isRepeat = false): boolean {
    const host = this.#hosts.get(nodeId)
    let paths = host?.nextPaths()
    if (host === undefined || paths === undefined) return false
    if (isRepeat) {
      // A token that overtakes queued data would make the ring retransmit that data into the same queue.
      // rule: repeat-uses-all-links
      if (!this.#bulk.mayBeQueued(now)) paths = host.usablePaths
      host.selection.suspect(now)
      this.#deadline = Math.min(this.#deadline, host.selection.nextRound())
    }
    this.#addressed.set(buf.subarray(off, off + len))
    writeTarget(this.#addressed, 0, nodeId)
    if (!isRepeat && isToken(buf, off)) host.tokenPaths = paths
    if (isRepeat && isToken(buf, off)) this.#repeatToken(now, len, host, paths)
    else this.#send(now, this.#addressed, 0, len, host, paths)
    this.#options.output.flush()
    return true
  }

  /**
   * A repeat that arrives first shows that the original was lost only if both took the same link. On other links it
   * is therefore not marked as a repeat. All copies have one sequence number, so the peer accepts only one.
   */
  #repeatToken(now: number, len: number, host: KnetHost, paths: readonly number[]): void {
    const same = paths.filter(path => host.tokenPaths.includes(path))
    const others = paths.filter(path => !same.includes(path))
    if (same.length > 0) this.#send(now, this.#addressed, 0, len, host, same)
    // rule: spare-copy-is-unmarked
    clearRepeatedBy(this.#addressed, 0)
    if (others.length > 0) this.#send(now, this.#addressed, 0, len, host, others, same.length > 0)
  }

  forward(now: number, nodeId: number, buf: Uint8Array, off: number, len: number): boolean {
    const host = this.#hosts.get(nodeId)
    const paths = host?.nextPaths()
    if (paths !== undefined) this.#send(now, buf, off, len, host, paths)
    return paths !== undefined
  }

  multicast(now: number, buf: Uint8Array, off: number, len: number): void {
    if (this.#turns.length === 0) return
    this.#turn = (this.#turn + 1) % this.#turns.length
    this.#send(now, buf, off, len, undefined, this.#turns[this.#turn]!)
  }

  /** Sends a packet to the peer `to`, or to all peers if `to` is undefined. A copy reuses the last sequence number. */
  #send(
    now: number,
    buf: Uint8Array,
    off: number,
    len: number,
    to: KnetHost | undefined,
    paths: readonly number[],
    isCopy = false,
  ): void {
    const sender = this.#sender
    if (!isCopy && sender.count() % NUMBERS_PER_PING === 0) this.#pingAll(now)
    sender.send(buf, off, len, to === undefined, this.#mayCompress(to), paths)
    this.#bulk.add(now, len, paths.length)
    this.#ownStats.tx_data_packets++
    this.#ownStats.tx_data_bytes += len
    for (let i = 0; i < paths.length; i++) {
      const stats = this.#links[paths[i]!]!.stats
      stats.tx_data_packets += sender.fragments
      stats.tx_data_bytes += sender.sentBytes
    }
  }

  /**
   * A libknet 1.x node without zstd in its configuration crashes when it receives a packet compressed with zstd, and
   * its configuration may change at any time. So such packets go only to nodes whose pings announce that they can read
   * them, which only corosync-ts nodes do.
   */
  #mayCompress(to: KnetHost | undefined): boolean {
    if (this.#sender.compression?.outgoing?.id !== ZSTD) return true
    if (to !== undefined) return to.readsZstd
    for (const host of this.#hosts.values()) if (host.reachable && !host.readsZstd) return false
    return true
  }

  ping(now: number, nodeId: number): void {
    const host = this.#hosts.get(nodeId)
    if (host === undefined) return
    for (const link of host.links) {
      // rule: no-early-pings-beside-libknet
      if (!this.#pace.followsLibknet(host, link)) this.#ping(now, link, 'timed')
    }
  }

  heardAt(nodeId: number, only?: 'exceptPings'): number {
    return Math.max(...(this.#hosts.get(nodeId)?.links ?? []).map(link => (only ? link.dataOrPongAt : link.heardAt)))
  }

  libknetUpAt(nodeId: number): number {
    return this.#hosts.get(nodeId)?.libknetUpAt ?? Number.NEGATIVE_INFINITY
  }

  joinReceived(nodeId: number): void {
    // This node's own joins do not pass through the endpoint.
    const host = nodeId === 0 ? this.#source : this.#hosts.get(nodeId)
    if (host === undefined) return
    host.hasLeft = nodeId === 0
    host.hasRelapsed = false
  }

  #pingAll(now: number): void {
    for (const link of this.#links) if (link !== undefined) this.#ping(now, link, 'untimed')
  }

  #ping(now: number, link: KnetLink, kind: PingKind): void {
    link.hurryAt = Number.POSITIVE_INFINITY
    link.pingsSinceOwn = 0
    const stamp = link.heartbeat.pinged(now, kind) + this.#hostClockUs
    const at = this.#sender.begin(PING_LENGTH)
    const { output, nodeId } = this.#options
    const { number, compression } = this.#sender
    const timed = kind !== 'untimed'
    writePing(output.bytes, at, nodeId, link.number, stamp, number, timed, compression?.readsZstd ?? false)
    link.stats.tx_ping_packets++
    link.stats.tx_ping_bytes += this.#sender.end(PING_LENGTH, link.paths, 'ping')
  }

  // ---- receiving ----------------------------------------------------------------------------------------------------

  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void {
    if (len === 0) return
    const slots = this.#slots
    const timed = isTimed(this.stats.rx_crypt_packets)
    const began = timed ? this.#nanoseconds() : 0
    if (!slots.open(now, buf, off, len, from)) {
      this.#noteRefusal(now, buf, off, from)
      this.#dropLog.generations.unreadable(now, buf, off, len, from)
      return
    }
    const { off: start, length, sealed } = slots
    const reject = rejectPacket(buf, start, length)
    if (reject !== undefined) {
      this.refusals.note(now, 'version', from, 0)
      this.#dropLog.generations.unreadable(now, buf, start, length, from)
      if (reject === 'short') this.#dropLog.odd(now, 'Packet is too short', from)
      else if (sealed || !this.#isPeer(from)) this.#dropLog.odd(now, 'Packet version does not match', from)
      else this.#dropLog.unknownSender(now, from)
      return
    }
    const host = this.#hosts.get(sourceOf(buf, start))
    if (host === undefined) {
      const source = sourceOf(buf, start)
      this.refusals.note(now, source === this.#options.nodeId ? 'own id' : 'unknown node', from, source)
      this.#dropLog.odd(now, `Unable to find source host for this packet node=${source}`, from)
      return
    }
    // Packets with the old key are accepted for a few seconds only. If only this node's key changed, the sender cannot
    // read this node's packets.
    if (slots.behind) this.#noteRefusal(now, buf, start, from)
    // A peer already uses the new key. Switch now: it soon discards the old key and would miss this node's ready
    // message.
    if (slots.ahead) {
      this.#options.log('info', 'KNET', `Switching to the next key, because node ${host.nodeId} uses it.`)
      this.activateSecurity(now)
    }
    const type = packetType(buf, start)
    if ((type & CONTROL) !== 0) this.#receiveControl(now, host, buf, start, length, from)
    else if (type === KnetType.data) {
      if (sealed) {
        if (timed) addTime(this.stats, 'rx_crypt', this.stats.rx_crypt_packets, this.#nanoseconds() - began)
        this.stats.rx_crypt_packets++
      }
      this.#receiveData(now, host, buf, start, length, from)
    } else this.#dropLog.odd(now, `Packet of unknown type ${type}`, from)
  }

  #receiveControl(now: number, host: KnetHost, buf: Uint8Array, off: number, len: number, from: string): void {
    const link = host.link(linkOf(buf, off))
    if (link === undefined) {
      // A peer whose name has not resolved has no link yet.
      this.#options.upper.unknownSender?.(now, from, host.nodeId)
      this.#dropLog.odd(now, `No link ${linkOf(buf, off)} to node ${host.nodeId}`, from)
      return
    }
    if (link.address !== from) {
      // Without authentication, only the address ties a packet to its link. Any host could keep a dead link up.
      if (this.#settings.blockUnlistedIps || !this.#slots.sealed) {
        this.#reject(now, host, from)
        return
      }
      this.#options.upper.unknownSender?.(now, from, host.nodeId)
    }
    link.heardAt = now
    const { stats } = link
    switch (packetType(buf, off)) {
      case KnetType.ping:
        if (len < PING_LENGTH) return
        stats.rx_ping_packets++
        stats.rx_ping_bytes += len
        if (!this.#slots.behind) link.pings++
        host.readsZstd &&= pingReadsZstd(buf, off)
        if (host.pinged(now, link, pingSent(buf, off), pingNumber(buf, off), pingIsTimed(buf, off)))
          host.readsZstd = pingReadsZstd(buf, off)
        stats.tx_pong_packets++
        stats.tx_pong_bytes += this.#answer(link, buf, off, PING_LENGTH, 'pong')
        this.#hurry(now, host, link)
        host.selection.pinged(now, link)
        this.#deadline = Math.min(this.#deadline, host.selection.nextRound())
        break
      case KnetType.pong:
        if (len < PING_LENGTH) return
        link.dataOrPongAt = now
        stats.rx_pong_packets++
        stats.rx_pong_bytes += len
        if (link.heartbeat.ponged(now, pongStamp(buf, off) - this.#hostClockUs)) this.#up(now, host, link)
        host.isLibknet = isLibknetPong(buf, off)
        this.#hurry(now, host, link)
        if (host.selection.ponged(now, link)) this.#reselect(now, host)
        // The ping needs no repeat, so an idle node need not wake up for it.
        if (now < this.#deadline) this.#deadline = Math.max(now, this.#nextOfAll(now))
        break
      case KnetType.probe:
        if (len < PROBE_HEADER) return
        stats.rx_pmtu_packets++
        stats.rx_pmtu_bytes += len
        this.#answer(link, buf, off, PROBE_HEADER, 'pmtu')
        break
      case KnetType.probeReply:
        if (len < PROBE_HEADER) return
        stats.rx_pmtu_packets++
        stats.rx_pmtu_bytes += len
        link.discovery.answered(probeSize(buf, off))
        this.#discover(now, host, link)
        break
    }
  }

  /**
   * Replies to a ping or probe at the link's configured address, not the source address. Returns the length on the
   * wire.
   */
  #answer(link: KnetLink, buf: Uint8Array, off: number, length: number, kind: SentKind): number {
    const at = this.#sender.begin(length)
    writeAnswer(this.#options.output.bytes, at, buf, off, this.#options.nodeId)
    if (kind === 'pong') markPong(this.#options.output.bytes, at)
    return this.#sender.end(length, link.paths, kind)
  }

  #receiveData(now: number, host: KnetHost, buf: Uint8Array, off: number, len: number, from: string): void {
    const link = host.linkFrom(from)
    if (link === undefined) {
      this.#reject(now, host, from)
      return
    }
    const header = this.#header
    if (!readData(buf, off, len, header)) {
      this.#dropLog.odd(now, 'Received a data packet that is not valid for corosync', from)
      return
    }
    link.heardAt = now
    this.#bulk.add(now, len, 1)
    link.dataOrPongAt = now
    link.stats.rx_data_packets++
    link.stats.rx_data_bytes += len
    if (!host.reachable) {
      // Data from a peer that has answered our pings shows that the link works in both directions, so bring it up
      // early.
      if (
        !link.heartbeat.answered ||
        link.heartbeat.connected ||
        link.isFlapping ||
        /* rule: no-early-up-beside-libknet */ this.#pace.followsLibknet(host, link)
      ) {
        this.#dropLog.odd(now, `Source host ${host.nodeId} not reachable yet. Discarding packet.`, from)
        return
      }
      link.heartbeat.up(now)
      this.#up(now, host, link)
    }
    if (!host.isNew(header.number)) return
    if (header.fragments === 1) {
      this.#deliver(now, host, buf, off + DATA_HEADER, len - DATA_HEADER, from)
    } else if (
      host.addFragment(header.number, header.fragments, header.fragment, buf, off + DATA_HEADER, len - DATA_HEADER)
    ) {
      this.#deliver(now, host, host.defragmenter.bytes, 0, host.defragmenter.length, from)
    }
  }

  /** Decompresses and delivers one complete packet. `#header` holds the header of its last fragment. */
  #deliver(now: number, host: KnetHost, buf: Uint8Array, off: number, len: number, from: string): void {
    const { number, model, toAll } = this.#header
    this.#source = host
    host.window.delivered(number)
    if (model === 0) {
      this.#handUp(now, buf, off, len, toAll, from)
      return
    }
    const { compression } = this.#sender
    const { stats } = this
    const timed = isTimed(stats.rx_compressed_packets)
    const began = timed ? this.#nanoseconds() : 0
    const length = compression?.decompress(model, buf, off, len) ?? -1
    if (length <= 0) {
      const problem =
        length === -1 ? `Received packet with unknown compress model ${model}` : 'Unable to decompress packet'
      this.#dropLog.odd(now, problem, from)
      return
    }
    if (timed) addTime(stats, 'rx_compress', stats.rx_compressed_packets, this.#nanoseconds() - began)
    stats.rx_compressed_packets++
    stats.rx_compressed_original_bytes += length
    stats.rx_compressed_size_bytes += len
    this.#handUp(now, compression!.result, 0, length, toAll, from)
  }

  #handUp(now: number, buf: Uint8Array, off: number, len: number, toAll: boolean, from: string): void {
    if (!toAll) {
      const target = targetOf(buf, off, len)
      if (target !== 0 && target !== this.#options.nodeId) {
        this.#dropLog.odd(now, `Packet is not for us but for node ${target}`, from)
        return
      }
    }
    this.#options.upper.receive(now, buf, off, len, from)
  }

  #noteRefusal(now: number, buf: Uint8Array, off: number, from: string): void {
    const { refusal } = this.#slots
    this.refusals.note(now, refusal, from, refusal === 'unsealed' ? sourceOf(buf, off) : 0)
  }

  #reject(now: number, { nodeId }: KnetHost, from: string): void {
    this.refusals.note(now, 'address', from, nodeId)
    this.#dropLog.rejected(now, from)
    this.#options.upper.unknownSender?.(now, from, nodeId)
  }

  #isPeer(address: string): boolean {
    for (const host of this.#hosts.values()) if (host.linkFrom(address) !== undefined) return true
    return false
  }

  // ---- link state changes -------------------------------------------------------------------------------------------

  /**
   * Schedules an early ping when an unreachable peer responds again. Flapping links are excluded, so that they do not
   * stall the ring again so soon.
   */
  #hurry(now: number, host: KnetHost, link: KnetLink): void {
    if (host.reachable || link.isFlapping) return
    link.hurryAt = Math.min(link.hurryAt, now + HURRY_MS)
    this.#deadline = Math.min(this.#deadline, link.hurryAt)
  }

  /** Applies a new verdict on a peer's links. The fault may be at this node's end, so it checks the other peers too. */
  #reselect(now: number, host: KnetHost): void {
    this.#choose(host)
    this.#rechoose()
    const isLossy = host.links.some(link => link.quality.isLossy)
    for (const { selection } of this.#hosts.values()) {
      if (isLossy) selection.survey(now)
      else selection.suspect(now)
    }
  }

  #up(now: number, host: KnetHost, link: KnetLink): void {
    this.#options.log('info', 'KNET', `rx: host: ${host.nodeId} link: ${link.number} is up`)
    link.up(now, this.#settings.manualMtu)
    this.#choose(host)
    this.#rechoose()
    this.#discover(now, host, link)
  }

  #down(now: number, host: KnetHost, link: KnetLink, why: LinkDown): void {
    this.#options.log('info', 'KNET', `link: host: ${host.nodeId} link: ${link.number} is down reason=${why}`)
    link.goDown(now, why)
    this.#choose(host)
    this.#rechoose()
  }

  pathRefused(now: number, path: number, why: Exclude<LinkDown, 'no-answer'> = 'unreachable'): void {
    const link = this.#links[path]
    const host = this.#hostOf(link)
    if (link === undefined || host === undefined) return
    link.refused(now, why)
    const wasUp = link.heartbeat.connected
    if (wasUp) this.#down(now, host, link, why)
    if (why !== 'unreachable') return
    // Report the peer as refusing packets only if all its links do. A silent link suggests a paused daemon or a cable
    // fault, even if a firewall rejects packets on another link.
    if (host.links.every(each => each.isRefused(now))) this.#options.upper.refused?.(now, host.nodeId)
    // Ping the peer now: if its daemon has died, packets on its other links will be refused too.
    else if (wasUp) this.ping(now, host.nodeId)
  }

  pathShrunk(now: number, path: number, mtu: number): void {
    const link = this.#links[path]
    if (link === undefined || !link.heartbeat.connected || link.mtu === 0 || mtu >= link.mtu) return
    if (this.#settings.manualMtu > 0 || link.discovery.state !== 'idle') return
    link.nextMeasure = now
    this.#deadline = now
  }

  sendFailed(path: number, kind: SentKind): void {
    const link = this.#links[path]
    if (link !== undefined) link.stats[`tx_${kind}_errors`]++
  }

  /** Counts a datagram that the driver will resend because the kernel's buffer was full. */
  sendRetried(path: number, kind: SentKind): void {
    const link = this.#links[path]
    if (link !== undefined) link.stats[`tx_${kind}_retries`]++
  }

  #hostOf(link: KnetLink | undefined): KnetHost | undefined {
    if (link !== undefined) for (const host of this.#hosts.values()) if (host.links.includes(link)) return host
    return undefined
  }

  #choose(host: KnetHost): void {
    if (!host.choose()) return
    const reachable = host.reachable ? 1 : 0
    this.#options.log('debug', 'TOTEM', `Knet host change callback. nodeid: ${host.nodeId} reachable: ${reachable}`)
  }

  /** Recomputes the broadcast paths and the data MTU, which is the minimum over all usable links. */
  #rechoose(): void {
    this.#turns = turnsOfAll([...this.#hosts.values()])
    const security = this.#slots.current
    let room = Number.POSITIVE_INFINITY
    let measured = true
    for (const link of this.#links) {
      if (!link?.usable) continue
      room = Math.min(room, link.room(security))
      measured &&= link.mtu > 0
    }
    this.#sender.room = room === Number.POSITIVE_INFINITY ? failsafeRoom(security) : room
    // Do not log provisional values, used while a path is being measured or no path exists.
    if (!measured || room === Number.POSITIVE_INFINITY || room === this.#toldRoom) return
    this.#toldRoom = room
    this.#options.log('info', 'KNET', `pmtud: Global data MTU changed to: ${room}`)
  }

  // ---- timers -------------------------------------------------------------------------------------------------------

  nextDeadline(): number {
    return this.#deadline
  }

  expire(now: number): void {
    if (now < this.#deadline) return
    const late = now - this.#deadline
    for (const host of this.#hosts.values()) {
      for (const link of host.links) {
        if (late > STALL_MS) link.heartbeat.forgive(now, late)
        this.#expireLink(now, host, link)
      }
      if (now >= host.selection.nextRound()) this.#pingRound(now, host)
    }
    this.#deadline = this.#nextOfAll(now)
  }

  #pingRound(now: number, host: KnetHost): void {
    let peers = 1
    for (const other of this.#hosts.values()) if (other !== host && other.selection.isPinging) peers++
    const intervalMs = ROUND_MS * Math.ceil(peers / PEERS_PER_ROUND)
    for (const link of host.selection.takeRound(now, now + intervalMs)) this.#ping(now, link, 'extra')
  }

  #expireLink(now: number, host: KnetHost, link: KnetLink): void {
    const { heartbeat, discovery } = link
    heartbeat.expire(now)
    link.evaluate(now)
    if (now >= heartbeat.deadline(now, host.isAlone(link) && !link.isOnProbation))
      this.#down(now, host, link, 'no-answer')
    const hurries = now >= link.hurryAt
    if (hurries) link.hurryAt = Number.POSITIVE_INFINITY
    if (now >= heartbeat.nextPing() || (hurries && this.#pace.mayHurry && !this.#pace.followsLibknet(host, link))) {
      this.#ping(now, link, 'timed')
      // rule: ping-at-pace-of-libknet
      if (this.#pace.followsLibknet(host, link)) heartbeat.postpone(link.libknetLagMs)
    } else if (now >= heartbeat.nextRepeat()) this.#ping(now, link, 'extra')
    if (discovery.state === 'waiting' && now >= discovery.deadline) {
      discovery.expired(heartbeat.confirmedAt > discovery.askedAt)
    }
    this.#discover(now, host, link)
  }

  #nextOfAll(now: number): number {
    let next = Number.POSITIVE_INFINITY
    for (const host of this.#hosts.values()) {
      for (const link of host.links) {
        const { heartbeat, discovery } = link
        const alone = host.isAlone(link) && !link.isOnProbation
        next = Math.min(next, heartbeat.nextPing(), heartbeat.nextRepeat(), heartbeat.deadline(now, alone))
        next = Math.min(next, discovery.deadline, link.nextDiscovery(), link.hurryAt)
      }
      next = Math.min(next, host.selection.nextRound())
    }
    return next
  }

  /** Advances a link's path MTU discovery: starts it if due, sends probes, and applies the result. */
  #discover(now: number, host: KnetHost, link: KnetLink): void {
    const { discovery } = link
    if (now >= link.nextDiscovery()) link.beginDiscovery(now, this.#settings.pmtudIntervalMs, this.#slots.current)
    while (discovery.state === 'probe') this.#probe(now, link)
    if (discovery.state === 'done') this.#discovered(now, host, link)
    this.#deadline = Math.min(this.#deadline, discovery.deadline, link.nextDiscovery())
  }

  #probe(now: number, link: KnetLink): void {
    const { discovery, family, stats } = link
    const length = probeLength(discovery.size, family, this.#slots.current)
    const at = this.#sender.begin(length)
    const { output, nodeId } = this.#options
    writeProbe(output.bytes, at, length, nodeId, link.number, discovery.size)
    const result = this.#sender.endProbe(length, link.path)
    if (result === 'sent') {
      stats.tx_pmtu_packets++
      stats.tx_pmtu_bytes += discovery.size
    } else if (result === 'failed') stats.tx_pmtu_errors++
    if (discovery.needsPing) this.#ping(now, link, 'extra')
    discovery.sent(now, result, link.heartbeat.latencyMs)
  }

  #discovered(now: number, host: KnetHost, link: KnetLink): void {
    const security = this.#slots.current
    const before = link.room(security)
    if (!link.takeDiscovered(now, security)) return
    const change = `from ${before} to ${link.room(security)}`
    const about = `host: ${host.nodeId} link: ${link.number}`
    this.#options.log('info', 'KNET', `pmtud: PMTUD link change for ${about} ${change}`)
    if (!link.carriesData) {
      this.#options.log('warning', 'KNET', `pmtud: possible MTU misconfiguration detected. ${about} carries no data`)
    }
    this.#choose(host)
    this.#rechoose()
  }

  // ---- status and statistics ----------------------------------------------------------------------------------------

  hosts(): readonly KnetHostView[] {
    const ids = [this.#options.nodeId, ...this.#hosts.keys()].sort((a, b) => a - b)
    return ids.flatMap(nodeId => this.host(nodeId) ?? [])
  }

  host(nodeId: number): KnetHostView | undefined {
    if (nodeId !== this.#options.nodeId) return this.#hosts.get(nodeId)?.view(this.#slots.current)
    const own: KnetLinkView = {
      link: 0,
      enabled: true,
      connected: true,
      pings: 0,
      mtu: LOOPBACK_MTU,
      stats: this.#ownStats,
    }
    return { nodeId, reachable: true, links: [own] }
  }

  clearStats(): void {
    clearHandleStats(this.stats)
    clearLinkStats(this.#ownStats)
    for (const link of this.#links) if (link !== undefined) clearLinkStats(link.stats)
  }
}
