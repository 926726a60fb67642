// Locks and checkpoints together: a former holder cannot overwrite its successor.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { ResultUnknownError } from '../../../src/connection/core/errors.js'
import { CoordinationServer } from '../../../src/coordination/server/server.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import * as sa from '../../../src/sa.js'
import { ckptStateOf } from '../../../src/saforum/ckpt/replica.js'
import { CheckpointTable } from '../../../src/saforum/ckpt/state.js'
import { lckStateOf } from '../../../src/saforum/lck/replica.js'
import { LckTable } from '../../../src/saforum/lck/state.js'
import { ClockedNodes } from '../../support/coordination/clocked-nodes.js'
import { CoordinationServers } from '../../support/coordination/shared-hosts.js'

const { SA_AIS_OK: OK, SA_AIS_ERR_ACCESS: ACCESS, SA_AIS_ERR_BAD_HANDLE: BAD_HANDLE, SA_AIS_ERR_LIBRARY: LIBRARY } = sa
const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const ID = sa.SA_CKPT_DEFAULT_SECTION_ID
const ATTRIBUTES = {
  creationFlags: sa.SA_CKPT_WR_ALL_REPLICAS,
  checkpointSize: 1,
  retentionDuration: sa.SA_TIME_END,
  maxSections: 1,
  maxSectionSize: 1,
  maxSectionIdSize: 1,
}
/** The client and the server on node 1. */
const HOST = [0, 1]
const ignore = () => {}

async function program(cluster: Cluster, name = 'a') {
  sa.saUseCluster(cluster)
  const { lckHandle = 0n } = await sa.saLckInitialize({}, VERSION)
  const { ckptHandle = 0n } = await sa.saCkptInitialize({}, VERSION)
  const { lockResourceHandle: resource = 0n } = await sa.saLckResourceOpen(lckHandle, name, sa.SA_LCK_RESOURCE_CREATE)
  const open = async () => (await sa.saCkptCheckpointOpen(ckptHandle, name, ATTRIBUTES, 7)).checkpointHandle!
  const first = await open()
  return {
    lckHandle,
    resource,
    open,
    selection: (await sa.saLckSelectionObjectGet(lckHandle)).selectionObject!,
    lock: (mode: sa.SaLckLockModeT = sa.SA_LCK_EX_LOCK_MODE, flags = 0) =>
      sa.saLckResourceLock(resource, mode, flags, 0n),
    dispatch: async () => (await sa.saLckDispatch(lckHandle, sa.SA_DISPATCH_ALL)).rc,
    unlink: async () => (await sa.saCkptCheckpointUnlink(ckptHandle, name)).rc,
    write: async (value: number, handle = first) =>
      (await sa.saCkptSectionOverwrite(handle, ID, Uint8Array.of(value))).rc,
    read: async () => (await sa.saCkptCheckpointRead(first, [{ sectionId: ID }])).ioVector![0]!.dataBuffer![0],
  }
}
type Program = Awaited<ReturnType<typeof program>>

const syncAll = (all: readonly Cluster[]) =>
  Promise.all(all.flatMap(node => [lckStateOf(node).replica.sync(), ckptStateOf(node).replica.sync()]))

/** The program on node 1 holds the lock and has written 1. */
async function start(t: TestContext, place = 'embedded') {
  const nodes = await ClockedNodes.start(t)
  await nodes.run(syncAll([1, 2, 3].map(id => nodes.cluster(id))))
  const active = await nodes.run(program(place === 'served' ? await nodes.client(1) : nodes.cluster(1)))
  const standby = await nodes.run(program(nodes.cluster(2)))
  const { lockId = 0n } = await nodes.run(active.lock())
  assert.equal(await nodes.run(active.write(1)), OK)
  /** Holds back the next command of a node on its way to the log of the checkpoints. Returns its continuation. */
  const delay = (nodeId: number, error?: Error) => {
    const { replica } = ckptStateOf(nodes.cluster(nodeId))
    let resume: () => Promise<unknown>
    const hold = (command: Uint8Array) =>
      new Promise((resolve, reject) => {
        resume = () => replica.submit(command).then(resolve)
        if (error !== undefined) reject(error)
      })
    t.mock.method(replica, 'submit', hold, { times: 1 })
    return () => nodes.run(resume())
  }
  const epoch = () => ckptStateOf(nodes.cluster(2)).replica.machine.epoch
  return { nodes, active, standby, lockId, delay, epoch }
}

