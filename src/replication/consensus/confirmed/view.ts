// A view: a set of replicas that act as a ring of their own from one position in the group's message order. It counts
// the view's messages, and how many each member has confirmed. It is identical on all members, except for each member's
// own counters. It knows nothing of message contents or of how views are formed.

import { compareAddresses, type ReplicaAddress, type ReplicaId, sameReplica } from '../replica-id.js'
import type { Participant, ViewId } from './messages.js'

interface ViewMember {
  readonly participant: Participant
  /** The number of messages that the member has confirmed. */
  confirmed: number
  /** True if the member has sent a message since the last timeout. */
  isHeard: boolean
  /** True if the member has reported that it is in no view. */
  isGreeting: boolean
  /** The number of consecutive timeouts in which the member owed a confirmation and sent nothing. */
  silent: number
}

export class View {
  /** The id of this view, or of its latest extension. */
  id: ViewId
  readonly #self: ReplicaId
  /** The members, in address order. */
  #members: readonly ViewMember[] = []
  /** The number of messages since the view was opened or last extended. */
  #length = 0
  /** The number of messages that all other members have confirmed. */
  #stable = 0
  #isOwn = false
  #isAsked = false
  /** The view's length at the last timeout. */
  #mark = 0

  constructor(id: ViewId, self: ReplicaId, participants: readonly Participant[]) {
    this.id = id
    this.#self = self
    this.#enlist(participants)
  }

  get participants(): readonly Participant[] {
    return this.#members.map(({ participant }) => participant)
  }

  /** True if this replica is a member of the view. */
  get isOwn(): boolean {
    return this.#isOwn
  }

  get length(): number {
    return this.#length
  }

  /** The position up to which all other members have confirmed the messages; Infinity if there are no other members. */
  get stable(): number {
    return this.#stable
  }

  /** Another member waits for the confirmations of this replica. */
  get isAsked(): boolean {
    return this.#isAsked
  }

  /** True if all other members that must confirm have confirmed every message. */
  get isSettled(): boolean {
    return this.#members.every(
      member => this.#isSelf(member) || !this.#isToConfirm(member) || member.confirmed === this.#length,
    )
  }

  /**
   * Adds members, and restarts the message positions at 0. Returns the offset to subtract from earlier positions, which
   * become 0 or negative.
   */
  extend(id: ViewId, participants: readonly Participant[]): number {
    const shift = this.#length
    this.id = id
    // rule: shift-confirmations
    for (const member of this.#members) member.confirmed -= shift
    this.#mark -= shift
    this.#length = 0
    this.#enlist(participants)
    return shift
  }

  includes(replica: ReplicaId): boolean {
    return this.#members.some(({ participant }) => sameReplica(participant, replica))
  }

  /** Counts a message and returns its position. */
  add(): number {
    return ++this.#length
  }

  /** Records a message from a sender. Returns false if it is not a member. */
  hear(from: ReplicaAddress): boolean {
    const member = this.#members.find(({ participant }) => compareAddresses(participant, from) === 0)
    if (member !== undefined) member.isHeard = true
    return member !== undefined
  }

  /** Records that a member reports being in no view, although it has seen this one. */
  greet(replica: ReplicaId): void {
    for (const member of this.#members) if (sameReplica(member.participant, replica)) member.isGreeting = true
  }

  confirm(replica: ReplicaId, place: number): void {
    for (const member of this.#members) {
      if (!sameReplica(member.participant, replica)) continue
      member.confirmed = Math.max(member.confirmed, place)
      member.isHeard = true
    }
    this.#count()
  }

  /** Removes replicas that have left. Returns true if any of them was a member. */
  remove(left: readonly ReplicaAddress[]): boolean {
    const before = this.#members.length
    this.#setMembers(
      this.#members.filter(({ participant }) => !left.some(member => compareAddresses(member, participant) === 0)),
    )
    return this.#members.length < before
  }

  /**
   * Returns the members to exclude; call it at each timeout. A member is late if it owes a confirmation and has sent
   * nothing for its allowed number of timeouts, so a slow member that still sends is not. A member that reports being
   * in no view is returned too.
   */
  takeLate(allowedTimeouts: (replica: ReplicaId) => number): readonly Participant[] {
    const late = this.#members.filter(member => {
      // rule: exclude-silent-replicas
      const isSilent = !member.isHeard && member.confirmed < this.#mark && this.#isToConfirm(member)
      member.silent = isSilent ? member.silent + 1 : 0
      member.isHeard = false
      return !this.#isSelf(member) && (member.isGreeting || member.silent >= allowedTimeouts(member.participant))
    })
    this.#mark = this.#length
    return late.map(({ participant }) => participant)
  }

  #enlist(participants: readonly Participant[]): void {
    const known = (participant: Participant) =>
      this.#members.find(member => sameReplica(member.participant, participant))
    const enlisted = [...participants].sort(compareAddresses)
    this.#setMembers(enlisted.map(participant => known(participant) ?? newMember(participant)))
  }

  #setMembers(members: readonly ViewMember[]): void {
    this.#members = members
    this.#isOwn = this.includes(this.#self)
    this.#isAsked = members.some(member => this.#isSelf(member) && this.#isToConfirm(member))
    this.#count()
  }

  /** True if another member needs confirmations from this one. */
  #isToConfirm(member: ViewMember): boolean {
    return this.#members.some(other => other !== member && !other.participant.isSafe)
  }

  #isSelf({ participant }: ViewMember): boolean {
    return sameReplica(participant, this.#self)
  }

  #count(): void {
    let stable = Number.POSITIVE_INFINITY
    for (const member of this.#members) if (!this.#isSelf(member)) stable = Math.min(stable, member.confirmed)
    this.#stable = stable
  }
}

function newMember(participant: Participant): ViewMember {
  return { participant, confirmed: 0, isHeard: true, isGreeting: false, silent: 0 }
}
