// What `replicate()` does without options, on whole nodes.

import assert from 'node:assert/strict'
import { existsSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { type Cluster, restoreBackup, startNode } from '../../../src/index.js'
import { type Replica, type ReplicaOptions, replicate } from '../../../src/replication/replicate.js'
import { addressed, changingCluster } from '../../support/library/changing-cluster.js'
import { fakeCluster, settled } from '../../support/library/fake-cluster.js'
import { FakeCpg } from '../../support/library/fake-cpg.js'
import { Diary } from '../../support/replication/diary.js'
import { DiaryNodes } from '../../support/replication/diary-nodes.js'
import { unless } from '../../support/requirements.js'

describe('a replica in a test cluster', () => {
  it('acknowledges no command in a minority', async t => {
    const nodes = await DiaryNodes.start(t)
    const all = await nodes.openAll([1, 2, 3])
    await nodes.test.partition([3])
    await assert.rejects(nodes.does([all[2]!.replica.submit('x')]), { name: 'NoQuorumError' })
    await nodes.write(all.slice(0, 2), 'a', 'a')
  })

  for (const options of [{}, { directory: 'not/on/this/host' }]) {
    it(`keeps its state on the virtual disk across a power cut, and waits for no real one: ${JSON.stringify(options)}`, async t => {
      const nodes = await DiaryNodes.start(t)
      const [first] = await nodes.openAll([1, 2, 3], options)
      const began = nodes.test.now()
      for (let i = 0; i < 20; i++) await nodes.does([first!.replica.submit('a')])
      assert.ok(nodes.test.now() - began < 200, `20 commands took ${nodes.test.now() - began} ms`)
      await assert.rejects(nodes.open(1, options), /is used by another replica/)
      await nodes.test.kill(1, 2, 3)
      for (const nodeId of [2, 3]) await nodes.test.restart(nodeId)
      await nodes.write(await nodes.openAll([2, 3], options), 'b', `${'a'.repeat(20)}b`)
      assert.equal(existsSync('not'), false)
    })
  }

  it('stores nothing with memoryOnly on the call', async t => {
    const nodes = await DiaryNodes.start(t, 1)
    await nodes.write(await nodes.openAll([1], { memoryOnly: true }), 'a', 'a')
    await nodes.test.restart(1)
    await nodes.write(await nodes.openAll([1]), 'b', 'b')
  })

  it('rejects options that contradict each other', async t => {
    const nodes = await DiaryNodes.start(t, 1)
    const cases: readonly (readonly [ReplicaOptions, RegExp])[] = [
      [{ memoryOnly: true, fsync: true }, /memoryOnly contradicts fsync: true/],
      [{ memoryOnly: true, directory: 'a' }, /memoryOnly contradicts directory/],
      [{ quorum: 0, fsync: true }, /fsync needs quorum 'majority'/],
      [{ quorum: 0, memoryOnly: false }, /memoryOnly: false needs quorum 'majority'/],
      [{ quorum: 0, followConfiguration: true }, /followConfiguration needs quorum 'majority'/],
    ]
    for (const [options, message] of cases) await assert.rejects(nodes.open(1, options), message)
  })

  for (const options of [{}, { quorum: 2 }, { quorum: 1 }]) {
    it(`reports a preloaded state that the first start replaces: ${JSON.stringify(options)}`, async t => {
      const nodes = await DiaryNodes.start(t)
      const start = async (name: string, texts: readonly string[]) => {
        const all = []
        for (const [i, text] of texts.entries())
          all.push(await nodes.open(i + 1, options, name, Object.assign(new Diary(), { text })))
        await nodes.write(all, 'a', `${texts[0]}a`)
        return nodes.logged.splice(0).filter(line => line.includes('initial state'))
      }
      assert.deepEqual(await start('equal', ['p', 'p', 'p']), [])
      const [line, ...more] = await start('preloaded', ['', 'p', ''])
      assert.match(line!, /^2: The replica 'preloaded' .*initial state must be equal.*restoreBackup/)
      assert.deepEqual(more, [])
    })
  }
})

describe('a replica on an embedded node', { skip: unless('loopback network') }, () => {
  it('needs a directory or memoryOnly if the node has no stateDir', async t => {
    const site = await changingCluster(t, { engine: 'dgram' })
    const { stateDir, ...options } = site.describe(1, addressed(1))
    await using node = await startNode(options)
    await assert.rejects(replicate(node, 'a', new Diary()), /pass directory to replicate or stateDir.*memoryOnly: true/)
    assert.equal(await (await replicate(node, 'a', new Diary(), { memoryOnly: true })).submit('a'), 1)
    assert.equal(await (await replicate(node, 'b', new Diary(), { directory: stateDir! })).submit('a'), 1)
  })

  it('finds its default folder through a link, and does not ignore it on a node with memoryOnly', async t => {
    const site = await changingCluster(t, { engine: 'dgram' })
    const node = await site.start(1, addressed(1))
    await using first = await replicate(node, 'a', new Diary())
    await first.submit('a')
    await first.close()
    const directory = join(site.volume('links'), 'a')
    symlinkSync(join(site.volume(1), 'services-shop-1', 'replica-a'), directory)
    assert.equal(await (await replicate(node, 'a', new Diary(), { directory })).submit('b'), 2)
    await node.close()
    await using inMemory = await startNode({ ...site.describe(1, addressed(1)), memoryOnly: true })
    await assert.rejects(replicate(inMemory, 'a', new Diary()), /has a state in .*replica-a, which memoryOnly would/)
    assert.equal(await (await replicate(inMemory, 'b', new Diary())).submit('a'), 1)
  })

  it('can be opened with the matching option as soon as it has been refused', async t => {
    const site = await changingCluster(t, { engine: 'dgram' })
    const [one, two] = await site.found(1, 2)
    await (await replicate(one, 'a', new Diary(), { quorum: 0 })).submit('a')
    await assert.rejects(
      replicate(two, 'a', new Diary()).then(replica => replica.active()),
      /quorum: 0/,
    )
    assert.equal(await (await replicate(two, 'a', new Diary(), { quorum: 0 })).submit('b'), 2)
  })

  it('starts from a restored backup after the other replicas were refused for memoryOnly', async t => {
    const site = await changingCluster(t, { engine: 'dgram', handOverMs: 0 })
    const open = (node: Cluster, options: ReplicaOptions = {}) => replicate(node, 'a', new Diary(), options)
    const old = await site.found(1, 2, 3)
    await (await Promise.all(old.map(node => open(node))))[0]!.submit('a')
    const backup = join(site.volume('backups'), 'nightly')
    await old[0].backup(backup)
    await Promise.all(old.map(node => node.close()))
    for (const host of [1, 2, 3]) site.wipe(host)
    await restoreBackup(backup, site.describe(1, addressed(1, 2, 3)))
    const [one, ...others] = await Promise.all([1, 2, 3].map(nodeId => site.start(nodeId, addressed(1, 2, 3))))
    await one!.ready({ waitMs: 60_000 })
    const restored = await open(one!)
    const refused = others.map(async node => (await open(node, { memoryOnly: true })).active())
    await Promise.all(refused.map(each => assert.rejects(each, /fsync: true/)))
    assert.deepEqual(restored.voters, [])
    await Promise.all(others.map(node => open(node)))
    assert.equal(await restored.submit('b'), 2)
  })

  it('can be opened again from onEnd', async t => {
    const node = await (await changingCluster(t, { engine: 'dgram' })).start(1, addressed(1))
    const next = await new Promise<Replica<number>>((resolve, reject) => {
      replicate(node, 'a', new Diary(), { onEnd: () => resolve(replicate(node, 'a', new Diary())) })
        .then(first => first.submit('a').then(() => first.close()))
        .catch(reject)
    })
    assert.equal(await next.submit('b'), 2)
  })
})

describe('a replica on a node without a node list', () => {
  it('needs quorum: 0', async () => {
    const cpg = new FakeCpg()
    const { cluster } = fakeCluster(cpg, 1, { configured: [1] })
    cluster.context.hasNodelist = false
    cpg.reconfigure([[1]])
    for (const options of [{}, { quorum: 'majority' }] as const)
      await assert.rejects(
        replicate(cluster, 'a', new Diary(), options),
        /needs a configuration with a nodelist.*quorum: 0/,
      )
    const replica = await settled(cpg, replicate(cluster, 'a', new Diary(), { quorum: 0 }))
    assert.equal(await settled(cpg, replica.submit('a')), 1)
  })
})
