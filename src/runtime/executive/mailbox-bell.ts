// Notifies one thread which mailboxes the other has changed, so that it never scans idle ones. A bell is a queue of
// mailbox ids in shared memory, with one writer and one reader. There is one for each direction. Its owner wakes the
// reader.

import type { SharedMemory } from './mailbox.js'

/** The capacity of the queue of mailbox ids, a power of two. If it overflows, the reader scans all mailboxes. */
export const BELL_IDS_MAX = 4096
/** Word indexes in the shared memory. The head and the tail are on separate cache lines. */
const HEAD = 0
const OVERFLOWED = 1
const TAIL = 16
const FIRST_ID = 32
const WORDS = FIRST_ID + BELL_IDS_MAX

export const BELLS_BYTES = 2 * 4 * WORDS

export interface MailboxBells {
  readonly toExecutive: MailboxBell
  readonly toUser: MailboxBell
}

/** Creates both queues in `memory`, which must have BELLS_BYTES bytes. */
export function mailboxBells(memory: SharedMemory): MailboxBells {
  return {
    toExecutive: new MailboxBell(new Int32Array(memory, 0, WORDS)),
    toUser: new MailboxBell(new Int32Array(memory, 4 * WORDS, WORDS)),
  }
}

export class MailboxBell {
  readonly #words: Int32Array

  constructor(words: Int32Array) {
    this.#words = words
  }

  add(id: number): void {
    const words = this.#words
    const head = words[HEAD]!
    if (((head - Atomics.load(words, TAIL)) | 0) === BELL_IDS_MAX) Atomics.store(words, OVERFLOWED, 1)
    else {
      words[FIRST_ID + (head & (BELL_IDS_MAX - 1))] = id
      Atomics.store(words, HEAD, (head + 1) | 0)
    }
  }

  /** Visits the mailboxes that were added before the call, and all of them if ids were lost. Ignores unknown ids. */
  take<Mailbox>(mailboxes: ReadonlyMap<number, Mailbox>, visit: (mailbox: Mailbox) => void): void {
    const words = this.#words
    const head = Atomics.load(words, HEAD)
    for (let tail = words[TAIL]!; tail !== head; ) {
      const mailbox = mailboxes.get(words[FIRST_ID + (tail & (BELL_IDS_MAX - 1))]!)
      tail = (tail + 1) | 0
      Atomics.store(words, TAIL, tail)
      if (mailbox !== undefined) visit(mailbox)
    }
    if (Atomics.load(words, OVERFLOWED) === 0) return
    Atomics.store(words, OVERFLOWED, 0)
    for (const mailbox of mailboxes.values()) visit(mailbox)
  }
}
