// The clock of a replica whose own question starts the service time after a stop of all nodes, but arrives late.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { ClockOffsets } from '../../../../src/coordination/time/clock-offsets.js'
import { TimeKeeper } from '../../../../src/coordination/time/time-keeper.js'
import { REPLY_MS } from '../../../../src/coordination/time/wall-clocks.js'
import { V0_1_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'

const SELF = { nodeId: 1, pid: 1 }
const OTHER = { nodeId: 2, pid: 2 }
const START_MICROS = 100_000_000

/** Resolves with the time on its clock since the start, in ms. `usedMs` is the reading of another replica. */
async function timeAfterLateStart(usedMs?: number, storedMicros = START_MICROS): Promise<number> {
  let nowMs = 0
  const commits: (() => void)[] = []
  const timers = { now: () => nowMs, timeOfDay: () => nowMs, after: () => ({ unref: () => {} }) }
  const algorithm = {
    state: 'active',
    index: 1,
    pending: 0,
    established: [SELF],
    sync: (resolve: () => void) => resolve(),
    submit: (_: Uint8Array, resolve: () => void) => commits.push(resolve),
  }
  const time = { micros: storedMicros, timeOfDay: 0, isRunning: true }
  const machine = { level: V0_1_LEVEL, time, timeEpoch: 0, offsets: new ClockOffsets(), observers: new Set() }
  const driver = { algorithm, timers, relayedCommands: 0, commitLatency: { add: () => {} } }
  const keeper = new TimeKeeper({ machine, driver, self: SELF, configured: () => [1], warn: assert.fail } as never)
  keeper.settle()
  await setImmediate()
  nowMs = 8000
  time.micros = START_MICROS
  keeper.stamped({ reading: 0, timeOfDay: 0 }, SELF, { kind: 'ask', id: 1 }, true)
  if (usedMs !== undefined) {
    machine.time.micros += usedMs * 1000
    keeper.stamped({ reading: machine.time.micros, timeOfDay: 0 }, OTHER, undefined, false)
  }
  while (commits.length > 0) await setImmediate(commits.shift()!())
  return (keeper.clock.now()! - START_MICROS) / 1000
}

describe('the replicated clock, when it is started late after a restart of the whole cluster,', () => {
  it('counts the delay as downtime', async () => {
    assert.equal(await timeAfterLateStart(), 8000)
  })

  it('does not shorten deadlines that an older release has set before the clock was started', async () => {
    assert.equal(await timeAfterLateStart(undefined, 0), 0)
  })

  it('does not jump if another replica is already using it', async () => {
    assert.equal(await timeAfterLateStart(3000), 3000)
  })
})

describe('a replica that has started the service time late, and gets no reading from its peer,', () => {
  it('sends its own reading before the peer stops waiting for one', async () => {
    let nowMs = 0
    const waits: (() => void)[] = []
    const submittedAt: number[] = []
    const commits: (() => void)[] = []
    const after = (ms: number, act: () => void) => {
      const dueMs = nowMs + ms
      waits.push(() => {
        nowMs = dueMs
        act()
      })
      return { unref: () => ({ cancel: () => {} }) }
    }
    const algorithm = {
      state: 'active',
      index: 1,
      pending: 0,
      established: [SELF, OTHER],
      sync: (resolve: () => void) => resolve(),
      submit: (_: Uint8Array, resolve: () => void) => {
        submittedAt.push(nowMs)
        commits.push(resolve)
      },
    }
    const time = { micros: 0, timeOfDay: 0, isRunning: true }
    const machine = { time, timeEpoch: 0, offsets: new ClockOffsets(), observers: new Set() }
    const timers = { now: () => nowMs, timeOfDay: () => nowMs, after }
    const driver = { algorithm, timers, relayedCommands: 0, commitLatency: { add: () => {} } }
    const keeper = new TimeKeeper({ machine, driver, self: SELF, configured: () => [1, 2], warn: assert.fail } as never)
    keeper.settle()
    await setImmediate()
    nowMs = 400
    time.micros = START_MICROS
    keeper.stamped({ reading: 0, timeOfDay: 0 }, SELF, { kind: 'ask', id: 1 }, true)
    while (commits.length > 0) await setImmediate(commits.shift()!())
    assert.deepEqual(submittedAt, [0, 400], 'the request, and its repetition')
    await setImmediate(waits.shift()!())
    assert.deepEqual([submittedAt.slice(2), keeper.clock.isKnown], [[400 + REPLY_MS / 2], false])
  })
})

describe('a timestamp from before a replica joined', () => {
  it('does not set the clock of that replica', () => {
    const machine = { level: V0_1_LEVEL, time: { micros: START_MICROS }, observers: new Set() }
    const driver = { algorithm: { state: 'electing' }, status: {}, timers: { now: () => 0 } }
    const keeper = new TimeKeeper({ machine, driver, self: SELF } as never)
    keeper.stamped({ reading: START_MICROS, timeOfDay: 0 }, OTHER, undefined, false)
    keeper.membersChanged([SELF])
    assert.equal(keeper.clock.lowerBound(), 0)
  })
})
