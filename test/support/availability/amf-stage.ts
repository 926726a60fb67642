// The availability manager on nodes of the fake ring, with real programs as components. Each writes what happens to it
// into one file, a line for each event.

import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { mock } from 'node:test'
import { fileURLToPath } from 'node:url'
import { AmfAgent } from '../../../src/failover/agent/agent.js'
import { RingChangeTime } from '../../../src/failover/agent/leases/lease-times.js'
import { amfServiceOf } from '../../../src/failover/agent/manager-service.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { keepReplica } from '../../../src/node/operations/services.js'
import { fakeCluster, runUntil, turn } from '../library/fake-cluster.js'
import { FakeCpg } from '../library/fake-cpg.js'
import { WAIT_MS } from '../processes/eventually.js'
import { amfModel, readModel, type ShortModel } from './amf-models.js'

/** `program`: of test/support. It gets the file to write to. `component`: further lines of its configuration. */
export interface StagedModel extends Partial<Omit<ShortModel, 'component'>> {
  readonly program: string
  readonly component?: string
}

export class AmfStage {
  readonly cpg = new FakeCpg()
  readonly agents: readonly AmfAgent[]
  readonly #clusters: readonly Cluster[]
  readonly #folder = mkdtempSync(join(tmpdir(), 'amf-stage-'))
  /** No lease may expire because the machine is slow. */
  readonly #longLeases = mock.method(RingChangeTime.prototype, 'follow', async function (this: RingChangeTime) {
    this.ms = WAIT_MS
  })

  /**
   * Places one unit on each node: u1 on n1, and so on. `model` may instead be a function that returns any `amf.conf`;
   * its argument produces the lines that start a program.
   */
  constructor(nodes: number, model: StagedModel | ((commandOf: (program: string) => string) => string)) {
    const ids = Array.from({ length: nodes }, (_, i) => i + 1)
    this.#clusters = ids.map(id => fakeCluster(this.cpg, id, { configured: ids }).cluster)
    this.cpg.reconfigure([ids])
    this.agents = this.#clusters.map(
      (cluster, i) =>
        new AmfAgent(
          amfServiceOf(cluster),
          `n${i + 1}`,
          service => keepReplica(cluster, service),
          this.socketOf(i + 1),
        ),
    )
    const configured =
      typeof model === 'function'
        ? readModel(model(program => this.#commandOf(program)))
        : amfModel({
            group: 'saAmfSGRedundancyModel=2n',
            units: ids.map(id => `n${id}`),
            work: ['w'],
            ...model,
            component: `${this.#commandOf(model.program)}\n${model.component ?? ''}`,
          })
    // After the startup timeout, the fastest unit would get the work instead of the first one.
    for (const agent of this.agents) agent.load({ ...configured, startupTimeoutMs: WAIT_MS }).catch(() => {})
  }

  #commandOf(program: string): string {
    const script = fileURLToPath(new URL(`${program}.js`, import.meta.url))
    return `saAmfCompInstantiateCmd=${process.execPath}\nsaAmfCompInstantiateCmdArgv=${script} ${this.#file}`
  }

  /** The socket path of the agent on that node. */
  socketOf(nodeId: number): string {
    return join(this.#folder, `n${nodeId}.sock`)
  }

  get #file(): string {
    return join(this.#folder, 'log')
  }

  /** Only complete lines: the file is empty between its creation and the first write. */
  get lines(): readonly string[] {
    return existsSync(this.#file) ? readFileSync(this.#file, 'latin1').split('\n').slice(0, -1) : []
  }

  /** Waits for the first line that matches the pattern, skipping the first `after` lines. */
  async until(pattern: RegExp, after = 0): Promise<RegExpExecArray> {
    const find = (): string | undefined => this.lines.slice(after).find(line => pattern.test(line))
    await runUntil(this.cpg, find)
    return pattern.exec(find()!)!
  }

  /** Waits until the manager has no pending orders. */
  async idle(): Promise<void> {
    const isBusy = () => {
      const { components, parts } = this.agents[0]!.manager.state!
      return [...components.values(), ...parts.values()].some(({ order }) => order !== undefined)
    }
    await turn(this.cpg)
    await runUntil(this.cpg, () => !isBusy())
  }

  /** Runs the ring until the promise settles. */
  async settled<Result>(promise: Promise<Result>): Promise<Result> {
    let isSettled = false
    const settle = () => {
      isSettled = true
    }
    promise.then(settle, settle)
    await runUntil(this.cpg, () => isSettled)
    return promise
  }

  async close(): Promise<void> {
    this.#longLeases.mock.restore()
    await this.settled(Promise.all(this.#clusters.map(cluster => cluster.close())))
    // Components may still log their SIGTERM, which must not create a file during the removal.
    renameSync(this.#folder, `${this.#folder}.closed`)
    rmSync(`${this.#folder}.closed`, { recursive: true })
  }
}