/** Returns a handle that was opened after the loss. */
async function assertFenced(former: Program) {
  await former.selection.wait()
  const fresh = await former.open()
  assert.deepEqual(
    [await former.dispatch(), await former.write(9), await former.write(9, fresh), await former.unlink()],
    [LIBRARY, BAD_HANDLE, ACCESS, ACCESS],
  )
  return fresh
}

describe('a process that has lost its SA Forum lock', () => {
  for (const place of ['embedded', 'served']) {
    it(`cannot write checkpoints until it regains the lock and reopens them (${place === 'embedded' ? 'on an embedded node' : 'through a server'})`, async t => {
      const { nodes, active, standby, delay } = await start(t, place)
      const resume = delay(1)
      const late = active.write(9)
      const granted = standby.lock()
      await nodes.advance(0)
      for (const process of HOST) nodes.block(process)
      nodes.cpg.reconfigure([[1], [2, 3]])
      await nodes.advance(20_000)
      const { lockId } = await nodes.run(granted)
      assert.equal(await nodes.run(standby.write(2)), OK)
      for (const process of HOST) nodes.resume(process)
      nodes.cpg.reconfigure([[1, 2, 3]])
      await nodes.advance(2000)
      await resume()
      assert.equal(await nodes.run(late), BAD_HANDLE)
      const fresh = await nodes.run(assertFenced(active))
      assert.equal(await nodes.run(active.read()), 2)
      await nodes.run(sa.saLckResourceUnlock(lockId!))
      const shared = await nodes.run(active.lock(sa.SA_LCK_PR_LOCK_MODE))
      assert.equal(await nodes.run(active.write(9, fresh)), ACCESS)
      await nodes.run(sa.saLckResourceUnlock(shared.lockId!).then(() => active.lock()))
      const results = Promise.all([active.dispatch(), active.write(3, fresh), active.write(9)])
      assert.deepEqual([...(await nodes.run(results)), active.selection.pending], [OK, OK, BAD_HANDLE, false])
    })
  }

  it('is notified before the next holder gets the lock, even if its server is frozen', async t => {
    const { nodes, active, standby } = await start(t, 'served')
    const wasNotified = standby.lock().then(() => active.selection.pending)
    await nodes.advance(20_000)
    assert.equal(active.selection.pending, false)
    // The last reports are read late.
    nodes.pauseSockets(true)
    await nodes.advance(2000)
    nodes.block(1)
    nodes.cpg.reconfigure([[1], [2, 3]])
    await nodes.advance(3000)
    nodes.pauseSockets(false)
    await nodes.advance(20_000)
    assert.deepEqual(
      [await nodes.run(wasNotified), await active.dispatch(), await active.write(9)],
      [true, LIBRARY, BAD_HANDLE],
    )
    nodes.resume(1)
    nodes.cpg.reconfigure([[1, 2, 3]])
  })

  it('in a server restart cannot write checkpoints until it finalizes the lock service', async t => {
    const { shared, run } = await CoordinationServers.start(t)
    await run(syncAll(shared.options.map(({ calls }) => calls!.cluster as Cluster)))
    const clusters = [shared.program(1), shared.program(1)] as const
    const [active, other] = [await run(program(clusters[0])), await run(program(clusters[1], 'b'))]
    await run(active.lock())
    await run(other.lock().then(({ lockId }) => sa.saLckResourceUnlock(lockId!)))
    await run(shared.hosts[0]!.close())
    const server = new CoordinationServer(shared.options[0]!)
    t.after(() => Promise.all(clusters.map(cluster => cluster.close())).then(() => server.close()))
    await server.listen()
    const fresh = await run(assertFenced(active))
    assert.deepEqual([await run(other.write(1)), await run(other.dispatch())], [OK, OK])
    await run(sa.saLckFinalize(active.lckHandle))
    assert.deepEqual([await run(active.write(2, fresh)), await run(active.write(9))], [OK, BAD_HANDLE])
  })
})

