// The voters of an application's state on embedded nodes whose node list changes.

import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { type Cluster, type ReplicaOptions, replicate, witness } from '../../../src/index.js'
import { addressed, changingCluster, KEY } from '../../support/library/changing-cluster.js'
import { eventually } from '../../support/processes/eventually.js'
import { Diary } from '../../support/replication/diary.js'
import { DiaryNodes } from '../../support/replication/diary-nodes.js'
import { unless } from '../../support/requirements.js'

const siteOf = (t: TestContext) => changingCluster(t, { engine: 'dgram', encryption: { key: KEY } })
const open = (node: Cluster, options: ReplicaOptions = {}, name = 'diary') =>
  replicate(node, name, new Diary(), options)
const until = (voters: readonly number[], all: readonly { readonly voters: readonly number[] }[]) =>
  eventually(`the voters are ${voters}`, () => all.every(each => `${each.voters}` === `${voters}`))

describe('the voters of a replica', { skip: unless('loopback network'), timeout: 180_000 }, () => {
  it('grow from three to five, so that any three suffice, and lose a removed node', async t => {
    const site = await siteOf(t)
    const nodes: Cluster[] = await site.found(1, 2, 3)
    const replicas = await Promise.all(nodes.map(node => open(node)))
    const fixed = await Promise.all(nodes.map(node => open(node, { followConfiguration: false }, 'fixed')))
    await replicas[0]!.submit('a')
    nodes.push(await site.join(4), await site.join(5))
    await Promise.all(nodes.slice(3).map(node => node.ready({ waitMs: 60_000 })))
    assert.deepEqual(replicas[0]!.voters, [1, 2, 3])
    for (const node of nodes.slice(3)) {
      replicas.push(await open(node))
      fixed.push(await open(node, { followConfiguration: false }, 'fixed'))
    }
    await replicas[3]!.addVoter(5)
    await until([1, 2, 3, 4, 5], replicas)
    await fixed[4]!.submit('a')
    assert.deepEqual(fixed[4]!.voters, [1, 2, 3])
    for (const replica of fixed) await replica.close()

    for (const node of nodes.slice(0, 2)) await node.close()
    assert.equal(await replicas[4]!.submit('b'), 2)
    await nodes[2]!.removeNode(1)
    await replicas[2]!.removeVoter(1)
    await until([2, 3, 4, 5], replicas.slice(2))
    assert.equal(await replicas[4]!.submit('c'), 3)
  })

  it('include a node with shared_state: no, unless followConfiguration is true on all replicas', async t => {
    const site = await siteOf(t)
    const nodes: Cluster[] = await site.found(1, 2, 3)
    const openAll = (name: string, optionsOf: (node: Cluster) => ReplicaOptions) =>
      Promise.all(nodes.map(node => open(node, optionsOf(node), name)))
    const optionsOf = {
      plain: () => ({}),
      configured: () => ({ followConfiguration: true }),
      mixed: (node: Cluster) => (node.nodeId === 2 ? { followConfiguration: true } : {}),
    }
    const [plain, configured, mixed] = [
      await openAll('plain', optionsOf.plain),
      await openAll('configured', optionsOf.configured),
      await openAll('mixed', optionsOf.mixed),
    ]
    for (const [first] of [plain, configured, mixed]) await first!.submit('a')
    const four = await site.join(4, { sharedState: false })
    plain.push(await open(four, {}, 'plain'))
    configured.push(await open(four, { followConfiguration: true }, 'configured'))
    mixed.push(await open(four, {}, 'mixed'))
    await until([1, 2, 3, 4], plain)
    await eventually('the warning', () =>
      site.lines.some(line => /^1: The voters of 'mixed' do not follow.*node 2 has another value/.test(line)),
    )
    for (const all of [configured, mixed]) assert.equal(await all[3]!.submit('b'), 2)
    assert.deepEqual(
      [configured[0]!.voters, mixed[0]!.voters],
      [
        [1, 2, 3],
        [1, 2, 3],
      ],
    )
    await assert.rejects(configured[0]!.addVoter(4), /node 4 has shared_state: no.*followConfiguration: false/)
    await mixed[1]!.close()
    await until([1, 2, 3, 4], [mixed[0]!])

    // Its folder has only the state of applications, and the services still start.
    await four.close()
    const [folder] = readdirSync(site.volume(4)).filter(name => name.startsWith('services-'))
    assert.ok(readdirSync(join(site.volume(4), folder!)).includes('replica-plain'))
    const again = await site.join(4, { sharedState: false })
    assert.equal(await again.map('orders').get('first'), 1)
    assert.equal(await (await open(again, {}, 'plain')).submit('b'), 2)
    await again.ready({ waitMs: 60_000 })
  })

  it('include a witness on a new node, so that either replica may stop', async t => {
    const site = await siteOf(t)
    const nodes = await site.found(1, 2)
    const replicas = await Promise.all(nodes.map(node => open(node, { fsync: false })))
    await replicas[0]!.submit('a')
    const third = await witness(await site.join(3), 'diary')
    await until([1, 2, 3], [...replicas, third])
    await replicas[0]!.sync()
    await replicas[0]!.close()
    assert.equal(await replicas[1]!.submit('b'), 2)
  })

  it('are in a folder that no other cluster name or node id silently takes or skips', async t => {
    const site = await siteOf(t)
    const node = await site.start(1, addressed(1))
    await (await open(node)).submit('a')
    await node.close()
    await assert.rejects(site.start(1, addressed(1), { clusterName: 'other' }), /has its state in .*services-shop-1/)
    assert.equal(await (await open(await site.start(1, addressed(1)))).submit('b'), 2)
  })
})

describe('addVoter and removeVoter', () => {
  it('succeed if they agree with the node list, and otherwise name followConfiguration: false', async t => {
    const nodes = await DiaryNodes.start(t)
    const [{ replica }] = (await nodes.openAll([1, 2, 3])) as [Awaited<ReturnType<DiaryNodes['open']>>]
    await nodes.does([replica.addVoter(3), replica.removeVoter(4)])
    const refusal = (fact: string) => ({ applied: 'no', message: new RegExp(`${fact}.*followConfiguration: false`) })
    await assert.rejects(replica.removeVoter(3), refusal('node 3 is listed'))
    await assert.rejects(replica.addVoter(4), refusal('node 4 is not listed'))
    assert.deepEqual(replica.voters, [1, 2, 3])
  })

  it('last with followConfiguration: false, even while the lowest replica has the default', async t => {
    const nodes = await DiaryNodes.start(t)
    const all = [await nodes.open(1), ...(await nodes.openAll([2, 3], { followConfiguration: false }))]
    await nodes.does([all[1]!.replica.removeVoter(3)])
    await nodes.closeAll([all[0]!])
    const [{ replica }] = (await nodes.openAll([1])) as [(typeof all)[number]]
    await nodes.test.advance(10_000)
    assert.deepEqual(replica.voters, [1, 2])
    assert.match(nodes.logged.join('\n'), /1: The voters of 'diary' do not follow the node list.*followConfiguration/)
  })
})
