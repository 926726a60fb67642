// How benchmarks write tables into a page, and read them back.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { besideGoal } from '../../../bench/goals.js'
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

describe('a figure beside its goal', () => {
  it('is marked when it misses it', () => {
    assert.equal(besideGoal(2.4949, { least: 2.5 }), '✗ 2.49 (≥ 2.5)')
    assert.equal(besideGoal(2.4951, { least: 2.5 }), '2.50 (≥ 2.5)')
    assert.equal(besideGoal(1.11, { most: 1.1 }), '✗ 1.11 (≤ 1.1)')
    assert.equal(besideGoal(1.104, { most: 1.1 }), '1.10 (≤ 1.1)')
  })

  it('may have a unit', () => {
    assert.equal(besideGoal(65.4, { most: 65 }, '65 MB'), '65 MB (≤ 65)')
    assert.equal(besideGoal(66, { most: 65 }, '66 MB'), '✗ 66 MB (≤ 65)')
  })

  it('stands alone where there is none', () => {
    assert.equal(besideGoal(3), '3.00')
  })
})
