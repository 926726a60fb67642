// The hosts of a history, with their daemons, coordination servers, clients and disks. In: starts, stops and faults.
// Out: clients, each with a record of what has happened to it, in which the checks look for documented causes.

import { once } from 'node:events'
import { HAND_OVER_MS } from '../../../../src/connection/core/departure.js'
import { ClosedError, ClusterError } from '../../../../src/connection/core/errors.js'
import { RING_TIMER_KEYS, SLOW_NODES_KEY } from '../../../../src/connection/core/ring-change-time.js'
import { COORDINATION_CALLS } from '../../../../src/coordination/calls/table.js'
import { LEASE_REST_MS } from '../../../../src/coordination/leases/lease.js'
import { CoordinationServer } from '../../../../src/coordination/server/server.js'
import { storageOf } from '../../../../src/coordination/storage/service-storage.js'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import { keepReplica } from '../../../../src/node/operations/services.js'
import { FIRST_WITNESS } from '../../../../src/replication/consensus/replica-id.js'
import { ReplicaDirectory } from '../../../../src/replication/storage/directory.js'
import type { StorageFiles } from '../../../../src/replication/storage/files.js'
import type { Prng } from '../../../../src/sim/prng.js'
import { type ListedNodes, ListedNodesMap } from '../../library/listed-nodes.js'
import { SimulatedFiles } from '../../replication/simulated-files.js'
import { EngineRing, type EngineRingOptions } from '../../simulation/engine-ring.js'
import { SimulatedRing } from '../../simulation/ring.js'
import { type Scheduler, type SimulatedHost, SimulatedProcess } from '../../simulation/scheduler.js'
import { SimulatedSockets } from '../../simulation/sockets.js'
import type { Daemon, Ring, RingChange } from '../../simulation/types.js'
import { Periods } from './periods.js'
import { type EngineSetup, mayForget, type Setup } from './setup.js'

/** A holder renews its lease about once a second. */
export const RENEWAL_MS = 2000
const RETRY_MS = 100
const START_OF_TIME = Date.UTC(2026, 0, 1)

export class Client {
  readonly host: Host
  readonly process: SimulatedProcess
  readonly cluster: Cluster
  /** Periods in which the client's ring lacks a majority, or its daemon, its server or its known state is gone. */
  readonly cutOff: Periods
  /** The part of `cutOff` that a stop or a restart has caused. */
  readonly interrupted: Periods
  /** Periods in which its commands cannot be committed, for a cause other than its own event loop. */
  readonly stalled: Periods
  /** Periods in which its daemon or its coordination server is frozen. */
  readonly unserved: Periods
  readonly serverBlocked: Periods
  readonly blocked: Periods
  /** Periods in which its daemon or server is frozen, or its ring is stalled or lacks a majority. */
  readonly unreachable: Periods
  readonly inMinority: Periods
  /** A number that is unique among the clients of a history, unlike the process id. */
  readonly number: number
  /** True once the client is closing its cluster, or its daemon has exited. */
  isEnding = false
  /** When its process exited, if its node was running. */
  exitedAt: number | undefined

  constructor(host: Host, scheduler: Scheduler, cluster: Cluster, number: number) {
    this.number = number
    this.host = host
    this.process = scheduler.current!
    this.cluster = cluster
    this.cutOff = new Periods(scheduler)
    this.interrupted = new Periods(scheduler)
    this.stalled = new Periods(scheduler)
    this.serverBlocked = new Periods(scheduler)
    this.unserved = new Periods(scheduler)
    this.unreachable = new Periods(scheduler)
    this.blocked = new Periods(scheduler)
    this.inMinority = new Periods(scheduler)
  }

  /** True if it was cut off since that time, and that may cost what it owns. A short removal does not. */
  mayHaveLost(since: number, { removesSlowNodes, isRemovalAuto, leaseMs }: Setup): boolean {
    if (this.cutOff.last < since) return false
    if (!removesSlowNodes || this.isEnding || this.interrupted.last >= since) return true
    const keptMs = leaseMs - RENEWAL_MS - (isRemovalAuto ? LEASE_REST_MS : 0)
    return this.stalled.msSince(since - RENEWAL_MS) + this.blocked.msSince(since - RENEWAL_MS) >= keptMs
  }

