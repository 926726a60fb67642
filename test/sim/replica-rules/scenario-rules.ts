// Further rules, each with a mutation and the mode of the search that detects it. The first seed only saves time.

import { type Change, force, skip } from '../../support/mutants/edits.js'

interface ScenarioRule {
  readonly words: string
  readonly mode: string
  readonly firstSeed: number
  readonly change: Change
}

export const BROKEN_SCENARIO_RULES: readonly ScenarioRule[] = [
  {
    words: 'the nodes that a forced recovery has abandoned win by a later term',
    mode: 'forced-recovery',
    firstSeed: 1,
    change: force('recovery-outranks-later-terms', false),
  },
  {
    words: 'a client without a directory takes over a durable state',
    mode: 'quorum-unread',
    firstSeed: 408,
    change: skip('takeover-needs-directory'),
  },
  {
    words: 'a voter waits for good for a disk that was replaced',
    mode: 'lost-disk',
    firstSeed: 140,
    change: skip('replaced-disk-allows-takeover'),
  },
]
