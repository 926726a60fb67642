// Runs one history of majority replicas on the idealised ring. Rings split and merge, membership exchanges are
// interrupted, processes and nodes crash and restart empty, voters change, and all steps interleave randomly. Then all
// faults are repaired, and commands must commit again. Input: a seed. Output: the first violation, if any, and the
// events covered.

import { FIRST_WITNESS } from '../../replication/consensus/replica-id.js'
import { compareTerms } from '../../replication/consensus/term.js'
import { blockingOf, majorityOf } from '../../replication/consensus/voters.js'
import { Prng } from '../prng.js'
import { type BusHost, SafeBus } from './bus.js'
import { CommitChecker, CommitViolation, type ReplicaSight } from './checker.js'
import { DirectReportNetwork, drawsDirectReports } from './direct-reports.js'
import { SimDisks } from './disks.js'
import { CommittingProgram, type SimDelivery } from './replica.js'

const STEPS = 1500
/** The probabilities that a step is a fault. The seed selects one. */
const FAULT_RATES = [0.004, 0.01, 0.03] as const
const PROGRAMS_PER_NODE = 2
/** The probability that a node restarts without its last ring sequence number. */
const LOST_NUMBERS = 0.3
/** The probability that a history has witnesses. */
const WITNESS_RATE = 0.5
/** The possible numbers of commands submitted at once. */
const BURSTS = [1, 1, 1, 10] as const
/** The possible backlog limits of a replica during state transfer. The smallest holds hardly any command. */
const BACKLOG_BYTES = [20, 1000, 100_000] as const
/**
 * The probability that a step runs some fault-free rounds. In a round, every node gets TURNS turns of each activity.
 */
const CALM_RATE = 0.02
const CALM_ROUNDS = 12
const TURNS = 4
/** Every other replica handles one entry of a backlog in each step. */
const STEP_BYTES = 200
/** The combinations of delivery modes that the processes use. The seed selects one. */
const DELIVERIES: readonly (readonly SimDelivery[])[] = [['direct'], ['direct'], ['agreed'], ['safe', 'agreed']]
/** The probability that a node is partitioned right after it acknowledges a command. */
const CUT_RATE = 0.1
/** The probability of resuming a paused process rather than picking any, so that most processes run. */
const CONTINUE_RATE = 0.8
/** The probability that a step fires timeouts. It is higher with views, which can exclude silent replicas. */
const TIME_RATES = { direct: 0.005, views: 0.02 } as const
/**
 * The time within which a repaired group must make progress. Large groups send many confirmations, and simulated
 * processes are slow.
 */
const REPAIR_SECONDS = 120
const ROUNDS_PER_SECOND = 20
const ORDERS_MAX = 3
/** The probability that the timer for direct reports expires in a turn. */
const REPORT_TIMEOUT_RATE = 0.05

export interface ReplicaHistoryResult {
  /** The number of committed entries and of acknowledged commands. */
  readonly committed: number
  readonly answers: number
  readonly sights: ReadonlySet<ReplicaSight>
  /** The violation, or undefined if the history passed. */
  readonly fault: string | undefined
}

/**
 * Runs one history. `tell` receives a line for every node or process event and every committed entry. Each process gets
 * a random mode from `deliveries`, which the seed selects by default.
 */
export function runReplicaHistory(
  seed: number,
  tell: (line: string) => void = () => {},
  deliveries: readonly SimDelivery[] = new Prng(seed, 'delivery').pick(DELIVERIES),
  usesDirectReports = drawsDirectReports(seed),
): ReplicaHistoryResult {
  const history = new ReplicaHistory(seed, deliveries, usesDirectReports, tell)
  let fault: string | undefined
  try {
    history.run()
  } catch (error) {
    if (!(error instanceof CommitViolation)) throw error
    fault = `seed ${seed}: ${error.message}`
  }
  const { checker } = history
  return { committed: checker.length, answers: checker.answers, sights: checker.sights, fault }
}

