import assert from 'node:assert/strict'
import { EventEmitter, on } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { OPENAIS_NODES_KEY } from '../../../../src/base/wire/openais-nodes.js'
import * as sa from '../../../../src/sa.js'
import { SA_AIS_ERR_BAD_HANDLE, SA_AIS_ERR_TRY_AGAIN, SA_AIS_OK } from '../../../../src/saforum/common/ais.js'
import { saUseCluster } from '../../../../src/saforum/common/cluster.js'
import { hosted, threePrograms } from '../../../support/coordination/fake-programs.js'

/** A cluster on a ring of 1.4, with two sessions. The first holds a lock. */
async function start(t: TestContext) {
  const { a, run } = await threePrograms(cluster => hosted(cluster, 'sa locks'))
  const node = { list: 'none', logged: [] as string[] }
  const changes = new EventEmitter()
  Object.assign(a.cmap, {
    get: async (key: string) => (key === OPENAIS_NODES_KEY ? { type: 'str', value: node.list } : undefined),
    trackInternally: async (key: string) => on(changes, key),
  })
  a.context.logger = ({ message }) => node.logged.push(message)
  saUseCluster(a)
  t.after(() => {
    saUseCluster(undefined)
    return run(a.close())
  })
  const open = async () => {
    const { lckHandle = 0n } = await run(sa.saLckInitialize({}, { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }))
    const { lockResourceHandle: resource = 0n } = await run(
      sa.saLckResourceOpen(lckHandle, 'r', sa.SA_LCK_RESOURCE_CREATE),
    )
    return { lckHandle, resource, lock: () => sa.saLckResourceLock(resource, sa.SA_LCK_EX_LOCK_MODE, 0, 0n) }
  }
  const [first, second] = [await open(), await open()]
  const { lockId = 0n } = await run(first.lock())
  const publish = (list: string): Promise<boolean> => {
    node.list = list
    return run(Promise.resolve(changes.emit(OPENAIS_NODES_KEY)))
  }
  return { node, run, first, second, lockId, publish }
}

describe('the SA Forum services in a ring with a legacy openais node', () => {
  it('refuse calls only to the service that openais also runs, but still let clients release resources', async t => {
    const { node, run, first, second, lockId, publish } = await start(t)
    await publish('4:lck')
    for (const each of [first, second]) assert.equal((await each.lock()).rc, SA_AIS_ERR_TRY_AGAIN)
    assert.equal(node.logged.filter(line => line.includes('openais on node 4')).length, 1)
    assert.equal((await sa.saCkptCheckpointStatusGet(0n)).rc, SA_AIS_ERR_BAD_HANDLE)
    assert.equal((await run(sa.saLckResourceUnlock(lockId))).rc, SA_AIS_OK)
    assert.equal((await run(sa.saLckResourceClose(first.resource))).rc, SA_AIS_OK)
    assert.equal((await run(sa.saLckFinalize(first.lckHandle))).rc, SA_AIS_OK)
  })

  it('do not grant a waiting lock request if openais runs the lock service, even if that is detected late', async t => {
    const { node, run, first, second, lockId, publish } = await start(t)
    const waiting = second.lock()
    node.list = '4:lck'
    await run(sa.saLckResourceUnlock(lockId))
    assert.equal((await run(waiting)).rc, SA_AIS_ERR_TRY_AGAIN)
    await publish('none')
    assert.equal((await run(first.lock())).lockStatus, sa.SA_LCK_LOCK_GRANTED)
  })

  it('refuse to publish an event if openais runs the event service', async t => {
    await (await start(t)).publish('4:evt')
    assert.equal((await sa.saEvtEventPublish(0n)).rc, SA_AIS_ERR_TRY_AGAIN)
  })

  it('refuse even a message service call while the list of services that openais runs is unreadable', async t => {
    await (await start(t)).publish('?')
    assert.equal((await sa.saMsgQueueUnlink(0n, 'q')).rc, SA_AIS_ERR_TRY_AGAIN)
  })
})
