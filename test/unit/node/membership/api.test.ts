// The calls that change the node list, on real nodes. interop/changing-members has the longer scenarios.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { joinCluster } from '../../../../src/index.js'
import { changingCluster, idsOf, untilVoters } from '../../../support/library/changing-cluster.js'
import { unless } from '../../../support/requirements.js'

describe('the node list of an embedded node', { skip: unless('loopback network'), timeout: 120_000 }, () => {
  it('grows from one node and shrinks again, and rejects bad arguments without a change', async t => {
    const site = await changingCluster(t, { engine: 'dgram', memoryOnly: true })
    const [one] = await site.found(1)
    for (const [node, message] of [
      [{ nodeId: 2, adress: 'b' }, /Unknown option .adress. of addNode. Did you mean 'address'/],
      [{ nodeId: 2 }, /address must be/],
      [{ nodeId: 0, address: 'b' }, /nodeId must be/],
      [{ nodeId: 2, address: 'b:5405' }, /without a port/],
      [{ nodeId: 2, address: '10.0.0.256' }, /an IP address or a host name/],
      [{ nodeId: 2, address: '0.0.0.0' }, /the address of one host/],
      [{ nodeId: 2, address: '::1' }, /IPv4, like the other nodes/],
      [{ nodeId: 2, address: '127.0.0.2', name: 'a }' }, /name must be/],
      [{ nodeId: 2, address: '127.0.0.1' }, /node 1 has the address 127.0.0.1/],
      [{ nodeId: 1, address: '127.0.0.2' }, /node 1 exists at 127.0.0.1/],
    ] as const) {
      await assert.rejects(one.addNode(node as never), message)
    }
    await assert.rejects(one.removeNode(2), /node 2 is not a member of the cluster, which has node 1/)
    await assert.rejects(one.setNodeAddress(1, '127.0.0.9'), /node 1 is running at 127.0.0.1/)
    assert.deepEqual(idsOf(one), [1])

    await one.addNode({ nodeId: 2, address: '127.0.0.2' })
    const two = await site.join(2)
    await two.ready()
    assert.doesNotMatch((await two.health.readiness()).reasons.join(), /voter/)
    await untilVoters([1, 2], one, two)
    await one.removeNode(1)
    assert.equal(await two.map('orders').get('first'), 1)
    assert.deepEqual(two.nodes, [2])
    await assert.rejects(one.removeNode(2), { name: 'ClosedError' })
  })

  it('is never created from scratch by a node that is joining an existing cluster', async t => {
    const site = await changingCluster(t, {})
    await assert.rejects(site.join(2, { waitMs: 0 }), /cannot join the cluster of 127.0.0.1 .*no reply/)
    await assert.rejects(site.join(2, { signal: AbortSignal.abort(new Error('enough')) }), /enough/)
    await assert.rejects(site.join(2, { stateDir: `${site.volume(2)}/missing` }), /cannot read stateDir/)
    await assert.rejects(joinCluster({ members: ['a'] } as never), /Did you mean 'member'/)
    await assert.rejects(joinCluster({} as never), /member must be/)
  })
})
