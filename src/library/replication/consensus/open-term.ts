// An open term at one replica: appends to the log if it has it, and commits; gives the state to those who lack it, or
// gets it. In: the term's messages in their order. Out: messages, committed entries.

import { FieldReader, FieldWriter } from '../../codecs/fields.js'
import type { ReplicaStatus } from './choice.js'
import type { ReplicaContext } from './context.js'
import { EntryKind, type EntryKindCode, ReplicaLog } from './log.js'
import {
  type EntryMessage,
  GroupMessage,
  type OpenMessage,
  type StatusReport,
  type StoredMessage,
  type SubmittedCommand,
  type SubmittedSync,
  type TransferChunk,
  type TransferMarker,
} from './messages.js'
import {
  compareAddresses,
  keepsState,
  REPLICA_ID_BYTES,
  type ReplicaAddress,
  type ReplicaId,
  readReplicaId,
  sameReplica,
  writeReplicaId,
} from './replica-id.js'
import { type LogPoint, sameFingerprint, sameLog, type Term } from './term.js'
import { DEFAULT_CHUNK_BYTES, IncomingState, MAX_SNAPSHOT_BYTES, OutgoingState } from './transfer.js'

/** Of one holder, in the history. */
const STORED_BYTES = 2 * REPLICA_ID_BYTES + 8
/** What most entries do not have. */
const NOTHING = { number: 0, data: new Uint8Array(), voters: [], members: [] } as const
const ENTRIES = {
  [GroupMessage.COMMAND]: { kind: EntryKind.COMMAND, voters: NOTHING.voters, members: NOTHING.members },
  [GroupMessage.SYNC]: { kind: EntryKind.SYNC, voters: NOTHING.voters, members: NOTHING.members },
} as const

export class OpenTerm {
  readonly id: Term
  readonly #context: ReplicaContext
  /** The log that continues, as it was before the term. */
  #continued: LogPoint | undefined
  /** This replica has the log of the term, and appends to it. */
  #follows = false
  #incoming: IncomingState<() => void> | undefined
  #donor: ReplicaId | undefined
  /** From the marker on until the last chunk is sent. */
  #isGiving = false
  #outgoing: OutgoingState | undefined
  #transfers = 0
  /** The list of members that this replica has sent and that has not come back. */
  #recorded: readonly ReplicaId[] | undefined
  /** The list of voters that this replica has replaced, by its place in the log. */
  #replaced = -1
  /** The list of homes to which it has proposed a change, by its place in the log. */
  #rehomed = -1
  /** What it has said of its disk. */
  #reportedLength = 0

  constructor(context: ReplicaContext, id: Term) {
    this.#context = context
    this.id = id
  }

  get follows(): boolean {
    return this.#follows
  }

  get isReceiving(): boolean {
    return this.#incoming !== undefined
  }

  /** Nobody in the group has the state, and this replica cannot get on. */
  get isAbandoned(): boolean {
    const { group, isCertain, options } = this.#context
    const isWaiting = !this.#follows || /* rule: witness-leaves-abandoned-term */ !keepsState(options.self)
    return isCertain && isWaiting && !this.isReceiving && group.isWithoutState
  }

  /** It has to get the state. One that has the log that continues follows it by itself, if it was there. */
  lacksLog(replica: ReplicaId, { inTerm, remembers, point }: StatusReport): boolean {
    const { group } = this.#context
    const hasLog = remembers && this.#continued !== undefined && sameLog(point, this.#continued)
    return inTerm || !((hasLog && !group.cameLate(replica)) || group.isHolder(replica))
  }

