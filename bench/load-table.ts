// Messages per second, latency and processor time of several engines by size, measured in turns within one run,
// because only ratios of one run mean anything. Goes in: a running ring of each engine. Comes out: a table of one of
// them beside another.

import type { LoadReport, Peer } from '../test/support/testbed/peers.js'
import { besideGoal, type PathGoals } from './goals.js'
import { markdownTable } from './page.js'
import { median, processorSeconds } from './readings.js'

const PINGS = 300

export interface LoadedRing<Engine extends string> {
  readonly engine: Engine
  readonly peers: readonly Peer[]
}

export interface LoadRow<Engine extends string> {
  readonly size: number
  readonly flood: ReadonlyMap<Engine, number>
  readonly latency: ReadonlyMap<Engine, number>
  /** Processor time of all engines of the ring per message, us. */
  readonly work: ReadonlyMap<Engine, number>
}

export interface LoadPlan {
  readonly sizes: readonly number[]
  /** Runs of each size and engine; the median counts. */
  readonly rounds: number
  /** Length of a flood. */
  readonly seconds: number
}

function sound(report: LoadReport, engine: string, what: string): LoadReport {
  if (report.errors > 0) throw new Error(`${engine}, ${what}: ${report.errors} errors`)
  return report
}

export async function measureLoad<Engine extends string>(
  rings: readonly LoadedRing<Engine>[],
  { sizes, rounds, seconds }: LoadPlan,
): Promise<LoadRow<Engine>[]> {
  const rows: LoadRow<Engine>[] = []
  for (const size of sizes) {
    const rates = new Map<Engine, number[]>(rings.map(({ engine }) => [engine, []]))
    const times = new Map<Engine, number[]>(rings.map(({ engine }) => [engine, []]))
    const work = new Map<Engine, number[]>(rings.map(({ engine }) => [engine, []]))
    // The first round of a size only warms up: V8 compiles what is used often.
    for (let round = 0; round <= rounds; round++)
      for (const { engine, peers } of rings) {
        // The last node sends: the representative, which holds the token of an idle ring, would be a special case.
        const sender = peers.at(-1)!
        const group = `bench-${size}-${round}`
        const before = processorTime(peers)
        const flood = sound(await sender.flood({ group, bytes: size, seconds }), engine, `flood ${size}`)
        const used = processorTime(peers) - before
        const ping = sound(await sender.ping(`${group}-ping`, size, PINGS), engine, `ping ${size}`)
        if (round === 0) continue
        rates.get(engine)!.push(flood.messages_per_s!)
        times.get(engine)!.push(ping.us_p50!)
        // All that were sent have been delivered before the load ends.
        work.get(engine)!.push((used * 1e6) / (flood.sent ?? flood.delivered))
      }
    const medians = (values: ReadonlyMap<Engine, number[]>): Map<Engine, number> =>
      new Map([...values].map(([engine, of]) => [engine, median(of)]))
    rows.push({ size, flood: medians(rates), latency: medians(times), work: medians(work) })
  }
  return rows
}

function processorTime(peers: readonly Peer[]): number {
  return peers.reduce((sum, { engine }) => sum + processorSeconds(engine.pid()), 0)
}

export function bytesTitle(size: number): string {
  return size < 1024 ? `${size} B` : `${size / 1024} KiB`
}

/** A row of a table: a load, what the reader has to know about it, and what was to be reached. */
export interface PathRow<Engine extends string> {
  readonly title: string
  readonly load: LoadRow<Engine>
  readonly goals?: PathGoals | undefined
}

export interface Comparison<Engine extends string> {
  readonly own: Engine
  /** The engine that it is compared with, and its name; undefined if nothing else was measured. */
  readonly other: readonly [engine: Engine, name: string] | undefined
  /** Leaves out the figures of the other one, which stand in another table. */
  readonly isBrief?: boolean
}

/** One engine beside another, in Markdown. */
export function pathTable<Engine extends string>(
  rows: readonly PathRow<Engine>[],
  { own, other, isBrief = false }: Comparison<Engine>,
): string {
  const measures = [
    { title: 'messages', unit: 'msg/s', digits: 0, of: 'flood', goal: 'messages' },
    { title: 'latency', unit: 'latency us', digits: 0, of: 'latency', goal: 'latency' },
    { title: 'processor', unit: 'processor us/msg', digits: 1, of: 'work', goal: undefined },
  ] as const
  const columns = measures.flatMap(({ title, unit, digits, of, goal }) => {
    const figure = (engine: Engine) => (row: PathRow<Engine>) => (row.load[of].get(engine) ?? 0).toFixed(digits)
    const mine = { title: `ours, ${unit}`, cell: figure(own) }
    if (other === undefined) return [mine]
    const [engine, name] = other
    const ratio = {
      title: `${title}, ours/${name}`,
      cell: ({ load, goals }: PathRow<Engine>) =>
        besideGoal((load[of].get(own) ?? 0) / (load[of].get(engine) ?? 0), goal && goals?.[goal]),
    }
    // Of processor time the ratio tells what the other one needs.
    const isShown = !isBrief && goal !== undefined
    return [...(isShown ? [{ title: `${name}, ${unit}`, cell: figure(engine) }] : []), mine, ratio]
  })
  return markdownTable(
    ['message', ...columns.map(({ title }) => title)],
    rows.map(row => [row.title, ...columns.map(({ cell }) => cell(row))]),
  )
}
