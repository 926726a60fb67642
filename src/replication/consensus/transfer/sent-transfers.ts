// The transfers that a donor can resume in a later term of the same ring. In: its markers and snapshots, and the
// requests of receivers. Out: the unsent rest of a transfer, and the entries since its marker. donor.ts sends them.

import type { SnapshotView } from '../../../connection/codecs/snapshot-view.js'
import type { ReplicaContext } from '../context.js'
import type { LogEntry, ReadonlyLog } from '../log.js'
import { MarkerFlag } from '../messages.js'
import { addressKey, type ReplicaAddress } from '../replica-id.js'
import { type Fingerprint, sameFingerprint } from '../term.js'
import { RecentEntries } from './recent-entries.js'
import type { OutgoingState } from './transfer.js'
import { backlogLimitOf } from './transfer-pace.js'

/** An interrupted transfer holds memory on both sides, so each drops it after this long without the other. */
export const RESUME_TIMEOUT_TICKS = 60

/** How much of a snapshot its fastest receiver has decoded. */
interface DecodeProgress {
  readonly offset: number
  silentTicks: number
}

export class SentTransfer {
  readonly counter: number
  /** The length of the log at the marker. */
  readonly length: number
  /** Undefined unless it is a snapshot whose receivers all report their progress. */
  progress: DecodeProgress | undefined
  /** The ticks since it was last being sent, or was requested. */
  idleTicks = 0
  readonly #log: ReadonlyLog
  readonly #stateId: Fingerprint
  #outgoing: OutgoingState | undefined
  #isOpen = true

  constructor(counter: number, log: ReadonlyLog) {
    this.counter = counter
    this.length = log.point.length
    this.#log = log
    this.#stateId = log.stateId
  }

  /** True until the last chunk is sent, or the transfer is dropped. */
  get isOpen(): boolean {
    return this.#isOpen
  }

  /** Undefined while the state machine takes its snapshot, and after `close`. */
  get outgoing(): OutgoingState | undefined {
    return this.#outgoing
  }

  /** A log only grows, until it is replaced or gets another state id. */
  isPrefixOf(log: ReadonlyLog): boolean {
    return log === this.#log && sameFingerprint(log.stateId, this.#stateId)
  }

  start(outgoing: OutgoingState): void {
    this.#outgoing = outgoing
    if (!this.#isOpen) this.close()
  }

  close(): void {
    this.#isOpen = false
    // rule: donor-closes-view
    this.#outgoing?.close()
    this.#outgoing = undefined
  }
}

export class SentTransfers {
  /** By address: the counter of the transfer that a receiver has asked to resume. */
  readonly #requests = new Map<string, number>()
  readonly #context: ReplicaContext
  #transfers: readonly SentTransfer[] = []
  #count = 0
  /** The entries since the first marker of the transfers that can be resumed. */
  #retained: RecentEntries | undefined

  constructor(context: ReplicaContext) {
    this.#context = context
  }

  /** The number of transfers that hold a snapshot. */
  get openCount(): number {
    return this.#transfers.filter(({ outgoing }) => outgoing !== undefined).length
  }

  /** A number that identifies a transfer across terms. It is below all flags, and is never 0. */
  nextNumber(): number {
    this.#count = (this.#count % (MarkerFlag.RESUMED - 1)) + 1
    return this.#count
  }

  /** Call this when a marker of this replica is delivered. The entries that follow it are retained. */
  begin(counter: number): SentTransfer {
    const { kernel, isRingEnding } = this.#context
    const transfer = new SentTransfer(counter, kernel.log)
    this.#keep(each => each.isPrefixOf(kernel.log))
    this.#transfers = [...this.#transfers, transfer]
    this.#retained ??= new RecentEntries(this.#limitOf(0))
    if (isRingEnding) this.close()
    return transfer
  }

  retain(entry: LogEntry, index: number, before: Fingerprint): void {
    this.#retained?.add(entry, index, before)
  }

  /** A large transfer may retain as many entries as its receiver may buffer. */
  start(transfer: SentTransfer, outgoing: OutgoingState): void {
    const retained = this.#retained
    transfer.start(outgoing)
    if (retained !== undefined) retained.limitBytes = Math.max(retained.limitBytes, this.#limitOf(outgoing.total))
  }

  #limitOf(transferBytes: number): number {
    return this.#context.options.backlogBytes ?? backlogLimitOf(transferBytes)
  }

  /**
   * Undefined unless this replica still has the transfer, the same log, and all entries since its marker. Otherwise a
   * receiver could install the old log after a forced recovery has chosen another one.
   */
  resumable(counter: number): SentTransfer | undefined {
    const { log } = this.#context.kernel
    const retained = this.#retained
    const transfer = this.#transfers.find(each => each.counter === counter)
    if (transfer === undefined || !transfer.isPrefixOf(log)) return undefined
    const hasEntries = transfer.length === log.point.length || retained?.checksumAt(transfer.length) !== undefined
    return hasEntries ? transfer : undefined
  }

  /** The encoded entries since the marker of that transfer; none if it is not resumable. */
  entriesAfter(counter: number): SnapshotView {
    const { log } = this.#context.kernel
    const retained = this.#retained ?? new RecentEntries()
    return retained.after(this.resumable(counter)?.length ?? log.point.length)
  }

  /** The counters of the transfers that receivers wait for. */
  get requested(): readonly number[] {
    return [...new Set(this.#requests.values())]
  }

  /** These replicas wait for no transfer any more. */
  withdraw(replicas: readonly ReplicaAddress[]): void {
    if (this.#requests.size > 0) for (const replica of replicas) this.#requests.delete(addressKey(replica))
  }

  /** The requests for that transfer have got their reply. */
  answered(counter: number): void {
    for (const [key, each] of this.#requests) if (each === counter) this.#requests.delete(key)
  }

  request(receiver: ReplicaAddress, counter: number): void {
    this.#requests.set(addressKey(receiver), counter)
    for (const transfer of this.#transfers) if (transfer.counter === counter) transfer.idleTicks = 0
  }

  drop(counter: number): void {
    this.#keep(each => each.counter !== counter)
  }

  /** Drops all transfers but the one that is being sent, because no replica lacks the log. */
  dropExcept(sending: SentTransfer | undefined): void {
    if (this.#transfers.length > 0) this.#keep(each => each === sending)
  }

  tick(): void {
    // Without this rule, if receiver 5 hangs, its donor would keep the old version of everything that is overwritten.
    // rule: unused-transfer-expires
    if (this.#transfers.length > 0) this.#keep(each => ++each.idleTicks < RESUME_TIMEOUT_TICKS)
  }

  close(): void {
    this.#requests.clear()
    this.#keep(() => false)
  }

  #keep(isKept: (transfer: SentTransfer) => boolean): void {
    const kept = this.#transfers.filter(isKept)
    for (const transfer of this.#transfers) if (!kept.includes(transfer)) transfer.close()
    this.#transfers = kept
    if (kept.length === 0) this.#retained = undefined
  }
}
