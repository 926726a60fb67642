// The application on all hosts: the code that each has installed, its directory and its running instance. In: starts of
// processes, and the operator's changes. Out: instances, and checks of what they report and of why they end.

import { basename } from 'node:path'
import type { ReplicaOptions } from '../../../../src/replication/replicate.js'
import { applicationDiskOf, defaultFolderIn } from '../../../../src/replication/storage/default-folder.js'
import type { ReplicaDirectory } from '../../../../src/replication/storage/directory.js'
import type { Client, Host } from '../../coordination/history/deployment.js'
import type { ApplicationSetup } from '../../coordination/history/setup.js'
import type { Stage } from '../../coordination/history/stage.js'
import { SimulatedFiles } from '../../replication/simulated-files.js'
import { Instance, NAME } from './instance.js'
import { Ledger } from './ledger.js'
import { type MachineFaults, SNAPSHOT_STYLES } from './machine.js'

const NODE_FOLDER = '/state/node'
const FOLDER = defaultFolderIn(NODE_FOLDER, NAME)

const OPTIONS: Readonly<Record<ApplicationSetup['mode'], ReplicaOptions>> = {
  defaults: {},
  memory: { memoryOnly: true },
  witness: { fsync: false },
  'fixed voters': { followConfiguration: false },
  'non-voter': { followConfiguration: true },
}

export interface Code {
  /** The `supportedVersion`, or 0 for none. */
  readonly release: number
  readonly holdVersion?: number | undefined
}

export interface Site extends MachineFaults {
  readonly host: Host
  /** What its next instance runs. */
  code: Code
  instance: Instance | undefined
  directory: ReplicaDirectory | undefined
  /** The index of the snapshot that its last instance has stored at a clean close, or 0. */
  closedAt: number
}

export class Application {
  readonly setup: ApplicationSetup
  readonly ledger: Ledger
  readonly sites: readonly Site[]
  /** The sites without the witness. */
  readonly replicas: readonly Site[]
  /** The highest release that has ever been started. */
  newest = 0
  /** The calls of `finalizeUpgrade` that are in progress. */
  finalizing = 0
  /** The version of the last one that has succeeded. */
  finalized = 0
  /** The site whose `apply` may have misbehaved, and whether a replica has logged a difference since. */
  suspect: Site | undefined
  hasReportedDifference = false
  readonly #stage: Stage
  #ids = 0

  constructor(stage: Stage, setup: ApplicationSetup) {
    this.#stage = stage
    this.setup = setup
    this.ledger = new Ledger(stage, setup.refusesCommands)
    this.sites = stage.deployment.hosts.map(host => ({
      ...{ host, code: { release: setup.firstRelease }, instance: undefined, directory: undefined, closedAt: 0 },
      ...{ failsSnapshots: false, defect: undefined },
    }))
    this.replicas = this.sites.filter(({ host }) => host.nodeId !== setup.witness || setup.mode !== 'witness')
  }

  /** True if acknowledged commands survive the failure of all nodes. */
  get isDurable(): boolean {
    return this.setup.mode !== 'memory' && this.setup.mode !== 'witness'
  }

  /** The replicas whose state stems from an `apply` that has misbehaved. */
  get wrong(): readonly Site[] {
    return this.replicas.filter(({ instance }) => instance?.machine.state.isWrong)
  }

  siteOf(nodeId: number): Site {
    return this.sites[nodeId - 1]!
  }

  /** To be called in the process of each new client. */
  started({ cluster, host, name }: Client): void {
    const site = this.siteOf(host.nodeId)
    const { context } = cluster
    const files = (): SimulatedFiles => {
      if (!host.disks.has(NAME)) host.disks.set(NAME, new SimulatedFiles())
      return host.disks.get(NAME)!
    }
    context.isMemoryOnly = false
    Object.assign(applicationDiskOf(cluster), {
      nodeFolder: NODE_FOLDER,
      list: async (path: string) => (path === FOLDER ? (host.disks.get(NAME)?.list() ?? []) : [basename(FOLDER)]),
      filesAt: () => this.#stage.deployment.mount(host, files()),
    })
    const { logger } = context
    context.logger = record => {
      logger?.(record)
      this.#logged(site, record.message)
    }
    cluster.on('stateLost', ({ message }) =>
      this.ledger.check(this.suspect !== undefined, `${name} reports a loss without a cause: ${message}`),
    )
    this.open(site)
  }

  /** To be called in the site's process. */
  open(site: Site): void {
    const [stage, { ledger, setup }] = [this.#stage, this]
    const { host, code, closedAt } = site
    const { release, holdVersion } = code
    const client = host.client!
    const style = stage.prng.pick(SNAPSHOT_STYLES)
    const machine = { ...setup, stage, ledger, name: client.name, nodeId: host.nodeId, release, style, closedAt }
    const instance = new Instance(client, { ...machine, faults: site }, holdVersion, () => ++this.#ids)
    const isReplica = this.replicas.includes(site)
    Object.assign(site, { instance, directory: undefined, closedAt: 0 })
    stage.tell(`${client.name} runs ${isReplica ? JSON.stringify({ ...code, style }) : 'a witness'}`, true)
    this.newest = Math.max(this.newest, release)
    this.reviewVersion()
    instance.open(isReplica ? OPTIONS[setup.mode] : undefined, error => this.#ended(site, instance, error))
  }

  /** To be called when the site's instance has closed cleanly. */
  closed(site: Site): void {
    const { machine, error, lacksLastSnapshot } = site.instance!
    const isStored = error === undefined && !lacksLastSnapshot && !machine.state.isWrong
    if (isStored && this.setup.mode !== 'memory') site.closedAt = machine.applied
  }

  /** A rise may be committed long after the moment that has allowed it. */
  reviewVersion(): void {
    const { ledger, finalizing } = this
    // A finalize does not wait for a voter that has neither a replica nor a recorded directory.
    const counts = ({ host, instance }: Site): boolean =>
      this.#stage.deployment.isVoter(host) &&
      (finalizing === 0 || this.isDurable || (instance!.isRunning && instance!.replica?.state === 'active'))
    const limits = this.replicas.filter(counts).map(({ instance, code }) => {
      const { release, holdVersion = release } = instance ?? code
      return finalizing > 0 ? release : holdVersion
    })
    ledger.allowedVersion = Math.max(ledger.allowedVersion, Math.min(this.newest, ...limits))
  }

  #logged({ instance }: Site, message: string): void {
    if (message.includes('has closed without a snapshot')) {
      instance!.lacksLastSnapshot = true
      this.#stage.count('closes without a snapshot')
    }
    if (!/ differ among | differs from a majority since | has differed from another/.test(message)) return
    const accused = /on node (\d+) differs/.exec(message)?.[1]
    const isWrong = accused === undefined || [this.suspect, ...this.wrong].includes(this.siteOf(Number(accused)))
    const fault = `${instance!.client.name} reports a false difference: ${message}`
    this.ledger.check(this.suspect !== undefined && isWrong, fault)
    this.hasReportedDifference = true
  }

  #ended(site: Site, { client, release, machine }: Instance, { message }: Error): void {
    const isTooOld = message.includes('A version cannot be rolled back') && release < this.ledger.allowedVersion
    const isOutvoted = message.includes('differs from that of a majority') && machine.state.isWrong
    this.ledger.check(isTooOld || isOutvoted, `the replica of ${client.name} ends without a cause: ${message}`)
    this.#stage.count(isTooOld ? 'rollbacks that came too late' : 'outvoted replicas')
    if (isTooOld) site.code = { release: this.newest }
    else site.defect = undefined
  }
}
