// Tracks the members of a replica's group that do not run the majority algorithm: optimistic replicas, whose `quorum`
// is no majority, and processes that have sent nothing. Either may hold the only copy of the state. In: membership
// changes, messages, timeouts. Out: the members that count, and whether a replica without a log must wait.

import { FieldWriter } from '../../connection/codecs/fields.js'
import type { Member, MemberChange } from '../../connection/core/events.js'
import { includesMember, keyOf, sameMember } from '../../connection/core/members.js'
import { ViewMessage } from '../consensus/confirmed/messages.js'
import { GroupMessage, MESSAGE_PREFIX, versionOf } from '../consensus/messages.js'
import type { ReplicaObstacle } from '../machine/blocking-reason.js'
import type { ReplicaOutput } from '../machine/types.js'

/** For how many timeouts, one a second, a silent member outside the group of replicas is awaited. It may be busy. */
const SILENT_TIMEOUTS_MAX = 20
/**
 * Beside optimistic replicas, a majority replica of 0.5.0 runs their algorithm, and announces that with this message.
 * It stops when the same message tells it of a log. Its flags follow the incarnation: u32, 1 if the sender has a log.
 * The types from here on are not for the consensus core.
 */
const PRESENT = 96
/** The type of the STATUS message of version 1, which optimistic replicas send whenever a process joins their group. */
const OPTIMISTIC_REPLY = 3
/** The offset of its flag for a sender that holds a state. */
const HELD_AT = 24
/** Only an optimistic replica with a state sends these types: COMMAND, MARKER, READY and SYNC. */
const OF_OPTIMISTIC_HOLDER = [1, 4, 6, 8]

/**
 * `for core`: an ordinary message. `optimistic`: its sender has just been recognised. `other state`: it holds a
 * state, and this replica has none.
 */
export type Heard = 'for core' | 'optimistic' | 'other state' | 'asks for log' | 'other'

export class OtherMembers {
  /** Set once this replica has a log, or has seen one start. */
  hasLog = false
  /** By member: whether it has joined the group before or after this one, unless they have met in a merge. */
  readonly joinOrder = new Map<string, 'earlier' | 'later'>()
  readonly #self: Member
  readonly #output: ReplicaOutput
  #everyone: readonly Member[] = []
  /** The members that have sent a message of the majority algorithm. */
  readonly #majority = new Set<string>()
  /** The members that have replied in an optimistic election, and have not asked for a view since. */
  readonly #optimistic = new Set<string>()
  readonly #reported = new Set<string>()
  #timeouts = 0
  #awaitsSilent = false

  constructor(self: Member, output: ReplicaOutput) {
    this.#self = self
    this.#output = output
  }

  membershipChanged(everyone: readonly Member[], left: readonly Member[], joined: readonly MemberChange[]): void {
    if (this.#everyone.length === 0) for (const member of everyone) this.joinOrder.set(keyOf(member), 'earlier')
    else for (const member of joined) if (member.reason === 'join') this.joinOrder.set(keyOf(member), 'later')
    this.#everyone = everyone
    this.#timeouts = 0
    for (const member of left) {
      for (const set of [this.#majority, this.#optimistic, this.#reported, this.joinOrder]) set.delete(keyOf(member))
    }
  }

  hear(from: Member, bytes: Uint8Array): Heard {
    const type = bytes[3]!
    if (versionOf(bytes) !== 2) {
      const isReply = versionOf(bytes) === 1 && type === OPTIMISTIC_REPLY
      const holds = isReply
        ? bytes[HELD_AT] === 1
        : this.#optimistic.has(keyOf(from)) && OF_OPTIMISTIC_HOLDER.includes(type)
      // rule: optimistic-state-stops-empty-replica
      if (holds && !this.hasLog && !this.#majority.has(keyOf(from))) return 'other state'
      if (!isReply || this.#optimistic.has(keyOf(from))) return 'other'
      this.#optimistic.add(keyOf(from))
      if (!this.#isOptimistic(from)) return 'other'
      this.#output.optimistic?.(from)
      return 'optimistic'
    }
    if (this.hasLog && type < PRESENT && type !== GroupMessage.STATUS && type !== ViewMessage.HELLO) return 'for core'
    this.#majority.add(keyOf(from))
    if (type >= PRESENT) return type === PRESENT && bytes[8] !== 1 ? 'asks for log' : 'other'
    this.#optimistic.delete(keyOf(from))
    return 'for core'
  }

  /** The members of the group. Once there is a log, optimistic replicas do not count. */
  get counted(): readonly Member[] {
    return this.hasLog ? this.#everyone.filter(member => !this.#isOptimistic(member)) : this.#everyone
  }

  /** True while no view may open without the other members, because it could create a second, empty state. */
  get holdsUpViews(): boolean {
    return !this.hasLog && (this.#awaitsSilent || this.#optimistic.size > 0)
  }

  get blockingReason(): ReplicaObstacle | undefined {
    if (this.hasLog || this.#optimistic.size === 0) return undefined
    const members = this.#everyone.filter(member => this.#optimistic.has(keyOf(member)))
    const nodes = [...new Set(members.map(({ nodeId }) => nodeId))]
    const cause = `replicas whose quorum is no majority run on ${nodes.length === 1 ? 'node' : 'nodes'} ${nodes.join(', ')}`
    return { kind: 'answers', nodes, text: `${cause}: stop them, or give this replica the same, such as quorum: 0` }
  }

  /** `view` has the replicas of the current view. */
  awaitsReplies(view: readonly Member[]): boolean {
    return this.#timeouts <= SILENT_TIMEOUTS_MAX && this.#silent(view).length > 0
  }

  /** Returns the members to wait for: `replicas`, which are in the group of replicas, and any that may hold a state. */
  repliesTimedOut(view: readonly Member[], replicas: readonly Member[]): readonly Member[] {
    const silent = this.#silent(view).filter(member => !includesMember(replicas, member))
    const mayWait = this.#timeouts++ < SILENT_TIMEOUTS_MAX
    this.#awaitsSilent = mayWait && silent.length > 0
    for (const member of mayWait ? [] : silent) {
      if (this.#isOptimistic(member) || this.#reported.has(keyOf(member))) continue
      this.#reported.add(keyOf(member))
      this.#output.ignored?.(member)
    }
    return this.hasLog ? replicas : [...replicas, ...silent.filter(member => mayWait || this.#isOptimistic(member))]
  }

  #isOptimistic(member: Member): boolean {
    const key = keyOf(member)
    return this.#optimistic.has(key) && !this.#majority.has(key)
  }

  #silent(view: readonly Member[]): readonly Member[] {
    const isKnown = (member: Member): boolean =>
      sameMember(member, this.#self) || this.#majority.has(keyOf(member)) || includesMember(view, member)
    return this.counted.filter(member => !isKnown(member))
  }
}

/** The reply to a message that asks for a log. */
export function encodeLogNotice(incarnation: number): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(MESSAGE_PREFIX | (PRESENT << 24))
  fields.u32(incarnation)
  fields.u32(1)
  return fields.finish()
}
