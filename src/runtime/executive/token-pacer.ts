// Paces the token while one node makes durable writes one after another, and the ring carries nothing else. The token
// then waits where the next message is about to appear, so a write takes two rotations and no CPU for empty ones. In:
// group messages, as they are submitted here and as they are ordered; token visits. Out: waits, and late wake-ups.
//
// Example: node 1 of three writes. The token passes node 2, and waits at node 3 for its receipt, and then at node 1 for
// its own. That commits the write. After a second rotation, the token waits at node 1 for the next record. The majority
// does not need node 2, which wakes its replica once for several writes. To the protocols all of this is a late token
// or a slow replica, so a wrong guess costs only time.

import { earlyKindOf, receiptLength } from '../../base/wire/cpg-safety-ipc.js'
import type { PacingCounts } from '../observe/snapshot.js'

/** The longest wait of a visit. With a slower disk, the rotations are a small part of a write. */
export const PACE_MS_MAX = 5
/** The first cycle starts after this many writes in a row, so frequent other messages never wait. */
export const QUIET_WRITES = 12
/** Each cycle starts with a trial: writes for which no node waits, which show whether a wait here would delay them. */
export const TRIAL_WRITES = 4
export const CYCLE_WRITES = 96
/** The limits of a batch on a node that the majority does not need. Its watches are late by as much. */
export const BATCH_WRITES = 8
export const BATCH_MS_MAX = 20
/** A trial write earns a credit unless a needed disk was late. A miss costs one, and a paced write earns a part. */
const CREDIT_MIN = 2
const CREDIT_PER_WRITE = 1 / 16
/** A message is safe on a node at the second visit of the token. */
const VISITS_UNTIL_SAFE = 2
/** A paced write takes two rotations, so writes that take fewer than this have nothing to gain. */
const UNPACED_VISITS_MIN = 2.5

export interface PacerHost {
  /** The latest reading of the clock. */
  now(): number
  /** Sleeps until local members have requests, performs them, and reads the clock. Returns false after a timeout. */
  awaitRequests(timeoutMs: number): boolean
  /** On the fast path, receipts do not wait for the token, and the pacer does not see them. */
  isFastPathOn?(): boolean
}

export class TokenPacer {
  /** While this is false, the node still follows the cycles, so that it can join the others at any time. */
  isEnabled = true
  readonly counts: PacingCounts = { writes: 0, misses: 0, waitedMs: 0 }
  readonly #nodeId: number
  readonly #host: PacerHost
  /** In the order of the token. */
  #members: readonly number[] = []
  /** The sender of the last record; 0 if other traffic has followed it. */
  #writer = 0
  /** The write's number in its cycle, or negative. It follows from the order of messages, so all nodes agree on it. */
  #phase = -QUIET_WRITES
  /** True if this node is in the majority that the token visits last before it leaves the writer again. */
  #isNeeded = false
  #wakeUpAt = Number.POSITIVE_INFINITY

  // The results of the trial.
  #credit = 0
  /** Once misses stop the pacing, a single one stops it in the next cycles, until the credit is full again. */
  #trialCreditMax = TRIAL_WRITES
  #meanCommitMs = 0
  #cycleVisits = 0
  readonly #receiptSenders = new Set<number>()

  // The current write.
  #recordAt = 0
  #visits = 0
  /** True if the record waits behind receipts that are not safe yet, so the local replica has not seen it. */
  #isWithheld = false
  /** The highest stored length in the receipts since the record, and before it. Only a higher one covers the record. */
  #length = 0
  #lengthBefore = 0
  #receipts = 0
  #receiptSender = 0
  /** The time from the record to the submission of the local receipt; Infinity until then. */
  #diskMs = Number.POSITIVE_INFINITY
  /** True after a timeout, at the end of a batch, and after the submission of any message but a receipt. */
  #isWaitOver = false

  constructor(nodeId: number, host: PacerHost) {
    this.#nodeId = nodeId
    this.#host = host
  }

