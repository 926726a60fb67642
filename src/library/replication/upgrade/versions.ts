// Tracks which version of the replica protocol each member uses. In: membership changes, messages. Out: whether a
// replica without a state must join the optimistic phase of older replicas.

import type { Member } from '../../core/events.js'
import { keyOf } from '../../core/members.js'
import { decodeOptimisticMessage, OptimisticMessage } from '../optimistic/messages.js'

interface HeardMessage {
  readonly from: Member
  readonly bytes: Uint8Array
}

export class ReplicaVersions {
  readonly #new = new Set<string>()
  readonly #old = new Set<string>()
  readonly #withLog = new Set<string>()
  /** COLLECT and STATUS messages of version 1 since the last change of the group. */
  #heard: HeardMessage[] = []

  /** The member has sent a message of version 2. */
  isNew(member: Member): boolean {
    return this.#new.has(keyOf(member))
  }

  /** The member has sent messages of version 1 only. */
  isOld(member: Member): boolean {
    const key = keyOf(member)
    return this.#old.has(key) && !this.#new.has(key)
  }

  /** A member has a state with a log. */
  get someHaveLog(): boolean {
    return this.#withLog.size > 0
  }

  get heard(): readonly HeardMessage[] {
    return this.#heard
  }

  membersChanged(left: readonly Member[]): void {
    for (const member of left) for (const set of [this.#new, this.#old, this.#withLog]) set.delete(keyOf(member))
    this.#heard = []
  }

  hearNew(from: Member, hasLog: boolean): void {
    this.#new.add(keyOf(from))
    if (hasLog) this.#withLog.add(keyOf(from))
  }

  /** True when it is the first message of an older replica. */
  hearOld(from: Member, bytes: Uint8Array): boolean {
    const type = decodeOptimisticMessage(bytes)?.type
    const isAnswer = type === OptimisticMessage.STATUS
    if (!isAnswer && type !== OptimisticMessage.COLLECT && type !== OptimisticMessage.COLLECT_EXCEPT) return false
    this.#heard.push({ from, bytes })
    if (!isAnswer || this.#old.has(keyOf(from))) return false
    this.#old.add(keyOf(from))
    return this.isOld(from)
  }

  /**
   * True if a replica without a state must run the optimistic algorithm. That needs a reply of version 1, and one of
   * these: all configured nodes are in the ring; an older replica is present and a member has the state; a majority of
   * the nodes has the state. Otherwise other nodes may have switched, and this one would help to form a second
   * majority.
   */
  shouldJoinOld(configured: readonly number[], nodes: readonly number[]): boolean {
    if (this.someHaveLog) return false
    const holders = new Set<number>()
    let answers = 0
    let hasOld = false
    for (const { from, bytes } of this.#heard) {
      const message = decodeOptimisticMessage(bytes)
      if (message?.type !== OptimisticMessage.STATUS) continue
      answers++
      if (message.held) holders.add(from.nodeId)
      if (!this.isNew(from)) hasOld = true
    }
    if (answers > 0 && configured.every(node => nodes.includes(node))) return true
    return holders.size > 0 && (hasOld || holders.size * 2 > configured.length)
  }
}
