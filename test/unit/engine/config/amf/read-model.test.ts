// The configuration of the availability manager, as amf.conf has it.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { AmfModel } from '../../../../../src/engine/config/amf/model.js'
import { readAmfModel } from '../../../../../src/engine/config/amf/read-model.js'

const component = (name: string, more = '') => `
        safComp = ${name} {
          saAmfCompCategory = sa_aware
          saAmfCompCapability = x_active_or_y_standby
          saAmfCompNumMaxActiveCsi=2
          saAmfCompInstantiateCmd = start
          saAmfCompInstantiateCmdArgv = --name  ${name}
          saAmfCompCsTypes {
            ${name}
          }
          saAmfCompCmdEnv {
            PORT=80
          }
          saAmfCompRecoveryOnError = component_restart
          safHealthcheckKey = alive {
            saAmfHealthcheckPeriod = 100
            saAmfHealthcheckMaxDuration = 350
          }
          ${more}
        }`

const unit = (name: string, more = '') => `
      safSu = ${name} {
        saAmfSUHostedByNode = left
        saAmfSUNumComponents=2
        ${component('web')}
        ${component('store')}
        ${more}
      }`

const instance = (name: string, more = '') => `
    safSi = ${name} {
      saAmfSINumCSIs = 2
      safCsi = ${name}-web {
        saAmfCSTypeName = web
        safCSIAttr = hosts {
          a.example
          b.example
        }
      }
      safCsi = ${name}-store {
        saAmfCSTypeName = store
        saAmfCsiDependencies {
          saAmfCSIDependency=${name}-web
        }
      }
      ${more}
    }`

const file = ({ cluster = '', application = '', group = '', instances = instance('shop') + instance('blog') } = {}) => `
# Two units, and work for both
safAmfCluster = tests {
  saAmfClusterStartupTimeout=3000
  ${cluster}
  safAmfNode = left {
    saAmfNodeClmNode=alpha
    saAmfNodeSuFailOverProb=2000
    saAmfNodeSuFailoverMax=2
  }
  safApp = site {
    clccli_path=/opt/site
    ${application}
    safSg = servers {
      saAmfSGRedundancyModel=nplusm
      saAmfSGMaxActiveSIsperSUs=0
      ${group}
      ${unit('one')}
      ${unit('two')}
    }
    ${instances}
    safCSType = web {
      safAmfCSAttrName = hosts
      safAmfCSAttrName = port
    }
  }
}
`

function modelOf(text: string): AmfModel {
  const reading = readAmfModel(text)
  assert.ok('model' in reading, 'problems' in reading ? reading.problems[0]?.message : '')
  return reading.model
}

function problemsOf(text: string): readonly string[] {
  const reading = readAmfModel(text)
  return 'model' in reading ? [] : reading.problems.map(({ line, message }) => `${line}: ${message}`)
}

