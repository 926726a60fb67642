// Models as programs describe them.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkAmfModel } from '../../../../../src/engine/config/amf/check-model.js'
import { readAmfModel } from '../../../../../src/engine/config/amf/read-model.js'
import { describeModel, type ModelDescription } from '../../../../../src/failover/manager/model/describe-model.js'

const SHOP: ModelDescription = {
  name: 'c',
  nodes: ['n1', 'n2'],
  applications: [
    {
      name: 'shop',
      groups: [
        {
          name: 'web',
          redundancy: '2n',
          units: ['n1', 'n2'].map(node => ({
            name: `web-${node}`,
            node,
            components: [
              { name: 'server', category: 'sa_aware', commands: { instantiate: ['/usr/bin/node', 'server.js'] } },
            ],
          })),
        },
      ],
      instances: [{ name: 'site', attributes: { port: 8080, names: ['a', 'b'] } }],
    },
  ],
}

const unit = (node: string) => `safSu = web-${node} {
saAmfSUHostedByNode = ${node}
safComp = server {
saAmfCompCategory = sa_aware
saAmfCompCapability = x_active_or_y_standby
saAmfCompInstantiateCmd = /usr/bin/node
saAmfCompInstantiateCmdArgv = server.js
saAmfCompCsTypes {
work
}
}
}`

function problemsOf(description: unknown): readonly string[] {
  const reading = describeModel(description as ModelDescription)
  return 'problems' in reading ? reading.problems.map(({ message }) => message) : []
}

describe('an availability model given as an object', () => {
  it('is equivalent to the corresponding amf.conf', () => {
    const file = readAmfModel(`safAmfCluster = c {
safAmfNode = n1 {
}
safAmfNode = n2 {
}
safApp = shop {
safSg = web {
saAmfSGRedundancyModel = 2n
${unit('n1')}
${unit('n2')}
}
safSi = site {
safCsi = site {
saAmfCSTypeName = work
safCSIAttr = port {
8080
}
safCSIAttr = names {
a
b
}
}
}
}
}`)
    const described = describeModel(SHOP)
    assert.deepEqual(described, file)
    assert.ok('model' in described)
    assert.deepEqual(checkAmfModel(described.model), [])
    assert.deepEqual(describeModel(described.model), described, 'a whole model is a description, too')
  })

  it('supports every setting of the file format', () => {
    const [application] = SHOP.applications
    const [group] = application!.groups
    const described = describeModel({
      nodes: [{ name: 'n1', clusterNode: 'host1', unitFailovers: { withinMs: 5, max: 1 } }],
      applications: [
        {
          name: 'shop',
          groups: [{ ...group!, redundancy: 'nway', units: [] }],
          instances: [{ name: 'site', parts: [{ name: 'a', type: 'web' }, { name: 'b' }], rank: 2 }],
        },
      ],
    })
    assert.ok('model' in described, 'problems' in described ? described.problems[0]?.message : '')
    const { nodes, applications } = described.model
    assert.deepEqual([nodes[0]!.clusterNode, nodes[0]!.unitFailovers.max], ['host1', 1])
    const [site] = applications[0]!.instances
    assert.deepEqual([site!.rank, site!.group, site!.parts.map(part => part.type)], [2, 'web', ['web', 'work']])
  })

  it('is rejected with the reason if it is invalid', () => {
    assert.deepEqual(problemsOf(undefined), ['the model is undefined'])
    assert.deepEqual(problemsOf({}), ['the model has no nodes', 'the model has no applications'])
    assert.deepEqual(problemsOf({ ...SHOP, nodes: ['n1', 'n1'] }), ["the nodes contain the name 'n1' twice"])
    assert.deepEqual(problemsOf({ ...SHOP, nodes: 'n1' }), ['nodes of the model is "n1"'])
    assert.deepEqual(problemsOf({ ...SHOP, nodes: [null, { name: 7 }] }), ['a node is null', 'name of node 7 is 7'])
    for (const applications of [null, [null], [{ name: 'a', groups: [null], instances: [7] }], [{ groups: {} }]]) {
      assert.notDeepEqual(problemsOf({ ...SHOP, applications }), [])
    }
    const withGroup = (changes: object) => {
      const [application] = SHOP.applications
      return problemsOf({
        ...SHOP,
        applications: [{ ...application, groups: [{ ...application!.groups[0], ...changes }] }],
      })
    }
    assert.deepEqual(withGroup({ redundancy: '3n' }), ["redundancy of group web is '3n'"])
    assert.deepEqual(withGroup({ unit: [] }), ["group web has an unknown key: 'unit'"])
    assert.deepEqual(withGroup({ activeUnits: -1 }), ['activeUnits of group web is -1'])
    const withComponent = (changes: object) => {
      return withGroup({
        units: [{ name: 'u', node: 'n1', components: [{ name: 'c', category: 'local', ...changes }] }],
      })
    }
    assert.deepEqual(withComponent({}), [])
    assert.deepEqual(withComponent({ capability: 'x' }).length, 1)
    assert.deepEqual(withComponent({ category: 'x' }).length, 1)
    assert.deepEqual(withComponent({ recovery: 'x' }).length, 1)
    assert.deepEqual(withComponent({ commands: { instantiate: ['node'] } }), [
      "the path of instantiate of component c is 'node'",
    ])
    assert.deepEqual(withComponent({ commands: { start: ['/x'] } }).length, 1)
  })
})
