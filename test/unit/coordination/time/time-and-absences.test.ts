// The service time and the absences of a replicated state, for orders of entries that histories rarely produce.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LockKind } from '../../../../src/coordination/locks/kind.js'
import { acquireCommand, LockTable } from '../../../../src/coordination/locks/state.js'
import { putCommand, takeCommand } from '../../../../src/coordination/queues/commands.js'
import { QueueTable } from '../../../../src/coordination/queues/state.js'
import { ConnectedMachine } from '../../../../src/coordination/state-machine/connections.js'
import type { ControlCommand } from '../../../../src/coordination/state-machine/control-commands.js'
import { controlCommand, directCommand, stampedCommand } from '../../../../src/coordination/state-machine/envelope.js'
import type { OwnedMachine } from '../../../../src/coordination/state-machine/owned-machine.js'
import { FEATURE_LEVEL, V0_2_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { HOLDER, OBSERVER, OwnersState } from '../../../support/coordination/owners-state.js'
import { IGNORED } from '../../../support/coordination/served-machine.js'

function stamp({ machine }: OwnersState, reading: number, timeOfDay: number, control?: ControlCommand): void {
  const command = control === undefined ? directCommand(Uint8Array.of(1)) : controlCommand(control)
  machine.apply(stampedCommand({ reading, timeOfDay }, command), OBSERVER)
}

describe('the replicated clock of a coordination service', () => {
  it('does not go back for a command that was long in flight', () => {
    const state = new OwnersState()
    stamp(state, 9000, 9000)
    stamp(state, 2000, 2000)
    assert.equal(state.time, 9000)
  })

  it('ignores the wall clock of a new replica once it is running', () => {
    const state = new OwnersState()
    stamp(state, 1000, 1000)
    stamp(state, 0, 90_000, { kind: 'ask', id: 1 })
    assert.equal(state.time, 1000)
  })

  it('ignores an estimated time once a replica has reported an actual clock reading', () => {
    const state = new OwnersState()
    stamp(state, 1000, 1000)
    stamp(state, 3000, 3000, { kind: 'tell', ids: [] })
    stamp(state, 0, 90_000, { kind: 'estimate', micros: 1000 })
    assert.equal(state.time, 3000)
  })

  it("is not used to date a member's departure, which may come long after the latest command", () => {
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

  it('keeps the resources that it owns until it is evicted', () => {
    const state = new OwnersState()
    state.change({ left: [HOLDER] })
    assert.equal(state.released.length, 0)
    state.machine.apply(evict, OBSERVER)
    assert.equal(state.released.length, 1)
  })

  it('that has returned is not evicted by an eviction command that was still in flight', () => {
    const state = new OwnersState()
    state.change({ left: [HOLDER] })
    state.change({ joined: [HOLDER] })
    state.machine.apply(evict, OBSERVER)
    assert.deepEqual(state.released, [])
  })
})

describe('a lock or job that is granted after the eviction of its previous holder', () => {
  const request = { number: 1, mayWait: true, pid: 7, ttlMs: 0, clock: 1000 }

  /** The holder applies all commands, and the observer the last one. The holder is evicted at 9000. */
  function failOver(table: OwnedMachine<unknown>, level: number, commands: readonly Uint8Array[]): void {
    const machine = new ConnectedMachine(table, IGNORED, () => {})
    machine.featureLevelChanged(level)
    for (const command of commands) machine.apply(directCommand(command), HOLDER)
    machine.apply(directCommand(commands.at(-1)!), OBSERVER)
    const change = { left: [HOLDER], joined: [] }
    machine.membersChanged({ members: [OBSERVER], ...change }, change)
    const evict = controlCommand({ kind: 'evict', number: 1 })
    machine.apply(stampedCommand({ reading: 50, timeOfDay: 9000 }, evict), OBSERVER)
  }

  for (const [level, since, time] of [
    [FEATURE_LEVEL, 9000, 'the eviction'],
    [V0_2_LEVEL, 1000, 'the latest client request'],
  ] as const) {
    it(`records the time of ${time} as the lock's grant time in ${level === FEATURE_LEVEL ? 'a current' : 'an older'} cluster`, () => {
      const table = new LockTable(IGNORED)
      failOver(table, level, [acquireCommand({ ...request, kind: LockKind.LOCK, name: 'a', isShared: false })])
      const holder = table.find(OBSERVER, 1)!
      assert.deepEqual([holder.since, holder.fence], [since, 1001])
    })

    it(`records the time of ${time} as the job's delivery time in ${level === FEATURE_LEVEL ? 'a current' : 'an older'} cluster`, () => {
      const table = new QueueTable(IGNORED)
      failOver(table, level, [putCommand('q', Uint8Array.of(1), 1000), takeCommand({ ...request, queue: 'q' })])
      assert.deepEqual(
        Array.from(table.held(), ticket => ticket.since),
        [since],
      )
    })
  }
})
