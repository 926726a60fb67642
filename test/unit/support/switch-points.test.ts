// The marker comments in src/ and the tables of mutations match, and each operation edits what it should.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { runInNewContext } from 'node:vm'
import { TABLE } from '../../mutations/engine/table.js'
import { BROKEN_CLEAN_STOP_RULES } from '../../sim/replica-rules/clean-stop-rules.js'
import { BROKEN_DIRECT_REPORT_RULES } from '../../sim/replica-rules/direct-report-rules.js'
import { BROKEN_DIVERGENCE_RULES } from '../../sim/replica-rules/divergence-rules.js'
import { BROKEN_JOINING_RULES } from '../../sim/replica-rules/joining-rules.js'
import { BROKEN_LEADER_RULES } from '../../sim/replica-rules/leader-rules.js'
import { BROKEN_MEMBERSHIP_RULES } from '../../sim/replica-rules/membership-rules.js'
import { BROKEN_OPERATOR_RULES } from '../../sim/replica-rules/operator-rules.js'
import { RESET_ON_JOIN } from '../../sim/replica-rules/optimistic-rules.js'
import { BROKEN_RULES as REPLICA_RULES } from '../../sim/replica-rules/rules.js'
import { BROKEN_SCENARIO_RULES } from '../../sim/replica-rules/scenario-rules.js'
import { BROKEN_VIEW_RULES } from '../../sim/replica-rules/view-rules.js'
import { SEARCH_RULES } from '../../support/availability/search/rules.js'
import { TIMED_RULES } from '../../support/coordination/timed-rules.js'
import { type Change, force, moveAfter, rewrite, set, skip, unfiltered } from '../../support/mutants/edits.js'
import { GATE_RULES } from '../../support/mutants/gate-rules.js'
import { MAINTENANCE_RULES } from '../../support/mutants/maintenance-rules.js'
import { applyChange, mutate } from '../../support/mutants/mutate.js'
import { selectMutations, TESTED_MUTATIONS } from '../../support/mutants/selection.js'
import { fileOfRule, findMarkers, parseModule } from '../../support/mutants/switch-points.js'
import { SESSION_RULES } from '../../support/sessions/rules.js'
import { WHOLE_NODE_RULES } from '../../support/whole-nodes/rules.js'
import { BROKEN_RULES as COORDINATION_RULES } from '../coordination/broken-rules.js'
import { BROKEN_RULES as MANAGER_RULES } from '../failover/manager/broken-rules.js'

const SRC = fileURLToPath(new URL('../../../../src/', import.meta.url))

