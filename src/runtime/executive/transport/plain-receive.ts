// The receive path of udp and udpu: reads the ring's sockets, checks source addresses, splits coalesced datagrams and
// passes each to the node. With udp, a token is processed only after the multicasts that were sent before it (spec:
// totem 7.2).

import type { GenerationLog } from '../../../base/generation-log.js'
import { RateLimitedLog } from '../../../base/log-rate-limit.js'
import { Errno } from '../../../base/sys/errno.js'
import { Epoll } from '../../../base/sys/layout.js'
import type { NativeMemory } from '../../../base/sys/native.js'
import { sockaddrAddressOffset, sockaddrPort } from '../../../base/sys/sockaddr.js'
import { announcerOf } from '../../../base/wire/generation3.js'
import type { Refusals } from '../../../engine/knet/refusals.js'
import type { DrivenNode } from '../../../engine/node/types.js'
import { ADDRESS_PLACES, type AddressBook, type MemberAddress } from '../../net/members.js'
import { isForListener, type PeerListener } from '../../net/peer-transport.js'
import type { Batch } from '../../net/socket-types.js'
import type { TransportStats } from '../../net/stats.js'
import type { PlainErrors } from './plain-errors.js'
import type { RingSockets } from './plain-sockets.js'
import type { TransportEnvironment } from './transport.js'

/** Messages taken per system call; each may hold up to 64 datagrams. */
const BATCH_MESSAGES = 16
/** Tokens arrive one at a time; the extra slots are for retransmitted ones. */
const TOKEN_BATCH_MESSAGES = 4
/** Calls per readable socket and turn, so that other work gets its share. */
const ROUNDS_PER_TURN = 4
/**
 * Maximum calls and datagrams when draining the multicast socket before a token: more than a window of messages, but
 * bounded during a flood.
 */
const DRAIN_ROUNDS_MAX = 512
const DRAIN_DATAGRAMS_MAX = 16384
/** The bytes read of each discarded datagram. They are not inspected. */
const DISCARD_SLOT_BYTES = 64
const DISCARD_MESSAGES = 64
const DISCARD_ROUNDS_MAX = 1024
/** At most this many packets from unknown senders are recorded per interval, which bounds the cost of a flood. */
const UNKNOWN_SENDERS_MAX = 100
const UNKNOWN_SENDERS_MS = 100

/** The receiver of incoming packets: the node, or the redundant ring layer below it. */
export type DatagramTaker = Pick<DrivenNode, 'receive'>

export interface ReceiverOptions {
  readonly host: TransportEnvironment
  readonly book: AddressBook
  readonly nodeId: number
  /** Source addresses must be members' (udpu with block_unlisted_ips). */
  readonly blockUnlisted: boolean
  /** Addresses are learned from the sources of datagrams (udp without a nodelist). */
  readonly learn: boolean
  readonly stats: TransportStats
  /** Records rejected packets, which explain why a node does not join. */
  readonly refusals: Refusals
  /** The socket error collector; undefined if the sockets do not queue errors. */
  readonly errors?: PlainErrors | undefined
}

export class Receiver {
  /** Detects and logs the wire generation of packets from unlisted senders, which are not passed to the node. */
  generations: GenerationLog | undefined
  peers: PeerListener | undefined
  readonly #options: ReceiverOptions
  #blockUnlisted: boolean
  readonly #stats: TransportStats
  readonly #main: Batch
  readonly #rejections: RateLimitedLog
  /** The arrival time of each member's last datagram, by address book index. */
  readonly #heardAt = new Float64Array(ADDRESS_PLACES).fill(Number.NEGATIVE_INFINITY)
  #tokens: Batch | undefined
  #discards: Batch | undefined
  #taker: DatagramTaker | undefined
  #sockets: RingSockets | undefined
  #own: Uint8Array | undefined
  /** The position in the batch being delivered, so that the node can discard the rest from within its callback. */
  #handing: Batch | undefined
  #message = 0
  #messages = 0
  #offset = 0
  /** The number of tokens that have been read but are deferred until the multicast socket is drained. */
  #waitingTokens = 0
  #discardings = 0
  #unknownSenders = 0
  #unknownSendersUntil = 0

