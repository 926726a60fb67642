// Runs one scenario. It builds the hosts and the network, advances virtual time event by event, injects the faults and
// feeds the checkers. After the faults end, the cluster must converge (L1), deliver all messages (L2) and stay idle.
// Input: a scenario and a node factory. Output: a result with a hash of all events.

import type { LogLevel, Subsystem } from '../base/log-types.js'
import type { WireGeneration } from '../base/wire/generation.js'
import { ExitedNodes } from '../engine/node/exited-nodes.js'
import { PROBE_MS } from '../engine/totem/failure-detection/failure-detector.js'
import type { ConfigurationChange, RingIdentity, TotemObserver, TotemState } from '../engine/totem/types.js'
import { hashBytes } from '../runtime/recorder/payload-hash.js'
import { Checker } from './checker/checker.js'
import { ExplanationChecker } from './checker/explanations.js'
import { FallbackBound } from './checker/fallback.js'
import { GroupChecker } from './checker/groups.js'
import { checkAtRest, checkFrames, checkHalfMessages } from './checker/memory.js'
import type { Process, RingRecord, Violation } from './checker/model.js'
import { NoticeBound } from './checker/notice.js'
import { PromiseChecker } from './checker/promises.js'
import { ReplicaChecker } from './checker/replicas.js'
import { quietOf } from './checker/rest.js'
import { SafeChecker } from './checker/safe.js'
import { SlowRemovalChecker } from './checker/slow-removal.js'
import { TokenChecker, tokenLimits } from './checker/token.js'
import { Counts } from './counts.js'
import { EventSchedule } from './event-schedule.js'
import { Occurs } from './fast-path-coverage.js'
import { bothObservers, FastPathWatch } from './fast-path-watch.js'
import { carryOut, type Fault, type FaultTarget, type ScheduledFault } from './faults.js'
import { type HostEvents, SimHost } from './host.js'
import { Network } from './network.js'
import type { SimEventBody, SimObserver } from './observe.js'
import type { PacketKind, PacketTap } from './packet-tap.js'
import { Prng } from './prng.js'
import { configurationOf, isTapped, linksOf, type Scenario } from './scenario.js'
import type { SimNodeFactory } from './sim-node.js'
import { Narrator } from './story.js'
import { type StoryTeller, TraceHash } from './trace.js'
import { chooseWorkload } from './workload/choose.js'
import type { Workload } from './workload/types.js'

export interface SimulationOptions {
  readonly factory: SimNodeFactory
  /** Creates a host's codec. Each host needs its own, because it holds the last decoded message. */
  readonly wire: (scenario: Scenario, host: number) => WireGeneration
  /** Receives every event as it happens; see `observe.ts`. */
  readonly observe?: SimObserver
  /** Receives the events as readable text. */
  readonly story?: StoryTeller
  /** Receives the same Totem events as the checkers, from all nodes. */
  readonly watch?: TotemObserver
  /** If true, verifies that nodes do not modify the datagrams that they receive. */
  readonly guardInput?: boolean
  /** If true, each node runs the daemon's explanations, which are checked against the injected faults (E1). */
  readonly explains?: boolean
  /** Overrides the event limit, for scenarios larger than any generated one. */
  readonly eventLimit?: number
}

export interface RunResult {
  readonly seed: number
  readonly violations: readonly Violation[]
  /** A hash of the run's events. Identical runs have the same hash. */
  readonly hash: string
  readonly virtualMs: number
  readonly events: number
  readonly datagrams: number
  readonly packetsDelivered: number
  readonly messagesAccepted: number
  readonly installations: number
  /**
   * The time from the end of the faults to the last installation, and the most installations on one node in that
   * period.
   */
  readonly settleMs: number
  readonly settleChanges: number
  /**
   * False if the run did not converge and was not required to, because a node is misconfigured or two rings shared an
   * id.
   */
  readonly settled: boolean
  /** The number of replicated registers and queues with too many concurrent calls to check for linearizability (R3). */
  readonly undecided: number
  /** The frames that were sent along the ring, counted at each hop. */
  readonly framesForwarded: number
  /** The faults that began within a token retransmit timeout after such a frame. */
  readonly faultsWhileForwarding: number
  /** How often each shortcut, fallback and packet fault occurred (see fast-path-coverage.ts). */
  readonly counts: Readonly<Record<string, number>>
}

