// The state machine of job queues from feature level 4 on, with a service time that the tests set.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  addJobCommand,
  cancelJobCommand,
  clearQueueCommand,
  deadLettersCommand,
  doneCommand,
  endDeliveriesCommand,
  expireJobsCommand,
  forgetIdsCommand,
  putCommand,
  renewJobCommand,
  returnCommand,
  takeCommand,
  wakeQueuesCommand,
} from '../../../../src/coordination/queues/commands.js'
import { jobSettingsOf, type PutOptions } from '../../../../src/coordination/queues/options.js'
import {
  attemptsOf,
  DELIVERY_OUTCOMES,
  type DeliveryEnd,
  deliveryEnd,
  FIRST_OUTCOMES,
} from '../../../../src/coordination/queues/records.js'
import { QueueTable } from '../../../../src/coordination/queues/state.js'
import { STATE_BYTES_MAX } from '../../../../src/coordination/quota/size-limit.js'
import { Prng } from '../../../../src/sim/prng.js'
import { queueNames, queueState } from '../../../support/coordination/queue-state.js'
import { IGNORED } from '../../../support/coordination/served-machine.js'

const START = 1_800_000_000_000_000
const WORKER = { nodeId: 1, pid: 7 }
const TAKE = { queue: 'q', mayWait: false, pid: 7, ttlMs: 0, clock: 0 }

function tableAt(level: number, snapshot?: Uint8Array): QueueTable {
  const table = new QueueTable(IGNORED)
  table.featureLevelChanged(level)
  if (snapshot !== undefined) table.restore(snapshot)
  return table
}

function addCommand(value: number, options: PutOptions, clock = 0): Uint8Array {
  const settings = jobSettingsOf(options)
  return addJobCommand({ clock, queue: 'q', value: Uint8Array.of(value), ...settings })
}

/** One worker with one ticket at a time. Every command is applied to a table that was just restored. */
class Timed {
  level = 4
  table = tableAt(4)
  ms = 0
  #number = 0

  apply(command: Uint8Array) {
    this.table = tableAt(this.level, this.table.snapshot())
    this.table.advance(START + this.ms * 1000)
    return this.table.apply(command, WORKER)
  }

  put(value: number, options: PutOptions = {}) {
    return this.apply(addCommand(value, options))
  }

