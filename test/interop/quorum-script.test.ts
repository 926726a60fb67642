// One short script of `npm run campaign quorum`. No step depends on a timeout.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { compareWithC } from '../support/quorum-scripts/compare.js'
import type { Step } from '../support/quorum-scripts/script.js'
import { interopSkip } from '../support/testbed/testbed.js'

/** Long enough that a slow machine loses no token. */
const TOKEN_MS = 10_000
const FILE = { votes: [1, 1], quorum: { two_node: 1 } }

const STEPS: readonly (readonly [Step, ...changes: string[]])[] = [
  [{ do: 'start', node: 1, version: 3 }],
  [{ do: 'start', node: 2, version: 2 }],
  [{ do: 'start', node: 2, version: 3 }, 'node 1 gained', 'node 2 gained'],
  [{ do: 'stop', node: 2 }],
  [{ do: 'reload', node: 1, file: { votes: [1, 1], quorum: { two_node: 0, expected_votes: 3 } } }, 'node 1 lost'],
  [{ do: 'expected', node: 1, votes: 1 }, 'node 1 gained'],
]

describe('the same script on C daemons and on ours', { skip: interopSkip() }, () => {
  it('gives the same quorum through a refusal, a start, a stop, a reload and a change of expected votes', async () => {
    const steps = STEPS.map(([step]) => step)
    const { agreed, difference, logs } = await compareWithC({ transport: 'udpu', file: FILE, steps }, TOKEN_MS)
    assert.equal(difference, undefined, `${difference}\n${logs}`)
    assert.deepEqual(
      agreed,
      STEPS.map(([, ...changes]) => changes),
    )
  })
})
