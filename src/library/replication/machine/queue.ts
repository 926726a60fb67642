// The program's machine behind the log of a committed replica. The log runs ahead of the machine, which may take its
// time: what it has to do waits in order. In: what the replica's core decides. Out: results of commands. Beside the
// program's state, it keeps what belongs to that: the number of commands, and parts of commands that are not complete.

import { Fifo } from '../../../base/fifo.js'
import { FieldReader, FieldWriter } from '../../codecs/fields.js'
import { bytesOf } from '../../core/arguments.js'
import { CommandOutdatedError } from '../../core/errors.js'
import type { Member } from '../../core/events.js'
import type { AttendanceChange } from '../consensus/attendance.js'
import { CommandParts } from '../consensus/command-parts.js'
import { type CommittedEntry, EntryKind } from '../consensus/log.js'
import { keepsState, type ReplicaId, sameReplica } from '../consensus/replica-id.js'
import { MAX_BACKLOG_BYTES } from '../consensus/transfer.js'
import { MachineCalls } from './calls.js'
import type { GivenSnapshot, StateMachine } from './types.js'

export interface MachineOwner<Result> {
  /** What waits for the result of that command, if it is of this replica. It is told now. */
  takeWaiting(number: number, from: ReplicaId): CommandCallbacks<Result> | undefined
  /** The machine has got as far as this replica's mark of that number. */
  synced(number: number): void
  /** The machine cannot continue. */
  failed(error: unknown): void
  /** A promise of the machine was settled: `run` has more to do. */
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
  #workBytes = 0
  /** States that the machine is to get. */
  #restores = 0

  // Of the state, beside the program's.
  #index = 0
  #parts = new CommandParts()

  /** `index`: of the state that the machine has. */
  constructor(
    machine: StateMachine<Result, GivenSnapshot>,
    self: ReplicaId,
    owner: MachineOwner<Result>,
    index: number,
  ) {
    this.#machine = machine
    this.#self = self
    this.#owner = owner
    this.#index = index
    this.#calls = new MachineCalls(() => owner.settled())
  }

  /** Commands in the history of the state. */
  get index(): number {
    return this.#index
  }

  /** The machine is to get the state of another replica. */
  get isRestoring(): boolean {
    return this.#restores > 0
  }

  /** The state that the machine has is the first one. */
  begin(): void {
    this.#work.push(() => {
      this.#index = 0
      this.#parts = new CommandParts()
    })
  }

  add(committed: CommittedEntry): void {
    this.#work.push(committed)
    this.#workBytes += committed.entry.data.length
    // A machine that never gets on must not fill the memory.
    if (this.#workBytes > MAX_BACKLOG_BYTES && this.#calls.isBusy) {
      this.#owner.failed(new Error('it takes too long: more than 64 MiB of commands wait for it'))
    }
  }

  /** Calls back when the machine has done everything that was decided before. */
  inOrder(action: () => void): void {
    this.#work.push(action)
  }

  snapshot(done: (state: Uint8Array) => void): void {
    this.#work.push(() => {
      this.#calls.call(
        () => this.#machine.snapshot(),
        given => {
          const fields = new FieldWriter()
          fields.u53(this.#index)
          this.#parts.write(fields)
          fields.raw(bytesOf('the result of snapshot', given))
          done(fields.finish())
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

  /** Does what can be done now. */
  run(): void {
    while (!this.#calls.isBusy && !this.#calls.isClosed) {
      const next = this.#work.shift()
      if (next === undefined) return
      if (typeof next === 'function') next()
      else this.#perform(next)
    }
  }

  close(): void {
    this.#work.clear()
    this.#calls.close()
  }

  #perform({ entry, attendance }: CommittedEntry): void {
    const { kind, from, number, data } = entry
    this.#workBytes -= data.length
    if (kind === EntryKind.COMMAND) {
      const command = this.#parts.take(from, data)
      if (command === 'void') this.#owner.takeWaiting(number, from)?.reject(new CommandOutdatedError())
      else if (command !== 'more') this.#apply(from, number, command)
    } else if (kind === EntryKind.SYNC && sameReplica(from, this.#self)) this.#owner.synced(number)
    else if (attendance !== undefined) this.#changeMembers(attendance)
  }

  #apply(from: ReplicaId, number: number, command: Uint8Array): void {
    const { nodeId, pid } = from
    const meta = { nodeId, pid, index: ++this.#index, own: sameReplica(from, this.#self) }
    // A machine that throws throws everywhere: that is the command's result.
    this.#calls.call(
      () => this.#machine.apply(command, meta),
      result => this.#owner.takeWaiting(number, from)?.resolve(result as Result),
      error => this.#owner.takeWaiting(number, from)?.reject(error),
    )
  }

  #changeMembers(attendance: AttendanceChange): void {
    for (const replica of attendance.left) this.#parts.drop(replica)
    const left = membersOf(attendance.left)
    const joined = membersOf(attendance.joined)
    if (left.length + joined.length === 0) return
    const change = { members: membersOf(attendance.members), left, joined }
    this.#calls.call(
      () => this.#machine.membersChanged?.(change),
      () => {},
      error => this.#owner.failed(error),
    )
  }
}

/** Witnesses are none for the program. */
export function membersOf(replicas: readonly ReplicaId[]): readonly Member[] {
  return replicas.filter(keepsState).map(({ nodeId, pid }) => ({ nodeId, pid }))
}
