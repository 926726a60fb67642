// The table, chart and summary that compare rings with the limit of their network.

import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { answersTable } from '../../../bench/answers.js'
import { MEASUREMENTS_PAGE, measuredTable } from '../../../bench/page.js'
import { CHART_FILE, throughputChart } from '../../../bench/wire/chart.js'
import { ROWS, rowCells, throughputs, WIRE_PLACE, wireTable } from '../../../bench/wire/rows.js'

const row = (load: string, nodes: number) =>
  ROWS.find(each => each.load === load && each.ring.nodes === nodes && each.ring.transport === 'knet')!
const result = (c: number, ours: number, limit: number) => ({ c: { value: c }, ours: { value: ours }, limit })
const pageOf = (table: string) => `<!-- bench:wire -->\n${table}\n<!-- /bench:wire -->\n`
const parse = (table: string) => measuredTable(pageOf(table), WIRE_PLACE)
const TABLE = wireTable(
  new Map([
    [row('one', 3), result(6, 9, 12)],
    [row('one', 16), result(0.5, 2, 2)],
  ]),
)

describe('the table beside the limit', () => {
  it('has a distinct title for each row', () => {
    assert.equal(parse(wireTable(new Map(ROWS.map(each => [each, result(1, 2, 3)])))).size, ROWS.length)
  })

  it('checks each goal against its own reference', () => {
    assert.deepEqual(rowCells(row('one', 3), result(6, 9, 12)).slice(-2), ['1.50', '✗ 0.75 (≥ 0.8)'])
    assert.deepEqual(rowCells(row('all', 3), result(6, 9, 12)).slice(-2), ['1.50 (≥ 1)', '0.75'])
  })

  it('shows a note, and no ratio to a ring that delivered nothing', () => {
    const cells = rowCells(row('all', 16), { ...result(0, 1, 2), c: { value: 0, note: 'members lost' } })
    assert.deepEqual(cells.slice(2), ['0.00 (members lost)', '1.00', '2.00', '-', '0.50'])
  })

  it('replaces the rows that were measured again, and keeps the others', () => {
    const table = wireTable(new Map([[row('one', 3), result(6, 11, 12)]]), parse(TABLE))
    assert.deepEqual(
      throughputs(parse(table)).map(({ ours }) => ours),
      [11, 2],
    )
  })

  it('is summarised in shares of the limit', () => {
    const cold = wireTable(
      new Map([
        [row('start', 3), result(6, 9, 12)],
        [row('start', 16), result(0.5, 2, 2)],
      ]),
    )
    assert.match(
      answersTable(pageOf(cold), '', 'all'),
      /75 \/ 100 % with 3 \/ 16 nodes at 100 \/ 20 Mbit\/s; C 50 \/ 25 %/,
    )
  })
})

describe('the chart of throughput', () => {
  it('draws each figure at its share of the limit', () => {
    const svg = throughputChart(throughputs(parse(TABLE)))
    const heights = (pattern: RegExp) => [...svg.matchAll(pattern)].map(([, y]) => y)
    const [, quarter, half, threeQuarters, limit] = heights(/<path d="M\d+ (\d+)H/g)
    assert.deepEqual(heights(/cy="(\d+)"/g), [threeQuarters, limit, half, quarter])
  })

  it('in the documentation shows the recorded figures', () => {
    const root = new URL('../../../../', import.meta.url)
    const points = throughputs(measuredTable(readFileSync(new URL(MEASUREMENTS_PAGE, root), 'utf8'), WIRE_PLACE))
    const image = new URL(CHART_FILE, root)
    assert.equal(existsSync(image) && readFileSync(image, 'utf8'), points.length > 0 && throughputChart(points))
  })
})
