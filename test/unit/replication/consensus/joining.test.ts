import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { loadCode } from '../../../support/replication/search/code.js'
import { JOINING_HISTORIES } from '../../../support/replication/search/histories.js'
import { MODES } from '../../../support/replication/search/modes.js'
import { Script } from '../../../support/replication/search/script.js'

const code = await loadCode()

describe('when replicas join a running replication group,', () => {
  for (const [name, play] of Object.entries(JOINING_HISTORIES)) it(name, () => play(code))
})

describe('the lock state machine', () => {
  it('is notified of a second crash recovery, with a new term, if a power cut undid the first recovery', () => {
    const script = new Script([code], MODES.locks, 'restarted').move('start all').until(/: OPEN/)
    const first = script.run('pause disk 1', 'pause disk 2', 'pause disk 3').appliedOn(0)
    const second = script.run('cut power 1', 'cut power 2', 'cut power 3', 'merge', 'start all').appliedOn(0)
    for (const applied of [first, second]) assert.match(applied, /^a !\S+ $/)
    assert.notEqual(second, first)
  })
})
