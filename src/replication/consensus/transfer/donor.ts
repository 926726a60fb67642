// The sending side of state transfers in an open term. In: members that lack the log. Out: a snapshot, or only the
// entries that a member has missed, or a refusal for a member of an older release. open-term.ts receives them.
// It also resumes the transfers of earlier terms (sent-transfers.ts).

import { FailedSnapshot, type SnapshotView, STEP_BYTES } from '../../../connection/codecs/snapshot-view.js'
import type { ReplicaContext } from '../context.js'
import {
  type CatchUpMarker,
  type DecodedMessage,
  GroupMessage,
  MarkerFlag,
  type ResumeMarker,
  type TransferChunk,
} from '../messages.js'
import { refuseOlderReplica } from '../older/refusal.js'
import { keepsState, type ReplicaId, sameReplica } from '../replica-id.js'
import { remembers, type StatusReport } from '../status/report.js'
import { compareTerms, sameFingerprint, type Term } from '../term.js'
import { ChunkWindow } from './chunk-window.js'
import { FAILED_CHUNK, FailedDonors } from './failed-donors.js'
import type { SentTransfer } from './sent-transfers.js'
import { DEFAULT_CHUNK_BYTES, MAX_SNAPSHOT_BYTES, OutgoingState } from './transfer.js'
import { encodeMissed, encodeTransferHistory } from './transfer-history.js'

const NO_BYTES = new Uint8Array()
/** The bytes of a snapshot that may be sent and not yet decoded. The receiver holds them in memory. */
export const UNDECODED_BYTES_MAX = 4 << 20
/** A receiver that reports nothing for this long may have dropped the transfer, and must not keep the view open. */
export const RECEIVER_TIMEOUT_TICKS = 10

export class Donor {
  readonly #context: ReplicaContext
  readonly #term: Term
  /** True while a marker of this replica is in flight. */
  #isAnnouncing = false
  /** The latest transfer that this replica has started or resumed in this term. */
  #transfer: SentTransfer | undefined
  /** True if that transfer has started in an earlier term. */
  #isResuming = false
  /** The counter of the transfer that this one continues, or 0. */
  #previous = 0
  #window: ChunkWindow | undefined
  /** The next chunk needs more steps. */
  #isEncoding = false
  #isClosed = false
  /** The replicas that were already offered their missed entries. Each gets one offer per term. */
  readonly #offered: ReplicaId[] = []
  readonly #failed = new FailedDonors()

  constructor(context: ReplicaContext, term: Term) {
    this.#context = context
    this.#term = term
  }

  get #header(): { readonly incarnation: number; readonly term: Term } {
    return { incarnation: this.#context.options.self.incarnation, term: this.#term }
  }

