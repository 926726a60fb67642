// The figures and the chart of README.md are those of the tables in docs/reference/performance.md.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { README_PLACES, readmeFigures } from '../../../bench/answers.js'
import {
  ANSWERS_PLACE,
  markdownTable,
  measuredTable,
  measuredText,
  PERFORMANCE_PAGE,
  roundFigures,
  withMeasured,
} from '../../../bench/page.js'
import { methodLine, provenanceIn, RUN } from '../../../bench/provenance.js'
import { CHART_FILE, sickChart } from '../../../bench/sick/chart.js'
import { TABLES } from '../../../bench/tables.js'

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

  for (const [what, pattern, other] of [
    ['run', /run of \d+/, 'run of 1999'],
    ['commit', /commit \w+/, 'commit 00000000'],
    ['machine', /Linux /, 'Linux 0.'],
  ] as const)
    it(`is not regenerated if the benchmark tables that it quotes do not come from the same ${what}`, () => {
      for (const place of README_PLACES) {
        const mixed = withMeasured(page, place, measuredText(page, place)!.replace(pattern, other))
        assert.throws(() => readmeFigures(mixed), /is from another run/, place)
      }
    })

  it('is not regenerated if a benchmark table lacks a row that it quotes', () => {
    const partial = page.replace(/^\| 64 clients: writes.*\n/m, '')
    assert.throws(() => readmeFigures(partial), /has no figure for '64 clients: writes/)
  })
})

describe('the chart of the faulty-node benchmark', () => {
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

  it('has no figure with more than three significant digits', () => {
    const rows = places.flatMap(place => [...measuredTable(page, place).values()])
    for (const cell of rows.flatMap(row => [...row.values()].slice(1))) assert.equal(cell, roundFigures(cell))
  })

  it('names the software versions above each table', () => {
    assert.match(methodLine('once', []), VERSIONS)
    assert.equal(provenanceIn(methodLine('once; twice', []))?.run, RUN)
    for (const place of places) assert.match(measuredText(page, place)!, VERSIONS, place)
  })
})
