// Reads a stored state as fast as the state machine takes it. In: a state on disk. Out: work for queue.ts, which is the
// snapshot's decoder and then the entries after it. It holds one part of the files at a time.

import { Fifo } from '../../base/fifo.js'
import type { Replayed, StoredState } from '../consensus/journal.js'
import type { StateDecoder } from './state-decoder.js'

/** A replica that cannot read its state must not stay in the group, where it may be the donor. */
const READ_SECONDS_MAX = 30

export class StateLoadError extends Error {
  constructor(reason: string, options?: ErrorOptions) {
    super(`its stored state cannot be loaded: ${reason}`, options)
  }
}

export interface LoaderOwner {
  /** A read has completed. */
  settled(): void
  failed(error: unknown): void
}

export class StateLoader {
  readonly work = new Fifo<Replayed | StateDecoder>()
  readonly #parts: ReturnType<StoredState['read']>
  readonly #owner: LoaderOwner
  /** Undefined once it has the whole snapshot. */
  #decoder: StateDecoder | undefined
  /** The age of the pending read, if there is one. */
  #readSeconds: number | undefined
  #isDone = false

  constructor(state: StoredState, decoder: StateDecoder, owner: LoaderOwner) {
    this.#parts = state.read()
    this.#decoder = decoder
    this.#owner = owner
    this.work.push(state.level)
    this.work.push(decoder)
  }

  /** Nothing more will be added to `work`. */
  get isDone(): boolean {
    return this.#isDone
  }

  /** The state machine does not have the snapshot yet. */
  get isDecoding(): boolean {
    return this.#decoder !== undefined && this.#decoder.install === undefined
  }

  /** Requests the next part, unless one is pending. It overwrites the last chunk, so the decoder must have no steps. */
  read(): void {
    if (this.#readSeconds !== undefined || this.#isDone) return
    this.#readSeconds = 0
    this.#parts.next().then(
      part => {
        if (this.#isDone) return
        this.#readSeconds = undefined
        if (part.done) this.#isDone = true
        else if ('byteLength' in part.value) this.#decoder?.push(part.value)
        else {
          this.#decoder = undefined
          for (const item of part.value) this.work.push(item)
        }
        this.#owner.settled()
      },
      (error: Error) => {
        if (!this.#isDone) this.#owner.failed(new StateLoadError(error.message, { cause: error }))
      },
    )
  }

  tick(): void {
    if (this.#readSeconds === undefined || ++this.#readSeconds !== READ_SECONDS_MAX) return
    this.#owner.failed(new StateLoadError(`a read has been pending for ${READ_SECONDS_MAX} s`))
  }

  close(): void {
    this.#isDone = true
    this.#parts.return().catch(() => {})
  }
}