/** A test file, with the parts that it imports from its folder. */
function textOfSuite(file: string): string {
  const text = readFileSync(file, 'utf8')
  const parts = Array.from(text.matchAll(/from ['"](\.\/[^'"]+)/g), ([, path]) => join(file, '..', path!))
  return [text, ...parts.map(part => readFileSync(part, 'utf8'))].join('\n')
}

describe('the mutation testing markers in src/', () => {
  const tables = [TABLE, REPLICA_RULES, BROKEN_VIEW_RULES, BROKEN_OPERATOR_RULES, MANAGER_RULES, COORDINATION_RULES]
  const changes = [
    RESET_ON_JOIN,
    ...GATE_RULES.map(({ change }) => change),
    ...[
      ...tables,
      BROKEN_JOINING_RULES,
      [
        ...BROKEN_DIVERGENCE_RULES,
        ...BROKEN_LEADER_RULES,
        ...BROKEN_DIRECT_REPORT_RULES,
        ...BROKEN_CLEAN_STOP_RULES,
      ].map(([, , change]) => ({
        change,
      })),
      BROKEN_MEMBERSHIP_RULES,
      BROKEN_SCENARIO_RULES,
      TIMED_RULES,
      SESSION_RULES,
      WHOLE_NODE_RULES,
      SEARCH_RULES,
      MAINTENANCE_RULES,
      TESTED_MUTATIONS,
    ].flatMap(table => table.map(({ change }) => change)),
  ]

  it('are exactly those that the mutations use, and each occurs once', () => {
    const used = changes
      .flat()
      .flatMap(({ rule, code }) => [rule, ...[...code.matchAll(/\$\(([\w-]+)\)/g)].map(match => match[1])])
    const marked = findMarkers(SRC, '.ts').map(({ rule }) => rule)
    assert.deepEqual(marked.sort(), [...new Set(used)].sort())
  })

  it('yield code that parses when their mutations are applied', () => {
    // The parser also rejects a private name that the class no longer has.
    for (const change of changes) assert.doesNotThrow(() => parseModule(mutate(change).source), JSON.stringify(change))
  })

  it('belong to mutations that name existing tests', () => {
    // The regression tests take their titles from the scenario files.
    const scenarios = readdirSync(new URL('../../../../test/data/scenarios/', import.meta.url))
      .join()
      .replaceAll('-', ' ')
    for (const { test } of TESTED_MUTATIONS) {
      const titles = test.file.includes('sim/regressions') ? scenarios : textOfSuite(test.file)
      assert.ok(titles.includes(test.name), test.name)
    }
  })
})

describe('the mutation test runner', () => {
  it('assigns each mutation to exactly one shard', () => {
    const all = [...TIMED_RULES, ...TESTED_MUTATIONS]
    const shares = [1, 2, 3, 4, 5].flatMap(share => selectMutations(['--share', `${share}/5`]))
    assert.deepEqual(selectMutations([]), all)
    assert.deepEqual(shares.map(each => all.indexOf(each)).sort(), [...all.keys()].sort())
  })

  it('refuses arguments that would select nothing', () => {
    for (const share of ['0/5', '6/5', '9999/9999', '3', ''])
      assert.throws(() => selectMutations(['--share', share]), /--share must be K\/N/)
    assert.throws(() => selectMutations(['no-such-rule']), /no mutation starts with the rule 'no-such-rule'/)
  })
})

describe('a source code mutation for mutation testing', () => {
  const SOURCE = `
    const out = [];
    // rule: list
    const list = [1, 2, 3].filter(n => n > 1);
    // rule: first
    out.push('first');
    // rule: loop
    for (const n of list) {
      // rule: test
      if (/* rule: low */ n < 3 && n > 0) out.push(2 * /* rule: factor */ n);
    }
    // rule: last
    out.push({
      // rule: choice
      word: list.length > 0 ? 'some' : 'none',
    }.word);
    out.join(' ');`

  const cases: readonly (readonly [string, Change, string])[] = [
    ['changes nothing if it has no edits', [], 'first 4 some'],
    ['skips a statement', skip('first'), '4 some'],
    ['moves a statement', moveAfter('first', 'last'), '4 some first'],
    ['forces the condition of an if', force('test', false), 'first some'],
    ['forces only the marked operand', force('low', true), 'first 4 6 some'],
    ['forces the condition of a conditional expression', force('choice', false), 'first 4 none'],
    ['replaces a value, whatever the precedence around it', set('factor', '$it + 1'), 'first 6 some'],
    ['removes a filter', unfiltered('list'), 'first 2 4 some'],
    ['can rewrite a statement by reusing its parts', rewrite('test', 'if (!$1) $2'), 'first 6 some'],
    ['applies nested edits', [...set('factor', '5'), ...rewrite('loop', '$it $it')], 'first 10 10 some'],
  ]
  for (const [name, change, result] of cases) {
    it(name, () => assert.equal(runInNewContext(applyChange(SOURCE, change)), result))
  }

  it('fails to apply when its marker comment is missing or duplicated', () => {
    const markers = ['a.js', 'b.js'].map(file => ({ rule: 'twice', file }))
    assert.throws(() => fileOfRule(markers, 'other'), /'other' has 0 markers/)
    assert.throws(() => fileOfRule(markers, 'twice'), /'twice' has 2 markers: a.js, b.js/)
    assert.throws(() => applyChange(SOURCE, moveAfter('first', 'other')), /'other' has no marker/)
  })

  it('fails to apply when it does not fit the marked code', () => {
    assert.throws(() => applyChange(SOURCE, force('loop', true)), /without a value/)
    assert.throws(() => applyChange(SOURCE, set('factor', '$2')), /has no \$2/)
  })
})
