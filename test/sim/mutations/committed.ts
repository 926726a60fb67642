// Mutations by which replicas that answer when committed lose an answered command: R4.

import type { Mutation } from './mutation.js'

export const COMMITTED: readonly Mutation[] = [
  {
    property: 'R4',
    words: 'with safe delivery, a message is delivered before every node has it',
    on: 'committed',
    within: 4,
    file: 'engine/services/cpg/safe-delivery',
    original: 'this.#kept.message(this.#position(), nodeId, pid, buf, off, len);',
    replacement: 'this.#listener.deliver(nodeId, pid, buf, off, len);',
  },
  {
    property: 'R4',
    words: 'with safe delivery, the end of a ring is told after the messages that were not safe',
    on: 'committed',
    within: 5,
    file: 'engine/services/cpg/safe-delivery',
    original: 'this.#listener.uncertain?.(nodes); if (!this.#isCertain) return;',
    replacement: `if (this.#isCertain) this.safeReached(Number.POSITIVE_INFINITY);
      this.#listener.uncertain?.(nodes);
      if (!this.#isCertain) return;`,
  },
  {
    property: 'R4',
    words: 'in agreed order, replicas do not wait for the confirmations of the others',
    on: 'confirmed',
    within: 4,
    file: 'library/replication/consensus/confirmed/delivery',
    original: 'return this.#isSafe || this.#isEnding ||',
    replacement: 'return true ||',
  },
]
