// An idealised replicated log. Each quorate side of a partition has one state machine, and other nodes keep a stale
// copy. Nothing is committed while the ring changes. In: commands, and the link of each node. Out: what a
// ServiceReplica tells the availability manager. Leases are never renewed in memory.

import { EventEmitter } from 'node:events'
import type { StateListener } from '../../../../src/coordination/service/store-access.js'
import type { AmfReplication } from '../../../../src/failover/agent/manager-service.js'
import type { AmfAnswer, AmfManager } from '../../../../src/failover/manager/manager.js'
import type { AmfOwner } from '../../../../src/failover/manager/state.js'
import type { HostProcess } from './kernel.js'
import type { Outcomes } from './outcomes.js'
import type { Site } from './sites.js'

/** The token timeout plus the consensus timeout. Heartbeats then have their longest interval. */
export const RING_CHANGE_MS = 10_000
const MAJORITY = 2
const REFUSAL_MS = 1000
/** The time in which a replica applies one entry of its backlog after a pause. */
const CATCH_UP_MS = 20
const ADMINISTRATIVE = ['administer', 'swap', 'replace', 'maintenance', 'confirm-down']
const DEVICE_KEYS: Readonly<Record<string, unknown>> = { 'quorum.device.model': 'net', 'quorum.device.timeout': 1000 }

/** `alone`: the node runs, and reaches no other node or quorum device. */
type Link = 'ring' | 'alone' | 'down'

/** A history of the state machine. */
interface Side {
  readonly manager: AmfManager
  /** The replicas that were the last to commit. */
  members: readonly Replica[]
  /** The later write wins a merge. */
  writtenAt: number
}

export interface LogEnvironment {
  /** The process in which the shared state machine runs. */
  readonly process: HostProcess
  readonly site: Site
  readonly outcomes: Outcomes
  createManager(decided?: () => void): AmfManager
  noQuorumError(): Error
  committed(nodeId: number, command: string, answer: AmfAnswer): void
}

/** What an agent uses of its cluster handle. */
export class NodeHandle extends EventEmitter {
  readonly engine = 'daemon'
  readonly cmap = {
    track: async () => [],
    get: async (key: string) => {
      if (/\.(token|consensus)$/.test(key)) return { value: RING_CHANGE_MS / 2 }
      return this.log.quorum === 'follow' && key in DEVICE_KEYS ? { value: DEVICE_KEYS[key] } : undefined
    },
  }
  readonly context: object
  readonly log: OrderedLog
  readonly nodeId: number
  readonly process: HostProcess

  constructor(log: OrderedLog, nodeId: number, process: HostProcess) {
    super()
    this.log = log
    this.nodeId = nodeId
    this.process = process
    const features = new Map<unknown, unknown>()
    this.context = {
      log: (_level: string, line: string) => process.kernel.machine.tell(`log: ${line}`),
      feature: (key: unknown, create: () => unknown) => features.get(key) ?? features.set(key, create()).get(key),
    }
  }

  get members(): readonly number[] {
    return this.log.ring.includes(this.nodeId) ? this.log.ring : [this.nodeId]
  }
}

class Replica {
  readonly cluster: NodeHandle
  readonly self: AmfOwner
  readonly identity = { isDurable: true }
  readonly isHeld = true
  readonly violations = { count: 0 }
  readonly clients = {
    replica: {
      state: 'active',
      memoryLeases: {
        poll: (_holder: number, _ms: number, answered: (ms: number) => void) => this.isActive && answered(0),
      },
    },
  }
  readonly #listener: StateListener
  /** Has no state. A departure of no process makes it notify the agent, as each command of a real replica does. */
  #notifier: AmfManager | undefined
  /** What a paused process has yet to see, in the order of the log. */
  readonly #backlog: (() => void)[] = []
  #stale: AmfManager | undefined
  committed: AmfManager
  level = 0
  isActive = false

  constructor(cluster: NodeHandle, _service: string, create: () => AmfManager, listener: StateListener) {
    this.cluster = cluster
    this.self = { nodeId: cluster.nodeId, pid: cluster.process.pid }
    this.#listener = listener
    this.committed = cluster.log.createManager()
    cluster.process.after(0, () => {
      this.#notifier = create()
    })
    cluster.log.add(this)
  }

  get machine(): AmfManager {
    return this.#stale ?? this.committed
  }

  /** Stops applying entries, until its process runs again. */
  fallBehind(): void {
    if (this.#stale !== undefined) return
    this.#stale = this.cluster.log.copyOf(this.committed)
    this.#catchUp()
  }

  #catchUp(): void {
    this.cluster.process.after(CATCH_UP_MS, () => {
      const entry = this.#backlog.shift()
      if (entry === undefined) this.#stale = undefined
      else this.#catchUp()
      entry?.()
    })
  }

