// The rules for changing the node list at run time, each with a mutation and the script that detects it.

import { type Change, force, rewrite, set, skip, unfiltered } from '../../support/mutants/edits.js'
import type { BrokenRule } from './rules.js'

const GROWN = 'a single node grows, and restarts with its first list'
const REPLACED = 'a replaced host returns'

const TABLE: readonly (readonly [words: string, script: string, change: Change])[] = [
  ['the given list wins over the stored one', GROWN, force('stored-list-wins', false)],
  ['a list is not stored', GROWN, skip('store-adopted-list')],
  [
    'a node is dropped while it still votes',
    'one of two nodes is removed while a service lags',
    unfiltered('drop-after-voters-follow'),
  ],
  [
    'the voters follow an outdated list',
    'a second node is added and removed at once while a service lags',
    skip('voters-follow-confirmed-list'),
  ],
  [
    'a new state starts without the leaving voters',
    'the only holder of a service is leaving, and is partitioned',
    force('new-state-needs-leaving-voters', true),
  ],
  [
    'a node without a list does not ask the members of its ring',
    'a node loses its list unnoticed, and a node that it does not know is needed',
    force('ask-ring-for-changed-list', false),
  ],
  [
    'a node is dropped from a list that has changed since',
    'a leaving node is added again before it is dropped',
    skip('drop-from-reviewed-list'),
  ],
  [
    'a removal may lose the majority',
    'a running node is removed while another is down',
    skip('removal-keeps-majority'),
  ],
  [
    'a node with an old list excludes a new member',
    'a node is added while a member is behind',
    rewrite(
      'only-current-list-excludes',
      'this.#isCatchingUp = false; this.#sendExclusion(source, hello.nodeId, true)',
    ),
  ],
  ['a superseded disk is admitted', REPLACED, skip('superseded-disk-is-refused')],
  ['a node enters the ring before it has asked its peers', REPLACED, skip('ask-before-ring')],
  ['a late exclusion stops a member', 'an exclusion arrives after a newer list', skip('stale-list-excludes-no-node')],
  [
    'the list of another cluster is adopted',
    'a node of another cluster has the address of a member',
    skip('ignore-other-cluster'),
  ],
  [
    'a list from before a forced recovery wins',
    'nodes with later changes return after a forced recovery',
    set('recovered-list-wins', '0'),
  ],
]

export const BROKEN_MEMBERSHIP_RULES: readonly BrokenRule[] = TABLE.map(([words, shown, change]) => ({
  words,
  shown,
  isScript: true,
  change,
}))
