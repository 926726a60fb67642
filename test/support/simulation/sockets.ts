// Unix sockets between simulated processes, with the part of `node:net` that the coordination server and its clients
// use. Data arrives as a task of the reader, so it waits while the reader is blocked.

import { EventEmitter } from 'node:events'
import type { Scheduler, SimulatedProcess } from './scheduler.js'

class SimulatedSocket extends EventEmitter {
  peer: SimulatedSocket | undefined
  destroyed = false
  writableLength = 0
  readonly #scheduler: Scheduler
  readonly owner: SimulatedProcess
  /** The data that has arrived since `pause`. */
  #paused: Uint8Array[] | undefined

  constructor(scheduler: Scheduler, owner: SimulatedProcess) {
    super()
    this.#scheduler = scheduler
    this.owner = owner
    owner.exitListeners.push(() => this.destroy())
  }

  later(act: () => void): void {
    this.#scheduler.after(0, this.owner, act)
  }

  write(bytes: Uint8Array): boolean {
    const { peer } = this
    const chunk = Buffer.from(bytes)
    if (!this.destroyed) peer?.later(() => peer.#receive(chunk))
    return true
  }

  get writable(): boolean {
    return !this.destroyed
  }

  unref(): void {}

  cork(): void {}

  uncork(): void {}

  isPaused(): boolean {
    return this.#paused !== undefined
  }

  pause(): void {
    this.#paused ??= []
  }

  resume(): this {
    const chunks = this.#paused ?? []
    this.#paused = undefined
    for (const chunk of chunks) this.#receive(chunk)
    return this
  }

  #receive(chunk: Uint8Array): void {
    if (this.#paused !== undefined) this.#paused.push(chunk)
    else if (!this.destroyed) this.emit('data', chunk)
  }

  /** Its peer sees a full buffer until this process has read again. */
  fill(): void {
    const { peer } = this
    if (peer === undefined) return
    peer.writableLength = Number.MAX_SAFE_INTEGER
    this.later(() =>
      peer.later(() => {
        peer.writableLength = 0
        peer.emit('drain')
      }),
    )
  }

  end(): void {
    this.destroy()
  }

  destroy(): void {
    if (this.destroyed) return
    this.destroyed = true
    this.later(() => this.emit('close'))
    const { peer } = this
    peer?.later(() => peer.destroy())
  }
}

type Accept = (socket: SimulatedSocket) => void

interface ReadingOptions {
  readonly path: string
  readonly onread?: { readonly buffer: Buffer; readonly callback: (count: number) => boolean }
}

function readInto({ buffer, callback }: NonNullable<ReadingOptions['onread']>, chunk: Buffer): void {
  for (let at = 0; at < chunk.length; at += buffer.length) callback(chunk.copy(buffer, 0, at))
}

export class SimulatedSockets {
  readonly #scheduler: Scheduler
  readonly #clients: SimulatedSocket[] = []
  readonly #servers = new Map<string, { readonly owner: SimulatedProcess; readonly accept: Accept }>()

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler
  }

  /** Simulates an overflow of the server's write buffer for this blocked client. */
  overflow(client: SimulatedProcess): void {
    for (const socket of this.#clients) if (socket.owner === client) socket.fill()
  }

  listen(path: string, owner: SimulatedProcess, accept: Accept): void {
    this.#servers.set(path, { owner, accept })
  }

  /** Each host has one path, and a server listens there from its creation. */
  readonly createServer = (_options: unknown, accept: Accept) => {
    const owner = this.#scheduler.current!
    this.listen(owner.host.socketPath, owner, accept)
    return { close: (done: () => void) => done() }
  }

  readonly connect = (target: string | ReadingOptions): SimulatedSocket => {
    const socket = new SimulatedSocket(this.#scheduler, this.#scheduler.current!)
    const onread = typeof target === 'string' ? undefined : target.onread
    if (onread !== undefined) socket.on('data', chunk => readInto(onread, chunk))
    const server = this.#servers.get(typeof target === 'string' ? target : target.path)
    if (!server?.owner.isAlive) {
      socket.later(() => socket.listenerCount('error') > 0 && socket.emit('error', new Error('ECONNREFUSED')))
      socket.destroy()
      return socket
    }
    const peer = new SimulatedSocket(this.#scheduler, server.owner)
    this.#clients.push(socket)
    socket.peer = peer
    peer.peer = socket
    peer.later(() => server.accept(peer))
    socket.later(() => socket.emit('connect'))
    return socket
  }
}
