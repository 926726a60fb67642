// The sets with which nodes agree on a membership in GATHER (spec: totem 4.3): all known nodes (proc), failed nodes
// (failed), and nodes that have sent the same two lists (consensus). In: joins, and the end of a round. Out: the sets.
// They preserve insertion order, because that order is visible in joins.

import { type Join, PROCESSOR_COUNT_MAX, type Processor } from '../../../base/wire/generation.js'

/** The effect of a join message on the sets. */
export type JoinEffect =
  /** The join's two lists equal this node's sets, so the sender agrees. */
  | 'same'
  /** The join contains nothing new, or its sender is in the failed list. */
  | 'nothing'
  /** The join added to the sets, so they must be announced again. */
  | 'merged'

/** The reason why a processor is in the failed list. It determines which node may readmit it (see absent.ts). */
export type Grounds =
  /** The processor did not reach consensus in time. */
  | { readonly kind: 'silent' }
  /**
   * This node yielded the ring to the processor, because this node cannot hear some other node (see connectivity.ts).
   */
  | { readonly kind: 'yielded' }
  /** A member of the same ring listed the processor as failed. */
  | { readonly kind: 'told'; readonly by: Processor }
  /** The processor lists the nodes in `whom` as failed, or cannot hear this node, so it must start the next attempt. */
  | {
      readonly kind: 'refuses'
      readonly whom: readonly Processor[]
      /** Set if the reason predates a ring that was never installed, so it may be stale. */
      readonly carried?: true
    }

/** Decides which side to accept when a join lists another node as failed (see connectivity.ts and accusations.ts). */
export interface Arbiter {
  /** Returns the largest fully connected set of nodes, or an empty list if that should not decide this join. */
  largestSet(): readonly Processor[]
  /** Whether the processor is alive at one end of a broken path, and is a non-member or votes are unequal. */
  mayBeOutvoted(processor: Processor): boolean
  /** Whether the two nodes list each other as failed, and `first` did so first. */
  accusedFirst(first: Processor, second: Processor): boolean
  /** Whether the sender, though not a member, speaks for a majority when it lists this processor as failed. */
  isMajorityVerdict?(processor: Processor): boolean
}

const NO_ARBITER: Arbiter = { largestSet: () => [], mayBeOutvoted: () => false, accusedFirst: () => false }
const SILENT: Grounds = { kind: 'silent' }
const YIELDED: Grounds = { kind: 'yielded' }

export class GatherSets {
  readonly #self: Processor
  readonly #compare: (a: Processor, b: Processor) => number
  readonly proc = new Set<Processor>()
  readonly failed = new Set<Processor>()
  #grounds = new Map<Processor, Grounds>()
  readonly #consensus = new Set<Processor>()
  /** For each processor in `proc`: its newest join, by ring sequence number. */
  readonly #heard = new Map<Processor, { readonly ringSeq: number; readonly failed: readonly Processor[] }>()
  /** Processors that have sent a join in this round. */
  readonly #answering = new Set<Processor>()
  /** Processors that sent another kind of message in this round, when they should have replied with a join. */
  readonly #unanswering = new Set<Processor>()
  /** Processors that were candidates while this node reported a failure, and have not been in a ring with it since. */
  readonly #informed = new Set<Processor>()
  /** True once this round's sets have been reset because they did not fit in one join message (see `startAgainFor`). */
  #startedAgain = false

  /** `compare` defines the ring order, which is the same on all nodes. */
  constructor(self: Processor, compare: (a: Processor, b: Processor) => number) {
    this.#self = self
    this.#compare = compare
  }

  /** The reason why each processor in `failed`, except this node, was marked as failed. */
  get grounds(): ReadonlyMap<Processor, Grounds> {
    return this.#grounds
  }

  /** Resets the sets after a ring is installed: `proc` holds its members, and `failed` is empty. */
  installed(members: readonly Processor[], ringSeq: number): void {
    this.proc.clear()
    this.#heard.clear()
    for (const member of members) {
      this.proc.add(member)
      this.#heard.set(member, { ringSeq, failed: [] })
      this.#informed.delete(member)
    }
    this.#nobodyFailed()
    this.#consensus.clear()
  }

