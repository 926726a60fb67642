// Decides which processors go into the failed list, and whether this node's view is reliable enough to decide that. In:
// other nodes' joins, the end of a round, and direct evidence. Out: changes to the sets, and events that explain them.
// State transitions are in membership.ts.

import { EVIDENCE_KINDS, type Evidence, type Join, type Processor } from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'
import { RingTimer } from '../timers.js'
import type { Accusations } from './accusations.js'
import { type Connectivity, JOINS_BEFORE_NOTES } from './connectivity.js'
import type { GatherSets, JoinEffect } from './gather-sets.js'
import type { Outsiders } from './outsiders.js'
import type { RingSequence } from './ring-sequence.js'

/** A node that has missed packets listens for this many join intervals before it declares others failed. */
const ATTENTIVE_JOINS = 6
/**
 * The join intervals to wait before declaring a silent host failed, so that other nodes can report whether they hear
 * it.
 */
const JOINS_BEFORE_SILENT = JOINS_BEFORE_NOTES + 2

export interface VerdictParts {
  readonly sets: GatherSets
  readonly accusations: Accusations
  readonly connectivity: Connectivity
  readonly outsiders: Outsiders
  readonly ringSeq: RingSequence
  /** Returns the members of the last installed ring. */
  readonly members: () => readonly Processor[]
  /** Whether a node has kept this node out of its ring lately. */
  readonly wasKeptOutBy: (processor: Processor) => boolean
  readonly keepsQuorumWith: (processors: readonly Processor[]) => boolean
}

export class Verdicts {
  readonly #environment: RingEnvironment
  readonly #parts: VerdictParts
  /** The remaining time, in ms, by which the current consensus round may be extended. */
  #spareMs = 0

  constructor(environment: RingEnvironment, parts: VerdictParts) {
    this.#environment = environment
    this.#parts = parts
  }

  /**
   * Starts a round. It can be extended to at most twice its length, so a permanently overloaded node still finishes.
   */
  roundBegan(consensusMs: number): void {
    this.#spareMs = consensusMs
  }

