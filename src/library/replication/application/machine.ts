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
  readonly calls: CallWatch
  readonly #machine: StateMachine<Result, Snapshot>
  /** The header of the last restored snapshot. */
  #restored = UNVERSIONED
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
    const version = this.#machine.supportedVersion ?? 0
    let given: unknown
    try {
      given = await this.#machine.snapshot({ version, release: () => {} })
    } catch {
      return
    }
    if (!isChunks(given)) argumentBytes('the result of snapshot', given ?? '')
    else if (version === 0) throw unversionedChunksError()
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
    const { header, state, chunks } = decodeSnapshot(snapshot, this.version)
    this.#restoreHeader(header)
    const meta = { version: header.version, chunks: chunksInSlices(chunks, this.calls) }
    return this.#observe('restore', this.#machine.restore(state, meta))
  }

  membersChanged(change: ReplicasChange): unknown {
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
