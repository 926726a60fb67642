// The examples of docs/reference/availability.md: they are right, and mean the same.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { unfencedNodes } from '../../../../../src/engine/config/amf/fencing-declaration.js'
import { loadAmfModel, type ModelSource } from '../../../../../src/failover/agent/model-source.js'
import { exampleOf } from '../../../../support/tools/page-examples.js'

const PAGE = 'docs/reference/availability.md'

describe('the example availability models in the manual', () => {
  for (const form of ['model', 'short']) {
    it(`are equivalent as a file and as an object (example "${form}")`, async () => {
      const program = exampleOf(PAGE, `${form}-object`).replace(' as const', '')
      const given: ModelSource[] = []
      const cluster = { availability: ({ model }: { model: ModelSource }) => given.push(model) }
      await new Function('cluster', `return (async () => {${program}\n})()`)(cluster)
      assert.deepEqual(loadAmfModel(given[0]!, assert.fail), loadAmfModel(exampleOf(PAGE, `${form}-file`), assert.fail))
    })
  }

  it('say how a lost node is stopped, and use fence agents for a shared disk', () => {
    const guides = ['floating-address', 'stateful-failover'].map(name => exampleOf(`docs/how-to/${name}.md`, 'service'))
    for (const text of [...guides, exampleOf(PAGE, 'short-file'), exampleOf(PAGE, 'model-file')])
      assert.deepEqual(unfencedNodes(loadAmfModel(text)), [])
    for (const recipe of ['db', 'files', 'agents']) {
      const { nodes } = loadAmfModel(exampleOf('docs/how-to/failover-recipes.md', recipe))
      assert.deepEqual(
        nodes.map(({ fence }) => fence?.path),
        Array(2).fill('/usr/sbin/fence_ipmilan'),
      )
    }
  })

  it('yield a parsed model that can be loaded again unchanged', () => {
    const model = loadAmfModel(exampleOf('docs/how-to/failover-recipes.md', 'agents'))
    assert.deepEqual(loadAmfModel(model), model)
  })

  it('are refused with an error that names the field if the object form has a wrong field', () => {
    const withComponent = (component: object) => () =>
      loadAmfModel({ services: [{ name: 's', nodes: ['n1'], components: [{ name: 'c', ...component }] }] })
    assert.throws(withComponent({ run: ['/a'], stopTimeout: 1 }), /c has an unknown key: 'stopTimeout' .*stopTimeoutMs/)
    assert.throws(withComponent({ run: '/a' }), /run of component c has the wrong type \(write a list of strings\)/)
    assert.throws(withComponent({ run: ['/a'], parameters: {} }), /parameters of component c has no effect without ocf/)
  })
})
