// Simulated hosts for a test that scripts its own faults, in virtual time.

import type { Lock, LockOptions } from '../../../../src/coordination/locks/api.js'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import type { Client, Host } from './deployment.js'
import type { EngineSetup, Focus, Setup } from './setup.js'
import { Stage } from './stage.js'

const FOCUS: Focus = { nodes: [1, 2, 3], tokenMs: 3000, isAgreedOnly: false, isDurable: false, reusesPids: false }

/** The real engine with its fast path, on a fast network without loss. */
export const PLAIN_ENGINE: EngineSetup = {
  ...{ usesFastPath: true, heldLevel: undefined, delayMs: 0.1, loss: 0, syncMs: 1, largeState: undefined },
  ...{ triggers: [], skipsSeries: false, activity: 1, faultsMax: 0, overlap: 0 },
}

/** By default, three clients of daemons. */
export class Fixture {
  readonly stage: Stage
  readonly hosts: readonly [Host, Host, Host]

  constructor(service: Setup['services'][number], focus: Focus = {}, started = (_client: Client): void => {}) {
    this.stage = new Stage(1, started, undefined, { ...FOCUS, kind: 'daemon', services: [service], ...focus })
    this.hosts = this.stage.deployment.hosts as [Host, Host, Host]
  }

  play(script: () => Promise<void>): Promise<void> {
    const { stage } = this
    return stage.run(async () => {
      await this.start()
      await this.sleep(1000)
      await script()
    })
  }

  async on<Result>({ client }: Host, act: (cluster: Cluster) => Promise<Result>): Promise<Result> {
    let result: Result | undefined
    await this.stage.deployment.runIn(client!.process, async () => {
      result = await act(client!.cluster)
    })
    return result!
  }

  async lock(host: Host, options?: LockOptions): Promise<{ lock: Lock; grantedAt: number; lostAt: () => number }> {
    return this.on(host, async cluster => {
      const lock = await cluster.lock('a', options)
      let lostAt = Number.POSITIVE_INFINITY
      lock.signal.addEventListener('abort', () => {
        lostAt = this.stage.now
      })
      return { lock, grantedAt: this.stage.now, lostAt: () => lostAt }
    })
  }

  sleep(ms: number): Promise<void> {
    return this.stage.scheduler.sleep(ms)
  }

  /** Cuts the power of all running hosts. */
  stopAll(): void {
    for (const host of this.hosts) if (host.daemon !== undefined) this.stage.deployment.cutPower(host)
  }

  /** Resolves when these hosts have the state. */
  async start(hosts: readonly Host[] = this.hosts): Promise<void> {
    for (const host of hosts) await this.stage.deployment.start(host)
    await this.stage.until(() => hosts.every(({ keeper }) => keeper?.isSettled), 'the services do not start')
  }

  async block({ client }: Host, ms: number): Promise<void> {
    this.stage.scheduler.block(client!.process)
    await this.sleep(ms)
    this.stage.scheduler.unblock(client!.process, true)
  }
}
