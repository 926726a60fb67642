// Serves a node's services to the process that embeds it, like the IPC server but without sockets. In: messages of that
// process's connections. Out: calls to the services' library interfaces, and responses and events as messages. Requests
// that the ring cannot accept yet wait here in order; each connection has one request at a time, so the backlog stays
// small.

import { Fifo } from '../../base/fifo.js'
import { type GatePort, LibraryGate } from '../../engine/services/gate.js'
import type { Client, LibraryInterface } from '../../engine/services/library.js'
import type { Service } from '../../engine/services/types.js'

/** A message from the client to a service. The client chooses the connection ids, and never reuses one. */
export type ToService =
  | { readonly kind: 'open'; readonly id: number; readonly service: string }
  | { readonly kind: 'request'; readonly id: number; readonly bytes: Uint8Array }
  | { readonly kind: 'close'; readonly id: number }

/** A message from a service to the client. */
export type FromService =
  | { readonly kind: 'opened'; readonly id: number; readonly known: boolean }
  | { readonly kind: 'answer' | 'event'; readonly id: number; readonly bytes: Uint8Array }
  | { readonly kind: 'lost'; readonly id: number; readonly reason: string }

export interface LocalProgramsOptions {
  readonly services: readonly Service[]
  readonly port: GatePort
  /** Updates the node's clock before each request, because services set timers relative to it. */
  readonly tellTime: () => void
  /** Sends a message to the client. Returns false if too many are already queued. */
  readonly tell: (message: FromService) => boolean
}

const NOTHING = new Uint8Array(0)

class LocalClient implements Client {
  readonly serial: number
  readonly pid = process.pid
  readonly uid = process.getuid?.() ?? 0
  readonly gid = process.getgid?.() ?? 0
  readonly library: LibraryInterface
  readonly waiting = new Fifo<Uint8Array>()
  readonly #owner: LocalPrograms

  constructor(serial: number, library: LibraryInterface, owner: LocalPrograms) {
    this.serial = serial
    this.library = library
    this.#owner = owner
  }

  respond(buf: Uint8Array, off: number, len: number): void {
    this.#owner.send(this, 'answer', buf.slice(off, off + len))
  }

  notify(head: Uint8Array, headOff: number, headLen: number, body: Uint8Array, bodyOff: number, bodyLen: number): void {
    const bytes = new Uint8Array(headLen + bodyLen)
    bytes.set(head.subarray(headOff, headOff + headLen))
    bytes.set(body.subarray(bodyOff, bodyOff + bodyLen), headLen)
    this.#owner.send(this, 'event', bytes)
  }

  notifyShared(event: Uint8Array): void {
    this.#owner.send(this, 'event', event)
  }

  drop(reason: string): void {
    this.#owner.drop(this, reason)
  }
}

export class LocalPrograms {
  readonly #options: LocalProgramsOptions
  readonly #libraries = new Map<string, LibraryInterface>()
  readonly gate: LibraryGate
  readonly #clients = new Map<number, LocalClient>()
  /** True during a membership change, when only some services accept requests. */
  #synchronising = true

  constructor(options: LocalProgramsOptions) {
    this.#options = options
    this.gate = new LibraryGate(options.port)
    for (const { library } of options.services) if (library !== undefined) this.#libraries.set(library.name, library)
  }

  take(message: ToService): void {
    const { id } = message
    if (message.kind === 'open') this.#open(id, message.service)
    const client = this.#clients.get(id)
    if (client === undefined || message.kind === 'open') return
    if (message.kind === 'close') this.#forget(client)
    else {
      client.waiting.push(message.bytes)
      this.#serve(client)
    }
  }

  synchronising(): void {
    this.#synchronising = true
  }

  synchronised(): void {
    this.#synchronising = false
    this.resume()
  }

  /** Retries the requests that the ring refused earlier. */
  resume(): void {
    for (const client of this.#clients.values()) if (client.waiting.length > 0) this.#serve(client)
  }

  // Sends a response or event on behalf of a LocalClient.

  send(client: LocalClient, kind: 'answer' | 'event', bytes: Uint8Array): void {
    if (this.#clients.get(client.serial) !== client) return
    if (!this.#options.tell({ kind, id: client.serial, bytes }))
      this.drop(client, 'the client does not read its events')
  }

  drop(client: LocalClient, reason: string): void {
    if (this.#clients.get(client.serial) !== client) return
    this.#options.tell({ kind: 'lost', id: client.serial, reason })
    this.#forget(client)
  }

  #open(id: number, service: string): void {
    const library = this.#libraries.get(service)
    this.#options.tell({ kind: 'opened', id, known: library !== undefined })
    if (library === undefined) return
    const client = new LocalClient(id, library, this)
    this.#clients.set(id, client)
    library.connected(client)
  }

  #forget(client: LocalClient): void {
    this.#clients.delete(client.serial)
    client.waiting.clear()
    client.library.disconnected(client)
  }

  #serve(client: LocalClient): void {
    const { library, waiting } = client
    for (let bytes = waiting.peek() ?? NOTHING; bytes.length > 0; bytes = waiting.peek() ?? NOTHING) {
      if (this.#synchronising && library.servesDuringSync !== true) return
      this.#options.tellTime()
      if (this.gate.request(library, client, bytes, 0, bytes.length) === 'later') return
      waiting.shift()
    }
  }
}