describe('the amf.conf parser', () => {
  it('reads applications with their service groups, units, components and instances (AMF-1)', () => {
    const { name, startupTimeoutMs, nodes, applications } = modelOf(file())
    assert.deepEqual([name, startupTimeoutMs], ['tests', 3000])
    assert.deepEqual(
      nodes.map(({ clusterNode, unitFailovers }) => [clusterNode, unitFailovers]),
      [['alpha', { withinMs: 2000, max: 2 }]],
    )
    const [{ groups, instances }] = applications as [AmfModel['applications'][number]]
    const [{ redundancy, units, maxActive }] = groups as [(typeof groups)[number]]
    assert.deepEqual([redundancy, maxActive], ['nplusm', Number.POSITIVE_INFINITY])
    assert.deepEqual(
      units.map(({ components }) => components.map(each => each.name)),
      [
        ['web', 'store'],
        ['web', 'store'],
      ],
    )
    const [web] = units[0]!.components
    assert.deepEqual(web!.commands.instantiate, {
      path: '/opt/site/start',
      arguments: ['--name', 'web'],
      timeoutMs: 10_000,
    })
    assert.deepEqual([web!.types, web!.environment, web!.maxActive], [['web'], { PORT: '80' }, 2])
    assert.deepEqual(web!.healthchecks, [{ key: 'alive', periodMs: 100, maxDurationMs: 350 }])
    assert.deepEqual(
      instances.map(({ group, parts }) => [group, parts.map(part => part.name)]),
      [
        ['servers', ['shop-web', 'shop-store']],
        ['servers', ['blog-web', 'blog-store']],
      ],
    )
    assert.deepEqual(instances[0]!.parts[0]!.attributes, { hosts: ['a.example', 'b.example'] })
    assert.deepEqual(instances[0]!.parts[1]!.dependencies, ['shop-web'])
  })

  describe('given a component that is limited to one assignment while its service group allows more,', () => {
    const text = file({ group: 'saAmfSGMaxStandbySIsperSUs=3' })
      .replace('ActiveSIsperSUs=0', 'ActiveSIsperSUs=2')
      .replaceAll('ActiveCsi=2', 'ActiveCsi=1\nsaAmfCompNumMaxStandbyCsi=1')
    const limitsOf = (source: string) => {
      const { maxActive, maxStandby } = modelOf(source).applications[0]!.groups[0]!.units[1]!.components[0]!
      return [maxActive, maxStandby]
    }

    it("uses the group's limits, with a warning", () => {
      assert.deepEqual(limitsOf(text), [2, 3])
      const reading = readAmfModel(text)
      assert.ok('warnings' in reading)
      assert.match(reading.warnings[0]!.message, /overrides the limit of 1 of component web in one/)
    })

    for (const [reason, from, to] of [
      ['the group has enough active service units', 'nplusm', 'nplusm\nsaAmfSGNumPrefActiveSUs=2'],
      ['the group has no limit', 'ActiveSIsperSUs=2', 'ActiveSIsperSUs=0'],
      ['the group does not use N+M redundancy', 'nplusm', '2n'],
      ["the component's capability model also allows only one", 'x_active_or', 'one_active_or'],
    ] as const) {
      it(`keeps the component's limits if ${reason}`, () =>
        assert.deepEqual(limitsOf(text.replaceAll(from, to)), [1, 1]))
    }
  })

  it('accepts indented comments, and booleans written as words or digits (AMF-2)', () => {
    for (const [text, expected] of [
      ['true', true],
      ['1', true],
      ['False', false],
      ['0', false],
    ] as const) {
      const lines = file({ group: `   # indented\n saAmfSGAutoRepair=${text}` })
      const { applications } = modelOf(lines.replace('saAmfSUNumComponents=2', `saAmfSUFailover=${text}`))
      const [group] = applications[0]!.groups
      assert.deepEqual([group!.isRepaired, group!.units[0]!.failsWhole], [expected, expected])
    }
  })

  it('only warns of a wrong saAmfSUNumComponents, as found in old files', () => {
    const reading = readAmfModel(file().replace('saAmfSUNumComponents=2', 'saAmfSUNumComponents=1'))
    assert.ok('model' in reading)
    assert.deepEqual(
      reading.warnings.map(({ message }) => message),
      ['saAmfSUNumComponents is 1, and there are 2'],
    )
  })

  it('reports the line number of each error (AMF-2)', () => {
    assert.deepEqual(problemsOf(file({ cluster: 'saAmfClusterStartupTimeOut=1' })), [
      "5: unknown key: 'saAmfClusterStartupTimeOut'",
    ])
    assert.deepEqual(problemsOf(file({ cluster: 'saAmfClusterStartupTimeout=1' })), [
      '5: saAmfClusterStartupTimeout appears twice',
    ])
    assert.deepEqual(problemsOf(file({ group: 'saAmfSGNumPrefActiveSUs=many' })), [
      "17: saAmfSGNumPrefActiveSUs is not a whole number of at least 1: 'many'",
    ])
    assert.deepEqual(problemsOf(file({ cluster: 'what is this' })), ["5: 'what ...' is not an attribute"])
    assert.deepEqual(problemsOf(`${file()}}`), [`${file().split('\n').length}: unexpected closing brace`])
    assert.deepEqual(problemsOf(file().trimEnd().slice(0, -1)), ["3: 'safAmfCluster = tests' has no closing brace"])
    assert.deepEqual(problemsOf(''), ['0: the file has no service and no cluster'])
  })

  it('requires a service instance to name its service group if there are several (AMF-3)', () => {
    const other = 'safSg = spare {\nsaAmfSGRedundancyModel=noredundancy\n}'
    assert.deepEqual(
      problemsOf(file({ application: other })).map(line => line.replace(/^\d+: /, '')),
      ['saAmfSIProtectedbySG is missing in safSi = shop', 'saAmfSIProtectedbySG is missing in safSi = blog'],
    )
  })

  it('rejects unknown references, dependency cycles and incompatible components', () => {
    const wrong: readonly (readonly [string, RegExp])[] = [
      [
        file().replace('saAmfSUHostedByNode = left', 'saAmfSUHostedByNode = right'),
        /refers to an unknown safAmfNode: 'right'/,
      ],
      [file({ instances: instance('shop', 'saAmfSIProtectedbySG=others') }), /refers to an unknown safSg: 'others'/],
      [
        file({ instances: instance('shop', 'safRankedSu = three {\nsaAmfRank=1\n}') }),
        /refers to an unknown safSu: 'three'/,
      ],
      [file({ instances: instance('shop', 'safDepend = bank {\n}') }), /refers to an unknown safSi: 'bank'/],
      [file().replace('saAmfCSTypeName = store', 'saAmfCSTypeName = disk'), /supports the type 'disk'/],
      [
        file({ instances: instance('a', 'safDepend = b {\n}') + instance('b', 'safDepend = a {\n}') }),
        /dependency cycle: a, b, a$/,
      ],
      [
        file().replace('saAmfCompCategory = sa_aware', 'saAmfCompCategory=proxied\nsaAmfCompProxyCsi=speak'),
        /saAmfCompProxyCsi of safComp = web refers to an unknown safCsi: 'speak'/,
      ],
      [file().replace('=nplusm', '=nway'), /x_active_or_y_standby, which does not fit nway/],
      [file().replace('clccli_path=/opt/site', ''), /saAmfCompInstantiateCmd is a relative path: 'start'/],
    ]
    for (const [text, expected] of wrong) assert.match(problemsOf(text)[0] ?? 'nothing', expected)
  })
})
