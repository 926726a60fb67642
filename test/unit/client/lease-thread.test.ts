import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LeaseThread, type RenewedClient } from '../../../src/client/lease-thread.js'
import type { ThreadOrder, ThreadReport } from '../../../src/client/shared-leases.js'
import type { Timer, Timers } from '../../../src/connection/core/timers.js'

interface FakeThread {
  readonly orders: ThreadOrder[]
  isTerminated: boolean
  report(report: ThreadReport): void
  end(cause: Error): void
}

function setUp() {
  let now = 0
  const due = new Map<() => void, number>()
  const after = (ms: number, act: () => void): Timer => {
    const timer: Timer = { cancel: () => due.delete(act), unref: () => timer }
    due.set(act, now + ms)
    return timer
  }
  /** A step longer than a pulse is a blocked event loop. */
  const pass = (ms: number, stepMs = 100): void => {
    for (const end = now + ms; now < end; ) {
      now += stepMs
      for (const [act, at] of [...due]) if (at <= now && due.delete(act)) act()
    }
  }
  const threads: FakeThread[] = []
  const thread = new LeaseThread({ now: () => now, after } as Timers, (report, end) => {
    const fake: FakeThread = { orders: [], isTerminated: false, report, end }
    threads.push(fake)
    return { postMessage: order => fake.orders.push(order), terminate: () => (fake.isTerminated = true) }
  })
  return { thread, threads, pass, due }
}

function newClient() {
  const reports: string[] = []
  const client: RenewedClient = {
    order: () => ({ contacts: { servers: [] }, maxBlockedMs: 1000, sessions: [] }),
    reported: ({ kind }) => reports.push(kind),
  }
  return { ...client, reports }
}

describe('the lease thread of a process', () => {
  it('passes each report to its own client, and none to a closed one', async () => {
    const { thread, threads } = setUp()
    const [a, b] = [newClient(), newClient()]
    const starts = [thread.serve(a), thread.serve(b)]
    threads[0]!.report('ready')
    await Promise.all(starts)
    assert.equal(thread.serve(a), undefined)
    thread.remove(a)
    for (const id of [1, 2]) threads[0]!.report({ id, kind: 'warning', message: '' })
    assert.deepEqual([threads.length, a.reports, b.reports], [1, [], ['warning']])
    assert.deepEqual(threads[0]!.orders.at(-1), { id: 1, order: undefined })
  })

  it('ends with its timer 10 s after the last client has closed, and starts again for the next', () => {
    const { thread, threads, pass, due } = setUp()
    const client = newClient()
    thread.serve(client)
    threads[0]!.report('ready')
    pass(60_000)
    thread.remove(client)
    pass(9900)
    assert.equal(threads[0]!.isTerminated, false)
    pass(100)
    assert.deepEqual([threads[0]!.isTerminated, due.size], [true, 0])
    thread.serve(newClient())
    assert.deepEqual([threads.length, due.size], [2, 1])
  })

  it('restarts at once with all orders after a failure, and then every 5 s', () => {
    const { thread, threads, pass } = setUp()
    const client = newClient()
    thread.serve(client)
    threads[0]!.report('ready')
    for (const cause of ['error', 'exit']) threads[0]!.end(new Error(cause))
    assert.deepEqual([threads.length, threads[1]!.orders.length, client.reports], [2, 1, ['warning']])
    threads[1]!.end(new Error('no memory'))
    pass(4900)
    assert.equal(threads.length, 2)
    pass(100)
    assert.equal(threads.length, 3)
  })

  it('fails a start that takes 30 s, not counting a blocked event loop', async () => {
    const { thread, threads, pass } = setUp()
    const start = thread.serve(newClient())!
    pass(60_000, 60_000)
    pass(29_800)
    assert.equal(threads[0]!.isTerminated, false)
    pass(100)
    await assert.rejects(start, /not ready after 30000 ms/)
  })
})
