// Removes a node before the timeouts when its host has proved that the daemon exited (docs/reference/membership.md).
// Each node announces the hash of a secret in its joins, and its host reveals the secret after the exit. In: joins,
// the hashes of received notices. Out: verdicts, and the members that should get this node's own notice.
//
// Example: nodes 1, 2 and 3, and the notice of 2 reaches 1. Node 1 starts a new ring, but lists 2 as failed only when
// the join of 3 arrives. If 3 has died too, 1 waits for the timeouts, and keeps quorum if 2 or 3 restarts in time.

import { type Join, type JoinNotes, PROCESSOR_COUNT_MAX, type Processor } from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'
import type { Membership } from '../membership/membership.js'
import { RingTimer } from '../timers.js'

/** The most ring sequence numbers that are kept for one hash. One membership change brings only a few. */
const RING_SEQS_MAX = 32

interface Announcement {
  readonly hash: Uint8Array
  readonly runId: number | undefined
  /** The ring sequence numbers in its joins with this hash, since the last ring was installed. */
  readonly ringSeqs: Set<number>
  /** True if the hash came with the number of the ring from which the sender entered the installed one. */
  hasEntered: boolean
  hasExited: boolean
}

export class DeathNotices {
  readonly #environment: RingEnvironment
  readonly #membership: Membership
  /** The death notice hashes announced by the members, and by the processors of the ring being formed. */
  readonly #announcements = new Map<Processor, Announcement>()
  /** The members that have sent a join since the last death notice. */
  readonly #survivors = new Set<Processor>()
  /** True if this node or another member has accepted a death notice since the last ring was installed. */
  #isNotified = false

  constructor(environment: RingEnvironment, membership: Membership) {
    this.#environment = environment
    this.#membership = membership
  }

  ringInstalled(): void {
    const { members, runs } = this.#membership
    for (const [processor, announcement] of this.#announcements) {
      if (!members.includes(processor)) this.#announcements.delete(processor)
      const entrySeq = runs.entrySequenceOf(processor)
      announcement.hasEntered = entrySeq !== undefined && announcement.ringSeqs.has(entrySeq)
      announcement.ringSeqs.clear()
      announcement.hasExited &&= runs.isInRing(processor, announcement.runId, announcement.hasEntered)
    }
    this.#isNotified = false
    this.#survivors.clear()
    this.updateRecipients()
  }

