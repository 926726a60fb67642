// TCP connections between simulated processes. In: writes, cuts and resets. Out: data in order, after a delay. Lost
// packets are retransmitted, so data that a cut has held back still arrives, even if its sender has closed meanwhile.

import { EventEmitter } from 'node:events'
import type { Prng } from '../../../src/sim/prng.js'
import type { Scheduler, SimulatedHost, SimulatedProcess } from './scheduler.js'

const DELAYS_MS = [0.25, 0.25, 1, 2, 8] as const
const RETRANSMIT_MS = 200
const SPLIT_CHANCE = 0.03

/** Selects the directions that a fault affects. */
export type Route = (from: SimulatedHost, to: SimulatedHost) => boolean

export class TcpSocket extends EventEmitter {
  readonly writableLength = 0
  /** Writes are always batched. */
  readonly writableCorked = 1
  readonly owner: SimulatedProcess
  peer: TcpSocket = this
  destroyed = false
  readonly #network: TcpNetwork
  #unsent: Uint8Array[] = []
  #isSending = false
  #isBroken = false

  constructor(network: TcpNetwork, owner: SimulatedProcess) {
    super()
    this.#network = network
    this.owner = owner
    // The peer does not notice a power cut.
    const exit = (): void => (network.prng.chance(0.5) ? this.destroy() : this.sever())
    if (owner.isAlive) owner.exitListeners.push(exit)
    else network.scheduler.after(0, undefined, exit)
  }

  get writable(): boolean {
    return !this.destroyed
  }

  write(bytes: Uint8Array): boolean {
    if (this.destroyed) return false
    this.#unsent.push(bytes)
    this.#network.wrote(this.owner.host)
    this.#sendSoon()
    return true
  }

  cork(): void {}

  uncork(): void {}

  pause(): void {}

  resume(): void {}

  destroy(): void {
    if (this.destroyed) return
    this.destroyed = true
    this.#later(() => this.emit('close'))
    this.#sendSoon()
  }

  /** Nothing further reaches the peer. */
  sever(): void {
    this.#isBroken = true
  }

  /** The peer does not notice it. */
  reset(): void {
    this.sever()
    this.#later(() => this.destroy())
  }

  #later(act: () => void): void {
    this.#network.scheduler.after(0, this.owner, act)
  }

  #sendSoon(): void {
    if (this.#isSending) return
    this.#isSending = true
    const network = this.#network
    network.scheduler.after(network.delayMs(this.owner.host, this.peer.owner.host), undefined, this.#send)
  }

  readonly #send = (): void => {
    const { peer } = this
    const { prng, windowBytes } = this.#network
    if (this.#isBroken || this.#network.holdsBack(this.owner.host, peer.owner.host, this.#send)) return
    const bytes = Buffer.concat(this.#unsent)
    const count = Math.min(prng.chance(SPLIT_CHANCE) ? prng.int(bytes.length + 1) : bytes.length, windowBytes)
    this.#unsent = count < bytes.length ? [bytes.subarray(count)] : []
    this.#isSending = false
    if (count > 0) peer.#later(() => peer.destroyed || peer.emit('data', bytes.subarray(0, count)))
    if (count < bytes.length) this.#sendSoon()
    else if (this.destroyed) peer.#later(() => peer.destroy())
  }
}

export class TcpNetwork {
  readonly scheduler: Scheduler
  readonly prng: Prng
  /** What a connection carries in each delay. With `slowDown`, it makes a slow link. */
  windowBytes = Number.POSITIVE_INFINITY
  readonly #sockets: TcpSocket[] = []
  /** Each with the senders that wait for its end. */
  readonly #cuts = new Map<Route, (() => void)[]>()
  readonly #delays = new Map<Route, number>()
  readonly #awaited = new Map<SimulatedHost, () => void>()

  constructor(scheduler: Scheduler, prng: Prng) {
    this.scheduler = scheduler
    this.prng = prng
  }

  /** Returns the end of the current process. */
  connect(server: SimulatedProcess): TcpSocket {
    const socket = new TcpSocket(this, this.scheduler.current!)
    socket.peer = new TcpSocket(this, server)
    socket.peer.peer = socket
    this.#sockets.push(socket, socket.peer)
    return socket
  }

  /** Kills the process, but not its host, so all peers notice. */
  exit(process: SimulatedProcess): void {
    for (const { owner, peer } of this.#sockets) if (owner === process) peer.reset()
    process.kill()
  }

  /** Resolves when the host has written, before the data arrives; at the latest after `limitMs`. */
  nextWrite(host: SimulatedHost, limitMs: number): Promise<void> {
    return new Promise(resolve => {
      this.#awaited.set(host, resolve)
      this.scheduler.after(limitMs, undefined, resolve)
    })
  }

  wrote(host: SimulatedHost): void {
    const resolve = this.#awaited.get(host)
    if (this.#awaited.delete(host)) this.scheduler.after(0, undefined, resolve!)
  }

  async cut(route: Route, ms: number): Promise<void> {
    const waiting: (() => void)[] = []
    this.#cuts.set(route, waiting)
    await this.scheduler.sleep(ms)
    this.#cuts.delete(route)
    for (const send of waiting) this.scheduler.after(this.prng.int(RETRANSMIT_MS), undefined, send)
  }

  async slowDown(route: Route, delayMs: number, ms: number): Promise<void> {
    this.#delays.set(route, delayMs)
    await this.scheduler.sleep(ms)
    this.#delays.delete(route)
  }

  reset(route: Route): void {
    for (const socket of this.#sockets) if (route(socket.owner.host, socket.peer.owner.host)) socket.reset()
  }

  delayMs(from: SimulatedHost, to: SimulatedHost): number {
    for (const [route, ms] of this.#delays) if (route(from, to)) return ms
    return this.prng.pick(DELAYS_MS)
  }

  /** True during a cut, after which `send` is called. */
  holdsBack(from: SimulatedHost, to: SimulatedHost, send: () => void): boolean {
    const cut = [...this.#cuts].find(([route]) => route(from, to))
    cut?.[1].push(send)
    return cut !== undefined
  }
}