  get isPacing(): boolean {
    if (this.#phase < TRIAL_WRITES || this.#credit < CREDIT_MIN) return false
    // rule: no-pacing-on-fast-path
    return this.isEnabled && this.#host.isFastPathOn?.() !== true
  }

  get #majority(): number {
    return (this.#members.length >> 1) + 1
  }

  ringChanged(members: readonly number[]): void {
    this.#members = members
    this.interrupt()
  }

  /** Ends the series of writes. Call it only for events that all nodes see. */
  interrupt(): void {
    this.#writer = 0
    this.#phase = -QUIET_WRITES
  }

  /** Returns when the visit should continue. */
  tokenCame(arrivedAt: number, isLossy = false): void {
    // The other nodes would take a wait for a loss.
    if (isLossy) this.interrupt()
    this.#visits++
    if (!this.isPacing) return
    if (!this.#isNeeded) this.#reviewBatch()
    while (this.#isNeeded && this.#expectsMessage) {
      const now = this.#host.now()
      // rule: paced-wait-is-bounded
      const leftMs = arrivedAt + Math.min(this.#meanCommitMs, PACE_MS_MAX) - now
      if (leftMs <= 0 || !this.#host.awaitRequests(leftMs)) this.#giveUp()
      this.counts.waitedMs += this.#host.now() - now
    }
  }

  get #expectsMessage(): boolean {
    if (this.#isWaitOver || this.#isWithheld) return false
    if (this.#receipts < this.#majority) return this.#diskMs === Number.POSITIVE_INFINITY
    return this.#writer === this.#nodeId && this.#visits >= VISITS_UNTIL_SAFE
  }

  /** A write that is late may need this node after all. */
  #reviewBatch(): void {
    if (this.#isWaitOver || this.#visits < VISITS_UNTIL_SAFE) return
    if (this.#receipts < this.#majority || this.#visits > VISITS_UNTIL_SAFE) this.#giveUp()
    else if ((this.#phase + 1) % BATCH_WRITES === 0) this.#isWaitOver = true
  }

  #giveUp(): void {
    this.#isWaitOver = true
    this.counts.misses++
    // rule: misses-end-pacing
    this.#credit--
    if (!this.isPacing) this.#trialCreditMax = CREDIT_MIN
  }

  /** Call this while the members have unannounced events, and wake them unless it returns true. */
  defersWakeUp(): boolean {
    // A needed replica applies a write when it gets the next one.
    const isBetweenWrites = this.#visits === VISITS_UNTIL_SAFE && this.#receipts >= this.#majority
    const mayDefer = !this.#isNeeded || (isBetweenWrites && this.#writer !== this.#nodeId)
    if (this.isPacing && mayDefer && !this.#isWaitOver) {
      const now = this.#host.now()
      this.#wakeUpAt = Math.min(this.#wakeUpAt, now + BATCH_MS_MAX)
      // rule: late-wake-up-is-bounded
      if (now < this.#wakeUpAt) return true
    }
    this.#wakeUpAt = Number.POSITIVE_INFINITY
    return false
  }

  /** When `defersWakeUp` must be called again, even if the ring has stopped. */
  nextDeadline(): number {
    return this.#wakeUpAt
  }

  /** Stops waiting and deferring until the next write. */
  endWait(): void {
    this.#isWaitOver = true
  }

  submitted(buf: Uint8Array, off: number, len: number): void {
    if (this.#phase < 0) return
    if (earlyKindOf(buf, off, len) !== 'receipt') this.#isWaitOver = true
    else if (receiptLength(buf, off, len) > this.#lengthBefore) this.#diskMs = this.#host.now() - this.#recordAt
  }

  ordered(nodeId: number, buf: Uint8Array, off: number, len: number): void {
    const kind = earlyKindOf(buf, off, len)
    if (kind === 'record') this.#recordOrdered(nodeId)
    else if (kind === 'receipt') this.#receiptOrdered(nodeId, receiptLength(buf, off, len))
    else this.interrupt()
  }

  #recordOrdered(writer: number): void {
    if (writer === this.#writer && this.#receipts >= this.#majority && this.#majority > 1) this.#nextPhase()
    else this.interrupt()
    this.#writer = writer
    this.#recordAt = this.#host.now()
    this.#isWithheld = this.#visits < VISITS_UNTIL_SAFE
    this.#visits = 0
    this.#lengthBefore = this.#length
    // The next record may be for another log, which is shorter.
    this.#length = 0
    this.#receipts = 0
    this.#diskMs = Number.POSITIVE_INFINITY
    this.#isWaitOver = false
  }

  #nextPhase(): void {
    if (this.isPacing) {
      this.counts.writes++
      this.#credit = Math.min(this.#credit + CREDIT_PER_WRITE, TRIAL_WRITES)
    }
    if (this.#credit === TRIAL_WRITES) this.#trialCreditMax = TRIAL_WRITES
    this.#phase = (this.#phase + 1) % CYCLE_WRITES
    // With nodes that store nothing, fewer receipts than a majority of the ring may commit a write.
    if (this.#phase === TRIAL_WRITES && this.#receiptSenders.size < this.#members.length) this.#credit = 0
    this.#cycleVisits += this.#visits
    // rule: pacing-must-save-rotations
    if (this.#phase === TRIAL_WRITES && this.#cycleVisits < TRIAL_WRITES * UNPACED_VISITS_MIN) this.#credit = 0
    if (this.#phase !== 0) return
    this.#cycleVisits = 0
    const members = this.#members
    const distance = members.indexOf(this.#writer) - members.indexOf(this.#nodeId)
    this.#isNeeded = (distance + members.length) % members.length < this.#majority
    this.#credit = 0
    this.#meanCommitMs = 0
    this.#receiptSenders.clear()
  }

  #receiptOrdered(sender: number, length: number): void {
    const isTrial = this.#phase >= 0 && this.#phase < TRIAL_WRITES
    if (isTrial) this.#receiptSenders.add(sender)
    if (length > this.#length) this.#length = length
    // Beside an older release, a replica repeats each receipt in the old format.
    const isRepeated = this.#receipts > 0 && sender === this.#receiptSender
    if (length <= this.#lengthBefore || isRepeated) return
    this.#receiptSender = sender
    this.#receipts++
    if (!isTrial || this.#receipts !== this.#majority) return
    this.#meanCommitMs += (this.#host.now() - this.#recordAt) / TRIAL_WRITES
    if (this.#diskMs <= PACE_MS_MAX || !this.#isNeeded) this.#credit = Math.min(this.#credit + 1, this.#trialCreditMax)
  }
}