  constructor(options: ReceiverOptions) {
    this.#options = options
    this.#main = options.host.sockets.batch(BATCH_MESSAGES)
    this.#blockUnlisted = options.blockUnlisted
    this.#stats = options.stats
    this.#rejections = new RateLimitedLog(options.host.log, 'debug', 'TOTEM')
  }

  /** The receive buffers, which are accessed at every turn. */
  get arenas(): readonly NativeMemory[] {
    return this.#tokens === undefined ? [this.#main.slab] : [this.#main.slab, this.#tokens.slab]
  }

  attach(taker: DatagramTaker): void {
    this.#taker = taker
  }

  /** The sockets to read; undefined while the link is down. `own`: the address of this node. */
  use(sockets: RingSockets | undefined, own: Uint8Array | undefined): void {
    const { host, errors } = this.#options
    const before = this.#sockets
    for (const socket of before === undefined ? [] : [before.token, before.sender, before.group]) {
      if (socket !== undefined) host.removeFd(socket.fd)
    }
    this.#sockets = sockets
    this.#own = own
    if (sockets === undefined) return
    host.addFd(sockets.token.fd, Epoll.IN, (_now, events) => {
      if ((events & Epoll.ERR) !== 0) errors?.take(sockets.token.fd)
      this.#readToken()
    })
    if (sockets.group === undefined) return
    this.#tokens ??= host.sockets.batch(TOKEN_BATCH_MESSAGES)
    host.addFd(sockets.group.fd, Epoll.IN, () => this.#readGroup())
    if (errors === undefined) return
    // Queued errors share the sending socket's receive buffer with stray datagrams, so drain both. Reading also clears
    // a pending error that did not fit in the buffer.
    host.addFd(sockets.sender.fd, Epoll.IN, () => {
      errors.take(sockets.sender.fd)
      this.#drop(sockets.sender.fd)
    })
  }

  /** When the last datagram from the address of a node came; -Infinity if none has. */
  heardAt(nodeId: number): number {
    const member = this.#options.book.get(nodeId)
    return member === undefined ? Number.NEGATIVE_INFINITY : this.#heardAt[member.place]!
  }

  blockUnlisted(block: boolean): void {
    this.#blockUnlisted = block
  }

  /** The token socket is readable. */
  #readToken(): void {
    const sockets = this.#sockets
    if (sockets === undefined) return
    if (sockets.group === undefined) {
      this.#read(sockets.token.fd, ROUNDS_PER_TURN)
      return
    }
    const tokens = this.#tokens!
    this.#stats.receiveCalls++
    const count = tokens.receive(sockets.token.fd)
    if (count <= 0) return
    const discardings = this.#discardings
    this.#waitingTokens = count
    this.#read(sockets.group.fd, DRAIN_ROUNDS_MAX)
    this.#waitingTokens = 0
    if (discardings === this.#discardings) this.#hand(tokens, count)
  }

  /** The multicast socket is readable (udp). */
  #readGroup(): void {
    const group = this.#sockets?.group
    if (group !== undefined) this.#read(group.fd, ROUNDS_PER_TURN)
  }

  /**
   * Reads the pending multicasts, which may have been sent before a token that arrived on another path. With udpu,
   * other packets share the socket and are read too.
   */
  drain(): void {
    const sockets = this.#sockets
    if (sockets !== undefined) this.#read((sockets.group ?? sockets.token).fd, DRAIN_ROUNDS_MAX)
  }

