import { describeCombination, SHORT_TIMERS } from '../support/testbed/combination.js'

const ring = { transport: 'udpu', totem: SHORT_TIMERS } as const

describeCombination({ kinds: ['ours', 'c', 'c'], ring, faults: 15, seed: 1 })
describeCombination({ kinds: ['c', 'ours', 'ours'], ring, faults: 5, seed: 2 })
