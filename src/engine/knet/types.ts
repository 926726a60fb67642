// The interfaces of a knet endpoint, which connects a node to its peers when the transport is knet (spec: knet 1 to 9).
// The node is above it, and below it is a driver that moves datagrams: the native loop, the simulator or a test. An
// endpoint performs no I/O: time is a number of milliseconds, and bytes are (buffer, offset, length).

import type { LogSink } from '../../base/log-types.js'

/** The maximum number of links. They are numbered 0 to 7, the X in ringX_addr, identically on all nodes. */
export const KNET_LINKS_MAX = 8
/** The maximum size of a Totem packet, both for sending and after reassembly. */
export const KNET_PACKET_MAX = 65536

/** The policy for spreading data over several links (totem.link_mode). */
export type LinkMode = 'passive' | 'active' | 'rr'

/** The settings of one link number, which apply to all peers (totem.interface.X.knet_*). */
export interface KnetLinkParameters {
  /** The link's priority, 0 to 255. In passive mode, the usable link with the highest priority carries the data. */
  readonly priority: number
  readonly pingIntervalMs: number
  readonly pingTimeoutMs: number
  /** The maximum number of samples in the average latency. */
  readonly pingPrecision: number
  /** The link comes up after this many consecutive pongs plus one. */
  readonly pongCount: number
}

/** A network path to one peer over one link. */
export interface KnetPath {
  readonly link: number
  /** The peer's numeric address, in the same form that is passed to `receive`. */
  readonly address: string
  readonly family: 4 | 6
  /** The driver's id for this path, a small integer. */
  readonly path: number
}

export interface KnetPeer {
  readonly nodeId: number
  readonly paths: readonly KnetPath[]
}

/** The settings that can change while an endpoint is running. */
export interface KnetSettings {
  /** The link settings, indexed by link number. An entry is undefined if this node has no such link. */
  readonly links: readonly (KnetLinkParameters | undefined)[]
  /** The interval between path MTU discoveries (totem.knet_pmtud_interval), in ms. */
  readonly pmtudIntervalMs: number
  /** A fixed IP packet size (totem.knet_mtu), or 0 to use path MTU discovery. */
  readonly manualMtu: number
  /** If false, authenticated control packets are accepted from any address (totem.block_unlisted_ips). */
  readonly blockUnlistedIps: boolean
}

/** The result of sending a path MTU probe. */
export type ProbeResult =
  | 'sent'
  /** The kernel rejected the probe as too large, without reporting the path MTU. */
  | 'too big'
  /** Nothing can currently be sent on this path. */
  | 'failed'
  /** The kernel rejected the probe as too large, and reported this path MTU. */
  | number

/** Why a link is not up: the port is closed, no answers arrive, or there is no route. */
export type LinkDown = 'unreachable' | 'no-answer' | 'no-route'

/** Why data avoids a link that is up: it loses packets, or has stopped answering but not yet timed out. */
export type LinkAvoided = 'lossy' | 'silent'

/** The kind of a sent datagram, for statistics. */
export type SentKind = 'data' | 'ping' | 'pong' | 'pmtu'

/** The driver's interface to the endpoint. Datagrams are built in the driver's memory and stay there until sent. */
export interface KnetOutput {
  /** The buffer in which datagrams are built. */
  readonly bytes: Uint8Array
  /** Returns an offset with room for a datagram of up to `length` bytes, sending queued datagrams if necessary. */
  reserve(length: number): number
  /**
   * Queues the datagram at the last reserved offset for each of `paths`, preserving send order. It is sent by `flush`
   * or at the end of the driver's loop iteration. The caller must not modify `paths` afterwards.
   */
  send(length: number, paths: readonly number[], kind: SentKind): void
  /** Sends all queued datagrams now. */
  flush(): void
  /** Sends the datagram at the last reserved offset immediately on one path, without IP fragmentation. */
  probe(length: number, path: number): ProbeResult
  /** Present if the driver encrypts on further threads. */
  readonly sealer?: KnetSealer | undefined
}

/** Takes data packets as plaintext, and sends them with the current key, in order with the other datagrams. */
export interface KnetSealer {
  /** The buffer and offset at which to write the next plaintext. */
  readonly bytes: Uint8Array
  readonly next: number
  /** Queues the plaintext at `next`, and returns its length on the wire. */
  add(length: number, paths: readonly number[]): number
}

/** The callbacks from the endpoint to the node above it. */
export interface KnetUpper {
  /** Delivers one Totem packet, valid only during the call. `from` is the source address passed to the endpoint. */
  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void
  /** Called when a peer's host has refused a datagram and no other link to it is up. */
  refused?(now: number, nodeId: number): void
  /** Called for a valid packet of a peer from an address that this node does not have for that peer. */
  unknownSender?(now: number, from: string, nodeId: number): void
  /** Called when the loaded key becomes the current one: on request, or because a peer already uses it. */
  keyActivated?(): void
}