describe('the next holder of an SA Forum lock', () => {
  it("gets the lock only after the previous holder's write with an unknown result is revoked", async t => {
    const { nodes, active, standby, delay } = await start(t)
    const other = await nodes.run(program(nodes.cluster(3), 'b'))
    const resumeWrite = delay(1, new ResultUnknownError())
    assert.notEqual(await nodes.run(active.write(9)), OK)
    await nodes.run(sa.saLckFinalize(active.lckHandle))
    const resumeRevocation = delay(2)
    const granted = standby.lock()
    assert.equal((await nodes.run(other.lock())).lockStatus, sa.SA_LCK_LOCK_GRANTED)
    assert.equal(await Promise.race([granted, nodes.advance(1000)]), undefined)
    await resumeRevocation()
    await nodes.run(granted)
    await resumeWrite()
    assert.equal(await nodes.run(standby.read()), 1)
    assert.equal(lckStateOf(nodes.cluster(2)).replica.machine.writerCount, 0)
  })

  it('sees a checkpoint write that preceded the unlock, and the previous holder is not fenced', async t => {
    const { nodes, active, standby, lockId, delay, epoch } = await start(t)
    const before = epoch()
    const resume = delay(1)
    const granted = standby.lock()
    const calls = Promise.all([active.write(2), sa.saLckResourceUnlock(lockId)])
    assert.equal(await Promise.race([granted, nodes.advance(1000)]), undefined)
    await resume()
    assert.deepEqual(await nodes.run(calls), [OK, { rc: OK }])
    assert.deepEqual([await nodes.run(granted.then(standby.read)), epoch()], [2, before])
  })
})

describe('an SA Forum lock holder that has not lost its lock', () => {
  it('keeps the lock while both it and its server are paused', async t => {
    const { nodes, active } = await start(t, 'served')
    for (const process of HOST) nodes.block(process)
    await nodes.advance(20_000)
    for (const process of HOST) {
      nodes.resume(process)
      await nodes.advance(300)
    }
    await nodes.advance(3000)
    assert.equal(await nodes.run(active.write(2)), OK)
  })

  it("keeps the order of its calls when a node's departure starts a new fencing epoch", async t => {
    const { nodes, active, epoch } = await start(t)
    const before = epoch()
    nodes.cpg.reconfigure([[1, 2], [3]])
    await nodes.advance(1000)
    assert.ok(epoch() > before)
    const calls = [active.write(2), active.write(3), active.write(4), active.read(), active.dispatch()]
    assert.deepEqual(await nodes.run(Promise.all(calls)), [OK, OK, OK, 4, OK])
  })

  it('is recorded for fencing in snapshots, except in snapshots for a restore', async t => {
    const { nodes, epoch } = await start(t)
    const locks = new LckTable({ changed: ignore, openChanged: ignore, blocked: ignore })
    const checkpoints = new CheckpointTable({ began: ignore, ended: ignore })
    locks.restore(lckStateOf(nodes.cluster(2)).replica.machine.snapshot())
    checkpoints.restore(ckptStateOf(nodes.cluster(2)).replica.machine.snapshot())
    assert.deepEqual([locks.writerCount, checkpoints.epoch], [1, epoch()])
    for (const table of [locks, checkpoints]) {
      assert.equal(table.snapshot()[0], 2)
      table.prepareRestore(0)
      assert.equal(table.snapshot()[0], 1)
    }
  })
})

describe('the setting lock.orphan_on_close', () => {
  it('decides whether close and finalize leave orphan locks held, and rejects invalid values', async t => {
    const { nodes } = await start(t)
    const cluster = nodes.cluster(3)
    let value = ''
    t.mock.method(cluster.cmap, 'get', async (key: string) => (key.startsWith('lock.') ? { value } : undefined))
    const orphaned: string[] = []
    const play = async (how: string) => {
      const name = `${value} ${how}`
      const [holder, next] = [await program(cluster, name), await program(nodes.cluster(2), name)]
      const { lockId } = await holder.lock(sa.SA_LCK_EX_LOCK_MODE, how === 'no flag' ? 0 : sa.SA_LCK_LOCK_ORPHAN)
      if (how === 'unlock') await sa.saLckResourceUnlock(lockId!)
      await (how === 'close' ? sa.saLckResourceClose(holder.resource) : sa.saLckFinalize(holder.lckHandle))
      if ((await next.lock()).lockStatus === sa.SA_LCK_LOCK_GRANTED) return
      orphaned.push(name)
      await sa.saLckLockPurge(next.resource)
      assert.equal((await next.lock()).lockStatus, sa.SA_LCK_LOCK_GRANTED)
    }
    for (value of ['yes', 'no'])
      for (const how of ['close', 'finalize', 'unlock', 'no flag']) await nodes.run(play(how))
    assert.deepEqual(orphaned, ['yes close', 'yes finalize'])
    value = 'on'
    sa.saUseCluster(cluster)
    assert.equal((await sa.saLckInitialize({}, VERSION)).rc, sa.SA_AIS_ERR_INVALID_PARAM)
  })
})
