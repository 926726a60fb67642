// Which sets of nodes the coordination services can continue with.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ServicesMajority } from '../../../../src/engine/node/services-majority.js'
import { LiveMap } from '../../../../src/engine/services/cmap/live-map.js'
import { replicasGroup } from '../../../../src/replication/presence.js'

/** Nodes 1 to 3 vote, and node 4 does not. */
function majorityOf(replicas: readonly number[], quorum: Record<string, string> = {}) {
  const map = new LiveMap()
  for (const value of [1, 2, 3, 4]) map.set(`nodelist.node.${value - 1}.nodeid`, { type: 'u32', value })
  map.set('nodelist.node.3.shared_state', { type: 'str', value: 'no' })
  for (const [key, value] of Object.entries(quorum)) map.set(`quorum.${key}`, { type: 'str', value })
  const members = (name: Uint8Array) =>
    `${Buffer.from(name)}` === replicasGroup('corosync-ts maps')
      ? replicas.map(nodeId => ({ nodeId, pid: 1, reason: 0 as const }))
      : []
  return new ServicesMajority({ members }, map)
}

describe('the check that the remaining nodes have a majority of the coordination service replicas', () => {
  it('counts only voters that hold a replica, and passes if no node holds one', () => {
    assert.equal(majorityOf([]).remainsWith([4]), true)
    assert.equal(majorityOf([1, 2, 3, 4]).remainsWith([1, 2]), true)
    assert.equal(majorityOf([1, 2, 3, 4]).remainsWith([1, 4]), false)
    assert.equal(majorityOf([1, 1, 3]).remainsWith([1, 2, 4]), false)
  })

  it('uses the last known information on whether an absent node holds a replica, until that node rejoins', () => {
    const replicas = [1, 3]
    const majority = majorityOf(replicas)
    majority.ringChanged([1, 2])
    replicas.pop()
    majority.ringChanged([1])
    assert.deepEqual([majority.remainsWith([1, 2]), majority.remainsWith([1, 3])], [false, true])
    majority.ringChanged([1, 3])
    assert.equal(majority.remainsWith([1, 3]), false)
  })

  it('passes under "shared_state: follow" only if quorum prevents a removed node from taking over', () => {
    const follow = { shared_state: 'follow', provider: 'corosync_votequorum' }
    assert.equal(majorityOf([1, 2, 3], follow).remainsWith([1, 2]), true)
    assert.equal(majorityOf([1, 2, 3], follow).remainsWith([1, 2, 4]), false)
    for (const quorum of [{ shared_state: 'follow' }, { ...follow, 'device.net.algorithm': 'lms' }]) {
      assert.equal(majorityOf([1, 2, 3], quorum).remainsWith([1, 2]), false)
    }
  })
})