  /**
   * Updates the recipients of this node's death notice. Only members that announced a hash get it, because other
   * daemons would log it as a damaged packet.
   */
  updateRecipients(): void {
    const { lower, timers } = this.#environment
    const membership = this.#membership
    const recipients = membership.members.filter(member => this.#announcements.has(member))
    lower.deathNotice?.setRecipients(timers.parameters.usesDeathNotices ? membership.nodeIds(recipients) : [])
  }

  completeNotes(notes: JoinNotes): JoinNotes {
    const { deathNotice, runId } = this.#environment.lower
    if (deathNotice === undefined) return notes
    const run = runId === undefined ? {} : { runId }
    return { ...notes, deathNotice: { hash: deathNotice.hash, isNotified: this.#isNotified, ...run } }
  }

  /** Records the death notice information in a join. Call this after the membership protocol has processed the join. */
  joinCame(join: Join): void {
    const { systemFrom: sender, notes, ringSeq } = join
    const membership = this.#membership
    // A join that is ignored in COMMIT may be the only one of a node that the next attempt includes.
    const mayJoin = membership.state === 'commit' && sender !== this.#environment.self
    if (!membership.expects(sender) && !(mayJoin && this.#announcements.size < PROCESSOR_COUNT_MAX)) return
    this.#noteHash(sender, notes?.deathNotice, ringSeq)
    if (membership.state !== 'gather') return
    // A restarted member would not accept this node's failed list, so its votes do not count.
    if (!membership.members.includes(sender) || !membership.isOwnRingSequence(ringSeq)) return
    this.#isNotified ||= notes?.deathNotice?.isNotified === true
    if (!this.#isNotified) return
    this.#survivors.add(sender)
    this.#declareFailed()
  }

  /** Processes a death notice, given its hash. Returns false if it is not authentic. */
  receive(processor: Processor, hash: Uint8Array): boolean {
    const membership = this.#membership
    const { timers, event, wire } = this.#environment
    const announcement = this.#announcements.get(processor)
    // Ignore a notice for a node without a known hash: notices are sent several times, and may arrive after the node
    // was removed.
    if (announcement === undefined) return true
    if (!sameHash(hash, announcement.hash)) return false
    if (announcement.hasExited || !timers.parameters.usesDeathNotices || !membership.expects(processor)) return true
    const isInRing = membership.runs.isInRing(processor, announcement.runId, announcement.hasEntered)
    // rule: notice-of-earlier-run-is-ignored
    if (membership.members.includes(processor) && !isInRing) return true
    announcement.hasExited = true
    this.#isNotified = true
    this.#survivors.clear()
    const isDeferred = !membership.keepsQuorumWith(membership.candidates().filter(other => !this.#hasExited(other)))
    event({ kind: 'deathNoticeAccepted', nodeId: wire.nodeIdOf(processor), isDeferred })
    if (!isDeferred && !this.#declareFailed() && membership.state !== 'gather') membership.enterGather('daemonExited')
    return true
  }

  /**
   * Called when the consensus timer expires. A death notice must not shorten the time that slow members have to
   * respond, which is the token plus consensus timeout from the last token. Returns true if it restarted the timer.
   */
  extendsRound(): boolean {
    const { timers, stats } = this.#environment
    const end = stats.token_last_received + timers.roundMs
    if (!this.#isNotified || timers.now >= end) return false
    timers.start(RingTimer.consensus, end)
    return true
  }

  #noteHash(sender: Processor, notice: JoinNotes['deathNotice'], ringSeq: number): void {
    const known = this.#announcements.get(sender)
    if (notice === undefined) {
      this.#announcements.delete(sender)
    } else if (known === undefined || !sameHash(notice.hash, known.hash)) {
      const { hash, runId } = notice
      this.#announcements.set(sender, {
        hash,
        runId,
        ringSeqs: new Set([ringSeq]),
        hasEntered: false,
        hasExited: false,
      })
    } else if (known.ringSeqs.size < RING_SEQS_MAX) known.ringSeqs.add(ringSeq)
  }

  /** Declares the exited nodes failed. Returns false if it is too early, or if that would lose quorum. */
  #declareFailed(): boolean {
    const membership = this.#membership
    const { self, timers } = this.#environment
    const candidates = membership.candidates()
    const exited = candidates.filter(processor => this.#hasExited(processor))
    const alive = candidates.filter(other => other === self || (this.#survivors.has(other) && !this.#hasExited(other)))
    if (exited.length === 0) return false
    const isComplete = alive.length + exited.length === candidates.length
    const hasCDaemon = alive.some(other => other !== self && !this.#announcements.has(other))
    const isDue = isComplete ? membership.keepsQuorumWith(alive) : hasCDaemon && timers.now >= this.#lateVerdictAt
    if (!isDue) return false
    membership.daemonsDied(exited, 'exited')
    return true
  }

  /**
   * The time to declare exited nodes failed while another member is unresponsive. An earlier verdict would gain
   * nothing, but a verdict restarts the consensus timers of C daemons, which `extendsRound` cannot affect. Issuing it
   * when the token would have timed out makes them wait as long as usual.
   */
  get #lateVerdictAt(): number {
    const { timers, stats } = this.#environment
    const { tokenTimeoutMs, consensusMs, joinMs } = timers.parameters
    return stats.token_last_received + Math.min(tokenTimeoutMs, consensusMs - 2 * joinMs)
  }

  #hasExited(processor: Processor): boolean {
    return this.#announcements.get(processor)?.hasExited === true
  }
}

function sameHash(hash: Uint8Array, other: Uint8Array): boolean {
  return hash.every((byte, i) => byte === other[i])
}
