// A service client without IPC: it passes binary requests through the gate, and records replies and events.

import { type GatePort, type GateResult, LibraryGate } from '../../../src/engine/services/gate.js'
import type { Client, LibraryInterface, SharedBuffer } from '../../../src/engine/services/library.js'

let lastSerial = 0

export const OPEN_PORT: GatePort = { canSend: () => true, crowded: false, sizeLimit: 4 << 20 }

export class LibraryClient implements Client {
  readonly serial = ++lastSerial
  readonly pid: number
  readonly uid = 0
  readonly gid = 0
  readonly answers: Uint8Array[] = []
  readonly events: Uint8Array[] = []
  dropped: string | undefined
  /** The memory that the client can share, by path. An entry is removed once it is shared. */
  readonly files = new Map<string, Uint8Array>()
  /** Shared memory that the service has not released. */
  shared = 0
  /** The shared libraries of the client's process. */
  loaded: readonly string[] = []
  readonly #library: LibraryInterface
  readonly #gate: LibraryGate

  constructor(library: LibraryInterface, options: { readonly pid?: number; readonly port?: GatePort } = {}) {
    this.pid = options.pid ?? 1000 + this.serial
    this.#library = library
    this.#gate = new LibraryGate(options.port ?? OPEN_PORT)
    library.connected(this)
  }

  respond(buf: Uint8Array, off: number, len: number): void {
    this.answers.push(new Uint8Array(buf.subarray(off, off + len)))
  }

  notify(head: Uint8Array, headOff: number, headLen: number, body: Uint8Array, bodyOff: number, bodyLen: number): void {
    const event = new Uint8Array(headLen + bodyLen)
    event.set(head.subarray(headOff, headOff + headLen))
    event.set(body.subarray(bodyOff, bodyOff + bodyLen), headLen)
    this.events.push(event)
  }

  notifyShared(event: Uint8Array): void {
    this.events.push(event)
  }

  share(path: string, length: number): SharedBuffer | undefined {
    const bytes = this.files.get(path)
    this.files.delete(path)
    if (bytes === undefined || bytes.length < length) return undefined
    this.shared++
    const release = () => {
      this.shared--
    }
    return { bytes, length, release }
  }

  libraries(): readonly string[] {
    return this.loaded
  }

  drop(reason: string): void {
    this.dropped = reason
  }

  /** Submits a raw request. */
  send(bytes: Uint8Array): GateResult {
    return this.#gate.request(this.#library, this, bytes, 0, bytes.length)
  }

  /** Submits a request with this id; `fill` writes the body. Returns the reply if it is immediate. */
  request(
    id: number,
    length: number,
    fill: (view: DataView, bytes: Uint8Array) => void = () => {},
  ): DataView | undefined {
    const bytes = new Uint8Array(length)
    const view = new DataView(bytes.buffer)
    view.setInt32(0, id, true)
    view.setInt32(8, length, true)
    fill(view, bytes)
    const before = this.answers.length
    this.send(bytes)
    const answer = this.answers[before]
    return answer === undefined ? undefined : new DataView(answer.buffer)
  }

  /** Returns the events received since the last call. */
  look(): Uint8Array[] {
    return this.events.splice(0)
  }

  disconnect(): void {
    this.#library.disconnected(this)
  }
}

/** Error of an answer or event. */
export function errorOf(answer: DataView | undefined): number {
  if (answer === undefined) throw new Error('no answer')
  return answer.getInt32(16, true)
}

/** Bytes written as `01 02 ..`; `..` stands for anything that means nothing, and gives 0. */
export function hex(text: string): Uint8Array {
  const words = text.trim().split(/\s+/)
  return Uint8Array.from(words, word => (word === '..' ? 0 : Number.parseInt(word, 16)))
}
