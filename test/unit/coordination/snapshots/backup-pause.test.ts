// What a backup marker delays, and what it does not.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { viewOf } from '../../../../src/connection/codecs/snapshot-view.js'
import { backupMarker, withBackupPause } from '../../../../src/coordination/snapshots/backup-pause.js'

const PAUSE_MS = 30
const COMMAND = new Uint8Array(backupMarker(0).length)
const OTHER = { nodeId: 2, pid: 2, index: 1, own: false }
const OWN = { ...OTHER, own: true }

/** A state machine that has just applied a marker. `apply` returns the time since then. */
function afterMarker(isActive: boolean, meta = OTHER) {
  const began = performance.now()
  const machine = withBackupPause(
    {
      apply: () => performance.now() - began,
      snapshot: () => COMMAND,
      restore: () => {},
      openSnapshot: () => viewOf(COMMAND),
      *restoreInSteps() {
        yield
        return () => {}
      },
    },
    () => isActive,
  )
  assert.equal(typeof machine.apply(backupMarker(PAUSE_MS), meta), 'number')
  return machine
}

describe('the log entry that pauses a service for a backup', () => {
  it('delays the next command for the whole pause, but no later command', async () => {
    const machine = afterMarker(true)
    assert.ok((await machine.apply(COMMAND, OTHER)) >= PAUSE_MS)
    assert.equal(typeof machine.apply(COMMAND, OTHER), 'number')
  })

  it("delays only the local replica's own commands, not those of others, during a log replay", async () => {
    const machine = afterMarker(false)
    assert.equal(typeof machine.apply(COMMAND, OTHER), 'number')
    assert.ok((await machine.apply(COMMAND, OWN)) >= PAUSE_MS)
  })

  it('freezes the state of the replica that takes the backup, even if that replica is no longer active', async () => {
    assert.ok((await afterMarker(false, OWN).apply(COMMAND, OTHER)) >= PAUSE_MS)
  })

  it('delays a state transfer to another replica', async () => {
    const began = performance.now()
    await afterMarker(true).openSnapshot?.()
    assert.ok(performance.now() - began >= PAUSE_MS)
  })
})
