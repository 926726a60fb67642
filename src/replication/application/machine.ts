// Adapts an application's state machine to the one that the algorithms call. In: the calls of an algorithm. Out: the
// application's functions, with their further arguments. It outlives the drivers of a replica, and does no I/O.

import { bytesOf, type SnapshotView } from '../../connection/codecs/snapshot-view.js'
import { argumentBytes, isPromise } from '../../connection/core/validation/arguments.js'
import { machineVersionOf } from '../consensus/feature-rules.js'
import type { EntryMeta, GivenSnapshot, LogMachine, MachineReading, ReplicasChange } from '../machine/types.js'
import { type CallName, CallWatch, HANG_MS, type MachineHost } from './call-watch.js'
import { chunksInSlices, copySnapshot, isChunks, unlessStalled, unversionedChunksError } from './chunks.js'
import { Outcomes, tallyAt } from './outcomes.js'
import { decodeSnapshot, type SnapshotChunks, type SnapshotHeader } from './snapshot-format.js'
import type { CommandMeta, Snapshot, StateMachine } from './types.js'

const OTHER_INITIAL_STATE =
  'replaces its initial state by a different one, with which the replicas have started. The initial state must be ' +
  'equal on all nodes. To start with data, submit it as commands, or use restoreBackup'

const NEEDS_WHOLE_STATE = 'needs a snapshot function that returns the whole state at version 0, and no chunks'
const UNVERSIONED_STATE =
  'the state has version 0, because it began beside a replica without supportedVersion, a witness of release 0.5.0 ' +
  `or holdVersion: 0. Such a state ${NEEDS_WHOLE_STATE}`

export class ApplicationMachine<Result> implements LogMachine<Result, GivenSnapshot> {
  /** The version of the commands that are applied now. */
  version = 0
  /** The highest time stamp so far; 0 at version 0. */
  timeMs = 0
  readonly declaresVersion: boolean
  /** The state may differ from the last one that was restored. */
  hasChanged = false
  readonly calls: CallWatch
  readonly outcomes = new Outcomes()
  readonly #machine: StateMachine<Result, Snapshot>
  readonly #host: MachineHost
  /** `snapshot` returns chunks even at version 0, so it can store no state of that version. */
  #needsVersion = false
  /** No snapshot has been restored yet. */
  #isInitial = true
  #expectedOutcomes: Uint8Array | undefined
  #isClosed = false

  constructor(machine: StateMachine<Result, Snapshot>, host: MachineHost) {
    this.#machine = machine
    this.declaresVersion = machine.supportedVersion !== undefined
    this.calls = new CallWatch(host)
    this.#host = host
  }

