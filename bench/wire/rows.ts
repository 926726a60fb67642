// The rows of `npm run bench wire`: the ring and load of each, and their tables. No I/O.

import { figureTable } from '../page.js'

export const TRANSPORT_TITLES = { udpu: 'udpu', knet: 'encrypted knet' } as const

/** The title and unit of each load, by the name that `--rows` selects. */
export const LOADS = {
  one: ['one sender', 'MB/s'],
  start: ['one sender, no warm-up', 'MB/s'],
  light: ['64 B latency at 10 messages a second, new ring', 'us'],
  delayed: ['64 B latency at 10 messages a second', 'us'],
  'fast-path': ['64 B latency at 10 messages a second, `fast_path: yes`', 'us'],
  cold: ['64 B latency, new ring', 'us'],
  memory: ['memory of an idle daemon', 'MB'],
  idle: ['idle daemon', '% of a core'],
} as const
export type Load = keyof typeof LOADS

export interface WireRing {
  readonly nodes: number
  readonly transport: keyof typeof TRANSPORT_TITLES
  /** The rate of each link; undefined if the links are not shaped. */
  readonly megabits?: number
  /** The one-way delay between the nodes. */
  readonly delayMs?: number
}

export interface WireRow {
  readonly load: Load
  /** Rows with the same object are measured on the same running daemons. */
  readonly ring: WireRing
}

export interface Reading {
  readonly value: number
  readonly note?: string | undefined
}

export interface Result {
  readonly c: Reading
  readonly ours: Reading
  readonly limit?: number
}

const SHAPED_RINGS: readonly WireRing[] = [
  { nodes: 3, transport: 'knet', megabits: 100 },
  { nodes: 8, transport: 'knet', megabits: 100 },
  { nodes: 16, transport: 'knet', megabits: 20 },
]
const IDLE_RINGS = [3, 16].map((nodes): WireRing => ({ nodes, transport: 'knet' }))

/** The rows of each table, by its place in the page. */
export const ROWS: Readonly<Record<'wire' | 'links' | 'delayed-ring', readonly WireRow[]>> = {
  wire: [
    { load: 'light', ring: { nodes: 3, transport: 'knet' } },
    { load: 'light', ring: { nodes: 3, transport: 'udpu' } },
    { load: 'cold', ring: { nodes: 3, transport: 'udpu' } },
    ...(['idle', 'memory'] as const).flatMap(load => IDLE_RINGS.map(ring => ({ load, ring }))),
  ],
  links: (['start', 'one'] as const).flatMap(load => SHAPED_RINGS.map(ring => ({ load, ring }))),
  'delayed-ring': (['delayed', 'fast-path'] as const).map(load => ({
    load,
    ring: { nodes: 16, transport: 'knet', delayMs: 1 },
  })),
}

export function ringTitle({ nodes, transport, megabits, delayMs }: WireRing): string {
  const parts = [
    `${nodes} nodes`,
    TRANSPORT_TITLES[transport],
    megabits && `${megabits} Mbit/s`,
    delayMs && `${delayMs} ms`,
  ]
  return parts.filter(Boolean).join(', ')
}

function rowTitle({ load, ring }: WireRow): string {
  return `${LOADS[load][0]}: ${ringTitle(ring)}`
}

function figure({ value, note }: Reading): string {
  return `${value >= 100 ? value.toFixed(0) : value.toPrecision(3)}${note === undefined ? '' : ` (${note})`}`
}

export function rowCells(row: WireRow, { c, ours, limit }: Result): string[] {
  const ratio = (other: number): string => (other > 0 ? (ours.value / other).toFixed(2) : '-')
  const cells = [rowTitle(row), LOADS[row.load][1], figure(c), figure(ours), ratio(c.value)]
  return limit === undefined ? cells : [...cells, figure({ value: limit }), ratio(limit)]
}

/** Formats those of the rows that have a result. */
export function wireTable(rows: readonly WireRow[], results: ReadonlyMap<WireRow, Result>): string {
  const lines = rows.filter(row => results.has(row)).map(row => rowCells(row, results.get(row)!))
  const columns = ['load and ring', 'unit', 'C', 'ours', 'ours/C', 'limit', 'ours/limit']
  return figureTable(columns.slice(0, lines[0]?.length), lines)
}
