// Measures the loads of one ring on C daemons and on ours, and the limit on the same hosts.
// In: the ring, the loads, and the time over which throughput is counted. Out: a result for each load, as it is known.

import { Host, pause } from '../../test/support/testbed/testbed.js'
import { type LoadedRing, PINGS, processorTime } from '../load-table.js'
import { HOST_QUEUE_BYTES, tokenBucket } from '../network.js'
import { median, residentMegabytes } from '../readings.js'
import { type BenchEngine, withRings } from '../rings.js'
import { bareThroughput } from './limit.js'
import { LinkLoad } from './link-load.js'
import type { Load, Reading, Result, WireRing } from './rows.js'

const ROUNDS = 3
const LIGHT_INTERVAL_MS = 100
const SMALL_BYTES = 64

export interface Plan {
  readonly ring: WireRing
  readonly loads: readonly Load[]
  /** All other durations are proportional to this one. */
  readonly seconds: number
  /** May also be called for a load that was not requested, if its result comes at no cost. */
  readonly report: (load: Load, result: Result) => void
}

type Ring = LoadedRing<BenchEngine>
type Pair<T> = readonly [c: T, ours: T]

export function method(place: string, seconds: number): string {
  if (place === 'delayed-ring') return `the nodes send in turn for ${2 * seconds} s`
  return place === 'links'
    ? `counted at the last node over ${seconds} s; the warm-up lasts ${seconds} s, and twice that with more than 3 nodes`
    : `the light load lasts ${seconds} s; idle daemons are measured for ${seconds} s, after ${4.5 * seconds} s`
}

export function measureRing(plan: Plan): Promise<void> {
  const { nodes, transport, megabits, delayMs } = plan.ring
  const crypto = transport === 'knet' ? 'aes256/sha256' : 'none'
  const forwarding = megabits === undefined ? '' : 'ring_forwarding: yes\n'
  const totem = `${forwarding}${plan.loads.includes('fast-path') ? 'fast_path: yes\n' : ''}`
  return withRings(['c', 'daemon'], { nodes, transport, offload: false, crypto, totem, delayMs }, async ([c, ours]) => {
    const rings = [c!, ours!] as const
    if (delayMs !== undefined) return measureDelayed(rings, plan)
    if (plan.loads.includes('light')) return plan.report('light', await lightLatency(rings, plan.seconds, [2]))
    if (plan.loads.includes('cold')) return measureCold(rings, plan)
    if (megabits === undefined) return measureIdle(rings, plan)
    for (const host of rings.flatMap(hostsOf)) host.network('tc', tokenBucket('eth0', megabits, HOST_QUEUE_BYTES))
    return measureShaped(rings, plan)
  })
}

function hostsOf({ peers }: Ring): Host[] {
  return peers.map(({ host }) => host).filter(host => host instanceof Host)
}

async function atOnce<T>(pair: Pair<T>, read: (one: T) => Promise<Reading>): Promise<Result> {
  const [c, ours] = await Promise.all([read(pair[0]), read(pair[1])])
  return { c, ours }
}

async function medianOf(measure: () => Promise<number>): Promise<number> {
  const values: number[] = []
  while (values.length < ROUNDS) values.push(await measure())
  return median(values)
}

/** The two rings alternate message by message, so that they have the same age and never work at the same time. */
async function lightLatency([c, ours]: Pair<Ring>, seconds: number, senders: readonly number[]): Promise<Result> {
  const loads = [new LinkLoad(hostsOf(c)), new LinkLoad(hostsOf(ours))] as const
  await Promise.all(loads.map(load => load.joined()))
  return atOnce(loads, async load => {
    await pause((loads.indexOf(load) * LIGHT_INTERVAL_MS) / 2)
    const { value, note } = await load.latency((seconds * 1000) / LIGHT_INTERVAL_MS, LIGHT_INTERVAL_MS, senders)
    return { value: value * 1000, note }
  })
}

/** All nodes send, because the wait for a held token depends on a node's position in the ring. */
async function measureDelayed(rings: Pair<Ring>, { loads, seconds, report }: Plan): Promise<void> {
  const senders = rings[0].peers.map(({ node }) => node)
  report(loads[0]!, await lightLatency(rings, 2 * seconds, senders))
}

async function measureIdle(rings: Pair<Ring>, { seconds, report }: Plan): Promise<void> {
  // Compilation and garbage collection after the start are not idle cost.
  await pause(4.5 * seconds * 1000)
  const result = await atOnce(rings, async ({ peers }) => {
    const before = processorTime(peers)
    await pause(seconds * 1000)
    return { value: (100 * (processorTime(peers) - before)) / seconds / peers.length }
  })
  report('idle', result)
  const memory = ({ peers }: Ring): Reading => ({
    value: median(peers.map(({ engine }) => residentMegabytes(engine.pid()))),
  })
  report('memory', { c: memory(rings[0]), ours: memory(rings[1]) })
}

/** The rings take turns, because a flood of one may take the processors that the other needs. */
async function measureShaped([c, ours]: Pair<Ring>, plan: Plan): Promise<void> {
  const { seconds, report } = plan
  const limit = await bareThroughput(hostsOf(ours), seconds / 5)
  const ofOurs = await readShaped(ours, plan)
  const ofC = await readShaped(c, plan)
  for (const [load, reading] of ofOurs) {
    report(load, { c: ofC.get(load)!, ours: reading, limit })
  }
}

async function readShaped(measured: Ring, { ring, loads, seconds }: Plan): Promise<Map<Load, Reading>> {
  const readings = new Map<Load, Reading>()
  const load = new LinkLoad(hostsOf(measured))
  await load.joined()
  // With direct sends, one rotation of 16 nodes takes 7 s.
  const warmUpSeconds = ring.nodes > 3 ? 2 * seconds : seconds
  load.flood()
  readings.set('start', await load.throughput(seconds))
  if (loads.includes('one')) {
    await pause((warmUpSeconds - seconds) * 1000)
    readings.set('one', await load.throughput(seconds))
  }
  await load.stop()
  return readings
}

async function measureCold([c, ours]: Pair<Ring>, { report }: Plan): Promise<void> {
  const read = async ({ peers }: Ring): Promise<Reading> => ({
    value: await medianOf(async () => (await peers.at(-1)!.ping('cold', SMALL_BYTES, PINGS)).us_p50!),
  })
  report('cold', { c: await read(c), ours: await read(ours) })
}
