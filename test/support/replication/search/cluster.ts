// A state of the whole cluster: its processes, the network, the paused actors and the checker. An *actor* takes one
// kind of step for one replica or node, such as reading a message. Faults and calls are in moves.ts.

import type { HostReport } from '../../../../src/base/wire/host-report.js'
import { blockingOf, majorityOf } from '../../../../src/replication/consensus/voters.js'
import { Checker, Violation } from './checker.js'
import type { ReplicaCode } from './code.js'
import type { Fact } from './facts.js'
import { Hasher } from './hash.js'
import {
  DISK,
  describeInput,
  type Input,
  inputOf,
  KILL,
  type Launch,
  type Message,
  OVERFLOW,
  PROMISE,
  SEND,
  TICK,
  TIMEOUT,
  typeOf,
} from './inputs.js'
import { isWitness, type Mode, nameOf, votersOf } from './modes.js'
import { memberOf, Network, type RingEnd } from './network.js'
import { type ProcessState, ProcessStates } from './process-states.js'
import type { Summary } from './summary.js'

/** In the order in which they run by default. */
const ACTOR_KINDS = ['send', 'order', 'quorum', 'read', 'direct', 'promise', 'disk', 'stats'] as const

export interface Actor {
  readonly kind: (typeof ACTOR_KINDS)[number]
  readonly slot: number
  readonly name: string
  readonly bit: number
}

/** More steps without a timer than any exchange needs. */
const STEPS_MAX = 5000

const isTraced = (kind: Fact['kind']) =>
  !['stored', 'elected', 'advanced', 'passed', 'entered', 'command'].includes(kind)

/** The facts about a schedule on which its further faults and its availability depend. */
interface Past {
  /** All replicas have been ready once. */
  readonly isFounded: boolean
  /** The number of faults and merges; 2 stands for more, too. */
  readonly changes: number
  /** The slot that has started with another directory, or -1. */
  readonly swapped: number
}

/** What all states of one search share. */
export class Setup {
  readonly mode: Mode
  readonly releases: readonly ReplicaCode[]
  readonly slots: readonly number[]
  readonly names: readonly string[]
  readonly actors: readonly Actor[]
  /** By slot. */
  readonly senders: readonly Actor[]
  /** By slot: the bits of the actors that run in its process. */
  readonly threads: readonly number[]
  readonly states: readonly ProcessStates[]
  /** Called for each message that is sent. */
  onSent: ((message: Message) => void) | undefined
  /** Called before a process gets an input. */
  onInput: ((input: Input, slot: number) => void) | undefined
  /** Called for each fact of a replica. */
  onFact: ((fact: Fact, slot: number) => void) | undefined
  /** Receives a line for each step that a reader of a history needs. */
  trace: ((line: string) => void) | undefined

  constructor(mode: Mode, releases: readonly ReplicaCode[], mergesStates: boolean) {
    this.mode = mode
    this.releases = releases
    this.slots = mode.nodes.map((_, slot) => slot)
    this.names = this.slots.map(slot => nameOf(mode, slot))
    const exists = (kind: Actor['kind'], slot: number) =>
      (kind !== 'order' || memberOf(mode, slot).pid === 1) &&
      (kind !== 'quorum' || mode.service?.followsQuorum) &&
      (kind !== 'direct' || mode.usesDirectReports) &&
      (kind !== 'stats' || mode.reads) &&
      (kind !== 'promise' || mode.hasDisks) &&
      (kind !== 'disk' || mode.hasDisks)
    this.actors = ACTOR_KINDS.flatMap(kind =>
      this.slots.filter(slot => exists(kind, slot)).map(slot => ({ kind, slot, name: `${kind} ${this.names[slot]}` })),
    ).map((actor, i) => ({ ...actor, bit: 1 << i }))
    this.senders = this.actors.filter(({ kind }) => kind === 'send')
    this.threads = this.slots.map(slot =>
      this.actors.reduce((bits, actor) => (actor.slot === slot && actor.kind !== 'order' ? bits | actor.bit : bits), 0),
    )
    this.states = this.slots.map(
      index => new ProcessStates({ index, self: memberOf(mode, index), mode, releases }, mergesStates),
    )
  }
}