  /** The value, or undefined if no job is available. */
  take(request: Partial<typeof TAKE> = {}): number | undefined {
    this.apply(takeCommand({ ...TAKE, ...request, number: ++this.#number }))
    return this.ticket?.job?.value[0]
  }

  get ticket() {
    return this.table.find(WORKER, this.#number)
  }

  end(outcome: DeliveryEnd['outcome'], error?: string, delayMs?: number): void {
    this.apply(endDeliveriesCommand([{ number: this.#number, ...deliveryEnd(outcome, error, delayMs) }], 0))
  }

  done(): void {
    this.apply(doneCommand(this.#number))
  }

  /** Ends that many attempts, and returns the delay after each. */
  backoffs(outcome: DeliveryEnd['outcome'], count: number): number[] {
    return Array.from({ length: count }, () => {
      assert.notEqual(this.take(), undefined)
      this.end(outcome)
      const [job] = queueState(this.table, 'q').delayed
      const delayMs = job === undefined ? 0 : (job.at - START) / 1000 - this.ms
      this.ms += delayMs
      return delayMs
    })
  }

  get dead(): string[] {
    return queueState(this.table, 'q').dead.map(job => `${job.value[0]} after ${attemptsOf(job)}: ${job.lastError}`)
  }
}

describe('a delayed job', () => {
  it('is not delivered before it is due, and then joins the end of the queue', () => {
    const queue = new Timed()
    queue.put(1, { delayMs: 100 })
    queue.put(2, { delayMs: 50 })
    queue.ms = 49
    assert.equal(queue.take(), undefined)
    queue.put(3)
    queue.ms = 100
    queue.put(4)
    assert.deepEqual([queue.take(), queue.take(), queue.take(), queue.take()], [3, 2, 1, 4])
  })

  it('starts a timer only while a worker is waiting, and is then delivered to that worker', () => {
    const queue = new Timed()
    const wakeTimes = () => Array.from(queue.table.queues(), ({ wakeAt }) => wakeAt)
    queue.put(1, { delayMs: 100 })
    assert.deepEqual(wakeTimes(), [0])
    queue.take({ mayWait: true })
    assert.deepEqual(wakeTimes(), [START + 100_000])
    queue.ms = 100
    assert.equal(queue.take(), undefined)
    assert.equal(queue.table.find(WORKER, 1)?.job?.value[0], 1)
  })

  it('is deleted when its queue is cleared', () => {
    const queue = new Timed()
    queue.put(1, { delayMs: 100 })
    queue.apply(clearQueueCommand('q'))
    assert.deepEqual([queueNames(queue.table), queue.table.stored.bytes], [[], 0])
  })
})

describe('the retry backoff of a job', () => {
  const cases: [string, PutOptions, DeliveryEnd['outcome'], number[]][] = [
    ['doubles up to its maximum', { backoffMs: 10, maxBackoffMs: 50 }, 'failed', [10, 20, 40, 50]],
    ['starts at one second after a failure', {}, 'failed', [1000, 2000]],
    ['is at most one hour by default', { backoffMs: 3_000_000 }, 'failed', [3_000_000, 3_600_000]],
    ['may start above one hour', { backoffMs: 9_000_000 }, 'failed', [9_000_000, 9_000_000]],
    ['can be turned off', { backoffMs: 0 }, 'failed', [0, 0]],
    ['applies after a worker crash if backoffMs is set', { backoffMs: 10 }, 'crashed', [10, 20]],
    ['does not apply after a worker crash by default', {}, 'crashed', [0, 0]],
    [
      'starts at 10 s after a worker crash if the job sets maxAttempts',
      { maxAttempts: 9 },
      'crashed',
      [10_000, 20_000],
    ],
    ['does not apply by default when the job times out', { maxAttempts: 9 }, 'abandoned', [0, 0]],
    ['does not apply when the worker returns the job with putBack()', { backoffMs: 10 }, 'returned', [0, 0]],
  ]
  for (const [name, options, outcome, delays] of cases) {
    it(name, () => {
      const queue = new Timed()
      queue.put(1, options)
      assert.deepEqual(queue.backoffs(outcome, delays.length), delays)
    })
  }

  it("counts from the queue's latest replicated command if the time of the worker's departure is unknown", () => {
    const queue = new Timed()
    queue.put(1, { backoffMs: 10 })
    queue.take()
    const table = tableAt(4, queue.table.snapshot())
    table.advance(0)
    table.left([WORKER])
    assert.equal(queueState(table, 'q').delayed[0]?.at, START + 10_000)
  })

  it('lets newer jobs be delivered first, and puts the job back at the head of the queue when it ends', () => {
    const queue = new Timed()
    for (const value of [1, 2, 3]) queue.put(value)
    queue.take()
    queue.end('failed', 'busy', 5)
    assert.equal(queue.take(), 2)
    queue.ms = 5
    assert.deepEqual([queue.take(), queue.ticket?.job?.lastError, queue.take()], [1, 'busy', 3])
  })
})

describe('a job with maxAttempts', () => {
  it('becomes a dead letter after its last attempt, however the attempts end', () => {
    const queue = new Timed()
    queue.put(1, { maxAttempts: 4, backoffMs: 0 })
    queue.backoffs('failed', 1)
    queue.backoffs('returned', 1)
    queue.take({ ttlMs: 5 })
    queue.apply(expireJobsCommand([queue.ticket!], 0))
    queue.take()
    assert.match(queue.ticket!.job!.lastError!, /ttlMs/)
    queue.table.left([WORKER])
    assert.equal(queue.take(), undefined)
    assert.deepEqual(queue.dead, ['1 after 4: the worker exited or lost its connection to the cluster'])
  })

  it('uses no attempt for a delivery that the application never saw', () => {
    const queue = new Timed()
    queue.put(1, { maxAttempts: 1, backoffMs: 10 })
    queue.put(2)
    assert.deepEqual(queue.backoffs('unseen', 3), [0, 0, 0])
    assert.deepEqual([queue.take(), attemptsOf(queue.ticket!.job!)], [1, 1])
  })
})

describe('the dead letters of a job queue', () => {
  it('survive a clear of their queue, and can be removed or requeued with a reset attempt count', () => {
    const queue = new Timed()
    for (const value of [1, 2, 3]) queue.put(value)
    for (const error of ['a', 'b', 'c']) {
      queue.take()
      queue.end('rejected', error)
    }
    queue.apply(clearQueueCommand('q'))
    assert.deepEqual(queue.dead, ['1 after 1: a', '2 after 1: b', '3 after 1: c'])
    queue.put(4)
    const requeue = deadLettersCommand('requeueDead', { clock: 0, queue: 'q', ids: [2, 2, 4, 99] })
    assert.deepEqual(queue.apply(requeue), { state: 'changed', count: 1 })
    const remove = deadLettersCommand('removeDead', { clock: 0, queue: 'q', ids: undefined })
    assert.deepEqual(queue.apply(remove), { state: 'changed', count: 2 })
    for (const value of [4, 2]) {
      assert.deepEqual([queue.take(), attemptsOf(queue.ticket!.job!)], [value, 1])
      queue.done()
    }
    assert.deepEqual([queueNames(queue.table), queue.table.stored.bytes], [[], 0])
  })

  it('do not make a full replicated state exceed its size limit', () => {
    const queue = new Timed()
    queue.put(1)
    queue.take()
    const { stored } = queue.table
    const { get } = Object.getOwnPropertyDescriptor(stored, 'bytes')!
    const otherBytes = STATE_BYTES_MAX - 3 - stored.bytes
    Object.defineProperty(stored, 'bytes', { get: () => otherBytes + get!() })
    queue.table.apply(endDeliveriesCommand([{ number: 1, ...deliveryEnd('rejected', 'four') }], 0), WORKER)
    assert.deepEqual([queue.dead, queue.table.stored.bytes], [['1 after 1: undefined'], STATE_BYTES_MAX - 3])
  })
})

describe("a job's deduplication id", () => {
  const options = { deduplicationId: 'a', deduplicationMs: 100 }
  const duplicate = { state: 'duplicate', id: 1 }

  it('is remembered while the job exists, and for the deduplication window afterwards', () => {
    const queue = new Timed()
    assert.deepEqual(queue.put(1, options), { state: 'added', id: 1 })
    queue.ms = 1000
    assert.deepEqual(queue.put(2, options), duplicate)
    queue.take()
    assert.deepEqual(queue.put(2, options), duplicate)
    queue.done()
    queue.ms = 1099
    assert.deepEqual([queue.put(2, options), queue.take(), queueNames(queue.table)], [duplicate, undefined, ['q']])
    queue.ms = 1100
    assert.deepEqual(queue.put(2, options), { state: 'added', id: 2 })
  })

  it('is all that is stored of a cancelled job in newer clusters (feature level 5 and later)', () => {
    const queue = new Timed()
    queue.put(1, options)
    assert.throws(() => queue.apply(cancelJobCommand('q', 1)), RangeError)
    const [table, cleared] = [tableAt(5, queue.table.snapshot()), tableAt(5, queue.table.snapshot())]
    table.apply(cancelJobCommand('q', 1), WORKER)
    cleared.apply(clearQueueCommand('q'), WORKER)
    assert.deepEqual([table.snapshot(), table.stored.bytes], [cleared.snapshot(), cleared.stored.bytes])
  })

  it('can be deleted on request in newer clusters (feature level 5 and later)', () => {
    const queue = new Timed()
    queue.put(1, options)
    queue.apply(clearQueueCommand('q'))
    assert.throws(() => queue.apply(forgetIdsCommand('q')), RangeError)
    const table = tableAt(5, queue.table.snapshot())
    assert.deepEqual(table.apply(forgetIdsCommand('q'), WORKER), { state: 'changed', count: 1 })
    assert.deepEqual([table.stored.bytes, [...table.queues()]], [0, []])
  })

  it('counts toward the size limit until it expires, even in an idle queue', () => {
    const queue = new Timed()
    const growth = () => queue.table.stored.growthOf(addCommand(1, options))
    const expected = growth()
    queue.put(1, options)
    assert.deepEqual([queue.table.stored.bytes, growth()], [expected, 0])
    queue.apply(clearQueueCommand('q'))
    const [{ wakeAt } = assert.fail()] = queue.table.queues()
    queue.table.advance(wakeAt)
    assert.deepEqual([queue.table.stored.bytes, growth()], [130, expected])
    queue.table.apply(wakeQueuesCommand(['q'], 0), WORKER)
    assert.deepEqual([queue.table.stored.bytes, [...queue.table.queues()]], [0, []])
  })
})

describe('the TTL of a job that a worker has taken', () => {
  it('ends at a fixed time on the replicated clock, unless the worker renews it', () => {
    const queue = new Timed()
    queue.put(1)
    queue.take({ ttlMs: 100 })
    queue.ms = 60
    queue.put(2)
    assert.equal(queue.ticket?.expiresAt, START + 100_000)
    queue.apply(renewJobCommand(1))
    assert.equal(queue.ticket?.expiresAt, START + 160_000)
  })
})

describe('job queues in a cluster of the oldest release (feature level 1)', () => {
  it('refuse the commands of later releases, as a replica of that old release does', () => {
    assert.throws(() => tableAt(1).apply(addCommand(1, {}), WORKER), { message: 'unknown command: 8' })
  })

  it('keep the dead letters and delayed jobs when they restore a backup from a later release', () => {
    const queue = new Timed()
    queue.put(1, { maxAttempts: 1 })
    queue.put(2, { delayMs: 5 })
    queue.take()
    const offline = tableAt(1, queue.table.snapshot())
    offline.prepareRestore(0)
    const { dead, delayed } = queueState(tableAt(4, offline.snapshot()), 'q')
    assert.deepEqual([dead.length, delayed.length], [1, 1])
  })
})

describe('a queue job in a cluster of release 0.3.0 or later (feature level 6)', () => {
  function withJob(options: PutOptions, level = 6): Timed {
    const queue = Object.assign(new Timed(), { level })
    queue.put(1, options)
    return queue
  }

  it('uses up no attempt when its worker postpones it, unless the worker has already lost the job', () => {
    const queue = withJob({ maxAttempts: 2 })
    queue.backoffs('failed', 1)
    queue.take()
    queue.end('postponed', undefined, 50)
    assert.equal(queue.take(), undefined)
    queue.ms += 50
    assert.deepEqual(queue.backoffs('postponed', 3), [0, 0, 0])
    queue.take()
    queue.table.left([WORKER])
    queue.end('postponed')
    assert.match(`${queue.dead}`, /^1 after 2: the worker exited/)
  })

  it('is retried with a backoff of up to maxBackoffMs once it has lost its worker twice', () => {
    assert.deepEqual(withJob({}).backoffs('abandoned', 4), [0, 1000, 2000, 4000])
    assert.deepEqual(withJob({ backoffMs: 0, maxBackoffMs: 1500 }).backoffs('abandoned', 3), [0, 1000, 1500])
    assert.equal(withJob({}).backoffs('abandoned', 20).at(-1), 3_600_000)
    assert.deepEqual(withJob({}).backoffs('returned', 3), [0, 0, 0])
  })

  it('is overtaken by the next job once it has lost its worker twice', () => {
    const queue = withJob({})
    queue.put(2)
    for (let loss = 0; loss < 2; loss++) {
      assert.equal(queue.take(), 1)
      queue.table.left([WORKER])
    }
    assert.equal(queue.table.snapshot()[0], 3)
    queue.ms = 9999
    assert.equal(queue.take(), 2)
  })

  it('keeps the behaviour and snapshot format of release 0.2.0 until the cluster has been upgraded', () => {
    const queue = withJob({}, 5)
    assert.deepEqual(queue.backoffs('abandoned', 3), [0, 0, 0])
    // Without a snapshot in between, which has no room for losses.
    for (const number of [7, 8, 9]) {
      assert.equal(queue.table.apply(takeCommand({ ...TAKE, number }), WORKER).state, 'given')
      queue.table.left([WORKER])
    }
    assert.throws(() => queue.end('postponed'), { message: 'unknown command: 15' })
    assert.equal(queue.table.snapshot()[0], 2)
    queue.level = 6
    assert.deepEqual(queue.backoffs('abandoned', 2), [0, 1000])
  })

  it('has its error details counted as stored data, and keeps them through the restore of a backup', () => {
    const queue = withJob({})
    queue.take()
    const before = queue.table.stored.bytes
    queue.apply(endDeliveriesCommand([{ number: 1, ...deliveryEnd('rejected'), details: 'é' }], 0))
    assert.equal(queue.table.stored.bytes, before + 2)
    const restored = tableAt(6, tableAt(4, queue.table.snapshot()).snapshot())
    assert.equal(queueState(restored, 'q').dead[0]?.lastErrorDetails, 'é')
  })

  it('remembers how many workers it has lost, even if its snapshot is restored in an older cluster', () => {
    const queue = withJob({})
    queue.backoffs('abandoned', 1)
    queue.table = tableAt(5, tableAt(4, queue.table.snapshot()).snapshot())
    assert.deepEqual(queue.backoffs('abandoned', 1), [1000])
  })

  it('counts its waiting time from when it was enqueued, or from the end of its delay', () => {
    const waitAt = ({ table }: Timed, ms: number) => table.byName.get('q')!.oldestWaitMs(START + ms * 1000, 0)
    const [plain, delayed] = [withJob({}), withJob({ delayMs: 100 })]
    assert.deepEqual([waitAt(plain, 70), waitAt(delayed, 70), waitAt(delayed, 130)], [70, 0, 30])
    plain.take()
    assert.equal(waitAt(plain, 70), 0)
    plain.end('unseen')
    assert.equal(waitAt(plain, 70), 70)
  })
})

describe('the queue state machine under random commands', () => {
  function randomCommand(prng: Prng, table: QueueTable, clock: number, level: number): Uint8Array {
    const number = prng.int(4)
    const options = {
      ...(prng.chance(0.3) && { delayMs: prng.int(20) }),
      ...(prng.chance(0.5) && { maxAttempts: 1 + prng.int(2) }),
      ...(prng.chance(0.5) && { backoffMs: prng.int(9) }),
      ...(prng.chance(0.5) && { deduplicationId: `${prng.int(4)}`, deduplicationMs: prng.int(30) }),
    }
    const take = takeCommand({ ...TAKE, number, mayWait: prng.chance(0.5), ttlMs: prng.int(3), clock })
    const old = [
      putCommand('q', Uint8Array.of(1), clock),
      take,
      take,
      take,
      doneCommand(number),
      renewJobCommand(number),
      returnCommand([number], clock),
      expireJobsCommand([...table.held()].slice(0, 1), clock),
      ...(prng.chance(0.1) ? [clearQueueCommand('q')] : []),
    ]
    const details = level === 6 && prng.chance(0.3) ? 'à'.repeat(prng.int(4)) : undefined
    const end = {
      number,
      details,
      ...deliveryEnd(prng.pick(level === 6 ? DELIVERY_OUTCOMES : FIRST_OUTCOMES), 'é'.repeat(prng.int(4))),
    }
    const all = [
      ...old,
      addCommand(2, options, clock),
      addCommand(2, options, clock),
      endDeliveriesCommand([end], clock),
      endDeliveriesCommand([end], clock),
      wakeQueuesCommand(['q'], clock),
      deadLettersCommand(prng.pick(['requeueDead', 'removeDead'] as const), { clock, queue: 'q', ids: undefined }),
    ]
    return prng.pick(all)
  }

  it('keeps a restored replica in sync', () => {
    for (let seed = 1; seed <= 12; seed++) {
      const prng = new Prng(seed, 'queues')
      const level = 4 + (seed % 3)
      const table = tableAt(level)
      for (let step = 0; step < 150; step++) {
        const late = tableAt(level, table.snapshot())
        for (const replica of [table, late]) replica.advance(START + step * 1000)
        const owner = { nodeId: 1 + prng.int(2), pid: 7 }
        const bytes = randomCommand(prng, table, step, level)
        const isLeaving = prng.chance(0.05)
        const call = (target: QueueTable) => (isLeaving ? target.left([owner]) : target.apply(bytes, owner))
        const result = call(table)
        assert.deepEqual(
          [call(late), late.snapshot(), late.stored.bytes, late.stored.overhead.bytes, late.ticketMemory.bytes],
          [result, table.snapshot(), table.stored.bytes, table.stored.overhead.bytes, table.ticketMemory.bytes],
        )
        const { waiting, taken } = queueState(table, 'q')
        const ticketBytes = 80 * waiting.length + (level === 6 ? 12 * taken.length : 0)
        assert.ok(table.stored.bytes + 60 + ticketBytes >= table.snapshot().length)
      }
    }
  })
})
