// Fuzzes one ring in rounds. Each round uses one attacker mode ("temper"), and the ring must converge between rounds.
// Input: a seed and a packet count. Output: the first failure, if any, and statistics.
//
// - garbage: all checkers run, no datagram affects its receiver, and no configuration changes.
// - replay, outsider: all checkers run (packets, configurations, groups); the ring then converges within L1.
// - payload: the packet and configuration checkers run; the ring then converges with equal group service state.
// - insider: each node is checked alone (LocalReferee). The ring then converges within L1 plus FAILED TO RECEIVE, and
//   all checkers resume at the next configuration.
//
// In every round, nodes must not throw, modify datagrams, loop forever or exceed their memory bounds.

import type { WireGeneration } from '../../base/wire/generation.js'
import type { LegacyName } from '../../base/wire/legacy-behaviour.js'
import { packetLength } from '../../base/wire/pg.js'
import type { GroupChecker } from '../checker/groups.js'
import { ReplicaChecker } from '../checker/replicas.js'
import type { SimHost } from '../host.js'
import { Prng } from '../prng.js'
import { SETTLE_ROUNDS } from '../scenario.js'
import { TraceHash } from '../trace.js'
import { wireOfHost } from '../wire.js'
import { ProgramWorkload } from '../workload/programs.js'
import { attackWires } from './attack-wires.js'
import { Attacker, hexOf, type Label, type Shot } from './attacker.js'
import { Captures, EVERYBODY } from './captures.js'
import { CheckedRing, FuzzFailed, fail } from './checked-ring.js'
import { Epoch } from './epoch.js'
import { DeafGroups, LocalReferee } from './local.js'
import { PayloadForge } from './payload.js'
import { choosePlan } from './plan.js'
import { Replicas } from './replicas.js'
import type { FuzzRing, RingPlan } from './ring.js'
import { type Outcome, Summary } from './summary.js'
import { Values } from './values.js'
import { Wave } from './wave.js'

export const TEMPERS = ['garbage', 'replay', 'outsider', 'payload', 'insider'] as const
export type Temper = (typeof TEMPERS)[number]

/** The attacker mode of each round in a fuzzing cycle, and the round's share of the cycle's packets. */
const SHARES: readonly (readonly [Temper, number])[] = [
  ['garbage', 0.35],
  ['replay', 0.15],
  ['outsider', 0.15],
  ['payload', 0.1],
  ['insider', 0.25],
]
/** A cycle has at most this many packets; a session has as many cycles as it needs. */
const CYCLE_PACKETS = 50_000

export interface SessionOptions {
  readonly seed: number
  readonly packets: number
  /** The number of nodes. Derived from the seed by default. */
  readonly nodes?: number
  /** Restricts the session to rounds of these modes. */
  readonly tempers?: readonly Temper[]
  /** The ring's wire generation. Defaults to 3.x. */
  readonly generation?: LegacyName
  /** Creates each node's codec. Tests pass deliberately broken codecs. */
  readonly wire?: (plan: RingPlan, host: number) => WireGeneration
  /**
   * Called after each cycle, when the ring is idle and the checkers have been reset, so that any memory growth is due
   * to the nodes. Returns a description of a problem, if any.
   */
  readonly afterCycle?: () => string | undefined
}

export interface FuzzFailure {
  readonly seed: number
  readonly round: number
  readonly temper: Temper | 'begin'
  readonly text: string
  /** The datagram being injected when the failure occurred, if any. */
  readonly datagram?: string
}

export interface SessionResult {
  readonly failure: FuzzFailure | undefined
  readonly summary: Summary
}

/**
 * Forged joins can push the nodes' ring numbers apart by one step each, and lagging nodes catch up by one step per join
 * received. Rounds that forge such numbers allow this much extra convergence time per forged packet.
 */
const FAR_RING_MS = 100
const FAR_RINGS = 0.1
/**
 * The number of membership rounds for which forged joins can make members wait for each other (the single ring's
 * limit).
 */
const READMIT_ROUNDS = 64
/** The maximum time that the fuzzed rings take to reach FAILED TO RECEIVE. */
const FAIL_RECV_MS = 1000
/** The bound of L2: accepted messages are delivered everywhere within this time. */
const DRAIN_MS = 20_000
/** Before draining, clients run for this long without any of them exiting. */
const QUIET_MS = 400
/** The event budget for each injected datagram. */
const EVENTS_PER_PACKET = 400
/** The average number of packets in a long wave. */
const WAVE_PACKETS = 500
/** The maximum size of a short wave. Half of the waves are short, so that later packets do not undo their effect. */
const SHORT_WAVE_PACKETS = 10
/** The probability that the ring must converge before the next wave. */
const SETTLED_WAVES = 0.15
/** The probability that a wave starts with an honest node requesting a new ring. */
const REFORMATIONS = 0.4
/** On a ring with the fast path, this fraction of an insider round attacks only that. */
const SHORTCUT_SHARE = 0.4
/** The mean time between two such forgeries. */
const SHORTCUT_GAP_MS = 2
/** The time after which the ring is formed again if its fast path is off, as it is for long after a forged token. */
const FAST_PATH_OFF_MS = 300

