// Chooses between direct sends and forwarding (forwarding.ts), by measuring the ring's throughput with each. Forwarding
// wins if the senders' links are the limit. It loses to a slow member, which direct sends bypass, and where processors
// are the limit. It runs on the representative. In: rotations with bulk data. Out: the mode, and the size of a visit.
//
//   direct --> trial --> forwarding <--> recheck
//      ^---------+-----------+--------------+

import type { ForwardingVerdict } from '../events.js'
import type { TotemParameters } from '../parameters.js'
import { partCount } from './frame-parts.js'

export type ForwardingPhase = 'direct' | 'trial' | 'forwarding' | 'recheck'

export interface Rotation {
  ms: number
  /** The shortest rotation of this ring, which is its delay without queueing. */
  baseMs: number
  frames: number
  bytes: number
}

/** A throughput sample covers at least this time, and whole rotations. */
export const SAMPLE_MS = 100
/** Forwarding must be this much faster, because it delays delivery at the last members. */
const GAIN_MIN = 1.2
/** The first visit of a trial is small, because a member may have a very slow link. */
const FIRST_VISIT_BYTES = 20 << 10
const GROWTH_MAX = 8
/** A visit must fit into a transport's backlog for one path, 4 MiB with headers. */
const VISIT_BYTES_MAX = 3.5 * (1 << 20)
export const VISIT_FRAMES_MAX = 255
/** The slower mode is measured again after this multiple of the time that it cost. It grows while the result holds. */
const PAUSE_FACTOR_MIN = 16
const PAUSE_FACTOR_MAX = 256
const PAUSE_MAX_MS = 60_000
/** After a trial has lost frames, the next one waits for at least this many token timeouts of load. */
const FAILED_TRIAL_PAUSE_TOKENS = 10
/** A recheck takes at least this many base rotations, so that delay does not hide the rate of the links. */
const RECHECK_BASE_ROTATIONS = 8

/** The frame times for which the sender is idle in each rotation, while its last part travels to the last member. */
function idleFrames(netMtu: number, members: number): number {
  return (members - 2) / partCount(netMtu, members)
}

/**
 * The most frames that a member forwards in one visit. It grows with the idle time, which stays at about a tenth of
 * the rotation. A direct visit still takes longer.
 */
export function forwardedVisitMax({ maxMessages, netMtu }: TotemParameters, members: number): number {
  const frames = maxMessages * Math.ceil((idleFrames(netMtu, members) + 1) / 2)
  return Math.min(frames, Math.floor(VISIT_BYTES_MAX / netMtu), VISIT_FRAMES_MAX)
}

export class ForwardingControl {
  phase: ForwardingPhase = 'direct'
  readonly #members: number
  readonly #report: (verdict: ForwardingVerdict) => void
  #forwardedLimit = 0
  #recheckLimit = 0
  /** Half the limit at the last loss. It rises again after a long time without one. */
  #ceiling = VISIT_FRAMES_MAX
  /** The last sample of each mode, in bytes per ms. */
  #directRate = 0
  #forwardedRate = 0
  #wasSlow = false
  #previousPhase: ForwardingPhase = 'direct'
  /** The time with bulk data in this phase, and the time after which the other mode is measured. */
  #phaseMs = 0
  #pauseMs: number
  #phaseBytes = 0
  #pauseFactor = PAUSE_FACTOR_MIN
  #sample = emptySample()

  constructor(members: number, pauseMs: number, report: (verdict: ForwardingVerdict) => void) {
    this.#members = members
    this.#pauseMs = pauseMs
    this.#report = report
  }

  get forwards(): boolean {
    return this.phase === 'trial' || this.phase === 'forwarding'
  }

  /** The number of frames that takes the place of `max_messages`; 0 if that applies. */
  get limit(): number {
    return this.forwards ? this.#forwardedLimit : this.phase === 'recheck' ? this.#recheckLimit : 0
  }

  /** A member lacks a message. A forwarded frame that is lost is missing on all later members, too. */
  lost(wasForwarding: boolean): void {
    if (this.phase === 'forwarding' && wasForwarding) this.#ceiling = Math.ceil(this.#forwardedLimit / 2)
    // rule: loss-ends-forwarding
    if (this.phase !== 'direct') this.#fallBack('loss', SAMPLE_MS)
    else this.#sample = emptySample()
  }

