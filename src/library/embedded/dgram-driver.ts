// Drives an embedded node over node:dgram and ordinary timers, where Linux or the FFI is unavailable. It supports only
// udpu, over IPv4 and IPv6, and follows the same rules as the native loop, with one system call per datagram. An
// interface that goes down shows up as failed sends, which the protocol tolerates.

import dgram from 'node:dgram'
import { RateLimitedLog } from '../../base/log-rate-limit.js'
import type { InterfaceAddress } from '../../base/sys/netlink.js'
import { encodeSockaddr, SOCKADDR_SIZE } from '../../base/sys/sockaddr.js'
import { announcerOf } from '../../base/wire/generation3.js'
import { isSideDatagram } from '../../base/wire/side-datagram.js'
import { ipFromBytes, isLinkLocal, parseIp } from '../../engine/config/ip.js'
import type { DrivenNode, NodeNetwork, NodeOutput } from '../../engine/node/types.js'
import { type DriverOptions, TransportError } from '../../runtime/net/driver.js'
import { hostAddresses } from '../../runtime/net/host-addresses.js'
import { OPEN_ATTEMPTS_MAX, OPEN_PAUSE_MS, selectAddress } from '../../runtime/net/link-state.js'
import { AddressBook, type MemberAddress } from '../../runtime/net/members.js'
import type { PeerListener, PeerTransport } from '../../runtime/net/peer-transport.js'
import { TransportStats } from '../../runtime/net/stats.js'
import { type PlainTransportConfig, RECEIVE_BUFFER_BYTES, type TransportMember } from '../../runtime/net/transport.js'

/** The maximum number of received datagrams waiting for the node. Further ones are dropped, as the kernel would do. */
const QUEUE_MAX = 8192
/** The maximum number of cached source addresses. */
const SOURCES_MAX = 512
/** The maximum number of timer expirations per turn, so that socket input is not starved. */
const EXPIRATIONS_PER_TURN = 16
/** The longest delay that setTimeout accepts. */
const TIMER_MAX_MS = 0x7fffffff

interface Waiting {
  readonly bytes: Uint8Array
  readonly from: string
}

interface Source {
  /** The address in canonical form. */
  readonly text: string
  /** The member that has this address, or 0. */
  readonly nodeId: number
}

export class DgramDriver implements NodeNetwork, PeerTransport {
  readonly output: NodeOutput
  readonly stats = new TransportStats()
  readonly #options: DriverOptions
  readonly #transport: PlainTransportConfig
  readonly #clock: () => number
  readonly #book: AddressBook
  /** A cache of the source addresses. */
  readonly #sources = new Map<string, Source>()
  readonly #failures: RateLimitedLog
  readonly #rejections: RateLimitedLog
  #queue: Waiting[] = []
  /** The queue index of the datagram that the node is processing, or -1. */
  #handing = -1
  #node: DrivenNode | undefined
  #peers: PeerListener | undefined
  #socket: dgram.Socket | undefined
  #own = ''
  #timer: NodeJS.Timeout | undefined
  #timerAt = Number.POSITIVE_INFINITY
  #turnPending = false
  #dropping = false
  #droppedLately = false
  #closed = false

  constructor(options: DriverOptions) {
    const { transport, log } = options
    if (transport.transport !== 'udpu') {
      const need = 'Linux and the native binding to the C library'
      throw new TransportError(
        `without the native binding only the transport udpu is available; ${transport.transport} needs ${need}`,
      )
    }
    this.#options = options
    this.#transport = transport
    this.#clock = options.clock ?? (() => performance.now())
    this.#failures = new RateLimitedLog(log, 'debug', 'TOTEM')
    this.#rejections = new RateLimitedLog(log, 'debug', 'TOTEM')
    this.#book = new AddressBook(transport.port)
    this.setMembers(transport.members)
    this.output = {
      network: this,
      persistRingSequence: seq => options.ringId.write(seq),
      shutdownRequested: options.shutdownRequested,
      log,
    }
  }

  /** The ring's UDP port. */
  get port(): number {
    return this.#transport.port
  }

