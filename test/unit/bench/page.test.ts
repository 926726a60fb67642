// How benchmarks write tables into a page, and read them back.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { markdownTable, measuredTable, measuredText, withKept, withMeasured } from '../../../bench/page.js'

const OLD = markdownTable(['size', 'ours'], [['64 B', '1']])
const PAGE = `# Title\n\n<!-- bench:one -->\n${OLD}\n<!-- /bench:one -->\n\nText.\n\n<!-- bench:two -->\n<!-- /bench:two -->\n`

describe('a table that was measured', () => {
  it('takes the place of the old one, and changes nothing else', () => {
    const page = withMeasured(PAGE, 'one', '| new |\n')
    assert.equal(page, PAGE.replace(OLD, '| new |'))
  })

  it('goes into an empty place', () => {
    assert.equal(measuredText(withMeasured(PAGE, 'two', '| new |'), 'two'), '| new |')
  })

  for (const [what, page] of [
    ['without its place', '# Title\n'],
    ['without the end of its place', '<!-- bench:one -->\n| 1 |\n'],
    ['with the end before the beginning', '<!-- /bench:one -->\n<!-- bench:one -->\n'],
  ] as const)
    it(`is refused by a page ${what}`, () => {
      assert.throws(() => withMeasured(page, 'one', '| new |'), /no place <!-- bench:one -->/)
    })
})

describe('a table that could not be measured', () => {
  it('keeps its figures, and the page says so once', () => {
    const once = withKept(PAGE, 'one')
    assert.match(measuredText(once, 'one')!, /^\*Figures of an earlier run.*\*\n\n/)
    assert.ok(measuredText(once, 'one')!.endsWith(OLD))
    assert.equal(withKept(once, 'one'), once)
  })

  it('says nothing about figures where there are none', () => {
    assert.equal(withKept(PAGE, 'two'), PAGE)
    assert.equal(withKept(PAGE, 'three'), PAGE)
    const unmeasured = withMeasured(PAGE, 'two', '*Not measured yet.*')
    assert.equal(withKept(unmeasured, 'two'), unmeasured)
  })

  it('loses the remark with the next figures', () => {
    assert.equal(withMeasured(withKept(PAGE, 'one'), 'one', OLD), PAGE)
  })
})

describe('the figures of a page', () => {
  it('are found by row and column', () => {
    const page = withMeasured(PAGE, 'one', `\`command\`: machine.\n\n${OLD}\n\n| another |`)
    assert.equal(measuredTable(page, 'one').get('64 B')?.get('ours'), '1')
  })

  it('are none without a table or a place', () => {
    assert.equal(measuredTable(PAGE, 'two').size, 0)
    assert.equal(measuredTable(PAGE, 'three').size, 0)
  })
})
