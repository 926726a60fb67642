// The examples of docs/amf-conf.md: they are right, and mean the same.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkAmfModel } from '../../../../../src/engine/config/amf/check-model.js'
import { readAmfModel } from '../../../../../src/engine/config/amf/read-model.js'
import { describeModel, type ModelDescription } from '../../../../../src/library/availability/manager/describe-model.js'
import { exampleOf } from '../../../../support/tools/page-examples.js'

const PAGE = 'docs/amf-conf.md'

describe('the application in the manual', () => {
  it('is the same as a file and as an object', async () => {
    const file = readAmfModel(exampleOf(PAGE, 'model-file'))
    assert.ok('model' in file, 'problems' in file ? file.problems[0]?.message : '')
    assert.deepEqual(file.warnings, [])
    assert.deepEqual(checkAmfModel(file.model), [])
    const program = exampleOf(PAGE, 'model-object').replace(' as const', '')
    const given: ModelDescription[] = []
    const cluster = { availability: ({ model }: { model: ModelDescription }) => given.push(model) }
    await new Function('cluster', `return (async () => {${program}\n})()`)(cluster)
    assert.deepEqual(describeModel(given[0]!), file)
  })
})
