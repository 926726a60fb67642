import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClosedError, NoQuorumError } from '../../../../src/connection/core/errors.js'
import type { Replica } from '../../../../src/replication/replicate.js'
import { ReplicaSite } from '../../../support/replication/replica-site.js'

describe('the voters of a replica group', () => {
  it('can be replaced by nodes with different ids', async () => {
    const site = new ReplicaSite()
    const [one, two] = (await site.startAll([1, 2, 3])) as [Replica<number>, Replica<number>]
    assert.deepEqual(one.voters, [1, 2, 3])
    await site.does(one.submit('a'))
    await site.stop(3)
    const four = await site.start(4, [1, 2, 4])
    await site.does(one.addVoter(4))
    await site.does(one.removeVoter(3))
    assert.deepEqual(
      [one.voters, two.voters, four.voters],
      [
        [1, 2, 4],
        [1, 2, 4],
        [1, 2, 4],
      ],
    )
    await site.stop(2)
    assert.equal(await site.does(four.submit('b')), 2)
  })

  it('grow from three to five', async () => {
    const site = new ReplicaSite()
    const [one] = (await site.startAll([1, 2, 3])) as [Replica<number>]
    const all = [1, 2, 3, 4, 5]
    for (const nodeId of [4, 5]) await site.start(nodeId, all)
    // The second one waits for the first one.
    await site.does(Promise.all([one.addVoter(4), one.addVoter(5)]))
    assert.deepEqual(one.voters, all)
    await site.stop(2, 3)
    assert.equal(await site.does(one.submit('a')), 1)
  })

  it('shrink from five to three', async () => {
    const site = new ReplicaSite()
    const [one] = (await site.startAll([1, 2, 3, 4, 5])) as [Replica<number>]
    for (const nodeId of [5, 4]) await site.does(one.removeVoter(nodeId))
    await site.stop(4, 5)
    await site.stop(3)
    assert.equal(await site.does(one.submit('a')), 1)
    assert.deepEqual(one.voters, [1, 2, 3])
  })

  it('commit without waiting for a non-voter, which still holds a replica and may submit commands', async () => {
    const site = new ReplicaSite()
    const [one, , , four] = (await site.startAll([1, 2, 3, 4])) as [Replica<number>, unknown, unknown, Replica<number>]
    await site.does(one.removeVoter(4))
    assert.equal(await site.does(four.submit('a')), 1)
    await site.stop(3, 4)
    assert.equal(await site.does(one.submit('b')), 2)
  })

  it('count towards the majority until they are removed, even when no longer configured', async () => {
    const site = new ReplicaSite()
    await site.startAll([1, 2, 3])
    await site.stop(2)
    const two = await site.start(2, [1, 2])
    await site.does(two.active())
    await site.stop(3)
    assert.deepEqual(two.voters, [1, 2, 3])
    await site.stop(1)
    await assert.rejects(site.does(two.submit('a')), /nodes 1 3 do not/)
  })

  it('can be added or removed repeatedly, and by several replicas at once', async () => {
    const site = new ReplicaSite()
    const [one, two, three] = (await site.startAll([1, 2, 3])) as [Replica<number>, Replica<number>, Replica<number>]
    await site.does(Promise.all([one.addVoter(2), one.removeVoter(7)]))
    await site.does(Promise.all([one.removeVoter(3), two.removeVoter(3), three.removeVoter(3)]))
    await site.does(Promise.all([one.removeVoter(2), two.addVoter(3)]))
    for (const replica of [one, two, three]) assert.deepEqual(replica.voters, [1, 3])
  })

  it('change even if the ring breaks during the change', async () => {
    const site = new ReplicaSite()
    const [one] = (await site.startAll([1, 2, 3])) as [Replica<number>]
    const removed = one.removeVoter(3)
    // The announcement is lost with the ring.
    await new Promise(resolve => setImmediate(resolve))
    site.cpg.reconfigure([[1, 2], [3]], () => 0)
    await site.rings()
    await site.does(removed)
    assert.deepEqual(one.voters, [1, 2])
  })

  it('cannot include a node that has no replica', async () => {
    const site = new ReplicaSite()
    const [one] = (await site.startAll([1, 2, 3])) as [Replica<number>]
    const message = 'node 4 cannot vote: it has no replica or witness; the voters are unchanged'
    await assert.rejects(site.does(one.addVoter(4)), { message, applied: 'no', code: 'CS_ERR_NOT_EXIST' })
    for (const wrong of [0, 1.5, '4', undefined]) {
      await assert.rejects(one.addVoter(wrong as number), { name: 'TypeError', message: /^nodeId must be a whole/ })
    }
  })

  it('cannot be removed if the remaining voters could not continue', async () => {
    const site = new ReplicaSite()
    const [one] = (await site.startAll([1, 2, 3])) as [Replica<number>]
    await site.stop(3)
    await assert.rejects(site.does(one.removeVoter(2)), /the others would need node 3/)
    await site.does(one.removeVoter(3))
    await site.does(one.removeVoter(2))
    await assert.rejects(site.does(one.removeVoter(1)), { message: /node 1 is the last voter/, applied: 'no' })
    await site.stop(2)
    assert.equal(await site.does(one.submit('a')), 1)
  })

  it('do not change without a quorum, or after the replica has closed', async () => {
    const site = new ReplicaSite()
    const [one] = (await site.startAll([1, 2, 3])) as [Replica<number>]
    await site.stop(2, 3)
    await assert.rejects(site.does(one.removeVoter(3)), (error: unknown) => {
      assert.ok(error instanceof NoQuorumError)
      assert.equal(error.applied, 'no')
      return true
    })
    await site.does(one.close())
    await assert.rejects(one.removeVoter(3), ClosedError)
  })

  it("can be changed only with quorum 'majority'", async () => {
    const site = new ReplicaSite()
    const one = await site.start(1, [1, 2, 3], { quorum: 1 })
    assert.deepEqual(one.voters, [])
    await assert.rejects(one.addVoter(2), /voters require quorum 'majority'/)
    await site.does(one.close())
  })
})
