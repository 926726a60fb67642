import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CALLS, countMessageDelays } from '../support/sim/message-delays.js'

const DELAYS = { write: 4, lock: 4, read: 2, message: 2 }
const DATAGRAMS_OF_WRITE_MAX = 30

describe('a single coordination call on the fast path of an idle ring', () => {
  for (const nodes of [3, 5, 9]) {
    it(`takes the same small number of network hops from any node of a ${nodes}-node cluster`, async () => {
      const { costs, datagramsOfWrite } = await countMessageDelays(nodes)
      for (const call of CALLS) {
        const delays = costs[call].map(cost => cost.delays)
        assert.deepEqual(delays, Array(nodes).fill(DELAYS[call]), call)
      }
      if (nodes === 3) assert.ok(datagramsOfWrite <= DATAGRAMS_OF_WRITE_MAX, `${datagramsOfWrite} datagrams`)
    })
  }
})
