// One node of the availability manager: it does what the manager orders of its components, and ends all of them when
// others may decide without this node. In: a cluster, the node's name in the model. Out: answers to orders, errors.

import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { AmfModel } from '../../../engine/config/amf/model.js'
import type { OpenService } from '../../coordination/server.js'
import type { ClusterHandle } from '../../core/handle.js'
import { type CatalogComponent, nodeDnOf } from '../manager/catalog.js'
import type { AmfAnswer, AmfCommand, AmfManager, AmfOrder } from '../manager/manager.js'
import { AGENT_CLOSE_MS } from '../manager/times.js'
import { cleanupCommandName } from './component-cleanups.js'
import { CoordinationSocket } from './coordination-socket.js'
import { hostClock } from './host-clock.js'
import { NodeLease } from './lease.js'
import { type LeaseTimes, leaseTimesOf, RingChangeTime } from './lease-times.js'
import { CLEANUP_BACKOFF_MAX_MS, CLEANUP_BACKOFF_MS, runScopeOf } from './leftovers.js'
import { type AmfListener, type AmfService, amfServiceOf } from './manager-service.js'
import { ManagerTimers } from './manager-timers.js'
import { NodeComponents } from './node-components.js'
import { GUARD_NAME, guardReady, isGuarded } from './process-guard.js'

const AGAIN_MS = 1000
const LOOK_MS = 20

