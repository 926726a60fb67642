// The SA Forum's locks and checkpoints on the clock of a test cluster. Their times are longer than a test may take.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import * as sa from 'corosync-ts/sa'
import { createTestCluster, type TestCluster } from 'corosync-ts/testing'

const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 } as const
const MINUTE_MS = 60_000
const SECTION = new Uint8Array([1])
const READ_WRITE = sa.SA_CKPT_CHECKPOINT_READ | sa.SA_CKPT_CHECKPOINT_WRITE
const ns = (ms: number): bigint => BigInt(ms) * sa.SA_TIME_ONE_MILLISECOND

async function start(t: TestContext): Promise<TestCluster> {
  const cluster = await createTestCluster()
  t.after(() => {
    sa.saUseCluster(undefined)
    return cluster.close()
  })
  return cluster
}

async function openResource(cluster: TestCluster, nodeId: number) {
  sa.saUseCluster(cluster.node(nodeId))
  const lckHandle = (await sa.saLckInitialize({}, VERSION)).lckHandle!
  const { lockResourceHandle } = await sa.saLckResourceOpen(lckHandle, 'r', sa.SA_LCK_RESOURCE_CREATE)
  return { lckHandle, resource: lockResourceHandle! }
}

async function createCheckpoint(cluster: TestCluster, retentionMs: number) {
  sa.saUseCluster(cluster.node(1))
  const ckptHandle = (await sa.saCkptInitialize({}, VERSION)).ckptHandle!
  const sizes = { checkpointSize: 9, maxSections: 2, maxSectionSize: 9, maxSectionIdSize: 9 }
  const attributes = { ...sizes, creationFlags: sa.SA_CKPT_WR_ALL_REPLICAS, retentionDuration: ns(retentionMs) }
  const flags = READ_WRITE | sa.SA_CKPT_CHECKPOINT_CREATE
  const { checkpointHandle } = await sa.saCkptCheckpointOpen(ckptHandle, 'c', attributes, flags)
  return { ckptHandle, checkpoint: checkpointHandle! }
}

async function timed(cluster: TestCluster, call: Promise<{ rc: number }>) {
  const startedAt = cluster.now()
  const { rc } = await cluster.advanceUntil(call)
  return { rc, ms: cluster.now() - startedAt }
}

describe('SA Forum locks on a test cluster', { timeout: 55_000 }, () => {
  it("time out on the cluster's clock", async t => {
    const cluster = await start(t)
    const [holder, waiter] = [await openResource(cluster, 1), await openResource(cluster, 2)]
    const held = await cluster.advanceUntil(sa.saLckResourceLock(holder.resource, sa.SA_LCK_EX_LOCK_MODE, 0, 0n))
    assert.equal(held.lockStatus, sa.SA_LCK_LOCK_GRANTED)
    const waiting = sa.saLckResourceLock(waiter.resource, sa.SA_LCK_EX_LOCK_MODE, 0, 0n, ns(MINUTE_MS))
    assert.deepEqual(await timed(cluster, waiting), { rc: sa.SA_AIS_ERR_TIMEOUT, ms: MINUTE_MS })
  })

  it("time out in an open on the cluster's clock, before the node has noticed a partition", async t => {
    const cluster = await start(t)
    const { lckHandle } = await openResource(cluster, 1)
    const partition = cluster.partition([1])
    const open = sa.saLckResourceOpen(lckHandle, 's', sa.SA_LCK_RESOURCE_CREATE, ns(100))
    assert.deepEqual(await timed(cluster, open), { rc: sa.SA_AIS_ERR_TIMEOUT, ms: 101 })
    await partition
  })
})

describe('SA Forum checkpoints on a test cluster', { timeout: 55_000 }, () => {
  it("are retained for their time on the cluster's clock", async t => {
    const cluster = await start(t)
    const { ckptHandle, checkpoint } = await createCheckpoint(cluster, MINUTE_MS)
    await sa.saCkptCheckpointClose(checkpoint)
    await cluster.advance(MINUTE_MS - 1000)
    const again = await sa.saCkptCheckpointOpen(ckptHandle, 'c', undefined, READ_WRITE)
    assert.equal(again.rc, sa.SA_AIS_OK)
    await sa.saCkptCheckpointClose(again.checkpointHandle!)
    await cluster.advance(MINUTE_MS + 1000)
    assert.equal((await sa.saCkptCheckpointOpen(ckptHandle, 'c', undefined, READ_WRITE)).rc, sa.SA_AIS_ERR_NOT_EXIST)
  })

  it("stamp and expire a section by the cluster's time of day", async t => {
    const cluster = await start(t)
    const { checkpoint } = await createCheckpoint(cluster, 0)
    await cluster.advance(MINUTE_MS)
    const createdAt = cluster.now()
    const section = { sectionId: SECTION, expirationTime: ns(createdAt + MINUTE_MS) }
    assert.equal((await sa.saCkptSectionCreate(checkpoint, section)).rc, sa.SA_AIS_OK)
    const { sectionIterationHandle } = await sa.saCkptSectionIterationInitialize(
      checkpoint,
      sa.SA_CKPT_SECTIONS_ANY,
      0n,
    )
    const { sectionDescriptor } = await sa.saCkptSectionIterationNext(sectionIterationHandle!)
    assert.equal(sectionDescriptor?.lastUpdate, ns(createdAt))
    await cluster.advance(MINUTE_MS - 1000)
    assert.equal((await sa.saCkptSectionOverwrite(checkpoint, SECTION, SECTION)).rc, sa.SA_AIS_OK)
    await cluster.advance(2000)
    assert.equal((await sa.saCkptSectionOverwrite(checkpoint, SECTION, SECTION)).rc, sa.SA_AIS_ERR_NOT_EXIST)
  })

  it('refuse a change on a partitioned node, even if the test does not advance the clock', async t => {
    const cluster = await start(t)
    const { checkpoint } = await createCheckpoint(cluster, 0)
    await cluster.partition([1])
    const startedAt = cluster.now()
    const { rc } = await sa.saCkptSectionCreate(checkpoint, { sectionId: SECTION, expirationTime: sa.SA_TIME_END })
    assert.deepEqual([rc, cluster.now() - startedAt], [sa.SA_AIS_ERR_TRY_AGAIN, 500])
  })
})
