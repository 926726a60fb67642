import { describeCombination, SHORT_TIMERS } from '../support/testbed/combination.js'

const ring = { transport: 'udpu', ip: 6, totem: SHORT_TIMERS } as const

describeCombination({ kinds: ['ours', 'ours', 'c'], ring, faults: 5, seed: 6 })
