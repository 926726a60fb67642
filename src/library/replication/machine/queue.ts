// Feeds the committed log to the application's state machine. The log runs ahead of the state machine, which may be
// asynchronous, so its work waits in a queue. In: decisions of the consensus core. Out: results of commands. Snapshots
// include the number of applied commands, and the parts of incomplete commands.

import { Fifo } from '../../../base/fifo.js'
import { FieldReader, FieldWriter } from '../../codecs/fields.js'
import { bytesOf, isPromise } from '../../core/arguments.js'
import { CommandOutdatedError } from '../../core/errors.js'
import type { Member } from '../../core/events.js'
import { CommandParts } from '../consensus/command-parts.js'
import { type CommittedEntry, EntryKind } from '../consensus/log.js'
import type { LoggedMembersChange } from '../consensus/logged-members.js'
import { keepsState, type ReplicaId, sameReplica } from '../consensus/replica-id.js'
import { MAX_BACKLOG_BYTES } from '../consensus/transfer.js'
import { MachineCalls } from './calls.js'
import type { GivenSnapshot, ServiceMachine, StateMachine } from './types.js'

export interface MachineOwner<Result> {
  /** Removes and returns the callbacks of that command, if this replica submitted it. */
  takeWaiting(number: number, from: ReplicaId): CommandCallbacks<Result> | undefined
  /** The state machine has reached this replica's SYNC entry of that number. */
  synced(number: number): void
  /** The state machine cannot continue. */
  failed(error: unknown): void
  /** A promise of the state machine has settled, so `run` can continue. */
  settled(): void
}

export interface CommandCallbacks<Result> {
  readonly resolve: (result: Result) => void
  readonly reject: (error: unknown) => void
}

export class MachineQueue<Result> {
  readonly #machine: StateMachine<Result, GivenSnapshot>
  readonly #self: ReplicaId
  readonly #owner: MachineOwner<Result>
  readonly #calls: MachineCalls
  readonly #work = new Fifo<CommittedEntry | (() => void)>()
  readonly #service: ServiceMachine | undefined
  #workBytes = 0
  /** The number of queued calls of `restore`. */
  #restores = 0

  // Replicated state, in addition to the application's.
  #index = 0
  #parts = new CommandParts()

  /**
   * `index` is the number of commands that the state machine has already applied. The promises of a service always
   * settle soon, so its backlog needs no limit.
   */
  constructor(
    machine: StateMachine<Result, GivenSnapshot>,
    self: ReplicaId,
    owner: MachineOwner<Result>,
    index: number,
    isService = false,
  ) {
    this.#service = isService ? machine : undefined
    this.#machine = machine
    this.#self = self
    this.#owner = owner
    this.#index = index
    this.#calls = new MachineCalls(() => owner.settled())
  }

  /** The number of commands applied in the state's history. */
  get index(): number {
    return this.#index
  }

  /** The state of another replica is queued or being restored. */
  get isRestoring(): boolean {
    return this.#restores > 0
  }

  /** Everything that was committed has been applied. */
  get isIdle(): boolean {
    return this.#work.length === 0 && !this.#calls.isBusy
  }

