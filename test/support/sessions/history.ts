// A history of clients with sessions, while servers, clients and the network fail. In: a seed. Out: counts of what has
// happened. Throws an AssertionError when a guarantee of spec/sessions.md is broken.

import assert from 'node:assert/strict'
import { encodeWith } from '../../../src/connection/codecs/codecs.js'
import { loadedReplicas } from '../../../src/coordination/service/service-replica.js'
import { SESSIONS_STATE, type SessionTable } from '../../../src/coordination/sessions/state.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import type { Host } from '../coordination/history/deployment.js'
import { Liveness } from '../coordination/history/liveness.js'
import type { Focus } from '../coordination/history/setup.js'
import type { Tell } from '../coordination/history/stage.js'
import { SessionFaults } from './faults.js'
import { SessionJobs } from './jobs.js'
import { SessionLocks } from './locks.js'
import { SessionMaps } from './maps.js'
import { type SessionWorkload, Site, type Worker } from './site.js'
import { observeTables } from './table-observer.js'
import { SessionTransfers } from './transfers.js'

const WORKLOADS = { locks: SessionLocks, maps: SessionMaps, queues: SessionJobs } as const
const FAULTS_MAX = 3
/** The share of faults that the next one may overlap. */
const OVERLAP = 0.4
/** An unused session ends within its lease and this time. */
const EXPIRY_MS = 5000

export class SessionHistory {
  readonly #site: Site
  readonly #faults: SessionFaults
  readonly #workloads: readonly SessionWorkload[]
  /** The acts that each client has not finished. */
  readonly #busy = new Map<Worker, number>()
  #isOver = false

  /** `tell` gets the story, line by line. */
  constructor(seed: number, tell?: Tell, focus?: Focus) {
    const site = new Site(seed, tell, focus)
    this.#site = site
    this.#faults = new SessionFaults(site, () => this.#spawn())
    this.#workloads = site.transfers
      ? [new SessionTransfers(site)]
      : site.stage.setup.services.flatMap(service => (service === 'events' ? [] : new WORKLOADS[service](site)))
  }

  get counts(): Readonly<Record<string, number>> {
    return this.#site.stage.counts
  }

  run(): Promise<void> {
    const restore = observeTables(this.#site)
    return this.#site.stage.run(() => this.#script()).finally(restore)
  }

  async #script(): Promise<void> {
    const { stage, isTolerable, maxLeaseMs } = this.#site
    const { deployment, prng, scheduler, setup } = stage
    stage.tell(JSON.stringify({ ...setup, faults: undefined, isTolerable, maxLeaseMs }), true)
    if (isTolerable) stage.count('histories of tolerable faults')
    this.#faults.nodes.setClocks()
    for (const host of deployment.hosts) await deployment.start(host)
    await this.#recovered()
    await this.#runOn(deployment.hosts[0]!, (workload, cluster) => workload.prepare?.(cluster))
    const liveness = setup.engine && (await Liveness.start(stage, maxLeaseMs))
    for (let left = prng.pick([2, 3]); left > 0; left--) await this.#spawn()
    const repairs: Promise<void>[] = []
    for (let left = 1 + prng.int(FAULTS_MAX); left > 0; left--) {
      stage.burst()
      await scheduler.sleep(prng.int(40))
      // If the clients finish during a fault, no later release makes up for one that was dropped.
      this.#isOver = left === 1 && prng.chance(0.3)
      if (this.#site.endsSessions) repairs.push(this.#faults.endSession().catch(scheduler.fail))
      repairs.push(this.#faults.inject().catch(scheduler.fail))
      if (isTolerable || !prng.chance(OVERLAP)) await repairs.at(-1)
      if (isTolerable) await this.#recovered()
      await scheduler.sleep(isTolerable ? 2000 : prng.int(prng.pick([50, 3000])))
    }
    await Promise.all(repairs)
    await liveness?.finish()
    await this.#finish()
  }

  #spawn(): Promise<void> {
    // Every second worker has a thread, which gives up during the longer freezes.
    const { workers, stage, maxLeaseMs } = this.#site
    const hasThread = workers.length % 2 === 1 && stage.setup.services.includes('queues')
    return this.#site.spawn(
      worker => {
        const acts = this.#workloads.flatMap(({ acts }) => acts)
        this.#busy.set(worker, acts.length)
        for (const act of acts) this.#repeat(worker, act).catch(this.#site.stage.scheduler.fail)
      },
      hasThread ? maxLeaseMs / 2 : undefined,
    )
  }

  async #repeat(worker: Worker, act: (worker: Worker) => Promise<void>): Promise<void> {
    while (!this.#isOver && !worker.isClosing) {
      await this.#site.stage.pause()
      await act(worker).catch(error => this.#site.failed(worker, error))
    }
    this.#busy.set(worker, this.#busy.get(worker)! - 1)
  }

  #recovered(): Promise<void> {
    const { stage } = this.#site
    const { deployment } = stage
    const isActive = ({ keeper }: Host): boolean =>
      stage.setup.services.every(service => loadedReplicas(keeper!.cluster).get(service)!.isActive)
    return stage.until(() => {
      deployment.review()
      return deployment.isSettled && !deployment.disturbed.holds && deployment.hosts.every(isActive)
    }, 'the services do not recover')
  }

  async #runOn({ keeper }: Host, act: (workload: SessionWorkload, cluster: Cluster) => unknown): Promise<void> {
    const { stage } = this.#site
    let isFinished = false
    stage.deployment.runIn(keeper!.process, async () => {
      for (const workload of this.#workloads) await act(workload, keeper!.cluster)
      isFinished = true
    })
    await stage.until(() => isFinished, 'the services do not reply')
  }

  #tablesOf({ keeper }: Host): readonly SessionTable[] {
    return this.#site.stage.setup.services.map(service => loadedReplicas(keeper!.cluster).get(service)!.sessions!)
  }

  async #finish(): Promise<void> {
    const site = this.#site
    const { stage } = site
    const { hosts } = stage.deployment
    stage.tell('all faults have ended')
    this.#isOver = true
    await this.#recovered()
    const isIdle = (): boolean => {
      stage.burst()
      return site.running.every(worker => this.#busy.get(worker) === 0)
    }
    await stage.until(isIdle, 'clients wait for ever')
    await stage.scheduler.sleep(site.maxLeaseMs + EXPIRY_MS)
    const stateOf = (host: Host): string =>
      `${this.#tablesOf(host).map(({ state }) => encodeWith(SESSIONS_STATE, state))}`
    const agreement = (): Promise<void> =>
      stage.until(() => new Set(hosts.map(stateOf)).size === 1, 'the replicas have different sessions')
    await agreement()
    for (const host of hosts) await this.#runOn(host, (workload, cluster) => workload.verify(cluster))
    await Promise.all(site.running.map(worker => this.#faults.end(worker, false)))
    await stage.scheduler.sleep(100)
    // A lost token delays the last commands on some replicas.
    await agreement()
    const [left] = hosts.flatMap(host => this.#tablesOf(host)).flatMap(table => [...table.values()])
    assert.ok(left === undefined, `a session of ${left?.label} outlives its client`)
  }
}
