// The versions of an application's state machine, on whole nodes.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { replicate, witness } from '../../../src/index.js'
import { Ledger, VersionedSite } from '../../support/replication/versioned-site.js'

async function history(site: VersionedSite): Promise<string> {
  const [first, ...others] = await site.ledgers()
  for (const other of others) assert.deepEqual(other, first)
  return first!.map(({ text, version }) => `${text}${version}`).join(' ')
}

const tooOld = (site: VersionedSite, nodeId: number, version: number): Promise<unknown> =>
  site.open(nodeId, version).then(replica => site.does(replica.active()))

for (const [storage, options] of Object.entries({
  'on disk': {},
  'without fsync': { fsync: false },
  'in memory': { memoryOnly: true },
})) {
  describe(`the version of a log ${storage}`, () => {
    it('starts at the highest that all members support, and no replica restores an earlier one', async t => {
      const site = await VersionedSite.create(t, 3, options)
      await site.start([3, 2, 65_535])
      assert.deepEqual(site.versions, [2, 2, 2])
      assert.deepEqual(site.on(2).ledger.seen.restore, [2])
      assert.deepEqual([...new Set(site.on(1).ledger.seen.membersChanged)], [2])
    })

    it('rises with the last replica, and leaves earlier commands at their version', async t => {
      const site = await VersionedSite.create(t, 3, options)
      await site.start([0, 0, 0])
      await site.submit(1, 'a')
      await site.deploy([1, 2], 1)
      await site.submit(1, 'b')
      assert.match(await site.blockedReason(2), /^process \d+ on node 3 declares no supportedVersion/)
      await site.deploy([3], 2)
      await site.submit(2, 'c')
      assert.match(await site.blockedReason(3), /^process \d+ on node 1 has supportedVersion 1; process/)
      await site.deploy([2, 1], 2)
      await site.submit(3, 'd')
      assert.equal(await history(site), 'a0 b0 c1 d2')
    })

    it('stays at a hold, which allows a rollback, until it is finalized', async t => {
      const site = await VersionedSite.create(t, 3, options)
      await site.start([1, 1, 1])
      await site.deploy([1], 2, { holdVersion: 1 })
      await site.deploy([2, 3], 2)
      await site.submit(3, 'a')
      assert.match(await site.blockedReason(3), /^node 1 holds version 1; to switch, call finalizeUpgrade/)
      await site.deploy([2], 1)
      await assert.rejects(site.does(site.on(3).replica.finalizeUpgrade()), {
        code: 'CS_ERR_TRY_AGAIN',
        applied: 'no',
        message: /on node 2 has supportedVersion 1$/,
      })
      await site.deploy([2], 2)
      await site.submit(2, 'b')
      for (const _ of ['first', 'again']) await site.does(site.on(2).replica.finalizeUpgrade())
      assert.equal(site.on(2).replica.version, 2)
      await site.submit(1, 'c')
      assert.equal(await history(site), 'a1 b1 c2')
    })

    it('stops a replica that is too old, which disturbs no other and returns with new code', async t => {
      const site = await VersionedSite.create(t, 3, options)
      await site.start([1, 1, 1])
      await site.submit(1, 'a')
      await site.deploy([1, 2, 3], 2)
      await site.submit(1, 'b')
      await assert.rejects(tooOld(site, 1, 1), /the state has version 2, and .* has supportedVersion 1\./)
      await assert.rejects(tooOld(site, 1, 0), /the state has version 2, and .* declares no supportedVersion/)
      assert.equal(site.on(1).replica.blockingReason, undefined)
      assert.doesNotMatch(site.logs.join('\n'), /has stopped: .*has stopped/)
      await site.submit(2, 'c')
      await site.deploy([1], 2)
      assert.equal(await history(site), 'a1 b2 c2')
    })

    it('waits for a voter whose replica is stopped, even if the others have restarted since', async t => {
      const site = await VersionedSite.create(t, 5, options)
      await site.start([1, 1, 1, 1, 1])
      await site.does(site.on(5).replica.close())
      await site.deploy([1, 2, 3, 4], 2)
      await assert.rejects(site.does(site.on(1).replica.finalizeUpgrade()), {
        code: 'CS_ERR_TRY_AGAIN',
        message: /node 5 (has a directory, but its replica is not running|is a voter without a running replica)/,
      })
      await site.deploy([5], 1)
      assert.deepEqual(site.versions, [1, 1, 1, 1, 1])
    })

    it('is not created at version 0 by code that needs a version, which starts once all have one', async t => {
      const site = await VersionedSite.create(t, 3, options)
      const machine = { supportedVersion: 1, apply: () => {}, snapshot: () => ['chunk'], restore: () => {} }
      const open = (nodeId: number, more = {}) =>
        site.does(replicate(site.test.node(nodeId), 'ledger', machine, { ...options, ...more }))
      await assert.rejects(open(1, { holdVersion: 0 }), /holdVersion: 0 needs .* the whole state at version 0/)
      const unversioned = await site.open(3, 0)
      const founder = await open(1)
      const refusal = assert.rejects(founder.active(), /the state has version 0, .* without supportedVersion/)
      const second = await open(2)
      await site.does(refusal)
      await site.does(Promise.all([unversioned.close(), second.close()]))
      const replicas = [await open(1), await open(2), await open(3)]
      await site.does(Promise.all(replicas.map(replica => replica.submit('a'))))
      for (const { version } of replicas) assert.equal(version, 1)
    })

    it('waits for a voter that is down, even at a finalize', async t => {
      const site = await VersionedSite.create(t, 3, options)
      await site.start([1, 1, 1])
      await site.deploy([1, 2], 2)
      await site.test.kill(3)
      await site.test.advance(3000)
      assert.equal(await site.blockedReason(1), 'node 3 is down')
      await assert.rejects(site.does(site.on(1).replica.finalizeUpgrade()), /node 3 is down/)
      await site.test.restart(3)
      await site.deploy([3], 1)
      assert.deepEqual(site.versions, [1, 1, 1])
    })
  })
}

