// The rules for differing node lists and replaced disks, each broken, and the test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { set, skip } from './edits.js'

export const RETIRED_HOST_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('unit/engine/totem/membership/differing-lists', {
    'the representative does not wait': [
      ['the same ring is proposed again', set('no-commit-across-broken-path', 'false')],
    ],
    'a node that can reach two disjoint': [['it accepts neither claim', set('third-node-chooses-outsider', 'false')]],
  }),
  ...caughtIn('unit/node/membership/retired', {
    'is allowed if it is also the listed one': [['a renamed host is refused', skip('listed-place-is-allowed')]],
    'does not follow a peer that reports it': [['a peer leads to a retired host', skip('no-hint-to-retired-address')]],
  }),
  ...caughtIn('integration/node/membership/replaced-hosts', {
    'is refused by startNode and joinCluster': [['an emptied host is welcomed', skip('retired-address-may-not-join')]],
  }),
  ...caughtIn('unit/node/membership/disks', {
    'is not replaced by an outdated report': [['an older log counts', set('stale-log-supersedes-no-disk', 'true')]],
    'is not treated as outdated while': [['a new disk is refused', skip('new-disk-is-not-superseded')]],
    'is not compared with the disks of an unrelated': [
      ['a restored node is refused', skip('other-state-supersedes-no-disk')],
    ],
  }),
]
