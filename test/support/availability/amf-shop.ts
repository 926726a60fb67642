// An application as in a shop, for pictures and pages: a web site and its orders, on three nodes in virtual time.

import assert from 'node:assert/strict'
import { readAmfModel } from '../../../src/engine/config/amf/read-model.js'
import { AmfWorld } from './amf-world.js'

const NODES = ['tokyo', 'osaka', 'kyoto']
const MINUTE_MS = 60_000

function group(name: string, type: string, units: Readonly<Record<string, string>>): string {
  const text = Object.entries(units).map(
    ([unit, node]) => `safSu = ${unit} {
saAmfSUHostedByNode = ${node}
safComp = main {
saAmfCompCategory = sa_aware
saAmfCompCapability = x_active_or_y_standby
saAmfCompCsTypes {
${type}
}
}
}`,
  )
  return `safSg = ${name} {\nsaAmfSGRedundancyModel = 2n\n${text.join('\n')}\n}`
}

/** `name`: of the service instance of the web site. */
export function shopWorld(name = 'web'): AmfWorld {
  const reading = readAmfModel(`safAmfCluster = shop {
${NODES.map(node => `safAmfNode = ${node} {\n}`).join('\n')}
safApp = store {
${group('web-group', 'http', { 'web-1': 'tokyo', 'web-2': 'osaka', 'web-3': 'kyoto' })}
${group('db-group', 'sql', { 'db-1': 'osaka', 'db-2': 'kyoto' })}
safSi = ${name} {\nsaAmfSIProtectedbySG = web-group\nsafCsi = site {\nsaAmfCSTypeName = http\n}\n}
safSi = orders {\nsaAmfSIProtectedbySG = db-group\nsafCsi = base {\nsaAmfCSTypeName = sql\n}\n}
}
}`)
  assert.ok('model' in reading)
  const world = new AmfWorld(reading.model)
  world.join()
  world.run(MINUTE_MS)
  return world
}

export function shopComponent(unit: 'web-1' | 'db-2'): string {
  return `safComp=main,safSu=${unit},safSg=${unit.slice(0, -2)}-group,safApp=store`
}
