// Decides when to respond to an outsider, a node that is not a member of the current ring. Any datagram from one shows
// that a larger ring may be possible, but forming it interrupts the current ring. In: datagrams from outsiders while
// the ring is OPERATIONAL, and ring installations. Out: whether to start a new membership round.

import type { Join, McastHeader, Processor, RingId } from '../../../base/wire/generation.js'
import { Absent } from './absent.js'
import type { Grounds } from './gather-sets.js'
import { RetryPauses } from './retry-pauses.js'

/**
 * A "refusal" is a join in which an outsider lists this node as failed. After one is accepted, further ones are ignored
 * for this many join intervals. The outsider corrects its list with its next join, so a few are enough.
 */
const IGNORED_JOINS = 4
/** The limit of that pause, which doubles while refusals come right after its end: their delay is longer then. */
const IGNORED_JOINS_MAX = 32

interface RefusalPause {
  readonly ms: number
  readonly until: number
}

export class Outsiders {
  readonly #self: Processor
  readonly #absent = new Absent()
  readonly #pauses = new RetryPauses()
  /**
   * For how long each processor's refusals are ignored. Two merging rings can both act on a stale join from the
   * other. Each then forms a new ring immediately, which makes the next joins stale too. Ignoring refusals briefly
   * breaks the loop.
   */
  readonly #refusalPauses = new Map<Processor, RefusalPause>()
  /**
   * True once a token has arrived since the installation, which shows that all members have installed the ring. Until
   * then, outsiders are ignored, and they will retry. A member that has not installed the ring still has its old failed
   * list and would spread it in a new GATHER, so two rings could interrupt each other forever.
   */
  #installedByAll = false

  constructor(self: Processor) {
    this.#self = self
  }

  /**
   * Records that a ring was installed without the processors in `grounds`. `cDaemons` lists the C daemons that tried to
   * join it. `roundMs` is the token timeout plus the consensus timeout.
   */
  ringInstalled(
    members: readonly Processor[],
    grounds: ReadonlyMap<Processor, Grounds>,
    cDaemons: readonly Processor[],
    now: number,
    roundMs: number,
    joinMs: number,
  ): void {
    const leftOut = cDaemons.filter(processor => grounds.has(processor))
    this.#pauses.ringInstalled(members.length, leftOut, now, roundMs)
    this.#installedByAll = false
    this.#absent.formed(this.#absent.withYields(grounds, members), now, roundMs)
    for (const [processor, { ms, until }] of this.#refusalPauses) {
      if (until + ms <= now) this.#refusalPauses.delete(processor)
    }
    // A node forms its own ring at once, while the last joins of the others are in flight. Their rounds may have timed
    // out together with its own, and those joins then list it as failed.
    const ms = IGNORED_JOINS * joinMs
    // rule: lone-node-ignores-last-refusals
    const failed = members.length === 1 ? grounds.keys() : []
    for (const processor of failed) {
      if (!this.ignoresRefusalOf(processor, now)) this.#refusalPauses.set(processor, { ms, until: now + ms })
    }
  }

  get isInstalledByAll(): boolean {
    return this.#installedByAll
  }

  /** Called when a token of the installed ring arrives. */
  tokenReceived(): void {
    this.#installedByAll = true
  }

  /** Whether a multicast from another ring should trigger an attempt to merge with its sender. */
  admitsMcast(mcast: McastHeader, ring: RingId, members: readonly Processor[], now: number): boolean {
    if (!this.#listensTo(mcast.systemFrom, now)) return false
    // A current member's message from an older ring is just a delayed packet.
    if (mcast.ring.seq < ring.seq && members.includes(mcast.systemFrom)) return false
    return this.#absent.admits(mcast.systemFrom, members, now)
  }

  /** Whether a merge detect should trigger a merge. `target` is the processor that the sender waits for, or 0. */
  admitsMergeDetect(sender: Processor, target: Processor, members: readonly Processor[], now: number): boolean {
    if (!this.#listensTo(sender, now)) return false
    if (target !== 0 && this.#absent.isAsked(sender, target, this.#self, members, now)) return true
    return this.#absent.admits(sender, members, now)
  }

  /** Whether an outsider's join should trigger a merge. */
  admitsJoin(join: Join, members: readonly Processor[], now: number): boolean {
    if (join.notes !== undefined) this.#pauses.replaced(join.systemFrom)
    return this.#listensTo(join.systemFrom, now) && this.#absent.admitsJoin(join, members, now)
  }

  #listensTo(processor: Processor, now: number): boolean {
    return this.#installedByAll && !this.#pauses.ignores(processor, now)
  }

  /** Whether known processors are missing from the ring, in which case merge detects are sent to them periodically. */
  get someAbsent(): boolean {
    return this.#absent.size > 0
  }

  isAbsent(processor: Processor): boolean {
    return this.#absent.has(processor)
  }

  /** Returns the absent processors that must start the next attempt, which this node addresses by id. */
  awaited(): Iterable<Processor> {
    return this.#absent.refusing()
  }

  ignoresRefusalOf(processor: Processor, now: number): boolean {
    return now < (this.#refusalPauses.get(processor)?.until ?? Number.NEGATIVE_INFINITY)
  }

  /** Records that a processor's refusal was accepted, so that further ones are ignored for a while. */
  refusalBelieved(processor: Processor, now: number, joinMs: number): void {
    const last = this.#refusalPauses.get(processor)
    // rule: repeated-refusal-doubles-pause
    const isRepeated = last !== undefined && now >= last.until && now < last.until + last.ms
    const ms = isRepeated ? Math.min(2 * last!.ms, IGNORED_JOINS_MAX * joinMs) : IGNORED_JOINS * joinMs
    this.#refusalPauses.set(processor, { ms, until: now + ms })
  }
}
