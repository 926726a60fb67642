// Builds and sends the control messages other than tokens: join, leave, merge detect, token hold cancel, probes and
// queries. In: their contents. Out: datagrams. single-ring.ts decides when they are sent.

import {
  copyRingId,
  createJoin,
  createMergeDetect,
  createTokenHoldCancel,
  type JoinNotes,
  PROCESSOR_COUNT_MAX,
  Probe,
  type ProbeKind,
  type Processor,
  type RingId,
  type WireGeneration,
} from '../../base/wire/generation.js'
import { notesLengthMax } from '../../base/wire/join-notes.js'
import type { RingEnvironment } from './environment.js'
import type { TotemStats } from './events.js'
import type { TotemLower } from './types.js'

interface JoinSets {
  readonly proc: Iterable<Processor>
  readonly failed: Iterable<Processor>
}

/** The longest probe: a report that is padded to a jumbo frame. */
export const PROBE_BYTES_MAX = 9000

export class ControlMessages {
  readonly #wire: WireGeneration
  readonly #lower: TotemLower
  readonly #stats: TotemStats
  readonly #nodeId: number
  readonly #self: Processor
  readonly #mergeDetect = createMergeDetect()
  readonly #holdCancel = createTokenHoldCancel()
  readonly #bytes: Uint8Array
  readonly #answersQueries: boolean

  constructor({ wire, lower, stats, nodeId, self, answersQueries = false }: RingEnvironment) {
    this.#answersQueries = answersQueries
    this.#wire = wire
    this.#lower = lower
    this.#stats = stats
    this.#nodeId = nodeId
    this.#self = self
    const longestJoin = wire.joinLength(PROCESSOR_COUNT_MAX, PROCESSOR_COUNT_MAX) + notesLengthMax(PROCESSOR_COUNT_MAX)
    this.#bytes = new Uint8Array(Math.max(wire.maxTokenLength, longestJoin, PROBE_BYTES_MAX))
  }

  /** Multicasts a join with the current sets. This node also receives its own join, which counts as its agreement. */
  sendJoin(sets: JoinSets, ringSeq: number, notes: JoinNotes): void {
    this.#multicastJoin([...sets.proc], [...sets.failed], ringSeq, false, notes)
  }

  /** Multicasts a leave message: a join that omits this node from the members and lists it last among the failed. */
  sendLeave(sets: JoinSets, ringSeq: number): void {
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
    if (leave) join.runId = this.#lower.runId
    join.answersQueries = this.#answersQueries && !leave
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
   * Sends a probe, a merge detect for the current ring. A C daemon ignores it, and a host without a daemon rejects it.
   * `systemFrom` differs from this node only for a relayed probe (see `Probe`).
   */
  sendProbe(ring: RingId, to: Processor, probe: ProbeKind, systemFrom = this.#self): void {
    this.#lower.unicast(this.#wire.nodeIdOf(to), this.#bytes, 0, this.#writeMergeDetect(ring, 0, probe, systemFrom))
  }

  sendProbeWith(ring: RingId, to: Processor, probe: ProbeKind, values: readonly number[]): void {
    const length = this.#writeMergeDetect(ring, 0, probe, this.#self, values)
    this.#lower.unicast(this.#wire.nodeIdOf(to), this.#bytes, 0, length)
  }

  multicastProbe(ring: RingId, probe: ProbeKind, values: readonly number[]): void {
    this.#lower.multicast(this.#bytes, 0, this.#writeMergeDetect(ring, 0, probe, this.#self, values), false)
  }

  multicastDirect(ring: RingId, buf: Uint8Array, off: number, len: number): void {
    const length = this.#writeMergeDetect(ring, 0, Probe.directMessage)
    this.#bytes.set(buf.subarray(off, off + len), length)
    this.#lower.multicast(this.#bytes, 0, length + len, false)
  }

  /** Sends a merge detect for the current ring with these bytes appended, and padded to `size`. */
  sendQuery(ring: RingId, to: number | 'all', bytes: Uint8Array, size = 0): void {
    const message = { nodeId: this.#nodeId, targetNodeId: 0, systemFrom: this.#self, ring, isQuery: true }
    const start = this.#wire.writeMergeDetect(message, this.#bytes, 0)
    const length = Math.max(start + bytes.length, Math.min(size, PROBE_BYTES_MAX))
    this.#bytes.fill(0, start, length).set(bytes, start)
    if (to === 'all') this.#lower.multicast(this.#bytes, 0, length, false)
    else this.#lower.query?.(to, this.#bytes, 0, length)
  }

  #writeMergeDetect(
    ring: RingId,
    targetNodeId: number,
    probe?: ProbeKind,
    systemFrom = this.#self,
    values?: readonly number[],
  ): number {
    const message = this.#mergeDetect
    message.values = values
    message.probe = probe
    message.nodeId = this.#nodeId
    message.targetNodeId = targetNodeId
    message.systemFrom = systemFrom
    copyRingId(ring, message.ring)
    return this.#wire.writeMergeDetect(message, this.#bytes, 0)
  }

  /** Asks the representative to pass on the token that it holds. It goes to all members unless `onlyTo` is set. */
  sendHoldCancel(ring: RingId, onlyTo?: Processor): void {
    const cancel = this.#holdCancel
    cancel.nodeId = this.#nodeId
    cancel.targetNodeId = 0
    copyRingId(ring, cancel.ring)
    const length = this.#wire.writeTokenHoldCancel(cancel, this.#bytes, 0)
    if (onlyTo === undefined) this.#lower.multicast(this.#bytes, 0, length, true)
    else this.#lower.unicast(this.#wire.nodeIdOf(onlyTo), this.#bytes, 0, length)
    this.#stats.token_hold_cancel_tx++
  }
}
