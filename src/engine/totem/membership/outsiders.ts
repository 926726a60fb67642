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

export class Outsiders {
  readonly #self: Processor
  readonly #absent = new Absent()
  readonly #pauses = new RetryPauses()
  /**
   * The time until which each processor's refusals are ignored. Two merging rings can both act on a stale join from the
   * other. Each then forms a new ring immediately, which makes the next joins stale too. Ignoring refusals briefly
   * breaks the loop.
   */
  readonly #refusalIgnoredUntil = new Map<Processor, number>()
  /** The processors whose refusals were accepted since the last installation, with the length of the pause in ms. */
  readonly #believed = new Map<Processor, number>()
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
  ): void {
    const leftOut = cDaemons.filter(processor => grounds.has(processor))
    this.#pauses.ringInstalled(members.length, leftOut, now, roundMs)
    this.#installedByAll = false
    this.#absent.formed(this.#absent.withYields(grounds, members), now, roundMs)
    for (const [processor, until] of this.#refusalIgnoredUntil) {
      if (until <= now) this.#refusalIgnoredUntil.delete(processor)
    }
    // A node forms its own ring at once, while the outsider's last joins are in flight. If the round has outlasted the
    // pause, that starts again.
    for (const [processor, pauseMs] of members.length === 1 ? this.#believed : []) {
      if (!this.#refusalIgnoredUntil.has(processor)) this.#refusalIgnoredUntil.set(processor, now + pauseMs)
    }
    this.#believed.clear()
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
    return now < (this.#refusalIgnoredUntil.get(processor) ?? Number.NEGATIVE_INFINITY)
  }

  /** Records that a processor's refusal was accepted, so that further ones are ignored for a while. */
  refusalBelieved(processor: Processor, now: number, joinMs: number): void {
    this.#refusalIgnoredUntil.set(processor, now + IGNORED_JOINS * joinMs)
    this.#believed.set(processor, IGNORED_JOINS * joinMs)
  }
}