/** The reason why a received packet could not be authenticated or decrypted. */
export type OpenFailure = 'size' | 'digest' | 'short' | 'padding'

/**
 * Encrypts and authenticates packets with one cipher, hash and key (spec: knet 8). Implementations are in
 * runtime/crypto/. A sealed packet is [salt][body][digest].
 */
export interface PacketSecurity {
  /** A description for the log, such as 'nss/aes256/sha256'. */
  readonly name: string
  /** The number of bytes before the encrypted body: the length of the salt, or 0 without a cipher. */
  readonly headroom: number
  /** The cipher's block size, or 0 without a cipher. */
  readonly block: number
  readonly digest: number
  /**
   * Seals the `length` bytes at `off + headroom` in place, and returns the length of the packet, which starts at `off`.
   * The buffer must have room for the padding and digest after the data.
   */
  seal(bytes: Uint8Array, off: number, length: number): number
  /**
   * Verifies and decrypts a packet in place; the buffer is unchanged unless the digest matches. On success, returns
   * undefined and stores the plaintext's position in `opened`. Otherwise returns the reason for the failure.
   */
  open(bytes: Uint8Array, off: number, length: number): OpenFailure | undefined
  readonly opened: { off: number; length: number }
}

/** Compression of whole packets (spec: knet 9). Implementations are in runtime/crypto/. */
export interface PacketCompression {
  /** The model for outgoing packets, or undefined for none. Packets of up to `threshold` bytes are not compressed. */
  readonly outgoing: { readonly id: number; readonly threshold: number } | undefined
  /** Whether this node can decompress zstd. It is announced to peers, because zstd packets crash some libknet nodes. */
  readonly readsZstd: boolean
  /**
   * Compresses a packet with the outgoing model into `result`, which is valid until the next call. Returns the
   * compressed length, or 0 if compression failed or saved no space.
   */
  compress(buf: Uint8Array, off: number, length: number): number
  /** Decompresses a packet into `result` and returns its length: -1 for an unknown model, -2 for invalid data. */
  decompress(id: number, buf: Uint8Array, off: number, length: number): number
  readonly result: Uint8Array
}

export interface KnetEndpointOptions {
  readonly nodeId: number
  readonly linkMode: LinkMode
  readonly settings: KnetSettings
  readonly output: KnetOutput
  readonly upper: KnetUpper
  readonly log: LogSink
  /** The packet encryption. If omitted, packets are not encrypted. */
  readonly security?: PacketSecurity | undefined
  readonly compression?: PacketCompression | undefined
  /**
   * The host's clock, in ms, when `now` was 0. Pings carry the host's time, so that a restarted node's pings are newer
   * than those from before the restart.
   */
  readonly hostClockMs?: number | undefined
  /** A nanosecond clock for the encryption and compression timing statistics. If omitted, they stay 0. */
  readonly nanoseconds?: (() => number) | undefined
}

/** Counters of one link to one peer; names as in stats.knet.nodeX.linkY.*. Times in microseconds. */
export interface KnetLinkStats {
  tx_data_packets: number
  rx_data_packets: number
  tx_data_bytes: number
  rx_data_bytes: number
  tx_ping_packets: number
  rx_ping_packets: number
  tx_ping_bytes: number
  rx_ping_bytes: number
  tx_pong_packets: number
  rx_pong_packets: number
  tx_pong_bytes: number
  rx_pong_bytes: number
  tx_pmtu_packets: number
  rx_pmtu_packets: number
  tx_pmtu_bytes: number
  rx_pmtu_bytes: number
  tx_data_errors: number
  tx_data_retries: number
  tx_pmtu_errors: number
  tx_pmtu_retries: number
  tx_ping_errors: number
  tx_ping_retries: number
  tx_pong_errors: number
  tx_pong_retries: number
  latency_min: number
  latency_max: number
  latency_ave: number
  latency_samples: number
  down_count: number
  up_count: number
  /** The mean deviation between successive latencies (RFC 3550), in microseconds. The C engine lacks this counter. */
  jitter: number
  /**
   * The share of recent pings that were lost, in thousandths; 1000 while the link is down. The C engine lacks this
   * counter.
   */
  loss: number
  /** The ping loss excluding outages of the peer, which indicates network quality. It has no cmap key of its own. */
  loss_between_outages: number
}

