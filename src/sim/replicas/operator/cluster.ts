// A cluster of nodes with one replica of a service each, on the idealised ring. In: what an operator or a fault does to
// a node, and turns in which every node makes some progress. No call blocks: a start or a stop takes several turns.

import { PACKAGE_VERSION } from '../../../base/version.js'
import type { HostReport } from '../../../base/wire/host-report.js'
import type { ChangingList, NodeLists } from '../../../connection/core/nodelist/configured-nodes.js'
import { FEATURE_LEVEL } from '../../../replication/consensus/feature-rules.js'
import type { ReplicaId } from '../../../replication/consensus/replica-id.js'
import type { Prng } from '../../prng.js'
import { type BusHost, SafeBus } from '../bus.js'
import { CommitViolation } from '../checker.js'
import { DirectReportNetwork } from '../direct-reports.js'
import { OperatorChecker } from './checker.js'
import { SimHosts } from './hosts.js'
import type { DiskFactory, NodeDisk, RestoredLog } from './node-disk.js'
import type { ClusterPlan } from './plan.js'
import { type ReleaseOptions, ServiceProcess, TURNS_PER_SECOND } from './process.js'
import { isInWholeRing, SimQuorum } from './quorum.js'

/** The maximum time for which a starting node stays on a single-node ring. */
const MERGE_TURNS = TURNS_PER_SECOND / 2
/** Messages that a node handles in one turn, at most. */
const MESSAGES_PER_TURN = 12
/** The probability that a process is not scheduled in a turn. */
const STALL_RATE = 0.15
/** Clients run at full load for this long after a ring or process change. More load would only slow the run. */
const BUSY_TURNS = 25
const QUIET_LOAD = 0.1
/** A replica that needs the host reports gets them at this interval. */
const REPORT_TURNS = 3

export class OperatedNode {
  readonly id: number
  readonly host: BusHost
  process: ServiceProcess | undefined
  disk: NodeDisk | undefined
  /** True if the node runs the previous release, without a directory. */
  isOld = false
  release: ReleaseOptions | undefined
  /** True if the node starts without its directory, like a client that finds no coordination server. */
  ignoresDisk = false
  /** True while the directory cannot be opened, so that the replica does not start. */
  isDiskUnreadable = false
  /** The directory that has the node's state, while its server runs with another one. */
  unusedDisk: NodeDisk | undefined
  /** The marker of the host. For an embedded node, it stands for the files in the directory. */
  marker: { wasDurable: boolean } | undefined
  /** The turn until which the replica cannot read the host reports. */
  reportsDelayedUntil = 0
  /** True if the node's replica is expected to stop with an error. */
  isUnwelcome = false
  /** The node's own configuration, if it differs from that of the cluster. */
  lists: NodeLists | undefined
  changing: ChangingList | undefined
  /** Nodes on one side of a partition have the same number. */
  side = 0
  /** The id of the starting replica, while its directory opens. */
  starting: ReplicaId | undefined
  /** The state of the handover, while the replica is stopping. */
  stopping: { readonly steps: ReturnType<ServiceProcess['handOver']>; readonly keepsDaemon: boolean } | undefined
  /** The turn until which a newly started node cannot reach the others. */
  aloneUntil = 0
  diskStalledUntil = 0
  /** True once reads of the disk may have failed. The service then starts its replica again. */
  hadDiskFault = false
  /** True while the node's ring is paused. It then stays on its old ring. */
  isPaused = false

  constructor(host: BusHost) {
    this.id = host.nodeId
    this.host = host
  }

  /** Whether the node's replica is fully stopped and its directory is closed. */
  get isStopped(): boolean {
    return this.process === undefined && this.starting === undefined && !this.disk?.isInUse
  }
}

export class OperatedCluster {
  readonly plan: ClusterPlan
  readonly checker: OperatorChecker
  readonly nodes: readonly OperatedNode[]
  readonly tell: (line: string) => void
  /** The nodes and voters listed in the configuration file, which is the same on all nodes. */
  lists: NodeLists
  /** True while the simulated clients submit writes and reads. */
  hasLoad = true
  turns = 0
  /** The number of handovers that timed out. */
  timeouts = 0
  readonly #prng: Prng
  readonly #bus: SafeBus
  readonly #createDisk: DiskFactory
  readonly #quorum: SimQuorum | undefined
  #incarnations = 0
  #writes = 0
  #lastEventAt = 0
  /** True if the rings may no longer match the network's connectivity. */
  #mustReform = false

