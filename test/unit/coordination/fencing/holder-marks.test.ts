// The marks of holders in the replicated state, and the order of a holder's steps.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { OwnershipLostError } from '../../../../src/connection/core/errors.js'
import { confirmedMark } from '../../../../src/coordination/fencing/holder-access.js'
import { HOLDER_MARKS_MAX, markedCommand, placeMarkCommand } from '../../../../src/coordination/fencing/holder-marks.js'
import { CREDENTIALS_MAP, changesCredentials, clearCommand } from '../../../../src/coordination/maps/commands.js'
import { MapTable } from '../../../../src/coordination/maps/state.js'
import { putCommand, takeCommand } from '../../../../src/coordination/queues/commands.js'
import { QueueTable } from '../../../../src/coordination/queues/state.js'
import { ConnectedMachine } from '../../../../src/coordination/state-machine/connections.js'
import { directCommand } from '../../../../src/coordination/state-machine/envelope.js'
import type { OwnedMachine } from '../../../../src/coordination/state-machine/owned-machine.js'
import { FEATURE_LEVEL, V0_2_LEVEL, V0_3_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { NO_TERM } from '../../../../src/replication/consensus/term.js'

const OWNER = { nodeId: 1, pid: 1 }
const REFUSED = { name: 'OwnershipLostError', applied: 'no' }
const ignore = () => {}

function service(level = FEATURE_LEVEL, state: OwnedMachine<unknown> = new MapTable(ignore)) {
  const machine = new ConnectedMachine(state, { applied: ignore, left: ignore }, ignore)
  machine.featureLevelChanged(level)
  const apply = (command: Uint8Array) => machine.apply(directCommand(command), OWNER)
  return {
    machine,
    apply,
    place: (key: string, id: string, isShared = false) =>
      apply(placeMarkCommand({ key, id, isShared })) as { mark: string },
    write: (...ids: string[]) => apply(markedCommand(ids, clearCommand('m'))),
  }
}

describe('the write permit that fences the writes of a lock holder', () => {
  it("is replaced by the next holder's permit, unless both hold the lock in shared mode", () => {
    const { place, write } = service()
    place('other', 'kept')
    const marks = [false, true, true, false, true].map((isShared, i) => place('a', `${i}`, isShared).mark)
    assert.deepEqual(marks, ['0', '1', '1', '3', '4'])
    for (const id of '0123') assert.throws(() => write(id), REFUSED)
    for (const id of ['4', 'kept']) write(id)
  })

  it('does not let a former holder write again after it is evicted, on any replica', () => {
    const [first, second] = [service(), service()]
    first.place('0', 'former')
    for (let i = 0; i < HOLDER_MARKS_MAX; i++) first.place(`${i}`, `${i}`)
    second.machine.restore(first.machine.snapshot())
    for (const { place, write } of [first, second]) {
      write('0')
      place('last', 'last')
      for (const id of ['former', '0']) assert.throws(() => write(id), REFUSED)
      write('last')
    }
    assert.deepEqual(second.machine.snapshot(), first.machine.snapshot())
  })

  it('is checked for every lock of a write under several locks, which fails if any permit was replaced', () => {
    for (const key of 'abc') {
      const { place, write } = service()
      for (const each of 'abc') place(each, each)
      write(...'abc')
      place(key, 'next')
      assert.throws(() => write(...'abc'), REFUSED)
    }
    assert.throws(() => service().write(), REFUSED)
  })

  it('cannot cover several locks in an older cluster (below feature level 7)', () => {
    const { place, write } = service(V0_3_LEVEL)
    for (const each of 'ab') place(each, each)
    write('a')
    assert.throws(() => write('a', 'b'), RangeError)
    assert.ok(changesCredentials(markedCommand(['a', 'b'], clearCommand(CREDENTIALS_MAP))))
  })

  it('is invalidated by a restore and by a forced recovery', () => {
    for (const method of ['prepareRestore', 'recovered'] as const) {
      const { machine, place, write } = service()
      place('a', 'x')
      if (method === 'recovered') machine.recovered(NO_TERM)
      else machine.prepareRestore(0)
      assert.throws(() => write('x'), REFUSED)
    }
  })

  it('is rejected as an unknown command in an older cluster (below feature level 6)', () => {
    assert.throws(() => service(V0_2_LEVEL).place('a', 'x'), RangeError)
    assert.ok(changesCredentials(markedCommand(['x'], clearCommand(CREDENTIALS_MAP))))
  })

  it('is not used if the lock was lost before the permit was committed', async () => {
    let isHeld = true
    const confirm = async () => assert.ok(isHeld, new OwnershipLostError('lost'))
    const claim = {
      holders: [{ kind: 'lock', name: 'a' }],
      signal: new AbortController().signal,
      check: ignore,
      confirm,
    } as const
    const place = async () => {
      isHeld = false
      return { mark: 'x' }
    }
    await assert.rejects(confirmedMark(claim, place, true), REFUSED)
  })
})

it('a forced recovery cancels the job deliveries in progress in newer clusters (feature level 6 and later)', () => {
  const areHeld = [V0_2_LEVEL, FEATURE_LEVEL].map(level => {
    const queues = new QueueTable({ given: ignore, ended: ignore })
    const { machine, apply } = service(level, queues)
    apply(putCommand('q', new Uint8Array(1), 1))
    apply(takeCommand({ number: 1, queue: 'q', mayWait: true, pid: 1, ttlMs: 0, clock: 2 }))
    machine.recovered(NO_TERM)
    return queues.find(OWNER, 1) !== undefined
  })
  assert.deepEqual(areHeld, [true, false])
})