/** Counters of the endpoint; names as in stats.knet.handle.*. Times in nanoseconds. */
export interface KnetHandleStats {
  tx_uncompressed_packets: number
  tx_compressed_packets: number
  tx_compressed_original_bytes: number
  tx_compressed_size_bytes: number
  tx_compress_time_min: number
  tx_compress_time_max: number
  tx_compress_time_ave: number
  rx_compressed_packets: number
  rx_compressed_original_bytes: number
  rx_compressed_size_bytes: number
  rx_compress_time_min: number
  rx_compress_time_max: number
  rx_compress_time_ave: number
  tx_crypt_packets: number
  tx_crypt_byte_overhead: number
  tx_crypt_time_min: number
  tx_crypt_time_max: number
  tx_crypt_time_ave: number
  rx_crypt_packets: number
  rx_crypt_time_min: number
  rx_crypt_time_max: number
  rx_crypt_time_ave: number
}

export interface KnetLinkView {
  readonly link: number
  readonly enabled: boolean
  readonly connected: boolean
  /** The reason why the link is down, if it is not connected. */
  readonly down?: LinkDown | undefined
  /** The times of its last few failures, oldest first. */
  readonly failedAt?: readonly number[] | undefined
  /** Set while the link is up, but data avoids it for a better one. */
  readonly avoided?: LinkAvoided | undefined
  /** The share of lost pings, in thousandths, of a link that is avoided as lossy. */
  readonly avoidedLoss?: number | undefined
  /**
   * The number of pings received. Pings with a retired key are not counted: their sender will soon reject this node's
   * packets.
   */
  readonly pings: number
  /** Data bytes that one fragment may hold on this link. */
  readonly mtu: number
  /** The size above which the path drops packets silently (see MtuDiscovery). Absent for the loopback link. */
  readonly blackHoleMtu?: number
  readonly stats: KnetLinkStats
}

export interface KnetHostView {
  readonly nodeId: number
  readonly reachable: boolean
  /** The links, sorted by number. The local node has only the loopback link, 0. */
  readonly links: readonly KnetLinkView[]
}

/**
 * The endpoint's interface to drivers, status sources and the simulator. `KnetEndpoint` in endpoint.ts implements it.
 */
export interface KnetEndpointApi {
  /** Sets the list of peers, excluding this node. Links whose peer and path are unchanged keep their state. */
  setPeers(now: number, peers: readonly KnetPeer[]): void
  setSettings(now: number, settings: KnetSettings): void
  setCompression(compression: PacketCompression | undefined): void
  /** Key rotation, phase 1: accept both keys, but keep sending with the old one. Undefined disables encryption. */
  loadSecurity(security: PacketSecurity | undefined): void
  /** Key rotation, phase 2: send with the loaded key. */
  activateSecurity(now: number): void
  /** Key rotation, phase 3: discard the old key after a few seconds. */
  cleanUpSecurity(now: number): void
  /**
   * Sends one Totem packet to one peer immediately. Returns false if the peer is unreachable. A repeat of a packet that
   * may have been lost uses all links, unless it could overtake bulk data.
   */
  unicast(now: number, nodeId: number, buf: Uint8Array, off: number, len: number, isRepeat?: boolean): boolean
  /** Like `unicast`, for a packet that already names its target. It may be queued. */
  forward(now: number, nodeId: number, buf: Uint8Array, off: number, len: number): boolean
  /** Sends one Totem packet to all reachable peers. */
  multicast(now: number, buf: Uint8Array, off: number, len: number): void
  /** Processes a datagram, decrypting it in place. `from` is its numeric source address, as in `KnetPath.address`. */
  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void
  expire(now: number): void
  nextDeadline(): number
  /** Pings a peer on each of its links immediately, outside the normal interval. */
  ping(now: number, nodeId: number): void
  /** Returns the arrival time of a peer's last datagram on any link, or -Infinity if there was none. */
  heardAt(nodeId: number, only?: 'exceptPings'): number
  /**
   * Returns the earliest time at which libknet would have reached the peer after its last outage, or -Infinity while
   * the peer does not answer.
   */
  libknetUpAt(nodeId: number): number
  /** Reports that the packet being delivered is a join from this node id, or with 0 a leave message. */
  joinReceived(nodeId: number): void
  /** Reports an ICMP error for this path: the port is closed, or there is no route. */
  pathRefused(now: number, path: number, why?: Exclude<LinkDown, 'no-answer'>): void
  /** Reports that the kernel lowered this path's MTU to `mtu` bytes, below the size that was sent. */
  pathShrunk(now: number, path: number, mtu: number): void
  /** Reports that a datagram could not be sent on this path. */
  sendFailed(path: number, kind: SentKind): void
  /** Returns the status of all peers and this node, sorted by node id. */
  hosts(): readonly KnetHostView[]
  /** Returns the status of one node, in constant time. */
  host(nodeId: number): KnetHostView | undefined
  /** The current payload size of one fragment, in bytes. */
  readonly dataMtu: number
  readonly stats: KnetHandleStats
  clearStats(): void
}