  constructor(plan: ClusterPlan, prng: Prng, createDisk: DiskFactory, tell: (line: string) => void) {
    this.plan = plan
    this.tell = tell
    this.checker = new OperatorChecker(tell)
    this.lists = { nodes: plan.nodes, voters: plan.voters }
    this.#prng = prng
    this.#bus = new SafeBus(prng, plan.nodes.length, plan.usesDirectReports ? new DirectReportNetwork(prng) : undefined)
    this.#createDisk = createDisk
    this.#quorum = plan.quorum && new SimQuorum(plan.quorum, prng)
    this.nodes = this.#bus.hosts.map(host => new OperatedNode(host))
    for (const node of this.nodes) {
      node.host.isUp = false
      node.isOld = plan.setup === 'upgrade'
      this.replaceDisk(node)
    }
  }

  get voters(): readonly OperatedNode[] {
    return this.nodes.filter(({ id }) => this.lists.voters.includes(id))
  }

  get processes(): readonly ServiceProcess[] {
    return this.nodes.flatMap(({ process }) => process ?? [])
  }

  // ---- operator actions and faults ----

  /** Gives a stopped node an empty or restored directory, if the plan has one for it. */
  replaceDisk(node: OperatedNode, restored?: RestoredLog): void {
    if (this.plan.onDisk.includes(node.id)) node.disk = this.#createDisk(this.#prng, restored)
    if (restored !== undefined && node.disk !== undefined) node.marker = { wasDurable: false }
    else if (this.plan.isEmbedded) node.marker = undefined
  }

  startDaemon(node: OperatedNode): void {
    const { host } = node
    if (host.isUp) return
    host.isUp = true
    // An embedded node stores its ring sequence number beside the replica's directory, so without a disk it restarts at
    // 1.
    if (this.plan.isEmbedded && node.disk === undefined) host.ringSeq = 1
    node.aloneUntil = this.turns + this.#prng.int(MERGE_TURNS)
    this.#mustReform = true
  }

  start(node: OperatedNode): void {
    if (!node.isStopped) return
    this.startDaemon(node)
    if (this.#usesDisk(node)) {
      if (node.isDiskUnreadable) return
      node.marker ??= { wasDurable: false }
    }
    node.starting = { nodeId: node.id, pid: 1, incarnation: ++this.#incarnations }
    if (this.#usesDisk(node)) node.disk?.open(node.starting)
  }

  #usesDisk({ disk, isOld, ignoresDisk }: OperatedNode): boolean {
    return disk !== undefined && !isOld && !ignoresDisk
  }

  /** Stops the replica cleanly, as `close()` or SIGTERM does. */
  stop(node: OperatedNode, keepsDaemon = !this.plan.isEmbedded): void {
    const { process } = node
    if (process === undefined || node.stopping !== undefined) return
    this.tell(`${process.name} begins to stop`)
    node.stopping = { steps: process.handOver(() => startProbe(node.host, process)), keepsDaemon }
  }

  /** Kills the replica, as SIGKILL does. */
  kill(node: OperatedNode, keepsDaemon = !this.plan.isEmbedded): void {
    this.tell(`the replica of node ${node.id} is killed`)
    node.process?.steps?.hit('crash')
    node.disk?.crash(false)
    this.#remove(node, keepsDaemon)
  }

  cutPower(node: OperatedNode): void {
    this.tell(`node ${node.id} loses power`)
    node.process?.steps?.hit('crash')
    node.disk?.crash(true)
    this.#remove(node, false)
  }

  #remove(node: OperatedNode, keepsDaemon: boolean): void {
    const { process, host } = node
    node.process = undefined
    node.starting = undefined
    node.stopping = undefined
    this.#lastEventAt = this.turns
    if (process !== undefined) this.#bus.leave(host, process)
    if (keepsDaemon || !host.isUp) return
    this.#bus.crash(host)
    this.#mustReform = true
  }

