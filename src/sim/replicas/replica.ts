// A client process with a replica on the idealised ring. Its state consists of a state id and an entry count. Input:
// events from its inbox, handled at its own pace. Output: messages, and its commits for the checker.

import { ConfirmedDelivery } from '../../replication/consensus/confirmed/delivery.js'
import type { ConsensusOutput } from '../../replication/consensus/context.js'
import { ConsensusCore } from '../../replication/consensus/core.js'
import { type CommittedEntry, EntryKind, type LogEntry } from '../../replication/consensus/log.js'
import type { LoggedMembersChange } from '../../replication/consensus/logged-members.js'
import { FIRST_WITNESS, keepsState, type ReplicaId } from '../../replication/consensus/replica-id.js'
import type { BusEvent, BusProgram } from './bus.js'
import { type CheckedReplica, type CommitChecker, CommitViolation, type StateContent } from './checker.js'
import type { SimDirectory } from './disk.js'

/** How messages reach the core: directly with safe delivery, or through the view layer with safe or agreed delivery. */
export type SimDelivery = 'direct' | 'safe' | 'agreed'

export interface SimReplicaPlan {
  readonly nodeId: number
  readonly pid: number
  readonly incarnation: number
  readonly configured: readonly number[]
  readonly voters: readonly number[]
  readonly chunkBytes: number
  readonly backlogBytes: number
  readonly stateBytes?: number
  readonly stepBytes?: number | undefined
  readonly delivery?: SimDelivery
  /** Has no effect with agreed delivery. */
  readonly usesDirectReports?: boolean
  readonly checker: CommitChecker
  /** The data directory. Without one, nothing is persisted. */
  readonly directory?: SimDirectory
  /** If true, the replica waits for its writes to reach the disk. */
  readonly isDurable?: boolean
}

export class CommittingProgram implements BusProgram, CheckedReplica, ConsensusOutput {
  readonly nodeId: number
  readonly pid: number
  readonly inbox: BusEvent[] = []
  readonly hasSafeDelivery: boolean
  readonly core: ConsensusCore
  readonly directory: SimDirectory | undefined
  /** True while the replica loads the data of an earlier incarnation. */
  #isResuming = false
  readonly #views: ConfirmedDelivery | undefined
  /** True while the process is paused, which its node does not detect. */
  isStopped = false
  readonly #checker: CommitChecker
  /** Snapshots that are still being written. */
  readonly #snapshots: (() => void)[] = []
  /** The submitted commands by number. A sync is stored as ''. */
  readonly #submitted: string[] = []
  readonly #syncs = new Map<number, StateContent>()
  content: StateContent = { stateId: '', index: 0 }
  /** The size of a state that was too large to transfer. */
  refusedBytes = 0
  isUnfit = false

  constructor(plan: SimReplicaPlan) {
    const { nodeId, pid, incarnation, checker, directory, isDurable = false, delivery = 'direct', ...rest } = plan
    const { usesDirectReports = false, ...options } = rest
    this.nodeId = nodeId
    this.pid = pid
    this.#checker = checker
    this.directory = directory
    this.core = new ConsensusCore({
      ...options,
      self: { nodeId, pid, incarnation },
      output: this,
      ...(directory !== undefined && { storage: directory }),
      ...(directory !== undefined && isDurable && { directoryId: directory.directoryId }),
    })
    this.hasSafeDelivery = delivery !== 'agreed'
    this.core.usesDirectReports = usesDirectReports && this.hasSafeDelivery
    if (delivery !== 'direct') this.#views = new ConfirmedDelivery(this.core, this.hasSafeDelivery)
    else if (usesDirectReports) this.core.mayHaveGaps = false
    if (directory === undefined) return
    this.#isResuming = true
    this.core.resume(directory.open(this.core))
    this.#isResuming = false
  }

  get name(): string {
    return nameOf(this.core.options.self)
  }

  get stateId(): string {
    return this.core.kernel.log.stateId.join('.')
  }

  get remembers(): boolean {
    return this.core.kernel.remembers
  }

  get sawBeginning(): boolean {
    return this.core.kernel.sawBeginning
  }

  get keepsState(): boolean {
    return keepsState(this.core.options.self)
  }

  /** The number of entries applied or, for a witness, known to be committed. */
  get length(): number {
    return this.keepsState ? this.content.index : this.core.kernel.log.committed
  }

  submit(words: string): void {
    this.#submitted.push(words)
    this.core.submit(new TextEncoder().encode(words))
  }

  /** Abandons the last submitted command, as a caller's timeout would. */
  giveUp(): void {
    const number = this.#submitted.length
    const words = this.#submitted[number - 1]
    if (words !== undefined && this.core.giveUp(number)) this.#checker.refused(this, words, 'given up')
  }

