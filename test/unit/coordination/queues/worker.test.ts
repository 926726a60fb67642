import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { HandlerStarts } from '../../../../src/coordination/queues/service.js'
import { QueueWorker } from '../../../../src/coordination/queues/worker.js'

const LEASE_MS = 20_000

/** Three jobs arrive in one turn, and each handler blocks the event loop. */
async function runBlocking(blockMs: number) {
  const events: string[] = []
  let now = 0
  let renewedAt = 0
  let left = 3
  const jobs = {
    context: { departure: {}, timers: { now: () => now } },
    handlerStarts: new HandlerStarts(),
    take: () => new Promise(resolve => left-- > 0 && resolve({ claim: { ticket: { job: {} } } })),
    isHeld: () => now < renewedAt + LEASE_MS,
    end: (_: unknown, { outcome }: { outcome: string }) => events.push(outcome),
    lease: {
      async renew() {
        const sentAt = now
        await nextTurn()
        renewedAt = Math.max(renewedAt, sentAt)
      },
    },
  }
  const handler = () => {
    now += blockMs
    events.push(jobs.isHeld() ? 'held' : 'lost')
    return new Promise(() => {})
  }
  for (const queue of 'abc') new QueueWorker(jobs as never, queue, {} as never, handler, {})
  while (events.length < 3) await nextTurn()
  return events
}

it('a queue worker renews its lease between handlers that block the event loop, and skips a job that it has lost', async () => {
  assert.deepEqual(await runBlocking(15_000), ['held', 'held', 'held'])
  assert.deepEqual(await runBlocking(25_000), ['lost', 'unseen', 'unseen'])
})

it('a queue worker starts jobs in order, even if a handler blocks the event loop', async () => {
  const starts = new HandlerStarts()
  const started: number[] = []
  const timers = { now: () => 1000 * started.length } as never
  for (const id of [1, 2, 3, 4])
    starts.add({ renew: async () => id === 2 && nextTurn(), start: () => started.push(id) }, timers)
  while (started.length < 4) await nextTurn()
  assert.deepEqual(started, [1, 2, 3, 4])
})
