// The sets with which nodes agree on a membership in GATHER (spec: totem 4.3): all nodes heard of (proc), those that
// have failed (failed), those that have sent the same two lists (consensus). In: joins, the end of a round. Out: the
// sets. They keep the order of insertion, because it is visible in joins.

import { type Join, PROCESSOR_COUNT_MAX, type Processor } from '../../base/wire/generation.js'

/** What a join message did to the sets. */
export type JoinEffect =
  /** Both lists equal the sets of this node: the sender agrees. */
  | 'same'
  /** It has nothing new, or its sender is in the failed list. */
  | 'nothing'
  /** The sets grew: they have to be announced again. */
  | 'merged'

/** Why a processor is in the failed list. This decides which node may let it in again (see absent.ts). */
export type Grounds =
  /** It did not agree in time. */
  | { readonly kind: 'silent' }
  /** This node has left the ring to it, because it does not hear some other node (see connectivity.ts). */
  | { readonly kind: 'yielded' }
  /** A member of the same ring listed it. */
  | { readonly kind: 'told'; readonly by: Processor }
  /** It lists these processors as failed, or does not hear this node. So the next attempt is up to it. */
  | {
      readonly kind: 'refuses'
      readonly whom: readonly Processor[]
      /** The grounds are from before a ring that was never finished: they may be out of date. */
      readonly carried?: true
    }

/** Says whom to believe when a join lists another node as failed (see connectivity.ts and accusations.ts). */
export interface Arbiter {
  /** The largest set of nodes that all reach each other; empty if it does not decide about this join. */
  largestSet(): readonly Processor[]
  /** Votes are unequal, and the processor is known to run at one end of a broken way. */
  mayBeOutvoted(processor: Processor): boolean
  /** The two list each other as failed, and `first` began it. */
  accusedFirst(first: Processor, second: Processor): boolean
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
  /** Processors that have sent something else in this round, when they should have answered a join. */
  readonly #unanswering = new Set<Processor>()
  /** `startAgainFor` has done so in this round. */
  #startedAgain = false

  /** `compare`: the order of the ring, which is the same on all nodes. */
  constructor(self: Processor, compare: (a: Processor, b: Processor) => number) {
    this.#self = self
    this.#compare = compare
  }

  /** For every processor in `failed`, except this one. */
  get grounds(): ReadonlyMap<Processor, Grounds> {
    return this.#grounds
  }

  /** A ring was installed: all its members are in `proc`, and none has failed. */
  installed(members: readonly Processor[], ringSeq: number): void {
    this.proc.clear()
    this.#heard.clear()
    for (const member of members) {
      this.proc.add(member)
      this.#heard.set(member, { ringSeq, failed: [] })
    }
    this.#nobodyFailed()
    this.#consensus.clear()
  }

