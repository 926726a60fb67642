import { describeCombination, SHORT_TIMERS } from '../support/testbed/combination.js'

// The portable engine over udpu; portable.test.ts has knet.
describeCombination({
  kinds: ['c', 'dgram', 'c'],
  ring: { transport: 'udpu', totem: SHORT_TIMERS },
  faults: 5,
  seed: 7,
})
