// An idealised replicated log for three agents. The majority shares one state machine, and a node outside it keeps a
// stale copy. Nothing is committed while the ring changes. In: commands, and who can be reached. Out: what a
// ServiceReplica tells the availability manager. Leases are never renewed in memory.

import { EventEmitter } from 'node:events'
import type { AmfAnswer, AmfManager } from '../../../../src/library/availability/manager/manager.js'
import type { AmfOwner } from '../../../../src/library/availability/manager/state.js'
import type { StateListener } from '../../../../src/library/coordination/common/store-access.js'
import { type FeatureRule, hasRule } from '../../../../src/library/replication/consensus/feature-rules.js'
import type { HostProcess } from './kernel.js'

/** The token timeout plus the consensus timeout. Heartbeats then have their longest interval. */
export const RING_CHANGE_MS = 10_000
const MAJORITY = 2
const REFUSAL_MS = 1000

export interface LogEnvironment {
  /** The process in which the shared state machine runs. */
  readonly process: HostProcess
  createManager(decided?: () => void): AmfManager
  noQuorumError(): Error
  committed(nodeId: number, command: string, answer: AmfAnswer): void
}

/** What an agent uses of its cluster handle. */
export class NodeHandle extends EventEmitter {
  readonly engine = 'daemon'
  readonly cmap = {
    track: async () => [],
    get: async (key: string) => (/\.(token|consensus)$/.test(key) ? { value: RING_CHANGE_MS / 2 } : undefined),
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
  machine: AmfManager
  level = 0
  isActive = false

  constructor(cluster: NodeHandle, _service: string, create: () => AmfManager, listener: StateListener) {
    this.cluster = cluster
    this.self = { nodeId: cluster.nodeId, pid: cluster.process.pid }
    this.#listener = listener
    this.machine = cluster.log.createManager()
    cluster.process.after(0, () => {
      this.#notifier = create()
    })
    cluster.log.add(this)
  }

  readonly notify = (): void => this.#notifier!.left([])

  setActive(isActive: boolean, machine: AmfManager): void {
    this.isActive = isActive
    this.machine = machine
    this.cluster.process.after(0, () => {
      if (isActive) this.#listener.replaced()
      this.#listener.activeChanged(isActive, 'this node is partitioned from the majority', false)
    })
  }

  submit(command: Uint8Array): Promise<AmfAnswer> {
    return this.cluster.log.submit(this, command)
  }

  sync(): Promise<AmfManager> {
    return this.cluster.log.inOrder(this, () => this.machine)
  }

  heartbeat(): Promise<void> {
    return new Promise(() => {})
  }

  supports(rule: FeatureRule): boolean {
    return hasRule(this.level, rule)
  }

  checkSupport(rule: FeatureRule, operation: string): void {
    if (!this.supports(rule)) throw new Error(`${operation} is not available at level ${this.level}`)
  }

  keepRunning(): void {}
}

export class OrderedLog {
  readonly manager: AmfManager
  /** The nodes that reach each other, as of the last ring change. */
  ring: readonly number[] = [1, 2, 3]
  level = 0
  isChanging = false
  readonly #environment: LogEnvironment
  readonly #queue: (() => void)[] = []
  #reachable = this.ring
  #replicas: readonly Replica[] = []
  /** The members of the last majority. */
  #members: readonly Replica[] = []
  #isScheduled = false

  constructor(environment: LogEnvironment, level: number) {
    this.#environment = environment
    this.manager = environment.createManager(() => {
      for (const { isActive, cluster, notify } of this.#replicas) if (isActive) cluster.process.after(0, notify)
    })
    this.setLevel(level)
  }

  createManager(): AmfManager {
    return this.#environment.createManager()
  }

  setLevel(level: number): void {
    this.level = level
    this.manager.featureLevelChanged(level)
    for (const replica of this.#replicas) if (replica.isActive) replica.level = level
  }

  canCommit(nodeId: number): boolean {
    return !this.isChanging && this.#replicas.some(({ self, isActive }) => isActive && self.nodeId === nodeId)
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
  setReachable(nodeId: number, isReachable: boolean, isSilent = !isReachable): void {
    this.#reachable = [...this.#reachable.filter(id => id !== nodeId), ...(isReachable ? [nodeId] : [])].sort()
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
    return this.inOrder(replica, () => {
      const answer = this.manager.apply(command, replica.self)
      this.#environment.committed(replica.self.nodeId, Buffer.from(command).toString(), answer)
      return answer
    })
  }

  inOrder<Result>(replica: Replica, act: () => Result): Promise<Result> {
    const { process } = replica.cluster
    return new Promise((resolve, reject) =>
      this.#enqueue(() => {
        if (replica.isActive && this.#members.includes(replica)) {
          const result = act()
          process.after(0, () => resolve(result))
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
    this.ring = this.#reachable
    const present = this.#replicas.filter(({ self }) => this.ring.includes(self.nodeId))
    const majority = present.length >= MAJORITY ? present : []
    for (const each of this.#replicas)
      if (each.isActive && !majority.includes(each)) each.setActive(false, this.#copy())
    if (majority.length === 0) return
    const departed = this.#members.filter(each => !majority.includes(each))
    this.#members = majority
    if (departed.length > 0) this.manager.left(departed.map(({ self }) => self))
    for (const each of majority) {
      each.level = this.level
      if (!each.isActive) each.setActive(true, this.manager)
      each.cluster.process.after(0, () => each.cluster.emit('ring'))
    }
  }

  #copy(): AmfManager {
    const copy = this.createManager()
    copy.featureLevelChanged(this.level)
    copy.restore(this.manager.snapshot())
    return copy
  }
}

/** The modules below src/ that this log replaces. */
export const LOG_MODULES = {
  'library/coordination/lifecycle/service-replica.js': { ServiceReplica: Replica },
  'library/coordination/replica/disk/service-space.js': { spaceOf: () => ({ volume: {} }) },
  'library/coordination/replica/service-voters.js': { serviceVoters: async () => ({ followsQuorum: false }) },
  'library/coordination/server/server.js': {},
  'library/coordination/server/socket-file.js': {},
}
