// The rows of `npm run bench wire`: the ring, load and goal of each, and their table. No I/O.

import { besideGoal, type Goal } from '../goals.js'
import { type MeasuredTable, markdownTable } from '../page.js'

export const WIRE_PLACE = 'wire'
export const TRANSPORT_TITLES = { udpu: 'udpu', knet: 'encrypted knet' } as const

/** The title and unit of each load, by the name that `--rows` selects. */
export const LOADS = {
  one: ['one sender', 'MB/s'],
  start: ['one sender, no warm-up', 'MB/s'],
  all: ['all nodes send', 'MB/s'],
  wait: ['64 B latency in a flood', 'ms'],
  large: ['64 KiB messages', 'MB/s'],
  small: ['64 B messages', '1000/s'],
  light: ['64 B latency at 10 messages a second, new ring', 'us'],
  cold: ['64 B latency, new ring', 'us'],
  latency: ['64 B latency after a flood', 'us'],
  idle: ['idle daemon', '% of a core'],
} as const
export type Load = keyof typeof LOADS

export interface WireRing {
  readonly nodes: number
  readonly transport: keyof typeof TRANSPORT_TITLES
  /** The rate of each link; undefined if the links are not shaped. */
  readonly megabits?: number
  readonly offload?: boolean
}

export interface WireRow {
  readonly load: Load
  /** Rows with the same object are measured on the same running daemons. */
  readonly ring: WireRing
  /** The goals for our figure, as ratios to that of C and to the limit. */
  readonly toC?: Goal
  readonly toLimit?: Goal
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

export const SHAPED_RINGS: readonly Required<WireRing>[] = (['udpu', 'knet'] as const).flatMap(transport => [
  { nodes: 3, transport, megabits: 100, offload: false },
  { nodes: 8, transport, megabits: 100, offload: false },
  { nodes: 16, transport, megabits: 20, offload: false },
])
const UDPU: WireRing = { nodes: 3, transport: 'udpu' }

export const ROWS: readonly WireRow[] = [
  ...SHAPED_RINGS.map((ring): WireRow => ({ load: 'one', ring, toLimit: { least: 0.8 } })),
  ...SHAPED_RINGS.map((ring): WireRow => ({ load: 'start', ring })),
  ...SHAPED_RINGS.map((ring): WireRow => ({ load: 'all', ring, toC: { least: 1 } })),
  ...SHAPED_RINGS.map((ring): WireRow => ({ load: 'wait', ring, toC: { most: 1 } })),
  { load: 'large', ring: UDPU, toLimit: { least: 0.6 } },
  { load: 'large', ring: { ...UDPU, offload: true }, toLimit: { least: 0.3 } },
  { load: 'small', ring: UDPU, toC: { least: 2.5 } },
  { load: 'small', ring: { nodes: 3, transport: 'knet' }, toC: { least: 1.5 } },
  { load: 'light', ring: { nodes: 3, transport: 'knet' } },
  { load: 'light', ring: { nodes: 3, transport: 'udpu' } },
  { load: 'cold', ring: UDPU, toC: { most: 1 } },
  { load: 'latency', ring: UDPU, toC: { most: 1 } },
  ...SHAPED_RINGS.filter(({ nodes }) => nodes !== 8).map((ring): WireRow => ({ load: 'idle', ring, toC: { most: 1 } })),
]

export function ringTitle({ nodes, transport, megabits, offload }: WireRing): string {
  const parts = [`${nodes} nodes`, TRANSPORT_TITLES[transport], megabits && `${megabits} Mbit/s`, offload && 'offload']
  return parts.filter(Boolean).join(', ')
}

export function rowTitle({ load, ring }: WireRow): string {
  return `${LOADS[load][0]}: ${ringTitle(ring)}`
}

function figure({ value, note }: Reading): string {
  return `${value >= 100 ? value.toFixed(0) : value.toPrecision(3)}${note === undefined ? '' : ` (${note})`}`
}

export function rowCells(row: WireRow, { c, ours, limit }: Result): string[] {
  const ratio = (other: number | undefined, goal?: Goal): string => (other ? besideGoal(ours.value / other, goal) : '-')
  const figures = [figure(c), figure(ours), limit === undefined ? '-' : figure({ value: limit })]
  return [rowTitle(row), LOADS[row.load][1], ...figures, ratio(c.value, row.toC), ratio(limit, row.toLimit)]
}

/** Formats the results. A row without a result keeps its cells from `earlier`, or is omitted. */
export function wireTable(results: ReadonlyMap<WireRow, Result>, earlier: MeasuredTable = new Map()): string {
  const lines = ROWS.map(row => {
    const result = results.get(row)
    return result === undefined ? [...(earlier.get(rowTitle(row))?.values() ?? [])] : rowCells(row, result)
  })
  const measured = lines.filter(cells => cells.length > 0)
  return markdownTable(['load and ring', 'unit', 'C', 'ours', 'limit', 'ours/C', 'ours/limit'], measured)
}

/** The throughput of one sender on a shaped ring, in MB/s. */
export interface Throughput extends Required<WireRing> {
  readonly c: number
  readonly ours: number
  readonly limit: number
}

/** Reads the rows for one sender from a recorded table. */
export function throughputs(table: MeasuredTable, load: 'one' | 'start' = 'one'): Throughput[] {
  return SHAPED_RINGS.flatMap(ring => {
    const cells = table.get(rowTitle({ load, ring }))
    const value = (column: string): number => Number.parseFloat(cells?.get(column) ?? '')
    return cells === undefined ? [] : [{ ...ring, c: value('C'), ours: value('ours'), limit: value('limit') }]
  })
}
