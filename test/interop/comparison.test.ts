// The disturbances of `npm run bench compare` whose outcome does not depend on a race, on a C ring, ours and two mixed
// rings. The C ring shows that the expected outcome is that of the C daemon. No assertion limits how long a step takes.

import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { DISTURBANCES, type Disturbance } from '../../bench/comparison/disturbances.js'
import { RING_KINDS, runTrials, type Trial, type TrialResult } from '../../bench/comparison/trials.js'
import { interopSkip } from '../support/testbed/testbed.js'

/** The number of disturbances that run concurrently, each with four rings. */
const JOBS = 6
/**
 * A slow machine prolongs a short fault. With this timeout it still ends before a node is removed for its silence.
 * A removal for any other reason does not wait for the timeout.
 */
const LONG_CONSENSUS = 'consensus: 50000'
/** The default consensus timeout of three nodes. A slow machine can only make a removal later. */
const CONSENSUS_MS = 4380

const RINGS: Readonly<Record<string, string>> = {
  C: 'a ring of C daemons',
  ours: 'a ring of our daemons',
  'mixed-odd': 'a mixed ring (C daemons on even node ids)',
  'mixed-even': 'a mixed ring (C daemons on odd node ids)',
}
const OUTCOMES: Readonly<Record<string, string>> = {
  'no loss': 'keeps quorum and loses no healthy member',
  'victim dead': 'removes only the dead node',
  'victim isolated': 'removes only the isolated node',
}

function faultTitle({ title, votes }: Disturbance): string {
  return votes ? `${title}, with unequal votes` : title
}

function trialsOf(disturbance: Disturbance): Trial[] {
  const totem = disturbance.expected === 'no loss' ? LONG_CONSENSUS : ''
  return RING_KINDS.map(kind => ({ disturbance, kind, totem }))
}

function check({ trial, outcome, logs }: TrialResult): void {
  if (outcome instanceof Error) assert.fail(`${outcome.message}\n${logs}`)
  const { expected } = trial.disturbance
  const context = `${JSON.stringify(outcome)}\n${logs}`
  assert.equal(outcome.noQuorumMs, 0, context)
  assert.equal(outcome.membersLost, expected === 'victim isolated' ? 1 : 0, context)
  if (expected === 'no loss') return
  assert.notEqual(outcome.victimNotifiedMs, undefined, context)
  assert.notEqual(outcome.victimRemovedMs, undefined, context)
  // A victim that still runs keeps its quorum until its own timeouts expire, so the others must wait for theirs.
  if (expected === 'victim isolated') assert.ok(outcome.victimRemovedMs! >= CONSENSUS_MS, context)
}

const waiting = DISTURBANCES.filter(({ expected }) => expected !== undefined)
while (waiting.length > 0) {
  const trials = waiting.splice(0, JOBS).flatMap(trialsOf)
  describe('under fault injection,', { skip: interopSkip() }, () => {
    let results: TrialResult[]
    before(async () => {
      results = await runTrials(trials)
    })
    for (const [i, { disturbance, kind }] of trials.entries())
      it(`${RINGS[kind.name]} ${OUTCOMES[disturbance.expected!]} when ${faultTitle(disturbance)}`, () =>
        check(results[i]!))
  })
}
