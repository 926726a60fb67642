// Checks the token rules T1 - T7 on every visit. Input: the token as a processor accepts and forwards it, the
// processor's aru and highest received number, and the messages it numbers and frees. Output: violations in the shared
// model. State is kept per ring for ring-wide rules, and otherwise per processor and ring. A visit allocates no memory.

import { type OrfToken, RETRANSMIT_ENTRIES_MAX, sameRingId } from '../../base/wire/generation.js'
import { visitShare } from '../../engine/totem/ordering/adaptive-window.js'
import { FORWARDS_FLAG } from '../../engine/totem/ordering/forwarding.js'
import type { TotemParameters } from '../../engine/totem/parameters.js'
import { seqLess, seqLessOrEqual, seqNext } from '../../engine/totem/sequence.js'
import type { RingIdentity } from '../../engine/totem/types.js'
import type { Process, TraceModel } from './model.js'

/** The parameters that the rules depend on. */
export type TokenLimits = Pick<TotemParameters, 'maxMessages' | 'windowSize' | 'missCountConst'>
type ConfiguredLimits = TokenLimits & Pick<TotemParameters, 'windowOffer'> & { readonly repeatsEarly?: boolean }

/** A timeout can replace `miss_count_const`, but it starts at one visit and is checked at a later one. */
const TIMED_MISS_COUNT = 2

/** Derives the limits from the nodes' configurations. If their window sizes differ, no window limit applies. */
export function tokenLimits(configured: readonly ConfiguredLimits[]): TokenLimits {
  const windows = configured.map(({ windowSize, windowOffer }) => windowOffer || windowSize)
  return {
    maxMessages: Math.max(
      ...configured.map(({ maxMessages, windowOffer }) => Math.max(maxMessages, visitShare(windowOffer))),
    ),
    windowSize: Math.min(...windows) === Math.max(...windows) ? windows[0]! : Number.POSITIVE_INFINITY,
    missCountConst: Math.min(
      ...configured.map(({ missCountConst, repeatsEarly }) =>
        repeatsEarly ? Math.min(missCountConst, TIMED_MISS_COUNT) : missCountConst,
      ),
    ),
  }
}

/** The ring-wide state of a token, independent of its current holder. */
class TokenTrace {
  readonly nodeId: number
  readonly seq: number
  /** The processes that have accepted the token. */
  readonly processes: Process[] = []
  /** The token sequence number of the most recently accepted token. */
  tokenSeq = 0
  /** Highest message number that the token has carried. */
  messageSeq = 0

  constructor(nodeId: number, seq: number) {
    this.nodeId = nodeId
    this.seq = seq
  }
}

/** One processor's token visits on the ring that it is on or is forming. */
class Visits {
  trace: TokenTrace | null = null
  /** The number of tokens that the processor has accepted on this ring. */
  count = 0
  tokenAru = 0
  previousTokenAru = 0
  /** The processor's own aru when the token last left it. */
  aru = 0
  hasAru = false
  /** Messages numbered in this visit, and the first and last of them. */
  numbered = 0
  firstNumbered = 0
  lastNumbered = 0
  /** Frames sent along the ring in this visit. */
  forwarded = 0
  /** A circular buffer of the token's message number at recent visits. The current visit is at `count - 1`. */
  readonly carried: Uint32Array
  /** The retransmit requests that the token carried on arrival. */
  readonly requests = new Uint32Array(RETRANSMIT_ENTRIES_MAX)
  requestCount = 0

  constructor(missCountConst: number) {
    this.carried = new Uint32Array(missCountConst)
  }

  enter(trace: TokenTrace): void {
    this.trace = trace
    this.count = 0
    this.hasAru = false
  }

  /** Whether the token arrived with a retransmit request for this message. */
  came(seq: number): boolean {
    for (let i = 0; i < this.requestCount; i++) if (this.requests[i] === seq) return true
    return false
  }
}

function keyOf(nodeId: number, seq: number): string {
  return `${nodeId}.${seq}`
}

export class TokenChecker {
  readonly #model: TraceModel
  readonly #limits: TokenLimits
  readonly #traces: Map<string, TokenTrace> = new Map()
  #lastTrace: TokenTrace | null = null
  /** The token visits of each process, by process index. */
  readonly #visits: Visits[] = []

  constructor(model: TraceModel, limits: TokenLimits) {
    this.#model = model
    this.#limits = limits
  }

