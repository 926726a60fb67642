// Lets a state follow the cluster's quorum instead of a fixed majority. In: rings, decisions of the quorum service, and
// the consensus core after each event. Out: whether the core may commit, and a takeover by the voters that are present.
//
// A replica is in sync while nothing can have been committed without it. It stays so from ring to ring only if each
// ring is decided to be quorate. For example, 2 stops, 1 takes over, writes and dies, and 2 boots and gets the quorum
// device's vote. If 2 took over, the writes would be lost, so a replica that has restarted is not in sync. If 2 was
// only paused meanwhile, it sees nothing but quorate rings, so each ring is also checked for a pause before it is used.

import type { ConsensusCore } from '../consensus/core.js'
import { hasRule } from '../consensus/feature-rules.js'
import { sameReplica } from '../consensus/replica-id.js'
import { assures } from '../consensus/status/report.js'
import type { Term } from '../consensus/term.js'
import { countVoters, majorityOf } from '../consensus/voters.js'
import type { QuorateRing } from '../machine/types.js'

/** The ring number of a decision that holds for all rings, as in a cluster without a quorum provider. */
export const ANY_RING = 0
/** The number of quorum decisions kept. A decision uses another connection, so it can arrive before its ring. */
const DECISIONS_MAX = 16

interface Decision {
  readonly isQuorate: boolean
  /** The ring was inquorate at some time. */
  readonly wasInquorate: boolean
}

export class QuorumFollower {
  readonly #core: ConsensusCore
  readonly #decisions = new Map<number, Decision>()
  #ringSeq: number | undefined
  #ringNodes: readonly number[] = []
  /** Nodes that have left the current ring. */
  readonly #away = new Set<number>()
  /** A timeout has expired since the ring changed. */
  #isLate = false
  /** The round in which this replica has requested a takeover. */
  #requested: Term | undefined
  readonly #onChecked: () => void
  /** Identifies the check for pauses that the current ring waits for. */
  #check: symbol | undefined
  #pauseCount: number
  /** The number of the sync that was submitted after the last pause, or 0. */
  #syncAfterPause = 0

  /** `onChecked` is called when the result of a check for pauses has been passed to the core. */
  constructor(core: ConsensusCore, onChecked: () => void) {
    this.#core = core
    this.#onChecked = onChecked
    this.#pauseCount = core.options.service?.pauses?.count ?? 0
    core.setQuorate(false)
  }

  close(): void {
    this.#check = undefined
  }

