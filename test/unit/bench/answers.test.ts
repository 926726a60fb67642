// The figures and the chart of README.md are those of the tables in docs/reference/performance.md.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { ANSWERS, readmeFigures } from '../../../bench/answers.js'
import { ANSWERS_PLACE, markdownTable, measuredText, PERFORMANCE_PAGE, withMeasured } from '../../../bench/page.js'
import { methodLine } from '../../../bench/provenance.js'
import { CHART_FILE, sickChart } from '../../../bench/sick/chart.js'
import { TABLES } from '../../../bench/tables.js'
import { ROWS, wireTable } from '../../../bench/wire/rows.js'

const text = (path: string): string => readFileSync(new URL(`../../../../${path}`, import.meta.url), 'utf8')
const [page, readme] = [text(PERFORMANCE_PAGE), text('README.md')]

describe('README.md', () => {
  it('quotes the same figures as the benchmark tables', () => {
    assert.equal(measuredText(readme, ANSWERS_PLACE), readmeFigures(page))
  })

  it('has no time, rate or ratio outside its generated benchmark table', () => {
    const prose = withMeasured(readme, ANSWERS_PLACE, '').replace(/```.*?```/gs, '')
    assert.equal(prose.match(/[\d.]*\d (%|(ms|µs|s|MB|times|a second)\b)/g), null)
  })

  it('quotes only rows that a benchmark measures', () => {
    const results = new Map(ROWS.wire.map(row => [row, { c: { value: 1 }, ours: { value: 2 } }]))
    const figures = readmeFigures(withMeasured(page, 'wire', wireTable(ROWS.wire, results)))
    for (const { title } of ANSWERS) assert.ok(figures.includes(title), title)
    assert.match(figures, /\| 2\.00 MB \| C daemon: 1\.00 MB \|/)
  })
})

describe('the chart of the sick-node benchmark', () => {
  it('shows the recorded figures, with none missing', () => {
    assert.equal(text(CHART_FILE), sickChart(page))
    assert.doesNotMatch(sickChart(page), /not measured/)
  })

  it('draws bars in proportion to the times', () => {
    const table = markdownTable(
      ['fault', 'C daemon', 'our daemon'],
      [['`freeze`, 3 nodes', '- / 900 ms / 1', '- / 2700 ms / 1']],
    )
    assert.match(sickChart(withMeasured(page, 'sick', table)), /width="270".*>2\.7 s<[\s\S]*width="90".*>900 ms</)
  })
})

describe('the performance page', () => {
  const places = TABLES.flatMap(table => table.places)
  const VERSIONS = /corosync-ts \d+\.\d+\.\d+.*commit \w+.*Node\.js \d+/

  it('has exactly the tables that `npm run bench` measures', () => {
    assert.deepEqual(page.match(/(?<=<!-- bench:)\S+/g)?.sort(), places.toSorted())
  })

  it('names the software versions above each table', () => {
    assert.match(methodLine('once', []), VERSIONS)
    for (const place of places) assert.match(measuredText(page, place)!, VERSIONS, place)
  })
})
