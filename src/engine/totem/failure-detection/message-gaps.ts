// The part of `remove_slow_nodes` that finds a node whose path drops large packets. The token still passes, so
// slow-nodes.ts sees no stall, but no later message becomes safe. In: the detector's probe timer, and reports on which
// nodes have the missing message. Out: this node's reports, and the nodes to remove.
//
// Example: nodes 1, 2 and 3. Only 3 lacks the message, or only 3 has it. Nodes 1 and 2 exchange reports of the same
// size, and remove 3 if those arrive. Otherwise all paths are affected, and no node is removed.

import { Feature, type MergeDetect, Probe, type Processor, sameRingId } from '../../../base/wire/generation.js'
import { PROBE_BYTES_MAX } from '../control-messages.js'
import type { Membership } from '../membership/membership.js'
import type { Ordering } from '../ordering/ordering.js'
import { seqNext } from '../sequence.js'

/** Reports start when the ring's aru has not risen for this many token visits. */
const REPORT_VISITS = 3
/** A verdict needs this many. Ordinary loss does not hit every retransmission in them. */
const VERDICT_VISITS = 24
/** A verdict also waits for this node's third report, which is two probe intervals after the first. */
const VERDICT_REPORTS = 3
/** Shorter than that wait, so that a node that gets the message late does not count for both sides. */
const REPORT_VALID_MS = 150
/** The length of a report without padding. */
const REPORT_BYTES = 37
/** A gap that no removal can close is reported this many times. */
const REPORTS_MAX = 100

interface Gap {
  /** The first message that some member lacks. */
  readonly seq: number
  readonly since: number
  reports: number
  /** The length of the message; 0 if this node lacks it. */
  readonly length: number
  /** The same, as reported by each peer. */
  readonly lengths: Map<Processor, number>
  /** When each peer's last padded report arrived. */
  readonly paddedAt: Map<Processor, number>
}

export interface GapVerdict {
  readonly nodes: readonly Processor[]
  /** When this node noticed the gap. */
  readonly since: number
}

export class MessageGaps {
  readonly #self: Processor
  readonly #membership: Membership
  readonly #ordering: Ordering
  #gap: Gap | undefined

  constructor(self: Processor, membership: Membership, ordering: Ordering) {
    this.#self = self
    this.#membership = membership
    this.#ordering = ordering
  }

  reportCame(sender: Processor, { ring, values = [] }: MergeDetect, now: number): void {
    const [seq, length = 0] = values
    const gap = this.#gap
    if (gap === undefined || seq !== gap.seq || !sameRingId(ring, this.#membership.ring)) return
    if ((gap.lengths.get(sender) ?? length) !== length) gap.reports = 0
    gap.lengths.set(sender, length)
    if (values.length > 2) gap.paddedAt.set(sender, now)
  }

  /** Called once per probe interval. While there is a gap, it removes nodes or sends this node's report. */
  examine(now: number): void {
    const gap = this.#currentGap(now)
    this.#gap = gap
    if (gap === undefined || ++gap.reports > REPORTS_MAX) return
    const { history } = this.#ordering
    const { messages, ring } = this.#membership
    const { seq, length } = gap
    // An idle ring would retransmit only once per hold time.
    if (history.stuckVisits < VERDICT_VISITS) messages.sendHoldCancel(ring)
    const isDue = history.stuckVisits >= VERDICT_VISITS && gap.reports >= VERDICT_REPORTS
    const outvoted = isDue ? this.#outvoted(gap, now) : []
    if (outvoted.length > 0) {
      this.#membership.removeSlow(outvoted)
      return
    }
    messages.multicastProbe(ring, Probe.gapReport, [seq, length])
    const messageBytes = Math.max(length, ...gap.lengths.values())
    if (messageBytes > 0) messages.multicastProbe(ring, Probe.gapReport, [seq, length, ...padding(messageBytes)])
  }

  /** Called when the ring is abandoned. Returns the nodes on the other side of a lasting gap, if any. */
  close(): GapVerdict | undefined {
    const gap = this.#gap
    this.#gap = undefined
    return gap !== undefined && gap.reports > 1 ? { nodes: otherSide(gap), since: gap.since } : undefined
  }

  #currentGap(now: number): Gap | undefined {
    const { history, log } = this.#ordering
    const membership = this.#membership
    const { state, features } = membership
    if (history.stuckVisits < REPORT_VISITS || (state !== 'operational' && state !== 'recovery')) return undefined
    const seq = seqNext(history.previousAru)
    if (!log.queue.inRange(seq) || features.without(membership.candidates(), Feature.slowNodes).length > 0)
      return undefined
    const length = log.queue.get(seq)?.len ?? 0
    if (this.#gap?.seq === seq && this.#gap.length === length) return this.#gap
    return { seq, since: now, reports: 0, length, lengths: new Map(), paddedAt: new Map() }
  }

  /** Returns the nodes on the other side of the gap, if this node's side can continue without them. */
  #outvoted(gap: Gap, now: number): Processor[] {
    const { lengths, paddedAt } = gap
    const { majority, members } = this.#membership
    const others = otherSide(gap)
    const alike = [...lengths.keys()].filter(peer => !others.includes(peer))
    // rule: large-reports-prove-paths
    const reachable = alike.filter(peer => now - (paddedAt.get(peer) ?? Number.NEGATIVE_INFINITY) < REPORT_VALID_MS)
    return majority.isHeldBy(members) && majority.lackForRemoval([this.#self, ...reachable]) === undefined ? others : []
  }
}

/** Returns the peers that lack the message if this node has it, and those that have it otherwise. */
function otherSide({ lengths, length }: Gap): Processor[] {
  return [...lengths.keys()].filter(peer => (lengths.get(peer) === 0) !== (length === 0))
}

/** Values that bring a report to the length of a message, and that knet cannot compress. */
function padding(messageBytes: number): number[] {
  const length = Math.max(1, Math.floor((Math.min(messageBytes, PROBE_BYTES_MAX) - REPORT_BYTES) / 4))
  return Array.from({ length }, (_, i) => Math.imul((i + 1) ** 2, 0x9e3779b1) >>> 0)
}
