// The rules of views and confirmations, each taken out, and where that shows.

import type { BrokenRule } from './rules.js'

const FILE = 'library/replication/consensus/confirmed/delivery'

export const BROKEN_VIEW_RULES: readonly BrokenRule[] = [
  {
    words: 'what others may lack counts as safe',
    shown: 'a command that reaches only its sender',
    deliveries: ['agreed'],
    file: FILE,
    original: 'place <= this.#view.stable',
    replacement: 'true',
  },
  {
    words: 'what waits when the ring ends is forgotten',
    shown: 'a command that all have, and only one knows',
    deliveries: ['agreed'],
    file: FILE,
    original: 'this.#core.uncertain(nodes); this.#passOn();',
    replacement: 'this.#core.uncertain(nodes); this.#waiting = [];',
  },
  {
    words: 'what waits when a view ends is safe',
    shown: 'a command that a stopped program lacks',
    deliveries: ['agreed'],
    file: FILE,
    original:
      'core.uncertain(view.isOwn ? this.#viewNodes : [this.#self.nodeId]); if (this.#view?.isOwn) this.#flush();',
    replacement:
      'if (this.#view?.isOwn) this.#flush(); core.uncertain(view.isOwn ? this.#viewNodes : [this.#self.nodeId]);',
  },
  {
    words: 'members that are lost with their nodes count as dead',
    shown: 'a command that only one has when its node is cut off',
    deliveries: ['agreed'],
    file: FILE,
    original: 'if (isOfRing && !this.#isSafe)',
    replacement: 'if (false)',
  },
  {
    words: 'a replica that was left out takes the others for its companions',
    shown: 'a stopped program that remembers, and others that restart empty',
    deliveries: ['agreed'],
    file: FILE,
    original: 'core.uncertain(view.isOwn ? this.#viewNodes : [this.#self.nodeId]);',
    replacement: 'core.uncertain(this.#nodes);',
  },
  {
    words: 'the node of a replica that was left out counts as present',
    shown: 'a stopped program that remembers, and others that restart empty',
    deliveries: ['agreed'],
    file: FILE,
    original: 'this.#viewNodes = this.#nodes.filter(node => !outside.includes(node));',
    replacement: 'this.#viewNodes = this.#nodes;',
  },
  {
    words: 'a replica that was left out speaks for its node, though another one took part',
    shown: 'a stopped program, and another one of its node that has what was committed',
    deliveries: ['agreed'],
    file: FILE,
    original: 'participants.some(({ nodeId }) => nodeId === this.#self.nodeId)',
    replacement: 'false',
  },
  {
    words: 'silent replicas hold up the others',
    shown: 'a stopped program that remembers, and others that restart empty',
    deliveries: ['agreed'],
    file: 'library/replication/consensus/confirmed/view',
    original: 'const isSilent = !member.isHeard',
    replacement: 'const isSilent = false',
  },
  {
    words: 'a replica that was left out gets no more time than before',
    shown: 'messages of a replica that take long',
    deliveries: ['agreed'],
    file: 'library/replication/consensus/confirmed/roster',
    original: 'Math.min(2 * this.timeoutsOf(replica), MAX_PATIENCE)',
    replacement: '1',
  },
  {
    words: 'a confirmation counts in another view',
    shown: 'members that come, go and stop in any order',
    file: FILE,
    original: '!sameView(this.#view.id, view)',
    replacement: 'false',
  },
  {
    words: 'an opener gives two views one number',
    shown: 'members that come, go and stop in any order',
    file: FILE,
    original: 'const number = ++this.#highest;',
    replacement: 'const number = this.#highest + 1;',
  },
  {
    words: 'a replica that has missed a view goes on',
    shown: 'a view that a replica misses',
    deliveries: ['safe'],
    file: FILE,
    original: '&& this.#isOfView(bytes)',
    replacement: '&& false',
  },
  {
    words: 'places count on when others join',
    shown: 'members that come, go and stop in any order',
    file: 'library/replication/consensus/confirmed/view',
    original: 'member.confirmed -= shift;',
    replacement: '',
  },
  {
    words: 'a process counts as the one that had its address before',
    shown: 'members that come, go and stop in any order',
    file: 'library/replication/consensus/confirmed/roster',
    original: 'return !this.#incarnations.has(key) || this.#incarnations.get(key) === replica.incarnation;',
    replacement: 'return true;',
  },
  {
    words: 'messages of views on an earlier ring count',
    shown: 'members that come, go and stop in any order',
    file: FILE,
    original: 'return this.#ring?.seq === seq && this.#ring.nodeId === nodeId;',
    replacement: 'return true;',
  },
  {
    words: 'a view is extended that is no longer the latest',
    shown: 'members that come, go and stop in any order',
    file: FILE,
    original: 'return sameView(this.#view.id, extended);',
    replacement: 'return true;',
  },
  {
    words: 'a view that opens while the ring ends is certain',
    shown: 'members that come, go and stop in any order',
    file: FILE,
    original: 'if (this.#isEnding) core.uncertain(this.#along);',
    replacement: '',
  },
]
