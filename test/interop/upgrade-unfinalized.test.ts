// A node of this release beside nodes of 0.5.0 whose own upgrade was never finalized, so that they run below level 8.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import type { Cluster } from '../../src/index.js'
import { eventually } from '../support/processes/eventually.js'
import { WAIT } from '../support/releases/nodes.js'
import { filesOf, nodesOnCopy } from '../support/releases/read-state.js'
import { loadRelease, previousBuild, THIS_BUILD } from '../support/releases/release.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('a node beside 0.5.0 at feature level 7', { skip: interopSkip(), timeout: 300_000 }, () => {
  const folder = filesOf('0.4.0')

  /** Nodes 2 and 3 run 0.5.0 under a hold. Node 1, which leads, has just been upgraded. */
  async function upgradeOne(t: TestContext) {
    const nodes = await nodesOnCopy(t, await loadRelease(previousBuild('0.5.0')), folder, { part: 'closed' })
    const held = (nodeId: number) => ({ config: { ...nodes.options(nodeId).config, quorum: { max_feature_level: 7 } } })
    const old = await Promise.all([1, 2, 3].map(nodeId => nodes.start(nodeId, undefined, held(nodeId))))
    await nodes.ready()
    await old[1]!.map('m').set('n', 0)
    const { library } = await loadRelease(THIS_BUILD)
    const upgraded: Cluster[] = []
    const upgrade = async (nodeId: number): Promise<Cluster> => {
      await old[nodeId - 1]!.close()
      return upgraded[upgraded.push(await library.startNode(nodes.options(nodeId))) - 1]!
    }
    t.after(() => Promise.all(upgraded.map(node => node.close())))
    const one = await upgrade(1)
    let reasons: (string | undefined)[] = []
    const namesFinalize = async () => {
      reasons = (await one.serviceStatus()).map(each => each.notReadyReason)
      return reasons.length === 9 && reasons.every(each => /0\.5\.0 runs on .*--finalize-upgrade/.test(each ?? ''))
    }
    await eventually('the remedy', namesFinalize, () => reasons.join('\n'))
    return { one, two: old[1]!, three: old[2]!, upgrade }
  }

  it('is not ready, and serves once they have finalized', async t => {
    const { one, two } = await upgradeOne(t)
    await two.map('m').set('n', 1)
    await assert.rejects(one.ready({ waitMs: 500 }), /--finalize-upgrade/)
    assert.ok((await two.upgradeStatus()).every(({ featureLevel }) => featureLevel === 7))
    await two.finalizeUpgrade()
    await one.ready(WAIT)
    assert.equal(await one.lock(['x', 'y'], lock => lock.map('m').increment('n')), 2)
    assert.equal(await two.map('m').get('n'), 2)
  })

  it('votes for their writes, and switches when the last of them has left', async t => {
    const { one, two, three, upgrade } = await upgradeOne(t)
    await three.close()
    assert.equal(await two.map('m').increment('n'), 1)
    await upgrade(2)
    assert.equal(await one.map('m').increment('n'), 2)
  })
})