  get #decision(): Decision | undefined {
    return this.#decisions.get(this.#ringSeq ?? ANY_RING) ?? this.#decisions.get(ANY_RING)
  }

  get quorateRing(): QuorateRing | undefined {
    if (this.#ringSeq === undefined || !this.#core.isQuorate) return undefined
    return { seq: this.#ringSeq, nodes: this.#ringNodes, isInSync: this.#core.certainty.isInSync }
  }

  /** Commits are blocked for now, but this replica expects to continue. */
  get isDeciding(): boolean {
    if (this.#check !== undefined) return true
    if (!this.#core.certainty.isInSync) return false
    // A minority may turn out to be inquorate, so it waits only one timeout for the decision before lock holders are
    // affected.
    return this.#decision === undefined ? !this.#isLate || this.#hasMajority : this.#needsTakeover
  }

  /** Records nodes that have left the ring. They may be in the next one again. */
  nodesLeft(nodes: readonly number[]): void {
    for (const node of nodes) this.#away.add(node)
  }

  /** To be called before the core learns of the ring. */
  ringChanged(seq: number, nodes: readonly number[]): void {
    const { voters } = this.#core.kernel.log
    // A voter that has been in a separate ring may have taken over there. For example, 1 takes over alone and writes,
    // and its replica exits. When the nodes merge, 2 would otherwise take over without the write.
    // rule: returning-voter-ends-sync
    if (nodes.some(node => this.#away.has(node) && voters.includes(node))) this.#core.certainty.isInSync = false
    this.#away.clear()
    this.#isLate = false
    // If no quorum decision arrived for the previous ring, the other partition may have had the quorum. For example, 2
    // passes through a ring of its own while 1 writes. If 1 dies and 2 gets the next vote, 2 would otherwise take over
    // without the write.
    // rule: undecided-ring-ends-sync
    if (this.#decision === undefined) this.#core.certainty.isInSync = false
    this.#ringSeq = seq
    this.#ringNodes = nodes
    // rule: lost-quorum-ends-sync
    if (this.#decision?.wasInquorate) this.#core.certainty.isInSync = false
    this.#block()
    this.#applyDecision()
  }

  quorumChanged(ringSeq: number, isQuorate: boolean): void {
    const wasInquorate = !isQuorate || (this.#decisions.get(ringSeq)?.wasInquorate ?? false)
    this.#decisions.set(ringSeq, { isQuorate, wasInquorate })
    const [oldest] = this.#decisions.keys()
    if (this.#decisions.size > DECISIONS_MAX) this.#decisions.delete(oldest!)
    if (!isQuorate && (ringSeq === this.#ringSeq || ringSeq === ANY_RING)) this.#endSync()
    this.#applyDecision()
  }

  #applyDecision(): void {
    if (!this.#decision?.isQuorate) this.#block()
    else if (!this.#core.isQuorate && this.#check === undefined) this.#checkForPauses()
  }

  #block(): void {
    this.#check = undefined
    this.#core.setQuorate(false)
  }

  #checkForPauses(): void {
    // rule: quorum-waits-for-pause-check
    const pauses = this.#core.options.service?.pauses
    if (pauses === undefined) {
      this.#unblock()
      return
    }
    const check = Symbol()
    this.#check = check
    pauses.refresh(() => {
      if (this.#check !== check) return
      this.#check = undefined
      this.#notePauses()
      this.#unblock()
      this.#onChecked()
    })
  }

  #unblock(): void {
    this.#core.setQuorate(true)
    if (this.#core.certainty.isInSync) this.#reportAgain()
  }

  #notePauses(): void {
    const count = this.#core.options.service?.pauses?.count ?? 0
    if (count === this.#pauseCount) return
    this.#pauseCount = count
    this.#syncAfterPause = this.#core.sync()
    // rule: pause-ends-sync
    this.#endSync()
  }

  #endSync(): void {
    if (!this.#core.certainty.isInSync) return
    this.#core.certainty.isInSync = false
    this.#reportAgain()
  }

  /** Replaces this replica's report in the current election, which says whether it is in sync. */
  #reportAgain(): void {
    const { round, hasOpenTerm } = this.#core
    if (round !== undefined && !hasOpenTerm) this.#core.reportStatus()
  }

  /** To be called after each event of the core. `isExcluded`: the others have formed a view without this replica. */
  review(isExcluded: boolean): void {
    this.#notePauses()
    const core = this.#core
    const { log } = core.kernel
    const { self } = core.options
    // This replica does not follow a takeover term that opens while the ring ends. If it is the only holder, nothing
    // can be committed in that term, so it is still in sync. Otherwise, if the replica on 2 exits and its daemon stops
    // during the takeover, 1 would wait for 2 although it has every write.
    const isVoid = !core.isCertain && core.group.holders.length === 1 && core.group.isHolder(self)
    const isBehind = core.hasOpenTerm && !core.follows && !isVoid
    const mayTakeOver = core.rules.allowsTakeover && log.voters.includes(self.nodeId)
    // A diverged replica must not take over. It would do so when the other node stops for its backup, and win the
    // merge.
    // rule: divergence-ends-sync
    const hasDiverged = core.blockingReason?.kind === 'diverged'
    const needsSync = core.rules.allowsTakeoverAt(log.features.level)
    if (isExcluded || isBehind || hasDiverged || !mayTakeOver) this.#core.certainty.isInSync = false
    else if (core.isCertain && core.follows && needsSync && core.blockingReason === undefined) {
      // Events from before a pause may still be queued, so only a later entry shows that this replica is up to date.
      // Otherwise 2 could notice its pause while it still follows the term of its old ring, and be in sync again at
      // once.
      // rule: sync-needs-entry-after-pause
      const isCurrent = !core.pending.has(this.#syncAfterPause)
      // Until its vote is committed and on their disks, the other voters may continue without a new voter. For example,
      // 1 runs alone, and its disk hangs while it adds 2. If 2 took over, either could start alone after a restart.
      // rule: sync-needs-stored-vote
      const isVoteStored = core.securedLength >= log.votersAt
      core.certainty.isInSync ||=
        isCurrent && isVoteStored && log.isOpenCommitted && !log.votersMayChange && core.group.isHolder(self)
    }
    if (!this.#core.certainty.isInSync || !this.#needsTakeover || this.#requested === core.round) return
    // The election may need no takeover once it has the report that this replica is in sync.
    const report = core.group.reportOf(self)
    if (!core.follows && (report === undefined || !assures(report, 'isInSync'))) return
    if (core.forceRecovery('takeover')) this.#requested = core.round
  }

  /**
   * Handles a reply timeout. It allows a new takeover request, because one is lost if a member joins before the term
   * opens.
   */
  repliesTimedOut(): void {
    this.#requested = undefined
    this.#isLate = true
  }

  get #needsTakeover(): boolean {
    const core = this.#core
    // Without this takeover, a full disk on 2 of two nodes would stop 1 too.
    // rule: sick-disk-allows-takeover
    if (core.isQuorate && this.#waitsForSickDisks) return true
    const kind = core.blockingReason?.kind
    // rule: replaced-disk-allows-takeover
    if (core.isQuorate && kind === 'disk' && this.#waitsForReplacedDisks) return true
    if (!core.isQuorate || (kind !== 'voters' && kind !== 'memory' && kind !== 'damaged')) return false
    // No takeover is needed if the voters that are still receiving the state will complete the majority.
    return !core.follows || !this.#hasMajority
  }

  /** True if a majority needs a sick disk, and waits for a write that this replica's disk has completed. */
  get #waitsForSickDisks(): boolean {
    const { group, kernel, journal, options, rules, follows, blockingReason, awaitsDisks } = this.#core
    const { voters, directoryIds, isDurable, features, openedAt, committed } = kernel.log
    const { sickDisks } = group
    const { nodeId } = options.self
    if (!voters.some(voter => sickDisks.has(voter)) || !isDurable || !hasRule(features.level, 'sickDiskTakeover'))
      return false
    if (options.directoryId === undefined || sickDisks.isLocalSick || sickDisks.has(nodeId)) return false
    const healthy = group.members.map(member => member.nodeId).filter(node => !sickDisks.has(node))
    if (countVoters(voters, new Set(healthy)) >= majorityOf(voters)) return false
    if (!follows) return blockingReason?.kind === 'disk' && !blockingReason.nodes.includes(nodeId)
    // Ordered reports lag behind a commit by direct ones. A report that is withdrawn after a disk error does not lag.
    const mayLag = rules.waitsForDisks && /* rule: withdrawn-report-allows-takeover */ !awaitsDisks
    // rule: committed-write-needs-no-takeover
    if (mayLag && journal.storedLength <= committed) return false
    return journal.storedLength >= openedAt && journal.storedLength > group.storedLength(voters, directoryIds)
  }

  /**
   * True if a majority needs a voter that has a new directory, which only a majority could record. For example, 1 has
   * announced 2 as a voter again, and 2 returns with another disk before that takes effect.
   */
  get #waitsForReplacedDisks(): boolean {
    const { group, kernel, follows } = this.#core
    const { voters, directoryIds } = kernel.log
    const replaced = group
      .withoutStored(voters, directoryIds)
      .filter(voter =>
        group.stored.some(
          ({ replica, directoryId }) =>
            replica.nodeId === voter && !directoryIds.some(recorded => sameReplica(recorded, directoryId)),
        ),
      )
    return follows && voters.length - replaced.length < majorityOf(voters)
  }

  get #hasMajority(): boolean {
    const { kernel, group } = this.#core
    const { voters } = kernel.log
    return countVoters(voters, new Set(group.members.map(({ nodeId }) => nodeId))) >= majorityOf(voters)
  }
}
