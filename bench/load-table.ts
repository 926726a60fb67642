// Measures throughput, latency and CPU time of several engines by message size. The engines alternate within one run,
// because only ratios from the same run are meaningful. In: a running ring of each engine. Out: a table that compares
// two of them.

import type { LoadReport, Peer } from '../test/support/testbed/peers.js'
import { figureTable } from './page.js'
import { median, processorSeconds } from './readings.js'

export const PINGS = 300

export interface LoadedRing<Engine extends string> {
  readonly engine: Engine
  readonly peers: readonly Peer[]
}

export interface LoadRow<Engine extends string> {
  readonly size: number
  readonly flood: ReadonlyMap<Engine, number>
  readonly latency: ReadonlyMap<Engine, number>
  /** The CPU time per message of all nodes in the ring, in microseconds. */
  readonly work: ReadonlyMap<Engine, number>
}

export interface LoadPlan {
  readonly sizes: readonly number[]
  /** The number of runs per size and engine; the median is reported. */
  readonly rounds: number
  /** The duration of one flood, in seconds. */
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
        // All sent messages have been delivered by the time the flood returns.
        work.get(engine)!.push((used * 1e6) / (flood.sent ?? flood.delivered))
      }
    const medians = (values: ReadonlyMap<Engine, number[]>): Map<Engine, number> =>
      new Map([...values].map(([engine, of]) => [engine, median(of)]))
    rows.push({ size, flood: medians(rates), latency: medians(times), work: medians(work) })
  }
  return rows
}

/** The CPU time that all these engines have used so far, in seconds. */
export function processorTime(peers: readonly Peer[]): number {
  return peers.reduce((sum, { engine }) => sum + processorSeconds(engine.pid()), 0)
}

export function bytesTitle(size: number): string {
  return size < 1024 ? `${size} B` : `${size / 1024} KiB`
}

/** A table row: a title and the measured load. */
export interface PathRow<Engine extends string> {
  readonly title: string
  readonly load: LoadRow<Engine>
}

export interface Comparison<Engine extends string> {
  readonly own: Engine
  /** The engine to compare with, and its display name; undefined if no other was measured. */
  readonly other: readonly [engine: Engine, name: string] | undefined
  /** Omits the other engine's own figures, which appear in another table. */
  readonly isBrief?: boolean
}

/** Formats a Markdown table that compares one engine with another. */
export function pathTable<Engine extends string>(
  rows: readonly PathRow<Engine>[],
  { own, other, isBrief = false }: Comparison<Engine>,
): string {
  const measures = [
    { title: 'messages', unit: 'msg/s', digits: 0, of: 'flood' },
    { title: 'latency', unit: 'latency us', digits: 0, of: 'latency' },
    { title: 'processor', unit: 'processor us/msg', digits: 1, of: 'work' },
  ] as const
  const columns = measures.flatMap(({ title, unit, digits, of }) => {
    const figure = (engine: Engine) => (row: PathRow<Engine>) => (row.load[of].get(engine) ?? 0).toFixed(digits)
    const mine = { title: `ours, ${unit}`, cell: figure(own) }
    if (other === undefined) return [mine]
    const [engine, name] = other
    const ratio = {
      title: `${title}, ours/${name}`,
      cell: ({ load }: PathRow<Engine>) => ((load[of].get(own) ?? 0) / (load[of].get(engine) ?? 0)).toFixed(2),
    }
    // For CPU time, the other engine's figure is omitted, because the ratio implies it.
    const isShown = !isBrief && of !== 'work'
    return [...(isShown ? [{ title: `${name}, ${unit}`, cell: figure(engine) }] : []), mine, ratio]
  })
  return figureTable(
    ['message', ...columns.map(({ title }) => title)],
    rows.map(row => [row.title, ...columns.map(({ cell }) => cell(row))]),
  )
}
