// Drives an embedded node on the application's thread, over the daemon's transports and the portable sockets. In:
// queued datagrams, timers, calls of the library. Out: turns, which never block. Unlike the daemon's portable loop, it
// takes a turn in every round of the event loop that brings input, because a busy application leaves no quiet round.

import { Epoll } from '../../base/sys/layout.js'
import { parseIp } from '../../engine/config/ip.js'
import type { DrivenNode, NodeNetwork, NodeOutput } from '../../engine/node/types.js'
import { portableTransport } from '../../runtime/executive/portable-limits.js'
import { KnetTransport } from '../../runtime/executive/transport/knet.js'
import { PlainTransport } from '../../runtime/executive/transport/plain.js'
import type { FdHandler, TransportEnvironment, TransportTuning } from '../../runtime/executive/transport/transport.js'
import { type DriverOptions, TransportError } from '../../runtime/net/driver.js'
import { hostAddresses } from '../../runtime/net/host-addresses.js'
import { OPEN_ATTEMPTS_MAX, OPEN_PAUSE_MS, selectAddress } from '../../runtime/net/link-state.js'
import type { PeerListener, PeerTransport } from '../../runtime/net/peer-transport.js'
import { SocketBinder } from '../../runtime/net/portable/binder.js'
import { zonedText } from '../../runtime/net/portable/dgram.js'
import { portableLayer } from '../../runtime/net/portable/layer.js'
import { type PortableSocket, socketOf } from '../../runtime/net/portable/socket.js'
import { SEND_RETRY_MS } from '../../runtime/net/send-backlog.js'
import type { TransportStats } from '../../runtime/net/stats.js'
import type { KnetTransportConfig, PlainTransportConfig, TransportMember } from '../../runtime/net/transport.js'

/** The maximum number of packets that a held node may send. Further ones are dropped. */
const HELD_SENDS_MAX = 8192
/** The maximum number of timer expirations per turn, so that socket input is not starved. */
const EXPIRATIONS_PER_TURN = 16
/** The longest delay that setTimeout accepts. */
const TIMER_MAX_MS = 0x7fffffff
/** How long `close` waits for unsent datagrams, the last of which is the leave message. */
const UNSENT_WAIT_MS = 2000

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

const sleep = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms))

export class DgramDriver implements NodeNetwork, PeerTransport {
  readonly output: NodeOutput
  readonly stats: TransportStats
  /** For reading addresses and link states. Change it only through the driver. */
  readonly transport: KnetTransport | PlainTransport
  readonly cutsAreMutual: boolean
  readonly signs: NonNullable<NodeNetwork['signs']>
  readonly #options: DgramDriverOptions
  readonly #config: PlainTransportConfig | KnetTransportConfig
  readonly #clock: () => number
  readonly #binder = new SocketBinder(true)
  /** The open sockets, each with the transport's function that reads it. */
  readonly #readers = new Map<PortableSocket, FdHandler>()
  /** The changes that came before the sockets were bound. Undefined afterwards. */
  #earlyChanges: (() => void)[] | undefined = []
  /** Undefined until the node has started, after a failure, and after `close`. */
  #node: DrivenNode | undefined
  #timer: NodeJS.Timeout | undefined
  #timerAt = Number.POSITIVE_INFINITY
  #turnPending = false
  #isTurning = false
  #dropping = false
  #droppedLately = false
  #closing: Promise<void> | undefined
  #pendingWrites = 0
  readonly #heldSends: (() => void)[] = []
  /** The rest of the batch that the transport was reading when the node was held. */
  readonly #heldInput: ((now: number) => void)[] = []

