// Programs of the previous release that have relied on its defaults for `replicate()`, upgraded node by node.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import type { Cluster, Replica, ReplicaOptions } from '../../src/index.js'
import { addressed, changingCluster } from '../support/library/changing-cluster.js'
import { eventually } from '../support/processes/eventually.js'
import { loadRelease, PREVIOUS_RELEASE, previousBuild, type Release, THIS_BUILD } from '../support/releases/release.js'
import { Diary } from '../support/replication/diary.js'

const [OLD, NEW] = [await loadRelease(previousBuild(PREVIOUS_RELEASE)), await loadRelease(THIS_BUILD)]
const IDS = [1, 2, 3]

async function siteOf(t: TestContext) {
  const nodes = new Map<number, { readonly cluster: Cluster; readonly release: Release }>()
  const stop = async (nodeId: number) => nodes.get(nodeId)?.cluster.close()
  t.after(() => Promise.all(IDS.map(stop)))
  const site = await changingCluster(t, { engine: 'dgram' })
  const start = async (nodeId: number, release: Release) => {
    await stop(nodeId)
    nodes.set(nodeId, { release, cluster: await release.library.startNode(site.describe(nodeId, addressed(...IDS))) })
  }
  const open = async (nodeId: number, options: ReplicaOptions): Promise<Replica<number>> => {
    const { cluster, release } = nodes.get(nodeId)!
    const replica = await release.library.replicate(cluster, 'diary', new Diary(), options)
    await replica.active()
    return replica
  }
  await Promise.all(IDS.map(nodeId => start(nodeId, OLD)))
  await Promise.all(IDS.map(nodeId => nodes.get(nodeId)!.cluster.ready({ waitMs: 60_000 })))
  return { start, stop, open, nodes, lines: site.lines, directoryOf: (id: number) => join(site.volume(id), 'own') }
}

describe(`a program of ${PREVIOUS_RELEASE}`, { timeout: 180_000 }, () => {
  it('with a state in memory moves it to the disk through fsync: false, without a loss', async t => {
    const { start, stop, open } = await siteOf(t)
    const [first] = await Promise.all(IDS.map(nodeId => open(nodeId, { quorum: 'majority' })))
    let length = await first!.submit('a')
    for (const nodeId of IDS) {
      await start(nodeId, NEW)
      await assert.rejects(open(nodeId, { quorum: 'majority' }), /fsync: false or memoryOnly/)
      await assert.rejects(open(nodeId, { quorum: 0 }), /quorum: 'majority'/)
      assert.equal(await (await open(nodeId, { fsync: false })).submit('a'), ++length)
    }
    for (const nodeId of IDS) await stop(nodeId)
    await Promise.all(IDS.map(nodeId => start(nodeId, NEW)))
    const [durable] = await Promise.all(IDS.map(nodeId => open(nodeId, {})))
    assert.equal(await durable!.submit('a'), ++length)

    for (const nodeId of IDS) await stop(nodeId)
    await Promise.all([1, 2].map(nodeId => start(nodeId, NEW)))
    const [again] = await Promise.all([1, 2].map(nodeId => open(nodeId, {})))
    assert.equal(await again!.submit('a'), ++length)
  })

  it('without options is refused until it passes quorum: 0, and keeps its state', async t => {
    const { start, open } = await siteOf(t)
    const [first] = await Promise.all(IDS.map(nodeId => open(nodeId, {})))
    let length = await first!.submit('a')
    for (const nodeId of IDS) {
      await start(nodeId, NEW)
      await assert.rejects(open(nodeId, {}), /pass their quorum, such as quorum: 0/)
      assert.equal(await (await open(nodeId, { quorum: 0 })).submit('a'), ++length)
    }
  })

  it('with directories and a witness is refused until it passes fsync: false', async t => {
    const { start, open, nodes, directoryOf } = await siteOf(t)
    const optionsOf = (nodeId: number) => ({ quorum: 'majority', directory: directoryOf(nodeId) }) as const
    const third = await OLD.library.witness(nodes.get(3)!.cluster, 'diary')
    const [first] = await Promise.all([1, 2].map(nodeId => open(nodeId, optionsOf(nodeId))))
    await third.active()
    let length = await first!.submit('a')
    for (const nodeId of [1, 2]) {
      await start(nodeId, NEW)
      await assert.rejects(open(nodeId, optionsOf(nodeId)), /witness.*fsync: false or memoryOnly/)
      assert.equal(await (await open(nodeId, { ...optionsOf(nodeId), fsync: false })).submit('a'), ++length)
    }
  })

  it('keeps its fixed voters until its last replica is upgraded', async t => {
    const { start, open, lines, directoryOf } = await siteOf(t)
    const openDurable = (nodeId: number) =>
      open(nodeId, { quorum: 'majority', directory: directoryOf(nodeId), fsync: true })
    const [, second] = await Promise.all(IDS.map(openDurable))
    await second!.removeVoter(3)
    await start(1, NEW)
    const first = await openDurable(1)
    await eventually('the warning', () =>
      lines.some(line => /^1: The voters of 'diary' do not follow.*earlier release/.test(line)),
    )
    assert.deepEqual(first.voters, [1, 2])
    for (const nodeId of [2, 3]) {
      await start(nodeId, NEW)
      await openDurable(nodeId)
    }
    await eventually('node 3 votes', () => first.voters.length === 3)
    assert.equal(await first.submit('a'), 1)
  })
})