  /** Checks the token on arrival, before the processor modifies it. */
  accepted(process: Process, ringNodeId: number, token: OrfToken): void {
    const visits = this.#visitsOf(process)
    let trace = this.#trace(ringNodeId, token.ring.seq)
    if (visits.trace !== trace) {
      if (this.#isOver(trace)) trace = this.#begin(ringNodeId, token.ring.seq)
      visits.enter(trace)
      trace.processes.push(process)
    }
    if (trace.processes.length > 1 || visits.count > 0) {
      if (seqLessOrEqual(token.tokenSeq, trace.tokenSeq)) {
        this.#fail('T1', process, trace, `accepted token ${token.tokenSeq}, token ${trace.tokenSeq} has been accepted`)
      }
      if (seqLess(token.seq, trace.messageSeq)) {
        this.#fail('T2', process, trace, `got a token that goes back from ${trace.messageSeq} to ${token.seq}`)
      }
    }
    trace.tokenSeq = token.tokenSeq
    trace.messageSeq = token.seq
    visits.previousTokenAru = visits.tokenAru
    visits.tokenAru = token.aru
    visits.carried[visits.count % visits.carried.length] = token.seq
    visits.count++
    visits.numbered = 0
    visits.forwarded = 0
    visits.requestCount = Math.min(token.retransmitCount, RETRANSMIT_ENTRIES_MAX)
    for (let i = 0; i < visits.requestCount; i++) visits.requests[i] = token.retransmitSeqs[i]!
  }

  /** Records that the processor assigned `seq` to one of its own messages. */
  numbered(process: Process, seq: number): void {
    const visits = this.#visitsOf(process)
    if (visits.numbered++ === 0) visits.firstNumbered = seq
    visits.lastNumbered = seq
  }

  /** Records that the processor sent a frame, or a part of one, to its successor only. */
  forwarded(process: Process): void {
    const visits = this.#visitsOf(process)
    visits.forwarded = Math.min(visits.forwarded + 1, visits.numbered)
  }

  /**
   * Checks the token before it is forwarded. The processor has all messages up to `aru` and none above `high`.
   * `multicasts` counts the messages sent in this visit, including retransmissions.
   */
  sent(process: Process, token: OrfToken, aru: number, high: number, multicasts: number): void {
    const visits = this.#visitsOf(process)
    const { trace } = visits
    if (trace === null) return
    if (seqLessOrEqual(token.tokenSeq, trace.tokenSeq)) {
      this.#fail('T1', process, trace, `sent token ${token.tokenSeq} after token ${trace.tokenSeq}`)
    }
    if (seqLess(token.seq, trace.messageSeq)) {
      this.#fail('T2', process, trace, `sent a token that goes back from ${trace.messageSeq} to ${token.seq}`)
    }
    this.#checkMarks(process, trace, visits, aru, high)
    const { maxMessages, windowSize } = this.#limits
    if (visits.forwarded > 0) this.#checkForwarded(process, trace, visits, token)
    if (multicasts - visits.forwarded > maxMessages || visits.numbered > multicasts) {
      this.#fail('T5', process, trace, `sent ${multicasts} messages in a visit, ${visits.numbered} of them new`)
    }
    if (token.fcc > windowSize)
      this.#fail('T5', process, trace, `sent a token with ${token.fcc} messages in a rotation`)
    this.#checkRequests(process, trace, visits, token)
    trace.messageSeq = token.seq
    visits.aru = aru
    visits.hasAru = true
  }

  /** Checks that the processor may free the messages up to `seq` on its installed ring. */
  released(process: Process, seq: number): void {
    const visits = this.#visitsOf(process)
    const { trace } = visits
    const { view } = process
    if (trace === null || view === null) return
    if (seqLess(visits.tokenAru, seq) || (visits.count > 1 && seqLess(visits.previousTokenAru, seq))) {
      const arus = `${visits.previousTokenAru} and ${visits.tokenAru}`
      this.#fail('T4', process, trace, `released messages up to ${seq}; the last arus were ${arus}`)
    }
    if (view.ring.indexOf(seq) >= view.prefix) {
      this.#fail('T4', process, trace, `released message ${seq} before it was delivered`)
    }
    for (const other of view.ring.installers) {
      const theirs = this.#visits[other.index]
      if (!other.alive || theirs === undefined || theirs.trace !== trace || !theirs.hasAru) continue
      if (seqLess(theirs.aru, seq)) {
        this.#fail(
          'T4',
          process,
          trace,
          `released messages up to ${seq}, but ${other.nodeId} has them only up to ${theirs.aru}`,
        )
      }
    }
  }