export class Cluster {
  readonly setup: Setup
  readonly network: Network
  readonly #states: ProcessState[]
  checker: Checker
  /** The bits of the actors that take no steps. */
  paused: number
  /** The bits of the actors whose process is stalled. */
  #stalled: number
  /** The bits of the senders whose replicas may have messages. */
  #unsent: number
  /** The number of writes so far. */
  writes: number
  /** The bits of the slots whose replica has lost its memory, and has not served since. */
  #forgetful: number
  /** True after faults for which the manual requires an operator. */
  needsOperator: boolean
  past: Past
  // Only scenarios change the next fields, so they are neither copied nor hashed.
  /** By slot: the settings of its next process. */
  readonly launches: Launch[] = []
  /** The slots in which no process starts any more. */
  readonly retired = new Set<number>()
  /** By node: what its daemon reports about the host. */
  readonly hosts = new Map<number, HostReport>()
  /** If false, no fault justifies a recovery. */
  permitsRecoveries = true

  constructor(setup: Setup, from?: Cluster) {
    this.setup = setup
    this.network = new Network(setup.mode, from?.network)
    this.#states = from === undefined ? setup.states.map(({ initial }) => initial) : from.#states.slice()
    this.checker = from?.checker ?? new Checker()
    this.paused = from?.paused ?? 0
    this.#stalled = from === undefined ? 0 : from.#stalled
    this.#unsent = from === undefined ? 0 : from.#unsent
    this.writes = from?.writes ?? 0
    this.#forgetful = from === undefined ? 0 : from.#forgetful
    this.needsOperator = from?.needsOperator ?? false
    this.past = from?.past ?? { isFounded: false, changes: 0, swapped: -1 }
  }

  copy(): Cluster {
    return new Cluster(this.setup, this)
  }

