// The kernel of one replica, without elections or messages. A test makes its requests, and reads what it has done.

import type { ServiceOptions } from '../../../src/replication/consensus/context.js'
import { FEATURE_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { Journal, type SavedReplica } from '../../../src/replication/consensus/journal.js'
import { Kernel } from '../../../src/replication/consensus/kernel/kernel.js'
import type { NewStateId, OpeningFacts, OpeningRole } from '../../../src/replication/consensus/kernel/opening.js'
import type { OfferedLog, ReplacementVerdict } from '../../../src/replication/consensus/kernel/replacement.js'
import { EntryKind, type LogEntry } from '../../../src/replication/consensus/log.js'
import type { OpenMessage } from '../../../src/replication/consensus/messages.js'
import type { CommitFacts } from '../../../src/replication/consensus/quorum/rule.js'
import { FIRST_WITNESS, type ReplicaId } from '../../../src/replication/consensus/replica-id.js'
import { decodeHistory, encodeHistory } from '../../../src/replication/consensus/stored-history.js'
import { NO_TERM, type Term } from '../../../src/replication/consensus/term.js'

export interface KernelSetup {
  readonly hasDisk?: boolean
  readonly isWitness?: boolean
  /** Without it, the replica is that of an application. */
  readonly service?: Partial<ServiceOptions>
  readonly assertionFailed?: (violation: string) => void
}

export const idOn = (nodeId: number): ReplicaId => ({ nodeId, pid: 1, incarnation: nodeId })
export const termOn = (seq: number, era = 0): Term => ({ era, seq, nodeId: 1, round: 0 })

const VOTERS = [1, 2, 3]
const NO_BYTES = new Uint8Array()

/** Every quorum rule permits a commit of the whole log. */
export const ALL_AGREE: CommitFacts = {
  isCertain: true,
  isQuorate: true,
  isInPrimary: true,
  lineage: { isDefeated: false },
  group: { isQuorate: () => true, storedLength: () => Number.POSITIVE_INFINITY },
}

export class LoneKernel {
  readonly kernel: Kernel
  readonly journal: Journal
  readonly self: ReplicaId
  /** The last OPEN that this replica has read, and its sender. */
  opening!: { readonly from: ReplicaId; readonly message: OpenMessage }
  term = NO_TERM
  readonly #setup: KernelSetup
  #calls: string[] = []

  constructor(nodeId: number, setup: KernelSetup = {}) {
    this.#setup = setup
    this.self = { ...idOn(nodeId), ...(setup.isWitness && { incarnation: FIRST_WITNESS }) }
    const note = (...words: readonly unknown[]): void => void this.#calls.push(words.join(' '))
    const output = {
      founded: () => note('founded'),
      restore: () => note('restore'),
      load: () => note('load'),
      levelChanged: (level: number) => note('level', level),
      committed: ({ index }: { index: number }) => note('apply', index),
      lost: () => note('lost'),
      droppedBatch: () => note('dropped batch'),
      snapshot: () => {},
      violated: () => note('violated'),
      ...(setup.assertionFailed && { assertionFailed: setup.assertionFailed }),
    }
    this.journal = new Journal(output, {
      promise: ({ seq }) => note('store promise', seq),
      append: ({ index }) => note('store entry', index),
      committed: length => note('store commit', length),
      keepReplaced: reason => note('keep files', reason),
      startImage: () => () => {},
    })
    const service = setup.service && { level: FEATURE_LEVEL, ...setup.service }
    this.kernel = new Kernel(
      { self: this.self, service, output, ...(setup.hasDisk && { directoryId: this.self }) },
      this.journal,
      {
        appended: (_, index) => note('appended', index),
        stateBegan: () => note('state began'),
        logDropped: () => note('log dropped'),
        logReplaced: () => note('log replaced'),
      },
    )
  }

  /** Returns the outputs, writes and events that match, and forgets all. */
  takeCalls(pattern = /./): string[] {
    return this.#calls.splice(0).filter(call => pattern.test(call))
  }

  /** Wins the election on ring `seq`, and follows its own OPEN. With a `cause`, the log gets a new state id. */
  win(seq: number, change?: Partial<NewStateId> & Pick<NewStateId, 'cause'>, facts?: Partial<OpeningFacts>): this {
    const { hasDisk, service } = this.#setup
    const members = VOTERS.map(idOn)
    const level = service === undefined ? 1 : (service.level ?? FEATURE_LEVEL)
    const newStateId = change && {
      voters: VOTERS,
      directoryIds: hasDisk ? members : [],
      level,
      startsEra: false,
      ...change,
    }
    const term = termOn(seq, this.kernel.seen.era)
    this.kernel.startRound(term)
    const message = this.kernel.propose({ term, holders: [this.self], members, ...(newStateId && { newStateId }) })
    this.read({ opening: { from: this.self, message } }, { isHolder: true, ...facts })
    return this
  }

  create(seq: number, change?: Partial<NewStateId>): this {
    return this.win(seq, { cause: 'new state', ...change })
  }

  /** Reads the last OPEN of the other replica. By default it does not name this one as a holder. */
  read({ opening }: Pick<LoneKernel, 'opening'>, facts?: Partial<OpeningFacts>): OpeningRole {
    const { from, message } = opening
    this.opening = opening
    this.enter(message.term)
    const usual = { isHolder: false, isCertain: true, isSafeTakeover: false, mayStore: true }
    const role = this.kernel.open(from, message, { ...usual, ...facts })
    if (role === 'holder' || role === 'late holder') this.kernel.follow()
    return role
  }

  enter(term: Term): this {
    this.term = term
    this.kernel.enter(term)
    return this
  }

  /** The next command of node 1. */
  command(change?: Partial<LogEntry>): LogEntry {
    const number = this.kernel.log.lastNumber(idOn(1)) + 1
    return {
      kind: EntryKind.COMMAND,
      term: this.term,
      from: idOn(1),
      number,
      data: Uint8Array.of(0),
      voters: [],
      members: [],
      ...change,
    }
  }

  append(change?: Partial<LogEntry>): this {
    this.kernel.append(this.command(change))
    return this
  }

  commit(): this {
    this.kernel.commit(ALL_AGREE, 0)
    return this
  }

  write(count = 1): this {
    for (let i = 0; i < count; i++) this.append()
    return this.commit()
  }

  /** Gets a snapshot from the donor, by default in the donor's term, and follows if it may. */
  receive(donor: LoneKernel, offer?: Partial<OfferedLog>, term = donor.term): ReplacementVerdict {
    const log = decodeHistory(encodeHistory(donor.kernel.log))
    const usual = { merge: undefined, isContradicted: false, hasDiverged: false, isCompared: true }
    this.enter(term).takeCalls()
    const verdict = this.kernel.replaceLog({ ...usual, ...offer, log }, { install: () => this.#calls.push('install') })
    if (verdict.kind === 'replace') this.kernel.follow()
    return verdict
  }

  /** Returns a replica on that node which has received this log. */
  copyTo(nodeId: number, setup = this.#setup): LoneKernel {
    const copy = new LoneKernel(nodeId, setup)
    copy.receive(this)
    return copy
  }

  get saved(): SavedReplica {
    const image = { history: encodeHistory(this.kernel.log), state: NO_BYTES }
    return { promised: NO_TERM, image, entries: [], committed: 0 }
  }

  /** Returns the next process of this node, which has read an image of this log. */
  restart(change?: Partial<SavedReplica>, setup = this.#setup): LoneKernel {
    const next = new LoneKernel(this.self.nodeId, setup)
    next.kernel.resume({ ...this.saved, ...change })
    return next
  }

  /** The same for a directory that was restored from a backup of this log. */
  restoreAt(time: number): LoneKernel {
    const log = decodeHistory(encodeHistory(this.kernel.log))
    log.features.restoredAt = time
    return this.restart({ image: { history: encodeHistory(log), state: NO_BYTES } })
  }
}

/** Node 1 has created a state on ring 4, and has committed no write. */
export const unused = (setup: KernelSetup = {}): LoneKernel => new LoneKernel(1, setup).create(4).commit()
/** The same with one write. Each call yields an equal log. */
export const used = (setup: KernelSetup = {}): LoneKernel => unused(setup).write()
