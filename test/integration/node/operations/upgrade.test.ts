// Holding and finalizing the feature level, on embedded nodes with directories.

import assert from 'node:assert/strict'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { PACKAGE_VERSION } from '../../../../src/base/version.js'
import { allowedLevel, HOLD_VARIABLE } from '../../../../src/coordination/upgrade/level-hold.js'
import { SHARED_GROUP_PREFIX } from '../../../../src/engine/services/cpg/shared-groups.js'
import { type Cluster, restoreBackup, type StartOptions, startNode } from '../../../../src/index.js'
import { SERVICE_NAMES } from '../../../../src/node/operations/services.js'
import { FEATURE_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { restoredImage } from '../../../../src/replication/majority/restored.js'
import { writeRestoredDirectory } from '../../../../src/replication/storage/open.js'
import { createTestCluster } from '../../../../src/testing.js'
import { newStateFolder, STEADY_RING } from '../../../support/library/loopback.js'
import { eventually } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'

async function site(t: TestContext, ids: readonly number[]) {
  const folder = newStateFolder('corosync-hold-')
  const port = await freePort()
  const nodes = ids.map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
  const running: Cluster[] = []
  const lines: string[] = []
  t.after(async () => {
    await Promise.all(running.map(cluster => cluster.close()))
    rmSync(folder, { recursive: true })
  })
  const options = (nodeId: number, hold?: number, disk = 'first'): StartOptions => {
    const stateDir = join(folder, disk)
    mkdirSync(stateDir, { recursive: true })
    const config = {
      nodeId,
      nodes,
      port,
      clusterName: 'shop',
      ...STEADY_RING,
      ...(hold !== undefined && { quorum: { max_feature_level: hold } }),
    }
    return {
      config,
      stateDir,
      engine: 'dgram',
      strict: true,
      log: ({ message }) => lines.push(`${nodeId}: ${message}`),
    }
  }
  const start = async (...args: Parameters<typeof options>) => {
    const cluster = await startNode(options(...args))
    running.push(cluster)
    await cluster.ready()
    return cluster
  }
  return { backup: join(folder, 'backup'), lines, options, start }
}

async function levelsOf(cluster: Cluster) {
  return [...new Set((await cluster.upgradeStatus()).map(each => each.featureLevel))]
}

describe('a state directory written by a later release (with a higher feature level)', { timeout: 280_000 }, () => {
  it('makes calls fail with an error that names the version of this node', async t => {
    const options = (await site(t, [1])).options(1)
    const { length, image } = restoredImage(new Uint8Array(), 1, FEATURE_LEVEL + 1)
    const history = Buffer.concat([image.history, Buffer.from('later fields')])
    const path = join(options.stateDir!, 'services-shop-1/maps')
    await writeRestoredDirectory(
      path,
      { name: `${SHARED_GROUP_PREFIX}maps`, nodeId: 1 },
      { length, image: { ...image, history } },
    )
    const cluster = await startNode(options)
    try {
      for (const key of ['a', 'b'])
        await assert.rejects(cluster.map('orders').get(key), /later release.* runs version \d/)
    } finally {
      await cluster.close()
    }
  })
})

describe('the setting that holds back a cluster upgrade (max_feature_level)', {
  timeout: 280_000,
  concurrency: true,
}, () => {
  it('counts as 8 if it is lower, with one warning', async t => {
    const { start, lines } = await site(t, [1])
    const node = await start(1, 6)
    assert.deepEqual(await levelsOf(node), [8])
    assert.equal(await node.lock(['a', 'b'], lock => lock.map('m').increment('n')), 1)
    assert.equal(lines.filter(line => /hold at feature level 6 counts as 8/.test(line)).length, 1)
  })

  it('is reported, and is lifted by finalizing the upgrade while all voters are running', async t => {
    const { start, lines } = await site(t, [1, 2, 3])
    // Every node has the hold, because a new state does not wait for a node that starts late.
    const [one, , three] = await Promise.all([start(1, 8), start(2, 8), start(3, 8)])
    await one.map('orders').set('a', 1)
    const warnings = () => lines.filter(line => /^1: .*stay at feature level 8 of \d+: .*holds level 8/.test(line))
    while (warnings().length === 0) await pause(50, undefined, { signal: t.signal })
    const status = (await one.upgradeStatus()).find(({ service }) => service === 'maps')!
    assert.deepEqual(
      status.nodes,
      [1, 2, 3].map(nodeId => ({ nodeId, version: PACKAGE_VERSION })),
    )
    await eventually(async () =>
      /^corosync_replica_upgrade_pending\{name="maps"\} 1$/m.test(await one.health.metrics()),
    )

    await three.close()
    assert.equal(warnings().length, 1)
    await assert.rejects(one.finalizeUpgrade(), { code: 'CS_ERR_TRY_AGAIN', message: /node 3 / })
    assert.deepEqual(await levelsOf(one), [8])

    const back = await start(3)
    assert.deepEqual(await back.finalizeUpgrade(), [...SERVICE_NAMES].sort())
    assert.deepEqual(await levelsOf(back), [FEATURE_LEVEL])
    assert.deepEqual(await back.finalizeUpgrade(), [])
    assert.equal(await back.map('orders').get('a'), 1)
    await eventually(async () =>
      /^corosync_replica_upgrade_pending\{name="maps"\} 0$/m.test(await back.health.metrics()),
    )
  })

  it('survives a restore, ends when it is removed, and never downgrades the cluster', async t => {
    const { start, options, backup } = await site(t, [1])
    const first = await start(1, 8)
    await first.map('orders').set('a', 1)
    await first.backup(backup)
    await first.close()
    await restoreBackup(backup, options(1, 8, 'second'))
    const restored = await start(1, 8, 'second')
    assert.deepEqual(await levelsOf(restored), [8])
    await restored.close()

    const released = await start(1, undefined, 'second')
    await eventually(async () => `${await levelsOf(released)}` === `${FEATURE_LEVEL}`)
    await released.backup(backup)
    await released.close()
    const late = await start(1, 4, 'second')
    assert.deepEqual(await levelsOf(late), [FEATURE_LEVEL])
    assert.equal(await late.map('orders').get('a'), 1)
    await assert.rejects(restoreBackup(backup, options(1, 4, 'third')), /this node holds level 8/)
  })

  it('is the lower of the configuration key and the environment variable', () => {
    assert.equal(allowedLevel(undefined, { [HOLD_VARIABLE]: '' }), FEATURE_LEVEL)
    assert.equal(allowedLevel(99, {}), FEATURE_LEVEL)
    assert.equal(allowedLevel(9, { [HOLD_VARIABLE]: '8' }), 8)
    assert.equal(allowedLevel('8', { [HOLD_VARIABLE]: '9' }), 8)
  })

  it('is refused unless its value is a supported feature level', async t => {
    for (const value of ['3', '0', '-4', '4.0', '0.1.0', 'yes', ' ']) {
      assert.throws(() => allowedLevel(4, { [HOLD_VARIABLE]: value }), /COROSYNC_MAX_FEATURE_LEVEL must be/)
    }
    await assert.rejects((await site(t, [1])).start(1, 3), /quorum.max_feature_level must be .* such as 8, not '3'/)
  })
})

describe('a node that was just partitioned', () => {
  it('refuses to finalize a cluster upgrade, and does not finalize it after the partition heals', async t => {
    process.env[HOLD_VARIABLE] = '8'
    t.after(() => delete process.env[HOLD_VARIABLE])
    const cluster = await createTestCluster({ nodes: 3 })
    t.after(() => cluster.close())
    const partition = cluster.partition([1], [2, 3])
    const refusal = assert.rejects(cluster.node(1).finalizeUpgrade(), /cannot finalize the upgrade/)
    await partition
    await cluster.advance(10_000)
    await cluster.heal()
    await refusal
    assert.deepEqual(await levelsOf(cluster.node(2)), [8])
  })
})
