// A view: replicas that are a ring of their own, from one place in the order of the group on. Counts its messages, and
// how many of them each member has confirmed. Equal at all members, except for what they count of themselves. Must not
// know: messages, how a view comes about.

import { compareAddresses, type ReplicaAddress, type ReplicaId, sameReplica } from '../replica-id.js'
import type { Participant, ViewId } from './messages.js'

interface ViewMember {
  readonly participant: Participant
  /** It has these messages. */
  confirmed: number
  /** It has spoken since time was last taken. */
  isHeard: boolean
  /** It has said that it is in no view. */
  isGreeting: boolean
  /** How often time was taken since it was to confirm and said nothing. */
  silent: number
}

export class View {
  /** Of this view, or of the last one that has extended it. */
  id: ViewId
  readonly #self: ReplicaId
  /** In the order of the group. */
  #members: readonly ViewMember[] = []
  /** Messages since it was last extended. */
  #length = 0
  /** All others have these messages. */
  #stable = 0
  #isAsked = false
  /** Length when time was last taken. */
  #mark = 0

  constructor(id: ViewId, self: ReplicaId, participants: readonly Participant[]) {
    this.id = id
    this.#self = self
    this.#enlist(participants)
  }

  get participants(): readonly Participant[] {
    return this.#members.map(({ participant }) => participant)
  }

  /** This replica is in it. */
  get isOwn(): boolean {
    return this.includes(this.#self)
  }

  get length(): number {
    return this.#length
  }

  /** All members have the messages up to this one; Infinity when there are no others. */
  get stable(): number {
    return this.#stable
  }

  /** Another member waits for the confirmations of this replica. */
  get isAsked(): boolean {
    return this.#isAsked
  }

  /** Everything is confirmed by all others of which that is expected. */
  get isSettled(): boolean {
    return this.#members.every(
      member => this.#isSelf(member) || !this.#isToConfirm(member) || member.confirmed === this.#length,
    )
  }

  /**
   * More replicas are members from here on, and places count from here. Returns what to subtract from earlier ones,
   * which come to 0 or less.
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

  /** One more message. Returns its place. */
  add(): number {
    return ++this.#length
  }

  /** A message of it came. False when it is no member. */
  hear(from: ReplicaAddress): boolean {
    const member = this.#members.find(({ participant }) => compareAddresses(participant, from) === 0)
    if (member !== undefined) member.isHeard = true
    return member !== undefined
  }

  /** A member says that it is in no view, though it has heard of this one. */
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

  /** True when members of it were among them. */
  remove(left: readonly ReplicaAddress[]): boolean {
    const before = this.#members.length
    this.#setMembers(
      this.#members.filter(({ participant }) => !left.some(member => compareAddresses(member, participant) === 0)),
    )
    return this.#members.length < before
  }

  /**
   * Those that are to confirm, and have said nothing since this was last called, though they have not confirmed what
   * was there then. One that is slow still speaks. `patience`: how often time has to be taken for that. Also those that
   * say that they are in no view.
   */
  takeLate(patience: (replica: ReplicaId) => number): readonly Participant[] {
    const late = this.#members.filter(member => {
      // rule: exclude-silent-replicas
      const isSilent = !member.isHeard && member.confirmed < this.#mark && this.#isToConfirm(member)
      member.silent = isSilent ? member.silent + 1 : 0
      member.isHeard = false
      return !this.#isSelf(member) && (member.isGreeting || member.silent >= patience(member.participant))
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
    this.#isAsked = members.some(member => this.#isSelf(member) && this.#isToConfirm(member))
    this.#count()
  }

  /** Another member needs its confirmations. */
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