  /**
   * The process's aru when it last forwarded this ring's token. Undefined if it has not, or has moved to another ring's
   * token.
   */
  receivedUpTo(process: Process, ring: RingIdentity): number | undefined {
    const visits = this.#visits[process.index]
    const trace = visits?.trace
    if (visits === undefined || !trace || trace.seq !== ring.seq || trace.nodeId !== ring.nodeId) return undefined
    return visits.hasAru ? visits.aru : undefined
  }

  /** T5 for a visit that forwards: the token allows it, and limits the frames. All new frames take that route. */
  #checkForwarded(process: Process, trace: TokenTrace, { forwarded, numbered }: Visits, token: OrfToken): void {
    const { maxMessages } = this.#limits
    const pairs = Math.floor((process.view?.ring.members.length ?? 0) / 2)
    const granted = Math.min((token.retransFlag >>> 8) & 0xff, pairs * maxMessages)
    const limit = (token.retransFlag & FORWARDS_FLAG) === 0 ? 0 : Math.max(granted, maxMessages)
    if (forwarded > limit || forwarded !== numbered) {
      this.#fail('T5', process, trace, `forwarded ${forwarded} of ${numbered} new messages, with a limit of ${limit}`)
    }
  }

  #checkMarks(process: Process, trace: TokenTrace, visits: Visits, aru: number, high: number): void {
    if (seqLess(high, aru)) this.#fail('T3', process, trace, `has everything up to ${aru}, and nothing above ${high}`)
    if (visits.numbered === 0) return
    const { firstNumbered, lastNumbered } = visits
    const missing = seqNext(aru)
    if (
      seqLess(high, lastNumbered) ||
      (seqLessOrEqual(firstNumbered, missing) && seqLessOrEqual(missing, lastNumbered))
    ) {
      const own = `${firstNumbered} to ${lastNumbered}`
      this.#fail('T3', process, trace, `does not count its own messages ${own} as received: aru ${aru}, high ${high}`)
    }
  }

  #checkRequests(process: Process, trace: TokenTrace, visits: Visits, token: OrfToken): void {
    const { missCountConst } = this.#limits
    if (token.retransmitCount > RETRANSMIT_ENTRIES_MAX) {
      this.#fail('T6', process, trace, `sent a token with ${token.retransmitCount} requests`)
      return
    }
    for (let i = 0; i < token.retransmitCount; i++) {
      const seq = token.retransmitSeqs[i]!
      if (seqLess(token.seq, seq)) this.#fail('T6', process, trace, `asks for ${seq}, the last message is ${token.seq}`)
      if (!sameRingId(token.retransmitRings[i]!, token.ring)) {
        this.#fail('T6', process, trace, `asks for ${seq} of a ring of sequence ${token.retransmitRings[i]!.seq}`)
      }
      if (visits.came(seq)) continue
      // The message must have been missing for missCountConst visits including this one, so the token already covered
      // it at the first of them.
      const first = visits.count - missCountConst
      if (first < 0 || seqLess(visits.carried[first % missCountConst]!, seq)) {
        this.#fail('T7', process, trace, `asks for ${seq}, which it has missed for fewer than ${missCountConst} visits`)
      }
    }
  }

  #visitsOf(process: Process): Visits {
    let visits = this.#visits[process.index]
    if (visits === undefined) {
      visits = new Visits(this.#limits.missCountConst)
      this.#visits[process.index] = visits
    }
    return visits
  }

  #trace(nodeId: number, seq: number): TokenTrace {
    const last = this.#lastTrace
    if (last !== null && last.seq === seq && last.nodeId === nodeId) return last
    const trace = this.#traces.get(keyOf(nodeId, seq)) ?? this.#begin(nodeId, seq)
    this.#lastTrace = trace
    return trace
  }

  #begin(nodeId: number, seq: number): TokenTrace {
    const trace = new TokenTrace(nodeId, seq)
    this.#traces.set(keyOf(nodeId, seq), trace)
    this.#lastTrace = trace
    return trace
  }

  /**
   * Whether all processes have left the ring. The same id then denotes a new ring, and C3 decides whether that is
   * legal.
   */
  #isOver(trace: TokenTrace): boolean {
    for (const process of trace.processes) {
      if (process.alive && this.#visits[process.index]!.trace === trace) return false
    }
    return trace.processes.length > 0
  }

  #fail(property: string, process: Process, trace: TokenTrace, text: string): void {
    this.#model.failOnRing(property, process, trace, text)
  }
}
