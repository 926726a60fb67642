// Drives an embedded node over node:dgram and ordinary timers, where Linux or the FFI is unavailable. It queues input
// and keeps the deadlines by the same rules as the native loop; its transport, knet or udpu, owns the sockets. An
// interface that goes down shows up as failed sends, which the protocol tolerates.

import { isDeathNotice } from '../../base/wire/death-notice.js'
import { isSideDatagram } from '../../base/wire/side-datagram.js'
import { parseIp } from '../../engine/config/ip.js'
import type { DrivenNode, NodeNetwork, NodeOutput } from '../../engine/node/types.js'
import { portableTransport } from '../../runtime/executive/portable-limits.js'
import type { TransportTuning } from '../../runtime/executive/transport/transport.js'
import type { DriverOptions } from '../../runtime/net/driver.js'
import { OPEN_ATTEMPTS_MAX, OPEN_PAUSE_MS } from '../../runtime/net/link-state.js'
import type { PeerListener, PeerTransport } from '../../runtime/net/peer-transport.js'
import { TransportStats } from '../../runtime/net/stats.js'
import type { TransportMember } from '../../runtime/net/transport.js'
import { DgramKnet } from './dgram-knet.js'
import type { DgramEnvironment, DgramTransport } from './dgram-transport.js'
import { DgramUdpu } from './dgram-udpu.js'

/** The maximum number of received datagrams waiting for the node. Further ones are dropped, as the kernel would do. */
const QUEUE_MAX = 8192
/** The maximum number of cached source addresses. */
const SOURCES_MAX = 512
/** The maximum number of timer expirations per turn, so that socket input is not starved. */
const EXPIRATIONS_PER_TURN = 16
/** libuv reads at most this many datagrams from a socket in one turn of the event loop. */
const READS_PER_TURN = 32
/** The longest delay that setTimeout accepts. */
const TIMER_MAX_MS = 0x7fffffff

export interface DgramDriverOptions extends DriverOptions {
  /**
   * If `write` returns a promise, the node is held until it resolves: it gets no input or timers, and sends nothing.
   */
  readonly ringId: { readonly sequence: number; write(sequence: number): Promise<void> | void }
  /** Called before a held node continues. */
  readonly held?: (ms: number) => void
  /** Called when the transport throws. The driver does nothing further. If omitted, the error is uncaught. */
  readonly failed?: (error: Error) => void
}

interface Waiting {
  readonly bytes: Uint8Array
  readonly from: string
  /** The node has discarded its input. The transport still reads the datagram, because links need their heartbeats. */
  isStale: boolean
}

export class DgramDriver implements NodeNetwork, PeerTransport {
  readonly output: NodeOutput
  readonly stats = new TransportStats()
  /** For reading addresses and link states. Change it only through the driver. */
  readonly transport: DgramTransport
  readonly cutsAreMutual: boolean
  readonly signs: NonNullable<NodeNetwork['signs']>
  readonly #options: DgramDriverOptions
  readonly #clock: () => number
  /** A cache of the canonical text of each source address. */
  readonly #sources = new Map<string, string>()
  #queue: Waiting[] = []
  /** The queue index of the datagram that is being processed, or -1. */
  #handing = -1
  /** Undefined until the node has started, and after a failure. */
  #node: DrivenNode | undefined
  #peers: PeerListener | undefined
  #timer: NodeJS.Timeout | undefined
  #timerAt = Number.POSITIVE_INFINITY
  #mayHaveUnread = false
  #turnPending = false
  #dropping = false
  #droppedLately = false
  #closed = false
  #pendingWrites = 0
  readonly #heldSends: (() => void)[] = []