  /** Its node is alone on its ring, and it has had time to notice. */
  isAlone(now: number, noticeMs: number): boolean {
    const { client, daemon } = this.host
    const hasNoticed =
      Math.max(this.unserved.last, this.blocked.last, this.host.ringResizedAt) < now - noticeMs &&
      this.cutOff.lasts(noticeMs)
    return client === this && daemon!.ringMembers.length === 1 && hasNoticed
  }

  get name(): string {
    return `process ${this.process.pid} on node ${this.host.nodeId}`
  }
}

/** The process that runs the replicas of a host: its client, or its coordination server. */
interface Keeper {
  readonly process: SimulatedProcess
  readonly cluster: Cluster
  readonly server: CoordinationServer | undefined
  /** True if the process has the state of all services, and has not lost it since. */
  isSettled: boolean
  /** True if `ready()` has resolved since. Only whole nodes call it. */
  isReady: boolean
}

export class Host implements SimulatedHost {
  readonly nodeId: number
  readonly socketPath: string
  readonly listed: ListedNodesMap
  readonly disks = new Map<string, SimulatedFiles>()
  clockStartMs = START_OF_TIME
  /** Whether its next run gets a state directory. Only histories with `EngineSetup.directories` read it. */
  hasDirectory = true
  /** The ring sequence number with which its daemon starts. */
  ringSequence = 0
  wallRate = 1
  monotonicRate = 1
  /** Until this time, the host's processes may not have noticed that their monotonic clocks were suspended. */
  suspendedUntil = Number.NEGATIVE_INFINITY
  /** Until this time, its disks complete no sync. */
  disksHangUntil = 0
  daemon: Daemon | undefined
  ringResizedAt = 0
  /** True if its disk has the state of a voter, and cannot have a torn batch, with which it would not count. */
  hasStoredState = false
  keeper: Keeper | undefined
  client: Client | undefined

  constructor(nodeId: number, listed: ListedNodes) {
    this.nodeId = nodeId
    this.socketPath = `/simulated/${nodeId}`
    this.listed = new ListedNodesMap(listed)
  }
}

export interface DeploymentOptions {
  readonly scheduler: Scheduler
  readonly prng: Prng
  readonly setup: Setup
  readonly tell: (line: string) => void
  readonly occurred: EngineRingOptions['occurred']
  /** Called in the process of each new client. */
  readonly started: (client: Client) => void
}

export class Deployment {
  readonly hosts: readonly Host[]
  readonly ring: Ring
  /** The same ring, if it is real. */
  readonly engines: EngineRing | undefined
  readonly sockets: SimulatedSockets
  /** Every client that has ever started. */
  readonly clients: Client[] = []
  /** A process is blocked, or a ring is stalled or lacks a node. */
  readonly disturbed: Periods
  readonly #options: DeploymentOptions
  readonly #scheduler: Scheduler
  readonly #setup: Setup
  #lastPid = 100

  constructor(options: DeploymentOptions) {
    const { scheduler, prng, setup, tell } = options
    this.#options = options
    this.#scheduler = scheduler
    this.#setup = setup
    this.sockets = new SimulatedSockets(scheduler)
    this.disturbed = new Periods(scheduler)
    const listed = Object.fromEntries(setup.nodes.map(node => [node, undefined]))
    this.hosts = setup.nodes.map(node => new Host(node, listed))
    const changed = (changes: readonly RingChange[]): void => {
      for (const { nodeId, stayed, isResized } of changes) {
        const host = this.hosts.find(host => host.nodeId === nodeId)!
        if (!this.isMajority(stayed)) host.client?.cutOff.set(true)
        if (isResized) host.ringResizedAt = scheduler.now
      }
      this.review()
    }
    const { engine } = setup
    for (const host of this.hosts) host.hasDirectory = engine?.directories?.includes(host.nodeId) ?? true
    this.engines = engine && new EngineRing({ ...options, ...engine, description: describe(setup, engine), changed })
    const isEmbedded = setup.kind === 'embedded'
    this.ring = this.engines ?? new SimulatedRing({ ...setup, scheduler, prng, isEmbedded, changed, tell })
  }

