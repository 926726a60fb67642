// The rules that make an answered command stay, each taken out in one way or more, and where that shows.

import type { SimDelivery } from '../../../src/sim/replicas/replica.js'
import type { Replacement } from '../../support/mutants/mutant-hooks.js'

export interface BrokenRule extends Replacement {
  /** What the replicas do. */
  readonly words: string
  /**
   * A history of test/support/replication/replica-histories.ts, or the number of seeds among which the simulator finds
   * one.
   */
  readonly shown: string | number
  /** Of the programs in that history. */
  readonly deliveries?: readonly SimDelivery[]
}

export const BROKEN_RULES: readonly BrokenRule[] = [
  {
    words: 'a part without a majority continues',
    shown: 'a lone node that goes from ring to ring',
    file: 'library/replication/consensus/choice',
    original: 'const majority = majorityOf(voters);',
    replacement: 'const majority = 1;',
  },
  {
    words: 'the longest log wins',
    shown: 'a log that is longer, and one of a later term',
    file: 'library/replication/consensus/term',
    original: 'return compareTerms(a.term, b.term) || a.length - b.length;',
    replacement: 'return a.length - b.length;',
  },
  {
    words: 'the log with most holders wins',
    shown: 'five nodes, three have a command, all fall apart, and the other two meet one of the three',
    file: 'library/replication/consensus/choice',
    original: 'compareLogs(status.report.point, best.report.point) > 0',
    replacement: `statuses.filter(other => sameLog(other.report.point, status.report.point)).length >
      statuses.filter(other => sameLog(other.report.point, best.report.point)).length`,
  },
  {
    words: 'replicas that have restarted vote',
    shown: 'a replica that restarts empty, and the one that remembers',
    file: 'library/replication/consensus/choice',
    original: 'ofState.filter(({ report }) => report.remembers || report.sawBeginning)',
    replacement: 'answers',
  },
  {
    words: 'every replica that remembers is sure',
    shown: 'a replica that restarts empty, and the one that remembers',
    file: 'library/replication/consensus/memory',
    original: 'return this.#isOnlyCopy || this.#companions.areSure(this.log.voters);',
    replacement: 'return true;',
  },
  {
    words: 'a state that nobody else has is not sure',
    shown: 'a new state that its founder has given to nobody',
    file: 'library/replication/consensus/memory',
    original: 'return this.#isOnlyCopy || this.#companions.areSure(this.log.voters);',
    replacement: 'return this.#companions.areSure(this.log.voters);',
  },
  {
    words: 'a new state begins while nodes are missing',
    shown: 'two that restart empty while the third is cut off',
    file: 'library/replication/consensus/choice',
    original: 'if (missing.length > 0 && !isOrdered)',
    replacement: 'if (missing.length > configured.length / 2)',
  },
  {
    words: 'a new state begins as soon as one replica is there',
    shown: 'a new state, and replicas that come later',
    file: 'library/replication/consensus/choice',
    original: 'if (absent.length > 0 && !isOrdered)',
    replacement: 'if (false)',
  },
  {
    words: 'a founder keeps a state of which nobody else knows',
    shown: 'a new state of which only its founder knows',
    file: 'library/replication/consensus/open-term',
    original: 'const isNamed = isHolder && hasLog && (isCertain || !isBeginning);',
    replacement: 'const isNamed = isHolder && hasLog;',
  },
  {
    words: 'replicas that saw a state begin do not count',
    shown: 'a new state whose founder is cut off before others have it',
    file: 'library/replication/consensus/memory',
    original: 'this.#sawBeginning = true;',
    replacement: '',
  },
  {
    words: 'what is delivered is committed, safely or not',
    shown: 'a command that reaches only its sender',
    file: 'library/replication/consensus/open-term',
    original: 'if (!this.#follows || !isCertain || !group.isQuorate(log.voters))',
    replacement: 'if (!this.#follows || !group.isQuorate(log.voters))',
  },
  {
    words: 'holders need no majority',
    shown: 'a replica that alone has the best log',
    file: 'library/replication/consensus/open-term',
    original: 'if (!this.#follows || !isCertain || !group.isQuorate(log.voters))',
    replacement: 'if (!this.#follows || !isCertain)',
  },
  {
    words: 'the state goes back to that of a holder that knows less',
    shown: 400,
    file: 'library/replication/consensus/open-term',
    original: 'own.committed >= log.committed',
    replacement: 'false',
  },
  {
    words: 'a replica gives up its log when another one is offered',
    shown: 'a replica that dies while it gives its state to the others',
    file: 'library/replication/consensus/open-term',
    original: 'this.#donor = sender;',
    replacement: 'this.#donor = sender; this.#context.memory.stayBehind(true);',
  },
  {
    words: 'a replica speaks for its node with an old log',
    shown: 'two replicas on a node, of which one has what was committed',
    file: 'library/replication/consensus/memory',
    original: 'if (!forNode || this.log.isDurable)',
    replacement: 'if (true)',
  },
  {
    words: 'the log continues behind a gap',
    shown: 'messages behind a gap',
    file: 'library/replication/consensus/core',
    original: 'this.#isTorn = true;',
    replacement: '',
  },
  {
    words: 'voters change without an announcement',
    shown: 'a change of voters that only one node knows of',
    file: 'library/replication/consensus/log',
    original: 'this.#announced = voters;',
    replacement: 'this.#voters = voters; this.#votersAt = this.#point.length + 1;',
  },
  {
    words: 'several voters change at once',
    shown: 'three voters that become five',
    file: 'library/replication/consensus/voters',
    original: 'return added + removed === 1;',
    replacement: 'return added + removed > 0;',
  },
  {
    words: 'a replica counts as the one that had its address before',
    shown: 100,
    file: 'library/replication/consensus/replica-id',
    original: 'return incarnation * 0x200000 + ((nodeId ^ pid) & 0x1fffff);',
    replacement: 'return nodeId * 0x200000 + pid;',
  },
  {
    words: 'a term is as late as the number of its ring',
    shown: 'rings that count from the beginning again',
    file: 'library/replication/consensus/choice',
    original: 'return { ...ring, era: era + 1 };',
    replacement: 'return ring;',
  },
  {
    words: 'what was given up by order comes back',
    shown: 'an order to continue, and those that come back',
    file: 'library/replication/consensus/election',
    original: 'term: isOrdered ? { ...term, era: term.era + 1 } : term,',
    replacement: 'term,',
  },
  {
    words: 'a command of a replica that was declared gone counts',
    shown: 'a command that reaches only its sender',
    file: 'library/replication/consensus/pending-commands',
    original: 'else if (number > last && (command.departures ?? departures) !== departures)',
    replacement: 'else if (false)',
  },
  {
    words: 'a command counts again',
    shown: 100,
    file: 'library/replication/consensus/log',
    original: 'return this.#sessions.get(replicaNumber(submitter)) ?? 0;',
    replacement: 'return 0;',
  },
  {
    words: 'a durable state does not wait for disks',
    shown: 'a power cut, and disks that are slow',
    file: 'library/replication/consensus/open-term',
    original: 'log.isDurable ? group.storedLength(log.voters, log.homes) : log.point.length',
    replacement: 'log.point.length',
  },
  {
    words: 'a state that has just come counts as stored',
    shown: 'a state that is given to replicas whose disks are slow',
    file: 'library/replication/consensus/journal',
    original: 'this.#storedLength = 0; this.#save',
    replacement: 'this.#storedLength = log.point.length; this.#save',
  },
  {
    words: 'a node votes from any directory',
    shown: 'a voter that starts in an empty directory, and in its old one again',
    file: 'library/replication/consensus/choice',
    original: 'homes.some(home => sameReplica(home, report.home))',
    replacement: 'true',
  },
  {
    words: 'a node votes from another directory before a majority has that on disk',
    shown: 'a voter that starts in an empty directory, and in its old one again',
    file: 'library/replication/consensus/log',
    original: 'others.length < this.#homes.length ? others : [...others, home]',
    replacement: '[...others, home]',
  },
  {
    words: 'the second half of such a change does not wait for the first',
    shown: 'a voter that starts in an empty directory, and in its old one again',
    file: 'library/replication/consensus/open-term',
    original: 'homesAt > committed ||',
    replacement: '',
  },
  {
    words: 'a replica takes part in a term before it has promised that on disk',
    shown: 'a ring whose number is given again, for a disk was too slow',
    file: 'library/replication/consensus/choice',
    original: 'compareTerms(report.promised, term) >= 0',
    replacement: 'true',
  },
  {
    words: 'files that nobody waited for count as memory',
    shown: 20,
    file: 'library/replication/consensus/memory',
    original: 'isDurable && log.isDurable',
    replacement: 'true',
  },
  {
    words: 'what only a witness knows is given up',
    shown: 'two voters and a witness, which alone knows of the last command',
    file: 'library/replication/consensus/choice',
    original: 'isOrdered || compareTerms(report.point.term, latest.report.point.term) === 0',
    replacement: 'true',
  },
  {
    words: 'a witness that has restarted votes',
    shown: 'a witness that restarts, and a replica that was away',
    file: 'library/replication/consensus/choice',
    original: 'ofState.filter(({ report }) => report.remembers || report.sawBeginning)',
    replacement: 'answers.filter(({ replica, report }) => report.remembers || !keepsState(replica))',
  },
  {
    words: 'a witness begins a state',
    shown: 'a witness on the lowest node',
    file: 'library/replication/consensus/choice',
    original: 'const [founder] = full;',
    replacement: 'const [founder] = answers;',
  },
  {
    words: 'a replica that has just come follows any opening of its log',
    shown: 'a replica that comes when a term is open, and hears a second opening of it',
    file: 'library/replication/consensus/open-term',
    original: 'isCertain && wasThere',
    replacement: 'isCertain',
  },
  {
    words: 'two terms of a ring stay open',
    shown: 'a majority that restarts while the last one gives its state',
    file: 'library/replication/consensus/core',
    original: 'this.#hearOther(message.term);',
    replacement: 'return;',
  },
  {
    words: 'a replica waits for a term whose opening did not count',
    shown: 'a replica that comes when a term is open, and hears an opening of another era',
    file: 'library/replication/consensus/core',
    original: 'const isFree = round > current || !(this.follows || this.isReceiving);',
    replacement: 'const isFree = round > current || known === undefined;',
  },
  {
    words: 'replicas wait for a term in which nothing was committed',
    shown: 'a term of which only the witness knows',
    file: 'library/replication/consensus/choice',
    original: 'withoutVoidTerms(knowing)',
    replacement: 'knowing',
  },
  {
    words: 'a witness gives the state',
    shown: 'a witness on the lowest node',
    file: 'library/replication/consensus/group',
    original: 'this.#holders.find(keepsState)',
    replacement: 'this.#holders[0]',
  },
  {
    words: 'replicas wait for what a witness has, committed or not',
    shown: 'a witness that has more than was committed',
    file: 'library/replication/consensus/choice',
    original: 'isOrdered || compareTerms(report.point.term, latest.report.point.term) === 0',
    replacement: 'isOrdered || compareLogs(report.point, latest.report.point) === 0',
  },
  {
    words: 'a witness stays in a term without replicas',
    shown: 'a witness that outlives all replicas',
    file: 'library/replication/consensus/open-term',
    original: 'const isWaiting = !this.#follows || !keepsState(options.self);',
    replacement: 'const isWaiting = !this.#follows;',
  },
]