  deliver(act: () => void): void {
    if (this.#stale === undefined) return void this.cluster.process.after(0, act)
    const state = this.cluster.log.copyOf(this.committed)
    this.#backlog.push(() => {
      this.#stale = state
      act()
    })
  }

  readonly notify = (): void => this.#notifier!.left([])

  setActive(isActive: boolean, machine: AmfManager): void {
    this.isActive = isActive
    this.committed = machine
    this.deliver(() => {
      if (isActive) this.#listener.replaced()
      this.#listener.activeChanged(isActive, 'this node is partitioned from the majority', false)
    })
  }

  halt(error: Error): void {
    this.#listener.closed(error, false)
  }

  submit(command: Uint8Array): Promise<AmfAnswer> {
    return this.cluster.log.submit(this, command)
  }

  sync(): Promise<AmfManager> {
    return this.cluster.log.sync(this)
  }

  heartbeat(): Promise<void> {
    return new Promise(() => {})
  }

  keepRunning(): void {}
}

export class OrderedLog {
  readonly quorum: Site['quorum']
  /** The nodes that reach each other, as of the last ring change. */
  ring: readonly number[]
  readonly voters: readonly number[]
  level: number
  isChanging = false
  /** When the members were last reviewed, as after a partition. */
  regroupedAt = 0
  /** The senders and kinds of the commands whose first attempt has failed. */
  readonly #refused = new Set<string>()
  readonly #environment: LogEnvironment
  readonly #queue: (() => void)[] = []
  readonly #links = new Map<number, Link>()
  /** By node: the history that it has last taken part in. */
  readonly #sides = new Map<number, Side>()
  /** That of the ring, or of the only node that continues. */
  #main: Side
  #replicas: readonly Replica[] = []
  #isScheduled = false

  constructor(environment: LogEnvironment, level: number) {
    this.#environment = environment
    this.quorum = environment.site.quorum
    this.level = level
    this.ring = environment.site.nodes.map((_, i) => i + 1)
    this.voters = this.ring
    this.#main = this.#createSide()
    for (const nodeId of this.ring) this.#sides.set(nodeId, this.#main)
  }

