// Process groups on a ring of 1.4.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import { CpgPartial } from '../../../../src/engine/services/cpg/types.js'
import { oldGeneration } from '../../../support/captures/old-ring-messages.js'
import { CpgClient } from '../../../support/engine/cpg-client.js'
import { FakeCluster } from '../../../support/engine/fake-ring.js'
import { type ServiceNode, startNode } from '../../../support/engine/service-node.js'

function members(cluster: FakeCluster, count: number): CpgClient[] {
  return Array.from({ length: count }, (_, i) => {
    const node: ServiceNode = startNode(cluster, i + 1, { generation: oldGeneration('1.4', i + 1) })
    return new CpgClient(node, 10 * (i + 1))
  })
}

describe('CPG on a ring with the 1.4 protocol', () => {
  it('delivers joins and messages, and removes the members on a node that has left', () => {
    const cluster = new FakeCluster()
    const [one, two] = members(cluster, 2) as [CpgClient, CpgClient]
    const ring = cluster.form([1, 2])
    cluster.run(ring)
    for (const client of [one, two]) assert.equal(client.join('g'), CsError.OK)
    cluster.run(ring)
    assert.equal(two.mcast('hello'), CsError.OK)
    cluster.run(ring)
    one.look()
    cluster.run(cluster.form([1]))
    assert.deepEqual(one.look(), ['g [1:10] -2:20:3', 'ring 1.13 [1]'])
    assert.ok(two.look().includes('2:20 says hello'))
  })

  it('refuses fragmented messages with TOO_BIG', () => {
    const cluster = new FakeCluster()
    const [one] = members(cluster, 1) as [CpgClient]
    one.join('g')
    cluster.run(cluster.rings[0]!)
    const part = Buffer.from('part')
    assert.equal(one.connection.mcastPartial(CpgPartial.FIRST, 8, part, 0, 4), CsError.TOO_BIG)
  })

  it('reports that a partitioned node left and rejoined, even if the downlist that C nodes choose omits it', () => {
    const cluster = new FakeCluster()
    const [one, two] = members(cluster, 5) as [CpgClient, CpgClient]
    const pair = cluster.form([1, 2])
    cluster.run(pair)
    cluster.run(cluster.form([3, 4, 5]))
    for (const client of [one, two]) client.join('g')
    cluster.run(pair)
    one.look()
    // Neither 1 nor 2 finishes the synchronisation of a ring of its own. The list of 3 has kept the most members.
    cluster.form([1])
    cluster.form([2])
    cluster.run(cluster.form([1, 2, 3, 4, 5]))
    assert.deepEqual(one.look().slice(0, 2), ['g [1:10] -2:20:3', 'g [1:10,2:20] +2:20:4'])
  })

  it('reports no departure of a node that stayed connected, even if the downlist that C nodes choose names it', () => {
    const cluster = new FakeCluster()
    const clients = members(cluster, 4)
    const [, two, , four] = clients as [CpgClient, CpgClient, CpgClient, CpgClient]
    cluster.run(cluster.form([1, 2, 3]))
    const pair = cluster.form([2, 4])
    cluster.run(pair)
    for (const client of [two, four]) client.join('g')
    cluster.run(pair)
    for (const client of clients) client.look()
    // 1 and 3 have lost 2 only now, and never knew 4. Their lists kept as many members as the others, of more.
    cluster.run(cluster.form([1, 2, 3, 4]))
    for (const client of [two, four]) assert.deepEqual(client.look(), ['ring 1.17 [1,2,3,4]'])
  })
})
