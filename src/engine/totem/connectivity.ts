// Who hears whom while a ring is being formed (docs/internals/protocol.md). Where agreement takes long, each node notes
// in its joins whom it does not hear, and passes on what others have noted. In: joins. Out: the notes of this node's
// joins, the ways that are broken, and whether this node should leave the ring to the others.
//
// Example: node 5 hears neither 1 nor 2. If it declared both failed, 3 and 4 would believe it, and {3, 4, 5} would
// remain. But the notes of 3 show that 1 and 2 are alive, and {1, 2, 3, 4} is larger. So node 5 yields.

import {
  BROKEN_WAYS_MAX,
  type BrokenWay,
  EMPTY_NOTES,
  type Evidence,
  type Join,
  type JoinNotes,
  PROCESSOR_COUNT_MAX,
  type Processor,
} from '../../base/wire/generation.js'
import type { RingEnvironment } from './environment.js'
import { largestSet, type Votes } from './largest-set.js'

/** A node notes whom it does not hear once every node has had the time to send this many joins. */
export const JOINS_BEFORE_NOTES = 4

interface LastJoin {
  readonly at: number
  /** By its sender, as far as the notes say. */
  readonly heard: readonly Processor[]
  readonly notes: JoinNotes | undefined
  /** Its failed list has this node. */
  readonly refusesMe: boolean
}

export class Connectivity {
  readonly #environment: RingEnvironment
  /** When this node gave up its last ring. */
  #since = 0
  readonly #joins = new Map<Processor, LastJoin>()
  /** Processors that some node began to hear only in the second half of the consensus timeout. */
  readonly #late = new Set<Processor>()
  /** Why processors were declared failed before any timeout, by this node or another. */
  readonly #evidence = new Map<Processor, Evidence>()
  /** The set to which this node has left the ring. */
  #yieldsTo: readonly Processor[] = []
  #yieldedAt = 0
  /** The ways that were broken when processors were declared failed. */
  #blamed: readonly BrokenWay[] = []
  /** Nodes of an older release, which compare sets by size alone. Kept across rings: a cut may hide their joins. */
  readonly #ignoringVotes = new Set<Processor>()

  constructor(environment: RingEnvironment) {
    this.#environment = environment
  }

  /** The node gives up its ring, or starts. */
  changeBegan(): void {
    this.#since = this.#environment.timers.now
    this.#late.clear()
  }