  /** Partitions the network. Unlisted nodes form one more side, so a call without arguments heals the partition. */
  partition(...sides: readonly (readonly OperatedNode[])[]): void {
    for (const node of this.nodes) node.side = 1 + sides.findIndex(side => side.includes(node))
    if (this.#prng.chance(0.5)) this.followNetwork()
    else this.#mustReform = true
  }

  /** Simulates a lost token: the members of this node's ring form a new ring. */
  renewRing({ host }: OperatedNode): void {
    if (isInWholeRing(host)) this.formRings([host.ring!.hosts])
  }

  /** From now on, the quorum device votes for this node's ring. */
  giveVote({ host }: OperatedNode): void {
    if (this.#quorum !== undefined) this.#quorum.favorite = host
    this.formRings([])
  }

  /** Pauses the process for up to `turns` turns, without its node noticing. */
  stall({ process }: OperatedNode, turns: number): void {
    if (process === undefined) return
    process.stalledUntil = this.turns + this.#prng.int(turns)
    this.tell(`${process.name} stalls for ${process.stalledUntil - this.turns} turns`)
  }

  /** Pauses the node's ring past the token timeout, and with `isWholeHost` its process too. */
  pauseRing(node: OperatedNode, isWholeHost: boolean): void {
    this.tell(`the ${isWholeHost ? 'host' : 'daemon'} of node ${node.id} is paused`)
    this.checker.sights.add('ring paused')
    node.isPaused = true
    if (isWholeHost && node.process !== undefined) node.process.stalledUntil = Number.POSITIVE_INFINITY
    this.#mustReform = true
  }

  resumeRing(node: OperatedNode): void {
    this.tell(`node ${node.id} resumes`)
    node.isPaused = false
    this.#mustReform = true
    if (node.process === undefined) return
    node.process.stalledUntil = 0
    node.process.pauses.recorded++
  }

  write({ process }: OperatedNode, done?: (isAcknowledged: boolean) => void): void {
    process?.write(`write ${++this.#writes}`, done)
  }

  // Advances the whole cluster by one simulation turn.

  turn(): void {
    this.turns++
    if (this.#mustReform && this.#prng.chance(0.3)) this.followNetwork()
    for (const node of this.nodes) {
      if (node.aloneUntil === this.turns) this.#mustReform = true
      if (node.host.isUp && !node.isPaused) this.#runDaemon(node.host)
      if (node.diskStalledUntil <= this.turns) node.disk?.work()
      if (node.starting !== undefined) this.#launch(node, node.starting)
      else if (node.process !== undefined) this.#runProcess(node, node.process)
    }
    const isQuiet = this.turns > this.#lastEventAt + BUSY_TURNS
    if (this.hasLoad && this.#prng.chance(this.plan.load * (isQuiet ? QUIET_LOAD : 1))) this.#callAsClient()
  }

  #callAsClient(): void {
    const prng = this.#prng
    const node = prng.pick(this.nodes)
    const { process } = node
    if (process?.replica.state !== 'active' || node.stopping !== undefined) return
    const roll = prng.float()
    if (roll < 0.1) process.read()
    else if (roll < 0.15 && this.plan.quorum !== 'device') process.openHandle()
    else if (roll < 0.35 && this.plan.commitsInMemory) process.flush()
    else for (let i = roll > 0.95 ? 6 : 1; i > 0; i--) this.write(node)
  }

  /** Forms the rings that the network allows now. Otherwise `turn` does so after a short delay. */
  followNetwork(): void {
    this.#mustReform = false
    const groups = new Map<number, BusHost[]>()
    for (const { id, host, side, aloneUntil, isPaused } of this.nodes) {
      const key = aloneUntil > this.turns ? -id : side
      if (host.isUp && !isPaused) groups.set(key, [...(groups.get(key) ?? []), host])
    }
    const isFormed = (hosts: readonly BusHost[]) =>
      hosts.every(({ ring }) => ring === hosts[0]!.ring && ring?.hosts.length === hosts.length)
    this.formRings([...groups.values()].filter(hosts => !isFormed(hosts)))
  }

  /** Forms the given rings. Other nodes stay on their old rings, which may now be broken. */
  formRings(groups: readonly (readonly BusHost[])[]): void {
    this.#lastEventAt = this.turns
    this.#bus.reform(groups)
    this.#quorum?.ringsChanged(this.#bus.hosts)
    for (const hosts of groups) {
      const ids = hosts.map(({ nodeId }) => nodeId).join(' ')
      this.tell(`a ring of ${ids}${this.#quorum?.isQuorate(hosts[0]!) ? ', quorate' : ''}`)
      // Make every node see this ring: the protocol gives no guarantee if a node misses a ring entirely and is quorate
      // in the next.
      if (this.#quorum !== undefined) for (const host of hosts) host.receive(0)
    }
    // The device's vote may also move to a ring that has not changed.
    for (const node of this.nodes) this.#decideQuorum(node)
  }

  #decideQuorum({ host, process }: OperatedNode): void {
    if (this.#quorum === undefined || !isInWholeRing(host)) return
    process?.decisions.push({ ringSeq: host.ring!.id.seq, isQuorate: this.#quorum.isQuorate(host) })
  }

  #runDaemon(host: BusHost): void {
    const bus = this.#bus
    const count = this.#prng.int(MESSAGES_PER_TURN)
    for (let i = 0; i < count && bus.number(host); i++);
    for (let i = 0; i < 2 * count && bus.receive(host); i++);
    for (let i = 0; i < 2 * count && bus.tell(host); i++);
  }

  #launch(node: OperatedNode, self: ReplicaId): void {
    const directory = node.disk?.directory
    if (node.host.ring === undefined || (directory === undefined && this.#usesDisk(node))) return
    const { plan, checker } = this
    const { isOld, release, changing } = node
    const configuration = () => node.lists ?? this.lists
    node.starting = undefined
    const hasUnreadState = directory === undefined ? node.marker !== undefined : node.unusedDisk !== undefined
    const hosts = new SimHosts({ hasUnreadState, wasDurable: node.marker?.wasDurable === true })
    node.process = new ServiceProcess({
      self,
      hosts,
      plan,
      checker,
      isOld,
      release,
      directory,
      configuration,
      changing,
    })
    this.tell(`${node.process.name} starts${directory === undefined ? ' without a directory' : ''}`)
    this.#lastEventAt = this.turns
    this.#bus.join(node.host, node.process)
    this.#decideQuorum(node)
  }

  #runProcess(node: OperatedNode, process: ServiceProcess): void {
    const prng = this.#prng
    if (prng.chance(STALL_RATE) || process.stalledUntil > this.turns) return
    if (process.decisions.length > 0 && prng.chance(0.3)) process.handleDecision()
    if (this.#quorum !== undefined && !node.isPaused && prng.chance(0.3)) process.pauses.answer()
    if (process.inbox.length > 0) for (let i = prng.int(3 * MESSAGES_PER_TURN); i > 0; i--) process.handleEvent()
    if (this.turns % REPORT_TURNS === 0) this.#exchangeHostFacts(node, process)
    process.runTimers()
    for (let bytes = process.replica.take(); bytes !== undefined; bytes = process.replica.take()) {
      this.#bus.send(node.host, process, bytes)
    }
    if (process.failure !== undefined) this.#failed(node, process)
    else if (node.stopping !== undefined) this.#handOver(node, process)
  }

  #exchangeHostFacts(node: OperatedNode, process: ServiceProcess): void {
    const { marker, host, isPaused, reportsDelayedUntil } = node
    const { hosts, replica } = process
    if (marker?.wasDurable === false && !this.plan.isEmbedded && this.#usesDisk(node))
      marker.wasDurable = process.isDurable
    if (hosts.areKnown || isPaused || reportsDelayedUntil > this.turns) return
    const reports = new Map<number, HostReport>()
    for (const other of this.nodes) {
      // C daemons and old nodes send no report.
      if (!this.plan.hasSafeDelivery || other.isOld || !host.ring?.hosts.includes(other.host)) continue
      const hasStoredState = other.marker !== undefined
      reports.set(other.id, { version: PACKAGE_VERSION, supportedLevel: FEATURE_LEVEL, hasStoredState })
    }
    hosts.update(reports)
    replica.hostsChanged()
  }

  #failed(node: OperatedNode, { name, failure, hasLoadFailed }: ServiceProcess): void {
    if (node.hadDiskFault && hasLoadFailed) {
      this.checker.sights.add('disk error while loading')
      this.kill(node, true)
      this.start(node)
      return
    }
    // An old non-voter may fail: the cluster raises its feature level without it, and the operator upgrades it later.
    const isLeftBehind = node.isOld && !node.isUnwelcome && !this.lists.voters.includes(node.id)
    if (!node.isUnwelcome && !isLeftBehind) throw new CommitViolation(`${name} stops with an error: ${failure}`)
    this.tell(`${name} is refused: ${failure}`)
    this.checker.sights.add(node.isOld ? 'old replica refused' : 'old cluster refused')
    this.#exit(node, true)
    if (!isLeftBehind) return
    node.isOld = false
    this.start(node)
  }

  #handOver(node: OperatedNode, process: ServiceProcess): void {
    const { steps, keepsDaemon } = node.stopping!
    const { done, value: result } = steps.next()
    if (!done) return
    const isInTime = result !== 'timed out'
    if (!isInTime) this.timeouts++
    this.tell(`${process.name} exits${isInTime ? '' : ', because its hand-over has timed out'}`)
    this.#exit(node, keepsDaemon)
  }

  #exit(node: OperatedNode, keepsDaemon: boolean): void {
    if (node.disk?.directory !== undefined) node.disk.close()
    this.#remove(node, keepsDaemon)
  }
}

/** The probe is back when the process has read all messages that the ring has ordered so far. */
function startProbe(host: BusHost, { inbox }: ServiceProcess): () => boolean {
  const { ring } = host
  const sent = ring?.messages.length ?? 0
  return () => host.safe.told >= (host.ring === ring ? sent : 1) && inbox.length === 0
}
