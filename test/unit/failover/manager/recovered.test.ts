// The manager after a forced recovery, which may have lost the end of its log.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ConnectedMachine } from '../../../../src/coordination/state-machine/connections.js'
import { FEATURE_LEVEL, RULE_LEVELS } from '../../../../src/replication/consensus/feature-rules.js'
import { NO_TERM } from '../../../../src/replication/consensus/term.js'
import { ManagerSide } from '../../../support/availability/manager-side.js'

const FILE = 'service = s {\nnodes = n1 n2\ncomponent = c {\nrun = /bin/true\nhot_standby = yes\n}\n}'
const ignore = () => {}

function recover(level: number) {
  const [lost, { manager }] = [new ManagerSide(FILE, {}, level).start(), new ManagerSide(FILE, {}, level)]
  const before = manager.snapshot()
  let replacements = 0
  const machine = new ConnectedMachine(manager, { applied: ignore, left: ignore }, () => replacements++)
  machine.featureLevelChanged(level)
  machine.recovered(NO_TERM)
  return { lost: lost.manager, manager, before, replacements }
}

describe('a manager after a forced recovery', () => {
  it('numbers its activations above those of the lost log, and sends its clients a snapshot', () => {
    const { lost, manager, replacements } = recover(FEATURE_LEVEL)
    assert.ok(manager.state!.lastNumber > lost.state!.lastNumber)
    assert.equal(replacements, 1)
  })

  it('is unchanged below that feature level', () => {
    const { manager, before } = recover(RULE_LEVELS.roleMarks - 1)
    assert.deepEqual(manager.snapshot(), before)
  })
})