/** After convergence, clients keep running for this long, and the configuration must not change. */
const QUIET_MS = 1500
/** The bound of L2: accepted messages are delivered within this time after sending stops. */
const DRAIN_MS = 60_000
const DRAIN_POLL_MS = 50
/** A cluster counts as settled when nothing has changed for this many token timeouts. */
const STABLE_TOKENS = 2.5
/** The event limit, which stops a node that loops without time advancing. No generated scenario reaches it. */
const EVENT_LIMIT = 5_000_000
/** Above this cluster size, the event limit grows quadratically. */
const EVENT_LIMIT_NODES = 16

const STATE_CODES: Record<TotemState, number> = { operational: 1, gather: 2, commit: 3, recovery: 4 }

export class Simulation implements FaultTarget, HostEvents {
  readonly scenario: Scenario
  readonly queue = new EventSchedule()
  readonly network: Network
  readonly hosts: readonly SimHost[]
  readonly checker = new Checker()
  readonly groups: GroupChecker
  readonly replicas: ReplicaChecker
  readonly tokens: TokenChecker
  readonly safe: SafeChecker
  readonly hash = new TraceHash()
  readonly counts = new Counts()
  readonly workload: Workload
  now = 0
  /** True until the end of the faults. */
  faulty = true
  readonly #observe: SimObserver | undefined
  readonly #watch: TotemObserver | undefined
  readonly #guardInput: boolean
  readonly #eventLimit: number
  /** The entries into each state and the packets of each kind, which trigger faults. */
  readonly #occurrences = new Counts()
  readonly #fallback: FallbackBound
  readonly #fastPath: FastPathWatch | undefined
  readonly #promises: PromiseChecker | undefined
  readonly #notice: NoticeBound
  readonly #slowRemovals: SlowRemovalChecker
  readonly #explanations: ExplanationChecker | undefined
  #waiting: ScheduledFault[] = []
  #events = 0
  #packetsDelivered = 0
  #framesForwarded = 0
  #forwardedAtMs = Number.NEGATIVE_INFINITY
  #faultsWhileForwarding = 0
  #lastInstallMs = 0
  #settledAtMs = 0
  /** True if two active rings have shared an id since the faults ended. */
  #idShared = false
  /** True if a liveness bound was missed where that is allowed. The final checks are then skipped. */
  #unsettled = false
  /** For each host, the number of regular configurations installed since the faults ended. */
  readonly #changes: number[]
  /**
   * For each host, the number of regular configurations installed during a fault, which `scenario.rest` limits (L5).
   */
  readonly #changesUnderFault: number[]