export class FuzzSession {
  readonly ring: FuzzRing
  readonly summary = new Summary()
  readonly #options: SessionOptions
  readonly #checkedRing: CheckedRing
  readonly #prng: Prng
  readonly #captures: Captures
  readonly #values: Values
  readonly #attacker: Attacker
  readonly #payloads: PayloadForge
  readonly #wave: Wave
  readonly #groupNames: Uint8Array[] = [new TextEncoder().encode('group-0')]
  #workload: ProgramWorkload | undefined
  #round = 0
  /** The number of packets in the current round. */
  #packets = 0
  #temper: Temper | 'begin' = 'begin'
  #epochs = 0
  #shot: Shot | undefined
  /** The duration of one membership round: detecting the loss of the token and then reaching consensus. */
  readonly #roundMs: number
  /** The convergence time that L1 allows. */
  readonly #settleMs: number

  constructor(options: SessionOptions) {
    this.#options = options
    const prng = new Prng(options.seed, 'fuzz')
    this.#prng = prng
    const plan = choosePlan(options.seed, options.nodes, options.generation, prng)
    this.#roundMs = plan.totem.tokenTimeoutMs + plan.totem.consensusMs
    this.#settleMs = SETTLE_ROUNDS * this.#roundMs
    this.#checkedRing = new CheckedRing(plan, options.wire ?? wireOfHost)
    this.ring = this.#checkedRing.ring
    const wires = attackWires(plan)
    this.#captures = new Captures(wires[0])
    this.ring.network.tap = (from, to, buf, off, len) => {
      this.#captures.note(from, to, buf, off, len)
      this.#wave.heard()
    }
    this.#wave = new Wave(this.ring, prng, (until, packets) =>
      this.#checkedRing.run(until, EVENTS_PER_PACKET * packets),
    )
    const values = new Values(prng, wires[0], this.#captures, plan.nodeIds)
    this.#values = values
    const pids = () => 1000 + prng.int(40)
    this.#payloads = new PayloadForge(values, this.#groupNames, pids, wires[0])
    this.#attacker = new Attacker({
      prng,
      wires,
      captures: this.#captures,
      values,
      payloads: this.#payloads,
      hosts: plan.nodeIds.length,
      frameSize: plan.totem.netMtu,
      hasFastPath: plan.totem.usesFastPath,
    })
  }

  run(): SessionResult {
    let failure: FuzzFailure | undefined
    try {
      this.#begin()
      let left = this.#options.packets
      while (left > 0) {
        const cycle = Math.min(left, CYCLE_PACKETS)
        this.#cycle(cycle)
        left -= cycle
        if (this.#workload !== undefined) this.#endPrograms()
        this.#beginEpoch()
        const objection = this.#options.afterCycle?.()
        if (objection !== undefined) fail(objection)
      }
    } catch (error) {
      if (!(error instanceof Error)) throw error
      const shot = this.#shot
      failure = {
        seed: this.#options.seed,
        round: this.#round,
        temper: this.#temper,
        text: error instanceof FuzzFailed ? error.message : (error.stack ?? error.message),
        ...(shot === undefined ? {} : { datagram: hexOf(shot) }),
      }
    }
    this.summary.sessions = 1
    this.summary.virtualMs = this.ring.now
    this.summary.events = this.ring.events
    this.#noteServices()
    return { failure, summary: this.summary }
  }

  // ---- rounds ----

  #begin(): void {
    const { ring } = this
    for (const host of ring.hosts) ring.queue.pushAction(this.#prng.between(0, 300), now => host.start(now))
    this.#checkedRing.settle(this.#settleMs + 300)
    this.#beginPrograms()
  }

  #cycle(packets: number): void {
    const wanted = this.#options.tempers ?? SHARES.map(([temper]) => temper)
    const shares = SHARES.filter(([temper]) => wanted.includes(temper))
    const whole = shares.reduce((sum, [, share]) => sum + share, 0)
    const rounds = shares.map(([temper, share]) => ({ temper, packets: Math.ceil((packets * share) / whole) }))
    // Fully checked rounds come first, in random order.
    const checked = this.#prng.shuffled(rounds.filter(({ temper }) => temper !== 'insider' && temper !== 'payload'))
    for (const round of checked) this.#checked(round.temper, round.packets)
    for (const round of rounds) {
      if (round.temper === 'payload') this.#payloadRound(round.packets)
      if (round.temper === 'insider') this.#insiderRound(round.packets)
    }
  }

  #enterRound(temper: Temper, packets: number): void {
    this.#round++
    this.#temper = temper
    this.summary.rounds++
    this.#packets = packets
    this.#values.farRings = (temper === 'outsider' || temper === 'insider') && this.#prng.chance(FAR_RINGS)
  }

  /** Runs a round with clients and all checkers. */
  #checked(temper: Temper, packets: number): void {
    if (this.#workload === undefined) this.#beginPrograms()
    this.#enterRound(temper, packets)
    const { ring } = this
    if (temper === 'garbage') {
      const installed = ring.lastInstallMs
      this.#attack(temper, Math.ceil(packets / 2), true)
      if (ring.lastInstallMs !== installed) fail(`L1 garbage changed a configuration: ${ring.describe()}`)
      this.#disturb()
      this.#attack(temper, Math.floor(packets / 2))
    } else {
      if (this.#prng.chance(0.5)) this.#disturb()
      this.#attack(temper, packets)
    }
    this.#recover()
    this.#checkedRing.checkBounds()
  }

  /** One member puts forged payloads into the total order. */
  #payloadRound(packets: number): void {
    this.#endPrograms()
    this.#enterRound('payload', packets)
    const { ring } = this
    this.#checkedRing.epoch.packetsOnly = true
    const hostile = this.#prng.int(ring.hosts.length)
    const honest = ring.hosts.map(host => host.index).filter(index => index !== hostile)
    const replicas = new Replicas(ring, this.#prng, `replicas-${this.#round}`, 100, honest)
    this.#nameGroup(replicas.group)
    this.#checkedRing.waitFor('S2 a listener never joined', DRAIN_MS, () => replicas.joined)
    replicas.begin()
    this.#attackBy(packets, () => this.#orderPayload(ring.hosts[hostile]!))
    this.#checkedRing.settle(this.#settleMs)
    replicas.end()
    this.#checkedRing.waitFor('D1 the last message of a listener was lost', DRAIN_MS, () => replicas.ended)
    this.#checkedRing.waitFor('D2 packets are missing', DRAIN_MS, () => this.#checkedRing.epoch.isEven(ring.hosts))
    const difference = replicas.difference()
    if (difference !== undefined) fail(`S3 ${difference}`)
    this.#checkedRing.check()
    replicas.close()
    this.#checkedRing.checkBounds()
    this.#beginEpoch()
  }

  /**
   * Runs a round that forges any message. The members must then converge and satisfy all properties from the next ring
   * on.
   */
  #insiderRound(packets: number): void {
    this.#endPrograms()
    this.#enterRound('insider', packets)
    const { ring, summary } = this
    const local = new LocalReferee()
    this.#checkedRing.local = local
    const workload = this.#programs(new DeafGroups(new Epoch().checker.model))
    for (const host of ring.hosts) workload.hostStarted(ring.now, host)
    const shortcuts = ring.plan.totem.usesFastPath ? Math.floor(packets * SHORTCUT_SHARE) : 0
    this.#attackShortcuts(shortcuts)
    if (this.#prng.chance(0.5)) this.#disturb()
    this.#attack('insider', packets - shortcuts)
    this.#recover()
    workload.close(ring.now)
    this.#checkedRing.checkBounds()
    summary.disagreeingPackets += local.disagreements.packets
    summary.disagreeingMoves += local.disagreements.moves
    this.#checkedRing.local = undefined
    this.#beginEpoch()
  }

  /** Resets all checkers and makes one node request a new configuration, at which checking resumes. */
  #beginEpoch(): void {
    const { ring } = this
    this.#noteInstallations()
    this.#checkedRing.epoch = new Epoch()
    this.#reform()
    this.#checkedRing.settle(this.#settleMs)
    for (const host of ring.hosts) {
      if (!this.#checkedRing.epoch.has(host)) fail(`C5 node ${host.nodeId} has not installed a new configuration`)
    }
  }

  #beginPrograms(): void {
    if (this.#checkedRing.epoch.packetsOnly) this.#beginEpoch()
    const workload = this.#programs(this.#checkedRing.epoch.groups)
    this.#workload = workload
    for (const host of this.ring.hosts) workload.hostStarted(this.ring.now, host)
  }

  /** Stops the clients, waits for all messages to be delivered and runs the final checks. */
  #endPrograms(): void {
    const workload = this.#workload
    if (workload === undefined) return
    const { ring } = this
    workload.settled(ring.now)
    this.#checkedRing.run(ring.now + QUIET_MS)
    workload.stop()
    this.#checkedRing.waitFor(
      'L2 messages are still in flight',
      DRAIN_MS,
      () => workload.isDrained() && this.#checkedRing.epoch.isEven(ring.hosts),
    )
    this.#checkedRing.epoch.finish()
    this.#checkedRing.check()
    this.#workload = undefined
    workload.close(ring.now)
    // Ignore the group events caused by closing the clients.
    this.#checkedRing.epoch.packetsOnly = true
  }

  #programs(groups: GroupChecker): ProgramWorkload {
    const groupPrefix = `group-${this.#epochs++}-`
    this.#nameGroup(new TextEncoder().encode(`${groupPrefix}0`))
    const epoch = this.#checkedRing.epoch
    const checked = groups === epoch.groups
    return new ProgramWorkload({
      plan: {
        groups: 1 + this.#prng.int(2),
        programsPerNode: 1,
        gapMs: this.#prng.pick([10, 30, 100]),
        burst: 0.02,
        burstLength: 20,
        churn: this.#prng.pick([0, 0.02]),
        bigMessages: 0,
      },
      groupPrefix,
      hosts: this.ring.hosts,
      queue: this.ring.queue,
      prng: new Prng(this.#options.seed, `workload ${this.#epochs}`),
      groups,
      replicas: new ReplicaChecker(epoch.checker.model),
      hash: new TraceHash(),
      processOf: host => (checked ? epoch.processOf(host) : NON_MEMBER),
      fail: (property, host, text) => {
        if (checked) epoch.fail(property, host, text)
      },
      tell: () => {},
    })
  }

  #nameGroup(name: Uint8Array): void {
    this.#groupNames.push(name)
    if (this.#groupNames.length > 6) this.#groupNames.shift()
  }

  // ---- the attack ------------------------------------------------------------------------------------------------

  /** Injects packets. `settled` means that no other fault is disturbing the ring. */
  #attack(temper: Temper, packets: number, settled = false): void {
    this.#attackBy(packets, () => {
      const shot = this.#make(temper, settled)
      if (shot === undefined) return 0
      return this.#fire(shot, temper === 'garbage')
    })
  }

  /**
   * Injects packets in waves, each with its own rate and message kinds. The ring may or may not converge between waves.
   */
  #attackBy(packets: number, shoot: () => number): void {
    const prng = this.#prng
    let left = packets
    while (left > 0) {
      this.#attacker.choose()
      const wave = Math.min(left, 1 + prng.int(prng.chance(0.5) ? SHORT_WAVE_PACKETS : 2 * WAVE_PACKETS))
      if (this.#temper === 'insider' && prng.chance(REFORMATIONS)) this.#reform()
      this.#wave.roll(wave, shoot)
      left -= wave
      if (this.#temper !== 'garbage' && this.#temper !== 'payload' && prng.chance(SETTLED_WAVES)) this.#recover()
      else this.#checkedRing.run(this.ring.now + prng.pick([0, 5, 100, 600]) * prng.float())
    }
  }

  #attackShortcuts(packets: number): void {
    const { ring } = this
    let onAtMs = ring.now
    for (let left = packets; left > 0; ) {
      this.#checkedRing.run(ring.now + this.#prng.exponential(SHORTCUT_GAP_MS))
      if (ring.hosts.some(({ index }) => ring.node(index).ring.isFastPathOn)) {
        onAtMs = ring.now
        left -= this.#fire(this.#attacker.shortcut(), false)
      } else if (ring.now - onAtMs > FAST_PATH_OFF_MS) {
        this.#reform()
        this.#recover()
        onAtMs = ring.now
        left--
      }
    }
  }

  #reform(): void {
    const { ring } = this
    ring.hosts[this.#prng.int(ring.hosts.length)]!.interfaceChanged(ring.now)
  }

  #make(temper: Temper, settled: boolean): Shot | undefined {
    switch (temper) {
      case 'garbage':
        return this.#attacker.garbage(settled)
      case 'replay':
        return this.#attacker.replay()
      case 'outsider':
        return this.#attacker.outsider(this.ring.oldestRingSeq())
      default:
        return this.#attacker.insider()
    }
  }

  #fire(shot: Shot, garbage: boolean): number {
    this.#shot = shot
    let fired = 0
    if (shot.to === EVERYBODY) {
      for (const host of this.ring.hosts) fired += this.#hit(host, shot, garbage)
    } else {
      fired = this.#hit(this.ring.hosts[shot.to]!, shot, garbage)
    }
    this.#shot = undefined
    return fired
  }

  #hit(host: SimHost, shot: Shot, garbage: boolean): number {
    if (host.state !== 'running') return 0
    const { ring } = this
    const node = ring.node(host.index)
    const stats = node.ring.stats
    const observed = ring.observed
    const sent = ring.network.sent
    const dropped = stats.rx_msg_dropped
    const deadline = node.nextDeadline()
    ring.inject(host.index, shot.buf, shot.len)
    const acted = ring.observed !== observed || ring.network.sent !== sent || node.nextDeadline() !== deadline
    const refused = stats.rx_msg_dropped !== dropped
    if (garbage && (acted || !refused)) {
      fail(`T8 node ${host.nodeId} ${acted ? 'acted on' : 'did not refuse'} garbage made of ${shot.label}`)
    }
    const outcome: Outcome = acted ? 'acted' : refused ? (garbage ? 'refused' : this.#whyDropped(shot)) : 'unmoved'
    this.summary.count(shot.label, outcome)
    return 1
  }

  #whyDropped(shot: Shot): Outcome {
    return this.#attacker.isLegible(shot) ? 'dropped' : 'refused'
  }

  #orderPayload(host: SimHost): number {
    const { ring: totem } = this.ring.node(host.index)
    if (host.state !== 'running' || totem.available() < 10) return 0
    const frame = totem.pool.take()
    const at = frame.off + totem.headerLength
    const room = totem.pool.frameSize - 2 * totem.headerLength
    const length = this.#payloads.write(frame.buf, at, room, totem.littleEndian)
    // Members of 1.4 rings discard bytes after the end of a packet, so the sender must not deliver them either.
    const cut = this.ring.plan.wire === '1.4' ? packetLength(frame.buf, at, length, totem.littleEndian) : length
    frame.len = totem.headerLength + (cut < 0 ? length : cut)
    this.summary.countOrdered(this.#payloads.about as Label)
    host.advance(this.ring.now)
    totem.requestToken()
    totem.queue(frame)
    host.touched()
    return 1
  }

  /** Injects an ordinary fault, so that the attack also reaches states other than normal operation. */
  #disturb(): void {
    const { ring } = this
    const prng = this.#prng
    const host = prng.int(ring.hosts.length)
    const forMs = prng.between(50, 1500)
    switch (prng.int(4)) {
      case 0:
        ring.carryOut({ kind: 'interface', host })
        break
      case 1:
        ring.carryOut({ kind: 'pause', host, forMs, inputFirst: prng.chance(0.5) })
        break
      case 2: {
        const rest = ring.hosts.map(other => other.index).filter(index => index !== host)
        ring.carryOut({ kind: 'partition', sides: [[host], rest], forMs })
        break
      }
      default:
        ring.network.conditions.loss = 0.02
    }
  }

  /** Ends all faults and waits for the ring to converge. */
  #recover(): void {
    const { ring } = this
    ring.endFaults()
    const before = ring.now
    let withinMs = this.#settleMs
    if (this.#temper !== 'garbage') withinMs += READMIT_ROUNDS * this.#roundMs
    if (this.#temper === 'insider') withinMs += FAIL_RECV_MS
    if (this.#values.farRings) withinMs += FAR_RING_MS * this.#packets
    this.#checkedRing.settle(withinMs)
    this.summary.settles++
    if (ring.lastInstallMs - before > this.#settleMs) this.summary.lateSettles++
  }

  // ---- statistics ----

  #noteInstallations(): void {
    for (const process of this.#checkedRing.epoch.checker.model.processes)
      this.summary.installations += process.installs
  }

  #noteServices(): void {
    this.#noteInstallations()
    const { services } = this.summary
    for (const host of this.ring.hosts) {
      if (host.state === 'down') continue
      const { layer, cpg } = this.ring.node(host.index)
      const pg = layer.reassembly.stats
      services.packets += pg.malformedPackets + pg.thrownAwayPackets + pg.oversizedMessages
      services.messages += pg.malformedMessages
      services.groups += pg.unknownGroups
      services.sync += layer.sync.stats.rejectedMessages + layer.sync.stats.oldRingMessages
      const table = layer.table.stats
      services.table += table.malformed + table.short + table.unknownFunction + table.unknownService
      services.cpg += cpg.stats.malformed + cpg.stats.unknownNode
    }
  }
}

/** A placeholder process for clients that run while group checks are disabled. */
const NON_MEMBER = (() => {
  const epoch = new Epoch()
  return epoch.checker.model.processes[epoch.checker.start(0)]!
})()
