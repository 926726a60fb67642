// Workers that stop, crash or are absent, and mistaken calls, on a test cluster with a virtual clock.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, describe, it } from 'node:test'
import { putCommand, takeCommand } from '../../../../src/coordination/queues/commands.js'
import { Jobs } from '../../../../src/coordination/queues/service.js'
import { QueueTable } from '../../../../src/coordination/queues/state.js'
import { ConnectedMachine } from '../../../../src/coordination/state-machine/connections.js'
import { connectionCommand, directCommand } from '../../../../src/coordination/state-machine/envelope.js'
import { createTestCluster, type TestCluster } from '../../../../src/testing.js'
import { queueState } from '../../../support/coordination/queue-state.js'
import { IGNORED } from '../../../support/coordination/served-machine.js'

describe('a queue worker', () => {
  let cluster: TestCluster
  const queueOn = (nodeId: number, name: string) => cluster.node(nodeId).queue<string>(name)
  before(async () => {
    cluster = await createTestCluster({ nodes: 3 })
  })
  after(() => cluster.close())

  it('that closes uses up an attempt only for the job that it holds, not for one that it has not yet received', async () => {
    for (const value of ['seen', 'unseen']) await queueOn(1, 'close').put(value, { maxAttempts: 1 })
    const seen = await queueOn(2, 'close').take()
    const taking = assert.rejects(queueOn(2, 'close').take(), { name: 'ClosedError' })
    await cluster.node(2).close()
    await taking
    await cluster.restart(2)
    assert.ok(seen.signal.aborted)
    assert.deepEqual(
      (await queueOn(1, 'close').deadLetters()).map(({ value }) => value),
      ['seen'],
    )
    const { value, attempts } = await queueOn(1, 'close').take({ waitMs: 0 })
    assert.deepEqual([value, attempts], ['unseen', 1])
  })

  for (const isReachable of [true, false]) {
    it(`${isReachable ? 'finishes stopping once its aborted job is back in the queue' : 'finishes stopping even if the call that returns its aborted job hangs'}`, async t => {
      const queue = queueOn(2, `abort ${isReachable}`)
      const worker = queue.work(job => once(job.signal, 'abort'), { onError: () => {} })
      await queue.put('x')
      await cluster.advance(0)
      let released = (): void => {}
      t.mock.method(
        Jobs.prototype,
        'releaseLost',
        () =>
          new Promise<void>(resolve => {
            released = resolve
          }),
      )
      const stopping = Promise.race([worker.stop({ waitMs: 0 }), worker.stop({ waitMs: 10 })]).then(() => 'stopped')
      await cluster.advance(100)
      assert.equal(await Promise.race([stopping, 'waiting']), 'waiting')
      if (isReachable) released()
      await cluster.advance(isReachable ? 0 : 2000)
      assert.equal(await Promise.race([stopping, 'waiting']), 'stopped')
    })
  }

  it('gets no new job once it is asked to shut down, and can still finish its current job', async () => {
    for (const value of ['a', 'b']) await queueOn(1, 'signal').put(value, { maxAttempts: 1 })
    const queue = queueOn(2, 'signal')
    const running = await queue.take()
    const early = queue.take()
    const { departure, timers } = cluster.node(2).context
    departure.withdraw(timers)
    const takes = Promise.all([early, queue.take()].map(take => assert.rejects(take, { name: 'ClosedError' })))
    await running.done()
    const { value, attempts } = await queueOn(1, 'signal').take({ waitMs: 0 })
    assert.deepEqual([value, attempts], ['b', 1])
    await cluster.node(2).close()
    await takes
    await cluster.restart(2)
    assert.deepEqual(await queueOn(1, 'signal').deadLetters(), [])
  })

  it('that exits while holding a job has that job redelivered only after 10 s, so that it can restart', async () => {
    await queueOn(1, 'poison').put('x', { maxAttempts: 3 })
    await queueOn(2, 'poison').take()
    const start = cluster.now()
    await cluster.node(2).close()
    const job = await cluster.advanceUntil(queueOn(3, 'poison').take())
    assert.deepEqual([job.attempts, Math.floor((cluster.now() - start) / 1000)], [2, 10])
    await job.done()
    await cluster.restart(2)
  })

  it('gets an error if it passes surplus or misplaced arguments to a job method, and keeps its job', async () => {
    const queue = queueOn(1, 'mistakes')
    await queue.put('x')
    const job = await queue.take()
    await using lock = await cluster.node(1).lock('mistakes')
    await assert.rejects(job.fail({ retry: false }), /first argument of job.fail is the error/)
    const calls = [
      [lock, 'renew'],
      [job, 'renew'],
      [job, 'putBack'],
      [queue, 'clear'],
    ] as const
    for (const [target, name] of calls) {
      await assert.rejects(Reflect.get(target, name).call(target, 60_000), /got surplus arguments/)
    }
    await assert.rejects(Reflect.apply(queue.removeDeadLetters, queue, [1, 2]), /Pass an array of ids/)
    await job.fail(Object.assign(new Error('busy'), { retry: true }))
    await assert.rejects(job.done(), /fail\(\) or putBack\(\) was called/)
  })

  it('gets an error if it calls done() twice', async () => {
    await queueOn(1, 'twice').put('x')
    const job = await queueOn(1, 'twice').take()
    await job.done()
    await assert.rejects(job.done(), { name: 'OwnershipLostError', message: /done\(\) was already called/ })
  })

  it("gets a delayed job on time after a restart, and uses up one of the job's attempts if it crashes", async () => {
    const start = cluster.now()
    await queueOn(1, 'crash').put('late', { delayMs: 40_000 })
    await queueOn(1, 'crash').put('poison', { maxAttempts: 1 })
    await queueOn(2, 'crash').take()
    await cluster.kill(2)
    await cluster.restart(2)
    const job = await cluster.advanceUntil(queueOn(2, 'crash').take())
    assert.deepEqual([job.value, Math.round((cluster.now() - start) / 1000)], ['late', 40])
    assert.match((await queueOn(3, 'crash').deadLetters())[0]!.lastError, /the worker exited/)
  })
})

describe('a queue replica that has left the membership', () => {
  it('keeps the jobs that it holds, but gets no new jobs for itself or its clients', () => {
    const [table, copy] = [new QueueTable(IGNORED), new QueueTable(IGNORED)]
    const machine = new ConnectedMachine(
      table,
      {
        applied: (owner, _, command) => copy.apply(command, owner),
        left: owners => copy.left(owners),
        levelChanged: level => copy.featureLevelChanged(level),
      },
      () => {},
    )
    machine.featureLevelChanged(4)
    const [absent, healthy] = [
      { nodeId: 1, pid: 7, incarnation: 1 },
      { nodeId: 2, pid: 7, incarnation: 1 },
    ]
    const take = (number: number) => takeCommand({ number, queue: 'q', mayWait: true, pid: 7, ttlMs: 0, clock: 0 })
    const put = directCommand(putCommand('q', Uint8Array.of(1), 0))
    machine.apply(put, healthy)
    for (const number of [1, 2]) machine.apply(directCommand(take(number)), absent)
    machine.apply(connectionCommand(2 ** 31, 1, take(3)), absent)
    machine.apply(directCommand(take(4)), healthy)
    machine.membersChanged({ members: [healthy], left: [absent], joined: [] }, { left: [absent], joined: [] })
    machine.apply(put, healthy)
    assert.deepEqual(
      queueState(table, 'q').taken.map(({ number }) => number),
      [1, 4],
    )
    assert.deepEqual(copy.snapshot(), table.snapshot())
  })
})
