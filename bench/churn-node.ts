// One durable node of churn.ts. It creates and deletes objects with ever-new names at a fixed rate, and replies to each
// message with its memory use. Any failed call ends the process.

import { setTimeout as pause } from 'node:timers/promises'
import { startNode } from 'corosync-ts'
import { RECENT_BYTES_MAX } from '../src/replication/consensus/transfer/recent-entries.js'

export interface ChurnSettings {
  readonly nodeId: number
  readonly port: number
  readonly stateDir: string
  readonly roundsPerSecond: number
}

export interface ChurnReading {
  readonly rounds: number
  readonly cpuMs: number
  readonly memory: NodeJS.MemoryUsage
}

/** On a busy host, the default would cause membership changes, which fail calls. */
const TOKEN_MS = 10_000
const TTL_MS = 2000
const ITEMS_PER_ROUND = 8
/** Long names and values fill the bounded logs and histories early, and make a leak stand out. */
const PADDING = '.'.repeat(70)
const VALUE = 'x'.repeat(2000)

const { nodeId, port, stateDir, roundsPerSecond }: ChurnSettings = JSON.parse(process.argv[2]!)
process.on('disconnect', () => process.exit())
const nodes = [1, 2, 3].map(id => ({ nodeId: id, address: `127.0.0.${id}` }))
const cluster = await startNode({ config: { nodeId, nodes, port, token: TOKEN_MS }, stateDir })
await cluster.ready()

function forItems(name: string, use: (item: string, isOdd: boolean) => Promise<unknown>): Promise<unknown> {
  return Promise.all(Array.from({ length: ITEMS_PER_ROUND }, (_, n) => use(`${name}/${n}`, n % 2 === 1)))
}

async function churnMaps(name: string): Promise<void> {
  // The history remembers up to 20 000 short map names, and would still be collecting them at the end of the run.
  const [own, shared] = [cluster.map(name + PADDING), cluster.map('shared')]
  const watches = await Promise.all([own.watch(), shared.watch(name)])
  await forItems(name, (key, isOdd) => (isOdd ? own.set(key, VALUE) : shared.set(key, VALUE, { ttlMs: TTL_MS })))
  await Promise.all([own.clear(), shared.delete(`${name}/0`), shared.increment(name, 1, { ttlMs: TTL_MS })])
  for (const watch of watches) await watch.stop()
}

async function churnQueues(name: string): Promise<void> {
  const queue = cluster.queue(name)
  await forItems(name, async (deduplicationId, isOdd) => {
    await queue.put(VALUE, { deduplicationId, deduplicationMs: TTL_MS })
    const job = await queue.take()
    await (isOdd ? job.done() : job.fail('failed', { retry: false }))
  })
  await Promise.all([queue.put(VALUE, { delayMs: TTL_MS }), queue.requeueDeadLetters('all'), queue.info()])
  await queue.clear()
}

async function churnLocks(name: string): Promise<void> {
  const leaders = await cluster.followLeader(name)
  await forItems(name, async (lock, isOdd) =>
    (await cluster.lock(isOdd ? lock : `${name}/shared`, { shared: !isOdd })).release(),
  )
  await (await cluster.elect(name)).resign()
  await leaders.stop()
}

async function churnChannels(name: string): Promise<void> {
  const channel = await cluster.channel(name)
  await channel.subscribe({ retained: true })
  await forItems(name, () => channel.publish(VALUE, { retainMs: TTL_MS }))
  await channel.close()
}

/** Fills each service's buffer of recent log entries, which would otherwise grow for most of the run. */
async function warmUp(): Promise<void> {
  const [lockBytes, locks] = [1000, 64]
  const value = 'x'.repeat(lockBytes * locks)
  const [map, queue, channel] = [cluster.map('warm'), cluster.queue('warm'), await cluster.channel('warm')]
  for (let bytes = 0; bytes < RECENT_BYTES_MAX / nodes.length; bytes += value.length) {
    await Promise.all([
      map.set('key', value),
      queue.put(value).then(() => queue.clear()),
      channel.publish(value, { retainMs: 1 }),
      ...Array.from({ length: locks }, async (_, n) =>
        (await cluster.lock(`${nodeId}/${n}`.padEnd(lockBytes, '.'))).release(),
      ),
    ])
  }
  await channel.close()
}

await warmUp()
let rounds = 0
process.on('message', () => {
  // The second collection waits until the first has freed its buffers.
  for (let n = 0; n < 2; n++) gc!()
  const { user, system } = process.cpuUsage()
  process.send!({ rounds, cpuMs: (user + system) / 1000, memory: process.memoryUsage() } satisfies ChurnReading)
})
process.send!('ready')
for (; ; rounds++) {
  const name = `${nodeId}-${rounds}${PADDING}`
  await Promise.all([
    pause(1000 / roundsPerSecond),
    churnMaps(name),
    churnQueues(name),
    churnLocks(name),
    churnChannels(name),
  ])
}