  /** Called when the round's time is up. If this node may have missed joins, extends the round and returns true. */
  extendsRound(): boolean {
    const { timers, doubt, event } = this.#environment
    const { now, parameters } = timers
    const { sets, connectivity, keepsQuorumWith } = this.#parts
    const attentiveMs = ATTENTIVE_JOINS * parameters.joinMs
    // A partitioned node must give up its quorum on time: fencing by watchdog counts on that.
    if (!keepsQuorumWith(connectivity.heardAmong(sets.candidates())))
      this.#spareMs = Math.min(this.#spareMs, attentiveMs)
    const waitMs = Math.ceil(Math.min(attentiveMs - doubt.attentiveMs(now), this.#spareMs))
    if (waitMs <= 0 || sets.agreed()) return false
    this.#spareMs -= waitMs
    timers.startIn(RingTimer.consensus, waitMs)
    event({ kind: 'doubtsItself', cause: doubt.cause, waitMs })
    return true
  }

  /** Merges a join into the sets. */
  absorb(join: Join): JoinEffect {
    const { self, timers, wire, event } = this.#environment
    const { sets, accusations, connectivity, outsiders, members, wasKeptOutBy } = this.#parts
    const { failed } = sets
    const known = failed.size
    const sender = join.systemFrom
    const wasFailed = failed.has(sender)
    const ignoresRefusal = outsiders.ignoresRefusalOf(sender, timers.now)
    const effect = sets.absorb(join, members(), ignoresRefusal, {
      largestSet: () => this.#largestSetAgainst(join),
      mayBeOutvoted: processor =>
        (connectivity.votesDecide(sets.proc) || this.#isBetweenOutsiders(processor)) &&
        connectivity.partedFrom(processor, sets.proc).length > 0,
      accusedFirst: (first, second) => accusations.accusedFirst(first, second),
      isMajorityVerdict: processor =>
        join.procList.includes(self) &&
        (join.notes?.evidence.get(processor) === 'slow' || (wasKeptOutBy(sender) && !members().includes(processor))),
    })
    if (!wasFailed && failed.has(sender)) outsiders.refusalBelieved(sender, timers.now, timers.parameters.joinMs)
    const because = join.leave ? 'leaves' : join.failedList.includes(self) ? 'holdsMe' : 'names'
    const added = [...failed].slice(known)
    if (added.length > 0)
      event({ kind: 'heldForFailed', nodeIds: this.#nodeIds(added), by: wire.nodeIdOf(sender), because })
    for (const evidence of EVIDENCE_KINDS) {
      // A C daemon passes a verdict on without its evidence, and its join can arrive first.
      const proved = [...failed].filter(
        processor =>
          join.notes?.evidence.get(processor) === evidence &&
          !connectivity.evidence.has(processor) &&
          processor !== self &&
          !wasFailed,
      )
      if (proved.length > 0) this.#noteEvidence(proved, evidence, sender)
    }
    if (added.length > 0) connectivity.blame(sets.proc)
    return effect
  }

  /**
   * Whether this node must settle a non-member's claim about another non-member. Example: 3 starts, and hears 1 and 2,
   * which do not hear each other. Each ranks its own ring first and declares the other failed. If 3 accepted neither
   * claim, it would agree with no node, and the same round would repeat.
   */
  #isBetweenOutsiders(accused: Processor): boolean {
    const { connectivity, members } = this.#parts
    // rule: third-node-chooses-outsider
    return !members().includes(accused) && !connectivity.involvesCDaemon
  }

  /**
   * Handles a round that ended without consensus: yields the ring, or marks the processors that did not agree as
   * failed.
   */
  failUnagreed(): void {
    if (this.#yieldsRing()) return
    this.#environment.event({ kind: 'silentProcessors', nodeIds: this.#nodeIds(this.#parts.sets.failSilent()) })
  }

  /**
   * Called before a join restarts the round. If that was about to end, this node yields now, or a second cut would
   * cost a second round.
   */
  roundRestarts(): void {
    const { timers } = this.#environment
    // rule: yield-before-round-restarts
    if (timers.remaining(RingTimer.consensus, timers.now) < timers.parameters.joinMs) this.#yieldsRing()
  }

  /** Marks processors as failed on direct evidence. Members of the last ring accept this, including C daemons. */
  failDead(processors: readonly Processor[], evidence: Evidence): void {
    this.#parts.sets.failProved(processors)
    this.#noteEvidence(processors, evidence, this.#environment.self)
  }

  /**
   * Marks silent hosts as failed. Returns false if it is too early, because other nodes may still report hearing them.
   */
  failSilentHosts(processors: readonly Processor[]): boolean {
    if (this.#parts.connectivity.joinsPassed < JOINS_BEFORE_SILENT) return false
    if (this.#yieldsRing()) return true
    this.#parts.sets.failProved(processors)
    this.#noteEvidence(processors, 'silent', this.#environment.self)
    return true
  }

  /** Called before declaring others failed. Returns true if this node excludes itself instead. */
  #yieldsRing(): boolean {
    const { sets, connectivity, ringSeq } = this.#parts
    connectivity.blame(sets.proc)
    const unheard = connectivity.yields(sets.candidates(), this.#largestSet())
    if (unheard.length === 0) return false
    sets.yieldRing(unheard)
    // The others may be in COMMIT for a ring with this node, where they ignore joins with a lower number.
    // rule: yielding-node-ends-commit
    ringSeq.declined(ringSeq.next)
    this.#environment.event({ kind: 'yields', nodeIds: this.#nodeIds(unheard) })
    return true
  }

  /**
   * Returns the largest fully connected set of nodes, used to evaluate a join's failed list. A C daemon that repeats
   * its failed list may displace one node of that set, but not two.
   */
  #largestSetAgainst({ systemFrom, failedList }: Join): readonly Processor[] {
    const { sets, accusations, connectivity } = this.#parts
    const largest = this.#largestSet()
    if (!accusations.insists(systemFrom)) return largest
    const displaced = new Set([...failedList, ...connectivity.partedFrom(systemFrom, sets.proc)])
    return largest.filter(processor => displaced.has(processor)).length > 1 ? largest : []
  }

  #largestSet(): readonly Processor[] {
    const { sets, connectivity, members } = this.#parts
    return connectivity.largestSet(sets.proc, members())
  }

  #noteEvidence(processors: readonly Processor[], evidence: Evidence, by: Processor): void {
    const { wire, event } = this.#environment
    for (const processor of processors) this.#parts.connectivity.proved(processor, evidence)
    event({ kind: 'failedByEvidence', nodeIds: this.#nodeIds(processors), evidence, by: wire.nodeIdOf(by) })
  }

  #nodeIds(processors: readonly Processor[]): number[] {
    return processors.map(processor => this.#environment.wire.nodeIdOf(processor))
  }
}
