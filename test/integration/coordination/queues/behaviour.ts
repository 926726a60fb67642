// What applications see of job queues. ../stores.test.ts runs it against each store.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { DURATION_MAX_MS } from '../../../../src/connection/core/validation/wait-options.js'
import { JOB_ERROR_LENGTH_MAX } from '../../../../src/coordination/queues/options.js'
import type { StoreCluster } from '../../../support/coordination/store-cluster.js'

const NO_JOB = { code: 'CS_ERR_TIMEOUT' }

export function queueBehaviour(stores: StoreCluster): void {
  const queueOn = (id: number, name: string) => stores.on(id).queue<string>(name)

  it('a queue delivers each job to one worker, in order', async () => {
    const [a, b, c] = [queueOn(1, 'jobs'), queueOn(2, 'jobs'), queueOn(3, 'jobs')]
    const early = c.take()
    const ids = await Promise.all(['x', 'y', 'z'].map(job => a.put(job)))
    assert.ok(ids[0]! < ids[1]! && ids[1]! < ids[2]!)
    const [x, y, z] = [await early, await a.take(), await b.take({ ttlMs: 1000 })]
    assert.deepEqual(
      [x, y, z].map(({ id, value, attempts }) => `${ids.indexOf(id)} ${value} ${attempts}`),
      ['0 x 1', '1 y 1', '2 z 1'],
    )
    await Promise.all([x.done(), y.putBack(), z.renew()])
    const info = await b.info()
    assert.deepEqual([info.jobs.map(({ id }) => id), info.taken.map(({ nodeId }) => nodeId)], [[y.id], [2]])
    const again = await c.take()
    assert.equal(again.attempts, 2)
    assert.equal(x.signal.aborted || y.signal.aborted, false)
    await Promise.all([z.done(), again.done()])
  })

  it('a take() from an empty queue times out, and leaves the next job for another worker', async () => {
    const [jobs, other] = [queueOn(1, 'empty'), queueOn(2, 'empty')]
    await assert.rejects(jobs.take({ waitMs: 0 }), NO_JOB)
    await assert.rejects(stores.cluster.advanceUntil(jobs.take({ waitMs: 50 })), {
      message: "there was no job in 'empty' within 50 ms",
    })
    await other.put('x')
    await (await other.take({ waitMs: 0 })).done()
  })

  it('a queue redelivers the jobs of a partitioned node before newer jobs', async () => {
    const [isolated, jobs] = [queueOn(1, 'split'), queueOn(2, 'split')]
    for (const job of ['x', 'y', 'z']) await jobs.put(job)
    const [lost] = [await isolated.take(), await isolated.take()]
    await stores.partition(1)
    assert.match(lost.signal.reason.message, /^a job of 'split' was lost: /)
    await assert.rejects(lost.done(), { code: 'CS_ERR_INTERRUPT' })
    const again = await jobs.take()
    assert.deepEqual([again.value, again.attempts], ['x', 2])
    await stores.heal()
    const info = await jobs.info()
    assert.deepEqual([info.jobs.length, info.taken.length, info.waiting.length], [2, 1, 0])
    await again.done()
  })

  it('a queue yields its jobs to a for-await loop, and can be cleared', async () => {
    const jobs = queueOn(1, 'loop')
    for (const job of ['x', 'y', 'z']) await jobs.put(job)
    const done: string[] = []
    for await (const job of jobs) {
      await job.done()
      if (done.push(job.value) === 2) break
    }
    assert.deepEqual(done, ['x', 'y'])
    await jobs.clear()
    assert.deepEqual((await jobs.info()).jobs, [])
  })

  it('a queue delivers a delayed job to a waiting worker when it is due', async () => {
    const start = stores.cluster.now()
    const id = await queueOn(1, 'delay').put('x', { delayMs: 3000 })
    const { jobs, delayed } = await queueOn(3, 'delay').info()
    assert.deepEqual([jobs, delayed.map(job => job.id)], [[], [id]])
    const job = await stores.cluster.advanceUntil(queueOn(2, 'delay').take())
    assert.deepEqual([job.id, Math.floor((stores.cluster.now() - start) / 100)], [id, 30])
    await job.done()
  })

  it('a queue lists a delayed job as waiting once it is due, and delivers it immediately', async () => {
    const queue = queueOn(1, 'due')
    const id = await queue.put('x', { delayMs: 0.5 })
    await stores.cluster.advance(5)
    assert.deepEqual(await queue.info(), { jobs: [{ id, attempts: 0 }], delayed: [], taken: [], dead: [], waiting: [] })
    await (await queue.take({ waitMs: 0 })).done()
  })

  it('a queue retries a failed job, keeps it as a dead letter after the last attempt, and can requeue it', async () => {
    const queue = queueOn(2, 'retry')
    const id = await queueOn(1, 'retry').put('x', { maxAttempts: 2, backoffMs: 200 })
    await (await queue.take()).fail(new RangeError('first'))
    await assert.rejects(queue.take({ waitMs: 0 }), NO_JOB)
    const second = await stores.cluster.advanceUntil(queue.take())
    assert.deepEqual([second.attempts, second.lastError], [2, 'RangeError: first'])
    await second.fail({ status: 503 })
    await second.fail('ignored')
    const [{ failedAt, ...letter } = assert.fail()] = await queueOn(3, 'retry').deadLetters()
    assert.deepEqual(letter, { id, value: 'x', attempts: 2, lastError: '{ status: 503 }' })
    assert.ok(Math.abs(failedAt.getTime() - stores.cluster.node(1).context.timers.timeOfDay()) < 100)
    assert.equal(await queue.requeueDeadLetters(id), 1)
    const third = await queue.take()
    assert.deepEqual([third.id, third.attempts], [id, 1])
    await third.done()
  })

  it('a queue pages through its dead letters, truncates their errors, and can remove them', async () => {
    const queue = queueOn(1, 'pages')
    const ids = await Promise.all(['a', 'b', 'c'].map(value => queue.put(value)))
    const kept = 'e'.repeat(JOB_ERROR_LENGTH_MAX - 1)
    for (const _ of ids) await (await queue.take()).fail(`${kept}😀`, { retry: false })
    const page = await queue.deadLetters({ after: ids[0]!, limit: 1 })
    assert.deepEqual(
      page.map(({ value, lastError }) => [value, lastError]),
      [['b', `${kept}\ufffd`]],
    )
    const removed = [[], ids.slice(1), 'all'] as const
    assert.deepEqual(await Promise.all(removed.map(selection => queue.removeDeadLetters(selection))), [0, 2, 1])
  })

  it('a queue can discard the deduplication ids of deleted jobs on request', async () => {
    const queue = queueOn(1, 'forgetful')
    const id = await queue.put('a', { deduplicationId: 'a' })
    await queue.clear()
    assert.equal(await queue.forgetDeduplicationIds(), 1)
    assert.notEqual(await queue.put('a', { deduplicationId: 'a' }), id)
    await queue.clear()
  })

  it('a queue counts a failed attempt when a job times out or the loop that consumes it throws', async () => {
    const queue = queueOn(1, 'count')
    await queue.put('x', { maxAttempts: 2 })
    await queue.take({ ttlMs: 50 })
    await stores.cluster.advance(60)
    await assert.rejects(async () => {
      for await (const job of queue) throw new Error(job.lastError)
    }, /longer than 50 ms/)
    assert.match((await queue.deadLetters())[0]!.lastError, /left its loop/)
  })

  it('a queue counts no attempt for a job that was granted to a cancelled take()', async () => {
    const queue = queueOn(1, 'cancel')
    await queue.put('x', { maxAttempts: 1 })
    const controller = new AbortController()
    const taking = queue.take({ signal: controller.signal })
    controller.abort()
    await assert.rejects(taking, { name: 'AbortError' })
    await queue.info()
    assert.deepEqual(await queue.deadLetters(), [])
    assert.equal((await queue.take()).attempts, 1)
  })

  it('a queue adds only one job for several put() calls with the same deduplication id', async () => {
    const put = (nodeId: number) => queueOn(nodeId, 'once').put('x', { deduplicationId: 'a', deduplicationMs: 500 })
    const [id, ...others] = await Promise.all([1, 2, 3].map(put))
    await (await queueOn(1, 'once').take()).done()
    assert.deepEqual([...others, await put(2)], [id, id, id])
    await assert.rejects(queueOn(1, 'once').take({ waitMs: 0 }), NO_JOB)
    assert.notEqual(await queueOn(1, 'elsewhere').put('x', { deduplicationId: 'a' }), id)
    await stores.cluster.advance(510)
    assert.notEqual(await put(3), id)
  })

  it('a queue turns undecodable jobs into dead letters, and delivers the next job', async () => {
    const [queue, raw] = [queueOn(1, 'bad'), stores.on(2).queue('bad', { bytes: true })]
    for (const byte of [0x7b, 0xff]) await raw.put(Uint8Array.of(byte))
    await queue.put('good')
    assert.equal((await queue.take({ waitMs: 0 })).value, 'good')
    const valuesOf = (letters: { value: unknown }[]) => letters.map(({ value }) => value)
    assert.deepEqual(valuesOf(await queue.deadLetters()), [undefined, undefined])
    assert.deepEqual(valuesOf(await raw.deadLetters()), [Uint8Array.of(0x7b), Uint8Array.of(0xff)])
    assert.equal(stores.log.filter(text => /'bad' cannot be decoded, and is now a dead letter/.test(text)).length, 1)
  })

  it('a queue rejects invalid arguments without changing anything', async () => {
    const queue = queueOn(1, 'arguments')
    await queue.put('x')
    const job = await queue.take()
    const calls: [() => Promise<unknown>, RegExp][] = [
      [() => queue.put('y', { delayMs: DURATION_MAX_MS + 1 }), /^delayMs must be a number from 0/],
      [() => queue.put('y', { backoffMs: Number.NaN }), /^backoffMs must/],
      [() => queue.put('y', { maxAttempts: 0 }), /^maxAttempts must/],
      [() => queue.put('y', { backoffMs: 5, maxBackoffMs: 4 }), /^maxBackoffMs must be at least backoffMs/],
      [() => queue.put('y', { deduplicationId: '' }), /^deduplicationId must/],
      [() => queue.put('y', { deduplicationMs: 5 }), /^deduplicationId must be given/],
      [() => queue.put('y', { delay: 5 } as never), /'delayMs'/],
      [() => job.fail('x', { retry: false, delayMs: 5 }), /^delayMs must be absent/],
      [() => queue.removeDeadLetters(undefined as never), /^ids must/],
      [() => queue.requeueDeadLetters([1.5]), /^a job id must/],
      [() => queue.deadLetters({ limit: 0 }), /^limit must/],
    ]
    for (const [call, message] of calls) await assert.rejects(call, { code: 'CS_ERR_INVALID_PARAM', message })
    await job.done()
    await queue.put('late', { delayMs: DURATION_MAX_MS })
    const { jobs, delayed } = await queue.info()
    assert.deepEqual([jobs.length, delayed.length], [0, 1])
  })

  it('a queue can count, read and cancel jobs in each state', async () => {
    const [jobs, other, foreign] = [queueOn(1, 'states'), queueOn(2, 'states'), queueOn(2, 'foreign')]
    const ids = await Promise.all(
      ['dead', 'retry', 'taken', 'back', 'new'].map(job => jobs.put(job, { deduplicationId: job })),
    )
    ids.push(await jobs.put('due', { delayMs: 10 }), await jobs.put('later', { delayMs: 60_000 }))
    await (await jobs.take()).fail('bad', { retry: false })
    await (await jobs.take()).fail('busy', { delayMs: 60_000 })
    const taken = await jobs.take({ ttlMs: DURATION_MAX_MS - 0.5 })
    await (await jobs.take()).putBack()
    await foreign.put('x')
    await stores.cluster.advance(20)
    assert.deepEqual(await other.counts(), { pending: 3, delayed: 2, taken: 1, dead: 1 })
    const found = await Promise.all(ids.map(id => other.get(id)))
    assert.equal(
      found.map(job => `${job?.state} ${job?.attempts}`).join(),
      'dead 1,delayed 1,taken 1,pending 1,pending 0,pending 0,delayed 0',
    )
    assert.deepEqual(found[4], { id: ids[4], state: 'pending', value: 'new', attempts: 0 })
    assert.ok(found[0]?.failedAt instanceof Date && found[1]?.dueAt instanceof Date && found[1].lastError === 'busy')
    const elsewhere = await Promise.all(ids.flatMap(id => [foreign.get(id), foreign.cancel(id)]))
    assert.deepEqual(elsewhere.filter(Boolean), [])
    assert.deepEqual(await Promise.all(ids.map(id => other.cancel(id))), [false, true, false, true, true, true, true])
    await taken.done()
    assert.equal(await jobs.put('new', { deduplicationId: 'new' }), ids[4])
    assert.deepEqual([await jobs.get(ids[4]!), await jobs.cancel(ids[4]!)], [undefined, false])
    assert.deepEqual(await jobs.counts(), { pending: 0, delayed: 0, taken: 0, dead: 1 })
    await assert.rejects(jobs.cancel('1' as never), /id must be/)
  })
}