  /** Binds the socket, with retries, and starts the node. Rejects with TransportError. */
  async open(node: DrivenNode): Promise<void> {
    this.#node = node
    for (let attempt = 1; ; attempt++) {
      const problem = await this.#bind()
      if (problem === undefined) break
      if (attempt >= OPEN_ATTEMPTS_MAX || this.#closed) throw new TransportError(problem)
      await new Promise(resolve => setTimeout(resolve, attempt * OPEN_PAUSE_MS))
    }
    node.start(this.#clock(), this.#options.ringId.sequence)
    this.#arm()
  }

  setMembers(members: readonly TransportMember[]): void {
    for (const { nodeId } of [...this.#book.members()]) this.#book.remove(nodeId)
    this.#sources.clear()
    for (const { nodeId, addresses } of members) {
      const address = addresses[0] ?? ''
      if (nodeId === this.#transport.nodeId || address === '') continue
      const parsed = parseIp(address)
      if (parsed === undefined) throw new TransportError(`'${address}' is not a numeric address`)
      if (!this.#book.set(nodeId, parsed)) throw new TransportError('too many members')
    }
  }

  watchPeers(listener: PeerListener): void {
    this.#peers = listener
  }

  sendSide(address: string, port: number, bytes: Uint8Array): void {
    if (!this.#closed) this.#socket?.send(bytes, port, address, () => {})
  }

  /** Lets the node multicast its leave message. */
  leave(): void {
    this.#node?.leave(this.#clock())
  }

  /** Call this after any outside call into the node, to re-arm the timer for its new deadline. */
  wake(): void {
    this.#arm()
  }

  /** Closes the socket once pending sends have completed. */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    clearTimeout(this.#timer)
    this.#queue = []
    const socket = this.#socket
    if (socket !== undefined) await new Promise<void>(resolve => socket.close(resolve))
  }

  async #bind(): Promise<string | undefined> {
    const transport = this.#transport
    const { log } = this.#options
    const bind = parseIp(transport.bindAddress)
    if (bind === undefined) throw new TransportError(`'${transport.bindAddress}' is not a numeric address`)
    const at = selectAddress(hostAddresses(), bind, transport.bindExact, undefined)
    if (at === undefined) return `no active network interface has the address ${bind.text}`
    const text = bindText(at)
    const socket = dgram.createSocket({
      type: at.family === 4 ? 'udp4' : 'udp6',
      // Addresses are already numeric. Skipping the DNS lookup makes each send happen within the call.
      lookup: (host, _options, callback) => callback(null, host, at.family),
    })
    const problem = await new Promise<string | undefined>(resolve => {
      socket.once('error', error => resolve(error.message))
      socket.bind({ address: text, port: transport.port, exclusive: true }, () => resolve(undefined))
    })
    if (problem !== undefined) {
      socket.close()
      return `cannot open ${text} port ${transport.port} (udpu): ${problem}`
    }
    socket.on('error', () => {})
    socket.on('message', (bytes, { address, port }) => this.#received(bytes, address, port))
    this.#own = text
    this.#socket = socket
    this.#sizeBuffer(socket, log)
    return undefined
  }

  /** The size of the receive buffer. The system reports twice what it granted. */
  receiveRoom(): number {
    return (this.#socket?.getRecvBufferSize() ?? 0) / 2
  }

  #sizeBuffer(socket: dgram.Socket, log: DriverOptions['log']): void {
    try {
      socket.setRecvBufferSize(RECEIVE_BUFFER_BYTES)
    } catch {
      // Some systems reject an oversized buffer instead of clamping it.
    }
    log('debug', 'TOTEM', `Receive buffer of the ring socket granted=${socket.getRecvBufferSize()}`)
  }

  #received(bytes: Uint8Array, address: string, port: number): void {
    const source = this.#sourceOf(address)
    const from = source.text
    if (isSideDatagram(bytes, 0, bytes.length) && this.#peers !== undefined) {
      this.#peers.sideDatagram(this.#clock(), bytes, from, port)
      return
    }
    if (!this.#accepts(bytes, address, source)) return
    if (bytes.length === 0) {
      this.stats.empty++
      return
    }
    if (this.#dropping || this.#queue.length >= QUEUE_MAX) {
      this.#droppedLately = true
      this.stats.discarded++
      return
    }
    this.stats.receivedDatagrams++
    this.stats.receivedBytes += bytes.length
    this.#queue.push({ bytes, from })
    this.#turnSoon()
  }

  #accepts(bytes: Uint8Array, address: string, { text, nodeId }: Source): boolean {
    const announcer = announcerOf(bytes, 0, bytes.length)
    if (nodeId !== 0 && (announcer === 0 || announcer === nodeId)) return true
    const now = this.#clock()
    if (address === this.#own) this.stats.rejectedOwn++
    else {
      this.#peers?.unknownSender(now, text, announcer)
      if (!this.#transport.blockUnlistedIps || (nodeId !== 0 && this.#peers?.checksSenders !== true)) return true
      this.stats.rejectedSource++
    }
    if (this.#rejections.ready(now)) this.#rejections.write(now, `Packet rejected from ${address}`)
    return false
  }

  #sourceOf(address: string): Source {
    let source = this.#sources.get(address)
    if (source === undefined) {
      source = this.#classify(address)
      if (this.#sources.size >= SOURCES_MAX) this.#sources.clear()
      this.#sources.set(address, source)
    }
    return source
  }

  #classify(address: string): Source {
    const parsed = parseIp(address.split('%')[0]!)
    if (parsed === undefined || address === this.#own) return { text: parsed?.text ?? address, nodeId: 0 }
    const sockaddr = new Uint8Array(SOCKADDR_SIZE)
    encodeSockaddr(sockaddr, 0, parsed.bytes, 0)
    return { text: parsed.text, nodeId: this.#book.bySource(sockaddr, 0)?.nodeId ?? 0 }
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
    const node = this.#node!
    const queue = this.#queue
    const now = this.#clock()
    for (let i = 0; i < queue.length && !this.#closed; i++) {
      const { bytes, from } = queue[i]!
      this.#handing = i
      node.receive(now, bytes, 0, bytes.length, from)
      // Stop if the node has discarded the queue during this call.
      if (this.#queue !== queue) break
    }
    this.#handing = -1
    if (this.#queue === queue) this.#queue = []
    for (let i = 0; i < EXPIRATIONS_PER_TURN && !this.#closed; i++) {
      const time = this.#clock()
      if (node.nextDeadline() > time) break
      node.expire(time)
    }
    this.#arm()
  }

  #arm(): void {
    if (this.#closed || this.#node === undefined || this.#turnPending) return
    const at = this.#node.nextDeadline()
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
        this.#turn()
      },
      Math.min(Math.ceil(wait), TIMER_MAX_MS),
    )
  }

  unicast(nodeId: number, buf: Uint8Array, off: number, len: number): void {
    const member = this.#book.get(nodeId)
    if (member !== undefined) this.#send(member, buf.slice(off, off + len))
  }

  multicast(buf: Uint8Array, off: number, len: number): void {
    const bytes = buf.slice(off, off + len)
    for (const member of this.#book.members()) this.#send(member, bytes)
  }

  /** Discards the queued datagrams, and all further ones until the socket is found empty. */
  discardInput(): number {
    const count = this.#queue.length - (this.#handing + 1)
    this.#queue = []
    this.stats.discarded += count
    if (!this.#dropping) {
      this.#dropping = true
      this.#droppedLately = true
      const look = () => {
        if (this.#droppedLately) {
          this.#droppedLately = false
          setImmediate(look)
        } else this.#dropping = false
      }
      setImmediate(look)
    }
    return count
  }

  #send(member: MemberAddress, bytes: Uint8Array): void {
    this.stats.sendCalls++
    this.#socket?.send(bytes, this.#transport.port, member.address.text, error => {
      if (error === null) {
        this.stats.sentDatagrams++
        this.stats.sentBytes += bytes.length
        this.stats.continuousSendFailures = 0
        return
      }
      this.stats.sendFailures++
      this.stats.continuousSendFailures++
      const now = this.#clock()
      if (this.#failures.ready(now)) this.#failures.write(now, `sendmsg(ucast) failed (non-critical): ${error.message}`)
    })
  }
}

/** Link-local addresses need the interface's name. */
function bindText(at: InterfaceAddress): string {
  const { text } = ipFromBytes(at.address)
  return isLinkLocal(at.address) ? `${text}%${at.name}` : text
}
