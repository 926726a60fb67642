// The control messages that a node sends besides its tokens: join, leave, merge detect, token hold cancel; and
// probes. In: what they are to say. Out: datagrams. When they are sent is decided in single-ring.ts.

import {
  copyRingId,
  createJoin,
  createMergeDetect,
  createTokenHoldCancel,
  type JoinNotes,
  PROCESSOR_COUNT_MAX,
  type ProbeKind,
  type Processor,
  type RingId,
  type WireGeneration,
} from '../../base/wire/generation.js'
import { notesLengthMax } from '../../base/wire/join-notes.js'
import type { RingEnvironment } from './environment.js'
import type { TotemStats } from './events.js'
import type { GatherSets } from './gather-sets.js'
import type { TotemLower } from './types.js'

export class ControlMessages {
  readonly #wire: WireGeneration
  readonly #lower: TotemLower
  readonly #stats: TotemStats
  readonly #nodeId: number
  readonly #self: Processor
  readonly #mergeDetect = createMergeDetect()
  readonly #holdCancel = createTokenHoldCancel()
  readonly #bytes: Uint8Array

  constructor({ wire, lower, stats, nodeId, self }: RingEnvironment) {
    this.#wire = wire
    this.#lower = lower
    this.#stats = stats
    this.#nodeId = nodeId
    this.#self = self
    const longestJoin = wire.joinLength(PROCESSOR_COUNT_MAX, PROCESSOR_COUNT_MAX) + notesLengthMax(PROCESSOR_COUNT_MAX)
    this.#bytes = new Uint8Array(Math.max(wire.maxTokenLength, longestJoin))
  }

  /** The sets as they are now. This node gets its own join, too: that is how it consents. */
  sendJoin(sets: GatherSets, ringSeq: number, notes: JoinNotes): void {
    this.#multicastJoin([...sets.proc], [...sets.failed], ringSeq, false, notes)
  }

  /** A join in which this node lists itself as failed, last, and no longer as a member. */
  sendLeave(sets: GatherSets, ringSeq: number): void {
    const others = (processors: Iterable<Processor>) => [...processors].filter(processor => processor !== this.#self)
    this.#multicastJoin(others(sets.proc), [...others(sets.failed), this.#self], ringSeq, true)
  }

  #multicastJoin(
    procList: Processor[],
    failedList: Processor[],
    ringSeq: number,
    leave: boolean,
    notes?: JoinNotes,
  ): void {
    const join = createJoin()
    join.nodeId = this.#nodeId
    join.systemFrom = this.#self
    join.leave = leave
    join.ringSeq = ringSeq
    join.procList = procList
    join.failedList = failedList
    join.notes = notes
    const length = this.#wire.writeJoin(join, this.#bytes, 0)
    this.#lower.multicast(this.#bytes, 0, length, !leave)
    this.#stats.memb_join_tx++
  }

  /**
   * Announces the ring to other rings. `targetNodeId`: a node that this one waits for, 0 for none. The C engine neither
   * sets nor reads it (spec: totem 2.1).
   */
  sendMergeDetect(ring: RingId, targetNodeId: number): void {
    this.#lower.multicast(this.#bytes, 0, this.#writeMergeDetect(ring, targetNodeId), false)
    this.#stats.memb_merge_detect_tx++
  }

  /**
   * A C daemon ignores it, because it names its own ring. A host without a daemon refuses it. `systemFrom`: another
   * node than this one only where a question takes a detour (see `Probe`).
   */
  sendProbe(ring: RingId, to: Processor, probe: ProbeKind, systemFrom = this.#self): void {
    this.#lower.unicast(this.#wire.nodeIdOf(to), this.#bytes, 0, this.#writeMergeDetect(ring, 0, probe, systemFrom))
  }

  #writeMergeDetect(ring: RingId, targetNodeId: number, probe?: ProbeKind, systemFrom = this.#self): number {
    const message = this.#mergeDetect
    message.probe = probe
    message.nodeId = this.#nodeId
    message.targetNodeId = targetNodeId
    message.systemFrom = systemFrom
    copyRingId(ring, message.ring)
    return this.#wire.writeMergeDetect(message, this.#bytes, 0)
  }

  /** Asks the representative to pass on the token that it holds. */
  sendHoldCancel(ring: RingId): void {
    const cancel = this.#holdCancel
    cancel.nodeId = this.#nodeId
    cancel.targetNodeId = 0
    copyRingId(ring, cancel.ring)
    const length = this.#wire.writeTokenHoldCancel(cancel, this.#bytes, 0)
    this.#lower.multicast(this.#bytes, 0, length, true)
    this.#stats.token_hold_cancel_tx++
  }
}