  get hash(): Hasher {
    const hasher = new Hasher()
    for (const { id } of this.#states) hasher.add(id)
    hasher.addAll([this.paused, this.#stalled, this.#unsent, this.writes, this.#forgetful, Number(this.needsOperator)])
    hasher.add(4 * this.past.swapped + this.past.changes)
    this.network.addTo(hasher)
    this.checker.addTo(hasher)
    return hasher
  }

  /** Undefined if no process runs in that slot. */
  summary(slot: number): Summary | undefined {
    return this.#states[slot]!.summary
  }

  get running(): readonly number[] {
    return this.setup.slots.filter(slot => this.summary(slot) !== undefined)
  }

  /** The slots in which a process may start. */
  get stopped(): readonly number[] {
    return this.setup.slots.filter(slot => this.summary(slot) === undefined && !this.retired.has(slot))
  }

  // Steps of actors.

  /** The first of these actors that can take a step. */
  nextActor(actors = this.setup.actors): Actor | undefined {
    const idle = this.paused | this.#stalled
    for (const actor of actors) if ((idle & actor.bit) === 0 && this.hasWork(actor)) return actor
    return undefined
  }

  isStalled(slot: number): boolean {
    return (this.#stalled & this.setup.threads[slot]!) !== 0
  }

  /** True unless the process is closing or stalled, or one of its steps is paused. It needs no direct reports. */
  isHealthy(slot: number): boolean {
    const { actors, mode, threads } = this.setup
    const order = actors.find(actor => actor.kind === 'order' && mode.nodes[actor.slot] === mode.nodes[slot])!
    const direct = actors.find(actor => actor.kind === 'direct' && actor.slot === slot)?.bit ?? 0
    const needed = (threads[slot]! & ~direct) | order.bit
    return ((this.paused | this.#stalled) & needed) === 0 && !this.summary(slot)!.isDeparting
  }

  setStalled(slot: number, isStalled: boolean): void {
    const bits = this.setup.threads[slot]!
    this.#stalled = isStalled ? this.#stalled | bits : this.#stalled & ~bits
  }

  hasWork(actor: Actor): boolean {
    if (actor.kind === 'send') return (this.#unsent & actor.bit) !== 0
    if (actor.kind === 'order') return this.network.hasQueued(this.setup.mode.nodes[actor.slot]!)
    return this.#inputFor(actor) !== undefined
  }

  #inputFor({ kind, slot }: Actor): Input | undefined {
    if (kind === 'read') return this.network.nextEvent(slot)
    if (kind === 'quorum') return this.network.nextDecision(slot)
    if (kind === 'direct') return this.network.nextDirectReport(slot)
    if (kind === 'promise') return this.summary(slot)?.hasPromises ? PROMISE : undefined
    if (kind === 'stats') return this.summary(slot)?.awaitsStats ? this.#statsFor(slot) : undefined
    return kind === 'disk' && this.summary(slot)?.hasWrites ? DISK : undefined
  }

  #statsFor(slot: number): Input {
    const side = this.network.sideOf(this.setup.mode.nodes[slot]!)
    return inputOf({
      kind: 'stats',
      hosts: Object.fromEntries([...this.hosts].filter(([node]) => side.includes(node))),
    })
  }

  /** True if the next step of this actor would send a message. It needs a setup that merges states. */
  isAboutToSend(actor: Actor): boolean {
    const { slot } = actor
    const input = this.#inputFor(actor)
    if (input === undefined || (this.paused & this.setup.senders[slot]!.bit) !== 0) return false
    return this.setup.states[slot]!.step(this.#states[slot]!, input, true).sent.length > 0
  }

  step(actor: Actor): void {
    const { kind, slot } = actor
    const input = this.#inputFor(actor)
    if (kind === 'read') this.network.takeEvent(slot)
    if (kind === 'direct') this.network.takeDirectReport(slot)
    if (kind === 'quorum') this.network.takeDecision(slot)
    if (kind === 'order') this.network.order(this.setup.mode.nodes[slot]!)
    else this.input(slot, input ?? SEND)
  }

  /** Gives an input to a process. Unless its sender is paused, the process then sends its messages. */
  input(slot: number, input: Input): void {
    const { states, senders, names, onInput, onSent, onFact, trace } = this.setup
    const appliedBefore = this.summary(slot)?.applied
    onInput?.(input, slot)
    const { bit } = senders[slot]!
    const sends = (this.paused & bit) === 0
    const { next, sent, facts } = states[slot]!.step(this.#states[slot]!, input, sends)
    const { summary } = next
    this.#states[slot] = next
    this.#unsent = sends || summary === undefined ? this.#unsent & ~bit : this.#unsent | bit
    if (sent.length > 0) this.network.send(slot, sent)
    if (onSent !== undefined) for (const message of sent) onSent(message)
    if (onFact !== undefined) for (const fact of facts) onFact(fact, slot)
    const name = names[slot]!
    if (trace !== undefined) {
      const results = [...sent.map(describeInput), ...new Set(facts.map(({ kind }) => kind).filter(isTraced))]
      const from = input.kind === 'message' ? ` from ${input.from.nodeId}` : ''
      if (results.length > 0) trace(`  ${name}: ${describeInput(input)}${from} -> ${results.join(' ')}`)
    }
    for (const fact of facts) this.checker = this.checker.withFact(name, slot, fact)
    if (summary === undefined) return
    if (summary.applied !== appliedBefore) this.checker = this.checker.withApplied(name, summary.applied)
    if (this.#forgetful !== 0 && summary.isServing) this.#forgetful &= ~(1 << slot)
    if (summary.hasDeparted || facts.some(({ kind }) => kind === 'failed')) this.exit(slot)
  }

  start(slot: number, release = 0): void {
    this.input(slot, inputOf({ kind: 'start', release, launch: this.launches[slot] }))
    if (this.summary(slot) !== undefined) this.network.join(slot)
  }

  exit(slot: number): void {
    this.#forget(slot)
    this.input(slot, KILL)
    this.network.leave(slot)
    this.paused &= ~this.setup.threads[slot]!
    this.setStalled(slot, false)
    this.checker = this.checker.withRead(slot, false)
  }

  /** Gives a slot the disk that it has in another cluster. No process may run there in either. */
  takeDisk(slot: number, from: Cluster): void {
    this.#states[slot] = from.#states[slot]!
  }

  /** The group drops the unread events of a process, which joins it again. */
  overflow(slot: number): void {
    this.#forget(slot)
    this.network.leave(slot)
    this.input(slot, OVERFLOW)
    if (this.summary(slot) !== undefined) this.network.join(slot)
  }

  countChange(): void {
    this.past = { ...this.past, changes: Math.min(this.past.changes + 1, 2) }
  }

  /** Forms a new ring for each side. The first one has the cluster's quorum. */
  reform(sides: readonly (readonly number[])[], end: RingEnd | readonly RingEnd[], freezes = false): void {
    this.network.reform(sides, this.running, end, freezes)
    this.#allowRecoveries()
  }

  hasMemory(slot: number): boolean {
    return (this.#forgetful & (1 << slot)) === 0 && this.keepsState(slot)
  }

  /** False also for a replica that has yet to read whether another one on its node has continued without it. */
  keepsState(slot: number): boolean {
    const { nodes } = this.setup.mode
    const hasSibling = nodes.indexOf(nodes[slot]!) !== nodes.lastIndexOf(nodes[slot]!)
    const namesHolder = (event: Input) => event.kind === 'message' && ['OPEN', 'READY'].includes(typeOf(event))
    return this.summary(slot)?.keepsState === true && !(hasSibling && this.network.unreadEvents(slot).some(namesHolder))
  }

  /** Records that a replica is about to lose what it has only in memory. */
  #forget(slot: number): void {
    if (!this.permitsRecoveries) return
    this.needsOperator ||= this.#isNeededInMemory(slot)
    // A service needs no operator for a state that has no committed write yet.
    if (this.needsOperator && this.setup.mode.service && this.checker.recoveries === 'none')
      this.checker = this.checker.withRecoveries('complete')
    if (this.setup.mode.service?.commitsInMemory) this.#forgetful |= 1 << slot
    this.#allowRecoveries()
  }

  /** The manual: locks may be lost if the voters on a ring are a majority, and those that remember them are not. */
  #allowRecoveries(): void {
    const { mode, slots } = this.setup
    if (
      !this.permitsRecoveries ||
      !mode.service?.commitsInMemory ||
      (this.#forgetful === 0 && !slots.some(slot => this.summary(slot)?.keepsState))
    )
      return
    const majority = majorityOf(mode.nodes)
    const mayRecover = (side: readonly number[]) =>
      side.length >= majority &&
      slots.filter(slot => side.includes(mode.nodes[slot]!) && this.hasMemory(slot)).length < majority
    // After a takeover, any one replica may be the only voter.
    const mayHaveVotedAlone = mode.service.followsQuorum && this.#forgetful !== 0 && this.past.changes > 1
    // A takeover by several voters may have reached too few of them. The locks then recover, but lose nothing.
    const mayBeInterrupted = mode.service.followsQuorum && votersOf(mode).length > 3 && this.past.changes > 1
    if (mayBeInterrupted && this.checker.recoveries === 'none') this.checker = this.checker.withRecoveries('complete')
    if (mayHaveVotedAlone || this.network.sides.some(mayRecover)) this.checker = this.checker.withRecoveries('lossy')
  }

  /**
   * The manual requires a forced recovery of a state in memory if too few voters remember it, or if only a witness
   * has taken part in the last term.
   */
  #isNeededInMemory(slot: number): boolean {
    const { mode } = this.setup
    const keeping = this.running.filter(each => this.summary(each)!.keepsState)
    if (this.summary(slot)!.isDurable || keeping.every(each => this.summary(each)!.isDurable)) return false
    const others = new Set(
      keeping
        .filter(each => each !== slot && this.keepsState(each) && !this.summary(each)!.isUnstarted)
        .map(each => mode.nodes[each]),
    )
    // During a change of voters, a majority of each list must remember.
    const needed = mode.changesVoters ? votersOf(mode).length : blockingOf(votersOf(mode))
    if (votersOf(mode).filter(node => others.has(node)).length < needed) return true
    return mode.witness !== undefined && !isWitness(mode, slot) && !this.network.isFirstRing
  }

  /** Returns the command. */
  write(slot: number): string {
    const command = (10 + this.writes++).toString(36)
    this.input(slot, inputOf({ kind: 'write', command }))
    return command
  }

  // Runs without further choices.

  /** Runs the actors that are not paused until they have no work. */
  run(): void {
    for (let steps = 0, actor = this.nextActor(); actor !== undefined; actor = this.nextActor()) {
      if (++steps > STEPS_MAX) throw new Violation('livelock: the replicas never stop sending')
      this.step(actor)
    }
  }

  /** Fires the timers of all processes that read their messages. */
  passSecond(): void {
    for (const { kind, slot, bit } of this.setup.actors) {
      if (kind !== 'read' || ((this.paused | this.#stalled) & bit) !== 0) continue
      if (this.summary(slot)?.awaitsReplies) this.input(slot, TIMEOUT)
      if (this.summary(slot) !== undefined) this.input(slot, TICK)
    }
    this.run()
  }
}
