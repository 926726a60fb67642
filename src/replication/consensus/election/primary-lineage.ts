// The history of the primary component to which each log belongs: the one under which its last term has opened. In: the
// announcements of the members, and the decision of this node. Out: announcements, and whether a log has lost a merge.
// Without a primary component, it does nothing.

import type { ReplicaContext } from '../context.js'
import type { ReadonlyLog } from '../log.js'
import { type AnyGroupMessage, GroupMessage, type HistoryMessage } from '../messages.js'
import { defeatsOlderLog } from '../older/unlabelled-logs.js'
import { addressKey, type ReplicaAddress } from '../replica-id.js'
import { reportedLog } from '../status/codec.js'
import type { ReportedLog } from '../status/report.js'
import { sameFingerprint } from '../term.js'

/** Announced for a log whose history is unknown. */
const NO_ROOT = 0

export class PrimaryLineage {
  readonly #context: ReplicaContext
  readonly #announced = new Map<string, number>()
  #root: number | undefined
  #isUnstored = false
  #isDefeatTaken = false

  constructor(context: ReplicaContext) {
    this.#context = context
    this.#root = context.options.service?.primaryLabel?.root
  }

  #isOfLoser(root: number | undefined): boolean {
    return root !== undefined && this.#context.rules.primary?.relationTo(root) === 'defeated'
  }

  get #ownLog(): ReportedLog {
    return { ...reportedLog(this.#context.kernel.log), historyRoot: this.#root }
  }

  hasLost(other: ReportedLog): boolean {
    const { primary } = this.#context.rules
    return (
      this.#isOfLoser(other.historyRoot) || (primary !== undefined && defeatsOlderLog(primary, this.#ownLog, other))
    )
  }

  get isDefeated(): boolean {
    return this.#isOfLoser(this.#root) && this.#context.kernel.log.point.length > 0
  }

  /** The log is of another history than the node's record, as after a crash in a merge. */
  get isForeign(): boolean {
    return this.#root !== undefined && this.#context.options.service?.primary?.relationTo(this.#root) !== 'own'
  }

  /** True once for each defeat. */
  takeDefeat(): boolean {
    const wasTaken = this.#isDefeatTaken
    this.#isDefeatTaken = this.isDefeated
    return this.#isDefeatTaken && !wasTaken
  }

  /** The message that must precede this one, if any. */
  announcementOf({ type, incarnation, term }: AnyGroupMessage): HistoryMessage | undefined {
    const primary = this.#context.options.service?.primary
    const { STATUS, OPEN, MARKER, CATCH_UP, RESUME, HISTORY } = GroupMessage
    const isMarker = type === MARKER || type === CATCH_UP || type === RESUME
    if (primary === undefined || (type !== STATUS && type !== OPEN && !isMarker)) return undefined
    const root = type === OPEN ? (primary.root ?? this.#root) : this.#root
    return { type: HISTORY, incarnation, term, root: root ?? NO_ROOT }
  }

  hear(sender: ReplicaAddress, root: number): void {
    this.#announced.set(addressKey(sender), root)
  }

  membersLeft(left: readonly ReplicaAddress[]): void {
    for (const member of left) this.#announced.delete(addressKey(member))
  }

  /** Undefined if the member has announced none. */
  rootOf(member: ReplicaAddress): number | undefined {
    return this.#announced.get(addressKey(member)) || undefined
  }

  /** Unlike `rootOf`, this is 0 for a member that has announced an unknown history. */
  announcedBy(member: ReplicaAddress): number | undefined {
    return this.#announced.get(addressKey(member))
  }

  /** This replica has the log of a term. A node without a primary component announces no root. */
  follow(announced: number | undefined): void {
    const root = announced ?? this.#context.options.service?.primary?.root
    this.#isUnstored ||= root !== this.#root
    // rule: label-follows-log
    this.#root = root
    this.#isDefeatTaken = false
  }

  /** The label follows the log to the disk, or a crash would leave a defeated log with the root of the winner. */
  stored(): void {
    const { journal, kernel, options } = this.#context
    if (!this.#isUnstored || journal.storedLength < kernel.log.openedAt) return
    this.#isUnstored = false
    if (this.#root !== undefined) options.service?.primaryLabel?.storeRoot(this.#root)
  }

  /** If false, the replica asks for that log again after a timeout. */
  mayStore(root: number | undefined): boolean {
    // Otherwise an unused node could receive one log of the winner and crash. It would then have data, win, and empty
    // the winner's other logs.
    // rule: decision-precedes-other-log
    return this.#context.rules.primary?.mayStoreLogOf(root) ?? true
  }

  /**
   * Whether this replica replaces its log with a received one. Undefined if the primary component does not decide.
   * With `refuse`, the donor does not know that it has lost.
   */
  mergeWith(given: ReadonlyLog, root: number | undefined): 'keep' | 'refuse' | 'yield' | undefined {
    const { primary } = this.#context.rules
    const { log, remembers } = this.#context.kernel
    if (!this.mayStore(root)) return 'keep'
    if (primary === undefined || !remembers || sameFingerprint(log.stateId, given.stateId)) return undefined
    // The replica asks again after a timeout, when its node has usually heard of the other history.
    // rule: log-yields-only-to-own-history
    if (root !== undefined && root !== this.#root && primary.relationTo(root) !== 'own') return 'keep'
    const other = { ...reportedLog(given), historyRoot: root }
    if (defeatsOlderLog(primary, this.#ownLog, other))
      return primary.root === undefined || primary.isChanging ? 'keep' : 'refuse'
    return this.isDefeated || defeatsOlderLog(primary, other, this.#ownLog) ? 'yield' : undefined
  }
}
