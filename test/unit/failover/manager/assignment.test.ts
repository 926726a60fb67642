// Which unit does which work: the redundancy models, and what stays when a unit fails.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Component, ServiceGroup, ServiceInstance } from '../../../../src/engine/config/amf/model.js'
import { readAmfModel } from '../../../../src/engine/config/amf/read-model.js'
import { type InstanceAssignment, planAssignments } from '../../../../src/failover/manager/assignment.js'

interface Site {
  readonly group: ServiceGroup
  readonly instances: readonly ServiceInstance[]
}

interface SiteOptions {
  readonly units: number
  readonly work: number
  readonly capability?: Component['capability']
  readonly instance?: string
}

function site(
  groupLines: string,
  { units, work, capability = 'x_active_or_y_standby', instance = '' }: SiteOptions,
): Site {
  const names = (count: number, letter: string) => Array.from({ length: count }, (_, i) => `${letter}${i + 1}`)
  const reading = readAmfModel(`safAmfCluster = c {
safAmfNode = n {
}
safApp = a {
safSg = g {
${groupLines}
${names(units, 'u')
  .map(
    name => `safSu = ${name} {
saAmfSUHostedByNode = n
safComp = c {
saAmfCompCategory = sa_aware
saAmfCompCapability = ${capability}
saAmfCompCsTypes {
t
}
}
}`,
  )
  .join('\n')}
}
${names(work, 'w')
  .map(name => `safSi = ${name} {\n${instance}\nsafCsi = p {\nsaAmfCSTypeName = t\n}\n}`)
  .join('\n')}
}
}`)
  assert.ok('model' in reading, 'problems' in reading ? reading.problems[0]?.message : '')
  const [application] = reading.model.applications
  return { group: application!.groups[0]!, instances: application!.instances }
}

function plan({ group, instances }: Site, inService: string, current: readonly InstanceAssignment[] = []) {
  return planAssignments(group, instances, new Set(inService.split(' ')), current)
}

/** `u1: w1 w2, u2: (w1 w2)`: what is in brackets is standby. */
function words(assignments: readonly InstanceAssignment[]): string {
  const units = [...new Set(assignments.map(({ unit }) => unit))].sort()
  const of = (unit: string, role: string) =>
    assignments.filter(each => each.unit === unit && each.role === role).map(({ instance }) => instance)
  return units
    .map(unit => {
      const standby = of(unit, 'standby')
      return `${unit}: ${[...of(unit, 'active'), ...(standby.length > 0 ? [`(${standby.join(' ')})`] : [])].join(' ')}`
    })
    .join(', ')
}

describe('a service group with 2N redundancy', () => {
  const pair = site('saAmfSGRedundancyModel=2n', { units: 3, work: 2 })

  it('has one active and one standby unit, and a spare', () => {
    assert.equal(words(plan(pair, 'u1 u2 u3')), 'u1: w1 w2, u2: (w1 w2)')
  })

  it('lets the standby take over, and does not fail back', () => {
    const after = plan(pair, 'u2 u3', plan(pair, 'u1 u2 u3'))
    assert.equal(words(after), 'u2: w1 w2, u3: (w1 w2)')
    assert.equal(words(plan(pair, 'u1 u2 u3', after)), 'u2: w1 w2, u3: (w1 w2)')
    assert.equal(words(plan(pair, 'u1', after)), 'u1: w1 w2')
  })
})

describe('a service group with N+M redundancy', () => {
  const levels = (units: string) => {
    const lines =
      'saAmfSGRedundancyModel=nplusm\nsaAmfSGNumPrefActiveSUs=3\nsaAmfSGNumPrefStandbySUs=2\nsaAmfSGMaxActiveSIsperSUs=3\nsaAmfSGMaxStandbySIsperSUs=6'
    return words(plan(site(lines, { units: 6, work: 6 }), units))
  }

  it('has fewer spares, standbys and active units as fewer units are available', () => {
    assert.equal(levels('u1 u2 u3 u4 u5 u6'), 'u1: w1 w2, u2: w3 w4, u3: w5 w6, u4: (w1 w2 w3), u5: (w4 w5 w6)')
    assert.equal(levels('u1 u2 u3 u4 u5'), levels('u1 u2 u3 u4 u5 u6'))
    assert.equal(levels('u1 u2 u3 u4'), 'u1: w1 w2, u2: w3 w4, u3: w5 w6, u4: (w1 w2 w3 w4 w5 w6)')
    assert.equal(levels('u1 u2 u3'), 'u1: w1 w2 w3, u2: w4 w5 w6, u3: (w1 w2 w3 w4 w5 w6)')
    assert.equal(levels('u1 u2'), 'u1: w1 w2 w3, u2: w4 w5 w6')
    assert.equal(levels('u1'), 'u1: w1 w2 w3')
  })

  it('lets a standby drop its other standby assignments to take over from a failed unit', () => {
    const lines = 'saAmfSGRedundancyModel=nplusm\nsaAmfSGNumPrefActiveSUs=2\nsaAmfSGMaxActiveSIsperSUs=2'
    const group = site(lines, { units: 3, work: 4 })
    const before = plan(group, 'u1 u2 u3')
    assert.equal(words(before), 'u1: w1 w2, u2: w3 w4, u3: (w1 w2 w3 w4)')
    const after = plan(group, 'u2 u3', before)
    assert.equal(words(after), 'u2: w3 w4, u3: w1 w2')
    assert.equal(words(plan(group, 'u1 u2 u3', after)), 'u1: (w1 w2 w3 w4), u2: w3 w4, u3: w1 w2')
  })
})

