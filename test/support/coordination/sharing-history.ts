// A history of clients that share locks, maps and queues while event loops block, daemons freeze, rings break and nodes
// restart. The whole library runs in virtual time, and every choice follows from the seed. In: a seed. Out: counts of
// what has happened. Throws an AssertionError when a promise of docs/reference/coordination.md is broken.

import { ClusterError } from '../../../src/connection/core/errors.js'
import { preloadServices } from '../../../src/node/operations/services.js'
import { FailoverWorkload } from '../whole-nodes/failover.js'
import type { Client } from './history/deployment.js'
import { Faults } from './history/faults.js'
import { GroupWorkload } from './history/groups.js'
import { GuardedWrites } from './history/guarded-writes.js'
import { JobWorkload } from './history/jobs.js'
import { Ledger } from './history/ledger.js'
import { Liveness } from './history/liveness.js'
import { LockWorkload } from './history/locks.js'
import { MapWorkload } from './history/maps.js'
import type { Focus } from './history/setup.js'
import { type Act, Stage, type Tell, type Workload } from './history/stage.js'

const WORKLOADS = { locks: LockWorkload, maps: MapWorkload, queues: JobWorkload, events: GroupWorkload } as const
const FAULTS_MAX = 5
/** The share of faults that the next one may overlap. */
const OVERLAP = 0.35

export class SharingHistory {
  readonly #stage: Stage
  readonly #workloads: readonly Workload[]
  /** The acts that each client has not finished. */
  readonly #running = new Map<Client, number>()
  #isOver = false

  /** `tell` gets the story, line by line. */
  constructor(seed: number, tell?: Tell, focus?: Focus) {
    const stage = new Stage(seed, client => this.#started(client), tell, focus)
    this.#stage = stage
    const { services, engine } = stage.setup
    const workloads: Workload[] = services.map(service => new WORKLOADS[service](stage))
    if (engine !== undefined && services.includes('maps')) {
      workloads.unshift(new Ledger(stage), ...(services.includes('locks') ? [new GuardedWrites(stage)] : []))
    }
    if (engine?.failover) workloads.push(new FailoverWorkload(stage))
    this.#workloads = workloads
  }

  get counts(): Readonly<Record<string, number>> {
    return this.#stage.counts
  }

  async run(): Promise<void> {
    // An import needs the real event loop.
    if (this.#stage.setup.engine?.failover) await preloadServices()
    return this.#stage.run(() => this.#script())
  }

  async #script(): Promise<void> {
    const stage = this.#stage
    const { deployment, prng, scheduler, setup } = stage
    const faults = new Faults(stage, () => {
      for (const workload of this.#workloads) workload.stoppedAll?.()
    })
    stage.tell(JSON.stringify({ ...setup, faults: undefined }), true)
    faults.setClocks()
    for (const host of deployment.hosts) {
      await deployment.start(host)
    }
    await stage.until(() => deployment.isSettled, 'the services do not start')
    const liveness = setup.engine && (await Liveness.start(stage))
    const repairs: Promise<void>[] = []
    for (let left = 1 + prng.int(setup.engine?.faultsMax ?? FAULTS_MAX); left > 0; left--) {
      stage.burst()
      await scheduler.sleep(prng.int(25))
      // If the clients finish during a fault, no later release makes up for one that was dropped.
      this.#isOver = left === 1 && prng.chance(0.5)
      repairs.push(faults.inject().catch(scheduler.fail))
      if (!prng.chance(setup.engine?.overlap ?? OVERLAP)) await repairs.at(-1)
      await scheduler.sleep(prng.int(prng.pick([50, 5000])))
    }
    await Promise.all(repairs)
    await liveness?.finish()
    await this.#finish()
  }

  #started(client: Client): void {
    const { setup, prng } = this.#stage
    for (const workload of this.#workloads) workload.started?.(client)
    const acts = this.#workloads
      .flatMap(({ acts }) => acts)
      .filter(() => !setup.engine || prng.chance(setup.engine.activity))
    this.#running.set(client, acts.length)
    for (const act of acts) this.#repeat(client, act).catch(this.#stage.scheduler.fail)
  }

  async #repeat(client: Client, act: Act): Promise<void> {
    while (!this.#isOver && !client.isEnding) {
      await this.#stage.pause()
      await act(client).catch(error => {
        if (!(error instanceof ClusterError)) throw error
        this.#stage.tell(`${client.name} gets ${error.name}: ${error.message}`)
      })
    }
    this.#running.set(client, this.#running.get(client)! - 1)
  }

  async #finish(): Promise<void> {
    const stage = this.#stage
    const { deployment, scheduler, setup } = stage
    stage.tell('all faults have ended')
    await stage.until(() => deployment.isSettled && !deployment.disturbed.holds, 'the services do not recover')
    this.#isOver = true
    const isIdle = (): boolean => {
      stage.burst()
      return [...this.#running].every(([{ process }, acts]) => acts === 0 || !process.isAlive)
    }
    await stage.until(isIdle, 'clients wait for ever')
    // The leases of lost clients end.
    await scheduler.sleep(Math.max(1000, deployment.disturbed.last + setup.leaseMs + 5000 - stage.now))
    const client = stage.prng.pick(deployment.hosts).client!
    let isFinished = false
    deployment.runIn(client.process, async () => {
      for (const workload of this.#workloads) await workload.finish(client)
      isFinished = true
    })
    await stage.until(() => isFinished, 'the services do not reply')
  }
}
