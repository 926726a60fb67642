// The generated summaries in docs/reference/measurements.md and README.md are current with the measured tables.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { answersTable } from '../../../bench/answers.js'
import { ANSWERS_PLACE, markdownTable, measuredText, withMeasured } from '../../../bench/page.js'
import { TABLES } from '../../../bench/tables.js'

const text = (path: string) => readFileSync(fileURLToPath(new URL(`../../../../${path}`, import.meta.url)), 'utf8')
const page = text('docs/reference/measurements.md')

function pageWith(name: string, columns: readonly string[], ...rows: readonly (readonly string[])[]): string {
  return withMeasured(`<!-- bench:${name} -->\n<!-- /bench:${name} -->\n`, name, markdownTable(columns, rows))
}

describe('the short answers', () => {
  it('in docs/reference/measurements.md are those of its tables', () => {
    assert.equal(measuredText(page, ANSWERS_PLACE), answersTable(page, '', 'all'))
  })

  it('in README.md are those of docs/reference/measurements.md', () => {
    assert.equal(
      measuredText(text('README.md'), ANSWERS_PLACE),
      answersTable(page, 'docs/reference/measurements.md', 'headlines'),
    )
  })

  it('span the ratios of three nodes, whether these miss their goals or not', () => {
    const columns = ['message', 'messages, ours/C', 'latency, ours/C']
    const rows = [
      ['64 B', '✗ 1.04 (≥ 2.5)', '1.00 (≤ 1)'],
      ['64 KiB, offload', '7.00 (≥ 6)', '0.26 (≤ 0.3)'],
      ['64 B, 1 node', '9.00', '0.10'],
    ]
    assert.match(
      answersTable(pageWith('udpu', columns, ...rows), '', 'all'),
      /\| 1\.0 to 7\.0 times as many messages a second as C, at 0\.3 to 1\.0 times the latency \|/,
    )
  })

  it('leave out what has no figures', () => {
    assert.equal(answersTable('', '', 'all').split('\n').length, 2)
    const column = 'messages of 4 KiB to three subscribers, per second'
    const unmeasured = pageWith('services', ['system', column], ['corosync-ts', '-'], ['etcd', '-'])
    assert.equal(answersTable(unmeasured, '', 'all').split('\n').length, 2)
  })
})

describe('each table', () => {
  for (const { name, places } of TABLES)
    it(`${name} has its place in docs/reference/measurements.md`, () => {
      for (const place of places) assert.notEqual(measuredText(page, place), undefined, place)
    })
})
