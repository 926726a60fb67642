// A cluster in one process for the unit tests of applications. In: faults, and time to pass. Out: nodes that are real
// `Cluster` objects. Each fault resolves when the remaining nodes have recovered from it.

import { ClosedError, EngineError, WaitTimeoutError } from '../connection/core/errors.js'
import {
  checkAmount,
  checkBoolean,
  checkFunction,
  checkWhole,
  isPromise,
  wrongArgument,
} from '../connection/core/validation/arguments.js'
import { checkOptions } from '../connection/core/validation/options.js'
import { LEASE_MARGIN_MS, LeaseLength } from '../coordination/leases/lease.js'
import type { Cluster } from '../node/cluster/cluster.js'
import type { LogRecord } from '../runtime/log/record.js'
import { MemoryDisk } from './memory-disk.js'
import { MemoryNetwork } from './memory-network.js'
import { checkRealImmediates, Scheduler } from './scheduler.js'
import { TestNode, type TestSite } from './test-node.js'

const DEFAULT_NODES = 3
const NODES_MAX = 16
/** The time limit for forming rings, which is far more than any ring change takes. */
const RING_LIMIT_MS = 120_000
/** The extra time for recovery, because services poll their disks before they grant locks. */
const RECOVERY_MS = 200
const DEFAULT_LIMIT_MS = 600_000
/** The services that start with the cluster. The others start on first use, which halves the time that a test takes. */
const FIRST_SERVICES = ['locks', 'maps', 'queues', 'events']

/** The options of `createTestCluster`. */
export interface TestClusterOptions {
  // Figures: NODES_MAX, DEFAULT_NODES
  /** The number of nodes, from 1 to 16. Default: 3. Node ids start at 1. */
  readonly nodes?: number
  /** Receives the log lines of all nodes. */
  readonly log?: (record: LogRecord, nodeId: number) => void
  /** With false, unknown options and values that JSON would change cause a process warning, instead of a TypeError. */
  readonly strict?: boolean
}

/** The options of `advanceUntil` of a `TestCluster`. */
export interface AdvanceOptions {
  // Figures: DEFAULT_LIMIT_MS
  /** The maximum time that may pass on the cluster's clock. Default: 10 minutes. */
  readonly limitMs?: number
}

/**
 * Starts real nodes in this process, on a simulated network, disk and clock, for unit tests. Resolves when all are in
 * one ring and ready. Only calls advance the clock, so pass a promise that waits for a timeout to `advanceUntil`.
 *
 * Replicas of `replicate` store their state on the simulated disks, even with a `directory`, and find it after
 * `restart`. The `engine` of the nodes is `'dgram'`. The availability manager and the SA Forum services start at their
 * first use, which needs all nodes. Compute the expiration time of a checkpoint section from `now()`.
 *
 * @throws `TypeError` for an unknown or invalid option.
 * @example
 * ```ts
 * import assert from 'node:assert/strict'
 * import { createTestCluster } from 'corosync-ts/testing'
 *
 * const test = await createTestCluster({ nodes: 3 })
 * const first = await test.node(1).elect('scheduler')
 * const candidate = test.node(2).elect('scheduler')
 * await test.partition([1], [2, 3])
 * assert.ok(first.signal.aborted)
 * assert.ok((await candidate).term > first.term)
 * await test.close()
 * ```
 */
export async function createTestCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const checkCount = (name: string, value: unknown): void => checkWhole(name, value, 1, NODES_MAX)
  checkOptions(options, { nodes: checkCount, log: checkFunction, strict: checkBoolean }, 'createTestCluster', {
    isStrict: true,
  })
  checkRealImmediates()
  return TestCluster.start(options)
}

function checkDuration(name: string, value: unknown): void {
  checkWhole(name, value, 0, Number.MAX_SAFE_INTEGER)
}

const openClusters = new Set<TestCluster>()

/**
 * Warns of a test cluster left open at exit. Otherwise a test that awaits a timeout or a lease without advancing the
 * clock would fail with no explanation.
 */
function warnOfOpenClusters(): void {
  const hint = 'If a call has not resolved, it may wait for the clock of the cluster: pass it to advanceUntil().'
  process.emitWarning(`A test cluster is still open, and has nothing left to do. ${hint}`)
}

