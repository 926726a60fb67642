// Mutations of knet, which show up as violations of the packet properties above it.

import { set, skip } from '../../support/mutants/edits.js'
import type { Mutation } from './mutation.js'

export const KNET: readonly Mutation[] = [
  {
    property: 'B5',
    words: 'knet fragments are reassembled in arrival order',
    on: 'fragments',
    within: 3,
    change: set('fragment-offset', 'assembly.received % (fragments - 1) * $2'),
  },
  {
    property: 'L1',
    words: 'knet treats the packets of a restarted node as duplicates',
    on: 'fragments',
    within: 8,
    change: skip('clear-window-on-restart'),
  },
]