  constructor(scenario: Scenario, options: SimulationOptions) {
    this.scenario = scenario
    this.#observe = observerOf(options, event => this.#explanations?.observe(event))
    this.#watch = options.watch
    this.#guardInput = options.guardInput ?? false
    const size = scenario.nodeIds.length
    this.#eventLimit = options.eventLimit ?? EVENT_LIMIT * Math.max(1, (size / EVENT_LIMIT_NODES) ** 2)
    this.network = new Network(
      size,
      this.queue,
      new Prng(scenario.seed, 'network'),
      scenario.conditions,
      linksOf(scenario),
    )
    this.network.links.setPermanent(scenario.uplinks ?? [])
    this.network.limitsRefusals = scenario.totem.removesDeadDaemons || scenario.totem.usesDeathNotices
    this.network.refuses = scenario.knet !== undefined || this.network.limitsRefusals
    this.#notice = new NoticeBound(scenario, this.network)
    this.#slowRemovals = new SlowRemovalChecker(scenario)
    this.groups = new GroupChecker(this.checker.model)
    this.replicas = new ReplicaChecker(this.checker.model)
    this.tokens = new TokenChecker(
      this.checker.model,
      tokenLimits(scenario.nodeIds.map((_, index) => configurationOf(scenario, index).totem)),
    )
    const { model } = this.checker
    this.safe = new SafeChecker(model, this.tokens, view => this.#fastPath?.checker.acknowledgedOn(view) ?? 0)
    if (scenario.workload.promiseGapMs !== undefined) this.#promises = new PromiseChecker(model, this.counts)
    this.#fallback = new FallbackBound(scenario, model, this.queue, () => this.#isWhole())
    if (isTapped(scenario)) {
      const { network, counts, safe } = this
      const sends = (kind: PacketKind): void => this.#triggerFaults(kind)
      this.#fastPath = new FastPathWatch({ scenario, model, network, counts, safe, fallback: this.#fallback, sends })
    }
    this.#changes = scenario.nodeIds.map(() => 0)
    this.#changesUnderFault = scenario.nodeIds.map(() => 0)
    this.hosts = scenario.nodeIds.map(
      (_, index) =>
        new SimHost(
          index,
          scenario.nodeIds,
          {
            ...configurationOf(scenario, index),
            wire: options.wire(scenario, index),
          },
          options.factory,
          this.network,
          new Prng(scenario.seed, `host ${index}`),
          this,
          scenario.clockRates?.[index],
        ),
    )
    for (const host of this.hosts) host.configuration.key = scenario.knet?.key ?? 0
    for (const index of scenario.passive ?? []) this.hosts[index]!.hasRunIds = false
    if (options.explains) this.#explanations = new ExplanationChecker(scenario, this.hosts, this.network)
    const context = {
      plan: scenario.workload,
      hosts: this.hosts,
      queue: this.queue,
      prng: new Prng(scenario.seed, 'workload'),
      groups: this.groups,
      replicas: this.replicas,
      promises: this.#promises,
      hash: this.hash,
      counts: this.counts,
      ...(this.#fastPath && { fallback: this.#fallback }),
      processOf: (host: SimHost) => this.#process(host),
      fail: (property: string, host: SimHost, text: string) => this.#fail(property, host.nodeId, text),
      tell: (now: number, host: SimHost, text: () => string) => {
        if (this.#observe !== undefined) this.#emit(now, host.nodeId, { kind: 'text', text: text() })
      },
    }
    this.workload = chooseWorkload(scenario, context)
  }

  /** With `endsWithFaults`, the cluster need not settle, and only the checks during the faults apply. */
  run(endsWithFaults = false): RunResult {
    try {
      this.#schedule()
      this.#runUntil(this.scenario.faultEndMs)
      this.#unsettled ||= endsWithFaults
      this.#endFaults()
      this.#settle()
      this.#stayQuiet()
      this.#drain()
      this.#rest()
      if (!this.#over) {
        this.checker.finish()
        this.groups.finish()
        this.workload.finish()
      }
    } catch (error) {
      if (!(error instanceof Error)) throw error
      this.#fail('exception', 0, error.stack ?? error.message)
    }
    this.#explanations?.finish(this.checker.model, this.counts)
    for (const { property, text } of this.checker.model.excused) {
      this.tell(this.now, `${property} is not required after two rings shared an id: ${text}`)
    }
    for (const violation of this.checker.violations) {
      this.#emit(violation.time, violation.nodeId, { kind: 'violation', violation })
    }
    this.#emit(this.now, 0, { kind: 'end' })
    this.#countRun()
    return {
      seed: this.scenario.seed,
      violations: this.checker.violations,
      hash: this.hash.digest(),
      virtualMs: this.now,
      events: this.#events,
      datagrams: this.network.sent,
      packetsDelivered: this.#packetsDelivered,
      messagesAccepted: this.workload.accepted,
      installations: this.checker.model.processes.reduce((sum, process) => sum + process.installs, 0),
      settleMs: Math.max(0, this.#lastInstallMs - this.scenario.faultEndMs),
      settleChanges: Math.max(0, ...this.#changes),
      settled: !this.#unsettled && this.checker.model.excused.length === 0,
      undecided: this.replicas.checker.undecided,
      framesForwarded: this.#framesForwarded,
      faultsWhileForwarding: this.#faultsWhileForwarding,
      counts: this.counts.totals,
    }
  }

  #countRun(): void {
    const { totem, passive } = this.scenario
    this.counts.add(!totem.usesFastPath ? Occurs.runOff : passive === undefined ? Occurs.runOn : Occurs.runMixed)
    this.counts.add(Occurs.boundedWait, this.#fallback.checked)
    for (const { node } of this.hosts) this.counts.add(Occurs.timeout, node?.ring?.fastPathCounts?.timeouts ?? 0)
  }

  // ---- the phases ------------------------------------------------------------------------------------------------

  #schedule(): void {
    this.hosts.forEach((host, index) => {
      this.queue.pushAction(this.scenario.startMs[index]!, now => host.start(now))
    })
    for (const scheduled of this.scenario.faults) {
      if (scheduled.after !== undefined) this.#waiting.push(scheduled)
      else this.queue.pushAction(scheduled.atMs, now => this.#carryOut(now, scheduled))
    }
  }

  #endFaults(): void {
    if (this.#over) return
    const { stayDown } = this.scenario
    this.faulty = false
    this.#idShared = this.checker.model.sharesId
    this.#waiting = []
    this.#emit(this.now, 0, { kind: 'faultsEnd' })
    this.network.heal(this.now)
    for (const host of this.hosts) {
      host.heal(this.now)
      if (host.state === 'paused') host.resume(this.now, true)
      if (host.isLeaving) host.leave(this.now)
    }
    for (const host of this.hosts) {
      if (host.state === 'down' && !stayDown.includes(host.index)) host.start(this.now)
    }
    if (this.hosts.every(host => host.state === 'down')) this.hosts[0]!.start(this.now)
  }

  #settle(): void {
    const { faultEndMs, settleMs, totem } = this.scenario
    const slowest = Math.min(1, ...(this.scenario.clockRates ?? []))
    const stableMs = (STABLE_TOKENS * totem.tokenTimeoutMs) / slowest
    this.#lastInstallMs = Math.max(this.#lastInstallMs, faultEndMs)
    while (!this.#over) {
      const stableAt = this.#lastInstallMs + stableMs
      if (this.#lastInstallMs - faultEndMs > settleMs || (this.now >= faultEndMs + settleMs && !this.#isWhole())) {
        this.#missed('L1', `not settled ${settleMs} ms after the end of the faults: ${this.#standing()}`)
        if (this.#failed) this.checker.unsettled(this.now - settleMs / 2)
        return
      }
      if (this.now >= stableAt && this.#isWhole()) break
      this.#runUntil(this.#isWhole() ? stableAt : this.now + totem.tokenTimeoutMs / 8)
    }
    if (this.#over) return
    const most = Math.max(...this.#changes)
    if (most > this.scenario.settleChanges) {
      this.#missed('L1', `${most} configurations on one node after the end of the faults`)
    }
    this.#settledAtMs = this.now
    this.#emit(this.now, 0, { kind: 'settled', standing: this.#standing() })
  }

  #stayQuiet(): void {
    if (this.#over) return
    this.workload.settled(this.now)
    this.#runUntil(this.now + QUIET_MS)
    this.#expectUnchanged()
  }

  #drain(): void {
    if (this.#over) return
    this.workload.stop()
    const end = this.now + DRAIN_MS
    do {
      this.#runUntil(this.now + DRAIN_POLL_MS)
    } while (!this.#over && this.now < end && !(this.workload.isDrained() && this.#isEven()))
    if (this.#over) return
    // The configuration must not have changed while the last messages were delivered.
    this.#expectUnchanged()
    if (!this.workload.isDrained()) this.#missed('L2', `messages are still in flight ${DRAIN_MS} ms after the last one`)
  }

  /** Checks that the idle ring sends little traffic and that no node retains frames. */
  #rest(): void {
    if (this.#over) return
    const { totem, conditions, clockRates } = this.scenario
    const running = this.hosts.filter(host => host.state === 'running')
    const fastest = Math.max(1, ...(clockRates ?? []))
    const passive = running.filter(host => this.scenario.passive?.includes(host.index)).length
    const quiet = quietOf(totem, conditions, { hosts: this.hosts.length, members: running.length, passive, fastest })
    if (this.scenario.workload.safe) {
      this.#runUntil(this.now + quiet.safeMs)
      if (this.#over) return
      for (const host of running) this.safe.checkAtRest(this.#process(host))
    }
    this.#runUntil(this.now + quiet.calmMs)
    const before = this.#packetsSent
    this.#runUntil(this.now + quiet.watchMs)
    this.#expectUnchanged()
    if (this.#over) return
    for (const host of running) checkAtRest(this.checker.model, this.#process(host), host.node!)
    const packets = this.#packetsSent - before
    if (packets <= quiet.datagramsMax) return
    this.#missed('L3', `${packets} packets in ${quiet.watchMs} ms of an idle ring, ${quiet.datagramsMax} at most`)
  }

  #expectUnchanged(): void {
    if (!this.#over && this.#lastInstallMs > this.#settledAtMs) {
      this.#missed('L1', `a configuration changed after the cluster had settled: ${this.#standing()}`)
    }
  }

  /** Reports a missed liveness bound. It is a violation unless a fault of this run exempts it from liveness. */
  #missed(property: string, text: string): void {
    if (this.scenario.misconfigured === undefined && !this.#idShared) {
      this.#fail(property, 0, text)
      return
    }
    this.#unsettled = true
    this.tell(this.now, `${property} is not required here: ${text}`)
  }

  // ---- time ------------------------------------------------------------------------------------------------------

  get #failed(): boolean {
    return this.checker.violations.length > 0
  }

  /** Whether the run should stop, because further checks would be meaningless. */
  get #over(): boolean {
    return this.#failed || this.#unsettled || this.checker.model.excused.length > 0
  }

  #runUntil(end: number): void {
    const { queue, hosts } = this
    const { violations, excused } = this.checker.model
    while (violations.length === 0 && excused.length === 0) {
      let time = queue.nextTime()
      let due = -1
      for (let i = 0; i < hosts.length; i++) {
        const deadline = hosts[i]!.deadline
        if (deadline < time) {
          time = deadline
          due = i
        }
      }
      if (time > end) break
      if (++this.#events > this.#eventLimit) throw new Error('the scenario does not end')
      this.now = time
      this.checker.at(time)
      if (due >= 0) hosts[due]!.expire(time)
      else this.#dispatch(time)
    }
    if (!this.#over) this.now = Math.max(this.now, end)
    this.checker.at(this.now)
  }

  #dispatch(now: number): void {
    const event = this.queue.pop()
    const { datagram, action } = event
    if (datagram !== undefined) {
      if (this.network.holdsUp(event.to, datagram)) {
        this.network.release(datagram)
        this.queue.recycle(event)
        return
      }
      const host = this.hosts[event.to]!
      this.hash.addTime(now)
      this.hash.add((event.to << 16) ^ (datagram.from << 24) ^ datagram.len)
      if (this.#guardInput)
        this.#receiveGuarded(now, host, datagram.buf, datagram.len, () => host.receive(now, datagram))
      else host.receive(now, datagram)
      this.network.release(datagram)
    } else {
      action?.(now)
    }
    this.queue.recycle(event)
  }

  #receiveGuarded(now: number, host: SimHost, buf: Uint8Array, len: number, receive: () => void): void {
    const before = hashBytes(buf, 0, len)
    receive()
    if (hashBytes(buf, 0, len) !== before) {
      this.#fail('API', host.nodeId, `the node wrote into a datagram it received at ${now}`)
    }
  }

  // ---- faults ----------------------------------------------------------------------------------------------------

  tell(now: number, text: string): void {
    this.#emit(now, 0, { kind: 'text', text })
  }

  #emit(time: number, nodeId: number, body: SimEventBody): void {
    this.#observe?.({ time, nodeId, ...body })
  }

  #carryOut(now: number, scheduled: ScheduledFault): void {
    if (!this.faulty) return
    this.hash.addTime(now)
    this.hash.addText(scheduled.fault.kind)
    this.#emit(now, 0, { kind: 'fault', fault: scheduled.fault })
    if (now - this.#forwardedAtMs < this.scenario.totem.tokenRetransmitMs) this.#faultsWhileForwarding++
    this.#expectNotice(now, scheduled.fault)
    carryOut(this, now, scheduled.fault)
  }

  /**
   * Schedules a check that the survivors form a new ring within the fast detection bound of L1, after one node of a
   * stable cluster fails.
   */
  #expectNotice(now: number, fault: Fault): void {
    const running = this.hosts.filter(host => host.state === 'running')
    // Fast failure detection applies only after a new ring's first probes have shown which hosts respond.
    const isCalm = this.#isWhole() && now - this.#lastInstallMs > 2 * PROBE_MS
    const boundMs = this.#notice.faultComes(now, fault, isCalm ? running.map(host => host.index) : undefined)
    if (boundMs === undefined) return
    const { disturbances } = this.#notice
    this.queue.pushAction(now + boundMs, () => {
      if (this.#notice.disturbances !== disturbances || this.#isWhole()) return
      this.#missed(
        'L1',
        `no ring of the others ${boundMs.toFixed(0)} ms after the death of a node: ${this.#standing()}`,
      )
    })
  }

  /** L6: a process that is running, and was in `ring`, is neither removed by a death notice nor listed as exited. */
  #checkExited(host: SimHost, nodeIds: readonly number[], ring: RingRecord | null | undefined): void {
    for (const other of this.hosts) {
      if (!ring || other.state === 'down' || !nodeIds.includes(other.nodeId)) continue
      if (this.#process(other).views.has(ring)) this.#fail('L6', host.nodeId, `node ${other.nodeId} has not exited`)
    }
  }

  diskDamaged(host: SimHost): void {
    this.checker.diskDamaged(host.nodeId, host.disk.read())
  }

  #triggerFaults(what: TotemState | PacketKind): void {
    if (this.#waiting.length === 0) return
    this.#occurrences.add(what)
    const count = this.#occurrences.totals[what]
    const due = this.#waiting.filter(
      ({ after }) =>
        after !== undefined && after.nth === count && what === ('state' in after ? after.state : after.packet),
    )
    if (due.length === 0) return
    this.#waiting = this.#waiting.filter(scheduled => !due.includes(scheduled))
    for (const scheduled of due) {
      this.queue.pushAction(this.now + scheduled.atMs, now => this.#carryOut(now, scheduled))
    }
  }

  // ---- events from hosts ----

  started(host: SimHost): void {
    this.#slowRemovals.runs(host.nodeId)
    host.process = this.checker.start(host.nodeId)
    this.#notice.disturbances++
    this.hash.add(host.index)
    const { incarnation, disk } = host
    this.#emit(host.now, host.nodeId, { kind: 'started', incarnation, ringSequence: disk.read() })
    this.workload.hostStarted(host.now, host)
  }

  leaving(host: SimHost): void {
    this.workload.hostLeaving(host)
  }

  ended(host: SimHost, how: 'crashed' | 'left'): void {
    this.#slowRemovals.stopped(this.now, host.nodeId)
    this.checker.end(host.process)
    this.hash.add(host.index)
    this.hash.addText(how)
    this.#emit(this.now, host.nodeId, { kind: 'ended', how })
    this.workload.hostEnded(host)
  }

  log(host: SimHost, level: LogLevel, subsystem: Subsystem, message: string): void {
    this.hash.add(host.index)
    this.hash.add(message.length)
    this.#emit(host.now, host.nodeId, { kind: 'log', level, subsystem, message })
  }

  forwarded(host: SimHost): void {
    this.#framesForwarded++
    this.#forwardedAtMs = this.now
    this.tokens.forwarded(this.#process(host))
  }

  tapOf(host: SimHost): PacketTap | undefined {
    return this.#fastPath?.tapOf(host)
  }

  paused(host: SimHost): void {
    this.#fastPath?.paused(host)
    this.#slowRemovals.stopped(this.now, host.nodeId)
    this.#emit(this.now, host.nodeId, { kind: 'paused' })
  }

  resumed(host: SimHost): void {
    this.#slowRemovals.runs(host.nodeId)
    this.#emit(host.now, host.nodeId, { kind: 'resumed' })
  }

  persisted(host: SimHost, seq: number): void {
    this.hash.add(host.index)
    this.hash.add(seq)
  }

  shutdownRequested(host: SimHost, reason: string): void {
    this.#fail('API', host.nodeId, `the node requested a shutdown: ${reason}`)
  }

  observer(host: SimHost): TotemObserver {
    const own = this.#observerOf(host)
    const promises = this.#promises?.observerOf(() => this.#process(host))
    const observer = promises === undefined ? own : bothObservers(own, promises)
    return this.#fastPath === undefined ? observer : bothObservers(observer, this.#fastPath.observerOf(host))
  }

  #observerOf(host: SimHost): TotemObserver {
    const incarnation = host.incarnation
    // Events from a dead incarnation must not be attributed to its successor.
    const process = () => (host.incarnation === incarnation ? host.process : -1)
    const exited = new ExitedNodes()
    return {
      numbered: (ring, seq, buf, off, len) => {
        this.#watch?.numbered?.(ring, seq, buf, off, len)
        if (this.#observe !== undefined) this.#emit(host.now, host.nodeId, { kind: 'numbered', ring, seq })
        this.#numbered(host, process(), ring, seq, hashBytes(buf, off, len))
      },
      delivered: (ring, seq, origin, buf, off, len) => {
        this.#watch?.delivered?.(ring, seq, origin, buf, off, len)
        if (this.#observe !== undefined) this.#emit(host.now, host.nodeId, { kind: 'delivered', ring, seq, origin })
        this.#delivered(host, process(), ring, seq, origin, hashBytes(buf, off, len))
      },
      tokenAccepted: (ringNodeId, token) => {
        this.#watch?.tokenAccepted?.(ringNodeId, token)
        if (host.incarnation !== incarnation) return
        this.tokens.accepted(this.#process(host), ringNodeId, token)
        checkFrames(this.checker.model, this.#process(host), host.node!)
      },
      tokenSent: (token, aru, high, multicasts) => {
        this.#watch?.tokenSent?.(token, aru, high, multicasts)
        if (host.incarnation === incarnation) this.tokens.sent(this.#process(host), token, aru, high, multicasts)
      },
      released: seq => {
        this.#watch?.released?.(seq)
        if (host.incarnation === incarnation) this.tokens.released(this.#process(host), seq)
      },
      safe: seq => {
        this.#watch?.safe?.(seq)
        if (host.incarnation === incarnation) this.safe.reached(this.#process(host), seq)
      },
      configured: change => {
        this.#watch?.configured?.(change)
        this.#configured(host, process(), change)
      },
      entered: (state, cause) => {
        this.#watch?.entered?.(state, cause)
        host.totemState = state
        this.hash.add((host.index << 8) ^ STATE_CODES[state])
        this.#triggerFaults(state)
      },
      event: event => {
        this.#watch?.event?.(event)
        this.#emit(host.now, host.nodeId, { kind: 'totem', event })
        if (event.kind === 'deathNoticeAccepted' && event.isDeferred) this.#notice.disturbances++
        exited.take(event)
        if (event.kind === 'membershipFormed') {
          const nodeIds = event.left.filter(nodeId => exited.nodeIds.includes(nodeId))
          this.#checkExited(host, nodeIds, this.#process(host).view?.into?.from)
        }
        if (event.kind !== 'failedByEvidence' || event.by !== host.nodeId) return
        if (event.evidence === 'exited') this.#checkExited(host, event.nodeIds, this.#process(host).view?.ring)
        if (event.evidence !== 'slow') return
        const violation = this.#slowRemovals.check(this.now, this.#process(host), event.nodeIds)
        if (violation !== undefined) this.#fail('L7', host.nodeId, violation)
      },
    }
  }

  #numbered(host: SimHost, process: number, ring: RingIdentity, seq: number, hash: number): void {
    this.hash.add(seq ^ (host.index << 24))
    this.hash.add(hash)
    this.checker.numbered(process, ring, seq, hash)
    this.tokens.numbered(this.#process(host), seq)
  }

  #delivered(host: SimHost, process: number, ring: RingIdentity, seq: number, origin: number, hash: number): void {
    this.#packetsDelivered++
    this.hash.add(seq ^ (host.index << 24))
    this.checker.delivered(process, ring, seq, origin, hash)
  }

  #configured(host: SimHost, process: number, change: ConfigurationChange): void {
    this.hash.addTime(host.now)
    this.hash.add(host.index)
    this.hash.addText(`${change.kind} ${change.ring.nodeId}.${change.ring.seq} ${change.members.join(' ')}`)
    this.#emit(host.now, host.nodeId, { kind: 'configured', change })
    this.checker.configured(process, change)
    if (change.kind === 'transitional') return
    this.#lastInstallMs = this.now
    if (this.faulty) this.#checkRest(host)
    checkHalfMessages(this.checker.model, this.#process(host), host.node!, change.members.length)
    if (!this.faulty) {
      this.#changes[host.index]!++
      this.#idShared ||= this.checker.model.sharesId
    }
    if (!this.#over) this.groups.installed(this.#process(host))
  }

  /** Checks L5: the membership stabilises while a fault persists. */
  #checkRest(host: SimHost): void {
    const { rest } = this.scenario
    if (rest === undefined || this.now < rest.sinceMs) return
    const changes = ++this.#changesUnderFault[host.index]!
    if (changes > rest.changes) this.#fail('L5', host.nodeId, `${changes} configurations while the fault lasts`)
    const late = this.now - rest.sinceMs
    if (late > rest.withinMs)
      this.#fail('L5', host.nodeId, `another configuration ${late.toFixed(0)} ms after the fault`)
  }

  /**
   * The number of Totem packets sent, per receiver. With knet and redundant rings this differs from the datagram count.
   */
  get #packetsSent(): number {
    const { knet, rings } = this.scenario
    if (knet === undefined && rings === undefined) return this.network.sent
    return this.hosts.reduce((sum, { node }) => sum + (node?.sentPackets ?? 0), 0)
  }

  // ---- cluster state ----

  #process(host: SimHost): Process {
    return this.checker.model.processes[host.process]!
  }

  /** Whether exactly the running hosts form one ring, and all of them are operational. */
  #isWhole(): boolean {
    const running = this.hosts.filter(host => host.state === 'running')
    const first = running[0] === undefined ? undefined : this.#process(running[0]).view?.ring
    if (first === undefined || first.members.length !== running.length) return false
    return running.every(host => host.totemState === 'operational' && this.#process(host).view?.ring === first)
  }

  /** Whether every host that is up has delivered all packets of its ring. */
  #isEven(): boolean {
    for (const host of this.hosts) {
      if (host.state === 'down') continue
      const view = this.#process(host).view
      if (view === null || view.prefix !== view.ring.senders.length) return false
    }
    return true
  }

  #standing(): string {
    return this.hosts
      .map(host => {
        if (host.state === 'down') return `${host.nodeId} down`
        const view = this.#process(host).view
        return `${host.nodeId} in ${view === null ? 'none' : `${view.ring.name} {${view.ring.members.join(' ')}}`}`
      })
      .join(', ')
  }

  #fail(property: string, nodeId: number, text: string): void {
    this.checker.model.violations.push({ property, time: this.now, nodeId, text })
  }
}

function observerOf({ observe, story, explains }: SimulationOptions, explain: SimObserver): SimObserver | undefined {
  if (story === undefined && !explains) return observe
  const narrator = story && new Narrator((now, nodeId, text) => story(now, nodeId, text))
  return event => {
    explain(event)
    narrator?.observe(event)
    observe?.(event)
  }
}