  /** Throws TransportError for a transport or a setting that needs the native engine. */
  constructor(options: DgramDriverOptions) {
    const { log } = options
    const config = portableTransport(options.transport)
    this.#options = options
    this.#config = config
    this.#clock = options.clock ?? (() => performance.now())
    const host: TransportEnvironment = {
      log,
      clock: this.#clock,
      sockets: portableLayer(this.#binder, false),
      addFd: (fd, _events, read) => this.#listen(socketOf(fd), read),
      removeFd: fd => this.#readers.delete(socketOf(fd)!),
    }
    this.transport = config.transport === 'knet' ? new KnetTransport(config, host) : new PlainTransport(config, host)
    this.stats = this.transport.stats
    this.cutsAreMutual = config.transport === 'knet'
    this.signs = this.transport.signs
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
    for (let attempt = 1; this.#closing === undefined; attempt++) {
      const problem = await bindAhead(this.#config, this.#binder)
      if (problem === undefined) break
      if (attempt >= OPEN_ATTEMPTS_MAX) throw new TransportError(problem)
      await sleep(attempt * OPEN_PAUSE_MS)
    }
    if (this.#closing !== undefined) return
    const changes = this.#earlyChanges ?? []
    this.#earlyChanges = undefined
    this.#node = node
    this.transport.attach(this.#gate(node), this.#options.ringId.sequence)
    for (const change of changes) change()
    this.transport.expire(this.#clock())
    this.#turnSoon()
  }

  get isHeld(): boolean {
    return this.#pendingWrites > 0
  }

  /** Lets the node multicast its leave message. */
  leave(): void {
    this.#node?.leave(this.#clock())
    this.wake()
  }

  /** Call this after any outside call into the node, to send its packets and re-arm the timer for its new deadline. */
  wake(): void {
    if (this.#node === undefined || this.#isTurning) return
    this.transport.flush()
    this.#arm(this.#node)
  }

  setMembers(members: readonly TransportMember[]): void {
    this.#change(() => this.transport.setMembers(members))
  }

  /** Applies the timers that follow from a new node list. */
  tune(tuning: TransportTuning): void {
    this.#change(() => this.transport.tune(tuning))
  }

  watchPeers(listener: PeerListener): void {
    this.transport.peers.watchPeers(listener)
  }

  sendSide(address: string, port: number, bytes: Uint8Array): void {
    this.transport.peers.sendSide(address, port, bytes)
  }

  /** Closes the sockets once pending sends have completed. */
  close(): Promise<void> {
    this.#node = undefined
    clearTimeout(this.#timer)
    // The caller may be inside the transport.
    this.#closing ??= Promise.resolve().then(() => this.#close())
    return this.#closing
  }

  /** The capacity of the smallest receive buffer. */
  receiveRoom(): number {
    return Math.min(...[...this.#readers.keys()].map(({ receiveRoom }) => receiveRoom))
  }

  unicast(nodeId: number, buf: Uint8Array, off: number, len: number, isRepeat?: boolean): void {
    if (this.isHeld) this.#sendLater(buf.subarray(off, off + len), copy => this.unicast(nodeId, copy, 0, len, isRepeat))
    else this.transport.unicast(nodeId, buf, off, len, isRepeat)
    this.#turnSoon()
  }

  joinReceived(nodeId: number): void {
    this.transport.joinReceived(nodeId)
  }

  multicast(buf: Uint8Array, off: number, len: number): void {
    if (this.isHeld) this.#sendLater(buf.subarray(off, off + len), copy => this.multicast(copy, 0, len))
    else this.transport.multicast(buf, off, len)
    this.#turnSoon()
  }

  /**
   * Discards the node's packets until the sockets are found empty. The transport still reads them, because links need
   * their heartbeats. The result lacks those that are in the kernel, or in the transport's current batch.
   */
  discardInput(): number {
    if (this.#dropping) return 0
    this.#dropping = true
    this.#droppedLately = true
    const look = (): void => {
      this.#dropping = this.#droppedLately
      this.#droppedLately = false
      if (this.#dropping && this.#node !== undefined) setImmediate(look)
    }
    setImmediate(look)
    return [...this.#readers.keys()].reduce((sum, { pending }) => sum + pending, this.#heldInput.length)
  }

  /** The list of interfaces has a descriptor too, but never has input. */
  #listen(socket: PortableSocket | undefined, read: FdHandler): void {
    if (socket === undefined) return
    this.#readers.set(socket, read)
    socket.onInput = () => {
      this.#droppedLately = true
      this.#turnSoon()
    }
  }

  /** The node as the transport calls it. */
  #gate(node: DrivenNode): DrivenNode {
    return {
      start: (now, ringSequence) => node.start(now, ringSequence),
      receive: (now, buf, off, len, from) => this.#deliver(now, buf, off, len, from),
      deathNotice: (now, nodeId, hash) => {
        if (this.isHeld) this.#heldInput.push(later => node.deathNotice?.(later, nodeId, hash))
        else this.#node?.deathNotice?.(now, nodeId, hash)
      },
      expire: now => node.expire(now),
      nextDeadline: () => node.nextDeadline(),
      interfaceChanged: now => node.interfaceChanged(now),
      leave: now => node.leave(now),
    }
  }

  #deliver(now: number, buf: Uint8Array, off: number, len: number, from: string): void {
    if (this.#dropping) this.stats.discarded++
    else if (this.isHeld) {
      const copy = Buffer.from(buf.subarray(off, off + len))
      this.#heldInput.push(later => this.#deliver(later, copy, 0, len, from))
    } else this.#node?.receive(now, buf, off, len, from)
  }

  #change(change: () => void): void {
    if (this.#closing !== undefined) return
    if (this.#earlyChanges === undefined) change()
    else this.#earlyChanges.push(change)
    this.#turnSoon()
  }

  async #holdUntil(writing: Promise<void>): Promise<void> {
    const since = this.#clock()
    this.#pendingWrites++
    await writing
    this.#pendingWrites--
    if (this.isHeld || this.#closing !== undefined) return
    this.#options.held?.(this.#clock() - since)
    for (const send of this.#heldSends.splice(0)) send()
    this.transport.flush()
    this.#turnSoon()
  }

  #sendLater(datagram: Uint8Array, send: (copy: Uint8Array) => void): void {
    const copy = Buffer.from(datagram)
    if (this.#heldSends.length < HELD_SENDS_MAX) this.#heldSends.push(() => send(copy))
  }

  async #close(): Promise<void> {
    const until = performance.now() + UNSENT_WAIT_MS
    this.transport.flush()
    // The transport would wait by blocking this thread, on which its sockets send.
    while ([...this.#readers.keys()].some(({ waiting }) => waiting > 0) && performance.now() < until) {
      await sleep(SEND_RETRY_MS)
      this.transport.flush()
    }
    this.transport.close()
    await this.#binder.close()
  }

  /** A turn ends by sending what the transport has collected. */
  #turnSoon(): void {
    if (this.#turnPending || this.#isTurning || this.#node === undefined) return
    this.#turnPending = true
    setImmediate(this.#turn)
  }

  /** Input comes before all timers: the application may have blocked the event loop, and peers would seem silent. */
  readonly #turn = (): void => {
    this.#turnPending = false
    if (!this.#mayRun) return
    this.#isTurning = true
    try {
      this.#read()
      this.#expire()
      this.transport.flush()
    } catch (error) {
      this.#fail(error as Error)
    }
    this.#isTurning = false
    if (this.#node !== undefined) this.#arm(this.#node)
  }

  get #mayRun(): boolean {
    return this.#node !== undefined && !this.isHeld
  }

  #fail(error: Error): void {
    this.#node = undefined
    if (this.#options.failed === undefined) throw error
    this.#options.failed(error)
  }

  #read(): void {
    const now = this.#clock()
    while (this.#heldInput.length > 0 && this.#mayRun) this.#heldInput.shift()!(now)
    for (const [socket, read] of this.#readers) while (socket.pending > 0 && this.#mayRun) read(now, Epoll.IN)
  }

  #expire(): void {
    if (this.#node !== undefined) this.transport.expire(this.#clock())
    for (let i = 0; i < EXPIRATIONS_PER_TURN && this.#mayRun; i++) {
      const now = this.#clock()
      if (this.#node!.nextDeadline() > now) break
      this.#node!.expire(now)
    }
  }

  #arm(node: DrivenNode): void {
    if (this.#turnPending || this.isHeld) return
    const at = Math.min(node.nextDeadline(), this.transport.nextDeadline())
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
        this.#turnSoon()
      },
      Math.min(Math.ceil(wait), TIMER_MAX_MS),
    )
  }
}

// Binds the addresses of an embedded node on the portable engine, before its transport opens them. In: the transport's
// settings. Out: sockets in the binder, or the reason why the node cannot start.

type Config = PlainTransportConfig | KnetTransportConfig

/** Resolves to the problem of the first link, if no link has a socket. */
async function bindAhead(config: Config, binder: SocketBinder): Promise<string | undefined> {
  const isExact = config.transport === 'knet' || config.bindExact
  const bind = async ([text, port]: readonly [string, number]): Promise<string | undefined> => {
    const wanted = parseIp(text)
    if (wanted === undefined) return `'${text}' is not a numeric address`
    const at = selectAddress(hostAddresses(), wanted, isExact, undefined)
    if (at === undefined) return `no active network interface has the address ${wanted.text}`
    const address = zonedText(at.address, at.index)
    const error = await binder.prepare({ family: at.family, address, port })
    return error && `cannot open ${address} port ${port} (${config.transport}): ${error.message}`
  }
  const problems = await Promise.all(ownEnds(config).map(bind))
  return problems.includes(undefined) ? undefined : problems[0]
}

/** The addresses and ports of this node, each once: links may share a socket. */
function ownEnds(config: Config): (readonly [string, number])[] {
  if (config.transport !== 'knet') return [[config.bindAddress, config.port]]
  const { members, nodeId, settings, ports } = config
  const own = members.find(member => member.nodeId === nodeId)?.addresses ?? []
  const ends = own.flatMap((address, link) =>
    address === '' || settings.links[link] === undefined ? [] : [[address, ports[link]!] as const],
  )
  return [...new Map(ends.map(end => [end.join(), end])).values()]
}