  /** Throws TransportError for a transport or a setting that needs the native engine. */
  constructor(options: DgramDriverOptions) {
    const { log } = options
    const config = portableTransport(options.transport)
    this.#options = options
    this.#clock = options.clock ?? (() => performance.now())
    const environment: DgramEnvironment = {
      log,
      clock: this.#clock,
      stats: this.stats,
      peers: () => this.#peers,
      received: (bytes, address, port) => this.#received(bytes, address, port),
      deliver: (now, buf, off, len, from) => this.#deliver(now, buf, off, len, from),
    }
    this.transport =
      config.transport === 'knet' ? new DgramKnet(config, environment) : new DgramUdpu(config, environment)
    this.cutsAreMutual = this.transport.cutsAreMutual
    this.signs = {
      ...this.transport.signs,
      // node:dgram cannot send echo requests, so no host counts as silent.
      askHost: () => {},
      hostAnsweredAt: () => this.#clock(),
      hasUnread: () => this.#mayHaveUnread || this.#queue.length > this.#handing + 1,
    }
    this.output = {
      network: this,
      persistRingSequence: seq => {
        const writing = options.ringId.write(seq)
        if (writing !== undefined) this.#holdUntil(writing).catch(error => this.#fail(error))
      },
      shutdownRequested: options.shutdownRequested,
      log,
    }
  }

