// A random application for the availability manager, and how much of its work can be done when everything is well. In:
// random numbers. Out: a model, and what to expect of it.

import assert from 'node:assert/strict'
import type { AmfModel, RedundancyModel } from '../../../src/engine/config/amf/model.js'
import { readAmfModel } from '../../../src/engine/config/amf/read-model.js'
import type { Prng } from '../../../src/sim/prng.js'

export interface RandomModel {
  readonly model: AmfModel
  readonly redundancy: RedundancyModel
  readonly units: readonly string[]
  readonly work: readonly string[]
  /** The number of instances that have an active unit, given the number of usable units. */
  readonly activeWith: (units: number) => number
  /** The number of instances that have a standby unit, given the number of usable units. */
  readonly standbyWith: (units: number) => number
}

const CAPABILITIES: Readonly<Record<RedundancyModel, readonly string[]>> = {
  '2n': ['x_active_or_y_standby', 'x_active_and_y_standby'],
  nplusm: ['x_active_or_y_standby', 'x_active_and_y_standby'],
  nway: ['x_active_and_y_standby'],
  nwayactive: ['x_active'],
  noredundancy: ['x_active_or_y_standby', '1_active', 'one_active_or_one_standby', 'x_active'],
}
const RECOVERIES = [
  'no_recommendation',
  'no_recommendation',
  'component_restart',
  'component_failover',
  'node_switchover',
  'node_failover',
  'application_restart',
]

/** `prefersLocal`: local components wherever the redundancy model allows them. */
export function randomAmfModel(prng: Prng, prefersLocal = false): RandomModel {
  const redundancy = prng.pick(Object.keys(CAPABILITIES) as RedundancyModel[])
  const nodes = Array.from({ length: 2 + prng.int(3) }, (_, i) => `n${i + 1}`)
  const hosts = nodes.flatMap(node => (prng.chance(0.3) ? [node, node] : [node]))
  const work = Array.from({ length: 1 + prng.int(4) }, (_, i) => `w${i + 1}`)
  // Components that run only while active take one assignment each.
  const isLocal = prefersLocal ? work.length === 1 || redundancy !== '2n' : work.length === 1 && prng.chance(0.4)
  const isDouble = prng.chance(0.4)
  const types = isDouble ? ['t1', 't2'] : ['t1']
  const actives = 1 + prng.int(2)
  const isChain = isDouble && prng.chance(0.5)
  const capability = prng.pick(CAPABILITIES[redundancy])
  const recovery = prng.pick(RECOVERIES)
  const flag = (name: string, probability: number) => `${name} = ${prng.chance(probability)}`

  const component = (type: string, level: number) => `safComp = c${level} {
saAmfCompCategory = ${isLocal ? 'local' : 'sa_aware'}
saAmfCompCapability = ${capability}
saAmfCompRecoveryOnError = ${recovery}
saAmfCompInstantiationLevel = ${level}
saAmfCompNumMaxInstantiateWithDelay = ${prng.int(2)}
saAmfCompDelayBetweenInstantiateAttempts = ${prng.int(500)}
${flag('saAmfCompDisableRestart', 0.1)}
saAmfCompCsTypes {
${type}
}
}`
  const unit = (host: string, i: number) => `safSu = u${i + 1} {
saAmfSUHostedByNode = ${host}
saAmfSURank = ${prng.int(4)}
${flag('saAmfSUFailover', 0.2)}
${types.map((type, level) => component(type, level + 1)).join('\n')}
}`
  const part = (type: string, i: number) => `safCsi = p${i + 1} {
saAmfCSTypeName = ${type}
${isChain && i > 0 ? `saAmfCsiDependencies {\nsaAmfCSIDependency = p${i}\n}` : ''}
}`
  const instance = (name: string, i: number) => `safSi = ${name} {
saAmfSIRank = ${prng.int(4)}
${redundancy === 'nwayactive' ? `saAmfSIPrefActiveAssignments = ${actives}` : ''}
${types.map(part).join('\n')}
${isDependent && i > 0 ? `safDepend = w${i} {\nsaAmfToleranceTime = ${prng.pick([0, 100, 3000])}\n}` : ''}
}`
  const isDependent = (redundancy !== 'noredundancy' || work.length <= hosts.length) && prng.chance(0.3)
  const reading = readAmfModel(`safAmfCluster = c {
fencing = none
${nodes.map(name => `safAmfNode = ${name} {\n${flag('saAmfNodeAutoRepair', 0.8)}\n}`).join('\n')}
safApp = a {
safSg = g {
saAmfSGRedundancyModel = ${redundancy}
saAmfSGNumPrefActiveSUs = ${actives}
saAmfSGCompRestartMax = ${prng.int(4)}
saAmfSGSuRestartMax = ${prng.int(4)}
${flag('saAmfSGAutoRepair', 0.8)}
${flag('saAmfSGAutoAdjust', 0.3)}
saAmfSGAutoAdjustProb = ${prng.pick([100, 5000])}
${hosts.map(unit).join('\n')}
}
${work.map(instance).join('\n')}
}
}`)
  assert.ok('model' in reading, 'problems' in reading ? reading.problems[0]?.message : '')
  const singles = (units: number) => Math.min(units, work.length)
  // The group's limits may leave further instances of local components without a unit.
  const assured = isLocal ? 1 : work.length
  const hasStandby = !isLocal && redundancy !== 'noredundancy' && redundancy !== 'nwayactive'
  return {
    model: reading.model,
    redundancy,
    units: hosts.map((_, i) => `u${i + 1}`),
    work,
    activeWith: units => (redundancy === 'noredundancy' ? singles(units) : units > 0 ? assured : 0),
    standbyWith: units => (hasStandby && units > 1 ? work.length : 0),
  }
}
