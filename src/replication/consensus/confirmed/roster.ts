// Tracks the members of a process group, and which of them have asked to join a view. Members that are not replicas
// never ask. The roster is identical on all members that have been present since the ring started. It knows nothing of
// views.

import { addressKey, compareAddresses, type ReplicaAddress, type ReplicaId } from '../replica-id.js'
import type { Participant } from './messages.js'

/** The most timeouts that a repeatedly excluded member is allowed before its next exclusion. */
const TIMEOUTS_MAX = 16

export class Roster {
  #members: readonly ReplicaAddress[] = []
  /** By address: the incarnation heard on this ring; undefined for a new member that has sent nothing. */
  readonly #incarnations = new Map<string, number | undefined>()
  readonly #greeted = new Map<string, Participant>()
  /** By address: the number of timeouts allowed to members that were excluded on this ring. */
  readonly #allowedTimeouts = new Map<string, number>()
  /** Members that are known not to be replicas. */
  #ignoredMembers = new Set<string>()

  get members(): readonly ReplicaAddress[] {
    return this.#members
  }

  /** Members that may be replicas. */
  get candidates(): readonly ReplicaAddress[] {
    return this.#members.filter(member => !this.#ignoredMembers.has(addressKey(member)))
  }

  /** Replaces the list of members that are known not to be replicas. */
  ignore(ignoredMembers: readonly ReplicaAddress[]): void {
    this.#ignoredMembers = new Set(ignoredMembers.map(addressKey))
  }

  /** The members that have asked to join a view, in address order. */
  get greeted(): readonly Participant[] {
    return [...this.#greeted.values()].sort(compareAddresses)
  }

  ringChanged(): void {
    this.#incarnations.clear()
    this.#greeted.clear()
    this.#allowedTimeouts.clear()
  }

  /** The other members admit this replica only after its first message since it has joined, so it does the same. */
  joined(self: ReplicaAddress): void {
    this.#incarnations.set(addressKey(self), undefined)
  }

  /**
   * Doubles the timeout of a replica that was excluded as unresponsive. Otherwise a slow replica might never stay in a
   * view long enough to receive the state.
   */
  leftOut(replica: ReplicaId): void {
    // rule: double-timeout
    const timeouts = Math.min(2 * this.timeoutsOf(replica), TIMEOUTS_MAX)
    this.#allowedTimeouts.set(addressKey(replica), timeouts)
  }

  /** The number of timeouts after which an unresponsive replica is excluded. */
  timeoutsOf(replica: ReplicaId): number {
    return this.#allowedTimeouts.get(addressKey(replica)) ?? 1
  }

  /** Sets the members, and returns those that have left. */
  update(members: readonly ReplicaAddress[]): readonly ReplicaAddress[] {
    const before = new Set(this.#members.map(addressKey))
    const present = new Set(members.map(addressKey))
    const left = this.#members.filter(member => !present.has(addressKey(member)))
    for (const member of left) {
      this.#greeted.delete(addressKey(member))
      this.#allowedTimeouts.delete(addressKey(member))
    }
    for (const key of present) {
      if (before.has(key)) continue
      // Members that joined before this replica may already have sent messages.
      if (before.size > 0) this.#incarnations.set(key, undefined)
      this.#ignoredMembers.delete(key)
    }
    this.#members = members
    return left
  }

  /** Records a message from a replica. Returns false if it is not a member. */
  heard(replica: ReplicaId): boolean {
    if (!this.#members.some(member => compareAddresses(member, replica) === 0)) return false
    this.#incarnations.set(addressKey(replica), replica.incarnation)
    this.#ignoredMembers.delete(addressKey(replica))
    return true
  }

  greets(participant: Participant): void {
    this.#greeted.set(addressKey(participant), participant)
  }

  /** Admits and returns the listed replicas that are still members, with the same incarnation. */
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
