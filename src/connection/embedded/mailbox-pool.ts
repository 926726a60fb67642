// Reuses the shared memory of closed mailboxes. Such memory is freed only after the garbage collectors of both threads
// have run, and does not cause them to run. A process that joins and leaves all the time would otherwise keep growing.

import { clearMailbox, MAILBOX_WORDS, MailboxWord, type SharedMemory } from '../../runtime/executive/mailbox.js'

/** Memory beyond either limit is left to the garbage collectors. */
export const POOLED_MEMORIES_MAX = 256
export const POOLED_BYTES_MAX = 32 << 20

export class MailboxPool {
  /** Closed mailboxes that the executive may still use, oldest first. */
  readonly #closed = new Set<readonly SharedMemory[]>()
  /** The reusable memories, keyed by size. */
  readonly #free = new Map<number, SharedMemory[]>()
  #bytes = 0
  #count = 0

  allocate(bytes: number): SharedMemory {
    this.#collect()
    const memory = this.#free.get(bytes)?.pop()
    if (memory === undefined) return new SharedArrayBuffer(bytes)
    this.#bytes -= bytes
    this.#count--
    clearMailbox(memory)
    return memory
  }

  /** Returns a closed mailbox's memories to the pool. The first one holds the control words. */
  release(memories: readonly SharedMemory[]): void {
    const bytes = memories.reduce((sum, memory) => sum + memory.byteLength, 0)
    if (this.#bytes + bytes > POOLED_BYTES_MAX || this.#count + memories.length > POOLED_MEMORIES_MAX) return
    this.#count += memories.length
    this.#bytes += bytes
    this.#closed.add(memories)
  }

  /**
   * Moves the memory of closed mailboxes to the free lists. It stops at the first one still in use, because the
   * executive releases them in roughly the order of closing.
   */
  #collect(): void {
    for (const memories of this.#closed) {
      if (Atomics.load(new Int32Array(memories[0]!, 0, MAILBOX_WORDS), MailboxWord.RELEASED) === 0) return
      this.#closed.delete(memories)
      for (const memory of memories) {
        const free = this.#free.get(memory.byteLength) ?? []
        this.#free.set(memory.byteLength, free)
        free.push(memory)
      }
    }
  }
}