  /** `statuses`: what members have said before, and will not say again. */
  open(sender: ReplicaId, message: OpenMessage, statuses: readonly ReplicaStatus[]): void {
    const { group, journal, memory, options, isCertain, nodes, send } = this.#context
    const { self } = options
    const { isNew, stateId, homes, voters } = message
    const holders = isNew ? [sender] : group.present(message.holders)
    group.setHolders(holders)
    // Another state begins with those that are named only.
    if (voters.length === 0) this.#continued = message.point
    for (const { replica, report } of statuses) {
      if (group.present([replica]).length > 0 && this.lacksLog(replica, report)) group.needs(replica)
    }
    const isHolder = holders.some(holder => sameReplica(holder, self))
    const isBeginning = isNew || !sameFingerprint(stateId, memory.log.stateId)
    const hasLog = isNew || ((memory.remembers || isBeginning) && sameLog(memory.log.point, message.point))
    if (isHolder && isBeginning && !this.#fits(homes.length > 0)) return
    // If nobody else knew of the beginning of a state, its only holder would stand in the way of the next one.
    const isNamed = isHolder && hasLog && /* rule: new-state-must-be-known */ (isCertain || !isBeginning)
    // It has the log as well, and answered too late to be named. For one that has just come, this may not be the first
    // OPEN of the round.
    // rule: late-follower-was-member
    const wasThere = message.members.some(member => sameReplica(member, self))
    const isLate = !isHolder && hasLog && isCertain && wasThere && this.#continued !== undefined
    if (isNamed || isLate) {
      if (isNew) {
        memory.found(message)
        options.output.founded()
      } else if (isBeginning) memory.continueAs(message)
      if (isBeginning) journal.replace(memory.log)
      const opening = { kind: EntryKind.OPEN, term: this.id, from: sender, ...NOTHING, members: message.members }
      memory.follow(opening, isCertain ? nodes : undefined)
      this.#begin()
      this.#commit()
      if (isLate) send({ type: GroupMessage.READY, incarnation: self.incarnation, term: this.id })
    } else if (isNew && !isHolder) memory.seeBeginning(message)
    if (!this.#follows) memory.stayBehind(group.hasSibling(self))
    this.review()
  }

  membersLeft(left: readonly ReplicaAddress[]): void {
    const donor = this.#donor
    if (this.#incoming !== undefined && donor !== undefined) {
      if (left.some(member => compareAddresses(member, donor) === 0)) {
        this.#incoming = undefined
        this.#context.reportStatus()
      } else this.#postpone(() => this.#context.group.removeHolders(left), 0)
    }
    this.review()
  }

  // The log.

  /** Sends an entry that is no command. */
  propose(entry: Pick<EntryMessage, 'kind'> & Partial<EntryMessage>): void {
    const { options, send } = this.#context
    const { number, voters, members } = NOTHING
    const { incarnation } = options.self
    send({ type: GroupMessage.ENTRY, incarnation, term: this.id, number, voters, members, ...entry })
  }

  append(from: ReplicaId, message: SubmittedCommand | SubmittedSync | EntryMessage): void {
    const data = message.type === GroupMessage.COMMAND ? message.data : NOTHING.data
    if (!this.#follows) {
      this.#postpone(() => this.append(from, message), data.length)
      return
    }
    // No spread here: it would cost five times as much as all the rest of a command.
    const { number } = message
    const { kind, voters, members } = message.type === GroupMessage.ENTRY ? message : ENTRIES[message.type]
    const { memory } = this.#context
    memory.append({ kind, term: this.id, from, number, data, voters, members })
    // Entries of a durable state are committed when they are on disk.
    if (!memory.log.isDurable) this.#commit()
    if (kind !== EntryKind.MEMBERS) return
    // It may be that of another replica that spoke for the holders before, and not up to date.
    this.#recorded = undefined
    this.review()
  }

  /**
   * Everything in the log has reached all nodes of the ring. It counts if its holders are enough; of a durable state,
   * only what a majority has on disk.
   */
  #commit(): void {
    const { group, journal, memory, options, pending, isCertain } = this.#context
    const { log } = memory
    if (!this.#follows) return
    // rule: commit-only-safe
    if (!isCertain) return
    // rule: commit-needs-majority
    if (!group.isQuorate(log.voters)) return
    // rule: commit-waits-for-disks
    const length = log.isDurable ? group.storedLength(log.voters, log.homes) : log.point.length
    for (const committed of log.commit(length)) {
      const { kind, from, number } = committed.entry
      if (isSubmitted(kind) && sameReplica(from, options.self)) pending.committed(number)
      if (keepsState(options.self)) options.output.committed(committed)
    }
    journal.committed(log.committed)
    for (const number of pending.takeVoid()) options.output.refused(number)
    if (log.announced !== undefined) this.#replaceVoters()
  }

  /** The announced list is committed: everyone who can open a term knows of it. The lowest holder puts it in force. */
  #replaceVoters(): void {
    const { group, memory, options } = this.#context
    const { votersAt, isAnnouncementCommitted } = memory.log
    if (!isAnnouncementCommitted || this.#replaced === votersAt || !group.speaks(options.self)) return
    this.#replaced = votersAt
    this.propose({ kind: EntryKind.VOTERS, number: votersAt })
  }

  /** The lowest holder writes down who has come and gone. */
  #recordMembers(): void {
    const { group, memory } = this.#context
    const { members, membersAt } = memory.log
    const present = group.identify(members)
    const isSame = (list: readonly ReplicaId[]) =>
      list.length === present.length && list.every((member, i) => sameReplica(member, present[i]!))
    if (isSame(this.#recorded ?? members)) return
    this.#recorded = present
    this.propose({ kind: EntryKind.MEMBERS, number: membersAt, members: present })
  }

  // What is on disk.

  takeStored(): StoredMessage | undefined {
    const { journal, memory, options } = this.#context
    const { home, self } = options
    if (home === undefined) return undefined
    const length = journal.storedLength < memory.log.openedAt ? 0 : journal.storedLength
    if (length === this.#reportedLength) return undefined
    this.#reportedLength = length
    return { type: GroupMessage.STORED, incarnation: self.incarnation, term: this.id, home, length }
  }

  stored(sender: ReplicaId, { home, length }: StoredMessage): void {
    const { group } = this.#context
    if (this.#incoming !== undefined) this.#postpone(() => group.addStored({ replica: sender, home, length }), 0)
    group.addStored({ replica: sender, home, length })
    this.#commit()
    this.#moveHomes()
  }

  /**
   * A node has another directory than the one that counts for it, or none counts for it yet. One change at a time. Also
   * for nodes that do not vote: they may later.
   */
  #moveHomes(): void {
    const { group, memory, options } = this.#context
    const { homes, homesAt, committed } = memory.log
    if (!this.#follows || !group.speaks(options.self) || this.#rehomed === homesAt) return
    // rule: one-directory-change-at-a-time
    if (homesAt > committed) return
    const { stored } = group
    const homeOf = (nodeId: number) => homes.find(home => home.nodeId === nodeId)
    const isLost = (home: ReplicaId) => !stored.some(other => sameReplica(other.home, home))
    // One that counts from now on may be needed for all that follows.
    const first = stored.find(({ replica }) => homeOf(replica.nodeId) === undefined)
    const newcomer = first ?? stored.find(({ replica }) => isLost(homeOf(replica.nodeId)!))
    if (newcomer === undefined) return
    this.#rehomed = homesAt
    this.propose({ kind: EntryKind.HOME, number: homesAt, members: [newcomer.home] })
  }

  // Holders, and those that need the state.

  ready(sender: ReplicaId): void {
    const { group, memory, options, isCertain, nodes } = this.#context
    const { self } = options
    if (this.#incoming !== undefined) this.#postpone(() => group.addHolder(sender), 0)
    group.addHolder(sender)
    if (sameReplica(sender, self)) memory.heldBy(isCertain ? nodes : undefined)
    this.#commit()
    this.review()
  }

  /** To be called when members may need the state, or the lowest holder may be another one. */
  review(): void {
    const { group, memory, options, send } = this.#context
    if (!this.#follows || !group.speaks(options.self)) return
    if (memory.log.announced !== undefined) this.#replaceVoters()
    this.#recordMembers()
    const { nextTransfer } = group
    if (this.#isGiving || nextTransfer === undefined) return
    this.#isGiving = true
    const { incarnation } = options.self
    const isForWitnesses = nextTransfer === 'witnesses'
    send({ type: GroupMessage.MARKER, incarnation, term: this.id, counter: ++this.#transfers, isForWitnesses })
  }

  marked(sender: ReplicaId, { incarnation, counter, isForWitnesses }: TransferMarker): void {
    const { group, options } = this.#context
    group.transferBegan(isForWitnesses)
    if (sameReplica(sender, options.self)) this.#give(counter, isForWitnesses)
    else if (!this.#follows && this.#incoming === undefined && keepsState(options.self) !== isForWitnesses) {
      this.#incoming = new IncomingState({ incarnation, counter }, options.backlogBytes)
      // rule: keep-log-during-transfer
      this.#donor = sender
    }
  }

  #give(counter: number, isForWitnesses: boolean): void {
    const { group, memory, options } = this.#context
    memory.give()
    const fields = new FieldWriter()
    memory.log.write(fields)
    fields.list(group.holders, holder => writeReplicaId(fields, holder))
    fields.list(group.stored, ({ replica, home, length }) => {
      writeReplicaId(fields, replica)
      writeReplicaId(fields, home)
      fields.u53(length)
    })
    const history = fields.finish()
    if (isForWitnesses) {
      this.#outgoing = new OutgoingState(counter, history, NOTHING.data)
      return
    }
    const { output, stateBytes = MAX_SNAPSHOT_BYTES } = options
    output.snapshot(state => {
      const total = OutgoingState.bytesOf(history, state)
      if (total <= stateBytes) this.#outgoing = new OutgoingState(counter, history, state)
      else this.#refuseToGive(counter, total)
    })
  }

  #refuseToGive(counter: number, total: number): void {
    const { options, send } = this.#context
    const { incarnation } = options.self
    this.#isGiving = false
    send({ type: GroupMessage.CHUNK, incarnation, term: this.id, counter, offset: 0, total, data: NOTHING.data })
    options.output.tooLarge(total)
  }

  takeChunk(): TransferChunk | undefined {
    const outgoing = this.#outgoing
    if (outgoing === undefined) return undefined
    const { chunkBytes = DEFAULT_CHUNK_BYTES, self } = this.#context.options
    const { incarnation } = self
    const chunk = outgoing.take(chunkBytes)
    if (outgoing.isSent) {
      this.#outgoing = undefined
      this.#isGiving = false
      // Others may have asked meanwhile.
      this.review()
    }
    return { type: GroupMessage.CHUNK, incarnation, term: this.id, counter: outgoing.counter, ...chunk }
  }

  receive(chunk: TransferChunk): void {
    const incoming = this.#incoming
    if (!incoming?.isPart(chunk)) return
    if (IncomingState.isRefusal(chunk)) this.#context.options.output.tooLarge(chunk.total)
    else if (incoming.add(chunk)) this.#takeOver(incoming)
  }

  #takeOver(incoming: IncomingState<() => void>): void {
    const { group, journal, memory, options, send } = this.#context
    this.#incoming = undefined
    const given = readGiven(incoming)
    // Those that follow no log ask again, after a time.
    if (given === undefined) return
    const { log, holders, stored, state } = given
    if (!this.#fits(log.isDurable)) return
    const own = memory.log
    const isWitness = !keepsState(options.self)
    if (isWitness) log.forgetData()
    memory.adopt(log)
    journal.replace(log, state)
    // What is committed is the same in all logs: the program's state never goes back.
    // rule: state-never-goes-back
    const isAhead = own.committed > 0 && own.committed >= log.committed
    if (isAhead && sameFingerprint(own.stateId, log.stateId)) log.skipCommitted(own.committed)
    // The program may keep or change what it gets.
    else if (!isWitness) options.output.restore(state.slice(), log.committed)
    group.setHolders(holders)
    group.setStored(stored)
    this.#begin()
    for (const catchUp of incoming.backlog) catchUp()
    send({ type: GroupMessage.READY, incarnation: options.self.incarnation, term: this.id })
  }

  #begin(): void {
    const { memory, options, pending } = this.#context
    const { self, output } = options
    this.#follows = true
    const tail = new Set<number>()
    for (const { kind, from, number } of memory.log.tail) {
      if (isSubmitted(kind) && sameReplica(from, self)) tail.add(number)
    }
    const { log } = memory
    const lost = pending.termOpened(log.lastNumber(self), tail, log.departuresOf(self))
    for (const number of lost) output.resultLost(number)
  }

  #fits(isStateDurable: boolean): boolean {
    const { options, refuse } = this.#context
    if (isStateDurable === (options.home !== undefined)) return true
    refuse(isStateDurable)
    return false
  }

  /** More than may wait: the state has to come again. */
  #postpone(catchUp: () => void, bytes: number): void {
    if (this.#incoming === undefined || this.#incoming.postpone(catchUp, bytes)) return
    this.#incoming = undefined
    this.#context.reportStatus()
  }
}

function isSubmitted(kind: EntryKindCode): boolean {
  return kind === EntryKind.COMMAND || kind === EntryKind.SYNC
}

/** Undefined when the bytes contradict themselves. */
function readGiven(incoming: IncomingState<unknown>) {
  try {
    const { history, state } = incoming.open()
    const fields = new FieldReader(history)
    const log = ReplicaLog.read(fields)
    const holders = fields.list(REPLICA_ID_BYTES, () => readReplicaId(fields))
    const stored = fields.list(STORED_BYTES, () => {
      return { replica: readReplicaId(fields), home: readReplicaId(fields), length: fields.u53() }
    })
    return fields.isWhole ? { log, holders, stored, state } : undefined
  } catch (error) {
    if (error instanceof RangeError) return undefined
    throw error
  }
}