export class AmfAgent {
  readonly #cluster: ClusterHandle
  readonly #node: string
  readonly #service: AmfService
  readonly #components: NodeComponents
  /** Numbers of orders that were begun. */
  readonly #begun = new Set<number>()
  readonly #timers = new ManagerTimers(command => this.submit(command))
  readonly #listener: AmfListener = {
    changed: () => this.#review(),
    activeChanged: isActive => this.#activeChanged(isActive),
  }
  readonly #lease = new NodeLease(randomUUID(), {
    times: () => this.#times,
    renew: async endsWithinMs => (await this.submit({ do: 'alive', endsWithinMs })).isDone,
    expired: () => this.#expired(),
  })
  readonly #ringChange: RingChangeTime
  readonly #adopting: Promise<boolean>
  #ending: Promise<boolean> | undefined
  /** Failed cleanups that are in the log, and the next attempt. */
  #failures: readonly string[] = []
  #backoffMs = CLEANUP_BACKOFF_MS
  #nextCleanup: NodeJS.Timeout | undefined
  #nextJoin: NodeJS.Timeout | undefined
  #isClosed = false
  #isActive = false
  /** Since this node was last cut off. */
  #hasJoined = false
  #isJoining = false
  /** Why it does not take part, as the log has it. */
  #refusal: string | undefined

  /** `path`: of a socket for programs that are no components of this agent, from `listen` on. */
  constructor(cluster: ClusterHandle, node: string, openService: OpenService, path?: string) {
    this.#cluster = cluster
    this.#node = node
    this.#ringChange = new RingChangeTime(cluster)
    const sharing = cluster.engine === 'daemon' ? undefined : new CoordinationSocket(cluster, openService)
    this.#components = new NodeComponents(node, this, path, sharing)
    cluster.once('end', () => {
      this.#stopRetries()
      this.#components.close()
    })
    this.#service = amfServiceOf(cluster)
    this.#service.listen(this.#listener)
    this.#service.replica.keepRunning()
    // Even without a quorum.
    this.#adopting = this.#adoptLeftovers().then(() => this.#endAll())
  }

  /** Resolves when they can connect. Rejects if the socket cannot be opened. */
  listen(): Promise<void> {
    return this.#components.listen()
  }

  /** As `loadWhenQuorate` of the service (manager-service.ts). */
  load(model: AmfModel): Promise<boolean> {
    return this.#service.loadWhenQuorate(model)
  }

  submit(command: AmfCommand): Promise<AmfAnswer> {
    return this.#service.submit(command)
  }

  warn(words: string): void {
    this.#log('warning', words)
  }

  /** As far as this node knows. */
  get manager(): AmfManager {
    return this.#service.manager
  }

  /** Others take over what the node does. Then its components end, and another agent may have it. */
  async close(): Promise<void> {
    await Promise.race([this.#withdraw().catch(() => {}), pause(AGENT_CLOSE_MS, undefined, { ref: false })])
    this.#service.unlisten(this.#listener)
    this.#isActive = false
    this.#timers.close()
    this.#stopRetries()
    const hasEnded = await this.#endAll()
    if (hasEnded && this.#hasJoined) await this.submit({ do: 'leave' }).catch(() => {})
    this.#hasJoined = false
    await this.#components.close()
  }

  async #withdraw(): Promise<void> {
    if (!this.#hasJoined) return
    await this.submit({ do: 'withdraw' })
    while (this.#hasJoined && !this.manager.hasEnded(this.#service.self)) await pause(LOOK_MS)
  }

  #activeChanged(isActive: boolean): void {
    this.#isActive = isActive
    // The manager may not have heard that everything has ended here.
    this.#hasJoined = false
    if (isActive) this.#review()
    else this.#endAll()
  }

  /** Nothing was committed for so long that others may take over. */
  #expired(): void {
    this.#log('warning', 'no heartbeat was committed in time, so it stops all its components')
    this.#hasJoined = false
    this.#endAll()
    this.#review()
  }

  #endAll(): Promise<boolean> {
    this.#begun.clear()
    this.#ending ??= this.#components.endAll().then(failures => {
      this.#ending = undefined
      this.#retryAfter(failures)
      // The node obeys no orders after a failure, so the others must not take it for working.
      if (failures.length === 0) this.#lease.end()
      else this.#lease.stopRenewing()
      return failures.length === 0
    })
    return this.#ending
  }

  /** Logs each failed cleanup once, and tries again with backoff. */
  #retryAfter(failures: readonly string[]): void {
    for (const failure of failures) if (!this.#failures.includes(failure)) this.#log('error', failure)
    if (failures.length === 0 && this.#failures.length > 0) this.#log('info', 'all its components have stopped now')
    this.#failures = failures
    clearTimeout(this.#nextCleanup)
    if (failures.length === 0) this.#backoffMs = CLEANUP_BACKOFF_MS
    else if (!this.#isClosed) {
      this.#nextCleanup = setTimeout(() => this.#endAll().then(() => this.#review()), this.#backoffMs).unref()
      this.#backoffMs = Math.min(2 * this.#backoffMs, CLEANUP_BACKOFF_MAX_MS)
    }
  }

  #stopRetries(): void {
    this.#isClosed = true
    clearTimeout(this.#nextCleanup)
    clearTimeout(this.#nextJoin)
  }

  /** Resolves with false while the guard of an earlier agent may still stop components. */
  async #adoptLeftovers(): Promise<boolean> {
    return this.#components.adoptLeftovers([await runScopeOf(this.#cluster), this.#node])
  }

  get #times(): LeaseTimes {
    const units = [...(this.manager.catalog?.units.values() ?? [])].filter(unit => unit.nodeDn === nodeDnOf(this.#node))
    const timeoutOf = ({ component }: CatalogComponent): number => {
      const name = cleanupCommandName(component)
      return name === undefined ? 0 : component.commands[name]!.timeoutMs
    }
    // The cleanups of one unit run one after another.
    const sums = units.map(({ components }) => components.reduce((sum, each) => sum + timeoutOf(each), 0))
    return leaseTimesOf(this.#ringChange.ms, Math.max(0, ...sums))
  }

  #log(level: 'info' | 'warning' | 'error', words: string): void {
    this.#cluster.context.log(level, `The agent of node '${this.#node}' says: ${words}.`)
  }

  /** After everything that the manager has decided. */
  #review(): void {
    this.#components.review()
    if (!this.#isActive || this.manager.state === undefined) return
    this.#timers.review(this.manager.timers)
    if (!this.#hasJoined || !this.manager.hasJoined(this.#service.self)) {
      this.#join()
      return
    }
    const orders = this.manager.ordersOf(this.#service.self)
    for (const number of this.#begun) if (orders.every(order => order.number !== number)) this.#begun.delete(number)
    for (const order of orders) {
      if (this.#begun.has(order.number)) continue
      this.#begun.add(order.number)
      this.#obey(order)
    }
  }

  async #join(): Promise<void> {
    // After a failed cleanup, only its next attempt leads here.
    if (this.#isJoining || this.#failures.length > 0) return
    clearTimeout(this.#nextJoin)
    this.#isJoining = true
    const since = await this.#askToJoin().catch(() => undefined)
    this.#isJoining = false
    this.#hasJoined = since !== undefined
    if (since !== undefined) {
      this.#lease.begin(since)
      this.#review()
    } else this.#nextJoin = setTimeout(() => this.#review(), AGAIN_MS).unref()
  }

  /**
   * The manager takes it that nothing runs here. Resolves with the time from which on this node is the agent's, or
   * undefined if that is not possible yet.
   */
  async #askToJoin(): Promise<number | undefined> {
    await this.#adopting
    // First, because the steps below may wait for a daemon or a guard that hangs.
    if (!(await this.#endAll())) return undefined
    await this.#ringChange.follow()
    await guardReady()
    const { lastGuard = GUARD_NAME } = this.manager.state?.nodes.get(nodeDnOf(this.#node)) ?? {}
    const isUnsure = lastGuard !== GUARD_NAME && (await isGuarded(lastGuard))
    // After that check, because a guard that ends now leaves its failed cleanups to this agent.
    const isAlone = await this.#adoptLeftovers()
    if (!(await this.#endAll()) || !isAlone) return undefined
    const since = hostClock()
    const { endsWithinMs } = this.#times
    const { isDone, reason } = await this.submit({
      do: 'join',
      node: this.#node,
      endsWithinMs,
      isUnsure,
      guard: GUARD_NAME,
    })
    if (isDone) {
      this.#refusal = undefined
      return since
    }
    if (reason !== this.#refusal) this.#log('warning', `it waits, because ${reason}`)
    this.#refusal = reason
    return undefined
  }

  async #obey(order: AmfOrder): Promise<void> {
    const { number } = order
    const answer = await this.#components.perform(order).then(
      () => ({ isDone: true }),
      ({ message }: Error) => ({ isDone: false, reason: message }),
    )
    await this.submit({ do: 'answer', number, ...answer }).catch(() => {
      // Without an answer, the order stands.
      this.#begun.delete(number)
      setTimeout(() => this.#review(), AGAIN_MS).unref()
    })
  }
}
