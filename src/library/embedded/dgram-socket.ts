// One bound UDP socket of the portable engine, with the same behaviour on Node.js, Deno and Bun, and on every operating
// system. In: datagrams with numeric addresses. Out: received datagrams, counters and send failures. It does not
// interpret the datagrams.

import type { Socket } from 'node:dgram'
import { RateLimitedLog } from '../../base/log-rate-limit.js'
import type { LogSink } from '../../base/log-types.js'
import { ipFromBytes, isLinkLocal, parseIp } from '../../engine/config/ip.js'
import { TransportError } from '../../runtime/net/driver.js'
import { hostAddresses } from '../../runtime/net/host-addresses.js'
import { selectAddress } from '../../runtime/net/link-state.js'
import { createNumericSocket, growBuffer } from '../../runtime/net/portable/dgram.js'
import type { TransportStats } from '../../runtime/net/stats.js'
import { RECEIVE_BUFFER_BYTES, SEND_BUFFER_BYTES } from '../../runtime/net/transport.js'

/** The maximum number of datagrams waiting to be sent. Further ones fail, and the ring retransmits them. */
export const SEND_QUEUE_MAX = 32_768
/**
 * Errors that may concern an earlier datagram: Bun reports an ICMP error at the next send, whatever its destination,
 * and does not send that datagram.
 */
const EARLIER_ERRORS: ReadonlySet<string | undefined> = new Set(['ECONNREFUSED', 'EHOSTUNREACH', 'ENETUNREACH'])
/** The maximum send attempts per datagram. */
const TRIES_MAX = 3

/** The part of the driver that a socket uses. */
export interface SocketEnvironment {
  readonly log: LogSink
  readonly clock: () => number
  readonly stats: TransportStats
  /** Takes a datagram, which it may keep. `address` is the source, in the runtime's spelling. */
  received(bytes: Uint8Array, address: string, port: number): void
}

export interface SocketPlace {
  /** A numeric address of this host, or of its network unless `isExact`. */
  readonly address: string
  readonly isExact: boolean
  readonly port: number
  /** The transport's name, for error messages. */
  readonly transport: string
}

interface Outgoing {
  readonly bytes: Uint8Array
  readonly address: string
  readonly port: number
  readonly failed: (() => void) | undefined
}

export class DgramSocket {
  /** The bound address, without its zone. */
  readonly address: string
  readonly #socket: Socket
  /** `%` and the interface's name for a link-local address, otherwise empty. */
  readonly #zone: string
  readonly #environment: SocketEnvironment
  readonly #failures: RateLimitedLog
  /** Datagrams are sent one after another, because Deno reorders concurrent sends: a token would overtake its data. */
  #waiting: Outgoing[] = []
  #sending: Outgoing[] = []
  #next = 0
  #isBusy = false
  #closed: Promise<void> | undefined
  #drained: (() => void) | undefined

  /** Binds a socket. Rejects with TransportError. */
  static async open(place: SocketPlace, environment: SocketEnvironment): Promise<DgramSocket> {
    const { address, isExact, port, transport } = place
    const wanted = parseIp(address)
    if (wanted === undefined) throw new TransportError(`'${address}' is not a numeric address`)
    const at = selectAddress(hostAddresses(), wanted, isExact, undefined)
    if (at === undefined) throw new TransportError(`no active network interface has the address ${wanted.text}`)
    const zone = isLinkLocal(at.address) ? `%${at.name}` : ''
    const own = ipFromBytes(at.address).text
    const socket = createNumericSocket(at.family)
    const problem = await new Promise<string | undefined>(resolve => {
      // Stays registered: later errors concern single datagrams, whose loss the protocol tolerates.
      socket.on('error', error => resolve(error.message))
      socket.bind({ address: own + zone, port, exclusive: true }, () => resolve(undefined))
    })
    if (problem === undefined) return new DgramSocket(socket, own, zone, environment)
    socket.close()
    throw new TransportError(`cannot open ${own}${zone} port ${port} (${transport}): ${problem}`)
  }

  private constructor(socket: Socket, address: string, zone: string, environment: SocketEnvironment) {
    this.address = address
    this.#socket = socket
    this.#zone = zone
    this.#environment = environment
    this.#failures = new RateLimitedLog(environment.log, 'debug', 'TOTEM')
    // Deno leaves the kernel's buffer as it is, and would allocate the requested size for every datagram instead.
    if (process.versions.deno === undefined) {
      growBuffer(RECEIVE_BUFFER_BYTES, socket.getRecvBufferSize(), bytes => socket.setRecvBufferSize(bytes))
    }
    // On macOS and BSD, the send buffer also limits the size of a datagram, to 9216 bytes by default.
    growBuffer(SEND_BUFFER_BYTES, socket.getSendBufferSize(), bytes => socket.setSendBufferSize(bytes))
    environment.log('debug', 'TOTEM', `Receive buffer of the ring socket granted=${socket.getRecvBufferSize()}`)
    socket.on('message', (bytes, source) => environment.received(bytes, source.address, source.port))
  }

  /** The capacity of the receive buffer. Linux reports twice what it granted; elsewhere this errs on the safe side. */
  get receiveRoom(): number {
    return this.#socket.getRecvBufferSize() / 2
  }

  /** Sends `bytes`, which must not change afterwards, in order. Calls `failed` if they are not sent. */
  send(bytes: Uint8Array, address: string, port: number, failed?: () => void): void {
    if (this.#closed !== undefined) return
    const datagram = { bytes, address, port, failed }
    if (this.#waiting.length + this.#sending.length - this.#next >= SEND_QUEUE_MAX) {
      this.#fail(datagram, 'the send queue is full')
      return
    }
    this.#waiting.push(datagram)
    if (!this.#isBusy) this.#sendNext()
  }

  /** Closes the socket once the queued datagrams have been sent. */
  close(): Promise<void> {
    this.#closed ??= new Promise<void>(resolve => {
      this.#drained = () => this.#socket.close(resolve)
      if (!this.#isBusy) this.#drained()
    })
    return this.#closed
  }

  #sendNext(): void {
    if (this.#next === this.#sending.length) {
      this.#sending = this.#waiting
      this.#waiting = []
      this.#next = 0
    }
    const datagram = this.#sending[this.#next]
    this.#isBusy = datagram !== undefined
    if (datagram === undefined) this.#drained?.()
    else this.#try(datagram, 1)
  }

  #try(datagram: Outgoing, attempt: number): void {
    const { stats } = this.#environment
    stats.sendCalls++
    this.#socket.send(datagram.bytes, datagram.port, datagram.address + this.#zone, error => {
      if (!error) {
        stats.sentDatagrams++
        stats.sentBytes += datagram.bytes.length
        stats.continuousSendFailures = 0
      } else if (attempt < TRIES_MAX && EARLIER_ERRORS.has((error as NodeJS.ErrnoException).code)) {
        this.#try(datagram, attempt + 1)
        return
      } else this.#fail(datagram, error.message)
      this.#next++
      this.#sendNext()
    })
  }

  #fail({ failed }: Outgoing, problem: string): void {
    const { stats, clock } = this.#environment
    stats.sendFailures++
    stats.continuousSendFailures++
    failed?.()
    const now = clock()
    if (this.#failures.ready(now)) this.#failures.write(now, `sendmsg(ucast) failed (non-critical): ${problem}`)
  }
}
