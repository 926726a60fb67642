// Which members of a group speak which version of the replicas' messages, as far as they have spoken. In: members,
// messages. Out: whether a replica without a state has to do as the older ones do.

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
  /** Questions for states and their answers, in the older version, since the last change of the group. */
  #heard: HeardMessage[] = []

  /** It speaks version 2. */
  isNew(member: Member): boolean {
    return this.#new.has(keyOf(member))
  }

  /** It has spoken, and version 1 only. */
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
   * A replica without a state is to do as older ones do. They answer it, and one of these is true: all configured nodes
   * are in the ring, so that nobody else can have a state; an older replica is there, and they have a state; or a
   * majority of the nodes has it. Otherwise others may have changed and gone on, and this one would help to form a
   * second majority.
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
