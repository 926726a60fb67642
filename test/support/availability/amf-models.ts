// Models for the availability manager, in short.

import assert from 'node:assert/strict'
import type { AmfModel } from '../../../src/engine/config/amf/model.js'
import { readAmfModel } from '../../../src/engine/config/amf/read-model.js'

export interface ShortModel {
  /** Lines of the service group. */
  readonly group: string
  /** Nodes of the units: one unit each. */
  readonly units: readonly string[]
  readonly work: readonly string[]
  /** Lines of each component, perhaps by the name of its unit. */
  readonly component?: string | ((unit: string) => string)
  /** Lines of service instances, by name. */
  readonly instance?: Readonly<Record<string, string>>
  /** Lines of the part of each work. */
  readonly part?: string
  readonly category?: string
  readonly node?: string
}

/** Units are u1, u2, ..., each with a component c; all work is of one part p. */
export function amfModel(short: ShortModel): AmfModel {
  return readModel(amfText(short))
}

export function amfText(short: ShortModel): string {
  const { group, units, work, component = '', instance = {}, category = 'sa_aware', node = '', part = '' } = short
  const capability =
    typeof component === 'string' && component.includes('saAmfCompCapability')
      ? ''
      : 'saAmfCompCapability = x_active_or_y_standby'
  return `safAmfCluster = c {${category === 'sa_aware' ? '' : '\nfencing = none'}
${[...new Set(units)].map(name => `safAmfNode = ${name} {\n${node}\n}`).join('\n')}
safApp = a {
safSg = g {
${group}
${units
  .map(
    (name, i) => `safSu = u${i + 1} {
saAmfSUHostedByNode = ${name}
safComp = c {
saAmfCompCategory = ${category}
${capability}
${typeof component === 'string' ? component : component(`u${i + 1}`)}
saAmfCompCsTypes {
t
}
}
}`,
  )
  .join('\n')}
}
${work.map(name => `safSi = ${name} {\n${instance[name] ?? ''}\nsafCsi = p {\nsaAmfCSTypeName = t\n${part}\n}\n}`).join('\n')}
}
}`
}

/** Parses a model, and asserts that it is valid. */
export function readModel(text: string): AmfModel {
  const reading = readAmfModel(text)
  assert.ok('model' in reading, 'problems' in reading ? reading.problems[0]?.message : '')
  return reading.model
}
