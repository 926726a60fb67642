// Brings a replica that lacks the log into an open term. In: the chunks of one transfer, and the term's events since
// its marker, which may be that of a RESUME. Out: the new log and state, and READY. Nothing changes before the last
// chunk. The replica then catches up in steps, and counts as a holder only afterwards, so without witnesses it may stop
// at any prefix of the log.

import { Fifo } from '../../../base/fifo.js'
import type { HaltReason, ReplicaContext } from '../context.js'
import type { CommittedEntry, ReadonlyLog } from '../log.js'
import { GroupMessage, type TransferChunk } from '../messages.js'
import {
  compareAddresses,
  keepsState,
  NO_REPLICA,
  type ReplicaAddress,
  type ReplicaId,
  sameReplica,
} from '../replica-id.js'
import type { Term } from '../term.js'
import { countVoters, majorityOf } from '../voters.js'
import type { IncomingTransfer, ReceivedSnapshot } from './incoming-transfer.js'
import { CATCH_UP_STEP_BYTES, ENTRY_COST_BYTES } from './transfer.js'
import { decodeTransferHistory, type Holders, type MissedEntries } from './transfer-history.js'
import { backlogLimitOf } from './transfer-pace.js'

/** The operations of open-term.ts that a receiver needs. */
export interface ReceivingTerm {
  readonly id: Term
  /** The history of the primary component to which the donor's log belongs. */
  readonly historyRoot: number | undefined
  fits(isStateDurable: boolean): boolean
  refuseOtherCluster(): void
  /** Ends the term of a log that has lost a merge. */
  refuseDonor(): void
  apply(entries: readonly CommittedEntry[]): void
  /** The replica has the log up to the marker. */
  begin(): void
  /** The receiver is done. */
  ended(): void
}

export class TransferReceiver {
  readonly #context: ReplicaContext
  readonly #term: ReceivingTerm
  readonly transfer: IncomingTransfer
  readonly #backlog = new Fifo<{ readonly replay: () => void; readonly bytes: number }>()
  #backlogBytes = 0
  /** Yields the bytes of the entry that it handles next, and returns true if the replica has the whole log. */
  #catchUp: Generator<number, boolean> | undefined
  /** True once the last chunk has arrived, even if its content is refused. */
  #isComplete = false
  #isInterrupted = false
  /** Another replica on this node has held the log since the marker. */
  #hadSibling = false
  /** A witness has held the log since the marker. */
  #hadWitness = false

  constructor(context: ReplicaContext, term: ReceivingTerm, transfer: IncomingTransfer) {
    this.#context = context
    this.#term = term
    this.transfer = transfer
  }

  /** True from the last chunk on. */
  get isCatchingUp(): boolean {
    return this.#catchUp !== undefined
  }

  /** Undefined from the last chunk on. */
  get donor(): ReplicaId | undefined {
    return this.isCatchingUp ? undefined : this.transfer.donor
  }

