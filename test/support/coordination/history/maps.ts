// Clients of maps: single keys, transactions with watches, and entries that expire.

import type { Client } from './deployment.js'
import { Lifetimes } from './lifetimes.js'
import { Registers } from './registers.js'
import { mayForget } from './setup.js'
import type { Act, Stage, Workload } from './stage.js'
import { ACCOUNTS, Transactions } from './transactions.js'
import { Watches } from './watches.js'

/** The checks of one state. Without disks, a stop of all nodes begins another. */
class MapState {
  readonly registers: Registers
  readonly transactions: Transactions
  readonly watches: Watches
  readonly lifetimes: Lifetimes

  constructor(stage: Stage) {
    this.registers = new Registers(stage)
    this.transactions = new Transactions(stage)
    this.watches = new Watches(stage, ACCOUNTS)
    this.lifetimes = new Lifetimes(stage)
  }
}

export class MapWorkload implements Workload {
  readonly acts: readonly Act[]
  readonly #stage: Stage
  readonly #states: MapState[]

  constructor(stage: Stage) {
    const { prng } = stage
    this.#stage = stage
    this.#states = [new MapState(stage)]
    const oneOf =
      (...acts: readonly ((state: MapState, client: Client) => Promise<void>)[]): Act =>
      client =>
        prng.pick(acts)(this.#state, client)
    this.acts = [
      oneOf(({ registers }, client) => (prng.chance(0.4) ? registers.read(client) : registers.write(client))),
      oneOf(
        ({ transactions }, client) => (prng.chance(0.2) ? transactions.read(client) : transactions.transact(client)),
        ({ transactions }, client) => transactions.transact(client),
        ({ watches }, client) => watches.watch(client),
      ),
      oneOf(
        ({ lifetimes }, client) => lifetimes.add(client),
        ({ lifetimes }, client) => lifetimes.checkOne(client),
        ({ lifetimes }, client) => lifetimes.checkOne(client),
        ({ lifetimes }, client) => lifetimes.announce(client),
      ),
    ]
  }

  get #state(): MapState {
    return this.#states.at(-1)!
  }

  stoppedAll(): void {
    const { setup } = this.#stage
    if (mayForget(setup)) this.#states.push(new MapState(this.#stage))
    else if (setup.hasWrongClocks) this.#state.lifetimes.stoppedWithWrongClocks()
  }

  async finish(client: Client): Promise<void> {
    const { registers, transactions, lifetimes } = this.#state
    await Promise.all([registers.read(client, 'x'), registers.read(client, 'y'), transactions.read(client)])
    await lifetimes.finish(client)
    for (const { registers, transactions, watches } of this.#states) {
      for (const calls of [registers.calls.x, registers.calls.y, transactions.calls]) {
        if (calls.verify()) this.#stage.count('linearizable objects')
      }
      watches.verify(transactions.revisions)
    }
  }
}
