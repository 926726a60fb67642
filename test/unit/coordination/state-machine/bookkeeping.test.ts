import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ConnectedMachine } from '../../../../src/coordination/state-machine/connections.js'
import {
  connectionCommand,
  connectionEndCommand,
  directCommand,
  FIRST_CONNECTION,
} from '../../../../src/coordination/state-machine/envelope.js'
import { encodeCheckpointCommand } from '../../../../src/saforum/ckpt/layout.js'
import { CheckpointTable } from '../../../../src/saforum/ckpt/state.js'
import { encodeMsgCommand, isMsgBookkeeping } from '../../../../src/saforum/msg/commands.js'

it('a replicated state machine classifies closing a checkpoint or a connection as housekeeping, but not unlinking a checkpoint', () => {
  const ignore = () => {}
  const table = new CheckpointTable({ began: ignore, ended: ignore })
  const machine = new ConnectedMachine(table, { applied: ignore, left: ignore }, ignore)
  const close = encodeCheckpointCommand({ kind: 'close', numbers: [1], clock: 0 })
  const unlink = encodeCheckpointCommand({ kind: 'unlink', name: 'state' })
  for (const wrap of [directCommand, (command: Uint8Array) => connectionCommand(FIRST_CONNECTION, 1, command)]) {
    assert.deepEqual([machine.isBookkeeping(wrap(close)), machine.isBookkeeping(wrap(unlink))], [true, false])
  }
  assert.equal(machine.isBookkeeping(connectionEndCommand(FIRST_CONNECTION)), true)
})

it('the SA Forum message service tells housekeeping commands from other commands, and does not throw on malformed ones', () => {
  const header = { number: 1, epoch: 1, connection: 1, clock: 1, taken: [4, 5] }
  assert.equal(isMsgBookkeeping(encodeMsgCommand(header, { kind: 'expire', request: 1 })), true)
  const unlink = encodeMsgCommand(header, { kind: 'unlink', name: 'queue' })
  assert.equal(isMsgBookkeeping(unlink), false)
  for (let length = 0; length < unlink.length; length++) {
    for (const bytes of [unlink.subarray(0, length), new Uint8Array(length).fill(0xff)]) {
      assert.doesNotThrow(() => isMsgBookkeeping(bytes))
    }
  }
})
