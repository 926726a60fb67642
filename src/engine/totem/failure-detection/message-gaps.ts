// The part of `remove_slow_nodes` that finds a node whose path drops large packets. The token still passes, so
// slow-nodes.ts sees no stall, but no later message becomes safe. In: the detector's probe timer, and reports on which
// nodes have the missing message. Out: this node's reports, and the nodes to remove.
//
// Example: nodes 1, 2 and 3. If only 3 lacks the message, it cannot receive. If only 3 has it, 1 and 2 exchange reports
// of the same size. If those arrive, 3 cannot send. Otherwise all paths are affected, and no node is removed.

import { Feature, type MergeDetect, Probe, type Processor, sameRingId } from '../../../base/wire/generation.js'
import type { Membership } from '../membership/membership.js'
import type { Ordering } from '../ordering/ordering.js'
import { seqNext } from '../sequence.js'

/** Reports start when the ring's aru has not risen for this many token visits. */
const REPORT_VISITS = 3
/** A verdict needs this many. Ordinary loss does not hit every retransmission in them. */
const VERDICT_VISITS = 24
/** A verdict also waits for this node's third report, which is two probe intervals after the first. */
const VERDICT_REPORTS = 3
/** Reports are padded to the length of a jumbo frame at most. */
const PADDED_BYTES_MAX = 9000
/** A gap that no removal can close is reported this many times. */
const REPORTS_MAX = 100

interface Gap {
  /** The first message that some member lacks. */
  readonly seq: number
  readonly since: number
  reports: number
  hasMessage: boolean
  /** The length of the message, as reported by each peer; 0 if the peer lacks it. */
  readonly lengths: Map<Processor, number>
  /** The peers whose padded report has arrived. */
  readonly padded: Set<Processor>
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

  reportCame(sender: Processor, { ring, values = [] }: MergeDetect): void {
    const [seq, length = 0] = values
    const gap = this.#gap
    if (gap === undefined || seq !== gap.seq || !sameRingId(ring, this.#membership.ring)) return
    gap.lengths.set(sender, length)
    if (values.length > 2) gap.padded.add(sender)
  }

  /** Called once per probe interval. While there is a gap, it removes nodes or sends this node's report. */
  examine(now: number): void {
    const gap = this.#currentGap(now)
    this.#gap = gap
    if (gap === undefined || ++gap.reports > REPORTS_MAX) return
    const { history, log } = this.#ordering
    const { messages, ring } = this.#membership
    const length = log.queue.get(gap.seq)?.len ?? 0
    gap.hasMessage = length > 0
    // An idle ring would retransmit only once per hold time.
    if (history.stuckVisits < VERDICT_VISITS) messages.sendHoldCancel(ring)
    else if (gap.reports >= VERDICT_REPORTS && this.#outvoted(gap).length > 0) {
      this.#membership.removeSlow(this.#outvoted(gap))
      return
    }
    messages.multicastProbe(ring, Probe.gapReport, [gap.seq, length])
    const paddedBytes = Math.min(PADDED_BYTES_MAX, Math.max(0, ...gap.lengths.values()))
    if (length === 0 && paddedBytes > 0)
      messages.multicastProbe(ring, Probe.gapReport, [gap.seq, 0, ...new Uint32Array(Math.ceil(paddedBytes / 4))])
  }

  /** Called when the ring is abandoned. Returns the nodes that this node holds responsible for a gap, if any. */
  close(): GapVerdict | undefined {
    const gap = this.#gap
    this.#gap = undefined
    const nodes = gap === undefined ? [] : this.#outvoted(gap)
    return gap !== undefined && nodes.length > 0 ? { nodes, since: gap.since } : undefined
  }

  #currentGap(now: number): Gap | undefined {
    const { history, log } = this.#ordering
    const membership = this.#membership
    const { state, features } = membership
    if (history.stuckVisits < REPORT_VISITS || (state !== 'operational' && state !== 'recovery')) return undefined
    const seq = seqNext(history.previousAru)
    if (!log.queue.inRange(seq) || features.without(membership.candidates(), Feature.slowNodes).length > 0)
      return undefined
    if (this.#gap?.seq === seq) return this.#gap
    return { seq, since: now, reports: 0, hasMessage: false, lengths: new Map(), padded: new Set() }
  }

  /** Returns the nodes on the other side of the gap, if this node's side can continue without them. */
  #outvoted({ lengths, padded, hasMessage }: Gap): Processor[] {
    const { majority, members } = this.#membership
    const peers = [...lengths.keys()]
    const holders = peers.filter(peer => lengths.get(peer) !== 0)
    const lacking = peers.filter(peer => !holders.includes(peer))
    // rule: large-reports-prove-paths
    const reachable = lacking.filter(peer => padded.has(peer))
    const side = [this.#self, ...(hasMessage ? holders : reachable)]
    if (!majority.isHeldBy(members) || majority.lackForRemoval(side) !== undefined) return []
    return hasMessage ? lacking : holders
  }
}
