// Selects a scenario's workloads: raw packets for the single-ring engine, or group clients for full nodes, plus
// replicas, slow clients and the clients that check promises, if the plan has them. Each workload has its own random
// stream.

import type { SimHost } from '../host.js'
import { Prng } from '../prng.js'
import type { ReplicaPlan, Scenario } from '../scenario.js'
import { AgreedReplicas } from './agreed-replicas.js'
import { CommittedReplicas } from './committed-replicas.js'
import { ProgramWorkload } from './programs.js'
import { PromiseWorkload } from './promises.js'
import { RawWorkload } from './raw.js'
import { ReplicaWorkload } from './replicas.js'
import { SlowWorkload } from './slow.js'
import type { Workload, WorkloadContext } from './types.js'

export function chooseWorkload(scenario: Scenario, context: WorkloadContext): Workload {
  if (scenario.engine === 'ring') return new RawWorkload(context)
  const { replicas, slow, promiseGapMs } = scenario.workload
  const withStream = (stream: string) => ({ ...context, prng: new Prng(scenario.seed, stream) })
  const workloads: Workload[] = [new ProgramWorkload(context)]
  if (replicas !== undefined) workloads.push(replicaWorkload(withStream('workload of replicas'), replicas))
  if (slow !== undefined) workloads.push(new SlowWorkload(withStream('workload of slow programs'), slow))
  if (promiseGapMs !== undefined) workloads.push(new PromiseWorkload(withStream('workload of promises'), promiseGapMs))
  return workloads.length === 1 ? workloads[0]! : new SeveralWorkloads(workloads)
}

function replicaWorkload(context: WorkloadContext, plan: ReplicaPlan): Workload {
  return plan.committed
    ? new ReplicaWorkload(context, plan, new CommittedReplicas(context, plan))
    : new ReplicaWorkload(context, plan, new AgreedReplicas(context, plan))
}

class SeveralWorkloads implements Workload {
  readonly #workloads: readonly Workload[]

  constructor(workloads: readonly Workload[]) {
    this.#workloads = workloads
  }

  get accepted(): number {
    return this.#workloads.reduce((sum, workload) => sum + workload.accepted, 0)
  }

  hostStarted(now: number, host: SimHost): void {
    for (const workload of this.#workloads) workload.hostStarted(now, host)
  }

  hostLeaving(host: SimHost): void {
    for (const workload of this.#workloads) workload.hostLeaving(host)
  }

  hostEnded(host: SimHost): void {
    for (const workload of this.#workloads) workload.hostEnded(host)
  }

  settled(now: number): void {
    for (const workload of this.#workloads) workload.settled(now)
  }

  stop(): void {
    for (const workload of this.#workloads) workload.stop()
  }

  isDrained(): boolean {
    return this.#workloads.every(workload => workload.isDrained())
  }

  finish(): void {
    for (const workload of this.#workloads) workload.finish()
  }
}