class ReplicaHistory {
  readonly checker: CommitChecker
  readonly #tell: (line: string) => void
  readonly #prng: Prng
  /** Set if the replicas use direct reports. */
  readonly #directPrng: Prng | undefined
  readonly #bus: SafeBus
  readonly #voters: readonly number[]
  readonly #configured: readonly number[]
  readonly #chunkBytes: number
  readonly #faultRate: number
  readonly #killRate: number
  readonly #disks: SimDisks
  readonly #stopRate: number
  readonly #cutRate: number
  readonly #timeRate: number
  readonly #deliveries: readonly SimDelivery[]
  /** The nodes whose first process is a witness. */
  readonly #witnesses: readonly number[]
  /** The process addresses (node id and pid) that replicas have used so far in this history. */
  readonly #used = new Set<string>()
  /** If true, the replicas that hold the state are killed before they can transfer it. */
  #areHoldersDoomed = false
  #incarnations = 0
  #commands = 0

  constructor(
    seed: number,
    deliveries: readonly SimDelivery[],
    usesDirectReports: boolean,
    tell: (line: string) => void,
  ) {
    this.#tell = tell
    this.checker = new CommitChecker(() => this.#programs, tell)
    const prng = new Prng(seed, 'replicas')
    this.#prng = prng
    const voters = 2 + prng.int(4)
    const nodes = voters + (prng.chance(0.4) ? 1 + prng.int(2) : 0)
    this.#directPrng = usesDirectReports ? new Prng(seed, 'direct reports') : undefined
    this.#bus = new SafeBus(prng, nodes, this.#directPrng && new DirectReportNetwork(this.#directPrng))
    this.#configured = this.#bus.hosts.map(({ nodeId }) => nodeId)
    this.#voters = this.#configured.slice(0, voters)
    this.#chunkBytes = prng.pick([50, 1000])
    this.#faultRate = prng.pick(FAULT_RATES)
    this.#killRate = this.#faultRate * prng.float() * 0.7
    const hasViews = !deliveries.includes('direct')
    this.#stopRate = hasViews ? this.#faultRate : 0
    this.#cutRate = hasViews ? CUT_RATE : 0
    this.#timeRate = TIME_RATES[hasViews ? 'views' : 'direct']
    this.#deliveries = deliveries
    this.#disks = new SimDisks(seed)
    this.#witnesses = this.#disks.kind === 'durable' ? [] : chooseWitnesses(new Prng(seed, 'witnesses'), nodes)
    tell(`${nodes} nodes, voters ${this.#voters.join(' ')}, witnesses ${this.#witnesses.join(' ') || 'none'}`)
    tell(`${this.#disks.kind}, delivery ${deliveries.join(' ')}${usesDirectReports ? ', direct reports' : ''}`)
  }

  get #programs(): readonly CommittingProgram[] {
    return this.#bus.hosts.flatMap(({ programs }) => programs as CommittingProgram[])
  }