  /** Binds the sockets, with retries, and starts the node. Rejects with TransportError. */
  async open(node: DrivenNode): Promise<void> {
    for (let attempt = 1; !this.#closed; attempt++) {
      try {
        await this.transport.open()
        break
      } catch (error) {
        if (attempt >= OPEN_ATTEMPTS_MAX) throw error
        await new Promise(resolve => setTimeout(resolve, attempt * OPEN_PAUSE_MS))
      }
    }
    if (this.#closed) return this.transport.close()
    this.#node = node
    node.start(this.#clock(), this.#options.ringId.sequence)
    this.#turnSoon()
  }

  get isHeld(): boolean {
    return this.#pendingWrites > 0
  }

  async #holdUntil(writing: Promise<void>): Promise<void> {
    const since = this.#clock()
    this.#pendingWrites++
    await writing
    this.#pendingWrites--
    if (this.isHeld || this.#closed) return
    this.#options.held?.(this.#clock() - since)
    for (const send of this.#heldSends.splice(0)) send()
    this.#turnSoon()
  }

  #sendLater(datagram: Uint8Array, send: (copy: Uint8Array) => void): void {
    const copy = Buffer.from(datagram)
    if (this.#heldSends.length < QUEUE_MAX) this.#heldSends.push(() => send(copy))
  }

  /** Lets the node multicast its leave message. */
  leave(): void {
    this.#node?.leave(this.#clock())
  }

  /** Call this after any outside call into the node, to re-arm the timer for its new deadline. */
  wake(): void {
    this.#arm()
  }

  setMembers(members: readonly TransportMember[]): void {
    if (this.#closed) return
    this.transport.setMembers(members)
    this.#arm()
  }

  /** Applies the timers that follow from a new node list. */
  tune(tuning: TransportTuning): void {
    this.transport.tune(tuning)
    this.#arm()
  }

  watchPeers(listener: PeerListener): void {
    this.#peers = listener
  }

  sendSide(address: string, port: number, bytes: Uint8Array): void {
    this.transport.sendSide(address, port, bytes)
  }

  /** Closes the sockets once pending sends have completed. */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    clearTimeout(this.#timer)
    this.#queue = []
    await this.transport.close()
  }

  receiveRoom(): number {
    return this.transport.receiveRoom()
  }

  unicast(nodeId: number, buf: Uint8Array, off: number, len: number, isRepeat?: boolean): void {
    if (this.isHeld) this.#sendLater(buf.subarray(off, off + len), copy => this.unicast(nodeId, copy, 0, len, isRepeat))
    else this.transport.unicast(nodeId, buf, off, len, isRepeat)
  }

  joinReceived(nodeId: number): void {
    this.transport.joinReceived?.(nodeId)
  }

  multicast(buf: Uint8Array, off: number, len: number): void {
    if (this.isHeld) this.#sendLater(buf.subarray(off, off + len), copy => this.multicast(copy, 0, len))
    else this.transport.multicast(buf, off, len)
  }

  /** Discards the queued datagrams, and all further ones until the socket is found empty. */
  discardInput(): number {
    const fresh = this.#queue.slice(this.#handing + 1).filter(({ isStale }) => !isStale)
    for (const waiting of fresh) waiting.isStale = true
    if (!this.#dropping) {
      this.#dropping = true
      this.#droppedLately = true
      const look = (): void => {
        if (this.#droppedLately) {
          this.#droppedLately = false
          setImmediate(look)
        } else this.#dropping = false
      }
      setImmediate(look)
    }
    return fresh.length
  }

  #received(bytes: Uint8Array, address: string, port: number): void {
    if (this.#closed) return
    const from = this.#canonical(address)
    if (isSideDatagram(bytes, 0, bytes.length) && this.#peers !== undefined) {
      this.#peers.sideDatagram(this.#clock(), bytes, from, port)
      return
    }
    if (!this.transport.admits(bytes, from)) return
    if (bytes.length === 0) {
      this.stats.empty++
      return
    }
    this.#droppedLately ||= this.#dropping
    if (this.#queue.length >= QUEUE_MAX) {
      this.stats.discarded++
      return
    }
    this.stats.receivedDatagrams++
    this.stats.receivedBytes += bytes.length
    this.#queue.push({ bytes, from, isStale: this.#dropping })
    this.#turnSoon()
  }

  #canonical(address: string): string {
    let text = this.#sources.get(address)
    if (text === undefined) {
      text = parseIp(address.split('%')[0]!)?.text ?? address
      if (this.#sources.size >= SOURCES_MAX) this.#sources.clear()
      this.#sources.set(address, text)
    }
    return text
  }

  #deliver(now: number, buf: Uint8Array, off: number, len: number, from: string): void {
    if (this.#queue[this.#handing]?.isStale) this.stats.discarded++
    else this.#node?.receive(now, buf, off, len, from)
  }

  #turnSoon(): void {
    if (this.#turnPending || this.#closed) return
    this.#turnPending = true
    setImmediate(() => {
      this.#turnPending = false
      this.#turn()
    })
  }

  #turn(): void {
    const node = this.#node
    if (node === undefined || this.isHeld) return
    try {
      this.#read(node)
      this.#expire(node)
    } catch (error) {
      this.#fail(error as Error)
    }
    this.#arm()
  }

  #fail(error: Error): void {
    this.#node = undefined
    if (this.#options.failed === undefined) throw error
    this.#options.failed(error)
  }

  #read(node: DrivenNode): void {
    const now = this.#clock()
    this.#mayHaveUnread = this.#queue.length >= READS_PER_TURN
    for (this.#handing = 0; this.#handing < this.#queue.length && !this.isHeld; this.#handing++) {
      const { bytes, from } = this.#queue[this.#handing]!
      // Death notices bypass knet, because the process that sends them has no encryption key.
      if (isDeathNotice(bytes, 0, bytes.length)) node.receive(now, bytes, 0, bytes.length, from)
      else this.transport.receive(now, bytes, from)
    }
    this.#queue = this.#queue.slice(this.#handing)
    this.#handing = -1
  }

  #expire(node: DrivenNode): void {
    if (!this.#closed) this.transport.expire(this.#clock())
    for (let i = 0; i < EXPIRATIONS_PER_TURN && !this.#closed && !this.isHeld; i++) {
      const now = this.#clock()
      if (node.nextDeadline() > now) break
      node.expire(now)
    }
  }

  #arm(): void {
    if (this.#closed || this.#node === undefined || this.#turnPending || this.isHeld) return
    const at = Math.min(this.#node.nextDeadline(), this.transport.nextDeadline())
    const wait = at - this.#clock()
    if (wait <= 0) {
      this.#turnSoon()
      return
    }
    // A timer that fires early is harmless, so a new one is needed only for an earlier deadline.
    if (at >= this.#timerAt) return
    clearTimeout(this.#timer)
    this.#timerAt = at
    this.#timer = setTimeout(
      () => {
        this.#timerAt = Number.POSITIVE_INFINITY
        // The application may have blocked the event loop. Read the sockets first, or healthy nodes would seem silent.
        this.#turnSoon()
      },
      Math.min(Math.ceil(wait), TIMER_MAX_MS),
    )
  }
}
