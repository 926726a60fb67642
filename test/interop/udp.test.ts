import { describeCombination, SHORT_TIMERS } from '../support/testbed/combination.js'

const ring = { transport: 'udp', totem: SHORT_TIMERS } as const

describeCombination({ kinds: ['ours', 'c', 'ours'], ring, faults: 5, seed: 4 })