  #createSide(origin?: Side): Side {
    const manager = this.#environment.createManager(() => {
      for (const each of side.members) if (each.isActive) each.deliver(each.notify)
    })
    const side: Side = { members: [], writtenAt: 0, ...origin, manager }
    this.#fill(manager, origin?.manager)
    return side
  }

  get manager(): AmfManager {
    return this.#main.manager
  }

  managerOf(nodeId: number): AmfManager {
    return this.#activeOn(nodeId)?.committed ?? this.manager
  }

  createManager(): AmfManager {
    return this.#environment.createManager()
  }

  copyOf(manager: AmfManager): AmfManager {
    return this.#fill(this.createManager(), manager)
  }

  fallBehind(nodeId: number): void {
    this.#activeOn(nodeId)?.fallBehind()
  }

  /** Makes this node's side the last to have written. */
  preferSide(nodeId: number): void {
    const side = this.#sides.get(nodeId)
    if (side) side.writtenAt = Math.max(...[...this.#sides.values()].map(({ writtenAt }) => writtenAt)) + 1
  }

  setLevel(level: number): void {
    this.level = level
    for (const { manager } of this.#sides.values()) manager.featureLevelChanged(level)
    for (const replica of this.#replicas) if (replica.isActive) replica.level = level
  }

  canCommit(nodeId: number): boolean {
    return !this.isChanging && this.#activeOn(nodeId) !== undefined
  }

  halt(nodeId: number, error: Error): void {
    this.#activeOn(nodeId)!.halt(error)
  }

  #activeOn(nodeId: number): Replica | undefined {
    return this.#replicas.find(({ self, isActive }) => isActive && self.nodeId === nodeId)
  }

  add(replica: Replica): void {
    this.#replicas = [...this.#replicas, replica]
    this.#enqueue(() => this.#regroup())
    replica.cluster.process.exitListeners.push(() => {
      this.#replicas = this.#replicas.filter(each => each !== replica)
      this.#enqueue(() => this.#regroup())
    })
  }

  /** `isSilent`: the others notice the loss only after the ring's timeouts. */
  setLink(nodeId: number, link: Link, isSilent = link !== 'ring'): void {
    this.#links.set(nodeId, link)
    if (this.isChanging) return
    if (!isSilent || !this.ring.includes(nodeId)) return void this.#enqueue(() => this.#regroup())
    this.isChanging = true
    this.#environment.process.after(RING_CHANGE_MS, () => {
      this.isChanging = false
      this.#regroup()
      this.#schedule()
    })
  }

  submit(replica: Replica, command: Uint8Array): Promise<AmfAnswer> {
    if (this.#isRefused(replica.self.nodeId, () => JSON.parse(Buffer.from(command).toString()).do))
      return Promise.reject(this.#environment.noQuorumError())
    return this.inOrder(replica, () => {
      const side = this.#sides.get(replica.self.nodeId)!
      if (this.quorum === 'split' && !side.manager.isBookkeeping(command))
        side.writtenAt = replica.cluster.process.kernel.scheduler.now
      const answer = side.manager.apply(command, replica.self)
      this.#environment.committed(replica.self.nodeId, Buffer.from(command).toString(), answer)
      return answer
    })
  }

  sync(replica: Replica): Promise<AmfManager> {
    // The reads of an administrator must not fail, so only those of a replica that is behind do.
    if (replica.machine !== replica.committed && this.#isRefused(replica.self.nodeId, () => 'read'))
      return Promise.reject(this.#environment.noQuorumError())
    return this.inOrder(replica, () => replica.committed)
  }

  #isRefused(nodeId: number, kindOf: () => string): boolean {
    if (this.#environment.outcomes.of('commit') === 'ok') return false
    const kind = kindOf()
    // An administrator would repeat the command, so its failure would only remove an event from the case.
    if (ADMINISTRATIVE.includes(kind) || this.#refused.delete(`${nodeId} ${kind}`)) return false
    this.#refused.add(`${nodeId} ${kind}`)
    return true
  }

  inOrder<Result>(replica: Replica, act: () => Result): Promise<Result> {
    const { process } = replica.cluster
    return new Promise((resolve, reject) =>
      this.#enqueue(() => {
        if (replica.isActive && this.#sides.get(replica.self.nodeId)!.members.includes(replica)) {
          const result = act()
          replica.deliver(() => resolve(result))
        } else process.after(REFUSAL_MS, () => reject(this.#environment.noQuorumError()))
      }),
    )
  }

  #enqueue(entry: () => void): void {
    this.#queue.push(entry)
    this.#schedule()
  }

  /** One entry in each millisecond, so that every agent sees every state. */
  #schedule(): void {
    if (this.#isScheduled || this.#queue.length === 0) return
    this.#isScheduled = true
    this.#environment.process.after(1, () => {
      this.#isScheduled = false
      if (this.isChanging) return
      this.#queue.shift()!()
      this.#schedule()
    })
  }

  #regroup(): void {
    this.regroupedAt = this.#environment.process.kernel.scheduler.now
    this.ring = [...this.#links].flatMap(([nodeId, link]) => (link === 'ring' ? nodeId : [])).sort()
    const linked = (link: Link): Replica[] => this.#replicas.filter(({ self }) => this.#links.get(self.nodeId) === link)
    const apart = this.quorum === 'split' ? linked('alone').map(each => [each]) : []
    const groups = [...apart, linked('ring')].filter(group => this.#mayCommit(group))
    for (const each of this.#replicas) if (each.isActive && !groups.flat().includes(each)) this.#deactivate(each)
    const sides = groups.map(group =>
      group.map(({ self }) => this.#sides.get(self.nodeId)!).reduce((a, b) => (b.writtenAt > a.writtenAt ? b : a)),
    )
    if (sides.length > 1 && sides[0] === sides[1]) sides[0] = this.#createSide(sides[0])
    for (const [i, group] of groups.entries()) this.#continue(sides[i]!, group)
  }

  /** One of two voters continues only if it was in sync, or was already alone. */
  #mayCommit(group: readonly Replica[]): boolean {
    if (group.length !== 1 || this.quorum === 'majority' || this.quorum === 'primary') return group.length >= MAJORITY
    const { isActive, self } = group[0]!
    const { members } = this.#sides.get(self.nodeId)!
    return isActive || (members.length === 1 && members[0]!.self.nodeId === self.nodeId)
  }

  #continue(side: Side, group: readonly Replica[]): void {
    const departed = side.members.filter(each => !group.includes(each))
    side.members = group
    this.#main = side
    for (const each of group) if (each.isActive && each.committed !== side.manager) this.#deactivate(each)
    if (departed.length > 0) side.manager.left(departed.map(({ self }) => self))
    for (const each of group) {
      this.#sides.set(each.self.nodeId, side)
      each.level = this.level
      if (!each.isActive) each.setActive(true, side.manager)
      each.cluster.process.after(0, () => each.cluster.emit('ring'))
    }
  }

  #deactivate(replica: Replica): void {
    replica.setActive(false, this.copyOf(replica.committed))
  }

  #fill(manager: AmfManager, origin: AmfManager | undefined): AmfManager {
    manager.featureLevelChanged(this.level)
    if (origin !== undefined) manager.restore(origin.snapshot())
    return manager
  }
}

/** Has only the members that the manager and the agent use. */
export const LOG_REPLICATION = {
  ServiceReplica: Replica,
  spaceOf: () => ({ volume: {} }),
  serviceVoters: async ({ log }: NodeHandle) => ({
    configured: { lists: { voters: log.voters } },
    followsQuorum: log.quorum !== 'majority',
    canSplit: log.quorum === 'split' || log.quorum === 'primary',
    primary: log.quorum === 'primary' ? {} : undefined,
  }),
} as unknown as AmfReplication