  /** Buffers an event. If the buffer overflows, the state is requested again. */
  postpone(replay: () => void, bytes = 0): void {
    this.#backlog.push({ replay, bytes })
    this.#backlogBytes += bytes
    const { backlogBytes = backlogLimitOf(this.transfer.total) } = this.#context.options
    // Each new event pays for two, so the backlog shrinks. Otherwise a receiver would never catch up under load.
    if (this.isCatchingUp) this.step(2 * (ENTRY_COST_BYTES + bytes))
    else if (this.#backlogBytes > backlogBytes) this.#askAgain()
  }

  holderAdded(holder: ReplicaId): void {
    this.#hadSibling ||= holder.nodeId === this.#context.options.self.nodeId
    this.#hadWitness ||= !keepsState(holder)
  }

  membersLeft(left: readonly ReplicaAddress[]): void {
    const hasDonorLeft = left.some(member => compareAddresses(member, this.transfer.donor) === 0)
    if (hasDonorLeft && !this.isCatchingUp) this.#askAgain()
    else this.postpone(() => this.#context.group.removeHolders(left))
  }

  /** A malformed transfer is dropped. A replica that follows no log asks again after a timeout. */
  receive(sender: ReplicaId, chunk: TransferChunk): void {
    if (this.isCatchingUp || !this.transfer.isPart(sender, chunk.counter)) return
    // A chunk without data reports that the state is too large.
    if (chunk.data.length === 0) {
      this.#context.options.output.tooLarge(chunk.total)
      return
    }
    const received = this.transfer.add(chunk)
    if (received === 'more') return
    this.#isComplete = true
    if (received === 'malformed') this.close()
    else if (received.snapshot === undefined) this.#start(received.missed, this.#appendMissed(received.missed))
    else {
      const { snapshot, missed } = received
      const given = this.#install(snapshot, missed)
      if (given === undefined) this.close()
      else this.#start(given, this.#replayBacklog(given, missed?.committed))
    }
  }

  #start({ holders }: Holders, catchUp: Generator<number, boolean>): void {
    this.transfer.close()
    for (const holder of holders) this.holderAdded(holder)
    this.#catchUp = catchUp
    this.step()
    if (this.isCatchingUp && !this.#context.isCertain) this.interrupt()
  }

  step(budgetBytes = this.#context.options.stepBytes ?? CATCH_UP_STEP_BYTES): void {
    for (let left = budgetBytes; left > 0 && this.#catchUp !== undefined; ) {
      const step = this.#catchUp.next()
      if (step.done) this.#end(step.value)
      else left -= ENTRY_COST_BYTES + step.value
    }
  }

  /** The term or its ring is ending, and the log will count in the next election. */
  interrupt(): void {
    const { interrupted, isRingEnding } = this.#context
    this.#isInterrupted = true
    if (!this.#isComplete) {
      this.#term.ended()
      interrupted.keep(this.transfer)
      return
    }
    // Without this rule, a receiver that lacks only a few entries of a state in memory would need another snapshot.
    // rule: backlog-outlives-term
    const staysInRing = !isRingEnding
    // rule: no-partial-log-beside-witness
    if (this.isCatchingUp && (staysInRing || this.#needsWholeLog)) this.step(Number.POSITIVE_INFINITY)
    else this.close()
  }

  /**
   * An election prefers a full replica's log to a witness's longer one of the same term. Suppose that 2 receives a
   * snapshot while 1 commits more with witness 3, and the ring ends. If 2 dropped its backlog, it would continue with 3
   * without those commands. Only an application's state in memory can have witnesses.
   */
  get #needsWholeLog(): boolean {
    const { group, kernel, rules } = this.#context
    if (rules.isService || kernel.log.isDurable) return false
    // A member may become a holder with the last messages of the ring.
    return this.#hadWitness || group.mayHaveWitness
  }

  /** Drops the transfer, or the rest of the backlog. */
  close(): void {
    this.#end(false)
  }

  #end(follows: boolean): void {
    const { kernel, options, send } = this.#context
    // The dropped entries may have been committed with the vote of this node. For example, a second replica on 2 stops
    // halfway, while the first one commits more with 1, and exits. If the second still counted, 2 and 3 would continue
    // without those entries.
    // rule: partial-log-beside-sibling-abstains
    if (!follows && this.isCatchingUp && this.#hadSibling) this.#context.stayBehind(true)
    this.#catchUp = undefined
    this.transfer.close()
    this.#term.ended()
    if (!follows) kernel.stopFollowing()
    kernel.storeReplacedLog()
    // READY would only make another replica on this node give up its log during the election, and need a snapshot.
    // rule: ended-term-gets-no-holder
    if (this.#isInterrupted) return
    if (follows) send({ type: GroupMessage.READY, incarnation: options.self.incarnation, term: this.#term.id })
  }

  #askAgain(): void {
    this.close()
    this.#context.reportStatus()
  }

  *#appendMissed(missed: MissedEntries): Generator<number, boolean> {
    const { kernel } = this.#context
    const { entries, length, committed } = missed
    if (!kernel.isContinuedBy(entries, length)) return false
    this.#context.stayBehind(false)
    for (const entry of entries) {
      yield entry.data.length
      if (!kernel.appendMissed(entry)) return false
      this.#term.apply(kernel.learnCommit(Math.min(committed, kernel.log.point.length)))
    }
    return yield* this.#replayBacklog(missed)
  }

  /** `committed` is the donor's commit index at the marker, if the received state is older than that. */
  *#replayBacklog({ holders, stored }: Holders, committed?: number): Generator<number, boolean> {
    const { group, kernel } = this.#context
    if (committed !== undefined) this.#term.apply(kernel.learnCommit(committed))
    group.setHolders(holders)
    group.setStored(stored)
    this.#term.begin()
    for (let next = this.#backlog.shift(); next !== undefined; next = this.#backlog.shift()) {
      yield next.bytes
      next.replay()
    }
    return true
  }

  /** Returns the holders of the received log if it has replaced that of this replica. */
  #install({ history, state }: ReceivedSnapshot, missed: MissedEntries | undefined): Holders | undefined {
    const context = this.#context
    const given = decodeTransferHistory(history, missed)
    if (given === undefined || !this.#term.fits(given.log.isDurable)) return undefined
    const { log, holders } = given
    const { comparison, kernel, lineage } = context
    const { hasDiverged, isCompared } = comparison
    const merge = lineage.mergeWith(log, this.#term.historyRoot)
    const isContradicted = comparison.isContradictedBy(holders)
    const verdict = kernel.replaceLog({ log, merge, isContradicted, hasDiverged, isCompared }, state)
    if (verdict.kind === 'replace') return given
    if (verdict.kind === 'refuse donor') this.#term.refuseDonor()
    if (verdict.kind === 'elect again' && context.isCertain) context.electAgain()
    if (verdict.kind === 'conflict') this.#refuse(verdict.reason, log, holders)
    return undefined
  }

  #refuse(reason: HaltReason, log: ReadonlyLog, holders: readonly ReplicaId[]): void {
    if (reason === 'diverged' || reason === 'ahead') this.#refuseDiverged(reason, log, holders)
    else if (reason !== 'other cluster') this.#context.halt(reason, log.features.level)
    else if (!this.#awaitsVotersAgainst(log)) this.#term.refuseOtherCluster()
  }

  /**
   * Stops only if the holders of the other log are a majority. Otherwise this log may be the one that continues, and
   * the replica asks again. For example, 2 is the only holder of a term. If 1 and 3 stopped, no majority would remain.
   */
  #refuseDiverged(reason: HaltReason, { voters }: ReadonlyLog, holders: readonly ReplicaId[]): void {
    const { comparison, options, halt } = this.#context
    const nodes = new Set(holders.map(({ nodeId }) => nodeId))
    if (comparison.hasDiverged || countVoters(voters, nodes) >= majorityOf(voters)) halt(reason)
    else comparison.refusedNodes = [...nodes.add(options.self.nodeId)].sort((a, b) => a - b)
  }

  /**
   * True if an unrelated log records this replica's directory too, and voters are absent. For example, a first start
   * reaches only the disk of 1. Then 2 and 3 create a state, and write. When 2 meets 1 in a partition, the election
   * counts the directory of 2 for either state. Without this wait, 2 would stop although its state has the majority.
   */
  #awaitsVotersAgainst(log: ReadonlyLog): boolean {
    const { group, kernel, options } = this.#context
    if (!log.directoryIds.some(id => sameReplica(id, options.directoryId ?? NO_REPLICA))) return false
    return kernel.log.voters.some(voter => !group.members.some(({ nodeId }) => nodeId === voter))
  }
}