describe('the version of a log', () => {
  it('survives a power cut of all nodes, after which each command is replayed at its version', async t => {
    const site = await VersionedSite.create(t)
    await site.start([0, 0, 0])
    await site.submit(1, 'a')
    await site.deploy([1, 2, 3], 2, { holdVersion: 1 })
    await site.submit(1, 'b')
    await site.does(site.on(1).replica.finalizeUpgrade())
    await site.submit(1, 'c')
    const [before] = await site.ledgers()
    await site.test.kill(1, 2, 3)
    for (const nodeId of [1, 2, 3]) await site.test.restart(nodeId)
    await assert.rejects(tooOld(site, 2, 1), /the state has version 2/)
    await site.start([2, 2, 2], { holdVersion: 1 })
    assert.equal(await history(site), 'a0 b1 c2')
    assert.deepEqual(site.on(2).ledger.lines, before)
  })

  it('waits for a running replica that has no vote', async t => {
    const site = await VersionedSite.create(t, 3, { followConfiguration: false })
    await site.start([1, 1, 1])
    await site.does(site.on(1).replica.removeVoter(3))
    await site.deploy([1, 2], 2)
    assert.deepEqual(site.versions, [1, 1, 1])
    await site.does(site.on(3).replica.close())
    await site.test.advance(1500)
    assert.deepEqual(site.versions, [2, 2])
  })

  it('starts without the voters that run no replica, which then need a finalize', async t => {
    const site = await VersionedSite.create(t, 5)
    await site.start([1, 1, 1])
    assert.deepEqual(site.versions, [1, 1, 1])
    await site.deploy([1, 2, 3], 2)
    assert.match(await site.blockedReason(1), /^node 4 is a voter, but runs no replica; node 5 .*; to switch/)
    await site.does(site.on(1).replica.finalizeUpgrade())
    await assert.rejects(tooOld(site, 4, 1), /the state has version 2/)
    assert.ok(site.logs.some(line => /on node 4 is refused .* has version 2\. It has supportedVersion 1/.test(line)))
    assert.equal((await site.submit(3, 'a')).version, 2)
  })

  it('does not wait for a witness, which votes at every version', async t => {
    const site = await VersionedSite.create(t, 3, { memoryOnly: true })
    const voter = await site.does(witness(site.test.node(3), 'ledger'))
    await site.start([0, 0])
    await site.submit(1, 'a')
    await site.deploy([1, 2], 1)
    await site.test.kill(1)
    await site.submit(2, 'b')
    assert.equal(await history(site), 'a0 b1')
    assert.equal(voter.state, 'active')
  })

  it('goes down, with its time, if a forced recovery continues from an earlier log', async t => {
    const site = await VersionedSite.create(t, 3, { followConfiguration: false })
    await site.start([1, 1, 1], { holdVersion: 0 })
    await site.submit(1, 'a')
    await site.does(site.on(1).replica.removeVoter(3))
    await site.test.partition([3])
    await site.does(site.on(1).replica.finalizeUpgrade())
    await site.submit(1, 'lost')
    assert.ok(site.on(3).replica.forceRecovery())
    await site.submit(3, 'b')
    await site.test.heal()
    await site.submit(1, 'c')
    assert.equal(await history(site), 'a0 b0 c0')
    assert.deepEqual(site.on(1).ledger.lines.at(-1), { text: 'c', version: 0 })
  })

  it('is reported and finalized by the cluster, unless the state machine declares none', async t => {
    const site = await VersionedSite.create(t, 1)
    const cluster = site.test.node(1)
    await site.does(replicate(cluster, 'other', new Ledger(0)).then(replica => replica.active()))
    await site.start([2], { holdVersion: 1 })
    const status = async () =>
      (await site.does(cluster.upgradeStatus()))
        .filter(({ service }) => service === 'ledger' || service === 'other')
        .map(each => [each.service, each.version, each.supportedVersion])
    assert.deepEqual(await status(), [['ledger', 1, 2]])
    assert.deepEqual(await site.does(cluster.finalizeUpgrade()), ['ledger'])
    assert.deepEqual(await status(), [['ledger', 2, 2]])
    assert.deepEqual(await site.does(cluster.finalizeUpgrade()), [])
  })

  it('rejects versions and holds that are invalid or have no effect', async t => {
    const site = await VersionedSite.create(t, 1)
    const open = (supportedVersion: unknown, options = {}) =>
      site.does(
        replicate(site.test.node(1), 'x', Object.assign(new Ledger(0), { supportedVersion } as object), options),
      )
    for (const wrong of [0, 1.5, 65_536, '1', null])
      await assert.rejects(open(wrong), /machine.supportedVersion must be a whole number from 1 to 65535/)
    await assert.rejects(open(1, { holdVersion: -1 }), /holdVersion must be a whole number from 0 to 65535/)
    await assert.rejects(open(undefined, { holdVersion: 0 }), /holdVersion needs a state machine with a supportedV/)
    await assert.rejects(open(1, { quorum: 0 }), /supportedVersion needs quorum 'majority'/)
    await assert.rejects((await open(undefined)).finalizeUpgrade(), /has no supportedVersion/)
  })
})
