// Mutations that break what a process group promises about other nodes: S8 to S11, and L6.

import { force, rewrite, set, skip } from '../../support/mutants/edits.js'
import type { Mutation } from './mutation.js'

export const PROMISES: readonly Mutation[] = [
  {
    property: 'L6',
    words: 'a partitioned node is listed as exited',
    on: 'parted',
    within: 2,
    change: force('exit-needs-proof', true),
  },
  {
    property: 'S8',
    words: 'a safe send is confirmed as soon as any earlier message is safe',
    on: 'promised',
    within: 4,
    change: set('send-waits-until-safe', '-1'),
  },
  {
    property: 'S8',
    words: 'a safe send is confirmed for nodes that have left the ring',
    on: 'promised',
    within: 6,
    change: set('lost-nodes-are-unknown', '[]'),
  },
  {
    property: 'S8',
    words: 'a safe send is confirmed for a node that joined after its first frame',
    on: 'promisedSlowly',
    within: 20,
    change: skip('late-joiner-lacks-first-frames'),
  },
  {
    property: 'S9',
    words: 'safe delivery holds back no message',
    on: 'promised',
    within: 2,
    change: rewrite('hold-until-safe', 'this.#listener.deliver(nodeId, pid, buf, off, len)'),
  },
  {
    property: 'S10',
    words: 'a read barrier that the end of a ring has abandoned returns as a certain one',
    on: 'promised',
    within: 10,
    change: rewrite('uncertain-before-barriers', '{ this.unordered.ringEnds(); $it }'),
  },
  {
    property: 'S11',
    words: 'a direct receipt does not wait until the records before it are safe',
    on: 'promised',
    within: 10,
    change: rewrite('direct-receipt-waits-for-safe-records', 'this.#tell(receipt)'),
  },
]
