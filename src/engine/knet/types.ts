// The interfaces of a knet endpoint, which connects one node to its peers if the transport is knet (spec: knet 1 to 9).
// Above it is the node, below it a driver that moves datagrams: the native loop, the simulator or a test. An endpoint
// is pure: time is a number of milliseconds, bytes are (buffer, offset, length).

import type { LogSink } from '../../base/log-types.js'

/** Links of one host are numbered 0 to 7, alike on all nodes: the X of ringX_addr. */
export const KNET_LINKS_MAX = 8
/** The largest packet that totem may hand over, and the largest that comes out of fragments. */
export const KNET_PACKET_MAX = 65536

/** How data use several links (totem.link_mode). */
export type LinkMode = 'passive' | 'active' | 'rr'

/** Of a link number, the same towards all peers (totem.interface.X.knet_*). */
export interface KnetLinkParameters {
  /** 0 to 255; the highest usable one carries the data in passive mode. */
  readonly priority: number
  readonly pingIntervalMs: number
  readonly pingTimeoutMs: number
  /** How many latencies the average weighs at most. */
  readonly pingPrecision: number
  /** Answers in a row, less one, before a link is up. */
  readonly pongCount: number
}

/** One way to one peer. */
export interface KnetPath {
  /** Link number. */
  readonly link: number
  /** Address of the peer, numeric text as `receive` will name it. */
  readonly address: string
  readonly family: 4 | 6
  /** A small integer by which the driver knows this way. */
  readonly path: number
}

export interface KnetPeer {
  readonly nodeId: number
  readonly paths: readonly KnetPath[]
}

/** What may change while an endpoint runs. */
export interface KnetSettings {
  /** By link number; undefined where this node has no such link. */
  readonly links: readonly (KnetLinkParameters | undefined)[]
  /** totem.knet_pmtud_interval, in ms. */
  readonly pmtudIntervalMs: number
  /** totem.knet_mtu: size of IP packets; 0 measures it. */
  readonly manualMtu: number
  /** totem.block_unlisted_ips: control packets count only from the address of their link. */
  readonly blockUnlistedIps: boolean
}

/** How a probe of the path MTU left. */
export type ProbeResult =
  | 'sent'
  /** The kernel did not take it and does not say what it would. */
  | 'too big'
  /** Nothing can be sent this way now. */
  | 'failed'
  /** The kernel did not take it: IP packets of this size are the largest it would. */
  | number

/** Why a link is not up: the port is closed, no answers arrive, or there is no route. */
export type LinkDown = 'unreachable' | 'no-answer' | 'no-route'

/** What a datagram carries, for those who count. */
export type SentKind = 'data' | 'ping' | 'pong' | 'pmtu'

/**
 * The driver, as the endpoint sees it. Datagrams are put together in the driver's memory, where they stay until sent.
 */
export interface KnetOutput {
  /** Where datagrams are put together. */
  readonly bytes: Uint8Array
  /** Where a datagram of up to `length` bytes may be put together now; makes room by sending what waits. */
  reserve(length: number): number
  /**
   * The datagram that was put together at the place reserved last goes to each of `paths`, not before those sent
   * earlier. It may wait for `flush` or the end of the driver's turn. The array must not change any more.
   */
  send(length: number, paths: readonly number[], kind: SentKind): void
  /** Everything that waits leaves now. */
  flush(): void
  /** As `send`, to one path and at once; never cut into IP fragments. */
  probe(length: number, path: number): ProbeResult
}

/** The node, as the endpoint sees it. */
export interface KnetUpper {
  /** One packet of totem, valid for the length of the call. `from`: as given to `receive`. */
  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void
  /** The host of a peer has refused a datagram, and no other link to it is up. */
  refused?(now: number, nodeId: number): void
}

/** Why a received packet was not opened. */
export type OpenFailure = 'size' | 'digest' | 'short' | 'padding'

/**
 * One cipher, one hash, one key (spec: knet 8). Implementations are in runtime/crypto/. A sealed packet is
 * [salt][body][digest].
 */
export interface PacketSecurity {
  /** For the log: 'nss/aes256/sha256'. */
  readonly name: string
  /** Bytes in front of the body: the salt, or 0 without a cipher. */
  readonly headroom: number
  /** Cipher block, 0 without a cipher. */
  readonly block: number
  readonly digest: number
  /**
   * Seals the `length` bytes that lie at `off + headroom`, in place; the packet then begins at `off`. There must be
   * room for padding and digest behind. Its length.
   */
  seal(bytes: Uint8Array, off: number, length: number): number
  /**
   * Checks and opens a packet in place; nothing is changed unless its digest is right. Where the plaintext is then
   * stands in `opened`. Undefined, or why not.
   */
  open(bytes: Uint8Array, off: number, length: number): OpenFailure | undefined
  readonly opened: { off: number; length: number }
}

