// Sends bulk data along the ring, as in LCR (Guerraoui et al. 2010): a sender passes each frame to its successor only,
// and each member forwards it ahead of the token. Every link then carries a frame once, instead of the sender's link
// once for each member. Only the route changes: a forwarded frame is an ordinary multicast with the next member as its
// target, and retransmissions and RECOVERY use direct sends.
// In: tokens, frames. Out: frames to the successor, and the mode in the token, which forwarding-control.ts chooses.
// It is opt-in, because a relay cannot recall data from a queue outside its host (docs/reference/network.md).

import type { McastHeader, OrfToken } from '../../../base/wire/generation.js'
import { writeTarget } from '../../../base/wire/generation3.js'
import type { RingEnvironment } from '../environment.js'
import type { Frame } from '../frame.js'
import { seqLess } from '../sequence.js'
import {
  ForwardingControl,
  forwardedVisitMax,
  type Rotation,
  SAMPLE_MS,
  VISIT_FRAMES_MAX,
} from './forwarding-control.js'
import { FrameParts, isPart, partCount } from './frame-parts.js'
import type { ReceiveLog } from './receive-log.js'
import { SORT_QUEUE_SIZE } from './sort-queue.js'

/** In `retrans_flg` of a token after RECOVERY: senders forward. The byte above has the limit of a visit, or 0. */
export const FORWARDS_FLAG = 2
/** A member's configuration no longer allows forwarding. */
const VETO_FLAG = 4
const LIMIT_SHIFT = 8
/** A sender with less than this keeps the direct path and its latency. Three frames are more than one of 64 KiB. */
const BULK_BYTES = 16 << 10
const BACKLOG_FRAMES_MIN = 3
/** After this time without bulk data, the measurements may be out of date. */
const STALE_MS = 10_000
/** If a token was lost behind forwarded frames, the next ring sends directly for this many token timeouts of load. */
const PAUSE_AFTER_TOKEN_LOSS = 30
/** Another member's frame waits for this node's link for at most this share of the token timeout: a whole rotation. */
const RELAY_WAIT_TOKENS = 1 / 5
/** A relay leaves retransmissions to the senders for this many visits, enough to request and resend the largest one. */
const RELAY_REST_VISITS = 24

export class Forwarding {
  /** True if this visit's new frames go to the successor only. */
  isActive = false
  /** The bytes that this node has sent to its successor only, its own included. */
  sentBytes = 0
  readonly #environment: RingEnvironment
  readonly #log: ReceiveLog
  readonly #parts = new FrameParts()
  /** 0 unless all members have offered forwarding. */
  #successor = 0
  #members = 0
  /** Set on the representative. */
  #control: ForwardingControl | undefined
  readonly #rotation: Rotation = { ms: 0, baseMs: 0, frames: 0, bytes: 0 }
  /** When the token started its rotation; undefined while it is held. */
  #startedAt: number | undefined
  #visitedAt = 0
  #bulkAt = 0
  #visits = 0
  /** The number of the visit in or after which a frame was last forwarded. */
  #forwardedIn = Number.NEGATIVE_INFINITY
  /** The token's seq at the start of the last visit, and of the one before. */
  #lastSeq = 0
  #earlierSeq = 0
  /** The token's seq after the last rotation that could forward, until all members have received that much. */
  #inFlightSeq: number | undefined
  /** True if this rotation waits for those frames: it is direct, and has one frame per visit. */
  #isWaiting = false
  #pausedUntil = Number.NEGATIVE_INFINITY

  constructor(environment: RingEnvironment, log: ReceiveLog) {
    this.#log = log
    this.#environment = environment
  }

  /** The multicasts of 1.4 and 2.4 cannot name a target. */
  get isOffered(): boolean {
    const { timers, wire } = this.#environment
    return timers.parameters.forwardsBulk && wire.name === '3'
  }

  /** True if frames were forwarded in the last two rotations. */
  get wasBusy(): boolean {
    return this.#visits - this.#forwardedIn <= 1
  }

  /**
   * True if this node retransmits only its own frames, because its link may be the one that lost the others. This
   * ends in any case, since a sender may be unable to reach the member that lacks them.
   */
  get hasRelayed(): boolean {
    // rule: relay-does-not-retransmit
    return this.#visits - this.#forwardedIn <= RELAY_REST_VISITS
  }