describe('a service group with N-way redundancy', () => {
  const group = site('saAmfSGRedundancyModel=nway', {
    units: 3,
    work: 3,
    capability: 'x_active_and_y_standby',
    instance: 'saAmfSIPrefStandbyAssignments=2',
  })

  it('gives all units both active and standby assignments, and promotes the highest-ranked standby', () => {
    const before = plan(group, 'u1 u2 u3')
    assert.equal(words(before), 'u1: w1 (w2 w3), u2: w2 (w1 w3), u3: w3 (w1 w2)')
    const [first] = before.filter(({ instance, standbyRank }) => instance === 'w1' && standbyRank === 1)
    const after = plan(group, 'u2 u3', before)
    assert.deepEqual(
      after.filter(({ instance }) => instance === 'w1').map(({ unit, role }) => `${unit} ${role}`),
      [`${first!.unit} active`, `${first!.unit === 'u2' ? 'u3' : 'u2'} standby`],
    )
  })
})

describe('a service group with N-way-active redundancy', () => {
  it('assigns each service instance to several units, and replaces a unit that fails', () => {
    const group = site('saAmfSGRedundancyModel=nwayactive', {
      units: 3,
      work: 1,
      capability: 'x_active',
      instance: 'saAmfSIPrefActiveAssignments=2',
    })
    const before = plan(group, 'u1 u2 u3')
    assert.equal(words(before), 'u1: w1, u2: w1')
    assert.equal(words(plan(group, 'u2 u3', before)), 'u2: w1, u3: w1')
  })
})

describe('a service group without redundancy', () => {
  it('assigns one service instance per unit, and moves it to a spare if the unit fails', () => {
    const group = site('saAmfSGRedundancyModel=noredundancy', { units: 3, work: 2 })
    const before = plan(group, 'u1 u2 u3')
    assert.equal(words(before), 'u1: w1, u2: w2')
    assert.equal(words(plan(group, 'u2 u3', before)), 'u2: w2, u3: w1')
    assert.equal(words(plan(group, 'u3', before)), 'u3: w1')
  })
})

describe('a service unit', () => {
  it('gets no more assignments than its components have capacity for', () => {
    const group = site('saAmfSGRedundancyModel=2n', { units: 2, work: 2, capability: 'one_active_or_one_standby' })
    assert.equal(words(plan(group, 'u1 u2')), 'u1: w1, u2: (w1)')
    assert.deepEqual(plan(group, 'u1')[0]!.parts, [{ component: 'c', part: 'p' }])
  })
})

describe('a plan that planning has reproduced', () => {
  const { group, instances } = site('saAmfSGRedundancyModel=2n', {
    units: 2,
    work: 2,
    capability: 'one_active_or_one_standby',
  })
  const both = new Set(['u1', 'u2'])
  const stable = () => planAssignments(group, instances, both, planAssignments(group, instances, both))

  it('is reused while the inputs are equal', () => {
    const current = stable()
    assert.equal(planAssignments(group, [...instances], new Set(both), current), current)
  })

  it('is planned again when any input changes', () => {
    assert.equal(words(stable()), 'u1: w1, u2: (w1)')
    assert.equal(words(planAssignments(group, instances, new Set(['u2']), stable())), 'u2: w1')
    assert.equal(words(planAssignments(group, instances.toReversed(), both, stable())), 'u1: w2, u2: (w2)')
    assert.equal(words(planAssignments({ ...group, standbyUnits: 0 }, instances, both, stable())), 'u1: w1')
  })
})
