// The rules for changing the node list at run time, each with a mutation and the script that detects it.

import { type Change, force, rewrite, set, skip, unfiltered } from '../../support/mutants/edits.js'
import type { BrokenRule } from './rules.js'

const GROWN = 'a one-node cluster grows, and restarts with its original node list'
const REPLACED = 'a replaced host returns'
const EMPTIED = 'a replaced host returns with an empty disk'

const TABLE: readonly (readonly [words: string, script: string, change: Change])[] = [
  ['the node list in the start options overrides the stored node list', GROWN, force('stored-list-wins', false)],
  ['a newly adopted node list is not written to disk', GROWN, skip('store-adopted-list')],
  [
    'a node is dropped from the node list while it is still a voter',
    'one of two nodes is removed while a service lags',
    unfiltered('drop-after-voters-follow'),
  ],
  [
    'the voter set follows an outdated node list',
    'a second node is added and removed at once while a service lags',
    skip('voters-follow-confirmed-list'),
  ],
  [
    'an empty state is created without asking the voters that are being removed',
    'the only node with the data of a service is partitioned while it is being removed',
    force('new-state-needs-leaving-voters', true),
  ],
  [
    'a node that has lost its node list does not fetch it from the ring members',
    'a node loses its node list, and needs a peer that it no longer knows',
    force('ask-ring-for-changed-list', false),
  ],
  [
    "a node's removal is completed although the node list has changed meanwhile",
    'a node is added again before its removal is complete',
    skip('drop-from-reviewed-list'),
  ],
  [
    'a node can be removed even if that leaves no running majority',
    'a running node is removed while another is down',
    skip('removal-keeps-majority'),
  ],
  [
    'a node with an outdated node list excludes a new member',
    'a node is added while a member lags behind',
    rewrite('only-current-list-excludes', 'this.#isCatchingUp = false; refuse()'),
  ],
  ['a replaced host is readmitted with its old disk', REPLACED, skip('superseded-disk-is-refused')],
  ['an emptied host takes its id back at a retired address', EMPTIED, skip('retired-address-is-refused')],
  ['a move does not retire the previous address', EMPTIED, set('move-retires-address', '$1')],
  ['a move before the first change of the list is not committed', EMPTIED, skip('followed-move-is-committed')],
  ['an unchanged address in the start options overrides the stored one', EMPTIED, skip('unchanged-entry-loses')],
  ['a retired address in the start options overrides the stored one', EMPTIED, skip('retired-entry-loses')],
  ['the current disk is refused at a retired address', EMPTIED, skip('current-disk-may-return')],
  ['a node joins the ring before it has asked its peers for the current node list', REPLACED, skip('ask-before-ring')],
  [
    'an outdated removal notice stops a current member',
    'a removal notice arrives after a newer node list',
    skip('stale-list-excludes-no-node'),
  ],
  [
    'the node list of another cluster is adopted',
    'a node of another cluster has the address of a member',
    skip('ignore-other-cluster'),
  ],
  [
    'a node list from before a forced recovery overrides the recovered one',
    'nodes with a newer node list return after a forced recovery',
    set('recovered-list-wins', '0'),
  ],
]

export const BROKEN_MEMBERSHIP_RULES: readonly BrokenRule[] = TABLE.map(([words, shown, change]) => ({
  words,
  shown,
  isScript: true,
  change,
}))
