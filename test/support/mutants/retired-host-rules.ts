// The rules for differing node lists and replaced disks, each broken, and the test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { set, skip } from './edits.js'

export const RETIRED_HOST_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('unit/engine/totem/membership/differing-lists', {
    'waiting for a commit token': [['the same ring is proposed again', set('no-commit-across-broken-path', 'false')]],
    'hears both sides': [['it accepts neither claim', set('third-node-chooses-outsider', 'false')]],
  }),
  ...caughtIn('unit/library/membership/disks', {
    'has missed the replacement': [['an older log counts', set('stale-log-supersedes-no-disk', 'true')]],
    'waits for its vote': [['a new disk is refused', skip('new-disk-is-not-superseded')]],
    'of another state': [['a restored node is refused', skip('other-state-supersedes-no-disk')]],
  }),
]
