// TCP connections until they are authenticated (spec: calls). In: accepted sockets. Out: streams with a verified
// token. Everything here is untrusted, so the bytes, the time and the number of these connections are bounded.

import type { Socket } from 'node:net'
import { type SecureContext, TLSSocket } from 'node:tls'
import { isNodeJs } from '../../base/sys/runtime.js'
import { CALLS_GREETING } from '../../connection/call-protocol/client.js'
import { decodeCallMessage } from '../../connection/call-protocol/messages.js'
import { ChunkedTlsSocket } from './chunked-tls-socket.js'
import { type ConnectionRefusal, type RefusalLog, refusalFrame } from './refusals.js'

const TOKEN_FRAME_BYTES_MAX = 1024
/** Includes the TLS handshake. */
const RECEIVED_BYTES_MAX = 16 << 10
/** Time is counted in sweeps, so that clients are not blamed for a blocked event loop. */
const SWEEPS_MAX = 10
/** A TLS handshake takes about a millisecond. After this many, the ring and the other clients get their turn. */
const STARTS_PER_TURN = 4
const TLS_HANDSHAKE_RECORD = 0x16

export interface TokenRequest {
  readonly socket: Socket
  readonly address: string
  readonly token: string
  /** The bytes that have followed the token. The socket is paused. */
  readonly rest: Uint8Array
}

export interface HandshakeOptions {
  readonly unauthenticatedMax: number
  readonly handshakeMs: number
  readonly refusals: RefusalLog
  /** Undefined without TLS. */
  secureContext(): SecureContext | undefined
  /** Takes over the socket, or resolves with a refusal. It limits its own time. */
  authenticate(request: TokenRequest): Promise<ConnectionRefusal | undefined>
}

interface Handshake {
  readonly tcp: Socket
  readonly address: string
  /** The TLS stream, once there is one. */
  socket: Socket
  state: 'silent' | 'queued' | 'reading' | 'verifying' | 'refused'
  sweeps: number
  /** The bytes that have arrived while it is queued. */
  readonly chunks: Buffer[]
}

/** Undefined if more bytes are needed. Throws a RangeError for anything but the greeting and a token. */
export function parseTokenRequest(bytes: Buffer): Pick<TokenRequest, 'token' | 'rest'> | undefined {
  if (!bytes.subarray(0, CALLS_GREETING.length).equals(CALLS_GREETING.subarray(0, bytes.length))) {
    const isTls = bytes[0] === TLS_HANDSHAKE_RECORD
    throw new RangeError(isTls ? 'this port does not use TLS' : 'this port serves only the call protocol')
  }
  const start = CALLS_GREETING.length + 4
  if (bytes.length < start) return undefined
  const length = bytes.readUInt32LE(start - 4)
  if (length > TOKEN_FRAME_BYTES_MAX) throw new RangeError(`the first message exceeds ${TOKEN_FRAME_BYTES_MAX} bytes`)
  if (bytes.length < start + length) return undefined
  const { token } = decodeCallMessage(bytes.subarray(start, start + length))
  if (typeof token !== 'string' || token === '') throw new RangeError('a credential is required, but no token was sent')
  return { token, rest: bytes.subarray(start + length) }
}

export class TcpHandshakes {
  count = 0
  readonly #options: HandshakeOptions
  /** Oldest first. */
  readonly #byAddress = new Map<string, Set<Handshake>>()
  readonly #queued = new Set<Handshake>()
  #sweeper: NodeJS.Timeout | undefined
  #nextTurn: NodeJS.Immediate | undefined

  constructor(options: HandshakeOptions) {
    this.#options = options
  }

