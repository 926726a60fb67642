// Brings a replica that lacks the log into an open term. In: the chunks of one transfer, and the term's events since
// its marker, which may be that of a RESUME. Out: the new log and state, and READY. Nothing changes before the last
// chunk. The replica then catches up in steps, and counts as a holder only afterwards, so without witnesses it may stop
// at any prefix of the log.

import { Fifo } from '../../../../base/fifo.js'
import type { HaltReason, ReplicaContext } from '../context.js'
import { isDispensable, isOfLaterEra, isOnePrimary, outlasts, restoredAtOf, winsMerge } from '../election/precedence.js'
import { hasDurableWrites, reportedLog } from '../election/status.js'
import { areUnrelated } from '../election/unrelated.js'
import { BASE_LEVEL, hasRule, supportsLevel } from '../feature-rules.js'
import type { CommittedEntry, ReplicaLog } from '../log.js'
import { GroupMessage, type TransferChunk } from '../messages.js'
import {
  compareAddresses,
  keepsState,
  NO_REPLICA,
  type ReplicaAddress,
  type ReplicaId,
  sameReplica,
} from '../replica-id.js'
import { areInOrder, sameFingerprint, type Term } from '../term.js'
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
  /** The receiver is done. With `follows`, the replica has the whole log. */
  ended(follows: boolean): void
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
    // The backlog shrinks under any load, because each new event pays for two.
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
      const given = this.#takeOver(snapshot, missed)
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
      this.#term.ended(false)
      interrupted.keep(this.transfer)
      return
    }
    // With a mere prefix of the log, the replica may need another snapshot.
    // rule: backlog-outlives-term
    const staysInRing = !isRingEnding
    // rule: no-partial-log-beside-witness
    if (this.isCatchingUp && (staysInRing || this.#needsWholeLog)) this.step(Number.POSITIVE_INFINITY)
    else this.close()
  }

  /**
   * An election prefers a full replica's log to a witness's longer one of the same term, so beside a witness the log
   * must not remain a mere prefix. Only an application's state in memory can have witnesses.
   */
  get #needsWholeLog(): boolean {
    const { group, memory, options } = this.#context
    if (options.service !== undefined || memory.log.isDurable) return false
    // A member may become a holder with the last messages of the ring.
    return this.#hadWitness || group.mayHaveWitness
  }

  /** Drops the transfer, or the rest of the backlog. */
  close(): void {
    this.#end(false)
  }

  #end(follows: boolean): void {
    const { journal, memory, options, send } = this.#context
    // The dropped entries may have been committed with the vote of this node.
    // rule: partial-log-beside-sibling-abstains
    if (!follows && this.isCatchingUp && this.#hadSibling) memory.stayBehind(true)
    this.#catchUp = undefined
    this.transfer.close()
    this.#term.ended(follows)
    journal.attach(memory.log)
    // READY would only make another replica on this node give up its log.
    // rule: ended-term-gets-no-holder
    if (this.#isInterrupted) return
    if (follows) send({ type: GroupMessage.READY, incarnation: options.self.incarnation, term: this.#term.id })
  }

  #askAgain(): void {
    this.close()
    this.#context.reportStatus()
  }

  *#appendMissed(missed: MissedEntries): Generator<number, boolean> {
    const { memory } = this.#context
    const { log } = memory
    const { entries, length, committed } = missed
    const terms = [log.point.term, entries[0]?.term ?? [], entries.at(-1)?.term ?? [], this.#term.id].flat()
    if (log.point.length + entries.length !== length || !areInOrder(terms)) return false
    memory.stayBehind(false)
    for (const entry of entries) {
      yield entry.data.length
      const index = log.point.length + 1
      memory.appendAll([entry])
      if (log.point.length !== index) return false
      this.#term.apply(log.commit(Math.min(committed, index)))
    }
    return yield* this.#replayBacklog(missed)
  }

  /** `committed` is the donor's commit index at the marker, if the received state is older than that. */
  *#replayBacklog({ holders, stored }: Holders, committed?: number): Generator<number, boolean> {
    const { group, memory } = this.#context
    if (committed !== undefined) this.#term.apply(memory.log.commit(committed))
    group.setHolders(holders)
    group.setStored(stored)
    this.#term.begin()
    for (let next = this.#backlog.shift(); next !== undefined; next = this.#backlog.shift()) {
      yield next.bytes
      next.replay()
    }
    return true
  }

  #takeOver({ history, state }: ReceivedSnapshot, missed: MissedEntries | undefined): Holders | undefined {
    const { journal, lineage, memory, options, halt } = this.#context
    const given = decodeTransferHistory(history, missed)
    if (given === undefined || !this.#term.fits(given.log.isDurable)) return undefined
    const { log } = given
    if (!areInOrder([log.point.term, this.#term.id])) return undefined
    const own = memory.log
    // Keep the local log if it outranks the received one. This replica's next status report then triggers a new
    // election.
    const logs = [reportedLog(own), reportedLog(log)] as const
    const merge = lineage.mergeWith(log, this.#term.historyRoot)
    if (merge === 'refuse') this.#term.refuseDonor()
    if (merge === 'keep' || merge === 'refuse') return undefined
    if (merge !== 'yield' && memory.remembers && (outlasts(...logs) || isOfLaterEra(...logs))) return undefined
    const reason = this.#haltReason(log, given.holders)
    if (reason !== undefined) {
      if (reason === 'diverged' || reason === 'ahead') this.#refuseDiverged(reason, log, given.holders)
      else if (reason !== 'other cluster') halt(reason)
      else if (!this.#awaitsVotersAgainst(log)) this.#term.refuseOtherCluster()
      return undefined
    }
    // rule: longer-history-is-kept
    if (merge !== 'yield' && this.#winsMerge(log)) {
      if (this.#context.isCertain) this.#context.electAgain()
      return undefined
    }
    // This replica asks for the state again after a timeout.
    if (own.isDurable && memory.remembers && this.#isOfOtherCluster(log) && options.service?.mayBeOfOtherCluster?.()) {
      return undefined
    }
    const isSameState = sameFingerprint(own.stateId, log.stateId)
    const entries = isSameState
      ? 0
      : own.writesMissingIn(log, /* rule: report-tail-from-disk */ this.#mustReportTail(log))
    // rule: report-discarded-writes
    if (entries > 0) options.output.lost?.({ kind: 'discarded', entries })
    this.#keepFiles(log, entries > 0)
    // A takeover changes the state id, and its holder may not know of the last commits yet.
    const checksum = own.committed > log.committed ? memory.checksumAt(own.committed) : undefined
    const isContinued = !isSameState && checksum !== undefined && log.reopensAfter(own.committed, checksum)
    const isWitness = !keepsState(options.self)
    if (isWitness) log.forgetData()
    memory.adopt(log)
    // Committed entries are the same in all logs, so the state machine is never rolled back.
    // rule: state-never-goes-back
    const isAhead = own.committed > 0 && own.committed >= log.committed
    if (isAhead && (isSameState || /* rule: takeover-keeps-applied-entries */ isContinued))
      log.skipCommitted(own.committed)
    else if (!isWitness) {
      options.output.levelChanged?.(log.features.levelOf(log.committed))
      state.install(log.committed)
    }
    journal.detach(log)
    return given
  }

  /** Keeps the files that the given log replaces, if they may be the only copy of an acknowledged write. */
  #keepFiles(log: ReplicaLog, hasDiscarded: boolean): void {
    const { journal, memory, options } = this.#context
    // Such a state ends with the processes that own it, and loses entries in ordinary restarts.
    if (options.service?.commitsInMemory) return
    const length = memory.mayHaveAcknowledgedTail ? memory.log.point.length : memory.log.committed
    if (hasDiscarded) journal.keepReplaced('discarded')
    else if (!memory.isCompared && hasDurableWrites(memory) && !this.#isKnownPrefixOf(log, length))
      journal.keepReplaced('uncompared')
  }

  /**
   * True if entries beyond the commit index count as lost writes. A non-voter may have entries that no voter has
   * stored, so in a merge it leaves them to the voters, whose disks have every acknowledged write.
   */
  #mustReportTail(log: ReplicaLog): boolean {
    const { memory, options } = this.#context
    const isMerge = options.service?.followsQuorum && sameFingerprint(memory.log.features.root, log.features.root)
    // rule: only-voters-report-tail
    if (isMerge && !memory.log.voters.includes(options.self.nodeId)) return false
    return memory.mayHaveAcknowledgedTail
  }

  /** Returns the reason why this replica must not replace its log with the given one, if there is any. */
  #haltReason(log: ReplicaLog, holders: readonly ReplicaId[]): HaltReason | undefined {
    const { comparison, memory, options } = this.#context
    const own = memory.log
    if (!supportsLevel(options.service?.level ?? BASE_LEVEL, log.features.level)) return 'outdated'
    const byRestore = own.features.restoredAt - log.features.restoredAt
    // rule: keep-restored-directory
    if (byRestore > 0) return 'restored'
    // rule: refuse-old-cluster
    if (byRestore < 0 && hasDurableWrites(this.#context.memory)) return 'old cluster'
    // rule: refuse-other-cluster
    if (byRestore === 0 && hasDurableWrites(this.#context.memory) && this.#isOfOtherCluster(log)) return 'other cluster'
    // rule: conflict-stops-transfer
    const isContradicted = comparison.isContradictedBy(holders) || (memory.hasDiverged && !this.#isKnownPrefixOf(log))
    if (!sameFingerprint(own.stateId, log.stateId)) return isContradicted ? 'diverged' : undefined
    const common = Math.min(own.committedIn(log), log.point.length)
    const reason = common < own.writtenAt ? 'ahead' : 'diverged'
    // rule: stop-when-diverged
    return common < own.committed || own.differsFrom(log) || isContradicted ? reason : undefined
  }

  #isKnownPrefixOf(log: ReplicaLog, length = this.#context.memory.log.committed): boolean {
    const { comparison } = this.#context
    const fingerprint = log.checksumAt(length)
    return fingerprint !== undefined && comparison.compare({ length, fingerprint }) === 'equal'
  }

  /** Stops only before a majority. Otherwise this log may be the one that continues, and the replica asks again. */
  #refuseDiverged(reason: HaltReason, { voters }: ReplicaLog, holders: readonly ReplicaId[]): void {
    const { comparison, memory, options, halt } = this.#context
    const nodes = new Set(holders.map(({ nodeId }) => nodeId))
    if (memory.hasDiverged || countVoters(voters, nodes) >= majorityOf(voters)) halt(reason)
    else comparison.refusedNodes = [...nodes.add(options.self.nodeId)].sort((a, b) => a - b)
  }

  /**
   * True if an unrelated log records this replica's directory too, as after an interrupted first start, and voters are
   * absent. Its election has then counted that directory, so it does not show which state has the majority.
   */
  #awaitsVotersAgainst(log: ReplicaLog): boolean {
    const { group, memory, options } = this.#context
    if (!log.directoryIds.some(id => sameReplica(id, options.directoryId ?? NO_REPLICA))) return false
    return memory.log.voters.some(voter => !group.members.some(({ nodeId }) => nodeId === voter))
  }

  /** True if the given log has won a merge only because its election has missed this one. */
  #winsMerge(log: ReplicaLog): boolean {
    const { memory } = this.#context
    const [own, given] = [reportedLog(memory.log), reportedLog(log)]
    // These rules come first in an election, which would choose the given log again.
    const isOutranked = outlasts(given, own) || restoredAtOf(given) > restoredAtOf(own)
    const hasWrites = hasDurableWrites(memory) || (memory.remembers && !own.isUnused)
    const isRival = areUnrelated(own, given) || /* rule: late-writer-keeps-its-log */ this.#isOfOtherSide(log)
    return this.#mayMerge && hasWrites && !isOutranked && isRival && winsMerge(own, given)
  }

  /** True if the given log is another branch of this state, and an election would decide by their last writes. */
  #isOfOtherSide(log: ReplicaLog): boolean {
    const { memory, options } = this.#context
    const own = memory.log
    if (!hasRule(own.features.level, 'lateWriters') || sameFingerprint(own.stateId, log.stateId)) return false
    if (options.service?.primary !== undefined && isOnePrimary(reportedLog(own), reportedLog(log))) return false
    return own.isDurable || !isDispensable(own, options.self.nodeId)
  }

  /** True if nodes may found states independently, so that two of them are no mistake. */
  get #mayMerge(): boolean {
    const { service } = this.#context.options
    return service?.followsQuorum === true || service?.primary !== undefined
  }

  #isOfOtherCluster(log: ReplicaLog): boolean {
    const { memory, options } = this.#context
    const { service, self } = options
    const { voters } = memory.log
    if (this.#mayMerge || !areUnrelated(reportedLog(memory.log), reportedLog(log))) return false
    // A non-voter has only a copy, and follows its voters if they have all started again with new directories.
    // rule: directory-of-non-voter-yields
    const yields = service !== undefined && !voters.includes(self.nodeId) && voters.every(id => log.voters.includes(id))
    return !yields
  }
}