  /** Queues a reset of the command count and of incomplete commands, because a new replicated state starts here. */
  begin(): void {
    this.#work.push(() => {
      this.#index = 0
      this.#parts = new CommandParts()
    })
  }

  add(committed: CommittedEntry): void {
    this.#work.push(committed)
    this.#workBytes += committed.entry.data.length
    // A state machine that hangs must not exhaust the memory.
    if (this.#workBytes > MAX_BACKLOG_BYTES && this.#calls.isBusy && this.#service === undefined) {
      this.#owner.failed(new Error('it is too slow: more than 64 MiB of commands are queued'))
    }
  }

  /** Runs the action after all work that is queued so far. */
  inOrder(action: () => void): void {
    this.#work.push(action)
  }

  snapshot(done: (state: Uint8Array) => void): void {
    this.#work.push(() => {
      this.#calls.call(
        () => this.#machine.snapshot(),
        given => {
          done(encodeSnapshot(bytesOf('the result of snapshot', given), this.#index, this.#parts))
        },
        error => this.#owner.failed(error),
      )
    })
  }

  restore(state: Uint8Array): void {
    this.#restores++
    this.#work.push(() => {
      const fields = new FieldReader(state)
      const index = fields.u53()
      const parts = CommandParts.read(fields)
      this.#calls.call(
        () => this.#machine.restore(fields.rest()),
        () => {
          this.#index = index
          this.#parts = parts
          this.#restores--
        },
        error => this.#owner.failed(error),
      )
    })
  }

  /** Runs queued work until the state machine returns a promise. */
  run(): void {
    while (!this.#calls.isBusy && !this.#calls.isClosed) {
      const next = this.#work.shift()
      if (next === undefined) return
      if (typeof next === 'function') {
        next()
        continue
      }
      const { entry, loggedMembers } = next
      this.#workBytes -= entry.data.length
      if (entry.kind === EntryKind.COMMAND || entry.kind === EntryKind.SYNC) this.#service?.heard?.(entry.from.nodeId)
      if (entry.kind === EntryKind.COMMAND) this.#apply(entry)
      else if (entry.kind === EntryKind.SYNC && sameReplica(entry.from, this.#self)) this.#owner.synced(entry.number)
      else if (loggedMembers !== undefined) {
        // Report the recovery before the departures, which may pass locks on to waiters.
        if (entry.kind === EntryKind.OPEN && entry.number === 1) this.#machine.recovered?.()
        this.#changeMembers(loggedMembers)
      }
    }
  }

  close(): void {
    this.#work.clear()
    this.#calls.close()
  }

  #apply({ from, number, data }: CommittedEntry['entry']): void {
    const owner = this.#owner
    const command = this.#parts.take(from, data)
    if (command === 'void') owner.takeWaiting(number, from)?.reject(new CommandOutdatedError())
    if (typeof command === 'string') return
    const meta = { nodeId: from.nodeId, pid: from.pid, index: ++this.#index, own: sameReplica(from, this.#self) }
    try {
      const result = this.#machine.apply(command, meta)
      if (isPromise(result)) {
        this.#calls.await(
          result as PromiseLike<Result>,
          value => owner.takeWaiting(number, from)?.resolve(value),
          error => owner.takeWaiting(number, from)?.reject(error),
        )
      } else owner.takeWaiting(number, from)?.resolve(result)
    } catch (error) {
      // A deterministic state machine throws on every replica, so the error is the command's result.
      owner.takeWaiting(number, from)?.reject(error)
    }
  }

  #changeMembers(loggedMembers: LoggedMembersChange): void {
    for (const replica of loggedMembers.left) this.#parts.drop(replica)
    const left = membersOf(loggedMembers.left)
    const joined = membersOf(loggedMembers.joined)
    if (left.length + joined.length === 0) return
    const change = { members: membersOf(loggedMembers.members), left, joined }
    this.#calls.call(
      () =>
        this.#service ? this.#service.membersChanged?.(change, loggedMembers) : this.#machine.membersChanged?.(change),
      () => {},
      error => this.#owner.failed(error),
    )
  }
}

/** Wraps a state machine's snapshot with the number of applied commands and the incomplete commands. */
export function encodeSnapshot(snapshot: Uint8Array, index = 0, parts = new CommandParts()): Uint8Array {
  const fields = new FieldWriter()
  fields.u53(index)
  parts.write(fields)
  fields.raw(snapshot)
  return fields.finish()
}

/** The members as the application sees them: without witnesses. */
export function membersOf(replicas: readonly ReplicaId[]): readonly Member[] {
  return replicas.filter(keepsState).map(({ nodeId, pid }) => ({ nodeId, pid }))
}
