// Each rule of what programs share is needed: without it, a history goes wrong.

import { type TextRule, testBrokenRules } from '../../../support/mutants/broken-rules.js'

const BROKEN_RULES: readonly TextRule[] = [
  {
    words: 'a lock stays with a program that has gone',
    file: 'library/coordination/locks/state',
    original: 'this.#free(this.#tickets.of(owners));',
    replacement: '',
    fault: /wait for ever|stays locked/,
  },
  {
    words: 'two holders have the same fence',
    file: 'library/coordination/locks/state',
    original: 'Math.max(this.#fence + 1, this.#clock)',
    replacement: 'Math.max(this.#fence, this.#clock)',
    fault: /two holders use/,
  },
  {
    words: 'fences begin again after a stop of all nodes',
    file: 'library/coordination/locks/state',
    original: 'Math.max(this.#fence + 1, this.#clock)',
    replacement: 'this.#fence + 1',
    // A fence that comes again can look like one of a lock that nobody else may hold.
    fault: /is lower than an earlier one|two holders use|programs hold/,
  },
  {
    words: 'a lock is held by one alone and by others',
    file: 'library/coordination/locks/state',
    original: '(isShared && ticket.isShared)',
    replacement: '(isShared || ticket.isShared)',
    fault: /programs hold/,
  },
  {
    words: 'a lock has two holders',
    file: 'library/coordination/locks/state',
    original: 'return holders.size === 0 || (isShared && ticket.isShared);',
    replacement: 'return true;',
    fault: /programs hold|wait for ever/,
  },
  {
    words: 'a program that is cut off keeps its lock',
    file: 'library/coordination/backend/claims',
    original: "if (claim.state === 'held') this.#lose(claim, reason);",
    replacement: ';',
    fault: /cut off believes to hold/,
  },
  {
    words: 'what was given back without a quorum stays locked',
    file: 'library/coordination/backend/claims',
    original: 'this.replaced(); this.#flush();',
    replacement: 'this.replaced();',
    fault: /wait for ever|stays locked/,
  },
  {
    words: 'a read does not wait for what was answered before',
    file: 'library/coordination/backend/service-replica',
    original: 'await (await this.#open()).sync();',
    replacement: 'await this.#open();',
    fault: /no order explains/,
  },
  {
    words: 'an entry is replaced that has changed since',
    file: 'library/coordination/maps/state',
    original: '(flags & Flag.EXPECTED) !== 0 && expected !== version',
    replacement: 'false',
    fault: /no order explains/,
  },
  {
    words: 'an entry outlives its program',
    file: 'library/coordination/maps/state',
    original: 'for (const entry of this.#ephemeral.of(owners)) this.#replace(entry, undefined);',
    replacement: '',
    fault: /has outlived it/,
  },
  {
    words: 'a job stays with a program that has gone',
    file: 'library/coordination/queues/state',
    original: 'this.#giveBack(this.#tickets.of(owners));',
    replacement: '',
    fault: /is lost|nobody gets/,
  },
  {
    words: 'a job that is done comes back when its program goes',
    file: 'library/coordination/queues/state',
    original: 'const queue = this.#queues.get(ticket.queue); this.#end(queue, ticket); this.#settle(queue);',
    replacement: '',
    fault: /was done, and comes again/,
  },
  {
    words: 'ids of jobs begin again after a stop of all nodes',
    file: 'library/coordination/queues/state',
    original: 'Math.max(this.#lastId + 1, clock)',
    replacement: 'this.#lastId + 1',
    fault: /comes after job/,
  },
]

testBrokenRules('sharing', BROKEN_RULES)
