// The optimistic replication algorithm, without I/O. From a group's ordered messages and membership changes, it decides
// which state wins, which member transfers it, and which commands are applied. In: that stream, and the application's
// commands. Out: messages to send, calls of the state machine, and results. Every decision follows from the stream
// alone, so all members agree. docs/reference/library.md has the rule for merging partitions.
//
// - electing: from a membership change that adds members until the winning state is known. Nothing is applied. The
//   lowest member of each side sends COLLECT, all reply with STATUS, and the last reply decides the election.
// - settled: the holders of the state (`established`) apply commands. The lowest one, the donor, sends a snapshot as of
//   its MARKER in CHUNKs. The others buffer later commands, restore the snapshot, and send READY.
//
// The group may contain processes that are not replicas and never reply. The collecting replica excludes silent members
// that hold no state (COLLECT_EXCEPT): recent joiners, and those that the owner identifies as non-replicas. That
// message is totally ordered, so all members exclude the same ones.
//
// A command that is delivered while no member applies commands has no effect. Its submitter sees this and resends it.

import { Fifo } from '../../base/fifo.js'
import { NoQuorumError, ResultUnknownError } from '../../connection/core/errors.js'
import type { Member, MemberChange } from '../../connection/core/events.js'
import { includesMember, keyOf, sameMember, sameMemberList } from '../../connection/core/members.js'
import { argumentBytes, isPromise } from '../../connection/core/validation/arguments.js'
import { versionOf } from '../consensus/messages.js'
import { SnapshotBackoff } from '../consensus/transfer/failed-donors.js'
import { DEFAULT_CHUNK_BYTES, MAX_BACKLOG_BYTES, OutgoingState } from '../consensus/transfer/transfer.js'
import { MachineCalls } from '../machine/calls.js'
import { History } from '../machine/history.js'
import type {
  EntryMeta,
  GivenSnapshot,
  LogMachine,
  ReplicaOutput,
  ReplicaState,
  ReplicationAlgorithm,
  Withdrawal,
} from '../machine/types.js'
import { besideMajorityError } from '../majority/other-guarantees.js'
import { sameState, winningStatus } from './election.js'
import { IncomingState } from './incoming-state.js'
import {
  type ChunkMessage,
  type CollectExceptMessage,
  type CollectMessage,
  type CommandMessage,
  decodeOptimisticMessage,
  encodeOptimisticMessage,
  type MarkerMessage,
  OptimisticMessage,
  type RoundId,
  type StatusMessage,
  type SynchronisationMessage,
} from './messages.js'
import { type Submission, Submissions } from './submissions.js'

export interface OptimisticReplicaOptions<Result> {
  readonly self: Member
  /** Differs between any two replicas that ever have the same node id and pid: a random u32. */
  readonly incarnation: number
  readonly machine: LogMachine<Result, GivenSnapshot>
  /** Nodes that must hold the state for commands to be applied; 0 for no such rule. */
  readonly quorum: number
  readonly output: ReplicaOutput
  readonly chunkBytes?: number
}

/** A command that is buffered until the state transfer completes. */
interface PostponedCommand {
  readonly from: Member
  readonly message: CommandMessage
}

interface Round {
  readonly id: RoundId
  readonly statuses: Map<string, StatusMessage>
  /** Members that have sent anything since the round began. */
  readonly heard: Set<string>
}

function without(members: readonly Member[], others: readonly Member[]): readonly Member[] {
  return others.length === 0 ? members : members.filter(member => !includesMember(others, member))
}

function nodeCount(members: Iterable<Member>): number {
  const nodes = new Set<number>()
  for (const member of members) nodes.add(member.nodeId)
  return nodes.size
}

export class OptimisticReplica<Result> implements ReplicationAlgorithm<Result> {
  readonly #options: OptimisticReplicaOptions<Result>
  readonly #self: Member
  #phase: 'joining' | 'electing' | 'settled' | 'closed' = 'joining'