  onlySelf(): void {
    this.proc.clear()
    this.proc.add(this.#self)
    this.#nobodyFailed()
  }

  /** The ring that was agreed on could not be formed. Refusals still count, but may be out of date. */
  carryGrounds(): void {
    for (const [processor, grounds] of this.#grounds)
      if (grounds.kind === 'refuses') this.#grounds.set(processor, { ...grounds, carried: true })
  }

  /**
   * The ring was lost in RECOVERY, so a member may have installed it and cleared its failed list. That member would
   * learn the failures again from this node, and each would leave the absent nodes to the other.
   */
  forgetTellers(): void {
    for (const [processor, { kind }] of this.#grounds) if (kind === 'told') this.#grounds.set(processor, SILENT)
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

  /** Every processor in proc minus failed has sent the same lists. */
  agreed(): boolean {
    for (const processor of this.proc) {
      if (/* rule: ignore-failed */ !this.failed.has(processor) && !this.#consensus.has(processor)) return false
    }
    return true
  }

  /** proc minus failed. */
  candidates(): Processor[] {
    const candidates: Processor[] = []
    for (const processor of this.proc) if (!this.failed.has(processor)) candidates.push(processor)
    return candidates
  }

  /** A processor that has had time to answer with a join sent something else. */
  didNotAnswer(processor: Processor): void {
    this.#unanswering.add(processor)
  }

  /** The round has ended: processors that have not agreed have failed. Returns them. */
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

  /** There is evidence that these processors have failed. */
  failProved(processors: readonly Processor[]): void {
    for (const processor of processors) this.#fail(processor, SILENT)
  }

  /** This node goes on alone. Only a packet of one of `unheard` is a reason to try again. */
  yieldRing(unheard: readonly Processor[]): void {
    for (const processor of this.proc) {
      if (processor !== this.#self) this.#fail(processor, unheard.includes(processor) ? SILENT : YIELDED)
    }
  }

  /** Adds a processor that was heard of. Returns false if a message could not list one more. */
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
   * Two nodes whose sets do not fit into one message together cannot agree. Most of the processors that they name do
   * not exist then. So the node that names more starts again with only its old ring. Returns false when that is the
   * sender of the join, or when there is no room even then.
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

  /** `atMost`: an upper bound of their number. It nearly always suffices, which saves building the set. */
  #hasRoom(atMost: number, ...more: (readonly Processor[])[]): boolean {
    if (atMost <= PROCESSOR_COUNT_MAX) return true
    return this.#named(more.flat()).size <= PROCESSOR_COUNT_MAX
  }

  /**
   * Merges a join into the sets (spec: totem 4.3.3 steps 3 to 6). `oldMembers`: members of the last ring.
   * `ignoreRefusal`: if an outsider lists this node as failed, ignore that. The list may be out of date, and the next
   * join tells.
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
        // Between a node of the largest set and one outside, this node believes the one inside.
        if (largest.includes(sender) !== largest.includes(processor)) {
          if (largest.includes(sender)) this.#fail(processor, current ? { kind: 'told', by: sender } : SILENT)
          continue
        }
        // Otherwise it believes the first of two members that list each other.
        if (oldMembers.includes(processor) && arbiter.accusedFirst(processor, sender)) continue
        if (this.#takesTheOtherSide(join, processor)) continue
        this.#fail(processor, current && processor !== sender ? { kind: 'told', by: sender } : SILENT)
      }
    } else if (!failedWithin) {
      // With unequal votes a single outsider can displace a member. The nodes of the best set then come from two rings,
      // and agree on who is left out only if they believe each other.
      const largest = arbiter.largestSet()
      for (const processor of largest.includes(sender) ? join.failedList : []) {
        if (largest.includes(processor) || !arbiter.mayBeOutvoted(processor)) continue
        this.#fail(processor, current ? { kind: 'told', by: sender } : SILENT)
      }
    }
    // Otherwise the failed list of an outsider changes nothing. A reply to it would cause another reply, without end.
    return this.proc.size + this.failed.size > before ? 'merged' : 'nothing'
  }

  /** The sender of the join yields, and leaves the ring to this node among others. */
  #stays({ notes }: Join): boolean {
    return notes?.yieldsTo.includes(this.#self) ?? false
  }

  /** Returns false for a join older than the sender's newest: it does not show which node listed a failure first. */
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
   * The sender has restarted, or installed a ring, and no longer lists a failure that it told this node of. It will
   * learn the failure again from this node, and each would leave the absent node to the other.
   *
   * A refusal of this node is withdrawn, too, if the sender now proposes a ring with it: the refusal may have come from
   * a delayed join. Other refusals stay, or nodes under a lasting cut would retry without end.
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

  /** A processor that is heard but does not agree is not silent: it refuses a member, or does not hear this node. */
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
   * Two processors list each other as failed. This node believed `processor`, and the sender of the join believes the
   * other one. Example: 1 and 2 list each other, 3 has 2 in its failed list, and 4 sends a join with 1 in the failed
   * list. If 3 believed that, too, it would lose both 1 and 2.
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

  /** The first grounds count: a processor that reports the same failure later may have heard it from this node. */
  #fail(processor: Processor, grounds: Grounds): void {
    if (this.failed.has(processor)) return
    this.failed.add(processor)
    this.#grounds.set(processor, grounds)
  }

  #nobodyFailed(): void {
    this.failed.clear()
    // A new map, because `grounds` was handed out: its users keep the old one.
    this.#grounds = new Map()
  }
}

/** A node that yields lists all others as failed, but it refuses only those that it does not hear. */
function refusedBy({ failedList, notes }: Join): readonly Processor[] {
  return (notes?.yieldsTo.length ? notes.unheard : undefined) ?? [...failedList]
}

function within(list: readonly Processor[], set: ReadonlySet<Processor>): boolean {
  for (let i = 0; i < list.length; i++) if (!set.has(list[i] as Processor)) return false
  return true
}
