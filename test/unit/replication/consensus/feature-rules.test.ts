import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import {
  FEATURE_LEVEL,
  type FeatureRule,
  hasRule,
  RULE_LEVELS,
} from '../../../../src/replication/consensus/feature-rules.js'

const SRC = new URL('../../../../../src/', import.meta.url)
const RULES = Object.keys(RULE_LEVELS) as FeatureRule[]
const LEVEL = String.raw`[\w.#?]*(?:[lL]evel|_LEVELS?(?:\.\w+)?)\b`
const OPERATOR = ' (?:[<>]=?|[=!]==) '
const COMPARISON = new RegExp(String.raw`${LEVEL}\)*${OPERATOR}(?!undefined|')|${OPERATOR}\(*${LEVEL}(?![.(])`)
/** These files compare the instantiation levels of components. */
const OTHER_LEVELS = /failover\/.*\/(dependencies|lifecycle|model-diff|program-trial)\.ts$/

const sources = readdirSync(SRC, { recursive: true, encoding: 'utf8' })
  .filter(name => /^(?!base|engine|runtime|daemon)\w+\/.*(?<!feature-rules)\.ts$/.test(name))
  .map(name => ({ name, text: readFileSync(new URL(name, SRC), 'utf8') }))

describe("the behaviours that depend on the cluster's feature level (its agreed protocol version)", () => {
  it('are unchanged for the levels of earlier releases', () => {
    const counts = [0, 1, 4, 5, 6].map(level => RULES.filter(rule => hasRule(level, rule)).length)
    assert.deepEqual(counts, [0, 0, 16, 40, 53])
  })

  it('are all enabled at the level of this release', () => {
    assert.deepEqual(
      RULES.filter(rule => !hasRule(FEATURE_LEVEL, rule)),
      [],
    )
  })

  it('are each checked somewhere in the source code', () => {
    assert.deepEqual(
      RULES.filter(rule => !sources.some(({ text }) => text.includes(`'${rule}'`))),
      [],
    )
  })

  it('are defined in one place, and no other code compares feature levels', () => {
    for (const sample of ['this.#level >= 5', '(a.level ?? BASE_LEVEL) < b', 'x === RULE_LEVELS.sessions'])
      assert.match(sample, COMPARISON)
    const found = sources.flatMap(({ name, text }) =>
      text
        .split('\n')
        .filter(line => /level/i.test(line) && !line.includes('levelRank(') && COMPARISON.test(line))
        .filter(line => !OTHER_LEVELS.test(name) || /featureLevel|_LEVEL/.test(line))
        .map(line => `${name}: ${line.trim()}`),
    )
    assert.deepEqual(found, [])
  })
})
