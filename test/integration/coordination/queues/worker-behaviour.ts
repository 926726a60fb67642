// What applications see of `queue.work`. behaviour.ts runs it against each store.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { it } from 'node:test'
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