/** Compression of whole packets (spec: knet 9). Implementations are in runtime/crypto/. */
export interface PacketCompression {
  /** For packets on their way out; undefined sends them as they are. Packets up to `threshold` bytes are left alone. */
  readonly outgoing: { readonly id: number; readonly threshold: number } | undefined
  /** Other nodes are told: zstd goes only to those that read it, since it ends some that do not. */
  readonly readsZstd: boolean
  /**
   * Compresses with the outgoing model. The compressed bytes are in `result` until the next call; 0 where that is not
   * shorter than the packet or did not work.
   */
  compress(buf: Uint8Array, off: number, length: number): number
  /**
   * The length of the packet, which is then in `result`; -1 for an unknown model, -2 for bytes that are not of this
   * model.
   */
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
  /** Left out: packets travel in the clear. */
  readonly security?: PacketSecurity | undefined
  readonly compression?: PacketCompression | undefined
  /**
   * What the clock of the host showed when `now` was 0, in ms. Pings tell the host's time, so that those of a node that
   * has just restarted are newer than those before.
   */
  readonly hostClockMs?: number | undefined
  /** For statistics of how long security and compression take, in ns; left out, these stay 0. */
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
  /** Beyond the C engine. Mean deviation between successive latencies (RFC 3550), in microseconds. */
  jitter: number
  /**
   * Beyond the C engine. Share of the last pings that were never answered, in thousandths; all while the link is down.
   */
  loss: number
  /** The same without outages, when the peer was not there: what says that the network is bad. No key of its own. */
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
  /** What is known at present of a link that is not connected. */
  readonly down?: LinkDown | undefined
  /** Only packets with the current keys count: a sender with other keys will soon reject this node's packets. */
  readonly pings: number
  /** Data bytes that one fragment may hold on this link. */
  readonly mtu: number
  /** See MtuDiscovery; absent for the loopback link. */
  readonly blackHoleMtu?: number
  readonly stats: KnetLinkStats
}

export interface KnetHostView {
  readonly nodeId: number
  readonly reachable: boolean
  /** In the order of their numbers. For the own node: the loopback link, 0. */
  readonly links: readonly KnetLinkView[]
}

/**
 * What a driver, a status source and the simulator may call. `KnetEndpoint` in endpoint.ts is the one implementation.
 */
export interface KnetEndpointApi {
  /** Whom there is to talk to, this node not among them. Those that stay, with the same path, keep their state. */
  setPeers(now: number, peers: readonly KnetPeer[]): void
  setSettings(now: number, settings: KnetSettings): void
  setCompression(compression: PacketCompression | undefined): void
  /** First phase of a change of keys: accept both, send as before. Undefined: packets in the clear from now on. */
  loadSecurity(security: PacketSecurity | undefined): void
  /** Second phase: send with what was loaded. */
  activateSecurity(now: number): void
  /** Third phase: forget the old one, some seconds from now. */
  cleanUpSecurity(now: number): void
  /** One packet of totem for one other node; waits for nothing. False when it cannot be reached. */
  unicast(now: number, nodeId: number, buf: Uint8Array, off: number, len: number): boolean
  /** One packet of totem for all other nodes that can be reached. */
  multicast(now: number, buf: Uint8Array, off: number, len: number): void
  /** A datagram; it is opened in place. `from`: numeric text of its source address, as in `KnetPath.address`. */
  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void
  expire(now: number): void
  nextDeadline(): number
  /** Pings a peer on each of its links, out of turn. */
  ping(now: number, nodeId: number): void
  /** When the last datagram of a peer came, on any link; -Infinity if none has. */
  heardAt(nodeId: number): number
  /** An ICMP error for this path: the port is closed, or there is no route. */
  pathRefused(now: number, path: number, why?: Exclude<LinkDown, 'no-answer'>): void
  /** The kernel says that IP packets on this path may have `mtu` bytes, fewer than we sent. */
  pathShrunk(now: number, path: number, mtu: number): void
  /** A datagram could not be sent this way. */
  sendFailed(path: number, kind: SentKind): void
  /** Every peer in the order of its id, this node included. */
  hosts(): readonly KnetHostView[]
  /** One of them; the cost does not grow with the number of peers. */
  host(nodeId: number): KnetHostView | undefined
  /** Data bytes in one fragment at the moment. */
  readonly dataMtu: number
  readonly stats: KnetHandleStats
  clearStats(): void
}
