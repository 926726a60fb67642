// The customers of the booking service. They retry a request on any host until it has a final reply, repeat some that
// have one, compete for seats, and follow the live updates of every host. ledger.ts checks what they see.

import { randomInt } from 'node:crypto'
import { createInterface } from 'node:readline'
import { pause, until } from '../processes/eventually.js'
import type { Host } from './hosts.js'
import { Ledger, type Request } from './ledger.js'

const CUSTOMERS = 3
const PAUSE_MS = 100
/** A request must fit into the 16 KiB that Node.js allows for its headers. */
const LARGE_ID_BYTES = 12_500
const PARALLEL_CALLS = 16

export class Load {
  readonly ledger = new Ledger()
  /** The replies that a customer's third booking may get. */
  thirdSeat: readonly string[] = ['booked']
  retries = 0
  longestMs = 0
  readonly #hosts: readonly Host[]
  readonly #stallMs: number
  /** The hosts whose live updates are followed, with the seats that the connection has announced. */
  readonly #streams = new Map<Host, Set<string>>()
  #customers: Promise<unknown> | undefined
  #count = 0
  #isAborted = false

  /** `hosts` may change. */
  constructor(hosts: readonly Host[], stallMs: number) {
    this.#hosts = hosts
    this.#stallMs = stallMs
  }

  start(): void {
    const work = async (): Promise<void> => {
      for (await pause(0); this.isRunning; await pause(PAUSE_MS)) await this.#visit()
    }
    const failed = (error: Error): number => this.ledger.violations.push(error.message)
    this.#customers = Promise.all(Array.from({ length: CUSTOMERS }, () => work().catch(failed)))
  }

  /** Resolves when every request has its final reply. */
  async stop(): Promise<void> {
    const customers = this.#customers
    this.#customers = undefined
    await customers
  }

  get isRunning(): boolean {
    return this.#customers !== undefined
  }

  /** Gives up the requests in flight. */
  abort(): void {
    this.#customers = undefined
    this.#isAborted = true
  }

  /** Books a seat, and waits until every host has announced it. */
  async checkLiveUpdates(): Promise<void> {
    await Promise.all(this.#hosts.map(host => this.#follow(host)))
    const request = this.#newRequest()
    await this.#book(request, ['booked'])
    const isAnnounced = (host: Host): boolean => this.#streams.get(host)?.has(request.seat) === true
    await until('the live update on every host', this.#stallMs, () => this.#hosts.every(isAnnounced) || undefined)
  }

  /** Adds bookings with long request ids. */
  fill(bytes: number): Promise<void> {
    const requests = Array.from({ length: Math.ceil(bytes / LARGE_ID_BYTES) }, () => this.#newRequest())
    return inParallel(requests, each => this.#book({ ...each, id: each.id.padEnd(LARGE_ID_BYTES, 'x') }, ['booked']))
  }

  /** Reads the owner of every seat, each from some host. A seat in `mayBeFree` may have lost its booking. */
  checkOwners(mayBeFree: (seat: string) => boolean = () => false): Promise<void> {
    return inParallel([...this.ledger.seats], async seat => {
      const owner = await this.#call(`/owner?seat=${seat}`, 'GET')
      if (owner === '' && mayBeFree(seat)) this.ledger.forget(seat)
      this.ledger.read(seat, owner)
    })
  }

  async #visit(): Promise<void> {
    for (const host of this.#hosts) if (host.isRunning) this.#follow(host).catch(() => {})
    const first = this.#newRequest()
    const { user } = first
    await this.#book(first, ['booked'])
    // If the repeated request counted, the second seat would exceed the limit.
    await this.#book(first, ['booked'])
    await this.#book({ ...this.#newRequest(), user }, ['booked'])
    const [third, before] = [{ ...this.#newRequest(), user }, this.thirdSeat]
    this.ledger.replied(third, await this.#send(third), [...before, ...this.thirdSeat])
    const contested = this.#newRequest()
    const rivals = [contested, { ...this.#newRequest(), seat: contested.seat }]
    await Promise.all(rivals.map(request => this.#book(request, ['booked', 'taken'])))
    if (!this.ledger.booked.has(contested.seat)) this.ledger.violations.push(`${contested.seat} was refused to both`)
  }

  #newRequest(): Request {
    const number = ++this.#count
    return { id: `request-${number}`, seat: `seat-${number}`, user: `user-${number}` }
  }

  async #book(request: Request, allowed: readonly string[]): Promise<void> {
    this.ledger.replied(request, await this.#send(request), allowed)
  }

  #send(request: Request): Promise<string> {
    return this.#call(`/book?${new URLSearchParams({ ...request })}`, 'POST')
  }

  async #call(path: string, method: string): Promise<string> {
    const began = performance.now()
    let last = ''
    const attempt = async (): Promise<string | undefined> => {
      if (this.#isAborted) throw new Error('the load was aborted')
      const { status, body } = await this.#hosts[randomInt(this.#hosts.length)]!.call(path, { method })
      if (status === 200 || status === 409) return body
      last = body
      this.retries++
      return undefined
    }
    const reply = await until(`a reply to ${path.slice(0, 60)}`, this.#stallMs, attempt, () => last)
    this.longestMs = Math.max(this.longestMs, performance.now() - began)
    return reply
  }

  /** Resolves when the connection is open. */
  async #follow(host: Host): Promise<void> {
    if (this.#streams.has(host)) return
    const input = await host.open('/events')
    if (this.#streams.has(host)) return void input.destroy()
    const [seats, announce] = [new Set<string>(), this.ledger.subscribe()]
    this.#streams.set(host, seats)
    input.on('close', () => this.#streams.delete(host))
    createInterface({ input })
      .on('error', () => {})
      .on('line', line => {
        if (!/^data: .*}$/.test(line)) return
        const { seat, user } = JSON.parse(line.slice('data: '.length))
        seats.add(seat)
        announce(seat, user)
      })
  }
}

async function inParallel<Item>(items: readonly Item[], use: (item: Item) => Promise<void>): Promise<void> {
  const rest = items.values()
  const work = async (): Promise<void> => {
    for (const item of rest) await use(item)
  }
  await Promise.all(Array.from({ length: PARALLEL_CALLS }, work))
}
