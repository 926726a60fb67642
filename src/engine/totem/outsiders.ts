// Outsiders are nodes that are not members of the present ring. Each datagram of one shows that a larger ring may be
// possible, but forming it interrupts the present ring. This machine decides when an outsider is worth that.
// In: datagrams of outsiders while the ring is OPERATIONAL, installations. Out: yes or no.

import type { Join, McastHeader, Processor, RingId } from '../../base/wire/generation.js'
import { Absent } from './absent.js'
import type { Grounds } from './gather-sets.js'
import { RetryPauses } from './retry-pauses.js'

/**
 * An outsider refuses when it lists this node as failed. After one refusal was believed, further ones are ignored for
 * as long as this many joins take. The outsider corrects its list with the next join, so a few suffice.
 */
const IGNORED_JOINS = 4

export class Outsiders {
  readonly #self: Processor
  readonly #absent = new Absent()
  readonly #pauses = new RetryPauses()
  /**
   * Until when refusals of a processor are ignored. Two rings that are about to merge can both act on an outdated join
   * of the other. Each then forms a new ring at once, and the next joins are outdated again. Ignoring them for a while
   * ends that.
   */
  readonly #refusalIgnoredUntil = new Map<Processor, number>()
  /**
   * A token has come since the installation, so it has been everywhere and all members have installed the ring. Until
   * then outsiders are ignored; they repeat themselves. A member that has not installed the ring still has the failed
   * list of the attempt, and would spread it in a new GATHER: two rings could interrupt each other like that for ever.
   */
  #installedByAll = false

  constructor(self: Processor) {
    this.#self = self
  }

  /**
   * A ring was installed without the processors in `grounds`. `cDaemons`: those that tried to get into it.
   * `roundMs`: token timeout plus consensus timeout.
   */
  ringInstalled(
    members: readonly Processor[],
    grounds: ReadonlyMap<Processor, Grounds>,
    cDaemons: readonly Processor[],
    now: number,
    roundMs: number,
  ): void {
    const leftOut = cDaemons.filter(processor => grounds.has(processor))
    this.#pauses.ringInstalled(members.length, leftOut, now, roundMs)
    this.#installedByAll = false
    this.#absent.formed(grounds, now, roundMs)
    for (const [processor, until] of this.#refusalIgnoredUntil) {
      if (until <= now) this.#refusalIgnoredUntil.delete(processor)
    }
  }

  /** A token of the installed ring has come. */
  tokenReceived(): void {
    this.#installedByAll = true
  }

  /** A multicast of another ring came: whether a ring with its sender may be tried. */
  admitsMcast(mcast: McastHeader, ring: RingId, members: readonly Processor[], now: number): boolean {
    if (!this.#listensTo(mcast.systemFrom, now)) return false
    // A member of this ring has left its former rings for good: this is a late packet, and says nothing new.
    if (mcast.ring.seq < ring.seq && members.includes(mcast.systemFrom)) return false
    return this.#absent.admits(mcast.systemFrom, members, now)
  }

  /** A merge detect message came. `target`: the processor that the sender waits for, 0 when it waits for none. */
  admitsMergeDetect(sender: Processor, target: Processor, members: readonly Processor[], now: number): boolean {
    if (!this.#listensTo(sender, now)) return false
    if (target !== 0 && this.#absent.isAsked(sender, target, this.#self, members, now)) return true
    return this.#absent.admits(sender, members, now)
  }

  /** A join of an outsider came. */
  admitsJoin(join: Join, members: readonly Processor[], now: number): boolean {
    if (join.notes !== undefined) this.#pauses.replaced(join.systemFrom)
    return this.#listensTo(join.systemFrom, now) && this.#absent.admitsJoin(join, members, now)
  }

  #listensTo(processor: Processor, now: number): boolean {
    return this.#installedByAll && !this.#pauses.ignores(processor, now)
  }

  /** The ring lacks processors that it once heard of: it calls them regularly. */
  get someAbsent(): boolean {
    return this.#absent.size > 0
  }

  isAbsent(processor: Processor): boolean {
    return this.#absent.has(processor)
  }

  /** Absent processors that this node calls by name: they refused, so the next attempt is theirs. */
  awaited(): Iterable<Processor> {
    return this.#absent.refusing()
  }

  ignoresRefusalOf(processor: Processor, now: number): boolean {
    return now < (this.#refusalIgnoredUntil.get(processor) ?? Number.NEGATIVE_INFINITY)
  }

  /** A refusal of this processor was believed. */
  refusalBelieved(processor: Processor, now: number, joinMs: number): void {
    this.#refusalIgnoredUntil.set(processor, now + IGNORED_JOINS * joinMs)
  }
}