  // All members of the group. This and the following fields derive from the stream, and are equal on all members.
  #everyone: readonly Member[] = []
  /** Members that are believed not to be replicas. */
  #ignoredMembers: readonly Member[] = []
  /** Members that have sent a replica message since the last membership change. */
  readonly #spoken = new Set<string>()
  /** The members that are replicas. */
  #members: readonly Member[] = []
  /** While electing: the members that were together before the change. The lowest one sends COLLECT. */
  #side: readonly Member[] = []
  #round: Round | undefined
  /** When settled: the members that hold the winning state. */
  readonly #established = new Map<string, Member>()
  #donor: Member | undefined
  /** True if enough nodes hold the state. */
  #quorate = false
  /** Increases with every change of `established` while quorate, so later quorums have higher terms. */
  #term = 0

  // State that is local to this replica.
  /** Members that joined after this replica and have sent nothing, and therefore hold no state. */
  readonly #silent = new Set<string>()
  /** Members that have sent a message of the majority algorithm. */
  readonly #majority = new Set<string>()
  #held = false
  #ownTerm = 0
  readonly #history = new History()
  /** True if the local state is up to date, so that commands are applied as they arrive. */
  #current = false
  #incoming: IncomingState<PostponedCommand> | undefined
  #outgoing: OutgoingState | undefined
  readonly #backoff = new SnapshotBackoff()
  #counter = 0
  /** Calls of the state machine. While one is pending, events from the group wait in `#inputs`. */
  readonly #calls = new MachineCalls(() => this.#resume())
  /** The local submission that the state machine is applying. */
  #applying: Submission<Result> | undefined
  /** Resumes the work that a pending promise has interrupted. It runs before `#inputs`. */
  #next: (() => void) | undefined
  readonly #inputs = new Fifo<() => void>()
  #inputBytes = 0

  #closedBy: Error | undefined
  #toldState: ReplicaState = 'joining'
  #toldMembers: readonly Member[] = []

  // Control messages that wait to be sent.
  readonly #control: Uint8Array[] = []
  #chunkNext = false
  readonly #submissions = new Submissions<Result>()

  constructor(options: OptimisticReplicaOptions<Result>) {
    this.#options = options
    this.#self = options.self
  }

