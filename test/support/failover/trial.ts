// One cluster of the failover campaign: a site with disks that can fail, a configuration that can be edited, and the
// repairs that end a fault.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import type { AmfOverview } from '../../../src/failover/manager/explanations/overview.js'
import { until } from '../testbed/testbed.js'
import { LoopDisk } from './loop-disk.js'
import { Postgres } from './postgres.js'
import { ADDRESS, AGENT_ADDRESS, REDIS, RedisSite, type SiteKind, type Workload } from './redis-site.js'
import { Sessions } from './sessions.js'

const WAIT_MS = 180_000
const POLL_MS = 700
const STATUS = '127.0.0.1:9644'

const WORKLOADS = {
  redis: (): Workload => REDIS,
  postgres: (): Workload => new Postgres('foreground'),
  pg_ctl: (): Workload => new Postgres('pg_ctl'),
  'sessions in TypeScript': (): Workload => new Sessions('TypeScript'),
  'sessions in C': (): Workload => new Sessions('C'),
}

export interface TrialSetup {
  readonly server: keyof typeof WORKLOADS
  readonly kind: SiteKind
  readonly hasFencing: boolean
  readonly hasPageTimeouts?: boolean
}

export function hasSessions({ server }: TrialSetup): boolean {
  return server.startsWith('sessions')
}

export class Trial {
  readonly setup: TrialSetup
  readonly site: RedisSite
  readonly workload: Workload
  /** The disk of each node's /var/lib/corosync. */
  readonly stateDisks = new Map<number, LoopDisk>()
  /** What `describe` writes. A new `release` restarts the server. */
  readonly settings: { nodes: readonly number[]; monitorMs: number; release: number }

  static async create(setup: TrialSetup): Promise<Trial> {
    const workload = WORKLOADS[setup.server]()
    const options = { workload, statusListen: STATUS, hasPageTimeouts: setup.hasPageTimeouts ?? false }
    return new Trial(setup, await RedisSite.create(setup.kind, options), workload)
  }

  private constructor(setup: TrialSetup, site: RedisSite, workload: Workload) {
    this.setup = setup
    this.site = site
    this.workload = workload
    this.settings = { nodes: site.nodes, monitorMs: 2000, release: 0 }
  }

  get dataDisk(): LoopDisk | undefined {
    return this.workload instanceof Postgres ? this.workload.disk : undefined
  }

  get #disks(): readonly LoopDisk[] {
    return [...this.stateDisks.values(), ...(this.dataDisk ? [this.dataDisk] : [])]
  }

  async start(): Promise<void> {
    const { site, workload } = this
    for (const node of hasSessions(this.setup) ? [] : site.nodes)
      this.stateDisks.set(node, await LoopDisk.mount(site.host(node), '/var/lib/corosync', 128))
    await workload.install?.(site)
    site.power.mountPoint = workload.mountPoint
    site.power.onPowerCut = node => {
      this.stateDisks.get(node)?.thaw()
      this.dataDisk?.thaw()
    }
    this.describe()
    site.start()
    await this.settle()
    const parts = site.observer.partsOn(site.host(await site.serving()))
    assert.equal(
      parts.length,
      1 + [workload.mountPoint, workload.processName].filter(Boolean).length,
      `the observer sees only ${parts}`,
    )
  }

  /** Writes amf.conf on all nodes. Its notification command always hangs. A guide's own file stays as it is. */
  describe(): void {
    if (this.workload.components === undefined) return
    const { site, setup } = this
    const { nodes, monitorMs, release } = this.settings
    const components = this.workload
      .components(setup.hasFencing ? AGENT_ADDRESS : `address = ${ADDRESS}/24`)
      .replace('monitor_interval = 2000', `monitor_interval = ${monitorMs}\nenv = RELEASE=${release}`)
    const hosts = setup.hasFencing
      ? site.fencing
      : `fencing = none\n${site.nodes.map(node => `node = n${node} {\n}\n`).join('')}`
    const service = `nodes = ${nodes.map(node => `n${node}`).join(' ')}\nretry_after = 5000\n${components}`
    site.writeModel(`notify = /bin/sleep 1000\nservice = db {\n${service}\n}\n${hosts}`)
  }

  /** Ends all faults, as a service manager and a technician would, and waits for the agents. */
  async repair(): Promise<void> {
    const { site } = this
    for (const disk of this.#disks) await disk.repair()
    for (const node of site.nodes) {
      site.host(node).heal()
      await site.thaw(node)
      await site.power.on(node)
      await site.host(node).run('rm', ['-f', '/run/broken-stop'])
    }
    await this.#until('all agents to join', () => true)
  }

  /** Resolves when the service runs, and every node can take over. */
  settle(): Promise<void> {
    return this.#until('all nodes to be ready', ({ applications: [service] }) => {
      const isReady = service!.groups[0]!.units.every(({ readiness }) => readiness === 'in_service')
      return isReady && service!.instances[0]!.assignment === 'fully_assigned'
    })
  }

  /** Waits until all nodes agree, twice in a row. It asks the status servers, which costs far less than the tool. */
  async #until(what: string, isWanted: (state: AmfOverview) => boolean): Promise<void> {
    const { site } = this
    let before: number | undefined
    const look = async (): Promise<true | undefined> => {
      // A daemon that was asked to stop may only now have exited.
      for (const node of site.nodes) site.startMissing(node)
      const expected = before
      before = undefined
      const newest = new Set<number | undefined>()
      for (const node of site.nodes) {
        const state = await this.#stateOn(node)
        if (!state?.nodes.every(({ agent, isLeaving }) => agent && !isLeaving) || !isWanted(state)) return undefined
        newest.add(state.events.at(-1)?.number)
      }
      if (newest.size === 1) [before] = newest
      return (before !== undefined && before === expected && (await site.haveVotes())) || undefined
    }
    await until(what, WAIT_MS, look, undefined, POLL_MS)
  }

  async #stateOn(node: number): Promise<AmfOverview | undefined> {
    const host = this.site.host(node)
    const file = `${host.directory}/availability.json`
    const { code } = await host.run('curl', ['-sf', '--noproxy', '*', '-o', file, `http://${STATUS}/availability.json`])
    const report = code === 0 ? JSON.parse(readFileSync(file, 'utf8')) : {}
    return report.isCurrent && !report.forming ? report : undefined
  }

  async down(): Promise<void> {
    for (const disk of this.#disks) disk.thaw()
    await this.site.down()
  }
}
