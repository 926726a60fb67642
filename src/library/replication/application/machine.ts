// Adapts an application's state machine to the one that the algorithms call. In: the calls of an algorithm. Out: the
// application's functions, with their further arguments. It outlives the drivers of a replica, and does no I/O.

import { type Bytes, isPromise } from '../../core/validation/arguments.js'
import type { EntryMeta, GivenSnapshot, LogMachine, ReplicasChange } from '../machine/types.js'
import type { Snapshot, StateMachine } from './types.js'

export class ApplicationMachine<Result> implements LogMachine<Result, GivenSnapshot> {
  /** The version of the commands that are applied now. */
  version = 0
  readonly #machine: StateMachine<Result, Snapshot>
  #lastPromise: unknown

  constructor(machine: StateMachine<Result, Snapshot>) {
    this.#machine = machine
  }

  apply(command: Uint8Array, { nodeId, pid, index, own }: EntryMeta): Result {
    return this.#observe(this.#machine.apply(command, { nodeId, pid, index, own, version: this.version, timeMs: 0 }))
  }

  snapshot(): GivenSnapshot {
    return this.#observe(this.#machine.snapshot({ version: this.version, release: () => {} })) as Bytes
  }

  restore(snapshot: Uint8Array): unknown {
    async function* chunks(): AsyncGenerator<Uint8Array> {
      yield snapshot
    }
    return this.#observe(this.#machine.restore(snapshot, { version: this.version, chunks: chunks() }))
  }

  membersChanged(change: ReplicasChange): unknown {
    return this.#observe(this.#machine.membersChanged?.(change, { version: this.version }))
  }

  /** Resolves when no promise of the application is pending, so that the next driver may call it. */
  settled(): Promise<unknown> {
    return Promise.allSettled([this.#lastPromise])
  }

  #observe<Value>(result: Value): Value {
    if (isPromise(result)) this.#lastPromise = result
    return result
  }
}