  /** Forwarded frames are still missing after a further rotation. The next trial would use the same relay. */
  relayFailed({ tokenTimeoutMs }: TotemParameters): void {
    this.lost(true)
    // rule: failed-relay-postpones-trial
    if (this.#previousPhase === 'trial')
      this.#pauseMs = Math.max(this.#pauseMs, FAILED_TRIAL_PAUSE_TOKENS * tokenTimeoutMs)
  }

  /** There was no bulk data for a long time, and the links may have changed. */
  idle(parameters: TotemParameters): void {
    if (this.phase === 'forwarding') this.#forwardedLimit = this.#firstLimit(parameters)
    else this.stop()
  }

  stop(): void {
    if (this.phase !== 'direct') this.#enter('direct', 0)
  }

  add(rotation: Readonly<Rotation>, parameters: TotemParameters): void {
    // A rotation is also long if more members start to send, but then it carries more.
    const hasStalled =
      rotation.ms >= parameters.tokenRetransmitMs && rotation.bytes / rotation.ms < this.#forwardedRate / 4
    if (this.phase === 'forwarding' && hasStalled) {
      this.lost(true)
      return
    }
    const sample = this.#sample
    sample.ms += rotation.ms
    sample.frames += rotation.frames
    sample.bytes += rotation.bytes
    sample.rotations++
    this.#phaseMs += rotation.ms
    this.#phaseBytes += rotation.bytes
    const isGrowing = this.forwards && this.#resize(rotation, parameters)
    if (sample.ms < SAMPLE_MS) return
    this.#sample = emptySample()
    if (this.forwards) this.#evaluateForwarded(sample, isGrowing, rotation.baseMs, parameters)
    else this.#evaluateDirect(sample, rotation.baseMs, parameters)
  }

  /** Sizes the visits so that a rotation stays well within the token's timers. Returns true if they at least double. */
  #resize({ ms, frames }: Readonly<Rotation>, parameters: TotemParameters): boolean {
    const budgetMs = Math.min(0.75 * parameters.tokenRetransmitMs, parameters.tokenTimeoutMs / 5)
    const before = this.#forwardedLimit
    // rule: forwarded-visit-fits-timers
    const factor = Math.min(budgetMs / ms, frames < before ? 1 : GROWTH_MAX)
    // Bursts that are longer than those of direct sends may overflow the queue of a switch port.
    // rule: trial-keeps-burst-size
    const burst = Math.max(parameters.maxMessages, this.phase === 'trial' ? 0 : this.#ceiling)
    const most = Math.min(forwardedVisitMax(parameters, this.#members), burst)
    this.#forwardedLimit = Math.max(1, Math.min(Math.floor(before * factor), most))
    return this.#forwardedLimit >= 2 * before
  }

  #evaluateDirect({ ms, bytes, rotations }: Sample, baseMs: number, parameters: TotemParameters): void {
    // A stall during a recheck must not make any rate of forwarding look good.
    this.#directRate = Math.max(bytes / ms, this.phase === 'recheck' ? this.#directRate / 2 : 0)
    if (this.phase === 'recheck') {
      if (this.#pauseFactor === PAUSE_FACTOR_MAX) this.#ceiling = Math.min(2 * this.#ceiling, VISIT_FRAMES_MAX)
      if (this.#forwardedRate >= GAIN_MIN * this.#directRate) this.#enter('forwarding', ms)
      else this.#fallBack('notFaster', ms)
      return
    }
    // rule: delay-prevents-forwarding
    const isLimitedByDelay = ms < 2 * rotations * baseMs
    if (this.#phaseMs < this.#pauseMs || isLimitedByDelay) return
    // rule: trial-starts-small
    this.#forwardedLimit = this.#firstLimit(parameters)
    this.#enter('trial', 0)
  }

  #evaluateForwarded(sample: Sample, isGrowing: boolean, baseMs: number, parameters: TotemParameters): void {
    const { ms, bytes, frames, rotations } = sample
    // Small visits leave the links idle, so judge them by what large ones could reach.
    const busyShare = frames / (frames + rotations * idleFrames(parameters.netMtu, this.#members))
    const rate = bytes / (isGrowing ? Math.max(0, ms - rotations * baseMs) * busyShare : ms)
    // rule: forwarding-must-be-faster
    const isSlow = rate < GAIN_MIN * this.#directRate
    // One slow sample is usually a process that waited for a CPU.
    const hasLost = isSlow && (this.#wasSlow || this.phase === 'trial')
    this.#wasSlow = isSlow
    // A trial that was about as fast, perhaps because its code was not compiled yet, has cost little.
    if (hasLost) this.#fallBack('notFaster', Math.max(SAMPLE_MS, this.#phaseMs - this.#phaseBytes / this.#directRate))
    if (isSlow || isGrowing) return
    this.#forwardedRate = rate
    if (this.phase === 'trial') {
      this.#pauseFactor = PAUSE_FACTOR_MIN
      this.#enter(
        'forwarding',
        Math.max(SAMPLE_MS, (this.#firstLimit(parameters) * parameters.netMtu) / this.#directRate),
      )
      this.#report('faster')
    } else if (this.#phaseMs >= this.#pauseMs) {
      // A full direct visit can take seconds.
      const recheckBytes = this.#directRate * Math.max(SAMPLE_MS, RECHECK_BASE_ROTATIONS * baseMs)
      const limit = Math.max(this.#firstLimit(parameters), Math.floor(recheckBytes / parameters.netMtu))
      this.#recheckLimit = limit < Math.min(parameters.maxMessages, VISIT_FRAMES_MAX) ? limit : 0
      this.#enter('recheck', 0)
    }
  }

  #firstLimit(parameters: TotemParameters): number {
    return Math.min(Math.ceil(FIRST_VISIT_BYTES / parameters.netMtu), forwardedVisitMax(parameters, this.#members))
  }

  #fallBack(verdict: ForwardingVerdict, costMs: number): void {
    if (this.phase !== 'trial') this.#pauseFactor = PAUSE_FACTOR_MIN
    this.#enter('direct', costMs)
    this.#report(verdict)
  }

  /** `costMs` is the time that it takes to measure the other mode. */
  #enter(phase: ForwardingPhase, costMs: number): void {
    this.#previousPhase = this.phase
    this.phase = phase
    this.#phaseMs = 0
    this.#phaseBytes = 0
    this.#sample = emptySample()
    this.#pauseMs = Math.min(this.#pauseFactor * costMs, PAUSE_MAX_MS)
    if (costMs > 0) this.#pauseFactor = Math.min(4 * this.#pauseFactor, PAUSE_FACTOR_MAX)
  }
}

interface Sample {
  ms: number
  frames: number
  bytes: number
  rotations: number
}

function emptySample(): Sample {
  return { ms: 0, frames: 0, bytes: 0, rotations: 0 }
}