  /** The replicated state of this adapter. */
  get #header(): SnapshotHeader {
    return { version: this.version, timeMs: this.timeMs, tally: tallyAt(this.outcomes, this.outcomes.to) }
  }

  #restoreHeader(header: SnapshotHeader): void {
    // rule: restore-keeps-tally
    this.outcomes.tally = header.tally
    // rule: restore-keeps-time
    this.timeMs = header.timeMs
  }

  featureLevelChanged(level: number): void {
    this.version = machineVersionOf(level)
    // No snapshot of version 0 has a time, so the time of an earlier state would remain on this replica alone.
    if (this.version === 0) this.timeMs = 0
  }

  stamped(timeMs: number): void {
    // rule: time-never-goes-back
    this.timeMs = Math.max(this.timeMs, timeMs)
  }

  #metaOf(entry: EntryMeta): CommandMeta {
    if (!this.declaresVersion) return new UnversionedMeta(entry)
    const { nodeId, pid, index, own } = entry
    // rule: command-has-version-of-log
    const version = this.version
    return { nodeId, pid, index, own, version, timeMs: version === 0 ? undefined : this.timeMs }
  }

  apply(command: Uint8Array, entry: EntryMeta): Result {
    const { calls, outcomes } = this
    const began = calls.now()
    this.hasChanged = true
    let result: Result | undefined
    try {
      result = this.#machine.apply(command, this.#metaOf(entry))
      if (isPromise(result)) result = this.#recordWhenSettled(result, entry) as Result
      else outcomes.returned(entry)
      return result
    } catch (error) {
      // rule: throw-is-recorded
      outcomes.threw(entry.index, this.version)
      throw error
    } finally {
      if (isPromise(result)) calls.await('apply', result)
      else calls.applyTimes.add(calls.now() - began)
    }
  }

  /** Returns a native promise, because each call of `then` may run the work of another kind again. */
  #recordWhenSettled(result: PromiseLike<unknown>, entry: EntryMeta): Promise<unknown> {
    const promise = Promise.resolve(result)
    promise.then(
      () => this.outcomes.returned(entry),
      () => this.outcomes.threw(entry.index, this.version),
    )
    return promise
  }

  /**
   * Rejects a `snapshot` that returns the wrong type now, rather than at the first state transfer. One that throws is
   * accepted, because it may work later.
   */
  async checkSnapshot(holdVersion?: number): Promise<void> {
    const { supportedVersion = 0 } = this.#machine
    this.#needsVersion = await this.#givesChunks(0)
    if (supportedVersion > 0) await this.#givesChunks(supportedVersion)
    else if (this.#needsVersion) throw unversionedChunksError()
    if (holdVersion === 0 && this.#needsVersion) throw new TypeError(`holdVersion: 0 ${NEEDS_WHOLE_STATE}`)
  }

  async #givesChunks(version: number): Promise<boolean> {
    let given: unknown
    try {
      given = await this.#machine.snapshot({ version, release: () => {} })
    } catch {
      return false
    }
    if (isChunks(given)) return true
    argumentBytes('the result of snapshot', given ?? '')
    return false
  }

  /** Takes a snapshot, and passes a copy to `use`. Call it only through the queue, between two commands. */
  readSnapshot<Value>(
    use: (chunks: SnapshotChunks) => Value | PromiseLike<Value>,
    version = this.version,
  ): MachineReading<Value> {
    const { calls } = this
    const isPresent = version === this.version
    const began = calls.now()
    let release = (): void => {}
    const released = new Promise<void>(resolve => {
      release = resolve
    })
    let chunks = 0
    const progress = { since: began, longestPauseMs: 0 }
    const endPause = (): void => {
      const now = calls.now()
      progress.longestPauseMs = Math.max(progress.longestPauseMs, now - progress.since)
      progress.since = now
    }
    const onChunk = (): void => {
      chunks++
      endPause()
      if (this.#isClosed) throw new Error('the replica is closed')
      calls.progressed(released)
    }
    const taken = (copy: SnapshotChunks): Value | PromiseLike<Value> => {
      endPause()
      if (isPresent) calls.snapshotTaken(began, progress)
      return use(copy)
    }
    const failed = (cause: unknown): never => {
      if (isPresent) throw this.#isClosed ? cause : calls.snapshotFailed(cause)
      const reason = cause instanceof Error ? cause.message : cause
      throw new Error(`its snapshot() has failed at version ${version}: ${reason}`, { cause })
    }
    let copy: SnapshotChunks | Promise<SnapshotChunks>
    try {
      copy = copySnapshot(this.#machine.snapshot({ version, release }), version, calls, onChunk)
    } catch (error) {
      return failed(error)
    }
    if (!(copy instanceof Promise)) return taken(copy)
    copy.then(release, release)
    calls.await('snapshot', released)
    const { timers } = this.#host
    // All replicas may try the next version at once, and its bytes are thrown away, so commands continue without it.
    // It stays pending, because each further trial would stop them again.
    if (!isPresent) {
      unlessStalled(released, Promise.resolve(), timers, () => chunks, HANG_MS).catch(() => {
        calls.log('warning', `keeps version ${this.version} until its trial of snapshot() at version ${version} ends`)
        release()
      })
    }
    const watched = isPresent ? unlessStalled(copy, released, timers, () => chunks) : copy
    const forget = (): boolean => calls.snapshots.delete(progress)
    if (isPresent) calls.snapshots.add(progress)
    watched.then(forget, forget)
    return Object.assign(watched.then(taken, failed), /* rule: commands-wait-for-release */ { released })
  }

  get isStalled(): boolean {
    return this.calls.isStalled
  }

  trySnapshot(version: number | undefined): MachineReading<void> {
    return this.readSnapshot(() => {}, version)
  }

  /** Like `readSnapshot`, for the bytes that `verify` compares. */
  readDigest<Value>(use: (blocks: readonly Uint8Array[]) => Promise<Value>): MachineReading<Value> {
    if (typeof this.#machine.digest !== 'function') return this.readSnapshot(({ blocks }) => use(blocks))
    const copy = (digest: unknown): Promise<Value> =>
      use([new Uint8Array(argumentBytes('the result of digest', digest))])
    const given = this.#machine.digest({ version: this.version })
    if (!isPromise(given)) return copy(given)
    // Commands wait on all replicas at once. A digest only reads, so they can continue without it.
    const limited = new Promise((resolve, reject) => {
      const expire = (): void => reject(new Error(`its digest() has not finished within ${HANG_MS / 1000} s`))
      const timer = this.#host.timers.after(HANG_MS, expire).unref()
      Promise.resolve(given)
        .then(resolve, reject)
        .finally(() => timer.cancel())
    })
    return this.#observe('digest', limited).then(copy)
  }

  openSnapshot(): MachineReading<SnapshotView> {
    // Commands may change the header before the last chunk.
    const header = this.#header
    const outcomes = this.outcomes.encode()
    return this.readSnapshot(chunks => Object.assign(chunks.encode(header), { outcomes }))
  }

  snapshot(): GivenSnapshot {
    const view = this.openSnapshot()
    return 'then' in view ? view.then(bytesOf) : bytesOf(view)
  }

  restore(snapshot: Uint8Array, index?: number): unknown {
    const { header, state, chunks } = decodeSnapshot(snapshot, this.version)
    this.#restoreHeader(header)
    if (this.#expectedOutcomes !== undefined) this.outcomes.resume(this.#expectedOutcomes)
    this.#expectedOutcomes = undefined
    const wasInitial = this.#isInitial && !this.hasChanged
    this.#isInitial = false
    this.hasChanged = false
    const meta = { version: header.version, chunks: chunksInSlices(chunks, this.calls) }
    const restore = (): unknown =>
      this.#isClosed ? undefined : this.#observe('restore', this.#machine.restore(state, meta))
    const comparing = index === 0 && wasInitial ? this.#compareInitial(state) : undefined
    return isPromise(comparing) ? comparing.then(restore, restore) : restore()
  }

  /** Reports a preloaded state that the initial state of another replica replaces. */
  #compareInitial(state: Uint8Array): unknown {
    // That function may have changed the other state before the first command.
    if (this.#machine.membersChanged !== undefined) return undefined
    try {
      return this.readSnapshot(own => own.equals(state) || this.#host.log('warning', OTHER_INITIAL_STATE))
    } catch {
      // The failure is logged, and the replica needs no snapshot to join.
      return undefined
    }
  }

  /** Throws if the state machine could never store this state, whether it creates or restores it. */
  stateBegan(index: number): void {
    // The first version needs an image of version 0 on every replica, so all would stop to commit at the rise. This
    // stops the deployment at its first node instead.
    // rule: unversioned-state-needs-whole-snapshot
    if (this.version === 0 && this.#needsVersion) throw new TypeError(UNVERSIONED_STATE)
    this.outcomes.restart(index, 0)
  }

  /** The outcomes of the last state, even if that is still on disk. */
  get lastOutcomes(): Outcomes {
    if (this.#expectedOutcomes === undefined) return this.outcomes
    const stored = new Outcomes()
    stored.resume(this.#expectedOutcomes, true)
    return stored
  }

  expectOutcomes(outcomes: Uint8Array | undefined): void {
    this.#expectedOutcomes = outcomes
  }

  membersChanged(change: ReplicasChange): unknown {
    this.hasChanged ||= this.#machine.membersChanged !== undefined
    return this.#observe('membersChanged', this.#machine.membersChanged?.(change, { version: this.version }))
  }

  /** Resolves when no promise of the application is pending, so that the next driver may call it. */
  settled(): Promise<unknown> {
    return this.calls.settled()
  }

  /** No further chunk is read. */
  close(): void {
    this.#isClosed = true
    this.calls.close()
  }

  #observe<Value>(name: CallName, result: Value): Value {
    if (isPromise(result)) this.calls.await(name, result)
    return result
  }
}

// The second argument of `apply` for a state machine that declares no version, and so has no time.

/** The getter is inherited, so copying or printing the object does not throw. */
class UnversionedMeta implements CommandMeta {
  readonly nodeId: number
  readonly pid: number
  readonly index: number
  readonly own: boolean
  readonly version = 0

  constructor({ nodeId, pid, index, own }: EntryMeta) {
    this.nodeId = nodeId
    this.pid = pid
    this.index = index
    this.own = own
  }

  get timeMs(): never {
    throw new TypeError('meta.timeMs needs a version: add supportedVersion: 1 to the state machine')
  }
}
