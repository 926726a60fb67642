// The faults of a session history: those of nodes (../coordination/history/faults.ts), of the clients' network, and of
// clients. Each resolves when it is repaired.

import { ClusterError } from '../../../src/connection/core/errors.js'
import { calledReplica } from '../../../src/coordination/calls/services.js'
import { listedSessionId } from '../../../src/coordination/sessions/session-list.js'
import { endSession } from '../../../src/node/operations/sessions.js'
import type { Host } from '../coordination/history/deployment.js'
import { Faults } from '../coordination/history/faults.js'
import type { SimulatedHost } from '../simulation/scheduler.js'
import type { Route } from '../simulation/tcp.js'
import type { Site, Worker } from './site.js'

export class SessionFaults {
  readonly nodes: Faults
  readonly #site: Site
  readonly #spawn: () => Promise<void>

  constructor(site: Site, spawn: () => Promise<void>) {
    this.#site = site
    this.#spawn = spawn
    this.nodes = new Faults(site.stage, () => {})
  }

  async inject(): Promise<void> {
    const { stage, isTolerable, running, maxLeaseMs } = this.#site
    const { prng } = stage
    if (prng.chance(0.45)) return this.nodes.inject()
    const host = prng.pick(stage.deployment.hosts)
    const node = `node ${host.nodeId}`
    const ms = Math.ceil(prng.pick([300, 2000, maxLeaseMs, maxLeaseMs + 3000]) * prng.between(0.7, 1.3))
    const faults: (() => Promise<unknown>)[] = [
      () => this.#disturb(node, host, ms),
      () => this.#isolate(host, ms),
      () => Promise.all([this.#disturb(node, host, ms), this.#isolate(host, ms)]),
    ]
    if (running.length > 0) {
      const worker = prng.pick(running)
      const ofClient = [() => this.#disturb(worker.name, worker.process.host, ms), () => this.#freeze(worker, ms)]
      const aimed = ofClient.map(fault => () => this.#afterRequests(worker, fault))
      if (stage.setup.faults.includes('stopAll')) faults.push(() => this.#stopAllUnnoticed(worker, ms))
      faults.push(() => this.#replace(worker), ...(isTolerable ? [] : [...ofClient, ...aimed]))
    }
    await prng.pick(faults)()
    stage.burst()
  }

  /** An administrator ends a session through any node, preferably that of a holder, while a request is in flight. */
  async endSession(): Promise<void> {
    const { stage, network, running } = this.#site
    const { prng, deployment } = stage
    await stage.scheduler.sleep(prng.pick([0, 0, 30, 1500]))
    if (running.length > 0 && prng.chance(0.5)) await network.nextWrite(prng.pick(running).process.host, 1000)
    const { keeper } = prng.pick(deployment.hosts)
    if (!keeper?.process.isAlive) return
    const service = prng.pick(stage.setup.services)
    const { sessions, machine } = calledReplica(keeper.cluster, service)
    const all = [...(sessions?.values() ?? [])]
    if (all.length === 0) return
    const session = all.find(({ id }) => machine.stakeOf(sessions!.ownerOf(id)) === 'leased') ?? prng.pick(all)
    // The node may be killed before it has a result.
    deployment.runIn(keeper.process, () =>
      endSession(keeper.cluster, listedSessionId(service, session), () => {}).catch(error =>
        this.#site.check(error instanceof ClusterError, `session.end fails with ${error}`),
      ),
    )
  }

  /** Closes or kills the client. */
  async end(worker: Worker, isKilled: boolean): Promise<void> {
    const { stage } = this.#site
    stage.fault(isKilled ? 'killed clients' : 'closed clients', `${worker.name} ${isKilled ? 'is killed' : 'closes'}`)
    worker.isClosing = true
    if (!isKilled) await stage.deployment.runIn(worker.process, () => worker.client.close())
    worker.process.kill()
  }

  /** Repeats the fault, each time between a request and its reply. */
  async #afterRequests({ process }: Worker, fault: () => Promise<void>): Promise<void> {
    const { stage, network } = this.#site
    for (let left = 1 + stage.prng.int(3); left > 0; left--) {
      await network.nextWrite(process.host, 1000)
      stage.burst()
      await fault()
    }
  }

  /** The client cannot learn that its locks are gone. */
  async #stopAllUnnoticed({ name, process }: Worker, ms: number): Promise<void> {
    const { stage, network } = this.#site
    stage.fault('TCP cuts', `TCP cuts to ${name} for ${ms} ms`)
    await Promise.all([network.cut((_, to) => to === process.host, ms), this.nodes.inject('stopAll')])
  }

  async #replace(worker: Worker): Promise<void> {
    await Promise.all([this.end(worker, this.#site.stage.prng.chance(0.5)), this.#spawn()])
  }

  async #disturb(name: string, host: SimulatedHost, ms: number): Promise<void> {
    const { stage, network } = this.#site
    const { prng } = stage
    const way = prng.pick(['from', 'to', 'from and to'])
    const route: Route = (from, to) => (way !== 'to' && from === host) || (way !== 'from' && to === host)
    const kind = prng.pick(['cuts', 'cuts', 'delays', 'resets'])
    stage.fault(`TCP ${kind}`, `TCP ${kind} ${way} ${name} for ${ms} ms`)
    if (kind === 'cuts') await network.cut(route, ms)
    else if (kind === 'delays') await network.slowDown(route, prng.pick([100, 600, 2500]), ms)
    else network.reset(route)
  }

  async #isolate({ nodeId }: Host, ms: number): Promise<void> {
    const { stage } = this.#site
    stage.fault('partitions', `node ${nodeId} is partitioned from its peers for ${ms} ms`)
    stage.deployment.ring.partition([[nodeId]])
    await stage.scheduler.sleep(ms)
    stage.deployment.ring.partition([])
  }

  async #freeze({ name, process }: Worker, ms: number): Promise<void> {
    const { stage } = this.#site
    if (process.isBlocked) return
    stage.fault('frozen clients', `${name} freezes for ${ms} ms`)
    stage.scheduler.block(process)
    await stage.scheduler.sleep(ms)
    stage.scheduler.unblock(process, stage.prng.chance(0.5))
  }
}
