// The members of a process group, and which of them want to be in a view. Members that are no replicas never speak, and
// never do. Equal at all members that were there since the ring began. Must not know: views.

import { addressKey, compareAddresses, type ReplicaAddress, type ReplicaId } from '../replica-id.js'
import type { Participant } from './messages.js'

/** Of a member that is left out again and again. */
const MAX_PATIENCE = 16

export class Roster {
  #members: readonly ReplicaAddress[] = []
  /** By address: the incarnation that has spoken on this ring; undefined for a newcomer that has not. */
  readonly #incarnations = new Map<string, number | undefined>()
  readonly #greeted = new Map<string, Participant>()
  /** By address, of members that were left out on this ring. */
  readonly #patience = new Map<string, number>()
  /** Members that are known to be no replicas. */
  #strangers = new Set<string>()

  get members(): readonly ReplicaAddress[] {
    return this.#members
  }

  /** Members that may be replicas. */
  get candidates(): readonly ReplicaAddress[] {
    return this.#members.filter(member => !this.#strangers.has(addressKey(member)))
  }

  /** Replaces what was said before. */
  ignore(strangers: readonly ReplicaAddress[]): void {
    this.#strangers = new Set(strangers.map(addressKey))
  }

  /** Those that want to be in a view, in the order of the group. */
  get greeted(): readonly Participant[] {
    return [...this.#greeted.values()].sort(compareAddresses)
  }

  ringChanged(): void {
    this.#incarnations.clear()
    this.#greeted.clear()
    this.#patience.clear()
  }

  /**
   * Others did not hear from it. If it runs, its messages take long, and it gets twice the time from now on. Otherwise
   * it might never be in a view for as long as it needs to get a state.
   */
  leftOut(replica: ReplicaId): void {
    // rule: double-timeout
    const timeouts = Math.min(2 * this.timeoutsOf(replica), MAX_PATIENCE)
    this.#patience.set(addressKey(replica), timeouts)
  }

  /** How often time passes until it is left out. */
  timeoutsOf(replica: ReplicaId): number {
    return this.#patience.get(addressKey(replica)) ?? 1
  }

  /** Returns the members that are no longer there. */
  update(members: readonly ReplicaAddress[]): readonly ReplicaAddress[] {
    const before = new Set(this.#members.map(addressKey))
    const present = new Set(members.map(addressKey))
    const left = this.#members.filter(member => !present.has(addressKey(member)))
    for (const member of left) {
      this.#greeted.delete(addressKey(member))
      this.#patience.delete(addressKey(member))
    }
    for (const key of present) {
      if (before.has(key)) continue
      // Those that were there before this replica may have spoken already.
      if (before.size > 0) this.#incarnations.set(key, undefined)
      this.#strangers.delete(key)
    }
    this.#members = members
    return left
  }

  /** A message of it came. False when it is no member. */
  heard(replica: ReplicaId): boolean {
    if (!this.#members.some(member => compareAddresses(member, replica) === 0)) return false
    this.#incarnations.set(addressKey(replica), replica.incarnation)
    this.#strangers.delete(addressKey(replica))
    return true
  }

  greets(participant: Participant): void {
    this.#greeted.set(addressKey(participant), participant)
  }

  /** Those of the list that are still there, and not another one with the same address. They get what they want. */
  admit(replicas: readonly Participant[]): readonly Participant[] {
    const present = replicas.filter(replica => {
      const key = addressKey(replica)
      if (!this.#members.some(member => compareAddresses(member, replica) === 0)) return false
      // rule: same-incarnation
      return !this.#incarnations.has(key) || this.#incarnations.get(key) === replica.incarnation
    })
    for (const replica of present) this.#greeted.delete(addressKey(replica))
    return present
  }
}
