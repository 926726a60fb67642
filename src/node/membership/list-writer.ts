// Stores the node lists of an embedded node in the background. In: lists. Out: a promise that resolves
// once the write has completed or failed. A write that hangs counts as failed.

import { settledWithin } from '../../connection/core/validation/wait-options.js'
import type { KnownList } from './gossip.js'

/** Peers get no reply during a write. This is less than the time after which they take a node for a daemon. */
const WRITE_MS = 3000

export class ListWriter {
  /** Set while a new list is being written, for at most `WRITE_MS`. */
  storing: Promise<void> | undefined
  readonly #write: (known: KnownList) => Promise<void>
  readonly #failed: (reason: string) => void
  #unstored: KnownList | undefined
  #writing: Promise<void> | undefined
  #hasFailed = false
  /** False while the file lacks only a record of the options. */
  #hasNewList = false

  constructor(write: (known: KnownList) => Promise<void>, failed: (reason: string) => void) {
    this.#write = write
    this.#failed = failed
  }

  get isWriting(): boolean {
    return this.#writing !== undefined
  }

  store(known: KnownList): void {
    this.#hasNewList = true
    this.record(known)
    this.storing ??= this.#waitForWrite()
  }

  /** For a list that is stored already. No message depends on this write, and its failure is not reported. */
  record(known: KnownList): void {
    this.#unstored = known
    this.#writing ??= this.#writeLatest()
  }

  /** Resolves when no write is pending, or when one counts as failed. */
  async finish(): Promise<void> {
    if (this.#hasNewList) await this.storing
    else if (this.#writing !== undefined) await settledWithin(WRITE_MS, this.#writing)
  }

  /** Writes the list again if that has failed. */
  retry(): void {
    if (this.#unstored !== undefined) this.#writing ??= this.#writeLatest()
  }

  async #waitForWrite(): Promise<void> {
    for (let awaited: Promise<void> | undefined; this.#writing !== undefined && this.#writing !== awaited; ) {
      awaited = this.#writing
      await settledWithin(WRITE_MS, awaited)
    }
    if (this.isWriting) this.#fail(`the write has been pending for ${WRITE_MS / 1000} s`)
    this.storing = undefined
  }

  /** Writes one list at a time, so that a late write cannot replace a newer list. */
  async #writeLatest(): Promise<void> {
    try {
      while (this.#unstored !== undefined) {
        const known: KnownList = this.#unstored
        await this.#write(known)
        if (this.#unstored === known) this.#unstored = undefined
      }
      this.#hasFailed = false
      this.#hasNewList = false
    } catch (error) {
      if (this.#hasNewList) this.#fail((error as Error).message)
    }
    this.#writing = undefined
  }

  #fail(reason: string): void {
    if (!this.#hasFailed) this.#failed(reason)
    this.#hasFailed = true
  }
}