  /** Starts a new ring. `nodeIds` are its members in ring order if all have offered forwarding, and otherwise empty. */
  begin(nodeIds: readonly number[]): void {
    const { nodeId, timers, event } = this.#environment
    const { now, parameters } = timers
    const mayBeCause = this.wasBusy || this.#control?.phase === 'trial'
    // rule: token-loss-pauses-forwarding
    if (mayBeCause && now - this.#visitedAt >= parameters.tokenTimeoutMs / 2) {
      this.#pausedUntil = now + PAUSE_AFTER_TOKEN_LOSS * parameters.tokenTimeoutMs
    }
    const members = this.#environment.wire.name === '3' ? nodeIds.length : 0
    this.#members = members
    this.#successor = members > 2 ? nodeIds[(nodeIds.indexOf(nodeId) + 1) % members]! : 0
    this.#control =
      members > 2 && nodeIds[0] === nodeId
        ? new ForwardingControl(members, this.#pausedUntil - now, verdict => event({ kind: 'forwarding', verdict }))
        : undefined
    // rule: recovery-is-direct
    this.isActive = false
    this.#rotation.baseMs = Number.POSITIVE_INFINITY
    this.#startedAt = undefined
    // rule: parts-end-with-ring
    this.#parts.clear()
    this.#inFlightSeq = undefined
    this.#isWaiting = false
    this.#visits = 0
    this.#forwardedIn = Number.NEGATIVE_INFINITY
  }

  /**
   * Starts the sending of new frames in a visit. `allowed` is the allowance for direct sends, and
   * `waiting` the backlog. Returns the allowance in the current mode.
   */
  visit(token: OrfToken, allowed: number, waiting: number): number {
    if (this.#successor === 0) return allowed
    const { now, parameters } = this.#environment.timers
    const rotationMs = now - (this.#startedAt ?? Number.NEGATIVE_INFINITY)
    this.#startedAt = now
    // The last rotations of RECOVERY are empty, even if a flood follows at once.
    this.#rotation.baseMs = Math.min(this.#rotation.baseMs, rotationMs)
    if (this.#log.isRecovering) return allowed
    if (this.#control !== undefined) this.#steer(this.#control, token, rotationMs)
    // rule: member-vetoes-forwarding
    if (!parameters.forwardsBulk && this.#visits >= 2) token.retransFlag = VETO_FLAG
    this.#visits++
    this.#visitedAt = now
    this.isActive = false
    // rule: light-traffic-is-direct
    if (waiting < BACKLOG_FRAMES_MIN || waiting * parameters.netMtu < BULK_BYTES) return allowed
    const wanted = (token.retransFlag >>> LIMIT_SHIFT) & VISIT_FRAMES_MAX
    if (wanted === 0 || allowed === 0) return allowed
    // rule: token-allows-forwarding
    this.isActive = (token.retransFlag & FORWARDS_FLAG) !== 0
    const { maxMessages } = parameters
    // rule: forwarded-visit-grows
    const limit = Math.min(wanted, this.isActive ? forwardedVisitMax(parameters, this.#members) : maxMessages)
    const share = Math.min(limit, Math.ceil((allowed * limit) / maxMessages))
    // An adaptive window can allow more than `max_messages`.
    return limit < maxMessages ? share : Math.max(share, allowed)
  }

  tokenHeld(): void {
    this.#startedAt = undefined
  }

  tokenReleased(): void {
    if (this.#visits > 0) this.#startedAt ??= this.#environment.timers.now
  }

  /** Sends a frame of this node. */
  send(frame: Frame): void {
    const count = partCount(frame.len, this.#members)
    if (count === 1) this.#pass(frame, frame.originNodeId)
    else for (let i = 0; i < count; i++) this.#pass(this.#parts.cut(frame, i, count), frame.originNodeId)
  }

  /** Stores a multicast that has a target. While the ring is operational, a new one is also passed on. */
  receive(header: McastHeader, buf: Uint8Array, off: number, len: number, isOperational: boolean): void {
    const log = this.#log
    const { seq, nodeId: origin } = header
    const { nodeId, wire } = this.#environment
    // rule: forward-only-new-frames
    if (log.queue.has(seq) || !log.queue.inRange(seq)) return
    const passesOn = isOperational && header.targetNodeId === nodeId
    if (isPart(header)) {
      const part = this.#parts.add(header, buf, off, len)
      if (part !== undefined && passesOn) this.#pass(part, origin)
      const whole = this.#parts.completed
      if (whole === undefined) return
      log.add(header, wire.header.foreign, whole.buf, whole.off, whole.len)
    } else log.add(header, wire.header.foreign, buf, off, len)
    const frame = log.queue.get(seq)!
    // A retransmission of the stored frame goes to all members.
    // rule: stored-frame-has-no-target
    writeTarget(frame.buf, frame.off, 0)
    if (passesOn && !isPart(header)) this.#pass(frame, origin)
  }

  #pass({ buf, off, len }: Frame, originNodeId: number): void {
    const successor = this.#successor
    this.#forwardedIn = this.#visits
    // rule: forward-until-origin
    if (successor !== 0 && successor !== originNodeId) {
      writeTarget(buf, off, successor)
      this.sentBytes += len
      const { lower, nodeId, timers } = this.#environment
      const waitMs = originNodeId === nodeId ? 0 : RELAY_WAIT_TOKENS * timers.parameters.tokenTimeoutMs
      if (lower.forward === undefined) lower.unicast(successor, buf, off, len)
      else lower.forward(successor, buf, off, len, waitMs)
      // rule: sent-frame-has-no-target
      writeTarget(buf, off, 0)
    }
  }

  /** Measures the rotation that ends with this token, and writes the mode of the next one. */
  #steer(control: ForwardingControl, token: OrfToken, rotationMs: number): void {
    const { now, parameters } = this.#environment.timers
    // Members that have not installed the ring yet still use the token's field.
    if (this.#visits >= 2) {
      const isVetoed = (token.retransFlag & VETO_FLAG) !== 0
      if (control.forwards && !this.#isWaiting) this.#inFlightSeq = token.seq
      const isInFlight = this.#inFlightSeq !== undefined && seqLess(token.aru, this.#inFlightSeq)
      if (!isInFlight) this.#inFlightSeq = undefined
      if (isVetoed) control.stop()
      else if (this.#isWaiting) {
        if (isInFlight) control.relayFailed(parameters)
      } else if (seqLess(token.aru, this.#earlierSeq)) control.lost(this.wasBusy)
      else if (Number.isFinite(rotationMs) && this.#measure(token, rotationMs, control.forwards)) {
        this.#bulkAt = now
        control.add(this.#rotation, parameters)
      }
      if (now - this.#bulkAt >= STALE_MS) control.idle(parameters)
      // Deliveries stall behind a lost frame for several rotations, and a full one can take seconds.
      // rule: short-rotations-until-arrival
      this.#isWaiting = isInFlight && control.phase !== 'forwarding'
      if (this.#isWaiting) token.retransFlag = 1 << LIMIT_SHIFT
      else token.retransFlag = (control.limit << LIMIT_SHIFT) | (control.forwards ? FORWARDS_FLAG : 0)
    }
    this.#earlierSeq = this.#lastSeq
    this.#lastSeq = token.seq
  }

  /** Fills in `#rotation`. Returns true if it carried bulk data in the mode that is being measured. */
  #measure(token: OrfToken, ms: number, forwards: boolean): boolean {
    const rotation = this.#rotation
    rotation.ms = ms
    rotation.frames = Math.min((token.seq - this.#lastSeq) >>> 0, SORT_QUEUE_SIZE)
    rotation.bytes = 0
    if (rotation.frames === 0 || (forwards && this.#forwardedIn !== this.#visits)) return false
    for (let i = 1; i <= rotation.frames; i++)
      rotation.bytes += this.#log.queue.get((this.#lastSeq + i) >>> 0)?.len ?? 0
    // Frames may be half empty. A single one is bulk data, too, if it takes long enough for a backlog to build up.
    return forwards || (rotation.bytes >= BULK_BYTES / 2 && (token.backlog >= BACKLOG_FRAMES_MIN || ms >= SAMPLE_MS))
  }
}
