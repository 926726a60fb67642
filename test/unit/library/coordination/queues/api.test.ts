import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createTestCluster } from '../../../../../src/testing.js'
import { threePrograms } from '../../../../support/coordination/fake-programs.js'

const programs = () => threePrograms(cluster => cluster.queue('jobs').info())

describe('a queue', () => {
  it('gives each job to one program, in their order', async () => {
    const { a, b, c, run } = await programs()
    const early = c.queue<string>('jobs').take()
    const ids: number[] = []
    for (const job of ['x', 'y', 'z']) ids.push(await run(a.queue<string>('jobs').put(job)))
    assert.deepEqual(
      ids,
      ids.toSorted((m, n) => m - n),
    )
    const [x, y, z] = [await run(early), await run(a.queue<string>('jobs').take()), await run(b.queue('jobs').take())]
    assert.deepEqual(
      [x, y, z].map(({ id, value, attempts }) => `${ids.indexOf(id)} ${value} ${attempts}`),
      ['0 x 1', '1 y 1', '2 z 1'],
    )
    await run(x.done())
    await run(y.putBack())
    const info = await run(b.queue('jobs').info())
    assert.deepEqual([info.jobs.map(({ id }) => id), info.taken.map(({ nodeId }) => nodeId)], [[y.id], [2]])
    assert.equal((await run(c.queue('jobs').take())).attempts, 2)
    assert.equal(x.signal.aborted || y.signal.aborted, false)
  })

  it('times out without a job, and keeps the next job for another client', async t => {
    const cluster = await createTestCluster({ nodes: 2 })
    t.after(() => cluster.close())
    const [jobs, other] = [cluster.node(1).queue('jobs'), cluster.node(2).queue('jobs')]
    await assert.rejects(jobs.take({ waitMs: 0 }), { code: 'CS_ERR_TIMEOUT' })
    const waiting = jobs.take({ waitMs: 5000 })
    await assert.rejects(cluster.advanceUntil(waiting), { message: "there was no job in 'jobs' within 5000 ms" })
    await other.put(1)
    assert.equal((await other.take({ waitMs: 0 })).value, 1)
  })

  it('gives the jobs of a node that is cut off to others, before younger ones', async t => {
    const cluster = await createTestCluster({ nodes: 3 })
    t.after(() => cluster.close())
    const [cutOff, jobs] = [cluster.node(1).queue('jobs'), cluster.node(2).queue<string>('jobs')]
    for (const job of ['x', 'y', 'z']) await jobs.put(job)
    const lost = [await cutOff.take(), await cutOff.take()]
    await cluster.partition([1])
    assert.match(lost[0]!.signal.reason.message, /^a job of 'jobs' was lost: /)
    await assert.rejects(lost[0]!.done(), { code: 'CS_ERR_INTERRUPT' })
    const again = await jobs.take()
    assert.deepEqual([again.value, again.attempts], ['x', 2])
    await cluster.heal()
    const info = await jobs.info()
    assert.deepEqual([info.jobs.length, info.taken.length, info.waiting.length], [2, 1, 0])
  })

  it('is worked on in a loop, and emptied', async () => {
    const { a, b, run } = await programs()
    const jobs = a.queue<number>('jobs')
    for (const job of [1, 2, 3]) await run(b.queue('jobs').put(job))
    const done: number[] = []
    const working = (async () => {
      for await (const job of jobs) {
        done.push(job.value)
        await job.done()
        if (job.value === 2) break
      }
    })()
    await run(working)
    assert.deepEqual(done, [1, 2])
    await run(jobs.clear())
    assert.deepEqual((await run(jobs.info())).jobs, [])
  })
})