  get #replicas(): readonly CommittingProgram[] {
    return this.#programs.filter(({ keepsState }) => keepsState)
  }

  run(): void {
    for (const host of this.#bus.hosts) this.#start(host)
    this.#reform([this.#bus.hosts])
    this.#getOn(CALM_ROUNDS)
    for (let i = 0; i < STEPS; i++) this.#step()
    this.#repair()
  }

  #step(): void {
    const prng = this.#prng
    const roll = prng.float()
    if (this.#areHoldersDoomed && this.#programs.some(({ core }) => core.isReceiving)) this.#killHolders()
    else if (this.#disks.isPowerCut) this.#cutPower()
    else if (roll < this.#faultRate) this.#breakUp()
    else if (roll < this.#faultRate + this.#killRate) this.#killOrStart()
    else if (roll < this.#faultRate + this.#killRate + this.#stopRate) this.#stopOrContinue()
    else if (prng.chance(CALM_RATE)) this.#getOn(1 + prng.int(CALM_ROUNDS))
    else this.#act()
  }

  /** Performs one ordinary, fault-free action on a random node. */
  #act(): void {
    const prng = this.#prng
    const { up } = this.#bus
    if (up.length === 0) return
    const roll = prng.float()
    const host = prng.pick(up)
    if (roll < 0.45) for (let i = 0; i < 3; i++) this.#bus.receive(prng.pick(up))
    else if (roll < 0.65) for (let i = prng.int(8); i >= 0; i--) this.#bus.tell(host)
    else if (roll < 0.77) for (let i = prng.int(3); i >= 0; i--) this.#bus.number(host)
    else if (roll < 0.95) this.#runAndCut(host)
    else if (roll < 0.95 + this.#timeRate) for (const program of this.#programs) program.timeOut()
    else this.#ask()
  }

  /**
   * Runs a node's processes. With views, the node may be partitioned right after an acknowledgement, when others may
   * lag behind it.
   */
  #runAndCut(host: BusHost): void {
    const prng = this.#prng
    const before = this.checker.answers
    this.#runPrograms(host, 1 + prng.int(6))
    if (this.#cutRate === 0 || this.checker.answers === before || !prng.chance(this.#cutRate)) return
    const others = this.#bus.up.filter(other => other !== host)
    this.#reform([[host], others].filter(group => group.length > 0))
  }

  #runPrograms(host: BusHost, events: number): void {
    for (const program of host.programs as CommittingProgram[]) {
      if (program.isStopped) continue
      for (let i = 0; i < events; i++) program.handleNext()
      if (!this.#areHoldersDoomed && this.#prng.chance(0.5)) program.finishSnapshot()
      if (program.core.hasSteps) program.core.step()
      this.#disks.write(program.directory)
      if (this.#directPrng?.chance(REPORT_TIMEOUT_RATE)) program.core.requestReports(program.core.awaitedLength)
      for (let bytes = program.take(); bytes !== undefined; bytes = program.take()) {
        this.#bus.send(host, program, bytes)
      }
    }
  }

  /** Makes a random replica submit commands or request a voter change. */
  #ask(): void {
    const prng = this.#prng
    const programs = this.#replicas
    if (programs.length === 0) return
    const program = prng.pick(programs)
    const { core } = program
    if (!prng.chance(0.1)) {
      for (let i = prng.pick(BURSTS); i > 0; i--) program.submit(`command ${++this.#commands}`)
      if (prng.chance(0.1)) program.giveUp()
      if (prng.chance(0.1)) program.sync()
      return
    }
    const node = prng.pick(this.#configured)
    const { voters } = core.kernel.log
    core.changeVoters(voters.includes(node) ? voters.filter(voter => voter !== node) : [...voters, node])
  }

  /** Regroups the running nodes into random rings. A ring with unchanged members may be kept. */
  #breakUp(): void {
    const prng = this.#prng
    const { up } = this.#bus
    if (this.#witnesses.length > 0 && prng.chance(0.2)) {
      this.#lendWitnesses()
      return
    }
    const count = 1 + prng.int(3)
    const groups: BusHost[][] = Array.from({ length: count }, () => [])
    for (const host of up) groups[prng.chance(0.5) ? 0 : prng.int(count)]!.push(host)
    this.#reform(groups.filter(group => group.length > 0 && !(isWhole(group) && prng.chance(0.7))))
  }

  /** Puts each ordinary node in turn on a ring with the witnesses. */
  #lendWitnesses(): void {
    const { up } = this.#bus
    const isWitness = ({ nodeId }: BusHost) => this.#witnesses.includes(nodeId)
    for (const host of up.filter(each => !isWitness(each))) {
      const others = up.filter(each => each !== host && !isWitness(each))
      this.#reform([[host, ...up.filter(isWitness)], others].filter(group => group.length > 0))
      this.#getOn(CALM_ROUNDS)
    }
  }

  #reform(groups: readonly (readonly BusHost[])[]): void {
    const isStuck = this.#programs.some(({ core }) => core.blockingReason?.kind === 'witness')
    if (isStuck) this.checker.sights.add('only a witness knows')
    for (const group of groups) this.#tell(`a ring of ${group.map(({ nodeId }) => nodeId).join(' ')}`)
    this.#bus.reform(groups)
  }

  #kill(host: BusHost, program: CommittingProgram): void {
    this.#tell(`${program.name} dies`)
    this.#disks.close(program.directory)
    this.#bus.leave(host, program)
  }

  #killOrStart(): void {
    const prng = this.#prng
    const host = prng.pick(this.#bus.hosts)
    const roll = prng.float()
    if (!host.isUp) {
      host.isUp = true
      if (prng.chance(LOST_NUMBERS)) host.ringSeq = 1
      this.#start(host)
      this.#breakUp()
    } else if (roll < 0.35) {
      this.#crash(host)
      this.#breakUp()
    } else if (roll < 0.45) {
      this.#areHoldersDoomed = true
      // Start all nodes, so that the surviving replicas can start a new state.
      for (const each of this.#bus.hosts) {
        each.isUp = true
        this.#start(each)
      }
      this.#reform([this.#bus.hosts])
    } else if (roll < 0.8 && host.programs.length > 0) {
      this.#kill(host, prng.pick(host.programs as CommittingProgram[]))
      if (prng.chance(0.5)) this.#start(host)
    } else for (const each of this.#bus.up) if (each === host || each.programs.length === 0) this.#start(each)
  }

  #crash(host: BusHost): void {
    this.#tell(`node ${host.nodeId} dies`)
    for (const { directory } of host.programs as CommittingProgram[]) this.#disks.close(directory)
    this.#bus.crash(host)
  }

  /** Crashes and restarts all nodes. */
  #cutPower(): void {
    this.checker.sights.add('power cut')
    for (const host of this.#bus.up) this.#crash(host)
    for (const host of this.#bus.hosts) {
      host.isUp = true
      this.#start(host)
    }
    this.#breakUp()
  }

  /** Pauses or resumes a process. Used only with views, since otherwise a pause is an ordinary delay. */
  #stopOrContinue(): void {
    const prng = this.#prng
    const stopped = this.#programs.filter(({ isStopped }) => isStopped)
    const programs = stopped.length > 0 && prng.chance(CONTINUE_RATE) ? stopped : this.#programs
    if (programs.length === 0) return
    const program = prng.pick(programs)
    program.isStopped = !program.isStopped
    this.#tell(`${program.name} ${program.isStopped ? 'is stopped' : 'continues'}`)
  }

  /** Kills every replica that follows the log during a state transfer, without changing the ring. */
  #killHolders(): void {
    this.#areHoldersDoomed = false
    for (const host of this.#bus.up) {
      for (const program of host.programs as CommittingProgram[]) {
        if (program.core.follows) this.#kill(host, program)
      }
      if (host.programs.length === 0) this.#start(host)
    }
  }

  /** Starts a process with the lowest free pid, so that pids are reused as in containers. */
  #start(host: BusHost): void {
    if (host.programs.length === this.#disks.limit(host.nodeId, PROGRAMS_PER_NODE)) return
    const pid = host.programs.some(program => program.pid === 1) ? 2 : 1
    const { nodeId } = host
    const address = `${nodeId}:${pid}`
    if (this.#used.has(address)) this.checker.sights.add('address used again')
    if (host.programs.length > 0) this.checker.sights.add('two replicas on a node')
    this.#used.add(address)
    this.#tell(`${address}:${this.#incarnations + 1} starts`)
    const isWitness = pid === 1 && this.#witnesses.includes(nodeId)
    if (isWitness) this.checker.sights.add('witness')
    const incarnation = ++this.#incarnations + (isWitness ? FIRST_WITNESS : 0)
    this.#bus.join(
      host,
      new CommittingProgram({
        nodeId,
        pid,
        incarnation,
        ...(isWitness ? {} : this.#disks.open({ nodeId, pid, incarnation })),
        configured: this.#configured,
        voters: this.#voters,
        chunkBytes: this.#chunkBytes,
        stepBytes: incarnation % 2 === 0 ? STEP_BYTES : undefined,
        backlogBytes: this.#prng.pick(BACKLOG_BYTES),
        delivery: this.#deliveries.length === 1 ? this.#deliveries[0]! : this.#prng.pick(this.#deliveries),
        usesDirectReports: this.#directPrng !== undefined,
        checker: this.checker,
      }),
    )
  }

  /** Starts and connects all nodes. Every replica's command must then commit everywhere. */
  #repair(): void {
    this.#areHoldersDoomed = false
    const { hosts } = this.#bus
    for (const host of hosts) {
      host.isUp = true
      if (host.programs.length === 0) this.#start(host)
    }
    for (const program of this.#programs) program.isStopped = false
    this.#tell('all is repaired')
    this.#reform([hosts])
    for (const program of this.#replicas) program.submit(`command ${++this.#commands}`)
    for (let i = 0; i < REPAIR_SECONDS && this.#behind.length > 0; i++) this.#getOn(ROUNDS_PER_SECOND)
    this.#checkEnd()
  }

  #getOn(rounds: number): void {
    for (let round = 0; round < rounds; round++) {
      for (const host of this.#bus.up) {
        for (let i = 0; i < TURNS; i++) {
          this.#bus.receive(host)
          this.#bus.tell(host)
          this.#bus.number(host)
          this.#runPrograms(host, 1)
        }
      }
      if (round % ROUNDS_PER_SECOND === ROUNDS_PER_SECOND - 1) {
        for (const program of this.#programs) program.timeOut()
      }
    }
  }

  /** The replicas that lack committed entries or have pending commands. */
  get #behind(): readonly CommittingProgram[] {
    return this.#programs.filter(
      ({ length, core }) => length < this.checker.length || !core.follows || core.pending.count > 0,
    )
  }

  #checkEnd(): void {
    const behind = this.#behind
    if (behind.length === 0) return
    if (this.#isMemoryLost() && !this.checker.sights.has('memory lost')) {
      this.checker.sights.add('memory lost')
      this.#order()
      return
    }
    const [{ name, core }] = behind as [CommittingProgram]
    const { kind = 'nothing', nodes = [] } = core.blockingReason ?? {}
    throw new CommitViolation(`${name} makes no progress, although all nodes are up; it waits for ${kind} (${nodes})`)
  }

  /** Forces a recovery. It is retried if a replica joining or leaving cancels it. */
  #order(): void {
    for (let orders = 0; orders < ORDERS_MAX && this.#behind.length > 0; orders++) {
      this.#tell('an administrator forces a recovery')
      this.checker.recoveryForced()
      for (const { core } of this.#programs) if (core.forceRecovery()) break
      for (let i = 0; i < REPAIR_SECONDS && this.#behind.length > 0; i++) this.#getOn(ROUNDS_PER_SECOND)
    }
    this.#checkEnd()
  }

  /** Whether a forced recovery is legitimately needed: too many replicas restarted, and none ran throughout. */
  #isMemoryLost(): boolean {
    const holders = this.#programs.filter(({ remembers }) => remembers)
    if (this.#disks.kind === 'durable') return holders.some(({ core }) => this.#disks.areLost(core, this.#programs))
    // A forced recovery is also needed if only witnesses, which hold no state, know the latest term.
    const termOf = ({ core }: CommittingProgram) => core.kernel.log.point.term
    const isLatest = (program: CommittingProgram) =>
      holders.every(other => compareTerms(termOf(program), termOf(other)) >= 0)
    if (holders.length > 0 && !holders.some(program => program.keepsState && isLatest(program))) return true
    if (holders.some(({ core }) => core.kernel.remembers && core.certainty.isSureOf(core.kernel))) return false
    return holders.some(({ core, stateId }) => {
      const knowing = this.#programs.filter(
        other => other.remembers || (other.sawBeginning && other.stateId === stateId),
      )
      const { voters, votersMayChange } = core.kernel.log
      const count = voters.filter(voter => knowing.some(({ nodeId }) => nodeId === voter)).length
      return count < (votersMayChange ? majorityOf(voters) : blockingOf(voters))
    })
  }
}

/** Chooses the witness nodes. If there are more than two nodes, at least two keep full replicas. */
function chooseWitnesses(prng: Prng, nodes: number): readonly number[] {
  if (!prng.chance(WITNESS_RATE)) return []
  const first = prng.int(nodes)
  const count = 1 + prng.int(Math.max(1, nodes - 2))
  return Array.from({ length: count }, (_, i) => 1 + ((first + i) % nodes))
}

function isWhole(group: readonly BusHost[]): boolean {
  const ring = group[0]?.ring
  return ring !== undefined && ring.hosts.length === group.length && group.every(host => host.ring === ring)
}
