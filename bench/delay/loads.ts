// The loads of delay.ts. In: the client and the servers of each system. Out: their latencies. Each is the mean over
// the servers of the median there, because neither system has equal servers: one leads, or holds the token. The systems
// take turns.

import { setTimeout as sleep } from 'node:timers/promises'
import { CALL_INTERVAL_MS, type Round } from '../isolated-calls.js'
import type { ClientLoad, ServedClient } from '../load-client.js'
import { mean, median } from '../readings.js'

/** The length of a series of writes, as a multiple of the isolated calls. */
const SERIES_FACTOR = 3
/** The ring needs this many rotations at most to become idle after a call. */
const SETTLING_ROTATIONS = 4

export async function measureDelayed(systems: readonly ServedClient[], delayMs: number, calls: number): Promise<Round> {
  const nodes = systems[0]!.servers.length
  const seriesCalls = SERIES_FACTOR * calls

  /** Each system rests for two of these. The random part keeps calls out of step with heartbeats and held tokens. */
  function rest(): Promise<void> {
    return sleep((CALL_INTERVAL_MS + SETTLING_ROTATIONS * nodes * delayMs * (1 + Math.random())) / systems.length)
  }

  async function atEachServer(passes: number, load: Omit<ClientLoad, 'servers'>): Promise<number[]> {
    const times = systems.map(({ servers }) => servers.map((): number[] => []))
    for (let turn = 0; turn < passes * nodes; turn++) {
      for (const [i, { client, servers }] of systems.entries()) {
        await rest()
        times[i]![turn % nodes]!.push((await client.run({ ...load, servers: [servers[turn % nodes]!] })).medianMs)
      }
    }
    return times.map(byServer => mean(byServer.map(median)))
  }

  async function writeAtOnce(): Promise<number[]> {
    const figures: number[] = []
    for (const { client, servers } of systems) {
      await rest()
      figures.push((await client.run({ kind: 'write', servers, calls: seriesCalls })).medianMs)
    }
    return figures
  }

  // Not counted: both systems adapt to the delay, and our new cluster grants no lock until its longest lease ends.
  await writeAtOnce()
  await atEachServer(1, { kind: 'acquire' })
  return {
    'isolated write': await atEachServer(calls, { kind: 'write' }),
    'isolated read': await atEachServer(calls, { kind: 'read' }),
    'isolated lock': await atEachServer(calls, { kind: 'acquire' }),
    'consecutive writes': await atEachServer(1, { kind: 'write', calls: seriesCalls }),
    'consecutive writes at all nodes at once': await writeAtOnce(),
  }
}
