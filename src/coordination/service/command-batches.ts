// Combines concurrent commands of this process into one log entry, from feature level 4 on. An entry costs several
// times as much as a small command. In: commands. Out: batches in the same order, and the result of each command.

import { BatchFailure } from '../state-machine/connections.js'
import { batchCommand } from '../state-machine/envelope.js'

/** The limit on commands per batch. Several small batches in flight let threads and nodes work in parallel. */
const BATCH_COMMANDS_MAX = 16
/** A larger command gains little, and is sent alone. */
export const BATCHED_BYTES_MAX = 1024

interface Call {
  readonly command: Uint8Array
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
}

/** Submits a command of ../state-machine/envelope.ts, and calls one of the callbacks. */
export type BatchSender = (
  batch: Uint8Array,
  resolve: (result: unknown) => void,
  reject: (error: unknown) => void,
) => void

export class CommandBatches {
  readonly #send: BatchSender
  readonly #isOfSessions: boolean
  #calls: Call[] = []
  #hiddenCommands = 0

  constructor(send: BatchSender, isOfSessions = false) {
    this.#isOfSessions = isOfSessions
    this.#send = send
  }

  /** The number of pending commands minus the number of batches sent for them. */
  get hiddenCommands(): number {
    return this.#hiddenCommands
  }

  /**
   * Adds a command to the batch, which is sent when it is full or after the microtasks that are already queued. With
   * `awaitsTurn`, a new batch waits for the end of the event loop's turn instead.
   */
  add(command: Uint8Array, awaitsTurn = false): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#hiddenCommands++
      const count = this.#calls.push({ command, resolve, reject })
      if (count === 1 && awaitsTurn) setImmediate(() => this.flush())
      else if (count === 1) queueMicrotask(() => this.flush())
      if (count === BATCH_COMMANDS_MAX) this.flush()
    })
  }

  /**
   * Sends the current batch. Call it before submitting anything else, which would otherwise overtake the batched
   * commands.
   */
  flush(): void {
    const calls = this.#calls
    if (calls.length === 0) return
    this.#calls = []
    this.#hiddenCommands--
    const settle = (resultOf: (index: number) => unknown): void => {
      this.#hiddenCommands -= calls.length - 1
      for (let i = 0; i < calls.length; i++) {
        const result = resultOf(i)
        if (result instanceof BatchFailure) calls[i]!.reject(result.error)
        else calls[i]!.resolve(result)
      }
    }
    this.#send(
      batchCommand(
        calls.map(({ command }) => command),
        this.#isOfSessions,
      ),
      results => settle(index => (results as readonly unknown[])[index]),
      error => settle(() => new BatchFailure(error)),
    )
  }
}
