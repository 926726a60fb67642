// How benchmarks write tables into a page, and read them back.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { figureTable, markdownTable, measuredTable, measuredText, withKept, withMeasured } from '../../../bench/page.js'

const OLD = markdownTable(['size', 'ours'], [['64 B', '1']])
const PAGE = `# Title\n\n<!-- bench:one -->\n${OLD}\n<!-- /bench:one -->\n\nText.\n\n<!-- bench:two -->\n<!-- /bench:two -->\n`

describe('a newly measured benchmark table', () => {
  it('replaces the old table, and changes nothing else on the page', () => {
    const page = withMeasured(PAGE, 'one', '| new |\n')
    assert.equal(page, PAGE.replace(OLD, '| new |'))
  })

  it('is inserted into an empty placeholder', () => {
    assert.equal(measuredText(withMeasured(PAGE, 'two', '| new |'), 'two'), '| new |')
  })

  for (const [what, page] of [
    ['without its placeholder', '# Title\n'],
    ['without its end marker', '<!-- bench:one -->\n| 1 |\n'],
    ['whose end marker precedes its start marker', '<!-- /bench:one -->\n<!-- bench:one -->\n'],
  ] as const)
    it(`cannot be written to a page ${what}`, () => {
      assert.throws(() => withMeasured(page, 'one', '| new |'), /no place <!-- bench:one -->/)
    })
})

describe('a benchmark table that could not be measured', () => {
  it('keeps its old figures, with a single note that they are from an earlier run', () => {
    const once = withKept(PAGE, 'one')
    assert.match(measuredText(once, 'one')!, /^\*Figures of an earlier run.*\*\n\n/)
    assert.ok(measuredText(once, 'one')!.endsWith(OLD))
    assert.equal(withKept(once, 'one'), once)
  })

  it('gets no note about earlier figures if it has none', () => {
    assert.equal(withKept(PAGE, 'two'), PAGE)
    assert.equal(withKept(PAGE, 'three'), PAGE)
    const unmeasured = withMeasured(PAGE, 'two', '*Not measured yet.*')
    assert.equal(withKept(unmeasured, 'two'), unmeasured)
  })

  it('loses its note about earlier figures at the next measurement', () => {
    assert.equal(withMeasured(withKept(PAGE, 'one'), 'one', OLD), PAGE)
  })
})

describe('the figures on the performance page', () => {
  it('can be looked up by row and column', () => {
    const page = withMeasured(PAGE, 'one', `\`command\`: machine.\n\n${OLD}\n\n| another |`)
    assert.equal(measuredTable(page, 'one').get('64 B')?.get('ours'), '1')
  })

  it('are empty if the table or its placeholder is missing', () => {
    assert.equal(measuredTable(PAGE, 'two').size, 0)
    assert.equal(measuredTable(PAGE, 'three').size, 0)
  })
})

describe('a table of measurements', () => {
  for (const [cell, rounded] of [
    ['154512', '155000'],
    ['13.08', '13.1'],
    ['999.7', '1000'],
    ['4.996 (1778 MB)', '5.00 (1780 MB)'],
    ['0.056 / 0.80 / 7', '0.056 / 0.80 / 7'],
    ['corosync 1.4.1234', 'corosync 1.4.1234'],
  ] as const)
    it(`shows ${cell} as ${rounded}, and rounds no title`, () => {
      assert.equal(figureTable(['mtu', '8982'], [['8982', cell]]), markdownTable(['mtu', '8982'], [['8982', rounded]]))
    })
})
