// Keeps writers from outrunning a state transfer, whose receiver must buffer their commands until it ends. In: the
// delivered chunks and commands of all replicas. Out: whether this replica may send another command.

import { MarkerFlag, type TransferChunk } from '../messages.js'
import { ENTRY_COST_BYTES, MAX_BACKLOG_BYTES } from './transfer.js'

const FIRST_CREDIT_BYTES = MAX_BACKLOG_BYTES / 4

/** The receiver's limit. It leaves room for commands in flight. */
export function backlogLimitOf(transferBytes: number): number {
  return MAX_BACKLOG_BYTES + transferBytes / 2
}

export class TransferPace {
  /** The bytes of commands that may still be sent; infinite while no transfer makes progress. */
  #creditBytes = Number.POSITIVE_INFINITY
  #hasProgressed = false

  get allowsCommands(): boolean {
    return this.#creditBytes > 0
  }

  /** True if writers will soon wait for more chunks. */
  get needsChunks(): boolean {
    return this.#creditBytes < FIRST_CREDIT_BYTES / 4
  }

  /** `hasFixedLimit`: the receiver is an application, whose queue behind a slow restore has a fixed limit. */
  chunkDelivered({ counter, offset, total, data }: TransferChunk, hasFixedLimit: boolean): void {
    this.#hasProgressed = true
    // Each resumed part must be shorter than the one before it, or frequent elections would interrupt all of them.
    const isResumed = (counter & MarkerFlag.RESUMED) !== 0
    const share = isResumed ? 1 / 4 : Math.max(hasFixedLimit ? 0 : 1 / 4, MAX_BACKLOG_BYTES / 2 / total)
    if (this.#creditBytes === Number.POSITIVE_INFINITY) this.#creditBytes = isResumed ? 0 : FIRST_CREDIT_BYTES
    if (data.length === 0 || offset + data.length >= total) this.release()
    else this.#creditBytes += data.length * share
  }

  commandDelivered(bytes: number): void {
    this.#creditBytes -= ENTRY_COST_BYTES + bytes
  }

  /**
   * Writers do not wait for a donor that has sent nothing since the last call. Otherwise, if the process on 1 freezes
   * during a transfer, 2 could not write.
   */
  tick(): void {
    if (!this.#hasProgressed) this.release()
    this.#hasProgressed = false
  }

  /** Lifts the limit until the next chunk. */
  release(): void {
    this.#creditBytes = Number.POSITIVE_INFINITY
  }
}
