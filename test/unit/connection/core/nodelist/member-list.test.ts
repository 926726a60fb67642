import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ClusterHandle } from '../../../../../src/connection/core/handle.js'
import { readMemberIds } from '../../../../../src/connection/core/nodelist/configured-nodes.js'

type Keys = Record<string, string | number>

/** Node 7 at 10.0.0.1. The id of the second member is generated from its address, and that of the third is unknown. */
const LIST: Keys = {
  'runtime.config.member.0.addr': '10.0.0.1',
  'runtime.config.member.0.nodeid': 7,
  'runtime.config.member.1.addr': '10.0.0.2',
  'runtime.config.member.1.nodeid': 0x0200000a,
  'runtime.config.member.2.addr': '10.0.0.22',
}

function seen(nodeId: number, address: string, status = 'joined'): Keys {
  return { [`runtime.members.${nodeId}.ip`]: `r(0) ip(${address}) `, [`runtime.members.${nodeId}.status`]: status }
}

function idsWith(...more: readonly Keys[]) {
  const keys: Keys = Object.assign({}, LIST, ...more)
  const entries = (prefix: string) =>
    Object.entries(keys).flatMap(([key, value]) => (key.startsWith(prefix) ? [[key, { value }]] : []))
  return readMemberIds({ nodeId: 7, cmap: { entries } } as unknown as ClusterHandle)
}

describe('the node ids derived from a list of member addresses', () => {
  it('are estimates until the nodes have formed a ring', async () => {
    assert.deepEqual(await idsWith(), { ids: [7, 0x0200000a, 0xfffffffd], isPartial: true })
    assert.deepEqual(await idsWith(seen(9, '10.0.0.22')), { ids: [7, 9, 0x0200000a], isPartial: true })
  })

  it('are the ids that the nodes actually use, even after the nodes have left', async () => {
    const ids = await idsWith(seen(8, '10.0.0.2', 'left'), seen(9, '10.0.0.22'))
    assert.deepEqual(ids, { ids: [7, 8, 9], isPartial: false })
  })

  it('are updated when a node returns with another id', async () => {
    const before = [seen(8, '10.0.0.2'), seen(9, '10.0.0.22', 'left')]
    assert.deepEqual(await idsWith(...before, seen(3, '10.0.0.22')), { ids: [3, 7, 8], isPartial: false })
    assert.equal((await idsWith(...before, seen(3, '10.0.0.22', 'left'))).isPartial, true)
  })
})
