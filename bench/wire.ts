// Measures rings beside the C daemon and the limit of their network. wire/ has the rows, the measurement and the chart.
// Needs root. --write records the selected rows in docs/reference/measurements.md, keeps the others, and redraws the
// chart. If a ring fails, the others are still measured, and the exit status is 1.

import { interopSkipReason } from '../test/support/testbed/testbed.js'
import { choices, firstLine, refuse, wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { expectQuiet } from './quiet.js'
import { isTrial, machine, recordChart, recordedTable, recordTable } from './record.js'
import { CHART_FILE, CHART_TITLE, throughputChart } from './wire/chart.js'
import { measureRing, method } from './wire/measure.js'
import {
  LOADS,
  type Load,
  type Result,
  ROWS,
  ringTitle,
  rowCells,
  TRANSPORT_TITLES,
  throughputs,
  WIRE_PLACE,
  type WireRow,
  wireTable,
} from './wire/rows.js'

const SECONDS = 10
const SIZES = [...new Set(ROWS.map(({ ring }) => `${ring.nodes}`))]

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
const selected = ROWS.filter(
  ({ load, ring }) => loads.includes(load) && sizes.includes(ring.nodes) && transports.includes(ring.transport),
)
if (selected.length === 0) refuse('no row has this combination of --rows, --nodes and --transport')
if (options.write && seconds !== SECONDS && !isTrial)
  refuse('--write cannot be used with --seconds, because all recorded rows share one method')
const blocker = interopSkipReason()
if (blocker) refuse(blocker)
await expectQuiet(options.write)

const results = new Map<WireRow, Result>()

function recordResults(): void {
  recordTable(WIRE_PLACE, method(seconds), wireTable(results, recordedTable(WIRE_PLACE)), 'npm run bench wire')
  const points = throughputs(recordedTable(WIRE_PLACE))
  if (points.length > 0) recordChart(CHART_FILE, CHART_TITLE, throughputChart(points))
}

const failures: string[] = []
for (const ring of new Set(selected.map(row => row.ring))) {
  const rows = selected.filter(row => row.ring === ring)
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
  if (options.write && results.size > 0) recordResults()
}
console.log(`${method(seconds)}; ${machine()}\n\n${wireTable(results)}`)
if (failures.length > 0) {
  console.error(`not measured completely: ${failures.join('; ')}`)
  process.exitCode = 1
}
