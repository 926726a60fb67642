// Decides which of a peer's usable links data should avoid (docs/reference/network.md, "Lossy links"). In: pongs, and
// hints of loss. Out: when to send a round of pings, one on each link, and the preferred links. It never takes a link
// down, and asks for no pings while nothing is lost.
//
// Routine pings are too rare to measure a loss of a few per cent, so a lost one starts a survey of some hundred rounds.
// Each verdict compares two links, so a fault of the peer itself, such as a pause, causes none.

import type { LogSink } from '../../base/log-types.js'
import type { BulkTraffic } from './bulk-traffic.js'
import { lossShare } from './heartbeat.js'
import type { KnetLink } from './link.js'
import { RUN_COUNTED } from './link-quality.js'

/** A survey expects ten lost pings at a loss of 2 % in one direction. */
const SURVEY_ROUNDS = 512
/** The rounds after a hint, which may be false, and the minimum time between such spot checks. */
const CHECK_ROUNDS = 32
const CHECK_PAUSE_MS = 1000
/** A peer that sends this many pings between two of this node's is running a survey. */
const PEER_SURVEY_PINGS = 2 * CHECK_ROUNDS
/** Rounds wait while a link has this many pings in flight, so that they do not pile up in a queue. */
const IN_FLIGHT_MAX = 32

/** A link is lossy if it lost LOSS_FACTOR times as many pings as the best link, plus a margin. */
const LOSS_FACTOR = 3
const MARGIN = RUN_COUNTED + 1
/** The margin if the best link is avoided itself. Equally lossy links reach it in one of 200 000 surveys. */
const SWAP_MARGIN = 20
/** The time without loss before a lossy link is tested again. It doubles if the loss returns within HOLD_MAX_MS. */
const HOLD_MS = 20_000
const HOLD_MAX_MS = 320_000

/** A link is saturated if its pings queue for twice as long as those on another link, plus this time. */
const QUEUED_MS = 2
/** If loss stops together with the traffic that caused it, loss during bulk traffic is ignored for this long. */
const CONGESTION_MS = 600_000
/** Pings that are found lost this soon after a verdict may still have met the queue. */
const DRAIN_MS = 500

/** How far a link may lag behind another, beyond two round trips, before it is checked and before it is silent. */
const LATE_MS = 20
const SILENT_MS = 40
/** The unanswered pings that make a link silent. More are needed if the other link lost one within HOLD_MS. */
const SILENT_PINGS = 5
const SILENT_PINGS_WITH_LOSS = 28

export class LinkSelection {
  readonly #nodeId: number
  readonly #bulk: BulkTraffic
  readonly #log: LogSink
  /** The links to compare: none, or at least two. */
  #links: readonly KnetLink[] = []
  /** `confirming` is a survey that follows a verdict, and measures the link without its traffic. */
  #state: 'idle' | 'surveying' | 'confirming' = 'idle'
  #rounds = 0
  #roundAt = 0
  #surveyStartedAt = 0
  #nextSurvey = Number.NEGATIVE_INFINITY
  #checkedAt = Number.NEGATIVE_INFINITY
  /** The link whose verdict is being confirmed, if it was reached during bulk traffic. */
  #leftUnderLoad: KnetLink | undefined
  #congestedUntil = Number.NEGATIVE_INFINITY

  constructor(nodeId: number, bulk: BulkTraffic, log: LogSink) {
    this.#nodeId = nodeId
    this.#bulk = bulk
    this.#log = log
  }

  /** Takes the usable links, and returns those that should carry data. An avoided link is better than none. */
  select(usable: readonly KnetLink[]): readonly KnetLink[] {
    const links = usable.length > 1 ? usable : []
    if (links.length !== this.#links.length || links.some(link => !this.#links.includes(link))) {
      this.#links = links
      this.#state = 'idle'
      this.#rounds = 0
    }
    for (const verdict of [undefined, 'lossy']) {
      const preferred = usable.filter(link => link.quality.verdict === verdict)
      if (preferred.length > 0) return preferred
    }
    // rule: avoided-link-is-last-resort
    return usable
  }

  get isPinging(): boolean {
    return this.#rounds > 0
  }

