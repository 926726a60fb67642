// One call of `replicate()` or `witness()` in the process of a node, and its clients. In: the code that is deployed on
// its host. Out: commands, their outcomes for the ledger, and what the replica has reported.

import { ClusterError } from '../../../../src/connection/core/errors.js'
import { type Replica, type ReplicaOptions, replicate } from '../../../../src/replication/replicate.js'
import { type Witness, witness } from '../../../../src/replication/witness.js'
import type { Client } from '../../coordination/history/deployment.js'
import type { Stage } from '../../coordination/history/stage.js'
import type { Ledger } from './ledger.js'
import { Cells, type MachineOptions, Refusal } from './machine.js'

export const NAME = 'cells'
/** These clients are busy around each fault. One more submits all the time, with this mean pause. */
const BURSTING_CLIENTS = 2
const PAUSE_MS = 500
const ABORTS_MS = [0, 0.3, 2, 50, 2000] as const

export class Instance {
  readonly client: Client
  readonly machine: Cells
  readonly release: number
  readonly holdVersion: number | undefined
  replica: Replica<number | Promise<number>> | undefined
  /** Why it has ended, or has not started. */
  error: Error | undefined
  /** True once the application has begun to close it. */
  isClosing = false
  /** It has warned that its next start replays commands. */
  lacksLastSnapshot = false
  /** When each pending command was submitted. */
  readonly pending = new Map<number, number>()
  readonly #stage: Stage
  readonly #ledger: Ledger
  readonly #nextId: () => number
  #opening: Promise<Witness | Replica<unknown> | undefined> | undefined

  constructor(client: Client, machine: MachineOptions, holdVersion: number | undefined, nextId: () => number) {
    this.client = client
    this.machine = new Cells(machine)
    this.release = machine.release
    this.holdVersion = holdVersion
    this.#stage = machine.stage
    this.#ledger = machine.ledger
    this.#nextId = nextId
  }

  get isRunning(): boolean {
    const { client } = this
    return client.host.client === client && !client.isEnding && !this.isClosing && this.error === undefined
  }

  /** To be called in its process. `options` is undefined for a witness. */
  open(options: ReplicaOptions | undefined, ended: (error: Error) => void): void {
    const { client, holdVersion } = this
    const onEnd = (error: Error | undefined): undefined => {
      if (error === undefined || !this.isRunning) return
      this.error = error
      this.#stage.tell(`the replica of ${client.name} ends: ${error.message}`, true)
      ended(error)
    }
    const start = async (options: ReplicaOptions): Promise<Replica<unknown>> => {
      const hold = holdVersion === undefined ? {} : { holdVersion }
      this.replica = await replicate(client.cluster, NAME, this.machine, { ...options, ...hold, onEnd })
      const { scheduler, prng } = this.#stage
      for (let i = 0; i < BURSTING_CLIENTS; i++) this.#work(() => this.#stage.pause()).catch(scheduler.fail)
      this.#work(() => scheduler.sleep(prng.exponential(PAUSE_MS))).catch(scheduler.fail)
      return this.replica as Replica<unknown>
    }
    this.#opening = (options ? start(options) : witness(client.cluster, NAME, { onEnd })).catch(onEnd)
  }

  /** Closes only the replica. To be called in its process. */
  async close(): Promise<void> {
    const opened = await this.#opening
    this.isClosing = true
    await opened?.close()
  }

  async #work(pause: () => Promise<void>): Promise<void> {
    const { prng, scheduler } = this.#stage
    for (await pause(); this.isRunning; await pause()) {
      if (prng.chance(0.1)) await this.read()
      else if (prng.chance(0.8)) await this.submit()
      else {
        const aborter = new AbortController()
        scheduler.after(prng.float() * prng.pick(ABORTS_MS), this.client.process, () => aborter.abort())
        await this.submit(aborter.signal)
      }
    }
  }

  /** Resolves with the id of the command if it is acknowledged. */
  async submit(signal?: AbortSignal): Promise<number | undefined> {
    const { name } = this.client
    const id = this.#nextId()
    let result: number | undefined
    this.pending.set(id, this.#stage.now)
    try {
      result = await this.replica!.submit(`${id}`, signal && { signal })
    } catch (error) {
      if (!(error instanceof Refusal)) {
        const { applied, message } = error as ClusterError
        this.#ledger.check(applied !== undefined, `an error of ${name} does not say whether it was applied: ${message}`)
        this.#stage.report(`failed commands (applied: ${applied})`, `${name} gets for id ${id}: ${message}`)
        if (applied === 'no') this.#ledger.notApplied(id)
        return undefined
      }
    } finally {
      this.pending.delete(id)
    }
    this.#ledger.settled(name, id, result, this.machine.state.isWrong)
    this.#stage.occurred('acknowledgements', this.client.host.nodeId)
    return id
  }

  /** Resolves with false if the replica does not serve. */
  async read(): Promise<boolean> {
    const { acknowledged } = this.#ledger
    try {
      await this.replica!.sync()
    } catch (error) {
      if (error instanceof ClusterError) return false
      throw error
    }
    const fault = `the acknowledged command ${acknowledged} is lost on ${this.client.name}`
    this.#ledger.check(this.machine.state.index >= acknowledged, fault)
    return true
  }
}
