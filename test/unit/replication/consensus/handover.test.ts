import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { loadCode } from '../../../support/replication/search/code.js'
import { MODES } from '../../../support/replication/search/modes.js'
import { Script } from '../../../support/replication/search/script.js'

class Closing extends Script {
  mayClose(slot: number): boolean {
    return this.cluster.summary(slot)!.mayDepart
  }
}

describe('a voter that closes while another has a new disk', () => {
  it('waits for a frozen third voter, without which that disk cannot be recorded', async () => {
    const script = new Closing([await loadCode()], MODES['new-disk'], 'running')
    script.run('stall 2', 'swap disk 3').run('ring 123 safe').run('start 3').wait(4)
    assert.equal(script.mayClose(0), false)
    script.run('wake 2').wait(4)
    assert.equal(script.mayClose(0), true)
    script.finish()
  })
})
