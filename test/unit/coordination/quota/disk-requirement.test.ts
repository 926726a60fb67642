import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { doneCommand, putCommand } from '../../../../src/coordination/queues/commands.js'
import { QueueTable } from '../../../../src/coordination/queues/state.js'
import { DiskRequirement } from '../../../../src/coordination/quota/disk-requirement.js'

describe('a command that was sent to a state on disk, and is applied in memory', () => {
  async function apply(command: Uint8Array) {
    const control = { isDurable: true }
    const status = { missingVoters: [], votersWithoutDirectory: [4], unreportedVoters: [] }
    const driver = { algorithm: { state: 'active', control }, status, presence: { nodes: [4] } }
    const options = { service: 'queues', machine: new QueueTable({} as never), driver }
    const disk = new DiskRequirement({ engine: 'native', context: {} } as never, options as never)
    assert.equal(disk.refusalOf(command), undefined)
    const confirmed = disk.confirm(command, Promise.resolve('result'))
    control.isDurable = false
    return confirmed
  }

  it('is not acknowledged if it stores data, with a code that no client retries', () =>
    assert.rejects(apply(putCommand('mails', Uint8Array.of(1), 0)), {
      code: 'CS_ERR_FAILED_OPERATION',
      applied: 'unknown',
      message: /may be lost.*node 4/,
    }))

  it('is acknowledged if it finishes a job', async () => assert.equal(await apply(doneCommand(1)), 'result'))
})