  /** Starts a spot check, because a packet may have been lost. */
  suspect(now: number): void {
    if (now - this.#checkedAt >= CHECK_PAUSE_MS) this.#check(now)
  }

  /** Starts a survey. Surveys take at most half of the time, however long the loss lasts. */
  survey(now: number): void {
    if (this.#links.length > 0 && this.#state === 'idle' && now >= this.#nextSurvey) this.#enter(now, 'surveying')
  }

  /** Joins a survey of the peer, which chooses links only for its own packets. */
  pinged(now: number, link: KnetLink): void {
    if (++link.pingsSinceOwn !== PEER_SURVEY_PINGS) return
    // rule: join-survey-of-peer
    this.survey(now)
  }

  /** Evaluates a pong on `link`. Returns true if a verdict changed. */
  ponged(now: number, link: KnetLink): boolean {
    const { heartbeat, quality } = link
    const outcomes = heartbeat.takeOutcomes()
    quality.measured(now, heartbeat.lastRoundTripMs)
    if (!this.#links.includes(link)) return false
    const counted = this.#isCongested(now, link) ? outcomes.filter(isLost => !isLost) : outcomes
    if (!quality.isLossy && counted.includes(true)) this.survey(now)
    for (const isLost of counted) quality.count(now, isLost)
    if (quality.isLossy && now - quality.lostAt >= quality.holdMs) this.survey(now)

    const before = this.#verdicts()
    this.#evaluateSilence(now, link)
    if (this.#state === 'surveying') this.#evaluateLoss(now, link)
    if (this.#state !== 'idle' && this.#rounds === 0) this.#endSurvey(now)
    return before !== this.#verdicts()
  }

  nextRound(): number {
    if (this.#rounds > 0) return this.#roundAt
    let next = Number.POSITIVE_INFINITY
    for (const { quality } of this.#links) {
      if (quality.verdict !== undefined || quality.overtakenAt <= this.#checkedAt) continue
      next = Math.min(next, quality.overtakenAt + LATE_MS + 2 * quality.peakMs)
    }
    return next
  }

  /** Returns the links to ping in the round that is due. The following round is at `nextAt`. */
  takeRound(now: number, nextAt: number): readonly KnetLink[] {
    if (this.#rounds === 0) this.#check(now)
    this.#roundAt = nextAt
    if (this.#links.some(link => link.heartbeat.inFlight >= IN_FLIGHT_MAX)) return []
    this.#rounds--
    return this.#links
  }

  #check(now: number): void {
    this.#checkedAt = now
    if (this.#links.length > 0) this.#request(now, CHECK_ROUNDS)
  }

  #request(now: number, rounds: number): void {
    this.#rounds = Math.max(this.#rounds, rounds)
    this.#roundAt = Math.max(this.#roundAt, now)
  }

  #enter(now: number, state: 'surveying' | 'confirming'): void {
    this.#state = state
    this.#surveyStartedAt = now
    this.#leftUnderLoad = undefined
    for (const { quality } of this.#links) quality.resetCounts()
    this.#request(now, SURVEY_ROUNDS)
  }

  #verdicts(): string {
    return this.#links.map(({ quality }) => quality.verdict).join()
  }

  /** Whether a full queue explains loss on this link. Such loss would follow the traffic to another link. */
  #isCongested(now: number, { quality }: KnetLink): boolean {
    if (!this.#bulk.mayBeQueued(now)) return false
    // rule: congestion-is-remembered
    if (now < this.#congestedUntil) return true
    // rule: queueing-explains-loss
    return this.#links.some(other => quality.queuedMs > 2 * other.quality.queuedMs + QUEUED_MS)
  }

  /** Finds the links that have stopped answering, although `answering` has not. */
  #evaluateSilence(now: number, answering: KnetLink): void {
    const { confirmedAt } = answering.heartbeat
    if (now - (answering.quality.silentAt ?? now) > answering.pingTimeoutMs) answering.quality.silentAt = undefined
    // rule: queueing-explains-silence
    if (this.#bulk.mayBeQueued(now)) return
    // rule: loss-explains-silence
    const needed = now - answering.quality.lostAt < HOLD_MS ? SILENT_PINGS_WITH_LOSS : SILENT_PINGS
    for (const link of this.#links) {
      const { heartbeat, quality } = link
      if (link === answering || heartbeat.inFlightSince > confirmedAt) continue
      quality.overtakenAt = Math.min(quality.overtakenAt, now)
      // A peer that resumes reads one socket before the other, so only pings sent after its first pong are evidence.
      // rule: silence-needs-later-pings
      if (confirmedAt < quality.overtakenAt + SILENT_MS + 2 * quality.peakMs) continue
      if (heartbeat.inFlight < needed) continue
      if (quality.verdict === undefined) this.#log('info', 'KNET', `${this.#name(link)} is avoided reason=silent`)
      // rule: avoid-silent-link
      quality.silentAt = now
      answering.quality.silentAt = undefined
    }
  }

  #evaluateLoss(now: number, link: KnetLink): void {
    const { quality } = link
    if (quality.isLossy) return
    const better = this.#links.filter(({ quality: other }) => {
      // rule: swap-needs-more-loss
      const margin = other.isLossy ? SWAP_MARGIN : MARGIN
      // The other link's latest pings may still be in flight, but it must not be silent.
      return 2 * other.answered > quality.answered && quality.lost >= LOSS_FACTOR * other.lost + margin
    })
    const best = better.find(other => !other.quality.isLossy) ?? better[0]
    if (best === undefined) return
    // rule: avoid-lossy-link
    quality.isLossy = true
    quality.loss = lossShare(quality.lost, quality.answered)
    // rule: lossy-link-is-held
    quality.holdMs = now - quality.recoveredAt < HOLD_MAX_MS ? Math.min(HOLD_MAX_MS, 2 * quality.holdMs) : HOLD_MS
    this.#log('warning', 'KNET', `${this.#name(link)} is avoided reason=lossy loss=${quality.loss / 10}%`)
    if (best.quality.isLossy) this.#recover(now, best, 'least-loss')
    this.#enter(now, 'confirming')
    if (this.#bulk.mayBeQueued(now)) this.#leftUnderLoad = link
  }

  #endSurvey(now: number): void {
    for (const link of this.#links) {
      const { quality } = link
      if (!quality.isLossy) continue
      if (link === this.#leftUnderLoad && quality.lostAt - this.#surveyStartedAt < DRAIN_MS) {
        this.#congestedUntil = now + CONGESTION_MS
        this.#recover(now, link, 'congestion')
      } else if (quality.lost > 0) quality.loss = lossShare(quality.lost, quality.answered)
      else if (now - quality.lostAt >= quality.holdMs) this.#recover(now, link, 'no-loss')
    }
    this.#state = 'idle'
    this.#nextSurvey = 2 * now - this.#surveyStartedAt
  }

  #recover(now: number, link: KnetLink, reason: 'no-loss' | 'least-loss' | 'congestion'): void {
    link.quality.isLossy = false
    link.quality.recoveredAt = now
    this.#log('notice', 'KNET', `${this.#name(link)} is no longer avoided reason=${reason}`)
  }

  #name(link: KnetLink): string {
    return `link: host: ${this.#nodeId} link: ${link.number}`
  }
}
