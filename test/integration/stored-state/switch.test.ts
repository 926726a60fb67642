// Logs below level 8 switch to it before their services open. The scripts in test/support/replication/level-scripts.ts
// add unequal logs, uncommitted tails and power cuts.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import * as library from '../../../src/index.js'
import { DirectoryFiles } from '../../../src/replication/storage/files.js'
import * as sa from '../../../src/sa.js'
import { eventually } from '../../support/processes/eventually.js'
import { checkContent } from '../../support/releases/content.js'
import { assertNothingSetAside, type Nodes, storedFiles } from '../../support/releases/nodes.js'
import { filesOf, nodesOnCopy } from '../../support/releases/read-state.js'
import { RELEASES, THIS_BUILD } from '../../support/releases/release.js'

const release = { build: THIS_BUILD, library, sa }

async function levelsOf(cluster: library.Cluster) {
  return [...new Set((await cluster.upgradeStatus()).map(each => each.featureLevel))]
}

async function waitsWith(cluster: library.Cluster, reason: RegExp) {
  let reasons: (string | undefined)[] = []
  const haveReason = async () => {
    reasons = (await cluster.serviceStatus()).map(each => each.notReadyReason)
    return reasons.length === 9 && reasons.every(each => reason.test(each ?? ''))
  }
  await eventually(`${reason}`, haveReason, () => reasons.join('\n'))
}

/** Without the locks, which write an image after each restart of all nodes. */
const snapshotsOf = ({ stateDir }: Nodes) => storedFiles(stateDir).filter(file => /(?<!locks)\/state-/.test(file))

for (const version of ['0.1.0', '0.4.0'] as const) {
  describe(`a cluster on the files of release ${version}`, { timeout: 300_000 }, () => {
    const folder = filesOf(version)
    const { level } = RELEASES[version]
    const onCopy = (t: TestContext) => nodesOnCopy(t, release, folder, { part: 'killed' })
    const held = (nodes: Nodes, nodeId: number, listed?: number[]) => ({
      config: { ...nodes.options(nodeId, listed).config, quorum: { max_feature_level: level } },
    })

    async function checkData(nodes: Nodes, cluster: library.Cluster) {
      for (const receipt of JSON.parse(readFileSync(join(folder, 'written.json'), 'utf8')).receipts)
        await checkContent(cluster, receipt)
      assertNothingSetAside(nodes.stateDir)
    }

    it('switches to level 8 without a voter, and to the latest level when that returns', async t => {
      const nodes = await onCopy(t)
      const [one] = await Promise.all([nodes.start(1), nodes.start(3)])
      await checkData(nodes, one)
      assert.equal(await one.map('m').increment('n'), 1)
      await eventually('level 8', async () => `${await levelsOf(one)}` === '8')
      const two = await nodes.start(2)
      await nodes.ready()
      await nodes.switched()
      assert.equal(await two.map('m').get('n'), 1)
    })

    it('stops its services, but not its ring, until a hold at that level is removed', async t => {
      const nodes = await onCopy(t)
      const before = snapshotsOf(nodes)
      const [one] = await Promise.all([nodes.start(1), nodes.start(2, undefined, held(nodes, 2))])
      await waitsWith(one, /is held on node 2, so finalize the upgrade with version 0\.5\.0, or remove the hold/)
      assert.equal(one.members.length, 2)
      assert.deepEqual(await levelsOf(one), [level])
      await assert.rejects(one.finalizeUpgrade(), /is held on node 2/)
      await nodes.close()
      assert.deepEqual(snapshotsOf(nodes), before)
      const [again] = await Promise.all([nodes.start(1), nodes.start(2)])
      await checkData(nodes, again)
    })

    it('keeps its files and names the remedy while its volumes are full, and then switches', async t => {
      const nodes = await onCopy(t)
      const before = snapshotsOf(nodes)
      // With every inode in use, the logs can still grow, but no image can be created.
      const space = t.mock.method(DirectoryFiles.prototype, 'space', async () => ({
        freeBytes: 2 ** 24,
        totalBytes: 2 ** 30,
        freeInodes: 0,
      }))
      const [one] = await nodes.startAll()
      await waitsWith(one!, /no room for a new snapshot, so free space there or enlarge it/)
      assert.deepEqual(snapshotsOf(nodes), before)
      space.mock.restore()
      await nodes.ready()
      await checkData(nodes, one!)
    })

    it('continues after a forced recovery on one node, in spite of a forgotten hold', async t => {
      const nodes = await onCopy(t)
      const one = await nodes.start(1, undefined, held(nodes, 1))
      await nodes.recover(one)
      assert.deepEqual(await levelsOf(one), [8])
      await checkData(nodes, one)
    })

    for (const listed of [[9], [8, 9]]) {
      it(`restores its backup on one of ${listed.length} nodes, in spite of a forgotten hold`, async t => {
        const nodes = await nodesOnCopy(t, release, folder, {})
        const options = { ...nodes.options(9, listed), ...held(nodes, 9, listed) }
        await library.restoreBackup(join(folder, 'shop.backup'), options)
        const cluster = await nodes.start(9, listed, options)
        await (listed.length > 1 ? cluster.forceRecovery() : nodes.ready())
        assert.deepEqual(await levelsOf(cluster), [8])
        await checkData(nodes, cluster)
      })
    }
  })
}