/**
 * A cluster in one process, from `createTestCluster`. It partitions, kills and restarts its nodes, and controls their
 * clock. Simulated disks never fail, and the network loses no packets outside a partition.
 */
export class TestCluster {
  readonly #site: TestSite
  /** The latest run of each node, by id. */
  readonly #nodes = new Map<number, TestNode>()
  #closing: Promise<void> | undefined

  /** @internal */
  static async start(options: TestClusterOptions): Promise<TestCluster> {
    const cluster = new TestCluster(options)
    await cluster.#start(cluster.#site.nodeIds)
    // The first lock waits until its fencing tokens are on disk, which takes time.
    await (await cluster.advanceUntil(cluster.node(1).lock('corosync-ts/testing'))).release()
    await cluster.advance(0)
    if (openClusters.size === 0) process.once('beforeExit', warnOfOpenClusters)
    openClusters.add(cluster)
    return cluster
  }

  private constructor({ nodes, log, strict }: TestClusterOptions) {
    const network = new MemoryNetwork()
    this.#site = {
      nodeIds: Array.from({ length: nodes ?? DEFAULT_NODES }, (_, i) => i + 1),
      network,
      scheduler: new Scheduler(network),
      services: new Set(FIRST_SERVICES),
      addServices: names => this.#addServices(names),
      log: log ?? undefined,
      isStrict: strict !== false,
      left: () => this.#formRings(),
    }
  }

  /** The running nodes, by ascending id. */
  get nodes(): readonly Cluster[] {
    return [...this.#nodes.values()].filter(node => node.isRunning).map(node => node.cluster)
  }

  /** The running node with that id. Throws for a node that was killed or closed. */
  node(nodeId: number): Cluster {
    return this.#running(nodeId).cluster
  }

  /** The clock of the cluster, in milliseconds since 1970. It starts at the real time of day. */
  now(): number {
    return this.#site.scheduler.timeOfDay()
  }

  /**
   * A delay on the cluster's clock, for application code. Resolves when other calls have advanced it by `ms`; never
   * after `close`.
   */
  async sleep(ms: number): Promise<void> {
    checkAmount('ms', ms)
    await new Promise<void>(resolve => this.#site.scheduler.after(ms, resolve))
  }

  /** Advances the clock by `ms`, and resolves when the nodes are idle. With 0, it only waits until they are idle. */
  async advance(ms: number): Promise<void> {
    this.#checkUsable()
    checkDuration('ms', ms)
    await this.#site.scheduler.pause(ms)
  }

  /**
   * Lets time pass until the promise settles, and returns its result.
   *
   * @throws `WaitTimeoutError` if the promise is still pending after `limitMs` on the cluster's clock.
   * @example
   * ```ts
   * import assert from 'node:assert/strict'
   * import { createTestCluster } from 'corosync-ts/testing'
   *
   * const test = await createTestCluster()
   * await test.partition([1])
   * const write = test.node(1).map<number>('stock').set('nails', 100)
   * await assert.rejects(test.advanceUntil(write), { name: 'NoQuorumError' })
   * await test.close()
   * ```
   */
  async advanceUntil<Value>(promise: PromiseLike<Value>, options: AdvanceOptions = {}): Promise<Value> {
    this.#checkUsable()
    if (!isPromise(promise)) throw wrongArgument('promise', 'a promise', promise)
    checkOptions(options, { limitMs: checkDuration }, 'advanceUntil', { isStrict: true })
    const limitMs = options.limitMs ?? DEFAULT_LIMIT_MS
    let isSettled = false
    const settle = (): void => {
      isSettled = true
    }
    const result = Promise.resolve(promise)
    result.then(settle, settle)
    await this.#site.scheduler.runUntil(() => isSettled, limitMs)
    if (isSettled) return result
    this.#checkUsable()
    const hint = 'which does not wait for real timers or I/O'
    throw new WaitTimeoutError(`the promise is still pending after ${limitMs} ms on the clock of the cluster, ${hint}`)
  }

  /**
   * Splits the network into these groups of node ids, and one more with all other nodes. It replaces an earlier
   * partition. Resolves when the majority, if there is one, has taken over the locks and jobs of the other nodes.
   */
  async partition(...groups: readonly (readonly number[])[]): Promise<void> {
    this.#checkUsable()
    this.#checkGroups(groups)
    this.#site.network.split(groups)
    await this.#recover()
  }

  /** Ends the partition. Resolves when all running nodes are in one ring and have caught up. */
  async heal(): Promise<void> {
    this.#checkUsable()
    this.#site.network.split([])
    await this.#recover()
  }

  /**
   * Stops these nodes at once, as a power cut does. Each emits `end`, and its calls reject. Resolves when the majority,
   * if there is one, has taken over their locks and jobs.
   */
  async kill(nodeId: number, ...more: readonly number[]): Promise<void> {
    for (const node of [nodeId, ...more].map(id => this.#running(id))) kill(node)
    await this.#recover()
  }

  /** Starts the node again from its disk, after killing it if it runs. Resolves with its new `Cluster`. */
  async restart(nodeId: number): Promise<Cluster> {
    kill(this.#latest(nodeId))
    await this.#start([nodeId])
    return this.#latest(nodeId).cluster
  }

  /** Closes all nodes. Later calls return the same promise. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    openClusters.delete(this)
    if (openClusters.size === 0) process.off('beforeExit', warnOfOpenClusters)
    const closed = [...this.#nodes.values()].map(node => {
      node.cluster.context.departure.handOverMs = 0
      return node.cluster.close()
    })
    for (const node of this.#nodes.values()) node.end(undefined)
    await this.#site.scheduler.stop()
    await Promise.all(closed)
  }

  async #start(nodeIds: readonly number[]): Promise<void> {
    const nodes = nodeIds.map(
      nodeId => new TestNode(this.#site, nodeId, this.#nodes.get(nodeId)?.disk.afterRestart() ?? new MemoryDisk()),
    )
    for (const node of nodes) this.#nodes.set(node.cluster.nodeId, node)
    await this.#formRings()
    await Promise.all(nodes.map(node => node.startServices([...this.#site.services])))
    await this.#recover()
  }

  #addServices(names: readonly string[]): void {
    if (names.length === 0) return
    for (const name of names) this.#site.services.add(name)
    for (const node of this.#nodes.values()) node.startServices(names)
  }

  async #formRings(): Promise<void> {
    const { network, scheduler } = this.#site
    if ((await scheduler.runUntil(() => network.isStable, RING_LIMIT_MS)) || this.#closing !== undefined) return
    throw new EngineError(`the nodes of the test cluster have not formed their rings within ${RING_LIMIT_MS} ms`)
  }

  /**
   * Waits until the cluster has recovered. If a node is missing, this includes one lease, because a lock holder may
   * still run there.
   */
  async #recover(): Promise<void> {
    await this.#formRings()
    const node = this.nodes.find(({ context }) => !context.departure.isClosed)
    if (node === undefined) return
    const isComplete = node.members.length === this.#nodes.size
    const leaseMs = isComplete ? 0 : (await LeaseLength.of(node).read()) + LEASE_MARGIN_MS
    await this.#site.scheduler.pause(leaseMs + RECOVERY_MS)
  }

  #checkUsable(): void {
    if (this.#closing !== undefined) throw new ClosedError('the test cluster')
    checkRealImmediates()
  }

  #latest(nodeId: number): TestNode {
    this.#checkUsable()
    const node = this.#nodes.get(nodeId)
    if (node === undefined) throw wrongArgument('nodeId', `a node id from 1 to ${this.#nodes.size}`, nodeId)
    return node
  }

  #running(nodeId: number): TestNode {
    const node = this.#latest(nodeId)
    if (!node.isRunning) throw new EngineError(`node ${nodeId} is not running; restart(${nodeId}) starts it again`)
    return node
  }

  #checkGroups(groups: readonly (readonly number[])[]): void {
    const listed = new Set<number>()
    for (const group of groups) {
      if (!Array.isArray(group)) throw wrongArgument('a group', 'an array of node ids', group)
      if (group.length === 0) throw new TypeError('a group of a partition must not be empty')
      for (const nodeId of group) {
        this.#latest(nodeId)
        if (listed.has(nodeId)) throw new TypeError(`node ${nodeId} is listed twice in the partition`)
        listed.add(nodeId)
      }
    }
    if (groups.length + (listed.size < this.#nodes.size ? 1 : 0) < 2) {
      throw new TypeError('a partition needs two sides, as in partition([1], [2, 3]); heal() ends a partition')
    }
  }
}

function kill(node: TestNode): void {
  node.end(new EngineError(`node ${node.cluster.nodeId} was killed by the test`))
}