  /** Called when this node sends its sets in a join. */
  announced(): void {
    if (this.failed.size === 0) return
    if (this.#informed.size > PROCESSOR_COUNT_MAX) this.#informed.clear()
    for (const processor of this.candidates()) this.#informed.add(processor)
  }

  onlySelf(): void {
    this.proc.clear()
    this.proc.add(this.#self)
    this.#nobodyFailed()
  }

  /**
   * Marks the records of nodes that refused this node's side as possibly stale, after an agreed ring failed to form.
   * They stay in effect.
   */
  carryGrounds(): void {
    for (const [processor, grounds] of this.#grounds)
      if (grounds.kind === 'refuses') this.#grounds.set(processor, { ...grounds, carried: true })
  }

  /**
   * Forgets which member reported each failure, after a ring was lost in RECOVERY. That member may have installed the
   * ring and cleared its failed list. It would then relearn the failures from this node, and each would wait for the
   * other to readmit the absent nodes. With `restarted`, only that member's reports are forgotten, for the same reason.
   */
  forgetTellers(restarted?: Processor): void {
    for (const [processor, grounds] of this.#grounds) {
      if (grounds.kind === 'told' && grounds.by === (restarted ?? grounds.by)) this.#grounds.set(processor, SILENT)
    }
  }

  resetConsensus(): void {
    this.#answering.clear()
    this.#unanswering.clear()
    this.#consensus.clear()
    this.#consensus.add(this.#self)
  }

  clearConsensus(): void {
    this.#consensus.clear()
  }

  /** Whether every processor in `proc` but not in `failed` has sent the same lists. */
  agreed(): boolean {
    for (const processor of this.proc) {
      if (/* rule: ignore-failed */ !this.failed.has(processor) && !this.#consensus.has(processor)) return false
    }
    return true
  }

  /** Returns the candidate members: the processors in `proc` that are not in `failed`. */
  candidates(): Processor[] {
    const candidates: Processor[] = []
    for (const processor of this.proc) if (!this.failed.has(processor)) candidates.push(processor)
    return candidates
  }

  /** Records that a processor sent another kind of message when it should have replied with a join. */
  didNotAnswer(processor: Processor): void {
    this.#unanswering.add(processor)
  }

  /** Marks the processors that did not reach consensus as failed at the end of a round, and returns them. */
  failSilent(): Processor[] {
    this.#startedAgain = false
    const silent: Processor[] = []
    for (const processor of this.proc) {
      if (!this.#consensus.has(processor) && !this.failed.has(processor)) silent.push(processor)
    }
    const groundsOf = new Map(silent.map(processor => [processor, this.#groundsOfSilence(processor)]))
    for (const [processor, grounds] of groundsOf) this.#fail(processor, grounds)
    return silent
  }

  /** Marks processors as failed on direct evidence, without waiting for a timeout. */
  failProved(processors: readonly Processor[]): void {
    for (const processor of processors) this.#fail(processor, SILENT)
  }

  /**
   * Marks all other processors as failed, so that this node forms its own ring. Only a packet from `unheard` triggers a
   * retry.
   */
  yieldRing(unheard: readonly Processor[]): void {
    for (const processor of this.proc) {
      if (processor !== this.#self) this.#fail(processor, unheard.includes(processor) ? SILENT : YIELDED)
    }
  }

  /** Adds a newly discovered processor. Returns false if a join message could not list another one. */
  admit(processor: Processor): boolean {
    if (processor === 0) return false
    if (this.proc.has(processor)) return true
    if (!this.failed.has(processor) && !this.#hasRoom(this.proc.size + this.failed.size + 1, [processor])) return false
    this.proc.add(processor)
    return true
  }

  /** Whether one message can list all processors named here and in this join. */
  hasRoomFor(join: Join): boolean {
    const { procList, failedList, systemFrom } = join
    const atMost = this.proc.size + this.failed.size + procList.length + failedList.length + 1
    return this.#hasRoom(atMost, procList, failedList, [systemFrom])
  }

  /**
   * Resolves the case where two nodes' sets together do not fit in one message, so they could never agree. Most of the
   * listed processors cannot exist then, so the node with the larger sets resets them to its old ring. Returns false if
   * that node is the join's sender, or if there is no room even after the reset.
   */
  startAgainFor(join: Join, oldMembers: readonly Processor[]): boolean {
    if (this.#startedAgain) return false
    const mine = this.#named([])
    const theirs = new Set([...join.procList, ...join.failedList])
    if (mine.size < theirs.size || (mine.size === theirs.size && this.#compare(this.#self, join.systemFrom) < 0))
      return false
    if (new Set([...theirs, ...oldMembers, this.#self, join.systemFrom]).size > PROCESSOR_COUNT_MAX) return false
    this.#startedAgain = true
    this.onlySelf()
    for (const member of oldMembers) this.proc.add(member)
    return true
  }

  #named(more: readonly Processor[]): Set<Processor> {
    return new Set([...this.proc, ...this.failed, ...more])
  }

  /**
   * Whether all processors fit in one message. The upper bound `atMost` nearly always decides, which avoids building a
   * set.
   */
  #hasRoom(atMost: number, ...more: (readonly Processor[])[]): boolean {
    if (atMost <= PROCESSOR_COUNT_MAX) return true
    return this.#named(more.flat()).size <= PROCESSOR_COUNT_MAX
  }

  /**
   * Merges a join into the sets (spec: totem 4.3.3 steps 3 to 6). `oldMembers` is the membership of the last ring. With
   * `ignoreRefusal`, a non-member that lists this node as failed is not marked failed: its list may be stale, which its
   * next join will show.
   */
  absorb(join: Join, oldMembers: readonly Processor[], ignoreRefusal: boolean, arbiter = NO_ARBITER): JoinEffect {
    const sender = join.systemFrom
    const current = this.#note(join)
    const procWithin = within(join.procList, this.proc)
    const failedWithin = within(join.failedList, this.failed)
    if (
      procWithin &&
      failedWithin &&
      new Set(join.procList).size === this.proc.size &&
      new Set(join.failedList).size === this.failed.size
    ) {
      if (!join.leave && this.proc.has(sender)) this.#consensus.add(sender)
      return 'same'
    }
    if (procWithin && failedWithin) return 'nothing'
    if (this.failed.has(sender)) return 'nothing'
    const before = this.proc.size + this.failed.size
    for (const processor of join.procList) this.proc.add(processor)
    this.#note(join)
    if (join.failedList.includes(this.#self)) {
      // A sender that lists this node as failed cannot be in a ring with it now. This node has failed only if it says
      // so itself, and never because of a datagram in its name.
      if (sender !== this.#self && (!ignoreRefusal || oldMembers.includes(sender))) {
        this.#fail(
          sender,
          current ? { kind: 'refuses', whom: this.#stays(join) ? refusedBy(join) : [...join.failedList] } : SILENT,
        )
      }
    } else if (oldMembers.includes(sender)) {
      const largest = failedWithin ? [] : arbiter.largestSet()
      for (const processor of join.failedList) {
        // In a dispute between a node in the largest set and one outside it, side with the one inside.
        if (largest.includes(sender) !== largest.includes(processor)) {
          if (largest.includes(sender)) this.#fail(processor, current ? { kind: 'told', by: sender } : SILENT)
          continue
        }
        // Otherwise, if two members list each other, side with the one that did so first.
        if (oldMembers.includes(processor) && arbiter.accusedFirst(processor, sender)) continue
        if (this.#takesTheOtherSide(join, processor)) continue
        this.#fail(processor, current && processor !== sender ? { kind: 'told', by: sender } : SILENT)
      }
    } else if (!failedWithin) {
      // The sender may repeat what this node told it before installing its own ring. It then waits for this node to
      // readmit the absent nodes, so this node must not wait for the sender.
      // rule: own-report-is-no-witness
      const isWitness = current && !this.#informed.has(sender)
      for (const processor of join.failedList) {
        // rule: rejoining-node-accepts-verdicts
        if (arbiter.isMajorityVerdict?.(processor))
          this.#fail(processor, isWitness && join.procList.includes(processor) ? { kind: 'told', by: sender } : SILENT)
      }
      // With unequal votes, a single non-member can displace a member. The best set then spans two rings, and its nodes
      // agree on the exclusions only if they accept each other's failed lists.
      const largest = arbiter.largestSet()
      for (const processor of largest.includes(sender) ? join.failedList : []) {
        if (largest.includes(processor) || !arbiter.mayBeOutvoted(processor)) continue
        this.#fail(processor, isWitness ? { kind: 'told', by: sender } : SILENT)
      }
    }
    // In all other cases a non-member's failed list is ignored. Replying to it would start an endless exchange of
    // joins.
    return this.proc.size + this.failed.size > before ? 'merged' : 'nothing'
  }

  /** False if the sender has since used a higher ring sequence number, for example after a restart. */
  isNewest({ systemFrom, ringSeq }: Join): boolean {
    return ringSeq >= (this.#heard.get(systemFrom)?.ringSeq ?? 0)
  }

  /** Whether the join's sender is yielding to a set that includes this node. */
  #stays({ notes }: Join): boolean {
    return notes?.yieldsTo.includes(this.#self) ?? false
  }

  /**
   * Records a join. Returns false if it is older than the sender's newest, and so cannot show who listed a failure
   * first.
   */
  #note(join: Join): boolean {
    const { systemFrom, ringSeq } = join
    const newest = this.#heard.get(systemFrom)?.ringSeq ?? 0
    if (ringSeq < newest) return false
    if (ringSeq > newest) this.#forgetWithdrawn(join)
    if (this.proc.has(systemFrom)) {
      this.#answering.add(systemFrom)
      this.#heard.set(systemFrom, { ringSeq, failed: refusedBy(join) })
    }
    return true
  }

  /**
   * Drops reasons that a sender has withdrawn. After a restart or a ring installation, it may no longer list a failure
   * that it reported to this node. It would relearn the failure from this node, and each would wait for the other to
   * readmit the absent node.
   *
   * A refusal of this node is also dropped if the sender now proposes a ring with it, because the refusal may have come
   * from a delayed join. Other refusals are kept, or nodes in a lasting partition would retry forever.
   */
  #forgetWithdrawn({ systemFrom, procList, failedList }: Join): void {
    const acceptsSelf = procList.includes(this.#self)
    for (const [processor, grounds] of this.#grounds) {
      const refused = grounds.kind === 'refuses' && processor === systemFrom ? grounds.whom : []
      const isWithdrawn =
        grounds.kind === 'told'
          ? grounds.by === systemFrom && !failedList.includes(processor)
          : acceptsSelf && refused.includes(this.#self) && !refused.some(other => failedList.includes(other))
      if (isWithdrawn) this.#grounds.set(processor, SILENT)
    }
  }

  /**
   * Classifies a processor that did not agree. If it is heard, it either lists a member as failed or cannot hear this
   * node.
   */
  #groundsOfSilence(processor: Processor): Grounds {
    const refused = this.#heard.get(processor)?.failed
    if (refused?.some(other => this.proc.has(other) && !this.failed.has(other))) {
      return { kind: 'refuses', whom: refused }
    }
    const deaf = this.#unanswering.has(processor) && !this.#answering.has(processor)
    // rule: detect-deaf-node
    return deaf ? { kind: 'refuses', whom: [this.#self] } : SILENT
  }

  /**
   * Whether two processors list each other as failed, this node sided with `processor`, and the join's sender sided
   * with the other. Example: 1 and 2 list each other, 3 has 2 in its failed list, and 4 sends a join that lists 1 as
   * failed. If 3 accepted that too, it would lose both 1 and 2.
   */
  #takesTheOtherSide(join: Join, processor: Processor): boolean {
    for (const givenUp of this.failed) {
      if (join.failedList.includes(givenUp)) continue
      if (this.#holdsForFailed(givenUp, processor) || this.#holdsForFailed(processor, givenUp)) return true
    }
    return false
  }

  #holdsForFailed(processor: Processor, other: Processor): boolean {
    return this.#heard.get(processor)?.failed.includes(other) ?? false
  }

  /**
   * Marks a processor as failed. The first reason is kept, because a node that reports the same failure later may have
   * learned it from this node.
   */
  #fail(processor: Processor, grounds: Grounds): void {
    if (this.failed.has(processor)) return
    this.failed.add(processor)
    this.#grounds.set(processor, grounds)
  }

  #nobodyFailed(): void {
    this.failed.clear()
    // Allocate a new map, because callers of `grounds` still hold the old one.
    this.#grounds = new Map()
  }
}

/**
 * Returns the nodes that a join's sender refuses. A yielding node lists all others as failed, but refuses only unheard
 * ones.
 */
function refusedBy({ failedList, notes }: Join): readonly Processor[] {
  return (notes?.yieldsTo.length ? notes.unheard : undefined) ?? [...failedList]
}

function within(list: readonly Processor[], set: ReadonlySet<Processor>): boolean {
  for (let i = 0; i < list.length; i++) if (!set.has(list[i] as Processor)) return false
  return true
}