  get isSettled(): boolean {
    return this.hosts.every(({ keeper, client }) => keeper?.isSettled && client !== undefined)
  }

  get #usesDefaults(): boolean {
    return this.#setup.engine?.directories !== undefined
  }

  isVoter({ nodeId }: Host): boolean {
    return this.#setup.voters.includes(nodeId)
  }

  /** True if these nodes are sure to include a majority of the voters, of which there are at least three. */
  isMajority(members: readonly (number | Host)[]): boolean {
    const { nodes, voters, changesVoters } = this.#setup
    if (changesVoters) return members.length >= nodes.length - 1
    const present = members.filter(member => voters.includes(typeof member === 'number' ? member : member.nodeId))
    return 2 * present.length > voters.length
  }

  // Starting processes.

  /** Starts what does not run on the host. */
  async start(host: Host): Promise<void> {
    const hasServer = this.#setup.kind === 'server'
    const pid = this.#setup.reusesPids ? host.nodeId : undefined
    host.daemon ??= this.ring.start(host.nodeId, host.ringSequence)
    if (host.keeper === undefined) await this.#spawn(host, pid, cluster => this.#keep(host, cluster, hasServer))
    if (host.client === undefined) {
      await this.#spawn(host, undefined, cluster => {
        cluster.context.serverSocket = host.socketPath
        this.#addClient(host, cluster)
      })
    }
    this.review()
  }

  #spawn(host: Host, pid: number | undefined, main: (cluster: Cluster) => void): Promise<void> {
    const { tokenMs, consensusMs, removesSlowNodes } = this.#setup
    const process = new SimulatedProcess(pid ?? ++this.#lastPid, host, this.#scheduler.now)
    return this.runIn(process, async () => {
      if (this.#usesDefaults) this.engines!.useRingIdFile(host.nodeId, host.hasDirectory)
      const cluster = host.daemon!.connect()
      cluster.context.isMemoryOnly = !this.#usesDefaults
      if (this.engines !== undefined) await once(cluster, 'ring')
      else {
        host.listed.serve(cluster, {
          [`${RING_TIMER_KEYS}token`]: tokenMs,
          [`${RING_TIMER_KEYS}consensus`]: consensusMs,
          [SLOW_NODES_KEY]: removesSlowNodes ? 'yes' : 'no',
        })
      }
      cluster.context.logger = ({ message }) => this.#options.tell(`process ${process.pid} logs: ${message}`)
      cluster.context.departure.handOverMs = HAND_OVER_MS
      main(cluster)
    })
  }

  /** Resolves in the simulation when the process has finished `act`, or has exited. */
  runIn(process: SimulatedProcess, act: () => unknown): Promise<void> {
    const scheduler = this.#scheduler
    return new Promise(resolve => {
      const done = (): unknown => scheduler.after(0, undefined, resolve)
      process.exitListeners.push(done)
      scheduler.after(0, process, () => Promise.resolve(act()).then(done, scheduler.fail))
    })
  }

  #keep(host: Host, cluster: Cluster, isServer: boolean): void {
    const process = this.#scheduler.current!
    const replicaOf = (service: string) => keepReplica(cluster, service)
    // The server of node 3 is like one of an older release, so its clients replicate.
    const calls = host.nodeId === 3 ? {} : { calls: { cluster, table: COORDINATION_CALLS } }
    const simulated = { credentialsOf: () => ({ pid: 0, uid: 0, gid: 0 }), heldBytesMax: Number.POSITIVE_INFINITY }
    const options = { ...calls, ...simulated, path: host.socketPath, mode: 0, replicaOf, log: this.#options.tell }
    const server = isServer ? new CoordinationServer(options) : undefined
    host.keeper = { process, cluster, server, isSettled: false, isReady: false }
    this.#options.tell(`process ${process.pid} starts the replicas of node ${host.nodeId}`)
    const hasDirectory = this.#usesDefaults ? host.hasDirectory : this.#setup.isDurable
    if (hasDirectory && this.isVoter(host)) this.#mountDisks(host, cluster)
    this.settle(host.keeper)
    if (!isServer) this.#addClient(host, cluster)
  }

  /** The view that the host's keeper has of a directory. */
  mount(host: Host, files: SimulatedFiles): StorageFiles {
    const { prng } = this.#options
    const syncMs = this.#setup.engine?.syncMs
    if (syncMs === undefined) return files.mount(true)
    const { process } = host.keeper!
    const work = (): unknown =>
      this.#scheduler.now < host.disksHangUntil
        ? this.#scheduler.at(host.disksHangUntil, process, work)
        : files.work(prng, 1)
    return files.mount(false, () => this.#scheduler.after(prng.exponential(syncMs), process, work))
  }

  #mountDisks(host: Host, cluster: Cluster): void {
    const { disks, nodeId } = host
    const { prng } = this.#options
    storageOf(cluster).isResponsibleFor = () => this.#setup.engine !== undefined
    storageOf(cluster).open = (service, name, batchMs) => {
      const files = disks.get(service) ?? new SimulatedFiles()
      disks.set(service, files)
      const self = { nodeId, pid: process.pid, incarnation: prng.int(FIRST_WITNESS) }
      const options = { name, self, isSynced: true, replacesDamaged: true, batchMs }
      return ReplicaDirectory.open(this.mount(host, files), options)
    }
  }

  /** Marks the keeper as settled when it has the state of all services. */
  settle(keeper: Keeper): void {
    keeper.isSettled = false
    keeper.isReady = false
    const sync = async (service: string): Promise<void> => {
      for (;;) {
        try {
          await (await keepReplica(keeper.cluster, service))!.sync()
          return
        } catch (error) {
          if (!(error instanceof ClusterError)) throw error
          await this.#scheduler.sleep(RETRY_MS)
        }
      }
    }
    this.runIn(keeper.process, async () => {
      const { services, engine } = this.#setup
      await Promise.all([...services, ...(engine?.failover ? ['amf', 'sa checkpoints'] : [])].map(sync))
      keeper.isSettled = true
      this.review()
      if (this.engines === undefined) return
      await keeper.cluster.ready().catch(error => {
        if (!(error instanceof ClosedError)) throw error
      })
      keeper.isReady = true
      const host = this.hosts.find(host => host.keeper === keeper)
      if (host !== undefined) host.hasStoredState = this.#setup.isDurable && host.hasDirectory && host.disks.size > 0
    })
  }

  #addClient(host: Host, cluster: Cluster): void {
    host.client = new Client(host, this.#scheduler, cluster, this.clients.length)
    this.clients.push(host.client)
    this.review()
    this.#options.started(host.client)
  }

  // Stopping processes.

  killClient(host: Host): void {
    const client = host.client!
    host.client = undefined
    client.exitedAt = this.#scheduler.now
    client.process.kill()
    this.review()
  }

  /** A client of a coordination server continues. */
  killKeeper(host: Host): void {
    const { process } = host.keeper!
    host.keeper = undefined
    for (const disk of host.disks.values()) disk.crash(this.#options.prng, false)
    if (host.client?.process === process) this.killClient(host)
    process.kill()
    this.markCutOff(host.client)
  }

  /** Processes that are left running find their daemon gone. */
  killDaemon(host: Host, isNoticed: boolean): void {
    const { daemon, client } = host
    host.daemon = undefined
    host.keeper = undefined
    host.client = undefined
    for (const disk of host.disks.values()) disk.crash(this.#options.prng, false)
    if (client !== undefined) client.isEnding = true
    client?.cutOff.set(true)
    client?.stalled.set(true)
    this.ring.kill(daemon!, isNoticed)
    this.review()
  }

  cutPower(host: Host): void {
    const processes = [host.client?.process, host.keeper?.process]
    host.hasStoredState &&= ![...host.disks.values()].some(disk => disk.isWriting)
    this.killDaemon(host, false)
    for (const process of processes) process?.kill()
    for (const disk of host.disks.values()) disk.crash(this.#options.prng, true)
  }

  /** The client and the server close their clusters and exit, and then the node leaves. */
  async stop(host: Host): Promise<void> {
    const { client, keeper } = host as { client: Client; keeper: Keeper }
    client.isEnding = true
    keeper.isSettled = false
    this.review()
    await this.runIn(client.process, () => client.cluster.close())
    if (keeper.server !== undefined) {
      this.killClient(host)
      await this.runIn(keeper.process, () => keeper.server!.close().then(() => keeper.cluster.close()))
    }
    this.killKeeper(host)
    this.killDaemon(host, true)
  }

  // Tracking the faults that affect clients.

  markCutOff(client: Client | undefined): void {
    client?.interrupted.set(true)
    client?.cutOff.set(true)
    client?.stalled.set(true)
    this.review()
  }

  /** To be called after each fault and each repair. */
  review(): void {
    const { nodes } = this.#setup
    // Locks on disk are dropped when too many nodes of a ring have restarted.
    const mayDropLocksIn = (ring: readonly number[]): boolean =>
      !mayForget(this.#setup) &&
      !this.isMajority(this.hosts.filter(({ nodeId, keeper }) => ring.includes(nodeId) && keeper?.isSettled))
    // A majority also drops the locks of the holders that are out of its ring just then.
    const majorityMayDropLocks = this.hosts.some(
      ({ daemon }) => daemon !== undefined && this.isMajority(daemon.ringMembers) && mayDropLocksIn(daemon.ringMembers),
    )
    for (const { client, daemon, keeper } of this.hosts) {
      if (client === undefined || daemon === undefined) continue
      const ring = daemon.ringMembers
      const isStalled = this.ring.isStalled(daemon)
      const working = this.hosts.filter(
        ({ nodeId, keeper }) =>
          ring.includes(nodeId) &&
          keeper?.isSettled &&
          (keeper.process === client.process || !keeper.process.isBlocked),
      )
      const isServed = keeper !== undefined && working.includes(client.host)
      client.serverBlocked.set(keeper?.server !== undefined && keeper.process.isBlocked)
      client.unserved.set(daemon.isFrozen || client.serverBlocked.holds)
      client.unreachable.set(client.unserved.holds || !this.isMajority(ring) || isStalled)
      client.inMinority.set(!this.isMajority(ring))
      const mayDropLocks = mayDropLocksIn(ring)
      client.interrupted.set((mayDropLocks || majorityMayDropLocks) && !this.isSettled)
      client.cutOff.set(client.isEnding || !this.isMajority(ring) || mayDropLocks)
      client.stalled.set(!isServed || !this.isMajority(working) || isStalled)
    }
    for (const { blocked, process } of this.clients) blocked.set(process.isBlocked)
    this.disturbed.set(
      this.hosts.some(
        ({ daemon, keeper, client }) =>
          daemon?.ringMembers.length !== nodes.length ||
          this.ring.isStalled(daemon) ||
          keeper?.process.isBlocked ||
          client?.process.isBlocked ||
          (client?.stalled.holds && keeper?.isSettled),
      ),
    )
  }
}

export function describe(
  setup: Setup,
  { usesFastPath, heldLevel, follows, directories }: EngineSetup,
): EngineRingOptions['description'] {
  if (directories !== undefined) return { nodes: setup.nodes.map(nodeId => ({ nodeId })) }
  const quorum = {
    ...(heldLevel !== undefined && { max_feature_level: heldLevel }),
    ...(follows !== undefined && { shared_state: 'follow' }),
    ...(follows !== undefined && follows !== 'no provider' && { provider: 'corosync_votequorum', [follows]: 1 }),
  }
  return {
    nodes: setup.nodes.map(nodeId => ({ nodeId, sharedState: setup.voters.includes(nodeId) })),
    token: setup.tokenMs,
    totem: {
      remove_slow_nodes: setup.isRemovalAuto ? 'auto' : setup.removesSlowNodes ? 'yes' : 'no',
      token_coefficient: 0,
      fast_path: usesFastPath ? 'yes' : 'no',
    },
    ...(Object.keys(quorum).length > 0 && { quorum }),
  }
}
