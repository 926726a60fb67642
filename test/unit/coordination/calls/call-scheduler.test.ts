import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestGate } from '../../../../src/connection/call-protocol/request-gate.js'
import { CallSession } from '../../../../src/connection/call-protocol/session.js'
import { ClusterContext } from '../../../../src/connection/core/context.js'
import { memoryOf } from '../../../../src/connection/core/node-memory.js'
import { SYSTEM_TIMERS } from '../../../../src/connection/core/timers.js'
import { CallScheduler } from '../../../../src/coordination/calls/call-scheduler.js'
import { EXECUTING_COST_MIN, loadReadings } from '../../../../src/coordination/calls/service-load.js'
import { PUBLISHING_BYTES_MAX, PublicationQueue } from '../../../../src/coordination/channels/handlers.js'
import { LateHeartbeats } from '../../../../src/coordination/sessions/late-heartbeats.js'
import { SessionService } from '../../../../src/coordination/sessions/session-service.js'
import { VirtualClock } from '../../../../src/testing/virtual-clock.js'

/** A server whose maps complete calls in order, at a given rate. */
function setUp() {
  const clock = new VirtualClock()
  const lines: string[] = []
  const context = Object.assign(new ClusterContext(), {
    timers: { ...SYSTEM_TIMERS, now: () => clock.nowMs, after: clock.after.bind(clock) },
    logger: ({ message }: { message: string }) => lines.push(message),
  })
  const executing: (() => void)[] = []
  const work = () => new Promise<void>(resolve => executing.push(resolve))
  const connect = (name: string, writes = 0) => {
    const events: { event: string; window: number }[] = []
    const session = new CallSession({
      cluster: { context },
      credential: { id: name, name },
      notify: (event: never) => events.push(event),
    } as never)
    const client = { session, events, scheduler: CallScheduler.of(session), done: 0 }
    for (let i = 0; i < writes; i++)
      client.scheduler.execute({ service: 'maps', bytes: 0, work }).then(() => client.done++)
    return client
  }
  const pass = async (ms: number, perSecond = 1000) => {
    for (let passed = 0; passed < ms; passed += 50) {
      clock.moveTo(clock.nowMs + 50)
      for (const end of executing.splice(0, perSecond / 20)) end()
      await new Promise(setImmediate)
    }
  }
  return { context, lines, executing, connect, pass }
}

describe('an overloaded coordination service', () => {
  it('keeps its backlog short, serves clients equally, and names the busiest credential while overloaded', async () => {
    const { context, lines, executing, connect, pass } = setUp()
    const clients = [connect('shop', 3000), connect('mail', 1800), connect('web', 1800)]
    await pass(1500)
    for (const client of clients) client.done = 0
    const quiet = connect('quiet', 1)
    await pass(500)
    assert.equal(quiet.done, 1)
    await pass(1500)
    assert(executing.length > EXECUTING_COST_MIN && executing.length < 450, `${executing.length}`)
    for (const { done, events } of clients) assert(done > 550 && events.at(-1)!.window < 300, `${done}`)
    assert.deepEqual(quiet.events, [])
    assert.equal(loadReadings(context)[0]!.credentialName, 'shop')
    await pass(7000)
    assert.match(lines.join('\n'), /^.*'maps' is overloaded.*'shop'.*\n.*no longer.*$/)
    assert.equal(loadReadings(context)[0]!.isOverloaded, false)
  })
})

describe('a server that is short of memory', () => {
  it('stops reading from clients that send too much, unless they use locks or the service is stalled', async () => {
    const { context, connect, pass } = setUp()
    memoryOf({ context }).set(256 << 20)
    const clients = [connect('a', 3000), connect('b', 1000), connect('c', 64)]
    const paused = () => clients.map(({ session }) => session.isBacklogged())
    assert.deepEqual(paused(), [false, false, false])
    await pass(50)
    assert.deepEqual(paused(), [true, true, false])
    await clients[0]!.scheduler.execute({ service: 'locks', kind: 'heartbeat', work: () => {} })
    assert.deepEqual(paused(), [false, true, false])
    clients[0]!.session.close()
    assert.deepEqual(paused(), [false, false, false])
  })
})

describe('a stalled coordination service', () => {
  it('delays neither heartbeats nor other services, and is not reported as overloaded', async () => {
    const { lines, executing, connect, pass } = setUp()
    const { scheduler, events } = connect('shop', 5000)
    await pass(5000, 0)
    await scheduler.execute({ service: 'maps', kind: 'heartbeat', work: () => {} })
    await scheduler.execute({ service: 'locks', work: () => {} })
    assert.deepEqual([executing.length, lines, events], [EXECUTING_COST_MIN, [], []])
  })
})

describe('a client whose heartbeat is late', () => {
  for (const other of ['busy', 'waiting for disks', 'stuck', 'partitioned', 'without a majority']) {
    const isBusy = ['busy', 'waiting for disks'].includes(other)
    it(`is ${isBusy ? '' : 'not '}sent a "busy" notice if another service that it uses is ${other}`, async () => {
      const { context, connect, pass } = setUp()
      const { session, events } = connect('shop')
      const counts = [0]
      for (const state of ['busy', other]) {
        const replica = {
          isActive: state !== 'without a majority',
          driver: {
            commitLatency: { counts: ['busy', 'without a majority'].includes(state) ? counts : [0] },
            algorithm: { control: { logProgress: { length: 1, committed: state === 'stuck' ? 1 : 0 } } },
            presence: { reachAll: () => new Promise(resolve => state === 'partitioned' || resolve([1, 2])) },
          },
        }
        LateHeartbeats.of(context).watch(session, replica as never, new Promise(() => {}))
      }
      while (counts[0]!++ < 3) await pass(500)
      assert.equal(events.length, isBusy ? 2 : 0)
    })
  }
})

it('the server starts to publish queued channel messages in order, as earlier messages are delivered', async () => {
  const queue = new PublicationQueue()
  const started: (() => void)[] = []
  const all = [PUBLISHING_BYTES_MAX, 1, PUBLISHING_BYTES_MAX, 1].map(bytes =>
    queue.run(
      bytes,
      async () => {},
      () => new Promise(resolve => started.push(resolve)),
    ),
  )
  await all[0]
  await new Promise(setImmediate)
  assert.equal(started.length, 1)
  started[0]!()
  await all[1]
  assert.equal(started.length, 3)
})

it('the server sends progress notices to a client whose request is queued for memory, as earlier requests finish', async () => {
  const { context, pass } = setUp()
  const events: string[] = []
  const clients = [0, 1, 2].map(id => ({
    requestBytes: 0,
    admit() {
      this.requestBytes = 10
    },
    advanced: () => events.push(`${id}`),
  }))
  const gate = new RequestGate(10, clients, context.timers)
  for (const client of clients) gate.enter(client, 10)
  await pass(1000)
  assert.equal(events.length, 0)
  clients[0]!.requestBytes = 0
  await pass(1000)
  assert.deepEqual(events, ['2'])
})

it('the server batches session resumptions only while many clients are reconnecting', async () => {
  const { context, pass } = setUp()
  const replica = { keepRunning() {}, open() {}, clients: { replica: {}, add() {} }, timers: context.timers }
  const service = await SessionService.of(replica as never)
  const turns = new Set(Array.from({ length: 100 }, () => service.resumeTurn()))
  assert.deepEqual([turns.size, [...turns][0]], [2, undefined])
  await pass(200)
  await Promise.all(turns)
  assert.equal(service.resumeTurn(), undefined)
})
