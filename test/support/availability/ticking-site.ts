// A service that is active on one of three hosts at a time, under the availability manager on real daemons. Agents are
// library clients (ticking-agent.ts), or are started by our daemons. In: a cluster with daemons. Out: which process was
// active when.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { AmfOverview } from '../../../src/failover/manager/explanations/overview.js'
import type { ServiceCluster } from '../testbed/service-cluster.js'
import { type HostProcess, until } from '../testbed/testbed.js'

const AGENT = fileURLToPath(new URL('./ticking-agent.js', import.meta.url))
const COMPONENT = fileURLToPath(new URL('./ticking-component.js', import.meta.url))
export const AMF_TOOL = fileURLToPath(new URL('../../../../bin/corosync-amf', import.meta.url))
const TICKS = 'ticks'
const CHANGE_MS = 60_000
/** Longer than the interval between ticks, even on a busy machine. */
const SILENT_MS = 1000

/** A period in which one process was active. */
export interface Activity {
  readonly node: number
  readonly pid: number
  readonly fromMs: number
  toMs: number
}

export class TickingSite {
  readonly #cluster: ServiceCluster
  readonly #agents = new Map<number, HostProcess>()

  constructor(cluster: ServiceCluster) {
    this.#cluster = cluster
  }

  get #file(): string {
    return join(this.#cluster.testbed.directory, TICKS)
  }

  /** Writes the configuration for daemons that start their own agents. Call it before they start. */
  static configure(directory: string): string {
    const units = [1, 2, 3].map(
      node => `safSu = on-n${node} {
saAmfSUHostedByNode = n${node}
safComp = clock {
saAmfCompCategory = sa_aware
saAmfCompCapability = x_active_or_y_standby
saAmfCompRecoveryOnError = component_failover
saAmfCompInstantiateCmd = ${process.execPath}
saAmfCompInstantiateCmdArgv = ${COMPONENT} ${join(directory, TICKS)} ${node}
saAmfCompCsTypes {
time
}
}
}`,
    )
    const path = join(directory, 'amf.conf')
    writeFileSync(
      path,
      `safAmfCluster = test {
${[1, 2, 3].map(node => `safAmfNode = n${node} {\n}`).join('\n')}
safApp = ticking {
safSg = ticking {
saAmfSGRedundancyModel = 2n
${units.join('\n')}
}
safSi = time {
safCsi = time {
saAmfCSTypeName = time
}
}
}
}
`,
    )
    return path
  }

  startAgent(node: number): void {
    const args = [AGENT, `${node}`, this.#file]
    this.#agents.set(node, this.#cluster.host(node).spawn(process.execPath, args))
  }

  /** The active periods, ordered by start time. */
  get activities(): readonly Activity[] {
    const found = new Map<string, Activity>()
    const text = existsSync(this.#file) ? readFileSync(this.#file, 'latin1') : ''
    for (const line of text.split('\n').slice(0, -1)) {
      const [ms, node, pid] = line.split(' ').map(Number) as [number, number, number]
      const known = found.get(`${node} ${pid}`)
      if (known === undefined) found.set(`${node} ${pid}`, { node, pid, fromMs: ms, toMs: ms })
      else known.toMs = ms
    }
    return [...found.values()]
  }

  /** Resolves when a different process has become active. */
  next(before?: Activity): Promise<Activity> {
    return until(
      `another one to be active than ${JSON.stringify(before)}`,
      CHANGE_MS,
      () => this.activities.find(({ fromMs }) => fromMs > (before?.fromMs ?? 0)),
      () => `${JSON.stringify(this.activities)}\n${[...this.#agents.values()].map(({ stderr }) => stderr).join('\n')}`,
      10,
    )
  }

  /** The overview that corosync-amf prints on the first running host. */
  async #overview(): Promise<AmfOverview | undefined> {
    const [node = 1] = this.#cluster.living
    const { code, stdout } = await this.#cluster.host(node).run(process.execPath, [AMF_TOOL, '--json'])
    return code === 0 ? JSON.parse(stdout) : undefined
  }

  /** Resolves when all living hosts can work, and one is ready to take over. */
  async whole(): Promise<void> {
    const { length } = this.#cluster.living
    let seen = ''
    await until(
      `${length} units that can work`,
      CHANGE_MS,
      async () => {
        const [application] = (await this.#overview())?.applications ?? []
        const units = application?.groups.flatMap(group => group.units) ?? []
        const able = units.filter(({ readiness }) => readiness === 'in_service').length
        seen = `${able} can work, ready: ${application?.instances[0]?.standby}`
        return able === length && application?.instances[0]?.standby.length === 1 ? true : undefined
      },
      () => `${seen}\n${[...this.#agents.values()].map(({ stderr }) => stderr.slice(-500)).join('\n')}`,
    )
  }

  async killAgent(node: number): Promise<void> {
    const agent = (await this.#overview())?.nodes.find(({ name }) => name === `n${node}`)?.agent
    await this.#cluster.host(node).run('kill', ['-KILL', `${agent?.pid}`])
  }

  /** Resolves when no process is active. */
  async silent(): Promise<void> {
    let last = this.activities.at(-1)!.toMs
    let since = performance.now()
    await until('silence', CHANGE_MS, () => {
      const { toMs } = this.activities.at(-1)!
      if (toMs !== last) since = performance.now()
      last = toMs
      return performance.now() - since > SILENT_MS ? true : undefined
    })
  }

  async kill({ node, pid }: Activity): Promise<void> {
    await this.#cluster.host(node).run('kill', ['-KILL', `${pid}`])
  }
}