  /** How many join intervals the change has lasted. */
  get joinsPassed(): number {
    const { now, parameters } = this.#environment.timers
    return (now - this.#since) / parameters.joinMs
  }

  /** Returns the broken ways that explain the new ring. */
  ringInstalled(members: readonly Processor[]): BrokenWay[] {
    const ways = this.#blamed.filter(({ from, to }) => !members.includes(from) || !members.includes(to))
    this.#joins.clear()
    this.#evidence.clear()
    this.#yieldsTo = []
    this.#blamed = []
    return ways
  }

  joinCame({ systemFrom, procList, failedList, notes }: Join): void {
    const { self, timers } = this.#environment
    const unheard = notes?.unheard && new Set(notes.unheard)
    const heard = unheard === undefined ? [] : procList.filter(processor => !unheard.has(processor))
    if (timers.now - this.#since > timers.parameters.consensusMs / 2) {
      this.#noteLate(self, [systemFrom])
      this.#noteLate(systemFrom, heard)
    }
    this.#joins.set(systemFrom, { at: timers.now, heard, notes, refusesMe: failedList.includes(self) })
    if (notes === undefined || notes.deathNotice !== undefined) this.#ignoringVotes.delete(systemFrom)
    else if (this.#ignoringVotes.size < PROCESSOR_COUNT_MAX) this.#ignoringVotes.add(systemFrom)
  }

  /** `listener` hears these processors now. Those that its last join listed as unheard are late. */
  #noteLate(listener: Processor, heard: readonly Processor[]): void {
    for (const processor of this.#joins.get(listener)?.notes?.unheard ?? []) {
      if (heard.includes(processor) && this.#late.size < PROCESSOR_COUNT_MAX) this.#late.add(processor)
    }
  }

  /** Nodes whose joins arrive without notes. A node that leaves sends such a join, too. */
  cDaemonsHeard(): Processor[] {
    if (!this.#environment.wire.behaviour.hasNotes) return []
    return [...this.#joins].flatMap(([sender, { notes }]) => (notes === undefined && this.#hears(sender) ? sender : []))
  }

  heardAmong(processors: readonly Processor[]): Processor[] {
    return processors.filter(processor => this.#hears(processor))
  }

  proved(processor: Processor, evidence: Evidence): void {
    this.#evidence.set(processor, evidence)
  }

  /** In this change, a processor was declared failed before any timeout. */
  get hasEvidence(): boolean {
    return this.#evidence.size > 0
  }

  /** Processors have been declared failed: the ways that are broken now are the reason. */
  blame(proc: Iterable<Processor>): void {
    if (this.joinsPassed < JOINS_BEFORE_NOTES) return
    this.#blamed = distinct([...this.#blamed, ...this.#brokenWays(this.#alive(proc))])
  }

  /** For the next join. `members`: those of the last ring. */
  notes(proc: ReadonlySet<Processor>, members: readonly Processor[]): JoinNotes {
    const evidence = this.#evidence
    if (this.joinsPassed < JOINS_BEFORE_NOTES) {
      return evidence.size === 0 ? EMPTY_NOTES : { ...EMPTY_NOTES, evidence }
    }
    const relayed: BrokenWay[] = []
    for (const [to, { unheard = [] }] of this.#currentNotes()) {
      for (const from of unheard) if (this.#hears(from)) relayed.push({ from, to })
    }
    return {
      evidence,
      unheard: [...proc].filter(processor => !this.#hears(processor)),
      lastRing: members,
      yieldsTo: this.#yieldsTo,
      withoutNotes: this.cDaemonsHeard(),
      relayed: relayed.slice(0, BROKEN_WAYS_MAX),
    }
  }

  /** Of the nodes that are alive; empty if no broken way is known. `members`: those of the last ring. */
  largestSet(proc: Iterable<Processor>, members: readonly Processor[]): readonly Processor[] {
    if (this.joinsPassed < JOINS_BEFORE_NOTES) return []
    const alive = this.#alive(proc)
    const broken = this.#brokenWays(alive)
    if (broken.length === 0) return []
    this.#sortByPreference(alive, members)
    return largestSet(alive, broken, this.#votes(alive))
  }

  /** Whether the choice of the set depends on more than its size. */
  votesDecide(proc: Iterable<Processor>): boolean {
    const alive = this.#alive(proc)
    const votes = this.#votes(alive)
    return votes !== undefined && (votes.tieBreaker() !== undefined || new Set(alive.map(votes.votesOf)).size > 1)
  }

  /** Undefined unless all nodes that write notes count votes: they have to choose the same set. */
  #votes(alive: readonly Processor[]): Votes | undefined {
    // Notes exist on the wire of 3.x only, where a processor is its node id.
    return alive.some(processor => this.#ignoringVotes.has(processor)) ? undefined : this.#environment.quorumRules()
  }

  /** The nodes at the other ends of the broken ways of `processor`. */
  partedFrom(processor: Processor, proc: Iterable<Processor>): Processor[] {
    const ways = this.#brokenWays(this.#alive(proc))
    return ways.flatMap(({ from, to }) => (from === processor ? to : to === processor ? from : []))
  }

  /**
   * This node is about to declare those candidates failed that it does not hear. If some of them belong to the largest
   * set, this node has to go instead: returns those.
   */
  yields(candidates: readonly Processor[], largest: readonly Processor[]): Processor[] {
    const unheard = largest.filter(processor => candidates.includes(processor) && !this.#hears(processor))
    if (unheard.length === 0) return unheard
    this.#yieldsTo = largest
    this.#yieldedAt = this.#environment.timers.now
    return unheard
  }

  /**
   * This node has yielded, and some of the others have not listed it as failed yet. It must not form its own ring
   * before that: their joins would call it back.
   */
  get isYielding(): boolean {
    const isWaiting = this.#environment.timers.now - this.#yieldedAt < this.#commitMs
    return isWaiting && this.#yieldsTo.some(processor => this.#joins.get(processor)?.refusesMe === false)
  }

  /** A node in COMMIT sends no joins, and ignores those of older rings, until its token times out. */
  get #commitMs(): number {
    const { tokenTimeoutMs, joinMs } = this.#environment.timers.parameters
    return tokenTimeoutMs + 2 * joinMs
  }

  #hears(processor: Processor): boolean {
    const { self, timers } = this.#environment
    const at = this.#joins.get(processor)?.at ?? Number.NEGATIVE_INFINITY
    return processor === self || at >= Math.max(this.#since, timers.now - this.#commitMs)
  }

  /** As seen by this node, or by the word of others for those that it does not hear. */
  #withoutNotes(): Set<Processor> {
    const processors = new Set<Processor>()
    for (const [, { withoutNotes }] of this.#currentNotes()) {
      for (const processor of withoutNotes) if (!this.#hears(processor)) processors.add(processor)
    }
    for (const processor of this.cDaemonsHeard()) processors.add(processor)
    return processors
  }

  /** Of the other nodes that this one hears. */
  *#currentNotes(): Generator<readonly [Processor, JoinNotes, readonly Processor[]]> {
    for (const [processor, { notes, heard }] of this.#joins) {
      if (notes === undefined || processor === this.#environment.self) continue
      if (this.#hears(processor)) yield [processor, notes, heard]
    }
  }

  /** Those that this node hears, or that a node hears which it hears. C daemons do not say whom they hear. */
  #alive(processors: Iterable<Processor>): Processor[] {
    const heardByOthers = new Set<Processor>()
    for (const [, , heard] of this.#currentNotes()) for (const processor of heard) heardByOthers.add(processor)
    return [...processors].filter(processor => this.#hears(processor) || heardByOthers.has(processor))
  }

  #brokenWays(alive: readonly Processor[]): BrokenWay[] {
    const { self } = this.#environment
    const ways: BrokenWay[] = alive.filter(from => !this.#hears(from)).map(from => ({ from, to: self }))
    for (const [to, { unheard = [], relayed }] of this.#currentNotes()) {
      // This node and those that it hears speak for themselves.
      ways.push(...unheard.map(from => ({ from, to })), ...relayed.filter(way => !this.#hears(way.to)))
    }
    const isAlive = new Set(alive)
    return distinct(ways.filter(({ from, to }) => from !== to && isAlive.has(from) && isAlive.has(to)))
  }

  /**
   * Incumbents come first, and then nodes that were heard early in this change. The links of a node whose cable has
   * just been plugged in again come up one by one, and it must not displace a node that was there all the time.
   *
   * Then the kind of daemon counts: a C daemon gives up its ring whenever it hears a node outside. Where it may hear
   * the node that does not hear it, it must be the one outside. Where cuts are mutual, it is quiet only inside.
   */
  #sortByPreference(nodes: Processor[], members: readonly Processor[]): void {
    const { wire, lower } = this.#environment
    const incumbents = new Set(this.#largestLastRing(members))
    const cDaemons = this.#withoutNotes()
    const ahead = (set: ReadonlySet<Processor>, a: Processor, b: Processor) => Number(set.has(b)) - Number(set.has(a))
    const sign = lower.cutsAreMutual ? 1 : -1
    nodes.sort(
      (a, b) =>
        ahead(incumbents, a, b) || ahead(this.#late, b, a) || sign * ahead(cDaemons, a, b) || wire.compare(a, b),
    )
  }

  /** Its members are preferred, so that a node that comes back does not push another one out. */
  #largestLastRing(members: readonly Processor[]): readonly Processor[] {
    const { wire } = this.#environment
    const lowest = (ring: readonly Processor[]) => ring.reduce((a, b) => (wire.compare(a, b) < 0 ? a : b))
    let best = members
    for (const [, { lastRing }] of this.#currentNotes()) {
      if (lastRing.length === 0 || lastRing.length < best.length) continue
      if (lastRing.length > best.length || wire.compare(lowest(lastRing), lowest(best)) < 0) best = lastRing
    }
    return best
  }
}

function distinct(ways: readonly BrokenWay[]): BrokenWay[] {
  return [...new Map(ways.map(way => [`${way.from} ${way.to}`, way])).values()]
}
