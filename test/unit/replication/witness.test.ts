import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { ClosedError, NoQuorumError } from '../../../src/connection/core/errors.js'
import { witness } from '../../../src/replication/witness.js'
import { fakeCluster } from '../../support/library/fake-cluster.js'
import { ReplicaSite } from '../../support/replication/replica-site.js'

const ALL = [1, 2, 3]

describe('a witness (a voter without data)', () => {
  it('is needed in a two-node cluster, where the loss of one node otherwise stops all writes', async () => {
    const site = new ReplicaSite()
    const [one] = await site.startAll([1, 2])
    await site.stop(2)
    await assert.rejects(site.does(one!.submit('a')), NoQuorumError)
  })

  it('keeps the cluster available when either of two data nodes fails', async () => {
    const site = new ReplicaSite()
    const one = await site.start(1, ALL)
    const two = await site.start(2, ALL)
    const third = await site.witness(3, ALL)
    await site.does(Promise.all([one.active(), two.active(), third.active()]))
    assert.equal(await site.does(one.submit('a')), 1)
    assert.deepEqual([third.state, third.voters, third.members.length], ['active', ALL, 3])
    assert.deepEqual(
      one.established.map(({ nodeId }) => nodeId),
      [1, 2],
    )
    await site.stop(1)
    assert.equal(await site.does(two.submit('b')), 2)
    // Node 1 returns, and node 2 fails.
    const back = await site.start(1, ALL)
    await site.does(back.active())
    await site.stop(2)
    assert.equal(await site.does(back.submit('c')), 3)
  })

  it('makes a node that missed commands wait for the node that has them', async () => {
    const site = new ReplicaSite()
    const one = await site.start(1, ALL)
    const two = await site.start(2, ALL)
    const third = await site.witness(3, ALL)
    await site.does(Promise.all([one.active(), two.active(), third.active()]))
    await site.rings([1, 3], [2])
    await site.does(one.submit('a'))
    await site.rings([1], [2, 3])
    const text = 'only a witness knows of the last commands, and node 1 may have had them: start or reconnect node 1'
    for (const { blockingReason } of [two, third])
      assert.deepEqual(blockingReason, { kind: 'witness', nodes: [1], text })
    await site.rings()
    assert.equal(await site.does(two.submit('b')), 2)
  })

  it('waits for a forced recovery when both data nodes restart without their state', async () => {
    const site = new ReplicaSite()
    const started = [await site.start(1, ALL), await site.start(2, ALL)]
    const third = await site.witness(3, ALL)
    await site.does(Promise.all([...started, third].map(each => each.active())))
    await site.stop(1, 2)
    const [one, two] = [await site.start(1, ALL), await site.start(2, ALL)]
    await assert.rejects(site.does(one.submit('a')), /nodes 1 2 restarted without the state/)
    for (const each of [one, third]) {
      assert.notEqual(each.blockingReason, undefined)
    }
    assert.equal(one.forceRecovery(), true)
    await site.does(Promise.all([one.active(), two.active(), third.active()]))
    assert.equal(await site.does(two.submit('b')), 1)
  })

  it('can be added to a running cluster', async () => {
    const site = new ReplicaSite()
    const [one] = await site.startAll([1, 2])
    await site.witness(3, ALL)
    await site.does(one!.addVoter(3))
    await site.stop(2)
    assert.equal(await site.does(one!.submit('a')), 1)
  })

  it('reports its state changes through callbacks, and can be closed', async () => {
    const site = new ReplicaSite()
    const { cluster } = fakeCluster(site.cpg, 1, { configured: [1] })
    site.cpg.reconfigure([[1]])
    const told: string[] = []
    const alone = await site.does(
      witness(cluster, 'diary', {
        onChange: (state, members, self) => told.push(`${state} ${members.length} ${self.name}`),
        onEnd: error => told.push(`ended ${error}`),
      }),
    )
    const waiting = assert.rejects(alone.active(), ClosedError)
    await site.does(alone.close())
    await waiting
    assert.equal(alone.state, 'closed')
    assert.match(told[0]!, /^electing \d diary$/)
    assert.equal(told.at(-1), 'ended undefined')
  })

  it('fails with an error if the replicas use fsync', async () => {
    const site = new ReplicaSite()
    const directory = mkdtempSync(join(tmpdir(), 'witness-'))
    try {
      // Disks may be slow.
      const options = { fsync: true, quorumTimeoutMs: Number.POSITIVE_INFINITY }
      const [one, two] = [
        await site.start(1, ALL, { ...options, directory: join(directory, '1') }),
        await site.start(2, ALL, { ...options, directory: join(directory, '2') }),
      ]
      const third = await site.witness(3, ALL)
      await assert.rejects(site.does(third.active()), /is durable: a witness has no disk/)
      const three = await site.start(3, ALL, { ...options, directory: join(directory, '3') })
      await site.does(one.active())
      assert.equal(await site.does(one.submit('a')), 1)
      for (const replica of [one, two, three]) await site.does(replica.close())
    } finally {
      rmSync(directory, { recursive: true })
    }
  })

  it('cannot be started with invalid arguments, or without a list of the configured nodes', async () => {
    const site = new ReplicaSite()
    const { cluster } = fakeCluster(site.cpg, 1, { configured: [] })
    await assert.rejects(witness(cluster, 'diary'), /needs a configuration with a nodelist/)
    await assert.rejects(witness(cluster, 7 as unknown as string), /name must be text/)
    await assert.rejects(witness({} as typeof cluster, 'diary'), /cluster must be/)
  })
})
