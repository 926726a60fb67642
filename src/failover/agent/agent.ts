// The availability manager's agent on one node. It executes the manager's orders for local components, and stops them
// all when other nodes may take over. In: a cluster, the node's name in the model. Out: order results, errors.

import { isDeepStrictEqual } from 'node:util'
import { durationText } from '../../base/duration.js'
import type { LogLevel } from '../../base/log-types.js'
import { ClosedError, ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { OpenService } from '../../coordination/server/server.js'
import type { AmfModel, Component } from '../../engine/config/amf/model.js'
import { secretsOfModel } from '../../engine/config/amf/secrets.js'
import { hasRule } from '../../replication/consensus/feature-rules.js'
import { encodeObservation } from '../manager/copies/evidence-codec.js'
import { probeIdOf } from '../manager/copies/probe-rounds.js'
import type { EarlyReport } from '../manager/copies/records.js'
import { FAILED_CLEANUP } from '../manager/copies/run-state.js'
import { waitOf } from '../manager/early-release.js'
import { backoffMs, lacksFencingChoice, lostTimer } from '../manager/fencing.js'
import { type AmfAnswer, type AmfCommand, AmfManager } from '../manager/manager.js'
import { type Catalog, type CatalogUnit, nodeDnOf } from '../manager/model/catalog.js'
import { modelOriginOf } from '../manager/model/model-origin.js'
import type { AgentFacts } from '../manager/node-agents.js'
import { isSameOwner, type ModelOrigin } from '../manager/state.js'
import { AGENT_CLOSE_MS, stopTimeOf } from '../manager/times.js'
import { ForeignModels } from './acceptance/foreign-models.js'
import { addressLeaseOf } from './addresses/address-lifetime.js'
import type { CleanupFailure } from './components/component-cleanups.js'
import type { ProbeRound } from './components/findings.js'
import { NodeComponents } from './components/node-components.js'
import { Fencer } from './fencing/fencer.js'
import { NodeWatchdog } from './fencing/node-watchdog.js'
import { FitnessReporter } from './fitness-reporter.js'
import { runScopeOf } from './guard/leftovers.js'
import { guardOf, isGuarded } from './guard/process-guard.js'
import type { Host, HostTimer } from './host/host.js'
import { NodeLease } from './leases/lease.js'
import { memoryLeaseTimers } from './leases/lease-expiries.js'
import { type LeaseTimes, RingChangeTime } from './leases/lease-times.js'
import { MajorityWait } from './leases/majority-wait.js'
import { NodeTimes, WATCHDOG_TIMEOUTS } from './leases/node-times.js'
import type { AmfListener, AmfService } from './manager-service.js'
import { ManagerTimers } from './manager-timers.js'
import { NameReporter } from './monitor-names.js'
import { NodeMaintenance } from './node-maintenance.js'
import { OrderRunner } from './order-runner.js'
import { resultWithin } from './processes/long-timer.js'
import { CoordinationSocket } from './registration/coordination-socket.js'
import { EventLog } from './reporting/event-log.js'
import { startMonitoring } from './reporting/monitoring.js'

const REFUSED_MS = 200
const AGAIN_MS = 1000
const LOOK_MS = 20
const STALLED =
  'no heartbeat can be committed, so the lease is renewed in memory. Components keep running, but none is ' +
  'restarted or moved; check the disks and the coordination servers of the voters'

export class AmfAgent {
  readonly #host: Host
  readonly #cluster: ClusterHandle
  readonly #node: string
  readonly #service: AmfService
  readonly #components: NodeComponents
  readonly #orders: OrderRunner
  readonly #timers: ManagerTimers
  readonly #listener: AmfListener = {
    changed: () => this.#review(),
    activeChanged: (isActive, keepsOwnership) => this.#activeChanged(isActive, keepsOwnership),
    diverged: () => this.#stopHeld().catch(({ message }: Error) => this.#log('error', message)),
  }
  readonly #lease: NodeLease
  readonly #majorityWait: MajorityWait
  readonly #ringChange: RingChangeTime
  readonly #nodeTimes: NodeTimes
  readonly #watchdog: NodeWatchdog
  readonly #fencer: Fencer
  readonly #names: NameReporter
  readonly #maintenance: NodeMaintenance
  readonly #events: EventLog
  readonly #stopMonitoring: () => void
  readonly #fitness: FitnessReporter
  readonly #foreign: ForeignModels
  readonly #adopting: Promise<boolean>
  #ending: Promise<boolean> | undefined
  /** The failed cleanups that have already been logged. */
  #failures: readonly CleanupFailure[] = []
  #failedAttempts = 0
  #nextCleanup: HostTimer | undefined
  #nextJoin: HostTimer | undefined
  #isClosed = false
  #isActive = false
  /** True if the agent has joined since this node was last partitioned. */
  #hasJoined = false
  #joining: Promise<unknown> | undefined
  /** The last logged reason why this agent could not join. */
  #refusal: string | undefined
  /** The model that was last checked for components that already run. Orders wait until that is done. */
  #probed: ProbeRound | undefined
  #isProbing = false
  /** The last catalog for whose stop timeouts the other nodes are known to wait. */
  #coveredCatalog: Catalog | undefined
  /** The waits of the latest heartbeat, which may still be in flight. */
  #announced: Pick<LeaseTimes, 'endsWithinMs' | 'unitWaits'> = { endsWithinMs: Number.POSITIVE_INFINITY }
  /** From the last state that was known to be current. */
  #origin: ModelOrigin | undefined

  /** `path`: the socket on which `listen` accepts clients that this agent did not start. */
  constructor(service: AmfService, node: string, openService: OpenService, path?: string) {
    const { host } = service
    const { cluster } = service.replica
    this.#service = service
    this.#host = host
    this.#foreign = new ForeignModels(service, node, { warn: words => this.warn(words), review: () => this.#review() })
    this.#timers = new ManagerTimers(host, command => this.submit(command))
    this.#lease = new NodeLease(host, host.randomUUID(), {
      extended: (since, { leaseMs, endsWithinMs }) =>
        this.#components.addresses.extend(addressLeaseOf(since, leaseMs, endsWithinMs)),
      times: () => this.#times,
      renew: times => this.#renew(times),
      mayRenewInMemory: () => this.#mayRenewInMemory,
      renewInMemory: () => this.#service.replica.heartbeat(),
      stalled: isStalled => (isStalled ? this.warn(STALLED) : this.#log('notice', 'heartbeats are committed again')),
      expired: () => this.#expired(),
    })
    this.#majorityWait = new MajorityWait(host, {
      remainingLeaseMs: () => this.#lease.remainingMs,
      hasMajority: () => this.#service.replica.clients.replica?.keepsOwnership === true,
      stopComponents: () => this.#abandonWork(),
    })
    this.#watchdog = new NodeWatchdog(host, (level, words) => this.#log(level, words))
    this.#cluster = cluster
    this.#node = node
    this.#ringChange = new RingChangeTime(cluster, service.replication.serviceVoters)
    this.#nodeTimes = new NodeTimes(node, this.#ringChange, guardOf(host))
    const sharing = cluster.engine === 'daemon' ? undefined : new CoordinationSocket(host, cluster, openService)
    this.#components = new NodeComponents(host, node, this, path, sharing)
    this.#orders = new OrderRunner(host, this, this.#components)
    this.#fitness = new FitnessReporter(
      host,
      node,
      this,
      this.#components.addresses,
      () => this.mayReport && !this.#foreign.isChecking,
    )
    this.#events = new EventLog(node, (level, message) => cluster.context.log(level, message))
    this.#names = new NameReporter(host, node, this)
    this.#fencer = new Fencer(host, node, this, { members: () => cluster.members, isJoined: () => this.#isJoined })
    this.#maintenance = new NodeMaintenance(host, node, this, this.#components.held, {
      isJoined: () => this.#isJoined,
      findings: this.#components.findings,
      log: (level, words) => this.#log(level, words),
    })
    cluster.on('ring', this.#reviewFences)
    cluster.once('end', () => {
      this.#majorityWait.giveUp()
      this.#stopRetries()
      this.#components.close()
    })
    // Clean up components left by an earlier agent, even without a quorum. `listen` may begin the join.
    this.#adopting = this.#adoptLeftovers().then(() => this.#endAll())
    this.#service.listen(this.#listener)
    this.#stopMonitoring = startMonitoring(host, node, this.#service, (level, message) =>
      cluster.context.log(level, message),
    )
    this.#service.replica.keepRunning()
  }

  /** Resolves when clients can connect. Rejects if the socket cannot be opened. */
  listen(): Promise<void> {
    return this.#components.listen()
  }

  /** Loads the model once the cluster is quorate; see `loadWhenQuorate` in manager-service.ts. */
  load(model: AmfModel): Promise<boolean> {
    return this.#service.loadWhenQuorate(model)
  }

  submit(command: AmfCommand): Promise<AmfAnswer> {
    return this.#service.submit(command)
  }

  sync(): Promise<AmfManager> {
    return this.#service.sync()
  }

  warn(words: string): void {
    this.#log('warning', words)
  }

  /** This node's replica of the manager, without the commands that the node has not accepted. */
  get manager(): AmfManager {
    return this.#service.accepted.manager
  }

  checkStart(dn: string): void {
    this.#foreign.checkStart(dn)
  }

  refusedUnit(dn: string): CatalogUnit | undefined {
    return this.#service.accepted.refusedUnit(dn)
  }

  acceptsComponent(dn: string, test: (component: Component) => boolean): Promise<boolean> {
    return this.#service.accepted.acceptsComponent(dn, test)
  }

  get stateId(): string | undefined {
    return this.#service.replica.identity?.stateId
  }

  /** The attempt to join that is in progress. It resolves even if it fails. */
  get joining(): Promise<unknown> | undefined {
    return this.#joining
  }

  get mayReport(): boolean {
    return this.#isJoined && !this.#isClosed
  }

  /** Hands this node's work over to other nodes, stops its components, and releases the node for another agent. */
  async close(): Promise<void> {
    this.#maintenance.isClosing = true
    this.#components.probes.expire()
    this.#majorityWait.giveUp()
    await resultWithin(
      this.#host,
      AGENT_CLOSE_MS + stopTimeOf(this.manager.catalog),
      this.#withdraw().catch(() => {}),
    )
    this.#service.unlisten(this.#listener)
    this.#cluster.off('ring', this.#reviewFences)
    this.#isActive = false
    this.#timers.close()
    this.#stopRetries()
    const hasEnded = await this.#endAll()
    if (hasEnded) await this.#watchdog.use(undefined)
    if (hasEnded && this.#hasJoined) await this.#leave().catch(() => {})
    else if (this.#hasJoined && this.#service.isActive) await this.#reportFailures()
    this.#hasJoined = false
    await this.#components.close()
  }

  async #leave(): Promise<void> {
    await this.#commit({ do: 'leave', observed: this.#components.findings.observed })
    this.#service.stopNotices.withdraw()
  }

  /** Without this last report, the end of the lease would count as a stop. */
  async #reportFailures(): Promise<void> {
    const observed = Object.fromEntries(
      this.#failures.map(({ component }) => [component, encodeObservation(FAILED_CLEANUP)]),
    )
    await this.#commit({ do: 'copies', observed }).catch(({ message }: Error) =>
      this.#log('error', `cannot report the failed cleanup, so without fencing another node takes over: ${message}`),
    )
  }

  /** Submits a command of the shutdown, which no later one makes up for. Repeats it for as long as the others wait. */
  async #commit(command: AmfCommand): Promise<AmfAnswer> {
    const deadline = this.#host.uptimeMs() + this.#times.endsWithinMs
    for (;;) {
      try {
        return await this.submit(command)
      } catch (error) {
        // rule: shutdown-repeats-commands
        if (!this.#service.isActive || error instanceof ClosedError || this.#host.uptimeMs() >= deadline) throw error
      }
      await this.#host.pause(REFUSED_MS)
    }
  }

  async #withdraw(): Promise<void> {
    if (!this.#hasJoined) return
    if (!this.#isActive) {
      this.warn(
        'shutdown is delayed until this node has a majority again or its lease expires, because the other ' +
          'nodes treat a stop without a handover as a failure',
      )
    }
    await this.#whileJoined(this.#commit({ do: 'withdraw' }))
    let isLogged = false
    while (this.#hasJoined && !this.manager.hasEnded(this.#service.self)) {
      if (this.#components.hasFailure && !isLogged) {
        const limit = durationText(AGENT_CLOSE_MS + stopTimeOf(this.manager.catalog))
        this.warn(`shutdown is delayed by a failed cleanup, for at most ${limit}`)
        isLogged = true
      }
      await this.#host.pause(LOOK_MS)
    }
    // No probe can find a copy after the leave.
    // rule: leave-follows-probe
    if (this.#hasJoined) {
      this.#components.probes.expire()
      await this.#components.endAll(await this.#components.probes.probe(undefined, 'leave'))
    }
  }

  /** Waits for a command, unless the agent loses its lease first. There is then nothing left to hand over. */
  async #whileJoined(command: Promise<AmfAnswer>): Promise<void> {
    let answer: AmfAnswer | undefined
    do answer = await Promise.race([command, this.#host.pause(LOOK_MS)])
    while (answer === undefined && this.#hasJoined)
  }

  #activeChanged(isActive: boolean, keepsOwnership: boolean): void {
    this.#isActive = isActive
    this.#majorityWait.cancel()
    const outlastsBlock = this.#mayRenewInMemory || this.manager.leaseMsOf(this.#service.self) !== undefined
    // rule: removed-agent-keeps-running
    const keepsWork = (isActive || keepsOwnership) && outlastsBlock
    if (this.#ringChange.quorum === 'majority' && !keepsWork) {
      if (isActive) this.#hasJoined = false
      else if (outlastsBlock && this.#mayAwaitMajority) this.#majorityWait.start()
      else this.#abandonWork()
    } else if (!isActive) {
      // The disks may recover, this node may be readmitted, or a quorum device may decide in its favour, so the
      // components run until the lease expires. A merge may bring another state, whose timers have the same numbers.
      this.#timers.close()
    }
    if (isActive) this.#review()
  }

  get #mayAwaitMajority(): boolean {
    const state = this.#service.replica.clients.replica?.state ?? 'closed'
    return this.#hasJoined && state !== 'closed' && !this.#isClosed && !this.#maintenance.isClosing
  }

  #abandonWork(): void {
    this.#majorityWait.cancel()
    // The agent must rejoin, because the manager may not know that all components have stopped here.
    this.#hasJoined = false
    this.#endAll()
  }

  get #isJoined(): boolean {
    return this.#isActive && this.#hasJoined && this.manager.hasJoined(this.#service.self)
  }

  get #mayRenewInMemory(): boolean {
    const node = this.manager.state?.nodes.get(nodeDnOf(this.#node))
    if (!node?.renewsInMemory || !isSameOwner(this.#service.self, node.owner)) return false
    // A watchdog is changed before the other nodes know of it.
    const resetMs = WATCHDOG_TIMEOUTS * (this.#watchdog.timeoutMs ?? Number.POSITIVE_INFINITY)
    return !node.hasWatchdog || resetMs <= (node.takeover?.stopMs ?? 0)
  }

  readonly #reviewFences = (): void => this.#fencer.review()

  /** `times`: those from which the guard gets its deadlines. */
  #factsOf({ endsWithinMs, unitWaits, leaseMs, stopMs }: LeaseTimes): AgentFacts {
    const hasWatchdog = this.#watchdog.timeoutMs !== undefined
    const { quorum, removesSlowNodes, ms: ringChangeMs, decisionMs: deviceMs = 0 } = this.#ringChange
    const takeover = { leaseMs, ringChangeMs, deviceMs, stopMs, ...(this.#origin && { origin: this.#origin }) }
    const lease = { renewsInMemory: true, takeover } as const
    const place = { bootId: this.#host.bootId, host: this.#host.identity, recordPath: this.#components.held.recordPath }
    const { isFull, lacksInodes } = this.#service.replication.spaceOf(this.#cluster).volume
    const disk = (isFull || lacksInodes) && ({ isDiskFull: true } as const)
    const context = AmfManager.contextOf(this.manager)
    const mayNotify = context === undefined || !lacksFencingChoice(context, nodeDnOf(this.#node))
    const stopHash = mayNotify && this.#service.stopNotices.announce()
    const optional = {
      ...(removesSlowNodes && { leaseMs }),
      ...(unitWaits && { unitWaits }),
      ...(stopHash && { stopHash }),
      triesPrograms: true as const,
      ...(this.#service.accepted.isRingOpen && ({ needsCopy: true } as const)),
    }
    return { endsWithinMs, quorum, hasWatchdog, ...place, ...disk, ...lease, ...optional }
  }

  get #reportsOrigin(): boolean {
    return !hasRule(this.#service.replica.level, 'declaredFencing')
  }

  #noteOrigin({ state }: AmfManager): void {
    this.#origin = this.#reportsOrigin ? state && modelOriginOf(state) : undefined
  }

  async #renew(times: LeaseTimes): Promise<boolean> {
    const context = AmfManager.contextOf(this.manager)
    const isBusy = this.#units.some(({ dn }) => context!.partsOf({ unit: dn }).some(({ mayBeActive }) => mayBeActive))
    this.#announced = times
    if (this.manager.hasJoined(this.#service.self)) this.#noteOrigin(this.manager)
    // If the daemon does not reply, the heartbeat fails too.
    this.#service.accepted.followRing().catch(() => {})
    const answer = this.submit({ do: 'alive', ...this.#factsOf(times), isBusy })
    // The model may have changed, or a cleanup that had failed at the join may have succeeded.
    // Without a state, the model is unknown, not empty.
    if (!this.#components.hasFailure && context !== undefined) this.#useWatchdog()
    return (await answer).isDone
  }

  #useWatchdog(): Promise<boolean> {
    return this.#watchdog.use(this.manager.catalog?.nodes.get(nodeDnOf(this.#node))?.watchdog)
  }

  /** Called when no heartbeat was committed within the lease, so other nodes may take over. */
  #expired(): void {
    const { blockingReason, diskError } = this.#service.replica
    const sentences = ['no heartbeat was committed in time, so all components are being stopped']
    if (blockingReason !== undefined) sentences.push(`Commits are blocked: ${blockingReason}`)
    if (diskError !== undefined && this.#ringChange.quorum !== 'majority')
      sentences.push(`This node cannot continue alone, because it cannot write to its state disk: ${diskError.message}`)
    this.warn(sentences.join('. '))
    this.#abandonWork()
    this.#review()
  }

  #endAll(): Promise<boolean> {
    this.#orders.forgetAll()
    this.#ending ??= this.#components.endAll().then(failures => {
      this.#ending = undefined
      this.#retryAfter(failures)
      // After a failed cleanup the node executes no orders, so it must stop sending heartbeats.
      if (failures.length === 0) this.#lease.end()
      else this.#lease.stopRenewing()
      return failures.length === 0
    })
    return this.#ending
  }

  /** Does not repeat cleanups that have failed, which wait for their backoff. */
  async #endAllOnce(): Promise<void> {
    await this.#ending
    const failed = this.#failures.map(({ component }) => component)
    if (failed.length === 0 || this.#components.mayRunOthersThan(failed)) await this.#endAll()
  }

  /** Logs each failed cleanup once, and tries again with backoff. */
  #retryAfter(failures: readonly CleanupFailure[]): void {
    const logged = this.#failures.map(({ component }) => component)
    for (const { component, line } of failures) if (!logged.includes(component)) this.#log('error', line)
    if (failures.length === 0 && logged.length > 0) this.#log('info', 'all components have stopped')
    this.#failures = failures
    this.#host.clearTimer(this.#nextCleanup)
    if (failures.length === 0) this.#failedAttempts = 0
    else this.#retryIn(backoffMs(this.#failedAttempts++))
  }

  #retryIn(ms: number): void {
    const retry = (): unknown => (this.#joining ? this.#retryIn(LOOK_MS) : this.#endAll().then(() => this.#review()))
    if (!this.#isClosed) this.#nextCleanup = this.#host.setTimeout(retry, ms).unref()
  }

  #stopRetries(): void {
    this.#isClosed = true
    this.#orders.close()
    this.#names.close()
    this.#stopMonitoring()
    this.#host.clearTimer(this.#nextCleanup)
    this.#host.clearTimer(this.#nextJoin)
  }

  /** Resolves with false while the guard of an earlier agent may still stop components. */
  async #adoptLeftovers(): Promise<boolean> {
    return this.#components.adoptLeftovers([await runScopeOf(this.#host, this.#cluster), this.#node])
  }

  get #units(): readonly CatalogUnit[] {
    return AmfManager.contextOf(this.manager)?.unitsOn(nodeDnOf(this.#node)) ?? []
  }

  get #times(): LeaseTimes {
    return this.#nodeTimes.read(AmfManager.contextOf(this.manager), this.#watchdog.timeoutMs, this.#components)
  }

  #log(level: LogLevel, words: string): void {
    this.#cluster.context.log(level, `Availability agent of node '${this.#node}': ${words}.`)
  }

  /** Reacts to the manager's current state. Called after every state change. */
  #review(): void {
    this.#foreign.review(this.#isJoined)
    const { model } = this.#service.accepted
    if (model !== undefined) guardOf(this.#host).addSecrets(secretsOfModel(model))
    this.#fitness.review()
    this.#components.review()
    const isCovered = this.#followTimeouts()
    if (!this.#isActive || this.manager.state === undefined) return
    const polled = memoryLeaseTimers(this.manager.state)
    this.#timers.review(this.manager.timers.filter(timer => !polled.has(timer)))
    this.#events.review(this.manager.state, this.manager.catalog!, this.#failures.length > 0)
    this.#fencer.review()
    this.#names.review()
    if (!this.#isJoined) {
      this.#join()
      return
    }
    if (!this.#isProbing && !isDeepStrictEqual(this.#probeRound, this.#probed)) this.#probeAgain()
    if (this.#isProbing) return
    this.#maintenance.review()
    this.#orders.review(this.manager.ordersOf(this.#service.self), isCovered && !this.#foreign.isChecking)
  }

  /**
   * Passes the settings of a new model to the running components. If they take longer to stop, a heartbeat must first
   * extend the wait of the other nodes. Returns false until then.
   */
  #followTimeouts(): boolean {
    const { catalog, state } = this.manager
    if (catalog === this.#coveredCatalog) return true
    // After a merge, the components stop with the timeouts under which they have run.
    if (!this.manager.hasJoined(this.#service.self) && this.#failures.length === 0) return false
    const known = [state?.nodes.get(nodeDnOf(this.#node)) ?? { endsWithinMs: 0 }, this.#announced]
    const needed = this.#times
    // Otherwise `web` would get 10 s to stop, while the other nodes still wait 1 s for it.
    // rule: unit-wait-grows-first
    const isShortForUnit = this.#units.some(({ dn }) => known.some(each => waitOf(each, dn) < waitOf(needed, dn)))
    // rule: takeover-wait-grows-first
    if (isShortForUnit || known.some(({ endsWithinMs }) => endsWithinMs < needed.endsWithinMs)) return false
    if (this.#components.updateSettings()) this.#coveredCatalog = catalog
    return true
  }

  get #probeRound(): ProbeRound {
    return { id: probeIdOf(this.manager.state!), unprobed: this.#service.accepted.unprobedOn(nodeDnOf(this.#node)) }
  }

  async #probeAgain(): Promise<void> {
    this.#isProbing = true
    this.#probed = this.#probeRound
    this.#components.findings.round = undefined
    await this.#components.endAll(await this.#components.probes.probe())
    this.#isProbing = false
    this.#components.findings.round = this.#probed
    this.#review()
  }

  /** True if the join can report all failed cleanups. Otherwise the agent does not join until they have succeeded. */
  get #mayJoin(): boolean {
    const own = this.#units.flatMap(({ components }) => components.map(({ dn }) => dn))
    const { nodes, timers } = this.manager.state ?? {}
    const { hasWatchdog, bootId } = nodes?.get(nodeDnOf(this.#node)) ?? {}
    // Other nodes are waiting for an earlier guard's watchdog to reset this host. Joining without a watchdog would
    // cancel their takeover.
    const isCounting =
      hasWatchdog &&
      bootId === this.#host.bootId &&
      this.#watchdog.timeoutMs === undefined &&
      timers?.has(lostTimer(nodeDnOf(this.#node)))
    return this.#failures.every(({ component }) => !isCounting && own.includes(component))
  }

  async #join(): Promise<void> {
    if (this.#joining || this.#isClosed || !this.#mayJoin) return
    this.#host.clearTimer(this.#nextJoin)
    const joining = this.#askToJoin().catch((error: Error) => {
      // Errors of the cluster, such as a lost quorum, are routine.
      if (!(error instanceof ClusterError)) this.#logRefusal(`the join request failed: ${error.message}`)
      return undefined
    })
    this.#joining = joining
    const start = await joining
    this.#joining = undefined
    this.#hasJoined = start !== undefined
    if (start !== undefined) {
      // From now on the manager schedules the retries of failed cleanups.
      this.#host.clearTimer(this.#nextCleanup)
      this.#failures = []
      this.#probed = undefined
      this.#components.findings.round = undefined
      this.#lease.begin(start.since, start.times)
      this.#review()
    } else this.#nextJoin = this.#host.setTimeout(() => this.#review(), AGAIN_MS).unref()
  }

  /**
   * Stops all components, because the manager assumes that nothing runs on a joining node, then joins. Resolves with
   * the start time of the lease, or undefined if the agent cannot join yet.
   */
  async #askToJoin(): Promise<{ readonly since: number; readonly times: LeaseTimes } | undefined> {
    this.#components.probes.expire()
    await this.#whileStopping(this.#adopting)
    // Stop the components first, because the steps below may wait for a daemon or a guard that hangs.
    await this.#endAllOnce()
    await this.#maintenance.interrupt()
    await this.#ringChange.follow()
    await guardOf(this.#host).ready()
    const { lastGuard = guardOf(this.#host).name } = this.manager.state?.nodes.get(nodeDnOf(this.#node)) ?? {}
    const isUnsure = lastGuard !== guardOf(this.#host).name && (await isGuarded(this.#host, lastGuard))
    // Adopt leftovers after the guard check, because a guard that exits now leaves its failed cleanups to this agent.
    const isAlone = await this.#adoptLeftovers()
    const held = isAlone ? await this.#reviewHeld() : []
    const owner = this.manager.state?.nodes.get(nodeDnOf(this.#node))?.owner ?? this.#service.self
    const mayProbe = isAlone && isSameOwner(owner, this.#service.self)
    // The probe below skips the components that a running probe is stopping.
    const round = this.#isProbing || !mayProbe || this.manager.state === undefined ? undefined : this.#probeRound
    const probed = round?.unprobed.length === 0 ? round.id : ''
    // Probe only if no other agent owns this node, because the running components may belong to that agent.
    if (mayProbe) await this.#whileStopping(this.#components.probes.probe())
    await this.#whileStopping(this.#endAllOnce())
    if (isAlone && this.#failures.length === 0) this.#service.reportEarly({ ...this.#earlyReport, components: [] })
    if (!isAlone || !this.#mayJoin) return undefined
    this.#noteOrigin(this.#reportsOrigin ? await this.#service.sync() : this.manager)
    if (this.#failures.length === 0 && !(await this.#useWatchdog())) return undefined
    const start = { since: this.#host.uptimeMs(), times: this.#times }
    const failed = this.#failures.map(({ component, reason, doubt }) => ({ component, reason, doubt }))
    const otherVoters = this.#ringChange.otherVoters(this.#service.replica.clients.replica?.configured)
    const request = {
      node: this.#node,
      ...this.#factsOf(start.times),
      isUnsure,
      guard: guardOf(this.#host).name,
      failed,
      observed: this.#components.findings.observed,
      probed,
      ...(held.length > 0 && { held }),
      ...(otherVoters.length > 0 && { otherVoters }),
    }
    const { isDone, reason } = await this.submit({ do: 'join', ...request })
    if (isDone) {
      this.#refusal = undefined
      return start
    }
    this.#logRefusal(reason)
    // Each commit causes another attempt, so two agents that are refused would keep each other busy.
    await this.#host.pause(REFUSED_MS)
    return undefined
  }

  #whileStopping(work: Promise<unknown>): Promise<void> {
    return this.#service.whileStopping(() => this.#earlyReport, work)
  }

  get #earlyReport(): EarlyReport {
    const { unstopped, findings, probes } = this.#components
    return { node: this.#node, components: unstopped, observed: findings.observed, isProbing: probes.isProbing }
  }

  #logRefusal(reason: string | undefined): void {
    if (reason !== this.#refusal) this.#log('warning', `waiting to join, because ${reason}`)
    this.#refusal = reason
  }

  /** Resolves with the components that stay running in maintenance mode. */
  async #reviewHeld(): Promise<readonly string[]> {
    const { held } = this.#components
    for (const { records } of this.manager.state?.maintenance?.values() ?? []) held.restore(records)
    if (held.names.length === 0) return []
    // A stale state must not stop a service.
    const context = AmfManager.contextOf(await this.#service.sync())
    held.abandonUnless(dn => context?.isComponentHeld(dn) === true)
    return held.names
  }

  /** The other nodes may have forgotten maintenance mode, and this one can no longer tell them. */
  async #stopHeld(): Promise<void> {
    await this.#adopting
    this.#components.held.abandonUnless(() => false)
    await this.#endAll()
  }
}