  get #chunkBytes(): number {
    return this.#context.options.chunkBytes ?? this.#window?.chunkBytes ?? DEFAULT_CHUNK_BYTES
  }

  get #outgoing(): OutgoingState | undefined {
    return this.#transfer?.outgoing
  }

  /** True from the marker of a transfer until its last chunk is sent. */
  get #isGiving(): boolean {
    return this.#isAnnouncing || this.#transfer?.isOpen === true
  }

  get isSending(): boolean {
    return this.#outgoing !== undefined
  }

  get hasSteps(): boolean {
    return this.#isEncoding && this.isSending
  }

  step(): void {
    try {
      this.#isEncoding = this.#outgoing?.prepare(this.#chunkBytes) === false
    } catch (error) {
      // A broken view stops this replica, not its process.
      const { output } = this.#context.options
      this.close()
      this.#context.sent.close()
      if (output.violated === undefined) throw error
      output.violated(error as Error)
    }
  }

  /** Nothing more is sent in this term. A later one may resume the transfer. */
  close(): void {
    this.#isClosed = true
    const counter = this.#transfer?.counter ?? MarkerFlag.RESUMABLE
    if ((counter & MarkerFlag.RESUMABLE) === 0) this.#context.sent.drop(counter)
    this.#pause()
  }

  #pause(): void {
    this.#transfer = undefined
    this.#isResuming = false
  }

  #send(transfer: SentTransfer, previous = 0): void {
    this.#isAnnouncing = false
    this.#transfer = transfer
    this.#isResuming = false
    this.#previous = previous
    this.#window = new ChunkWindow(this.#context.options.stepBytes ?? STEP_BYTES, transfer.outgoing?.sentBytes ?? 0)
    this.#isEncoding = false
    if (this.#isClosed) this.close()
  }

  chunkDelivered(chunk: TransferChunk): void {
    const { incarnation, counter, offset, data } = chunk
    this.#failed.chunkDelivered(chunk)
    if (counter !== this.#outgoing?.counter || incarnation !== this.#context.options.self.incarnation) return
    this.#window!.delivered(offset + data.length)
  }

  decoded({ counter, offset }: DecodedMessage): void {
    const transfer = this.#transfer
    if (counter !== transfer?.counter || transfer.progress === undefined || offset <= transfer.progress.offset) return
    transfer.progress = { offset, silentTicks: 0 }
  }

  /**
   * A slow receiver delays its transfer, unless writers, another member or the safety of the state wait for that.
   * Otherwise a busy application on 3 would delay the writes of 1 and 2.
   */
  #awaitsReceiver({ sentBytes }: OutgoingState): boolean {
    const { group, kernel, pace } = this.#context
    const progress = this.#transfer?.progress
    if (progress === undefined || sentBytes - progress.offset < UNDECODED_BYTES_MAX) return false
    // rule: slow-receiver-spares-writers
    if (pace.needsChunks) return false
    const { features, isDurable, voters } = kernel.log
    if (progress.silentTicks >= RECEIVER_TIMEOUT_TICKS || group.nextTransfer(features.level) !== undefined) return false
    // Without disks, a receiver counts as a copy from its last chunk on, even if it has not decoded it.
    return isDurable || (group.holders.length > 1 && group.isQuorate(voters))
  }

  tick(): void {
    this.#failed.backoff.tick()
    const transfer = this.#transfer
    if (!transfer?.isOpen) return
    transfer.idleTicks = 0
    if (transfer.outgoing === undefined) {
      if (this.#shouldYield) this.#fail(transfer.counter)
      return
    }
    this.#window!.tick(this.#context.mayHaveGaps)
    if (transfer.progress !== undefined) transfer.progress.silentTicks++
  }

  /**
   * Otherwise, while the `snapshot` of 1 hangs, 4 would wait for ever, although 2 and 3 could send the state. The only
   * holder keeps its transfer, because its snapshot may just be slow.
   */
  get #shouldYield(): boolean {
    const { group, options } = this.#context
    if (!options.output.isMachineStalled) return false
    return group.holders.some(holder => keepsState(holder) && !sameReplica(holder, options.self))
  }

  /** The receivers ask again, and the next holder offers. */
  #fail(counter: number): void {
    this.#context.sent.drop(counter)
    this.#failed.backoff.failed()
    this.#context.send({ type: GroupMessage.CHUNK, ...this.#header, counter, ...FAILED_CHUNK })
  }

  /** Continues a transfer of an earlier term, if a receiver has asked for that. It goes before a new snapshot. */
  resume(follows: boolean): void {
    const { group, options, sent, send } = this.#context
    if (this.#isClosed) return
    if (follows && group.holders.length === group.members.length && !options.excluded?.().length)
      sent.dropExcept(this.#transfer?.isOpen ? this.#transfer : undefined)
    sent.withdraw(group.holders)
    const { requested } = sent
    // Its receivers have left, or have chosen another donor.
    if (this.#isResuming && !requested.includes(this.#transfer!.counter)) this.#pause()
    for (const previous of requested) {
      const transfer = follows ? sent.resumable(previous) : undefined
      if (transfer === undefined) {
        sent.answered(previous)
        sent.drop(previous)
        send({ type: GroupMessage.RESUME, ...this.#header, counter: 0, previous })
      } else if (this.#isGiving) continue
      else if (transfer.isOpen) {
        this.#send(transfer)
        this.#isResuming = true
      } else {
        const counter = this.#announce(MarkerFlag.RESUMABLE | MarkerFlag.RESUMED)
        send({ type: GroupMessage.RESUME, ...this.#header, counter, previous })
      }
    }
  }

  /** Returns the counter for the marker. */
  #announce(flags: number): number {
    const { comparison, kernel, sent } = this.#context
    this.#isAnnouncing = true
    // This shows the receivers that their committed entries are compared.
    comparison.report(this.#term, true)
    return sent.nextNumber() | flags | (kernel.log.isUnused ? 0 : MarkerFlag.IN_USE)
  }

  /** Announces missed entries, which are few, and which a majority may wait for. Only the lowest holder calls this. */
  offerMissed(): void {
    const { group, kernel, send } = this.#context
    if (this.#isGiving || group.nextTransfer(kernel.log.features.level) === undefined) return
    for (const report of group.awaitingState(kernel.log.features.level)) {
      const base = this.#baseOf(report)
      if (base === undefined || this.#offered.some(replica => sameReplica(replica, report.replica))) continue
      this.#offered.push(report.replica)
      const counter = this.#announce(MarkerFlag.RESUMABLE)
      send({ type: GroupMessage.CATCH_UP, ...this.#header, counter, target: report.replica, base })
      return
    }
  }

  /** Announces the next snapshot, if one is needed and this replica is its donor. */
  offerSnapshot(): void {
    const { group, kernel, options, send } = this.#context
    if (!this.#failed.mayOffer(options.self, group)) return
    const { level } = kernel.log.features
    // A replica without this level would skip the commands that it does not know, and diverge.
    // rule: refuse-older-replicas
    for (const { replica } of group.takeOutdated(level)) refuseOlderReplica(this.#context, this.#term, replica)
    const nextTransfer = group.nextTransfer(level)
    if (this.#isGiving || nextTransfer === undefined) return
    const isForWitnesses = nextTransfer === 'witnesses'
    const counter = this.#announce(isForWitnesses ? 0 : MarkerFlag.RESUMABLE)
    send({ type: GroupMessage.MARKER, ...this.#header, counter, isForWitnesses })
  }

  /** Returns the position in this log at which the member's log ends, if all later entries are still in memory. */
  #baseOf(report: StatusReport): CatchUpMarker['base'] | undefined {
    const { log } = this.#context.kernel
    const { term, length } = report.log.point
    if (!remembers(report) || !sameFingerprint(report.log.stateId, log.stateId)) return undefined
    const fingerprint = this.#context.kernel.recent.checksumAt(length)
    const ownTerm = log.terms.termAt(length)
    const isPrefix = ownTerm !== undefined && compareTerms(ownTerm, term) === 0
    return fingerprint !== undefined && isPrefix ? { term, length, fingerprint } : undefined
  }

  /** Starts a snapshot once this replica's MARKER is delivered. */
  sendSnapshot(counter: number, isForWitnesses: boolean): void {
    const { group, kernel, options, rules, sent, send } = this.#context
    const transfer = sent.begin(counter)
    // Only a service decodes a snapshot while it arrives.
    transfer.progress = rules.isService ? { offset: 0, silentTicks: 0 } : undefined
    this.#send(transfer)
    kernel.markCopied()
    const history = encodeTransferHistory(kernel.log, group)
    if (isForWitnesses) {
      sent.start(transfer, new OutgoingState(counter, history, NO_BYTES))
      return
    }
    if (this.#shouldYield) {
      this.#fail(counter)
      return
    }
    const { output, stateBytes = MAX_SNAPSHOT_BYTES } = options
    const take = output.snapshotToSend ?? output.snapshot
    take.call(output, state => {
      if (state instanceof FailedSnapshot) {
        this.#fail(counter)
        return
      }
      const outgoing = new OutgoingState(counter, history, state)
      const { total } = outgoing
      if (total <= stateBytes) {
        sent.start(transfer, outgoing)
        return
      }
      outgoing.close()
      sent.drop(counter)
      send({ type: GroupMessage.CHUNK, ...this.#header, counter, offset: 0, total, data: NO_BYTES })
      output.tooLarge(total)
    })
  }

  /** Starts sending the missed entries once this replica's CATCH_UP is delivered. */
  sendMissed({ counter, base }: CatchUpMarker): void {
    this.#sendEntries(counter, this.#context.kernel.recent.after(base.length), 0)
  }

  /** The same for its RESUME. */
  sendResumed({ counter, previous }: ResumeMarker): void {
    this.#sendEntries(counter, this.#context.sent.entriesAfter(previous), previous)
  }

  /** If the entries were dropped meanwhile, the receiver gets none, and asks again. */
  #sendEntries(counter: number, entries: SnapshotView, previous: number): void {
    const { group, kernel, sent } = this.#context
    const transfer = sent.begin(counter)
    sent.start(transfer, new OutgoingState(counter, encodeMissed(kernel.log, group, entries), NO_BYTES))
    this.#send(transfer, previous)
  }

  /**
   * Returns the next chunk to send. Calls `onDone` at the last one, because more members may have requested the state.
   */
  takeChunk(onDone: () => void): TransferChunk | undefined {
    const outgoing = this.#outgoing
    if (outgoing === undefined || this.#isEncoding) return undefined
    const { group, kernel, pace } = this.#context
    if (!this.#window!.admits(pace.needsChunks || !group.isQuorate(kernel.log.voters))) return undefined
    // rule: donor-waits-for-decoder
    if (this.#awaitsReceiver(outgoing)) return undefined
    this.step()
    if (this.#isEncoding || this.#isClosed) return undefined
    const chunk = outgoing.take(this.#chunkBytes)
    this.#window!.sent(outgoing.sentBytes)
    if (outgoing.isSent) {
      this.#transfer!.close()
      // Requests may have crossed the RESUME.
      this.#context.sent.answered(this.#previous)
      onDone()
    }
    return { type: GroupMessage.CHUNK, ...this.#header, counter: outgoing.counter, ...chunk }
  }
}
