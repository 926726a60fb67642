// Feeds the committed log to the application's state machine. The log runs ahead of the state machine, which may be
// asynchronous, so its work waits in a queue. In: decisions of the consensus core. Out: results of commands. Snapshots
// include the number of applied commands, and the parts of incomplete commands. A new entry is applied at once; large
// snapshots, and the entries that have queued behind something, are handled in steps.

import { Fifo } from '../../base/fifo.js'
import { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import type { RestoreSteps, SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { type SnapshotView, viewOf } from '../../connection/codecs/snapshot-view.js'
import { CommandOutdatedError } from '../../connection/core/errors.js'
import type { Member } from '../../connection/core/events.js'
import { argumentBytes, type Bytes, isPromise } from '../../connection/core/validation/arguments.js'
import { CommandParts } from '../consensus/command-parts.js'
import type { StateReceiver } from '../consensus/context.js'
import { BASE_LEVEL } from '../consensus/feature-rules.js'
import type { Replayed, StoredState } from '../consensus/journal.js'
import { type CommittedEntry, EntryKind } from '../consensus/log.js'
import type { LoggedMembersChange } from '../consensus/logged-members.js'
import { keepsState, type ReplicaId, sameReplica } from '../consensus/replica-id.js'
import { STAMP_BYTES, stampOf, timeOfUpgrade } from '../consensus/time-stamps.js'
import { CATCH_UP_STEP_BYTES, ENTRY_COST_BYTES, MAX_BACKLOG_BYTES } from '../consensus/transfer/transfer.js'
import { backlogLimitOf } from '../consensus/transfer/transfer-pace.js'
import { MachineCalls } from './calls.js'
import { StateDecoder } from './state-decoder.js'
import { StateLoadError, StateLoader } from './state-loader.js'
import type { GivenSnapshot, LogMachine, MachineReading, ServiceMachine } from './types.js'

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

type Work = Replayed | StateDecoder | (() => void)

export class MachineQueue<Result> {
  readonly #machine: LogMachine<Result, GivenSnapshot>
  readonly #self: ReplicaId
  readonly #owner: MachineOwner<Result>
  readonly #calls: MachineCalls
  readonly #work = new Fifo<Work>()
  readonly #service: ServiceMachine | undefined
  /** Fails the calls of `inspect` that have no result yet. */
  readonly #readers = new Set<(error: unknown) => void>()
  #workBytes = 0
  /** The number of queued calls of `restore`. */
  #restores = 0
  /** The number of queued calls of `snapshot`. */
  #snapshots = 0
  /** The entries that have queued behind a restore are not all applied yet. */
  #isBehind = false
  #isRunning = false
  readonly #stepBytes: number
  /** The bytes of entries that the next `run` may apply. */
  #creditBytes = 0
  /** The snapshot that is arriving from another replica. */
  #incoming: StateDecoder | undefined
  /** The state on disk, until it is loaded. It precedes all other work. */
  #stored: StoredState | undefined
  #loader: StateLoader | undefined
  /** True if queued work has an effect outside the state machine, so that a received state cannot replace it. */
  #isStoredNeeded = false
  /** Set if the stored state is loaded only for `replayBeforeInstall`. */
  #abandonReplay: (() => void) | undefined
  /** The last feature level that was queued, and the last one that the state machine has got. */
  #level: number | undefined
  #appliedLevel = BASE_LEVEL

  // Replicated state, in addition to the application's.
  #index = 0
  #parts = new CommandParts()

  /**
   * `index` is the number of commands that the state machine has already applied. The promises of a service always
   * settle soon, so its backlog needs no limit.
   */
  constructor(
    machine: LogMachine<Result, GivenSnapshot>,
    self: ReplicaId,
    owner: MachineOwner<Result>,
    isService = false,
    stepBytes = CATCH_UP_STEP_BYTES,
  ) {
    this.#stepBytes = stepBytes
    this.#service = isService ? machine : undefined
    this.#machine = machine
    this.#self = self
    this.#owner = owner
    this.#calls = new MachineCalls(() => {
      this.#creditBytes = stepBytes
      owner.settled()
    })
  }

  /** The number of commands applied in the state's history. */
  get index(): number {
    return this.#index
  }

  get appliedLevel(): number {
    return this.#appliedLevel
  }

  /** A stored or received state is queued or being restored, or the entries behind it are. */
  get isRestoring(): boolean {
    return this.#restores > 0 || this.#isBehind || this.isLoading
  }

  /** A received state is not installed yet, or its backlog is not applied, so its image cannot have started. */
  get isInstalling(): boolean {
    return this.isRestoring && this.#snapshots > 0 && !this.isLoading
  }

  get isLoading(): boolean {
    return this.#stored !== undefined
  }

  /** True while work waits for calls of `step`. */
  get hasSteps(): boolean {
    if (this.#incoming?.hasSteps) return true
    const next = this.#current?.peek()
    return next instanceof StateDecoder ? next.hasSteps : next !== undefined
  }

  /** The work that can run now. A stored state is not loaded beside the snapshot that is about to replace it. */
  get #current(): Pick<Fifo<Work>, 'peek' | 'shift'> | undefined {
    if (this.#calls.isBusy || this.#calls.isClosed) return undefined
    if (this.#stored === undefined) return this.#work
    if (this.#incoming !== undefined && !this.#isStoredNeeded) return undefined
    this.#loader ??= new StateLoader(this.#stored, this.#decoderOf(this.#stored.byteLength), this.#owner)
    return this.#loader.work
  }

  get queued(): number {
    return this.#work.length
  }

  /** Everything that was committed has been applied. */
  get isIdle(): boolean {
    return this.#work.length === 0 && !this.#calls.isBusy && !this.isLoading
  }

  /** Queues a reset of the command count and of incomplete commands, because a new replicated state starts here. */
  begin(): void {
    this.inOrder(() => {
      this.#index = 0
      this.#parts = new CommandParts()
      this.#calls.call(
        () => this.#machine.stateBegan?.(0),
        () => {},
        error => this.#owner.failed(error),
      )
    })
  }

  add(committed: CommittedEntry): void {
    this.#work.push(committed)
    this.#workBytes += committed.entry.data.length
    // A backlog shrinks under any load, because each new entry pays for two.
    this.#creditBytes += 2 * (ENTRY_COST_BYTES + committed.entry.data.length)
    this.#isStoredNeeded ||= sameReplica(committed.entry.from, this.#self)
    // At its next start the replica is so far behind that it gets a snapshot, for which writers keep pace.
    if (
      this.#stored !== undefined &&
      this.#workBytes + ENTRY_COST_BYTES * this.#work.length > backlogLimitOf(this.#stored.byteLength)
    ) {
      if (this.#abandonReplay !== undefined) this.#abandonReplay()
      else this.#owner.failed(new StateLoadError('the disk cannot keep up with the commands'))
    }
    // A state machine that hangs must not exhaust the memory.
    if (this.#workBytes > MAX_BACKLOG_BYTES && this.#calls.isBusy && this.#service === undefined) {
      this.#owner.failed(
        new Error('it is too slow: more than 64 MiB of commands are queued behind its apply() or snapshot()'),
      )
    }
  }

  /** Runs the action after all work that is queued so far. */
  inOrder(action: () => void): void {
    this.#isStoredNeeded = true
    this.#work.push(action)
  }

  /** Queues the feature level of the entries or the snapshot that follow. */
  setLevel(level: number): void {
    this.#level = level
    this.#work.push(level)
  }

  /** Calls `read` after all work that is queued so far. Then calls back once, also after `close`. */
  inspect<Value>(
    read: () => MachineReading<Value>,
    done: (value: Value) => void,
    failed: (error: unknown) => void,
  ): void {
    const fail = (error: unknown): void => {
      if (this.#readers.delete(fail)) failed(error)
    }
    const finish = (value: Value): void => {
      if (this.#readers.delete(fail)) done(value)
    }
    this.#readers.add(fail)
    this.inOrder(() => this.#calls.read(read, finish, fail))
  }

  snapshot(done: (state: SnapshotView) => void, failed: (error: unknown) => void): void {
    const machine = this.#machine
    const read = (): MachineReading<SnapshotView> => {
      this.#snapshots--
      const start = encodeSnapshot(new Uint8Array(), this.#index, this.#parts)
      const wrap = (state: SnapshotView | Bytes): SnapshotView => {
        // A state machine may reuse its bytes.
        const isView = typeof state === 'object' && 'read' in state
        const view = viewOf(start, isView ? state : new Uint8Array(argumentBytes('the result of snapshot', state)))
        if (this.#calls.isClosed) view.close()
        return view
      }
      const state: MachineReading<SnapshotView | Bytes> = machine.openSnapshot?.() ?? machine.snapshot()
      return typeof state === 'object' && 'then' in state
        ? Object.assign(state.then(wrap), { released: state.released ?? state })
        : wrap(state)
    }
    this.#snapshots++
    this.inspect(read, done, failed)
  }

  /** Starts with a state on disk. Call this before any other work is queued. */
  load(state: StoredState): void {
    this.#stored = state
  }

  receive(byteLength: number): StateReceiver {
    const decoder = this.#decoderOf(byteLength)
    this.#incoming = decoder
    // The files can be read again if the transfer fails.
    if (this.#loader?.isDecoding && !this.#isStoredNeeded) this.#closeLoader()
    const close = (): void => {
      if (this.#incoming === decoder) this.#incoming = undefined
    }
    const install = (): void => {
      close()
      if (this.isLoading && !this.#isStoredNeeded) this.#skipStored()
      this.#restores++
      this.#work.push(decoder)
      this.#work.push(() => this.#restores--)
    }
    return { push: chunk => decoder.push(chunk), queuedBytes: () => decoder.queuedBytes, install, close }
  }

  /**
   * Completes the state that a received one is about to replace: loads it if it is still on disk, and applies the tail.
   * Gives up if too many commands queue meanwhile, because the replica would otherwise fail at every start.
   */
  replayBeforeInstall(tail: readonly Replayed[], done: (isReplayed: boolean) => void): void {
    const bytesOf = (work: Work | undefined): number =>
      typeof work === 'object' && 'entry' in work ? work.entry.data.length : 0
    for (const each of tail) {
      this.#work.push(each)
      this.#workBytes += bytesOf(each)
    }
    const count = this.#work.length
    let isReplayed = true
    if (this.isLoading && !this.#isStoredNeeded) {
      this.#abandonReplay = (): void => {
        isReplayed = false
        this.#closeLoader()
        this.#stored = undefined
        for (let i = 0; i < count; i++) this.#workBytes -= bytesOf(this.#work.shift())
      }
    }
    this.inOrder(() => done(isReplayed))
    if (this.#level !== undefined) this.#work.push(this.#level)
  }

  #skipStored(): void {
    this.#closeLoader()
    this.#stored = undefined
    this.#work.clear()
    this.#workBytes = 0
    if (this.#level !== undefined) this.#work.push(this.#level)
  }

  #closeLoader(): void {
    this.#loader?.close()
    this.#loader = undefined
  }

  #decoderOf(byteLength: number): StateDecoder {
    return new StateDecoder(byteLength, input => this.#decode(input), this.#stepBytes)
  }

  *#decode(input: SnapshotInput): RestoreSteps {
    const { index, parts } = yield* input.one(fields => ({ index: fields.u53(), parts: CommandParts.read(fields) }))
    const install = yield* this.#machine.restoreInSteps?.(input) ?? this.#collect(input, index)
    return () => {
      this.#index = index
      this.#parts = parts
      this.#isBehind = true
      this.#machine.stateBegan?.(index)
      return install()
    }
  }

  /** The decoder of a state machine that needs its snapshot in one piece. */
  *#collect(input: SnapshotInput, index: number): RestoreSteps {
    const snapshot = yield* input.copy(input.remainingBytes)
    return () => this.#machine.restore(snapshot, index)
  }

  restore(state: Uint8Array): void {
    this.#restores++
    this.#work.push(() => {
      const fields = new FieldReader(state)
      const index = fields.u53()
      const parts = CommandParts.read(fields)
      this.#calls.call(
        () => {
          this.#machine.stateBegan?.(index)
          return this.#machine.restore(fields.rest(), index)
        },
        () => {
          this.#index = index
          this.#parts = parts
          this.#restores--
        },
        error => this.#owner.failed(error),
      )
    })
  }

  /** Does a bounded amount of the work that `run` has left. */
  step(): void {
    const next = this.#current?.peek()
    if (this.#incoming?.hasSteps) this.#incoming.step()
    else if (next instanceof StateDecoder && next.hasSteps) next.step()
    else this.#creditBytes = this.#stepBytes
    this.run()
  }

  /** To be called about once a second. */
  tick(): void {
    this.#loader?.tick()
  }

  /** Runs queued work until the state machine returns a promise, or the rest needs steps. */
  run(): void {
    // A function of the state machine may close its replica.
    if (this.#isRunning) return
    this.#isRunning = true
    try {
      while (this.#runNext());
    } finally {
      this.#isRunning = false
    }
    this.#creditBytes = 0
    if (this.#work.length === 0) this.#isBehind = false
  }

  #runNext(): boolean {
    const work = this.#current
    if (work === undefined) return false
    const next = work.peek()
    if (next === undefined) return this.#loadMore()
    if (next instanceof StateDecoder) {
      while (next.byteLength <= this.#stepBytes && next.hasSteps) next.step()
      if (next.install === undefined) {
        if (!next.hasSteps) this.#loader?.read()
        return false
      }
    } else if (typeof next === 'object') {
      if (this.#creditBytes <= 0) return false
      this.#creditBytes -= ENTRY_COST_BYTES + next.entry.data.length
      if (work === this.#work) this.#workBytes -= next.entry.data.length
    }
    work.shift()
    if (typeof next === 'function') next()
    else if (typeof next === 'number') this.#applyLevel(next)
    else if (next instanceof StateDecoder)
      this.#calls.call(
        next.install!,
        () => {},
        error => this.#owner.failed(error),
      )
    else this.#runEntry(next)
    return true
  }

  #applyLevel(level: number): void {
    this.#appliedLevel = level
    this.#machine.featureLevelChanged?.(level)
  }

  /** Returns true if the stored state has just been loaded completely. */
  #loadMore(): boolean {
    this.#loader?.read()
    if (!this.#loader?.isDone) return false
    this.#loader = undefined
    this.#stored = undefined
    this.#isBehind = true
    return true
  }

  #runEntry({ entry, loggedMembers }: CommittedEntry): void {
    if (entry.kind === EntryKind.COMMAND || entry.kind === EntryKind.SYNC) this.#service?.heard?.(entry.from.nodeId)
    if (entry.kind === EntryKind.COMMAND) this.#apply(entry)
    else if (entry.kind === EntryKind.SYNC && sameReplica(entry.from, this.#self)) this.#owner.synced(entry.number)
    else if (entry.kind === EntryKind.UPGRADE) this.#setTime(timeOfUpgrade(entry.voters))
    else if (loggedMembers !== undefined) {
      // Report the recovery before the departures, which may pass locks on to waiters.
      if (entry.kind === EntryKind.OPEN && entry.number === 1) this.#machine.recovered?.(entry.term)
      this.#changeMembers(loggedMembers)
    }
  }

  close(error?: Error): void {
    this.#closeLoader()
    this.#incoming = undefined
    this.#work.clear()
    this.#calls.close()
    for (const fail of this.#readers) fail(error)
  }

  #setTime(timeMs: number | undefined): void {
    if (timeMs !== undefined) this.#machine.stamped?.(timeMs)
  }

  #apply({ from, number, data }: CommittedEntry['entry']): void {
    const owner = this.#owner
    const timeMs = stampOf(data)
    this.#setTime(timeMs)
    const command = this.#parts.take(from, data, timeMs === undefined ? 0 : STAMP_BYTES)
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
