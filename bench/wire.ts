// Measures new rings, idle daemons, and slow and long links beside the C daemon. wire/ has the rows and the
// measurement. Needs root. --write records each table whose rows are all selected in docs/reference/performance.md. If
// a ring fails, the others are still measured, and the exit status is 1.

import { interopSkipReason } from '../test/support/testbed/testbed.js'
import { choices, firstLine, refuse, wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { machine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { isTrial, recordTable } from './record.js'
import { measureRing, method } from './wire/measure.js'
import {
  LOADS,
  type Load,
  type Result,
  ROWS,
  ringTitle,
  rowCells,
  TRANSPORT_TITLES,
  type WireRing,
  type WireRow,
  wireTable,
} from './wire/rows.js'

const SECONDS = 10
const SIZES = [
  ...new Set(
    Object.values(ROWS)
      .flat()
      .map(({ ring }) => `${ring.nodes}`),
  ),
]

const options = readOptions({
  rows: { type: 'string', default: Object.keys(LOADS).join() },
  nodes: { type: 'string', default: SIZES.join() },
  transport: { type: 'string', default: Object.keys(TRANSPORT_TITLES).join() },
  seconds: { type: 'string', default: `${SECONDS}` },
  write: { type: 'boolean', default: false },
})
const loads = choices('rows', options.rows, Object.keys(LOADS))
const sizes = choices('nodes', options.nodes, SIZES).map(Number)
const transports = choices('transport', options.transport, Object.keys(TRANSPORT_TITLES))
const seconds = wholeNumber('seconds', options.seconds, 1, 120)
const isSelected = ({ load, ring }: WireRow): boolean =>
  loads.includes(load) && sizes.includes(ring.nodes) && transports.includes(ring.transport)
const tables = Object.entries(ROWS).filter(([, rows]) => rows.some(isSelected))
if (tables.length === 0) refuse('no row has this combination of --rows, --nodes and --transport')
if (options.write && !isTrial && !tables.every(([, rows]) => rows.every(isSelected)))
  refuse('--write needs all rows of a table, because they share one version')
const blocker = interopSkipReason()
if (blocker) refuse(blocker)
await expectQuiet(options.write)

const results = new Map<WireRow, Result>()
const failures: string[] = []

async function measure(ring: WireRing, rows: readonly WireRow[]): Promise<void> {
  const report = (load: Load, result: Result): void => {
    const row = rows.find(each => each.load === load)
    if (row === undefined) return
    results.set(row, result)
    console.error(`${Math.round(process.uptime())} s: ${rowCells(row, result).join(' | ')}`)
  }
  try {
    await measureRing({ ring, loads: rows.map(({ load }) => load), seconds, report })
  } catch (error) {
    failures.push(`${ringTitle(ring)}: ${firstLine(error)}`)
  }
}

for (const [place, all] of tables) {
  const rows = all.filter(isSelected)
  for (const ring of new Set(rows.map(row => row.ring)))
    await measure(
      ring,
      rows.filter(row => row.ring === ring),
    )
  const [how, table] = [method(place, seconds), wireTable(rows, results)]
  console.log(`${how}; ${machine()}\n\n${table}\n`)
  if (options.write && rows.every(row => results.has(row))) recordTable(place, how, table)
}
if (failures.length > 0) {
  console.error(`not measured completely: ${failures.join('; ')}`)
  process.exitCode = 1
}
