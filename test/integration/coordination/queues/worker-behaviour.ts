// What applications see of `queue.work`. ../stores.test.ts runs it against each store.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { it } from 'node:test'
import { ResultUnknownError } from '../../../../src/connection/core/errors.js'
import { Jobs } from '../../../../src/coordination/queues/service.js'
import type { StoreCluster } from '../../../support/coordination/store-cluster.js'

export function workerBehaviour(stores: StoreCluster): void {
  const idle = () => stores.cluster.advance(0)

  it('queue.work() runs a limited number of handlers at once, and lets them finish when it is stopped', async () => {
    const jobs = stores.on(1).queue<number>('pool')
    const running: (() => void)[] = []
    const worker = jobs.work(() => new Promise<void>(resolve => running.push(resolve)), { concurrency: 3 })
    await Promise.all([1, 2, 3, 4, 5].map(job => jobs.put(job)))
    await idle()
    running.shift()!()
    await idle()
    assert.deepEqual(await jobs.counts(), { pending: 1, delayed: 0, taken: 3, dead: 0 })
    const stopping = worker.stop()
    assert.equal(await Promise.race([stopping, idle().then(() => 'running')]), 'running')
    for (const finish of running) finish()
    await stopping
    assert.deepEqual(await jobs.counts(), { pending: 1, delayed: 0, taken: 0, dead: 0 })
    assert.throws(() => jobs.work(idle, { concurrency: 0 }), /concurrency must be/)
    assert.throws(() => jobs.work({} as never), /handler must be/)
  })

  it('queue.work() requests the next job with `done`, but never holds or runs more than its concurrency', async t => {
    const jobs = stores.on(1).queue<number>('early')
    await Promise.all(Array.from({ length: 30 }, (_, job) => jobs.put(job)))
    const take = t.mock.method(Jobs.prototype, 'take')
    const started: number[] = []
    const taken: number[] = []
    const worker = jobs.work(
      async job => {
        started.push(job.value)
        taken.push((await jobs.counts()).taken)
      },
      { concurrency: 3 },
    )
    const { acknowledge } = Jobs.prototype
    let earlyRequests = 0
    t.mock.method(Jobs.prototype, 'acknowledge', async function (this: Jobs, claim: never) {
      const before = take.mock.callCount()
      const done = acknowledge.call(this, claim)
      await Promise.resolve()
      earlyRequests += take.mock.callCount() - before
      await done
    })
    while (taken.length < 30) await idle()
    await worker.stop()
    assert.deepEqual(started, [...started.keys()])
    assert.equal(Math.max(...taken), 3)
    assert.ok(earlyRequests >= 25, `${earlyRequests}`)
  })

  for (const waitMs of [undefined, 0])
    it(`queue.work() that is stopped during done has returned the next job unused, with waitMs ${waitMs}`, async t => {
      const jobs = stores.on(1).queue<string>(`stopped early ${waitMs}`)
      const [, id] = await Promise.all(['a', 'b'].map(job => jobs.put(job, { maxAttempts: 1 })))
      const started: string[] = []
      let isReleased = false
      const prototype = Jobs.prototype as unknown as Record<
        'acknowledge' | 'free',
        (...args: unknown[]) => Promise<void>
      >
      const { acknowledge, free } = prototype
      t.mock.method(prototype, 'free', async function (this: Jobs, numbers: unknown) {
        await free.call(this, numbers, () => {})
        isReleased = true
      })
      const stopped = new Promise<boolean>(resolve => {
        t.mock.method(Jobs.prototype, 'acknowledge', async function (this: Jobs, claim: never) {
          await acknowledge.call(this, claim)
          worker.stop(waitMs === undefined ? {} : { waitMs }).then(() => resolve(isReleased))
        })
      })
      const worker = jobs.work(job => started.push(job.value))
      assert.equal(await stopped, true)
      const { state, attempts } = (await jobs.get(id!))!
      assert.deepEqual([started, state, attempts], [['a'], 'pending', 0])
    })

  it('queue.work() repeats a job whose `done` has failed before it starts the next one', async t => {
    const jobs = stores.on(1).queue<string>('undone')
    for (const job of ['a', 'b']) await jobs.put(job)
    t.mock.method(Jobs.prototype, 'acknowledge').mock.mockImplementationOnce(function (this: Jobs, claim) {
      return this.finish(claim, async () => {
        await jobs.counts()
        await jobs.counts()
        throw new ResultUnknownError()
      })
    })
    const events: string[] = []
    await using _ = jobs.work(job => events.push(`${job.value} ${job.attempts}`), {
      onError: error => events.push((error as Error).name),
    })
    while (events.length < 4) await idle()
    assert.deepEqual(events, ['a 1', 'ResultUnknownError', 'a 2', 'b 1'])
  })

  it('queue.work() starts no job whose ttlMs has passed while `done` of the previous one was stalled', async t => {
    const jobs = stores.on(1).queue<string>('stalled')
    for (const job of ['a', 'b']) await jobs.put(job)
    const { acknowledge } = Jobs.prototype
    t.mock.method(Jobs.prototype, 'acknowledge').mock.mockImplementationOnce(async function (this: Jobs, claim) {
      await acknowledge.call(this, claim)
      await stores.cluster.sleep(3000)
    })
    const started: string[] = []
    await using _ = jobs.work(job => started.push(`${job.value} ${job.isHeld}`), { ttlMs: 1000 })
    await stores.cluster.advance(2000)
    assert.deepEqual(started, ['a true'])
    while (started.length < 2) await stores.cluster.advance(500)
    assert.deepEqual(started, ['a true', 'b true'])
  })

  it("queue.work() starts the next job only after the previous one's failure or pending writes", async () => {
    const jobs = stores.on(1).queue<number>('in turn')
    for (const job of [0, 1, 2]) await jobs.put(job, { maxAttempts: 1 })
    const seen: unknown[] = []
    await using _ = jobs.work(
      async job => {
        const [{ taken, dead }, last] = await Promise.all([jobs.counts(), stores.on(1).map('in turn').get('last')])
        seen.push([taken, dead, last])
        if (job.value === 0) throw new Error('jam')
        // A client with a copy of the state cannot write through a holder.
        if (stores.kind === 'replicating') await stores.on(1).map('in turn').set('last', job.value)
        else job.map('in turn').set('last', job.value)
      },
      { onError() {} },
    )
    while (seen.length < 3) await idle()
    assert.deepEqual(seen, [
      [1, 0, undefined],
      [1, 1, undefined],
      [1, 1, 1],
    ])
  })

  it('queue.work() retries a job whose handler throws, unless the handler has already settled the job', async () => {
    const jobs = stores.on(1).queue<string>('throwing')
    const errors: unknown[] = []
    await using _ = jobs.work(
      job => (job.value === 'bad' ? job.fail('bad', { retry: false }) : Promise.reject('jam')),
      {
        onError: (error, job) => errors.push(`${error} ${job?.attempts}`),
      },
    )
    for (const job of ['bad', 'jam']) await jobs.put(job, { maxAttempts: 2, backoffMs: 0 })
    await idle()
    assert.deepEqual(errors, ['jam 1', 'jam 2'])
    assert.equal((await jobs.deadLetters()).map(job => `${job.lastError} ${job.attempts}`).join(), 'bad 1,jam 2')
  })

  it('queue.work() aborts and redelivers the jobs that outlast its stop timeout', async () => {
    const jobs = stores.on(1).queue<string>('hanging')
    const worker = jobs.work(job => once(job.signal, 'abort'), { concurrency: 2 })
    await jobs.put('x')
    await idle()
    await stores.cluster.advanceUntil(worker.stop({ waitMs: 50 }))
    const job = await jobs.take()
    assert.deepEqual([job.attempts, job.isHeld], [2, true])
    await job.done()
    assert.match(stores.log.join('\n'), /'hanging' failed in attempt 1 of job .* the worker was stopped/)
  })

  it('queue.work() counts no attempt for a job that is postponed, explicitly or because the worker stops', async () => {
    const jobs = stores.on(1).queue<string>('deployed')
    const worker = jobs.work(job => once(job.signal, 'abort'))
    const id = await jobs.put('x', { maxAttempts: 1 })
    await idle()
    await assert.rejects(worker.stop({ postpone: true }), /waitMs must be given with postpone/)
    await stores.cluster.advanceUntil(worker.stop({ waitMs: 50, postpone: true }))
    const job = await jobs.take()
    await assert.rejects(job.postpone({ delayMs: 1 } as never), /delayMs must be a number/)
    await job.postpone(60_000)
    await assert.rejects(job.done(), /postpone\(\) was called/)
    const { state, attempts, lastError } = (await jobs.get(id))!
    assert.deepEqual([job.attempts, state, attempts, lastError], [1, 'delayed', 0, undefined])
    assert.doesNotMatch(stores.log.join('\n'), /'deployed'/)
  })

  it('queue.work() does not mark a job as done if its handler called fail() or postpone() with invalid arguments', async () => {
    const jobs = stores.on(1).queue<boolean>('refused')
    await using _ = jobs.work(
      job => void (job.value ? job.postpone(Number.NaN) : job.fail('jam', { delayMs: -1 })).catch(() => {}),
      { onError() {} },
    )
    for (const value of [true, false]) await jobs.put(value, { maxAttempts: 1 })
    await idle()
    assert.match((await jobs.deadLetters()).map(job => job.lastError).join(), /delayMs must be.*delayMs must be/)
    assert.throws(() => jobs.work(async function* () {}), /a function without yield/)
  })

  it("queue.work() stores and logs the cause of a handler's failure", async () => {
    const jobs = stores.on(1).queue<string>('caused')
    await using _ = jobs.work(() => Promise.reject(new Error('outer', { cause: new Error('inner') })))
    const id = await jobs.put('x', { maxAttempts: 1 })
    await idle()
    const [dead] = await jobs.deadLetters()
    assert.equal(dead?.lastError, 'Error: outer')
    for (const text of [dead.lastErrorDetails, (await jobs.get(id))?.lastErrorDetails, stores.log.join()])
      assert.match(text!, /caused by: Error: inner/)
  })

  it('queue.work() keeps running through a partition', async () => {
    const jobs = stores.on(2).queue<string>('outage')
    const errors: string[] = []
    await using _ = stores
      .on(1)
      .queue('outage')
      .work(job => job.attempts === 1 && once(job.signal, 'abort'), {
        onError: error => errors.push((error as Error).name),
      })
    const id = await jobs.put('x')
    await idle()
    await stores.partition(1)
    while (errors.length < 2) await stores.cluster.advance(1000)
    await stores.heal()
    while (await jobs.get(id)) await stores.cluster.advance(500)
    assert.deepEqual(errors.slice(0, 2), ['OwnershipLostError', 'NoQuorumError'])
  })
}