  add(tcp: Socket): void {
    if (this.count >= this.#options.unauthenticatedMax) this.#makeRoom()
    const address = tcp.remoteAddress ?? 'an unknown address'
    const handshake: Handshake = { tcp, address, socket: tcp, state: 'silent', sweeps: 0, chunks: [] }
    this.#byAddress.set(address, (this.#byAddress.get(address) ?? new Set<Handshake>()).add(handshake))
    this.count++
    this.#sweeper ??= setInterval(() => this.#sweep(), this.#options.handshakeMs / SWEEPS_MAX).unref()
    tcp.on('error', () => {}).on('close', () => this.#forget(handshake))
    if (this.#options.secureContext() === undefined) this.#readToken(handshake)
    else tcp.once('data', chunk => this.#queueTls(handshake, chunk))
  }

  close(): void {
    for (const handshake of this.#all()) this.#drop(handshake)
  }

  *#all(): Generator<Handshake> {
    for (const handshakes of this.#byAddress.values()) yield* handshakes
  }

  /**
   * Drops the middle connection of the address with the most. Dropping the newest would let idle sockets block all
   * clients. Dropping the oldest would let a crowd of retrying clients displace each other, so that none finishes.
   */
  #makeRoom(): void {
    let most = new Set<Handshake>()
    for (const handshakes of this.#byAddress.values()) if (handshakes.size > most.size) most = handshakes
    const middle = [...most][most.size >> 1]!
    this.#drop(middle, { kind: 'limit', reason: `${this.count} connections have not authenticated yet` })
  }

  #queueTls(handshake: Handshake, chunk: Buffer): void {
    if (chunk[0] !== TLS_HANDSHAKE_RECORD) {
      this.#refuse(handshake, { kind: 'handshake', reason: 'this port requires TLS' })
      return
    }
    handshake.chunks.push(chunk)
    // A client that waits also tries other servers. Only reading reveals that it has left, which saves the handshake.
    handshake.tcp.on('data', more => this.#dropIfLarge(handshake) || handshake.chunks.push(more))
    handshake.state = 'queued'
    this.#queued.add(handshake)
    this.#nextTurn ??= setImmediate(() => this.#startQueued())
  }

  #startQueued(): void {
    let started = 0
    for (const handshake of this.#queued) {
      if (started++ === STARTS_PER_TURN) break
      this.#queued.delete(handshake)
      if (handshake.tcp.readable && !this.#dropIfLarge(handshake)) this.#startTls(handshake)
    }
    this.#nextTurn = this.#queued.size > 0 ? setImmediate(() => this.#startQueued()) : undefined
  }

  #startTls(handshake: Handshake): void {
    handshake.tcp
      .pause()
      .removeAllListeners('data')
      .unshift(Buffer.concat(handshake.chunks.splice(0)))
    const socket = new (isNodeJs() ? ChunkedTlsSocket : TLSSocket)(handshake.tcp, {
      isServer: true,
      secureContext: this.#options.secureContext(),
    })
    handshake.socket = socket
    handshake.sweeps = 0
    socket.on('error', ({ code, message }: NodeJS.ErrnoException) =>
      this.#drop(handshake, { kind: 'handshake', reason: `the TLS handshake failed: ${code ?? message}` }),
    )
    this.#readToken(handshake)
  }

  #readToken(handshake: Handshake): void {
    const { socket } = handshake
    handshake.state = 'reading'
    let bytes = Buffer.alloc(0)
    const take = (chunk: Buffer): void => {
      bytes = Buffer.concat([bytes, chunk])
      try {
        const request = parseTokenRequest(bytes)
        if (request === undefined) return
        socket.pause()
        this.#verify(handshake, { ...request, socket, address: handshake.address })
      } catch (error) {
        this.#refuse(handshake, { kind: 'handshake', reason: (error as Error).message })
      }
      socket.off('data', take)
    }
    socket.on('data', take)
  }

  async #verify(handshake: Handshake, request: TokenRequest): Promise<void> {
    handshake.state = 'verifying'
    const refusal = await this.#options.authenticate(request)
    if (refusal === undefined) this.#forget(handshake)
    else this.#refuse(handshake, refusal)
  }

  /** The socket stays open for a moment, because closing it with unread data could discard the reply. */
  #refuse(handshake: Handshake, refusal: ConnectionRefusal): void {
    this.#options.refusals.add(handshake.address, refusal)
    handshake.state = 'refused'
    handshake.sweeps = SWEEPS_MAX - 2
    handshake.socket.on('data', () => this.#dropIfLarge(handshake))
    handshake.socket.resume().end(refusalFrame(refusal))
  }

  #sweep(): void {
    const reason = `it did not authenticate within ${this.#options.handshakeMs} ms`
    for (const handshake of this.#all()) {
      if (handshake.state === 'queued' || handshake.state === 'verifying' || this.#dropIfLarge(handshake)) continue
      if (++handshake.sweeps >= SWEEPS_MAX) this.#drop(handshake, { kind: 'handshake', reason })
    }
  }

  #dropIfLarge(handshake: Handshake): boolean {
    if (handshake.tcp.bytesRead <= RECEIVED_BYTES_MAX) return false
    this.#drop(handshake, { kind: 'handshake', reason: `it sent over ${RECEIVED_BYTES_MAX} bytes without a token` })
    return true
  }

  #drop(handshake: Handshake, refusal?: ConnectionRefusal): void {
    const isNews = this.#forget(handshake) && handshake.state !== 'refused'
    if (isNews && refusal !== undefined) this.#options.refusals.add(handshake.address, refusal)
    handshake.socket.destroy()
  }

  #forget(handshake: Handshake): boolean {
    const handshakes = this.#byAddress.get(handshake.address)
    if (!handshakes?.delete(handshake)) return false
    if (handshakes.size === 0) this.#byAddress.delete(handshake.address)
    this.#queued.delete(handshake)
    if (--this.count === 0) {
      clearInterval(this.#sweeper)
      this.#sweeper = undefined
    }
    return true
  }
}
