// The service time and the absences of a replicated state, for orders of entries that histories rarely produce.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ControlCommand } from '../../../../../src/library/coordination/state/control-commands.js'
import {
  controlCommand,
  directCommand,
  stampedCommand,
} from '../../../../../src/library/coordination/state/envelope.js'
import { HOLDER, OBSERVER, OwnersState } from '../../../../support/coordination/owners-state.js'

function stamp({ machine }: OwnersState, reading: number, timeOfDay: number, control?: ControlCommand): void {
  const command = control === undefined ? directCommand(Uint8Array.of(1)) : controlCommand(control)
  machine.apply(stampedCommand({ reading, timeOfDay }, command), OBSERVER)
}

describe('the service time', () => {
  it('does not go back for a command that was long in flight', () => {
    const state = new OwnersState()
    stamp(state, 9000, 9000)
    stamp(state, 2000, 2000)
    assert.equal(state.time, 9000)
  })

  it('ignores the wall clock of a new replica while it runs', () => {
    const state = new OwnersState()
    stamp(state, 1000, 1000)
    stamp(state, 0, 90_000, { kind: 'ask', id: 1 })
    assert.equal(state.time, 1000)
  })

  it('ignores an estimate after a reply', () => {
    const state = new OwnersState()
    stamp(state, 1000, 1000)
    stamp(state, 3000, 3000, { kind: 'tell', ids: [] })
    stamp(state, 0, 90_000, { kind: 'estimate', micros: 1000 })
    assert.equal(state.time, 3000)
  })

  it('is unknown at a departure, which may come long after the last command', () => {
    const state = new OwnersState()
    stamp(state, 1000, 1000)
    state.change({ left: [HOLDER] })
    state.change({ joined: [{ ...HOLDER, incarnation: 2 }] })
    assert.deepEqual(state.released, [{ nodeId: HOLDER.nodeId, time: 0 }])
    assert.equal(state.time, 1000)
  })
})

describe('an absent replica', () => {
  const evict = controlCommand({ kind: 'evict', number: 1 })

  it('keeps what it owns until it is evicted', () => {
    const state = new OwnersState()
    state.change({ left: [HOLDER] })
    assert.equal(state.released.length, 0)
    state.machine.apply(evict, OBSERVER)
    assert.equal(state.released.length, 1)
  })

  it('that has returned is not evicted by a command that was in flight', () => {
    const state = new OwnersState()
    state.change({ left: [HOLDER] })
    state.change({ joined: [HOLDER] })
    state.machine.apply(evict, OBSERVER)
    assert.deepEqual(state.released, [])
  })
})
