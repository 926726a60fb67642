// Tracks which nodes receive from which while a ring is forming (docs/internals/protocol.md). If consensus is slow,
// each node adds notes to its joins that list the nodes it cannot hear, and relays the notes of others. In: joins. Out:
// the notes for this node's joins, the broken paths, and whether this node should yield, that is, exclude itself.
//
// Example: node 5 hears neither 1 nor 2. If it declared both failed, 3 and 4 would accept that, leaving {3, 4, 5}. But
// the notes of 3 show that 1 and 2 are alive, and {1, 2, 3, 4} is larger. So node 5 yields.

import {
  BROKEN_WAYS_MAX,
  type BrokenWay,
  EMPTY_NOTES,
  type Evidence,
  type Join,
  type JoinNotes,
  PROCESSOR_COUNT_MAX,
  type Processor,
} from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'
import { largestSet, type Votes } from './largest-set.js'

/** A node starts reporting the nodes that it cannot hear after this many join intervals. */
export const JOINS_BEFORE_NOTES = 4

interface LastJoin {
  readonly at: number
  /** The processors that the join's sender hears, according to its notes. */
  readonly heard: readonly Processor[]
  readonly notes: JoinNotes | undefined
  /** True if the join's failed list includes this node. */
  readonly refusesMe: boolean
}

export class Connectivity {
  readonly #environment: RingEnvironment
  /** The time at which the current membership change began. */
  #since = 0
  readonly #joins = new Map<Processor, LastJoin>()
  /** Processors that some node began to hear only in the second half of the consensus timeout. */
  readonly #late = new Set<Processor>()
  /** The evidence for each processor that this node or another declared failed before any timeout. */
  readonly #evidence = new Map<Processor, Evidence>()
  /** The nodes that this node lets form a ring without it; empty unless it has excluded itself. */
  #yieldsTo: readonly Processor[] = []
  #yieldedAt = 0
  /** The paths that were broken when processors were declared failed. */
  #blamed: readonly BrokenWay[] = []
  /**
   * Nodes whose joins have no hash of a death notice. Beside them, a node of 0.5.0 compares sets only by size, so all
   * nodes must. Kept across rings, because a partition may hide their joins.
   */
  readonly #ignoringVotes = new Set<Processor>()

  constructor(environment: RingEnvironment) {
    this.#environment = environment
  }

  /** Called when the node starts, or abandons its ring. */
  changeBegan(): void {
    this.#since = this.#environment.timers.now
    this.#late.clear()
  }

