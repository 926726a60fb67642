// Mutations that make committing replicas lose an acknowledged command (R4).

import { force, rewrite } from '../../support/mutants/edits.js'
import type { Mutation } from './mutation.js'

export const COMMITTED: readonly Mutation[] = [
  {
    property: 'R4',
    words: 'with safe delivery, a message is delivered before every node has it',
    on: 'committed',
    within: 4,
    change: rewrite('hold-until-safe', 'if ($1) $(deliver-after-ring-end) else $3'),
  },
  {
    property: 'R4',
    words: 'with safe delivery, the end of a ring is reported after the messages that were not safe',
    on: 'committed',
    within: 5,
    change: rewrite('report-ring-end-first', '$(release-at-ring-end) $it'),
  },
  {
    property: 'R4',
    words: 'in agreed order, replicas do not wait for the confirmations of the others',
    on: 'confirmed',
    within: 4,
    change: force('wait-for-confirmations', true),
  },
]