  /** Discards datagrams that were read but not delivered, and those still in the sockets. Returns their number. */
  discard(): number {
    this.#discardings++
    let count = 0
    if (this.#handing !== undefined) {
      const batch = this.#handing
      count += datagramsIn(batch.length(this.#message) - this.#offset, batch.segmentOf(this.#message))
      for (let i = this.#message + 1; i < this.#messages; i++) count += datagramsIn(batch.length(i), batch.segmentOf(i))
    }
    if (this.#waitingTokens > 0) count += this.#waitingTokens
    const sockets = this.#sockets
    if (sockets !== undefined) {
      count += this.#drop(sockets.token.fd)
      if (sockets.group !== undefined) count += this.#drop(sockets.group.fd)
    }
    this.#stats.discarded += count
    return count
  }

  /**
   * Called by the node while it processes a join from `nodeId` (0 for a leave message), to learn or check the sender's
   * address.
   */
  joinReceived(nodeId: number): void {
    const batch = this.#handing
    if (batch === undefined || nodeId === 0) return
    const { learn, book, nodeId: own, refusals, host } = this.#options
    if (learn) {
      this.learnSender(nodeId)
      return
    }
    // A node that joins with another node's id disrupts the ring. Its packets are accepted, as by the C daemon, but
    // recorded.
    const listed = book.bySource(batch.sources.bytes, batch.sourceOffset(this.#message))
    if (listed === undefined || listed.nodeId === nodeId) return
    refusals.note(host.clock(), nodeId === own ? 'own id' : 'address', listed.address.text, nodeId)
  }

  /** Without a nodelist, takes the source of the current datagram as the address of `nodeId`. */
  learnSender(nodeId: number): void {
    const { learn, book, nodeId: own } = this.#options
    const batch = this.#handing
    if (!learn || batch === undefined || nodeId === 0 || nodeId === own) return
    book.learn(nodeId, batch.sources.bytes, batch.sourceOffset(this.#message))
  }

  #drop(fd: number): number {
    // Use a separate batch: the node is still reading the one being delivered.
    this.#discards ??= this.#options.host.sockets.batch(DISCARD_MESSAGES, DISCARD_SLOT_BYTES)
    const batch = this.#discards
    let dropped = 0
    for (let round = 0; round < DISCARD_ROUNDS_MAX; round++) {
      const count = batch.receive(fd)
      for (let i = 0; i < count; i++) dropped += datagramsIn(batch.length(i), batch.segmentOf(i))
      if (count === -Errno.EAGAIN || (count >= 0 && count < batch.size)) return dropped
    }
    return dropped
  }

  #read(fd: number, rounds: number): void {
    const batch = this.#main
    const discardings = this.#discardings
    const limit = this.#stats.receivedDatagrams + DRAIN_DATAGRAMS_MAX
    for (let round = 0; round < rounds; round++) {
      this.#stats.receiveCalls++
      const count = batch.receive(fd)
      if (count === 0 || count === -Errno.EAGAIN) return
      // A queued error about an earlier send makes the receive call fail.
      if (count < 0) continue
      this.#hand(batch, count)
      if (count < batch.size || discardings !== this.#discardings || this.#sockets === undefined) return
      if (this.#stats.receivedDatagrams > limit) return
    }
  }

  #hand(batch: Batch, count: number): void {
    const now = this.#options.host.clock()
    const taker = this.#taker!
    const discardings = this.#discardings
    const { bytes } = batch.slab
    this.#messages = count
    for (let i = 0; i < count; i++) {
      const member = this.#memberAt(batch, i)
      if (member === undefined && this.#takeSides(batch, i, now)) continue
      const from = member === undefined ? this.#unknownSenderText(batch, i, now) : member.address.text
      if (from === undefined) continue
      const length = batch.length(i)
      if (batch.truncated(i)) {
        this.#stats.truncated++
        continue
      }
      if (length === 0) {
        this.#stats.empty++
        continue
      }
      const segment = batch.segmentOf(i) || length
      const start = batch.offset(i)
      this.#message = i
      for (let at = 0; at < length; at += segment) {
        const size = Math.min(length - at, segment)
        if (isForListener(this.peers, bytes, start + at, size)) {
          if (member !== undefined) this.#takeSide(batch, i, start + at, size, now)
          continue
        }
        if (member !== undefined) {
          const announcer = announcerOf(bytes, start + at, size)
          if (announcer !== 0 && announcer !== member.nodeId && this.#rejectsAnnouncer(now, from, announcer)) continue
          this.#heardAt[member.place] = now
        }
        this.#stats.receivedDatagrams++
        this.#stats.receivedBytes += size
        this.#offset = at + size
        this.#handing = batch
        taker.receive(now, bytes, start + at, size, from)
        this.#handing = undefined
        if (discardings !== this.#discardings) return
      }
    }
  }

  #memberAt(batch: Batch, index: number): MemberAddress | undefined {
    const sources = batch.sources.bytes
    const off = batch.sourceOffset(index)
    return this.#isOwn(sources, off) ? undefined : this.#options.book.bySource(sources, off)
  }

  /** Passes on the side datagrams in a message from a non-member. Returns true if it holds nothing else. */
  #takeSides(batch: Batch, index: number, now: number): boolean {
    const length = batch.length(index)
    if (this.peers === undefined || length === 0 || batch.truncated(index)) return false
    const segment = batch.segmentOf(index) || length
    let isAll = true
    for (let at = 0; at < length; at += segment) {
      const off = batch.offset(index) + at
      const size = Math.min(length - at, segment)
      if (isForListener(this.peers, batch.slab.bytes, off, size)) this.#takeSide(batch, index, off, size, now)
      else isAll = false
    }
    return isAll
  }

  #takeSide(batch: Batch, index: number, off: number, size: number, now: number): void {
    const sources = batch.sources.bytes
    const at = batch.sourceOffset(index)
    const from = this.#options.book.unknownSenderText(sources, at)
    this.peers?.sideDatagram(now, batch.slab.bytes.subarray(off, off + size), from, sockaddrPort(sources, at))
  }

  /** Another node has the address of a member. A ring with it would fail, because tokens would go to the wrong node. */
  #rejectsAnnouncer(now: number, from: string, announcer: number): boolean {
    const { refusals, nodeId } = this.#options
    this.peers?.unknownSender(now, from, announcer)
    if (!this.checksSenders) return false
    this.#stats.rejectedSource++
    refusals.note(now, announcer === nodeId ? 'own id' : 'address', from, announcer)
    return true
  }

  get checksSenders(): boolean {
    return this.#blockUnlisted && this.peers?.checksSenders === true
  }

  /** Text of a source that is no member's address, or undefined when its message has to be dropped. */
  #unknownSenderText(batch: Batch, index: number, now: number): string | undefined {
    const { book, refusals } = this.#options
    const sources = batch.sources.bytes
    const off = batch.sourceOffset(index)
    if (this.#isOwn(sources, off)) {
      this.#stats.rejectedOwn++
      return undefined
    }
    if (now >= this.#unknownSendersUntil) {
      this.#unknownSendersUntil = now + UNKNOWN_SENDERS_MS
      this.#unknownSenders = 0
    }
    if (this.#unknownSenders++ < UNKNOWN_SENDERS_MAX) {
      const from = book.unknownSenderText(sources, off)
      const length = batch.segmentOf(index) || batch.length(index)
      this.peers?.unknownSender(now, from, announcerOf(batch.slab.bytes, batch.offset(index), length))
      if (this.#blockUnlisted) {
        refusals.note(now, 'unknown node', from, 0)
        this.generations?.unreadable(now, batch.slab.bytes, batch.offset(index), length, from)
      }
    }
    if (!this.#blockUnlisted) return book.unknownSenderText(sources, off)
    this.#stats.rejectedSource++
    if (this.#rejections.ready(now))
      this.#rejections.write(now, `Packet rejected from ${book.unknownSenderText(sources, off)}`)
    return undefined
  }

  #isOwn(sources: Uint8Array, off: number): boolean {
    const own = this.#own
    const at = sockaddrAddressOffset(sources, off)
    if (own === undefined || at < 0) return false
    for (let i = 0; i < own.length; i++) if (sources[at + i] !== own[i]) return false
    return true
  }
}

function datagramsIn(length: number, segment: number): number {
  if (length <= 0) return 0
  return segment === 0 ? 1 : Math.ceil(length / segment)
}