  /** The duration of the current membership change, in join intervals. */
  get joinsPassed(): number {
    const { now, parameters } = this.#environment.timers
    return (now - this.#since) / parameters.joinMs
  }

  /** Resets the state for a new ring, and returns the broken paths that explain its membership. */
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

  /** Marks as late the processors that `listener` hears now, but listed as unheard in its previous join. */
  #noteLate(listener: Processor, heard: readonly Processor[]): void {
    for (const processor of this.#joins.get(listener)?.notes?.unheard ?? []) {
      if (heard.includes(processor) && this.#late.size < PROCESSOR_COUNT_MAX) this.#late.add(processor)
    }
  }

  /** Returns the nodes whose joins have no notes, which are C daemons. A leave message has no notes either. */
  cDaemonsHeard(): Processor[] {
    if (!this.#environment.wire.behaviour.hasNotes) return []
    return [...this.#joins].flatMap(([sender, { notes }]) => (notes === undefined && this.#hears(sender) ? sender : []))
  }

  get involvesCDaemon(): boolean {
    return this.#withoutNotes().size > 0
  }

  heardAmong(processors: readonly Processor[]): Processor[] {
    return processors.filter(processor => this.#hears(processor))
  }

  proved(processor: Processor, evidence: Evidence): void {
    this.#evidence.set(processor, evidence)
  }

  get evidence(): ReadonlyMap<Processor, Evidence> {
    return this.#evidence
  }

  /** Whether a processor was declared failed before any timeout during this membership change. */
  get hasEvidence(): boolean {
    return this.#evidence.size > 0
  }

  /** Records the currently broken paths as the reason why processors were just declared failed. */
  blame(proc: Iterable<Processor>): void {
    if (this.joinsPassed < JOINS_BEFORE_NOTES) return
    this.#blamed = distinct([...this.#blamed, ...this.#brokenWays(this.#alive(proc))])
  }

  /** Builds the notes for the next join. `members` is the membership of the last ring. */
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

  /**
   * Returns the best fully connected set of live nodes, or [] if no path is known to be broken. `members` is the last
   * ring.
   */
  largestSet(proc: Iterable<Processor>, members: readonly Processor[]): readonly Processor[] {
    if (this.joinsPassed < JOINS_BEFORE_NOTES) return []
    const alive = this.#alive(proc)
    const broken = this.#brokenWays(alive)
    if (broken.length === 0) return []
    this.#sortByPreference(alive, members)
    return largestSet(alive, broken, this.#votes(alive))
  }

  /**
   * Whether unequal votes or a tie-breaker, and not only the number of nodes, decide which set of nodes forms the ring.
   */
  votesDecide(proc: Iterable<Processor>): boolean {
    const alive = this.#alive(proc)
    const votes = this.#votes(alive)
    return votes !== undefined && (votes.tieBreaker() !== undefined || new Set(alive.map(votes.votesOf)).size > 1)
  }

  /**
   * Returns the vote weights, or undefined if any live node ignores votes, because all nodes must choose the same set.
   */
  #votes(alive: readonly Processor[]): Votes | undefined {
    // Processor ids can serve as node ids here: join notes exist only in the 3.x protocol, where the two are the same.
    return alive.some(processor => this.#ignoringVotes.has(processor)) ? undefined : this.#environment.quorumRules()
  }

  /**
   * Whether a member of a proposed ring, given in ring order, reports that it does not hear its predecessor. The commit
   * token would be lost there, and the nodes before it would be silent for a token timeout, and count as failed. A ring
   * with a C daemon is tried anyway, because that daemon sends no such reports and expects the attempt.
   */
  breaksRing(members: readonly Processor[]): boolean {
    const isDeaf = ([member, { unheard }]: readonly [Processor, JoinNotes, unknown]): boolean =>
      members.includes(member) && unheard?.includes(members.at(members.indexOf(member) - 1) as Processor) === true
    // rule: no-commit-across-broken-path
    return [...this.#currentNotes()].some(isDeaf) && !this.involvesCDaemon
  }

  /** Returns the nodes whose path to or from `processor` is broken. */
  partedFrom(processor: Processor, proc: Iterable<Processor>): Processor[] {
    const ways = this.#brokenWays(this.#alive(proc))
    return ways.flatMap(({ from, to }) => (from === processor ? to : to === processor ? from : []))
  }

  /**
   * Called before this node declares unheard candidates failed. If some of them are in the largest set, this node must
   * yield instead, and those candidates are returned.
   */
  yields(candidates: readonly Processor[], largest: readonly Processor[]): Processor[] {
    const unheard = largest.filter(processor => candidates.includes(processor) && !this.#hears(processor))
    if (unheard.length === 0) return unheard
    this.#yieldsTo = largest
    this.#yieldedAt = this.#environment.timers.now
    return unheard
  }

  /**
   * True while this node has yielded but some others have not yet listed it as failed. It must not form its own ring
   * until then, because their joins would pull it back in. A node with quorum waits only while those joins arrive: the
   * others may already have a quorate ring without it.
   */
  get isYielding(): boolean {
    const { timers, quorumRules } = this.#environment
    const { now, parameters } = timers
    if (now - this.#yieldedAt >= this.#commitMs) return false
    // rule: yielding-node-gives-up-quorum
    const hasQuorum = quorumRules()?.isQuorate() === true
    return this.#yieldsTo.some(processor => {
      const join = this.#joins.get(processor)
      if (join === undefined || join.refusesMe) return false
      return !hasQuorum || now - Math.max(join.at, this.#yieldedAt) < JOINS_BEFORE_NOTES * parameters.joinMs
    })
  }

  /**
   * How long a node in COMMIT may stay unresponsive: it sends no joins, and ignores those of older rings, until its
   * token times out.
   */
  get #commitMs(): number {
    const { tokenTimeoutMs, joinMs } = this.#environment.timers.parameters
    return tokenTimeoutMs + 2 * joinMs
  }

  #hears(processor: Processor): boolean {
    const { self, timers } = this.#environment
    const at = this.#joins.get(processor)?.at ?? Number.NEGATIVE_INFINITY
    return processor === self || at >= Math.max(this.#since, timers.now - this.#commitMs)
  }

  /** Returns the C daemons, as seen by this node or, for nodes that it cannot hear, as reported by others. */
  #withoutNotes(): Set<Processor> {
    const processors = new Set<Processor>()
    for (const [, { withoutNotes }] of this.#currentNotes()) {
      for (const processor of withoutNotes) if (!this.#hears(processor)) processors.add(processor)
    }
    for (const processor of this.cDaemonsHeard()) processors.add(processor)
    return processors
  }

  /** Yields the latest notes of each other node that this node hears. */
  *#currentNotes(): Generator<readonly [Processor, JoinNotes, readonly Processor[]]> {
    for (const [processor, { notes, heard }] of this.#joins) {
      if (notes === undefined || processor === this.#environment.self) continue
      if (this.#hears(processor)) yield [processor, notes, heard]
    }
  }

  /** Filters for the nodes that this node hears, or that a node it hears reports hearing. C daemons report nothing. */
  #alive(processors: Iterable<Processor>): Processor[] {
    const heardByOthers = new Set<Processor>()
    for (const [, , heard] of this.#currentNotes()) for (const processor of heard) heardByOthers.add(processor)
    return [...processors].filter(processor => this.#hears(processor) || heardByOthers.has(processor))
  }

  #brokenWays(alive: readonly Processor[]): BrokenWay[] {
    const { self } = this.#environment
    const ways: BrokenWay[] = alive.filter(from => !this.#hears(from)).map(from => ({ from, to: self }))
    for (const [to, { unheard = [], relayed }] of this.#currentNotes()) {
      // Ignore relayed reports about nodes that this node hears directly, including itself.
      ways.push(...unheard.map(from => ({ from, to })), ...relayed.filter(way => !this.#hears(way.to)))
    }
    const isAlive = new Set(alive)
    return distinct(ways.filter(({ from, to }) => from !== to && isAlive.has(from) && isAlive.has(to)))
  }

  /**
   * Sorts nodes by preference for the next ring: existing members first, then nodes that were heard early in this
   * change. The links of a reconnected node come up one by one, and it must not displace a node that was always
   * present.
   *
   * The daemon type is next, because a C daemon abandons its ring whenever it hears a non-member. If failures can be
   * one-way, the C daemon must be the one excluded. If they are symmetric, it is stable only inside the ring.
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

  /**
   * Returns the largest previous ring. Its members are preferred, so that a returning node does not displace another.
   */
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
