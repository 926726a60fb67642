// The clients of delay.ts: one for each server of both systems. In: a plan on standard input. Out: the latencies of
// both systems, as JSON. Each is the mean over the servers of the median there, because neither system has equal
// servers: one leads, or holds the token. The systems take turns.

import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { until, WAIT_MS } from '../../test/support/processes/eventually.js'
import { CALL_INTERVAL_MS, elapsedMs, keyOf, type Round } from '../isolated-calls.js'
import { median } from '../readings.js'
import { type LoadClient, openClient } from '../tls-clients.js'

const SYSTEMS = ['ours', 'etcd'] as const
/** The length of a series of writes, as a multiple of the isolated calls. */
const SERIES_FACTOR = 3
/** The ring needs this many rotations at most to become idle after a call. */
const SETTLING_ROTATIONS = 4

export interface DelayPlan {
  /** The addresses of the servers. */
  readonly ours: readonly string[]
  readonly etcd: readonly string[]
  readonly ca: string
  readonly token: string
  readonly delayMs: number
  readonly calls: number
  readonly idleSeconds: number
}

const plan = (await json(process.stdin)) as DelayPlan
const nodes = plan.ours.length

/** Retries while the server starts. */
function connected(system: (typeof SYSTEMS)[number], server: string): Promise<LoadClient> {
  let failure = ''
  async function attempt(): Promise<LoadClient | undefined> {
    let client: LoadClient | undefined
    try {
      client = await openClient({ system, ca: plan.ca, token: plan.token, kind: 'lock' }, server)
      await client.write('first')
      return client
    } catch (error) {
      failure = String(error)
      await client?.close()
      return undefined
    }
  }
  return until(`a write at ${server}`, WAIT_MS, attempt, () => failure)
}

/** Each system rests for two of these. The random part keeps calls out of step with heartbeats and held tokens. */
function rest(): Promise<void> {
  return sleep((CALL_INTERVAL_MS + SETTLING_ROTATIONS * nodes * plan.delayMs * (1 + Math.random())) / SYSTEMS.length)
}

function meanOfMedians(timesByServer: readonly (readonly number[])[]): number {
  return timesByServer.reduce((sum, times) => sum + median(times), 0) / timesByServer.length
}

/** Runs `load` at each server in turn. It returns the latencies of its calls. */
async function atEachServer(passes: number, load: (client: LoadClient) => Promise<number[]>): Promise<number[]> {
  const times = systems.map(clients => clients.map((): number[] => []))
  for (let turn = 0; turn < passes * nodes; turn++) {
    for (const [i, clients] of systems.entries()) {
      await rest()
      times[i]![turn % nodes]!.push(...(await load(clients[turn % nodes]!)))
    }
  }
  return times.map(meanOfMedians)
}

async function writeSeries(client: LoadClient): Promise<number[]> {
  const times: number[] = []
  while (times.length < SERIES_FACTOR * plan.calls) times.push(await elapsedMs(() => client.write(keyOf(times.length))))
  return times
}

async function writeAtOnce(): Promise<number[]> {
  const figures: number[] = []
  for (const clients of systems) {
    await rest()
    figures.push(meanOfMedians(await Promise.all(clients.map(writeSeries))))
  }
  return figures
}

/** The release is not timed. */
async function takeLock(client: LoadClient): Promise<number[]> {
  const start = performance.now()
  const lock = await client.lock()
  const tookMs = performance.now() - start
  await lock.release()
  return [tookMs]
}

await sleep(plan.idleSeconds * 1000)
const systems = await Promise.all(SYSTEMS.map(name => Promise.all(plan[name].map(server => connected(name, server)))))
const write = await atEachServer(plan.calls, async client => [await elapsedMs(() => client.write(keyOf(0)))])
const read = await atEachServer(plan.calls, async client => [await elapsedMs(() => client.read(keyOf(0)))])
const series = await atEachServer(1, writeSeries)
const atOnce = await writeAtOnce()
// Locks come last, and the first is not counted: a new cluster grants none until its longest lease has passed.
for (const [client] of systems) await takeLock(client!)
const round: Round = {
  'isolated write': write,
  'isolated read': read,
  'isolated lock': await atEachServer(plan.calls, takeLock),
  'consecutive writes': series,
  'consecutive writes at all nodes at once': atOnce,
}
console.log(JSON.stringify(round))
await Promise.all(systems.flat().map(client => client.close()))
