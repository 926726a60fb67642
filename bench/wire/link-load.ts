// The load on a ring: one client of link-load.c on each node. A flood never ends, because the backlog of a daemon on a
// slow link can take minutes to drain.

import { compileClient } from '../../test/support/testbed/clients.js'
import { type Host, type HostProcess, pause } from '../../test/support/testbed/testbed.js'
import { lineOf, linesOf, ready } from '../network.js'
import { median } from '../readings.js'
import type { Reading } from './rows.js'

let compiled: string | undefined

export class LinkLoad {
  readonly #clients: readonly HostProcess[]

  constructor(hosts: readonly Host[]) {
    compiled ??= compileClient('link-load', ['cpg'])
    const program = compiled
    this.#clients = hosts.map(host => host.spawn(program, [`${hosts.length}`]))
  }

  async joined(): Promise<void> {
    await Promise.all(this.#clients.map(ready))
  }

  async stop(): Promise<void> {
    await Promise.all(this.#clients.map(client => client.stop('SIGKILL')))
  }

  /** Starts a flood on the first node. */
  flood(): void {
    this.#clients[0]!.child.stdin!.write('f')
  }

  /** The MB/s that the last node receives in the next `seconds`. */
  async throughput(seconds: number): Promise<Reading> {
    const [before] = await Promise.all([this.#count(), pause(seconds * 1000)])
    const after = await this.#count()
    return this.#reading((after.bytes - before.bytes) / (after.atMs - before.atMs) / 1000)
  }

  /**
   * The median latency at the sending nodes, which take turns, in ms. Messages are sent at fixed intervals: one that
   * waited for its predecessor would always just miss the token.
   */
  async latency(messages: number, intervalMs: number, senders: readonly number[]): Promise<Reading> {
    const turns = Array.from({ length: messages }, (_, i) => this.#clients[senders[i % senders.length]! - 1]!)
    const startMs = performance.now()
    for (const [i, client] of turns.entries()) {
      client.child.stdin!.write('p')
      await pause(Math.max(0, startMs + (i + 1) * intervalMs - performance.now()))
    }
    for (const client of new Set(turns))
      await lineOf(client, 'latency', turns.filter(each => each === client).length - 1)
    return this.#reading(median(this.#clients.flatMap(client => linesOf(client, 'latency').flat())))
  }

  async #count(): Promise<{ atMs: number; bytes: number }> {
    const receiver = this.#clients.at(-1)!
    receiver.child.stdin!.write('c')
    const [atMs = 0, bytes = 0] = await lineOf(receiver, 'count', linesOf(receiver, 'count').length)
    return { atMs, bytes }
  }

  #reading(value: number): Reading {
    const departures = this.#clients.flatMap(client => linesOf(client, 'left'))
    return { value, note: departures.length > 0 ? 'members lost' : undefined }
  }
}
