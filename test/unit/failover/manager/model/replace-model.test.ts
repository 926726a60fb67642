// Replacing the model while applications run.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readAmfModel } from '../../../../../src/engine/config/amf/read-model.js'
import { overviewOfAmf } from '../../../../../src/failover/manager/explanations/overview.js'
import { AmfWorld } from '../../../../support/availability/amf-world.js'

const SECOND_MS = 1000

/** Groups by name, each with the level of its components, which stands for anything that can differ. */
function modelOf(groups: Readonly<Record<string, number>>, nodes = ['n1', 'n2']) {
  const unit = (name: string, node: string, level: number) => `safSu = ${name}-${node} {
saAmfSUHostedByNode = ${node}
safComp = c {
saAmfCompCategory = sa_aware
saAmfCompCapability = x_active_or_y_standby
saAmfCompInstantiationLevel = ${level}
saAmfCompCsTypes {
t
}
}
}`
  const group = ([name, level]: readonly [string, number]) => `safSg = ${name} {
saAmfSGRedundancyModel = 2n
${nodes.map(node => unit(name, node, level)).join('\n')}
}
safSi = ${name}-work {
saAmfSIProtectedbySG = ${name}
safCsi = p {
saAmfCSTypeName = t
}
}`
  const reading = readAmfModel(`safAmfCluster = c {
${nodes.map(node => `safAmfNode = ${node} {\n}`).join('\n')}
safApp = a {
${Object.entries(groups).map(group).join('\n')}
}
}`)
  assert.ok('model' in reading)
  return reading.model
}

function started(groups: Readonly<Record<string, number>>): AmfWorld {
  const world = new AmfWorld(modelOf(groups))
  world.join()
  world.run(SECOND_MS)
  world.log.length = 0
  return world
}

describe('replacing the availability model', () => {
  it('keeps unchanged components running, and starts new ones', () => {
    const world = started({ old: 0 })
    assert.ok(world.submit({ do: 'replace', model: modelOf({ old: 0, new: 0 }) }).isDone)
    world.run(SECOND_MS)
    assert.deepEqual(
      world.log.filter(line => line.startsWith('old')),
      [],
    )
    assert.equal(world.activeUnits('old-work'), 'old-n1')
    assert.match(world.activeUnits('new-work'), /^new-n[12]$/)
    assert.equal(world.manager.state!.next, undefined)
  })

  it('first stops the components that were removed or changed', () => {
    const world = started({ gone: 0, other: 0, same: 0 })
    world.submit({ do: 'administer', operation: 'lock', name: 'safSu=same-n2,safSg=same,safApp=a' })
    world.run(SECOND_MS)
    world.log.length = 0
    world.submit({ do: 'replace', model: modelOf({ other: 1, same: 0 }) })
    world.handOver()
    world.run(SECOND_MS)
    assert.equal(world.activeUnits('gone-work'), '')
    const own = world.log.filter(line => line.startsWith('other-n1'))
    assert.deepEqual(own.slice(0, 4), [
      'other-n1/c p quiesced',
      'other-n1/c p none',
      'other-n1/c terminate',
      'other-n1/c instantiate',
    ])
    assert.match(world.activeUnits('other-work'), /^other-n[12]$/)
    assert.equal(world.activeUnits('same-work'), 'same-n1')
    assert.ok(!world.log.some(line => line.startsWith('same')))
    const { admin, model } = world.manager.state!
    assert.deepEqual([...admin.values()], ['locked'])
    assert.deepEqual(
      model.applications[0]!.groups.map(({ name }) => name),
      ['other', 'same'],
    )
    // Events about removed entities stay in the history.
    assert.ok(overviewOfAmf(world.manager.state!).events.some(({ text }) => text.includes('gone')))
  })

  it('waits for a lost node that may still run components of the old model', () => {
    const world = started({ g: 0 })
    world.cutOff('n1')
    world.submit({ do: 'replace', model: modelOf({ g: 1 }) })
    world.run(SECOND_MS)
    assert.ok(world.manager.state!.next)
    world.run(6 * SECOND_MS)
    assert.equal(world.manager.state!.next, undefined)
    assert.equal(world.activeUnits('g-work'), 'g-n2')
  })
})
