import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { OwnershipPeriods } from '../../../src/client/ownership-periods.js'
import { WINDOW_BYTES } from '../../../src/client/send-window.js'
import { ServiceSession } from '../../../src/client/service-session.js'
import { NoQuorumError } from '../../../src/connection/core/errors.js'
import { SYSTEM_TIMERS } from '../../../src/connection/core/timers.js'
import { LockKind } from '../../../src/coordination/locks/kind.js'
import { LockService } from '../../../src/coordination/locks/service.js'
import { START_CALLS } from '../../../src/coordination/sessions/protocol.js'
import { VirtualClock } from '../../../src/testing/virtual-clock.js'

/** A session with 1000 pending writes, whose server answers heartbeats at once. */
async function flooded(requestBytes = 100) {
  const clock = new VirtualClock()
  const timers = { ...SYSTEM_TIMERS, now: () => clock.nowMs, after: clock.after.bind(clock) }
  const options = {
    service: 'maps',
    timers,
    leaseMs: 20_000,
    timeoutMs: 8000,
    label: '',
    callSeparately: async () => false,
    reasons: () => '',
  }
  const session = new ServiceSession(
    { ...options, periods: new OwnershipPeriods() },
    { readyChanged() {}, ticketChanged() {}, expired() {}, stateSeen() {} },
  )
  const inFlight: ((result: object) => void)[] = []
  const server = {
    name: 'node1',
    sentBytes: 0,
    calls: [] as string[],
    batch() {},
    async send({ call }: { call: string }) {
      server.calls.push(call)
      if (call !== 'map.set') return call === 'session.open' ? { session: 1, leaseMs: 20_000, level: 8 } : {}
      server.sentBytes += requestBytes
      return new Promise(resolve => inFlight.push(resolve))
    },
  }
  session.connected(server as never)
  const errors = new Set<Error>()
  for (let i = 0; i < 1000; i++) session.write('map.set', {}).catch(error => errors.add(error))
  const roundTrip = async () => {
    clock.moveTo(clock.nowMs + 250)
    for (const reply of inFlight.splice(0)) reply({})
    await new Promise(setImmediate)
    return inFlight.length
  }
  await roundTrip()
  return { session, server, timers, inFlight, errors, roundTrip }
}

describe('the send window of a network client', () => {
  it('drops a lock request that times out while it is queued, and sends no release for it', async () => {
    const { session, server, timers, roundTrip } = await flooded()
    const write = session.write.bind(session)
    const locks = new LockService({ timers, write, writeIfOpen: write, grantPauseOf() {} } as never, {} as never)
    const request = { kind: LockKind.LOCK, name: 'a', isShared: false, ttlMs: 0 }
    const timedOut = assert.rejects(locks.claim(request, { waitMs: 100 }), { name: 'WaitTimeoutError' })
    while ((await roundTrip()) > 0);
    await timedOut
    assert.deepEqual(
      server.calls.filter(call => call.startsWith('lock.')),
      [],
    )
  })

  it('doubles with each round trip, except for one second after the server reports overload', async () => {
    const { session, inFlight, roundTrip } = await flooded()
    const sizes = [inFlight.length, await roundTrip()]
    session.overloaded(4)
    while (sizes.length < 6) sizes.push(await roundTrip())
    assert.deepEqual(sizes, [START_CALLS, 2 * START_CALLS, 4, 4, 4, 2 * START_CALLS])
  })

  it('limits the number of large requests in flight', async () => {
    const { inFlight, roundTrip } = await flooded(WINDOW_BYTES / 2)
    assert.deepEqual([inFlight.length, await roundTrip(), await roundTrip()], [1, 2, 2])
  })

  it('counts the size of a published event that is still waiting for its channel to open', async () => {
    const { session, roundTrip } = await flooded()
    while ((await roundTrip()) > 0);
    let started = 0
    for (let i = 0; i < 5; i++) session.read(() => new Promise(() => started++), undefined, WINDOW_BYTES)
    assert.equal(started, 1)
  })

  it('leaves no write with an unknown result under overload', async () => {
    const { session, errors, roundTrip } = await flooded()
    do session.overloaded(4)
    while ((await roundTrip()) > 0)
    assert(errors.size > 0)
    for (const error of errors) {
      assert(error instanceof NoQuorumError)
      assert.match(error.stack!, /^OverloadedError: the service 'maps' is overloaded at node1.* not applied/)
    }
  })
})
