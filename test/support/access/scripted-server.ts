// A TLS server that says `hello` and replies to every call with success. In: its state, its certificate, its list of
// servers and its history. Out: who has dialled it, and which tokens it has received.

import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { createSecureContext, type SecureContext, TLSSocket } from 'node:tls'
import { CsError } from '../../../src/base/cs-errors.js'
import { certifyServer, createAuthority, createCertificateKey } from '../../../src/cli/services/certificates.js'
import { FrameReader } from '../../../src/connection/call-protocol/frame-reader.js'
import {
  callFailureOf,
  decodeCallMessage,
  encodeCallMessage,
  isCallMessage,
} from '../../../src/connection/call-protocol/messages.js'
import { ClusterError } from '../../../src/connection/core/errors.js'

/** A server that is `down` closes each connection at once, so that attempts can be counted. */
export type ServerState = 'up' | 'down' | 'silent' | 'refusing'

const KEPT_MS = 500
const RESULTS: Readonly<Record<string, object>> = { 'map.watch': { handle: 1, revision: 1, entries: [] } }

export function newAuthority(): { readonly ca: string; certify(host: string): SecureContext } {
  const authority = createAuthority()
  const key = createCertificateKey()
  return {
    ca: authority.certificate,
    certify: host => createSecureContext({ key, cert: certifyServer(authority, key, [host]) }),
  }
}

export class ScriptedServer {
  state: ServerState = 'up'
  certificate: SecureContext
  dials = 0
  readonly tokens: unknown[] = []
  readonly sockets = new Set<Socket>()
  readonly clients = new Set<Socket>()
  #directory: object = {}
  #history: unknown
  readonly #greetedAt = new WeakMap<Socket, number>()
  readonly #server = createServer(socket => this.#accept(socket))
  readonly #dialled: (server: ScriptedServer) => void

  constructor(certificate: SecureContext, dialled: (server: ScriptedServer) => void) {
    this.certificate = certificate
    this.#dialled = dialled
  }

  async listen(): Promise<this> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    return this
  }

  get nodeId(): number {
    return (this.#server.address() as AddressInfo).port
  }

  get address(): string {
    return `127.0.0.1:${this.nodeId}`
  }

  /** Sets the list of its `hello`, and sends it to the connected clients. */
  announce(entries: readonly unknown[], ringSeq = 1): void {
    const servers = entries.map(each =>
      each instanceof ScriptedServer ? { nodeId: each.nodeId, address: each.address } : each,
    )
    this.#directory = { ringSeq, servers }
    for (const client of this.clients) client.write(encodeCallMessage({ event: 'servers', ...this.#directory }))
  }

  /** Sets the history of its `hello`, and sends it to the connected clients. */
  serve(history: unknown): void {
    this.#history = history
    for (const client of this.clients) {
      client.write(encodeCallMessage({ event: 'history', history }))
      this.#greetedAt.set(client, performance.now())
    }
  }

  /** True if a client has not closed its connection after `hello`, as it does to refuse a server. */
  get isKept(): boolean {
    return [...this.clients].some(client => performance.now() - this.#greetedAt.get(client)! > KEPT_MS)
  }

  /** Its clients still receive what it has sent. */
  become(state: ServerState): void {
    this.state = state
    for (const client of this.clients) client.end()
    this.clients.clear()
  }

  close(): void {
    this.#server.close()
    for (const socket of this.sockets) socket.destroy()
  }

  #accept(socket: Socket): void {
    this.dials++
    this.#dialled(this)
    this.sockets.add(socket.on('error', () => {}).on('close', () => this.sockets.delete(socket)))
    if (this.state === 'down') socket.destroy()
    else if (this.state === 'silent') socket.resume()
    else this.#serve(new TLSSocket(socket, { isServer: true, secureContext: this.certificate }))
  }

  #serve(socket: TLSSocket): void {
    const frames = new FrameReader(1 << 20)
    socket.on('error', () => {}).on('close', () => this.clients.delete(socket))
    socket.on('data', chunk => {
      for (const frame of frames.take(chunk)) {
        if (!isCallMessage(frame) || !socket.writable) continue
        const { id, call, token } = decodeCallMessage(frame)
        if (id === undefined) this.#greet(socket, token)
        else if (call !== 'next') socket.write(encodeCallMessage({ id, result: RESULTS[call as string] ?? {} }))
      }
    })
  }

  #greet(socket: TLSSocket, token: unknown): void {
    this.tokens.push(token)
    if (this.state !== 'up') {
      const error = callFailureOf(new ClusterError(CsError.ACCESS, 'the credential is unknown or revoked'))
      socket.end(this.state === 'refusing' ? encodeCallMessage({ event: 'error', error }) : '')
      return
    }
    const terms = { version: 1, nodeId: this.nodeId, maxLeaseMs: 30_000, maxRequestBytes: 1 << 20 }
    socket.write(encodeCallMessage({ event: 'hello', ...terms, ...this.#directory, history: this.#history }))
    this.#greetedAt.set(socket, performance.now())
    this.clients.add(socket)
  }
}
