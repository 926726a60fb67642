import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ClusterHandle } from '../../../../src/connection/core/handle.js'
import { awaitFolder, awaitFolderAtStart } from '../../../../src/coordination/storage/storage-wait.js'

const HUNG = new Promise<never>(() => {})

describe('a state directory whose disk hangs', () => {
  it('is logged, and fails the start of a node', async t => {
    t.mock.timers.enable({ apis: ['setInterval'] })
    const lines: string[] = []
    const start = awaitFolderAtStart('/state', HUNG, line => lines.push(line))
    t.mock.timers.tick(30_000)
    await assert.rejects(start, /\/state cannot be used: the disk hangs/)
    assert.deepEqual(lines, ['The disk of /state is slow: I/O has been pending for 4 s.'])
  })

  it('makes a running node wait until the node closes, with one warning for all replicas', async t => {
    t.mock.timers.enable({ apis: ['setInterval'] })
    const context = { log: t.mock.fn(), timers: { now: () => 0 }, departure: { isClosed: false } }
    const work = Promise.all([1, 2].map(() => awaitFolder({ context } as unknown as ClusterHandle, '/state', HUNG)))
    t.mock.timers.tick(60_000)
    await Promise.race([work, new Promise(setImmediate)])
    context.departure.isClosed = true
    t.mock.timers.tick(1000)
    await assert.rejects(work, /the disk hangs/)
    assert.equal(context.log.mock.callCount(), 1)
  })
})