  /** A getter, so that the phase can be checked again after a call that may have closed the replica. */
  get #isClosed(): boolean {
    return this.#phase === 'closed'
  }

  get state(): ReplicaState {
    if (this.#phase !== 'settled') return this.#phase
    if (!this.#current) return 'waiting'
    return this.#quorate ? 'active' : 'readonly'
  }

  get awaitsReplies(): boolean {
    return this.#phase === 'electing'
  }

  /** All replicas in the group. */
  get members(): readonly Member[] {
    return this.#members
  }

  /** The members that are known to hold the state. */
  get established(): readonly Member[] {
    return [...this.#established.values()]
  }

  /** The number of commands in the state's history, and its fingerprint. */
  get point(): { readonly count: number; readonly hash: readonly [number, number] } {
    return this.#history.point
  }

  /** The number of commands in the state's history. */
  get index(): number {
    return this.#history.point.count
  }

  get lag(): number {
    return this.#inputs.length
  }

  /** Calls back once: when the command has been applied locally, or when it never will be. */
  submit(
    data: Uint8Array,
    resolve: (result: Result) => void,
    reject: (error: unknown) => void,
    _placed?: () => void,
    withdrawal?: Withdrawal,
  ): void {
    this.#add(data, resolve, reject, withdrawal)
  }

  /** Calls back when this replica has applied all commands that were acknowledged before the call. */
  sync(resolve: () => void, reject: (error: unknown) => void): void {
    this.#add(undefined, resolve, reject)
  }

  #add(
    data: Uint8Array | undefined,
    resolve: (result: Result) => void,
    reject: (error: unknown) => void,
    withdrawal?: Withdrawal,
  ): void {
    if (this.#closedBy !== undefined) {
      reject(this.#closedBy)
      return
    }
    const submission = this.#submissions.add(data, resolve, reject)
    if (withdrawal !== undefined) withdrawal.withdraw = () => this.#submissions.withdraw(submission)
    this.#review()
  }

  get pending(): number {
    return this.#submissions.pending
  }

  /** The next message to be sent, if there is one. What is taken must be sent, in this order. */
  take(): Uint8Array | undefined {
    const control = this.#control.shift()
    if (control !== undefined) return control
    const commands = this.#mayCommand() ? this.#submissions.unsent : 0
    if (this.#outgoing !== undefined && (this.#chunkNext || commands === 0)) {
      this.#chunkNext = false
      return this.#takeChunk(this.#outgoing)
    }
    const command = commands === 0 ? undefined : this.#submissions.send()
    if (command === undefined) return undefined
    this.#chunkNext = true
    const { incarnation } = this.#options
    const { seq, data } = command
    if (data === undefined) return encodeOptimisticMessage({ type: OptimisticMessage.SYNC, incarnation, seq })
    return encodeOptimisticMessage({ type: OptimisticMessage.COMMAND, incarnation, seq, data })
  }

  /** Closes the replica when its group membership ends, and rejects all pending submissions. */
  close(error: Error): void {
    if (this.#phase === 'closed') return
    this.#phase = 'closed'
    this.#closedBy = error
    this.#calls.close()
    this.#control.length = 0
    this.#inputs.clear()
    this.#next = undefined
    this.#applying?.reject(error)
    this.#outgoing = undefined
    this.#incoming = undefined
    for (const submission of this.#submissions.takeAll()) submission.reject(error)
    this.#review()
  }

  membershipChanged(everyone: readonly Member[], left: readonly MemberChange[], joined: readonly MemberChange[]): void {
    if (this.#phase === 'closed') return
    if (this.#calls.isBusy) {
      this.#inputs.push(() => this.membershipChanged(everyone, left, joined))
      return
    }
    this.#everyone = everyone
    this.#spoken.clear()
    // A member that was only partitioned returns as the same process, so keep it in the set of silent members.
    for (const member of left) if (member.reason !== 'nodedown') this.#silent.delete(keyOf(member))
    for (const member of left) this.#majority.delete(keyOf(member))
    if (this.#phase !== 'joining') {
      for (const member of joined) if (member.reason === 'join') this.#silent.add(keyOf(member))
    }
    this.#ignoredMembers = this.#ignoredMembers.filter(member => includesMember(everyone, member))
    this.#replicasChanged(left, joined)
    this.#review()
  }

  #replicasChanged(left: readonly MemberChange[], joined: readonly Member[]): void {
    const members = without(this.#everyone, this.#ignoredMembers)
    this.#members = members
    // This replica's own departure ends the stream; the owner then closes it.
    if (left.some(member => sameMember(member, this.#self))) return
    let established = false
    for (const member of left) if (this.#established.delete(keyOf(member))) established = true
    if (left.some(member => member.reason === 'nodedown')) this.#history.markSplit()

    if (this.#phase === 'joining') this.#elect(members)
    else if (this.#phase === 'electing') {
      const side = this.#side.filter(member => members.some(other => sameMember(member, other)))
      // An excluded replica has no side. If it waited for another one's, two of them could wait for each other.
      this.#elect(includesMember(side, this.#self) ? side : members)
    } else if (joined.length > 0) {
      this.#elect(members.filter(member => !joined.some(other => sameMember(member, other))))
    } else if (established) this.#holderLost()
  }

  /**
   * Handles late replies by asking again without the members that are not replicas. `replicas` lists the members that
   * are, if known; by default any member may hold the state. Returns all members whose reply is missing.
   */
  repliesTimedOut(replicas: readonly Member[] = this.#everyone): readonly Member[] {
    if (this.#phase !== 'electing' || this.#calls.isBusy) return []
    const missing = this.#members.filter(member => !sameMember(member, this.#self) && !this.#spoken.has(keyOf(member)))
    // rule: majority-stops-empty-optimistic-replica
    if (!this.#held && missing.some(member => this.#majority.has(keyOf(member)))) {
      this.#options.output.failed(besideMajorityError())
      return []
    }
    const silent = missing.filter(member => this.#silent.has(keyOf(member)) || !includesMember(replicas, member))
    const lowest = without(this.#side, silent)[0]
    if ((silent.length > 0 || this.#wasMisheard()) && lowest !== undefined && sameMember(lowest, this.#self)) {
      this.#askForStates([...this.#ignoredMembers, ...silent])
      this.#options.output.wake()
    }
    return missing
  }

  /**
   * True if all members have sent something since COLLECT, but some did not reply to it. They saw a different
   * membership at the time, as an excluded member does.
   */
  #wasMisheard(): boolean {
    const round = this.#round
    return round !== undefined && this.#members.every(member => round.heard.has(keyOf(member)))
  }

  messageDelivered(from: Member, bytes: Uint8Array): void {
    if (this.#phase === 'closed') return
    if (this.#calls.isBusy) {
      this.#postponeMessage(from, bytes)
      return
    }
    if (this.#phase === 'joining') return
    if (!includesMember(this.#everyone, from)) return
    const message = decodeOptimisticMessage(bytes)
    if (message === undefined && versionOf(bytes) === 2) this.#majority.add(keyOf(from))
    if (message === undefined) return
    this.#hear(from)
    switch (message.type) {
      case OptimisticMessage.COMMAND:
        this.#command(from, message)
        break
      case OptimisticMessage.SYNC:
        this.#synced(from, message)
        break
      case OptimisticMessage.COLLECT:
        this.#collect(from, message)
        break
      case OptimisticMessage.COLLECT_EXCEPT:
        this.#collectExcept(from, message)
        break
      case OptimisticMessage.STATUS:
        this.#status(from, message)
        break
      case OptimisticMessage.MARKER:
        this.#marker(from, message)
        break
      case OptimisticMessage.CHUNK:
        this.#chunk(from, message)
        break
      case OptimisticMessage.READY:
        this.#ready(from)
    }
    this.#review()
  }

  // After a merge, the replicas elect the partition whose state they all keep.

  #elect(side: readonly Member[]): void {
    this.#phase = 'electing'
    this.#side = side
    this.#round = undefined
    this.#established.clear()
    this.#quorate = false
    this.#donor = undefined
    this.#current = false
    this.#incoming = undefined
    this.#outgoing = undefined
    const lowest = side[0]
    if (lowest !== undefined && sameMember(lowest, this.#self)) this.#askForStates()
  }

  #askForStates(ignoredMembers = this.#ignoredMembers): void {
    const { incarnation } = this.#options
    const counter = ++this.#counter
    const members = this.#everyone
    if (ignoredMembers.length === 0) this.#send({ type: OptimisticMessage.COLLECT, incarnation, counter, members })
    else this.#send({ type: OptimisticMessage.COLLECT_EXCEPT, incarnation, counter, members, ignoredMembers })
  }

  /** Records a replica message. If its sender was considered a non-replica, it now counts as a replica. */
  #hear(from: Member): void {
    const key = keyOf(from)
    this.#spoken.add(key)
    this.#round?.heard.add(key)
    this.#silent.delete(key)
    if (!includesMember(this.#ignoredMembers, from)) return
    this.#ignoredMembers = without(this.#ignoredMembers, [from])
    this.#replicasChanged([], [from])
  }

  #collectExcept(from: Member, message: CollectExceptMessage): void {
    const { incarnation, counter, members, ignoredMembers } = message
    // The message is stale if the membership has changed since, or an excluded member has sent something.
    if (!sameMemberList(members, this.#everyone) || ignoredMembers.some(member => this.#spoken.has(keyOf(member))))
      return
    for (const member of without(ignoredMembers, this.#ignoredMembers)) this.#options.output.ignored?.(member)
    this.#ignoredMembers = ignoredMembers
    this.#members = without(this.#everyone, ignoredMembers)
    this.#side = without(this.#side, ignoredMembers)
    this.#collect(from, { type: OptimisticMessage.COLLECT, incarnation, counter, members: this.#members })
  }

  #collect(from: Member, message: CollectMessage): void {
    // A COLLECT from before the last membership change is stale; another one follows.
    if (!sameMemberList(message.members, this.#members)) return
    if (this.#phase === 'settled') {
      this.#elect([])
      this.#side = this.#members
    }
    const { incarnation, counter } = message
    const id: RoundId = { nodeId: from.nodeId, pid: from.pid, incarnation, counter }
    this.#round = { id, statuses: new Map(), heard: new Set() }
    this.#send({
      type: OptimisticMessage.STATUS,
      incarnation: this.#options.incarnation,
      round: id,
      held: this.#held,
      term: this.#ownTerm,
      ...this.#history.point,
    })
  }

  #status(from: Member, message: StatusMessage): void {
    const round = this.#round
    if (this.#phase !== 'electing' || round === undefined) return
    const { id } = round
    const { round: meant } = message
    if (!sameMember(meant, id) || meant.incarnation !== id.incarnation || meant.counter !== id.counter) return
    round.statuses.set(keyOf(from), message)
    if (this.#members.every(member => round.statuses.has(keyOf(member)))) this.#decide(round)
  }

  #decide(round: Round): void {
    this.#phase = 'settled'
    this.#round = undefined
    let term = 0
    for (const status of round.statuses.values()) term = Math.max(term, status.term)
    this.#term = term
    const statuses = this.#members.map(member => round.statuses.get(keyOf(member))!)
    const winner = winningStatus(statuses, this.#options.quorum)
    if (winner !== undefined) {
      for (const [i, member] of this.#members.entries()) {
        if (sameState(statuses[i]!, winner)) this.#established.set(keyOf(member), member)
      }
    } else if (nodeCount(this.#members) >= this.#options.quorum) this.#found(round.id)
    this.#donor = this.#lowestEstablished()
    this.#current = this.#established.has(keyOf(this.#self))
    this.#holdersChanged()
    this.#offerState()
  }

  /** No member has a state, so the lowest member's initial state is used. */
  #found(round: RoundId): void {
    const founder = this.#members[0]!
    this.#established.set(keyOf(founder), founder)
    if (!sameMember(founder, this.#self)) return
    this.#held = true
    this.#history.begin([founder.nodeId, founder.pid, this.#options.incarnation, round.counter])
  }

  #holderLost(): void {
    if (this.#established.size === 0) {
      // All holders have left, so elect again among the states that the others had before.
      this.#elect(this.#members)
      return
    }
    this.#holdersChanged()
    const donor = this.#lowestEstablished()
    if (this.#donor !== undefined && this.#established.has(keyOf(this.#donor))) return
    this.#donor = donor
    this.#incoming = undefined
    this.#offerState()
  }

  #lowestEstablished(): Member | undefined {
    return this.#members.find(member => this.#established.has(keyOf(member)))
  }

  /** To be called whenever `established` has changed. */
  #holdersChanged(): void {
    const { size } = this.#established
    this.#quorate = size > 0 && nodeCount(this.#established.values()) >= this.#options.quorum
    if (this.#quorate) this.#term++
    if (this.#current) this.#ownTerm = this.#term
  }

  // State transfers.

  #offerState(): void {
    if (this.#donor === undefined || !sameMember(this.#donor, this.#self)) return
    if (this.#established.size === this.#members.length) return
    const { incarnation } = this.#options
    this.#send({ type: OptimisticMessage.MARKER, incarnation, counter: ++this.#counter })
  }

  #marker(from: Member, message: MarkerMessage): void {
    if (this.#phase !== 'settled' || this.#donor === undefined || !sameMember(from, this.#donor)) return
    if (sameMember(from, this.#self)) {
      this.#beginTransfer(message.counter)
    } else if (!this.#current) {
      this.#incoming = new IncomingState(message)
    }
  }

  #beginTransfer(counter: number): void {
    this.#calls.call(
      () => this.#options.machine.snapshot(),
      given => {
        const state = argumentBytes('the result of snapshot', given)
        this.#outgoing = new OutgoingState(counter, this.#history.encode(), new Uint8Array(state))
      },
      () => this.#backoff.failed(),
    )
  }

  /** Offers the state again after a failed snapshot. Receivers accept no other donor, and start over at its marker. */
  confirmationsTimedOut(): void {
    if (!this.#backoff.tick() || this.#outgoing !== undefined) return
    this.#offerState()
    this.#options.output.wake()
  }

  #takeChunk(outgoing: OutgoingState): Uint8Array {
    const { incarnation, chunkBytes = DEFAULT_CHUNK_BYTES } = this.#options
    const chunk = outgoing.take(chunkBytes)
    if (outgoing.isSent) this.#outgoing = undefined
    return encodeOptimisticMessage({ type: OptimisticMessage.CHUNK, incarnation, counter: outgoing.counter, ...chunk })
  }

  #chunk(from: Member, message: ChunkMessage): void {
    const incoming = this.#incoming
    if (incoming === undefined || this.#donor === undefined || !sameMember(from, this.#donor)) return
    if (incoming.add(message)) this.#restore(incoming)
  }

  #restore(incoming: IncomingState<PostponedCommand>): void {
    this.#incoming = undefined
    const { machine, output } = this.#options
    this.#calls.call(
      () => {
        const opened = incoming.open()
        const history = History.decode(opened.history)
        const lost = this.#held ? this.#history.missingFrom(history.points) : undefined
        if (lost !== undefined && lost.count > 0) output.discarded(lost)
        const restored: unknown = machine.restore(opened.state, history.points[0]?.count)
        return isPromise(restored) ? restored.then(() => history) : history
      },
      history => {
        this.#history.adopt(history)
        this.#held = true
        this.#current = true
        this.#ownTerm = this.#term
        this.#catchUp(incoming.backlog, 0)
      },
      error => output.failed(error),
    )
  }

  /** Applies the commands that arrived during the state transfer. */
  #catchUp(backlog: readonly PostponedCommand[], begin: number): void {
    for (let i = begin; i < backlog.length; i++) {
      const { from, message } = backlog[i]!
      this.#apply(from, message)
      if (this.#calls.isBusy) {
        this.#next = () => this.#catchUp(backlog, i + 1)
        return
      }
    }
    this.#send({ type: OptimisticMessage.READY, incarnation: this.#options.incarnation })
  }

  #ready(from: Member): void {
    // Ignore READY during an election: the sender's status has the same information.
    if (this.#phase !== 'settled' || this.#established.has(keyOf(from))) return
    this.#established.set(keyOf(from), from)
    this.#holdersChanged()
  }

  // Commands.

  #command(from: Member, message: CommandMessage): void {
    if (this.#phase !== 'settled' || this.#established.size === 0) {
      // No member applies this command: the election needs the sender's STATUS, which is ordered after it.
      this.#sendAgain(from, message, false)
    } else if (!this.#quorate) {
      // If enough nodes are present, the command may have been applied: the other side of a partition may have seen a
      // READY that this side has missed.
      this.#sendAgain(from, message, nodeCount(this.#members) >= this.#options.quorum)
    } else if (this.#current) this.#apply(from, message)
    else if (this.#incoming !== undefined) this.#postpone(this.#incoming, { from, message })
    else this.#sendAgain(from, message, true)
  }

  #sendAgain(from: Member, message: CommandMessage, doubtful: boolean): void {
    const submission = this.#takeOwn(from, message)
    if (submission === undefined) return
    submission.doubtful ||= doubtful
    this.#submissions.sendAgain(submission)
  }

  #postpone(incoming: IncomingState<PostponedCommand>, command: PostponedCommand): void {
    if (incoming.postpone(command, command.message.data.length)) return
    this.#incoming = undefined
    this.#askForStates()
  }

  #apply(from: Member, message: CommandMessage): void {
    const submission = this.#takeOwn(from, message)
    if (!this.#history.append(from, message.incarnation, message.seq, message.data)) {
      submission?.reject(new ResultUnknownError())
      return
    }
    const meta: EntryMeta = {
      nodeId: from.nodeId,
      pid: from.pid,
      index: this.#history.point.count,
      own: submission !== undefined,
    }
    let result: Result
    try {
      result = this.#options.machine.apply(message.data, meta)
    } catch (error) {
      // A deterministic state machine throws on every replica, so the error is the command's result.
      submission?.reject(error)
      return
    }
    if (!isPromise(result)) submission?.resolve(result)
    else {
      this.#applying = submission
      this.#calls.await(
        result,
        value => this.#takeApplying()?.resolve(value as Result),
        error => this.#takeApplying()?.reject(error),
      )
    }
  }

  // Asynchronous calls of the state machine.

  #takeApplying(): Submission<Result> | undefined {
    const submission = this.#applying
    this.#applying = undefined
    return submission
  }

  #resume(): void {
    while (!this.#calls.isBusy && !this.#isClosed) {
      const next = this.#next ?? this.#inputs.shift()
      this.#next = undefined
      if (next === undefined) break
      next()
    }
    this.#review()
  }

  /** Buffers a message while the state machine is busy. The limit keeps one that hangs from exhausting memory. */
  #postponeMessage(from: Member, bytes: Uint8Array): void {
    this.#inputBytes += bytes.length
    if (this.#inputBytes > MAX_BACKLOG_BYTES) {
      this.#options.output.failed(new Error('it is too slow: more than 64 MiB of messages are queued'))
      return
    }
    this.#inputs.push(() => {
      this.#inputBytes -= bytes.length
      this.messageDelivered(from, bytes)
    })
  }

  #synced(from: Member, message: SynchronisationMessage): void {
    const submission = this.#takeOwn(from, message)
    if (submission === undefined) return
    if (this.#phase === 'settled' && this.#current) submission.resolve(undefined as Result)
    else this.#submissions.sendAgain(submission)
  }

  #takeOwn(from: Member, message: CommandMessage | SynchronisationMessage): Submission<Result> | undefined {
    if (!sameMember(from, this.#self) || message.incarnation !== this.#options.incarnation) return undefined
    return this.#submissions.delivered(message.seq)
  }

  #mayCommand(): boolean {
    return this.#phase === 'settled' && this.#current && this.#quorate
  }

  /** Runs after every event: rejects commands if too few nodes are present, and notifies the owner. */
  #review(): void {
    const { quorum, output } = this.#options
    if (this.#phase === 'settled' && !this.#quorate && this.#submissions.unsent > 0) {
      const present = nodeCount(this.#members)
      if (present < quorum) {
        for (const { doubtful, reject } of this.#submissions.takeUnsent()) {
          reject(doubtful ? new ResultUnknownError() : new NoQuorumError(present, quorum))
        }
      }
    }
    const { state } = this
    if (state !== this.#toldState || this.#members !== this.#toldMembers) {
      this.#toldState = state
      this.#toldMembers = this.#members
      output.changed()
    }
    output.wake()
  }

  #send(message: Parameters<typeof encodeOptimisticMessage>[0]): void {
    this.#control.push(encodeOptimisticMessage(message))
  }
}
