// The rows of channels, beside core NATS, and of queues, beside a JetStream work queue with three replicas.

import { type Cluster, type Ours, retried, type Site } from './clusters.js'
import { type NatsClient, peerClient } from './peer-clients.js'
import { Arrivals, ONCE, type Rows, type Side, sizeText, textOf, times } from './rows.js'

const SUBSCRIBERS = 100
const IN_FLIGHT = 64

type Nats = Cluster<NatsClient>

async function measureChannels(rows: Rows, ours: Ours, nats: Nats): Promise<void> {
  const numbers = Array.from({ length: rows.scaled(SUBSCRIBERS) }, (_, i) => i + 1)
  const own = await Promise.all(numbers.map(i => ours.open(i)))
  const others = await Promise.all(numbers.map(i => nats.open(i)))
  const arrivals = new Arrivals()
  const subscribe = async (i: number, name: string): Promise<void> =>
    void arrivals.count(await (await own[i % own.length]!.channel(name)).subscribe())
  const subscribeNats = (i: number, name: string): Promise<void> => {
    const client = others[i % others.length]!
    client.subscribe(name, { callback: (_, message) => message.json() && arrivals.add() })
    return client.flush()
  }
  for (const [count, bytes, burst] of [
    [1, 100, 5000],
    [1, 100_000, 100],
    [own.length, 100, 200],
    [own.length, 10_000, 20],
  ] as const) {
    const [name, value] = [`c${count}-${bytes}-${burst}`, textOf(bytes)]
    await times(count, 1, i => Promise.all([subscribe(i, name), subscribeNats(i, name)]))
    const channel = await ours.client(0).channel(name)
    const publishNats = async (): Promise<void> => nats.client(0).publish(name, JSON.stringify(value))
    // A subscription reaches the other servers of NATS a little later.
    await nats.client(0).flush()
    const sides = (turn: (publish: () => Promise<unknown>) => ReturnType<Side['run']>): Side[] => [
      { system: ours, run: () => turn(() => channel.publish(value)) },
      { system: nats, run: () => turn(publishNats) },
    ]
    const events = rows.scaled(burst)
    const inBurst = sides(async publish => {
      const [work] = await Promise.all([times(events, IN_FLIGHT, publish), arrivals.expect(count * events)])
      return work
    })
    await rows.measure(`publish to ${count}: a burst`, sizeText(bytes), inBurst)
    const singly = sides(publish => rows.during(1, () => Promise.all([arrivals.expect(count), publish()])))
    await rows.measure(`publish to ${count}: one event`, sizeText(bytes), singly)
  }
  for (const count of [400, 4000].map(size => rows.scaled(size))) {
    const sides = [
      { system: ours, run: () => times(count, 10, i => subscribe(i, `new${count}-${i}`)) },
      { system: nats, run: () => times(count, 10, i => subscribeNats(i, `new${count}-${i}`)) },
    ]
    await rows.measure('subscribe to a new channel', `${count} channels`, sides, ONCE)
  }
}

interface Queue {
  readonly system: Ours | Nats
  put(number: number, value: string): Promise<unknown>
  /** Starts a worker, and resolves with the function that stops it once its acknowledgements are confirmed. */
  work(concurrency: number, handle: () => void): Promise<() => Promise<unknown>>
}

function ourQueue(ours: Ours): Queue {
  return {
    system: ours,
    put: (number, value) => ours.client(number).queue('q').put(value),
    async work(concurrency, handle) {
      const worker = ours.client(1).queue('q').work(handle, { concurrency })
      return () => worker.stop()
    },
  }
}

async function natsQueue(nats: Nats): Promise<Queue> {
  const { jetstream, jetstreamManager } = peerClient('@nats-io/jetstream')
  await retried(async () => {
    const manager = await jetstreamManager(nats.client(0), { timeout: 1000 })
    await manager.streams.add({ name: 'q', subjects: ['q'], num_replicas: 3, storage: 'file', retention: 'workqueue' })
    await manager.consumers.add('q', { durable_name: 'w', ack_policy: 'explicit', max_ack_pending: 10_000 })
  })
  const streams = nats.clients.map(client => jetstream(client, { timeout: 30_000 }))
  const consumer = await streams[1]!.consumers.get('q', 'w')
  return {
    system: nats,
    put: (number, value) => streams[number % streams.length]!.publish('q', JSON.stringify(value)),
    // As ours, this worker waits for the confirmation of each acknowledgement.
    async work(concurrency, handle) {
      const [jobs, pending] = [await consumer.consume({ max_messages: concurrency }), new Set<Promise<unknown>>()]
      const loop = (async () => {
        for await (const job of jobs) {
          job.json()
          handle()
          const confirmation = job.ackAck().finally(() => pending.delete(confirmation))
          pending.add(confirmation)
          if (pending.size >= concurrency) await Promise.race(pending)
        }
      })()
      return () =>
        jobs
          .close()
          .then(() => loop)
          .then(() => Promise.all(pending))
    },
  }
}

/** The side of a row that works off the jobs that `put` has stored. */
function workSide({ system, work }: Queue, jobs: number, concurrency: number): Side {
  const arrivals = new Arrivals()
  let stop: () => Promise<unknown>
  return {
    system,
    async run() {
      const all = arrivals.expect(jobs)
      stop = await work(concurrency, arrivals.add)
      await all
      return { operations: jobs }
    },
    after: () => stop(),
  }
}

async function measureQueues(rows: Rows, queues: readonly Queue[]): Promise<void> {
  const fill = ({ put }: Queue, jobs: number, width: number, value: string) => times(jobs, width, i => put(i, value))
  const drain = async (queue: Queue, jobs: number): Promise<void> => {
    const { run, after } = workSide(queue, jobs, IN_FLIGHT)
    await run().then(after)
  }
  for (const queue of queues)
    await fill(queue, rows.scaled(3000), IN_FLIGHT, textOf(100)).then(({ operations }) => drain(queue, operations))
  for (const bytes of [100, 10_000]) {
    const value = textOf(bytes)
    for (const [width, jobs] of [
      [1, rows.scaled(200)],
      [IN_FLIGHT, rows.scaled(2000)],
    ] as const) {
      const puts = queues.map(queue => ({
        system: queue.system,
        run: () => fill(queue, jobs, width, value),
        after: () => drain(queue, jobs),
      }))
      await rows.measure(`queue: put, ${width} at a time`, sizeText(bytes), puts, { turns: 3, warmsUp: false })
      const works = queues.map(queue => ({
        ...workSide(queue, jobs, width),
        before: () => fill(queue, jobs, IN_FLIGHT, value),
      }))
      await rows.measure(`queue: work, ${width} at a time`, sizeText(bytes), works, { turns: 3, warmsUp: false })
    }
  }
}

export async function measureMessaging(rows: Rows, site: Site): Promise<void> {
  await measureChannels(rows, ...(await Promise.all([site.ours(), site.nats()])))
  await site.clear()
  const [ours, nats] = await Promise.all([site.ours(), site.nats()])
  await measureQueues(rows, [ourQueue(ours), await natsQueue(nats)])
}
