import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  clearQueueCommand,
  doneCommand,
  expireJobsCommand,
  putCommand,
  renewJobCommand,
  returnCommand,
  takeCommand,
} from '../../../../src/coordination/queues/commands.js'
import { QueueTable } from '../../../../src/coordination/queues/state.js'
import { queueNames, queueState } from '../../../support/coordination/queue-state.js'

const owner = (nodeId: number) => ({ nodeId, pid: 7 })

class Queues {
  readonly told: string[] = []
  readonly table = new QueueTable({
    given: ({ owner: { nodeId }, job }) => this.told.push(`${nodeId} gets ${job!.value[0]}`),
    ended: ({ owner: { nodeId } }) => this.told.push(`${nodeId} ends`),
  })

  put(...jobs: number[]): void {
    for (const job of jobs) this.table.apply(putCommand('q', Uint8Array.of(job), 0), owner(9))
  }

  take(node: number, number: number, options: Partial<Parameters<typeof takeCommand>[0]> = {}) {
    const request = { number, queue: 'q', mayWait: true, pid: 7, ttlMs: 0, clock: 0 }
    return this.table.apply(takeCommand({ ...request, ...options }), owner(node)).state
  }

  /** The pending jobs, then the jobs in progress with their workers, then the waiting workers. */
  get content(): string {
    const { jobs, taken, waiting } = queueState(this.table, 'q')
    return [
      jobs.map(({ value }) => value[0]).join(' '),
      taken.map(({ owner: { nodeId }, job }) => `${nodeId}:${job!.value[0]}`).join(' '),
      waiting.map(({ owner: { nodeId } }) => nodeId).join(' '),
    ].join(' | ')
  }
}

describe('a job queue', () => {
  it('matches jobs to workers, both in FIFO order', () => {
    const queues = new Queues()
    assert.equal(queues.take(1, 1), 'waiting')
    queues.take(2, 1)
    queues.put(1, 2, 3)
    assert.equal(queues.content, '3 | 1:1 2:2 | ')
    assert.equal(queues.take(3, 1, { mayWait: false }), 'given')
    assert.equal(queues.take(3, 2, { mayWait: false }), 'empty')
    assert.equal(queues.take(3, 1), 'given')
    assert.deepEqual(queues.told, ['1 gets 1', '2 gets 2', '3 gets 3'])
  })

  it('keeps no state after all jobs are done', () => {
    const queues = new Queues()
    queues.put(1)
    queues.take(1, 1)
    assert.equal(queues.table.apply(doneCommand(1), owner(2)).state, 'gone')
    assert.equal(queues.table.apply(doneCommand(1), owner(1)).state, 'done')
    assert.equal(queues.table.apply(doneCommand(1), owner(1)).state, 'gone')
    assert.deepEqual(queueNames(queues.table), [])
  })

  it('requeues jobs at their original position, and counts the attempts', () => {
    const queues = new Queues()
    queues.put(1, 2, 3, 4, 5)
    for (const number of [1, 2, 3, 4]) queues.take(1, number)
    queues.table.apply(returnCommand([3, 1], 0), owner(1))
    assert.equal(queues.content, '1 3 5 | 1:2 1:4 | ')
    queues.table.apply(returnCommand([2], 0), owner(1))
    assert.equal(queues.content, '1 2 3 5 | 1:4 | ')
    queues.take(2, 1)
    assert.deepEqual(queues.table.find(owner(2), 1)?.job?.grants, 2)
    queues.table.apply(clearQueueCommand('q'), owner(1))
    assert.equal(queues.content, ' | 1:4 2:1 | ')
  })

  it('redelivers the jobs of departing owners, but never to another departing owner', () => {
    const queues = new Queues()
    queues.put(1, 2)
    queues.take(1, 1)
    queues.take(1, 2)
    queues.take(2, 1)
    queues.take(3, 1)
    queues.table.left([owner(1), owner(2)])
    assert.equal(queues.content, '2 | 3:1 | ')
  })

  it('requeues a job when its TTL expires, unless it was renewed', () => {
    const queues = new Queues()
    queues.put(1)
    queues.take(1, 1, { ttlMs: 5 })
    const expire = expireJobsCommand([queues.table.find(owner(1), 1)!], 0)
    queues.table.apply(renewJobCommand(1), owner(1))
    queues.table.apply(expire, owner(2))
    assert.equal(queues.content, ' | 1:1 | ')
    queues.table.apply(expireJobsCommand([queues.table.find(owner(1), 1)!], 0), owner(2))
    assert.equal(queues.content, '1 |  | ')
    assert.equal(queues.table.apply(renewJobCommand(1), owner(1)).state, 'gone')
  })
})

describe('a snapshot of the queue state machine', () => {
  it('contains the complete state, and is rejected if it is corrupt or has an unsupported format version', () => {
    const queues = new Queues()
    queues.put(1, 2, 3, 4)
    queues.take(1, 1, { ttlMs: 9 })
    queues.take(1, 2)
    queues.take(2, 1)
    queues.table.apply(returnCommand([2, 1], 0), owner(1))
    queues.take(3, 1, { queue: 'other' })
    const copy = new Queues()
    const snapshot = queues.table.snapshot()
    copy.table.restore(snapshot)
    assert.deepEqual(copy.table.snapshot(), snapshot)
    assert.equal(copy.content, '1 2 4 | 2:3 | ')
    assert.throws(() => copy.table.restore(Uint8Array.from([4, ...snapshot.subarray(1)])), /version 4, not 3/)
    assert.throws(() => copy.table.restore(snapshot.subarray(0, -1)), /malformed data: truncated/)
    for (const bytes of [returnCommand([1], 0).subarray(0, -1), Uint8Array.of(99, 0, 0, 0)]) {
      assert.throws(() => copy.table.apply(bytes, owner(2)), RangeError)
    }
    assert.deepEqual(copy.table.snapshot(), snapshot)
  })
})
