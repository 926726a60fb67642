// Scenarios that once showed a defect, kept as data: they do not change when the generator of scenarios does.

import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { loadScenario } from '../../src/cli/sim/scenario-file.js'
import { runScenario } from '../../src/sim/run.js'
import { formatFailure } from '../../src/sim/trace.js'

const FOLDER = fileURLToPath(new URL('../../../test/data/scenarios/', import.meta.url))

const SITUATIONS: Record<string, string> = {
  'absence-hidden-by-aborted-sync.json': 'a node misses one ring, and returns before the services have synchronised',
  'absence-that-only-others-saw.json': 'only some members notice that a node was absent',
  'commit-token-filled-by-a-former-incarnation.json': 'a restarted node gets a commit token from before its restart',
  'founder-exits-with-a-command.json':
    'a replicated state is being created, and its founder exits with a pending command',
  'four-wait-in-a-circle.json': 'four nodes could wait for each other in a cycle to form a ring',
  'fragments-give-each-other-up.json': 'fragments of a ring could declare each other failed',
  'join-storm.json': 'nodes with different lists of failed nodes could start a storm of join messages',
  'peer-that-began-anew-unheard.json': 'a knet peer restarts unnoticed, and its packet counter goes backwards',
  'refusal-in-a-delayed-join.json': 'a delayed join message lists a live node as failed',
  'refusals-outlast-a-round.json': 'nodes keep listing each other as failed for more than one gather round',
  'reply-queued-behind-a-flood.json': 'the reply to a liveness ping is delayed on a saturated link',
  'ring-id-of-a-living-ring-used-again.json': 'nodes that lost their ring-id files reuse the id of a running ring',
  'three-rings-of-one-refuse-each-other.json': 'three single-node rings list each other as failed',
  'two-members-told-by-each-other.json': 'two members each learn of a failure from the other',
  'two-rings-interrupt-each-other.json': 'two forming rings interrupt each other on a slow network',
}

describe('a simulated cluster', () => {
  for (const file of readdirSync(FOLDER).sort()) {
    it(`violates no protocol property when ${SITUATIONS[file] ?? file}`, () => {
      const scenario = loadScenario(`${FOLDER}${file}`)
      const result = runScenario(scenario)
      assert.deepEqual(result.violations, [], formatFailure(result))
    })
  }
})
