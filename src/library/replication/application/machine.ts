// Adapts an application's state machine to the one that the algorithms call. In: the calls of an algorithm. Out: the
// application's functions, with their further arguments. It outlives the drivers of a replica, and does no I/O.

import { bytesOf, type SnapshotView } from '../../codecs/snapshot-view.js'
import { argumentBytes, isPromise } from '../../core/validation/arguments.js'
import type { EntryMeta, GivenSnapshot, LogMachine, MachineReading, ReplicasChange } from '../machine/types.js'
import { type CallName, CallWatch, type MachineHost } from './call-watch.js'
import { chunksInSlices, copySnapshot, isChunks, unversionedChunksError } from './chunks.js'
import { decodeSnapshot, type SnapshotChunks, type SnapshotHeader, UNVERSIONED } from './snapshot-format.js'
import type { Snapshot, StateMachine } from './types.js'

export class ApplicationMachine<Result> implements LogMachine<Result, GivenSnapshot> {
  /** The version of the commands that are applied now. */
  version = 0
  /** The state may differ from the last one that was restored. */
  hasChanged = false
  readonly calls: CallWatch
  readonly #machine: StateMachine<Result, Snapshot>
  /** The header of the last restored snapshot. */
  #restored = UNVERSIONED
  /** `snapshot` returns chunks even at version 0, so it can store no state of that version. */
  #needsVersion = false
  #isClosed = false

  constructor(machine: StateMachine<Result, Snapshot>, host: MachineHost) {
    this.#machine = machine
    this.calls = new CallWatch(host)
  }

  /** The replicated state of this adapter. */
  get #header(): SnapshotHeader {
    return { ...this.#restored, version: this.version }
  }

  #restoreHeader(header: SnapshotHeader): void {
    this.#restored = header
  }

  apply(command: Uint8Array, { nodeId, pid, index, own }: EntryMeta): Result {
    const { calls } = this
    const began = calls.now()
    this.hasChanged = true
    let result: Result | undefined
    try {
      result = this.#machine.apply(command, { nodeId, pid, index, own, version: this.version, timeMs: 0 })
      return result
    } finally {
      if (isPromise(result)) calls.await('apply', result)
      else calls.applyTimes.add(calls.now() - began)
    }
  }

  /**
   * Rejects a `snapshot` that returns the wrong type now, rather than at the first state transfer. One that throws is
   * accepted, because it may work later.
   */
  async checkSnapshot(): Promise<void> {
    const { supportedVersion = 0 } = this.#machine
    this.#needsVersion = await this.#givesChunks(0)
    if (supportedVersion > 0) await this.#givesChunks(supportedVersion)
    else if (this.#needsVersion) throw unversionedChunksError()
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
  readSnapshot<Value>(use: (chunks: SnapshotChunks) => Value | PromiseLike<Value>): MachineReading<Value> {
    const { calls, version } = this
    const began = calls.now()
    let release = (): void => {}
    const released = new Promise<void>(resolve => {
      release = resolve
    })
    const onChunk = (): void => {
      if (this.#isClosed) throw new Error('the replica is closed')
      calls.progressed(released)
    }
    const taken = (chunks: SnapshotChunks): Value | PromiseLike<Value> => {
      calls.snapshotTaken(began)
      return use(chunks)
    }
    const failed = (cause: unknown): never => {
      throw this.#isClosed ? cause : calls.snapshotFailed(cause)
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
    return Object.assign(copy.then(taken, failed), { released })
  }

  openSnapshot(): MachineReading<SnapshotView> {
    // Commands may change the header before the last chunk.
    const header = this.#header
    return this.readSnapshot(chunks => chunks.encode(header))
  }

  snapshot(): GivenSnapshot {
    const view = this.openSnapshot()
    return 'then' in view ? view.then(bytesOf) : bytesOf(view)
  }

  restore(snapshot: Uint8Array): unknown {
    // The first version needs an image of version 0 on every replica, so all would stop to commit at the rise. This
    // stops the deployment at its first node instead.
    // rule: unversioned-state-needs-whole-snapshot
    if (this.version === 0 && this.#needsVersion) throw unversionedChunksError()
    const { header, state, chunks } = decodeSnapshot(snapshot, this.version)
    this.#restoreHeader(header)
    this.hasChanged = false
    const meta = { version: header.version, chunks: chunksInSlices(chunks, this.calls) }
    return this.#observe('restore', this.#machine.restore(state, meta))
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