  /** Requests a sync, which must cover everything committed so far. */
  sync(): void {
    const number = this.core.sync()
    this.#submitted[number - 1] = ''
    this.#syncs.set(number, this.#checker.mark)
  }

  #synced(number: number): void {
    const mark = this.#syncs.get(number)
    if (mark === undefined) return
    this.#syncs.delete(number)
    this.#checker.synced(this, mark)
  }

  handleNext(): void {
    const event = this.inbox.shift()
    if (event === undefined) return
    const group = this.#views ?? this.core
    if (event.kind === 'uncertain' && this.core.transferPhase === 'catching up')
      this.#checker.sights.add('catch-up cut short')
    switch (event.kind) {
      case 'members':
        group.membershipChanged(event.members, event.isOfRing)
        break
      case 'ring':
        group.ringChanged(event.ring, event.nodes)
        break
      case 'uncertain':
        group.uncertain(event.nodes)
        break
      case 'torn':
        group.torn()
        break
      case 'message':
        group.deliver(event.from, event.bytes)
        if (this.core.hasCommittedDirectly) this.#checker.sights.add('committed by direct reports')
    }
  }

  take(): Uint8Array | undefined {
    return (this.#views ?? this.core).take()
  }

  timeOut(): void {
    if (this.isStopped) return
    this.core.tick()
    this.core.repliesTimedOut()
    this.#views?.confirmationsTimedOut()
  }

  finishSnapshot(): void {
    this.#snapshots.shift()?.()
  }

  founded(): void {
    this.content = { stateId: this.stateId, index: 0 }
  }

  committed({ entry, index, loggedMembers }: CommittedEntry): void {
    const { kind, term, from } = entry
    if (kind === EntryKind.VOTERS) this.#checker.sights.add('voters changed')
    if (term.round > 0) this.#checker.sights.add('another round')
    const isOwn = kind === EntryKind.COMMAND && from.incarnation === this.core.options.self.incarnation
    if (isOwn && !this.hasSafeDelivery) this.#checker.sights.add('confirmed by message')
    const words = wordsOf(entry) + describe(loggedMembers)
    if (this.#isResuming) this.#checker.resumed(this, index, words)
    else this.#checker.committed(this, index, words, isOwn)
    this.content = { stateId: this.stateId, index }
    if (kind === EntryKind.SYNC && from.incarnation === this.core.options.self.incarnation) this.#synced(entry.number)
  }

  refused(number: number): void {
    this.#checker.refused(this, this.#submitted[number - 1] ?? '', 'declared gone')
  }

  resultLost(number: number): void {
    const words = this.#submitted[number - 1]
    if (words) this.#checker.claimed(this, words)
    else this.#synced(number)
  }

  snapshot(done: (state: Uint8Array) => void): void {
    const state = new TextEncoder().encode(`${this.stateId} ${this.content.stateId} ${this.content.index}`)
    this.#snapshots.push(() => done(state))
  }

  tooLarge(bytes: number): void {
    this.refusedBytes = bytes
  }

  differed({ nodeId }: ReplicaId): void {
    throw new CommitViolation(`the log on node ${this.core.options.self.nodeId} differs from that on node ${nodeId}`)
  }

  unfit(): void {
    this.isUnfit = true
  }

  restore(state: Uint8Array, index: number): void {
    // The state may have received a new id since its last entry.
    const [stateId = '', lastId = '', place] = new TextDecoder().decode(state).split(' ')
    this.#checker.restored(this, { stateId, index: Number(place) }, index)
    this.content = { stateId: lastId, index: Number(place) }
  }
}

/** Returns a unique description of a log entry. */
function wordsOf({ kind, term, from, number, data }: LogEntry): string {
  if (kind === EntryKind.COMMAND) return new TextDecoder().decode(data)
  const [name] = Object.entries(EntryKind).find(([, code]) => code === kind) ?? ['?']
  return `${name} ${number} by ${nameOf(from)} in ${term.seq}.${term.nodeId}.${term.round}`
}

function nameOf(replica: ReplicaId): string {
  const { nodeId, pid, incarnation } = replica
  return `${nodeId}:${pid}:${keepsState(replica) ? incarnation : `w${incarnation - FIRST_WITNESS}`}`
}

/** Describes a membership change, so that the checker can verify that all replicas see it at the same index. */
function describe(change: LoggedMembersChange | undefined): string {
  if (change === undefined) return ''
  const names = (replicas: readonly ReplicaId[]) => replicas.map(nameOf).join(' ') || 'none'
  return `, left: ${names(change.left)}, joined: ${names(change.joined)}`
}
