// Mutations that make committing replicas lose an acknowledged command (R4).

import { force, rewrite } from '../../support/mutants/edits.js'
import type { Mutation } from './mutation.js'

export const COMMITTED: readonly Mutation[] = [
  {
    property: 'R4',
    words: 'safe delivery delivers a message before every node has it',
    on: 'committed',
    within: 4,
    change: rewrite('hold-until-safe', 'if ($1) $(deliver-after-ring-end) else $3'),
  },
  {
    property: 'R4',
    words: 'safe delivery reports the end of a ring after, instead of before, the messages that were not safe',
    on: 'committed',
    within: 5,
    change: rewrite('report-ring-end-first', '$(release-at-ring-end) $it'),
  },
  {
    property: 'R4',
    words: "replicas without safe delivery do not wait for each other's acknowledgements",
    on: 'confirmed',
    within: 4,
    change: force('wait-for-confirmations', true),
  },
]
