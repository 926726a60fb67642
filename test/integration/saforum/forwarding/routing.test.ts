// corosync-ts/sa as a client of a coordination server: it behaves as on an embedded node, without a copy of the state.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { CoordinationServer } from '../../../../src/coordination/server/server.js'
import { loadedReplicas } from '../../../../src/coordination/service/service-replica.js'
import * as sa from '../../../../src/sa.js'
import { ROUTED_API } from '../../../../src/saforum/forwarding/routing.js'
import { CoordinationServers } from '../../../support/coordination/shared-hosts.js'

const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const OK = { rc: sa.SA_AIS_OK }
const ALL_FLAGS = 7
const ID = sa.SA_CKPT_DEFAULT_SECTION_ID
const CHECKPOINT = {
  creationFlags: sa.SA_CKPT_WR_ACTIVE_REPLICA,
  checkpointSize: 9,
  retentionDuration: sa.SA_TIME_END,
  maxSections: 1,
  maxSectionSize: 9,
  maxSectionIdSize: 1,
}
const bytes = (...values: number[]) => Uint8Array.from(values)

/** Stops the server of node 1, and starts one of this release or one without the call protocol. */
type Restart = (release: 'new' | 'older') => Promise<void>

function scenario(
  service: string,
  place: 'embedded' | 'thin' | 'any',
  steps: (restart: Restart, t: TestContext) => Promise<void>,
) {
  return async (t: TestContext) => {
    const { shared, run } = await CoordinationServers.start(t)
    await run(Promise.all(shared.options.map(async ({ replicaOf }) => (await replicaOf(service))!.sync())))
    const { calls, ...older } = shared.options[0]!
    const cluster = place === 'embedded' ? calls!.cluster : shared.program(1)
    let server = shared.hosts[0]!
    t.after(async () => {
      if (place !== 'embedded') await cluster.close()
      await server.close()
    })
    sa.saUseCluster(cluster)
    await run(
      steps(async release => {
        await server.close()
        server = new CoordinationServer(release === 'new' ? shared.options[0]! : older)
        await server.listen()
      }, t),
    )
    if (place === 'thin') assert.equal([...loadedReplicas(cluster)].length, 0)
  }
}

async function openCheckpoint() {
  const { ckptHandle = 0n } = await sa.saCkptInitialize({}, VERSION)
  const { checkpointHandle = 0n } = await sa.saCkptCheckpointOpen(ckptHandle, 'a', CHECKPOINT, ALL_FLAGS)
  assert.deepEqual(await sa.saCkptSectionOverwrite(checkpointHandle, ID, bytes(1, 2, 3, 4), 3), OK)
  return [ckptHandle, checkpointHandle] as const
}

async function subscribe(delivered: (subscription: number, event: bigint) => void) {
  const { evtHandle = 0n } = await sa.saEvtInitialize({ saEvtEventDeliverCallback: delivered }, VERSION)
  const { channelHandle = 0n } = await sa.saEvtChannelOpen(evtHandle, 'a', ALL_FLAGS)
  for (const id of [1, 2]) assert.deepEqual(await sa.saEvtEventSubscribe(channelHandle, [], id), OK)
  const { eventHandle = 0n } = await sa.saEvtEventAllocate(channelHandle)
  return { evtHandle, channelHandle, eventHandle }
}

for (const place of ['embedded', 'thin'] as const) {
  describe(`an SA Forum client ${place === 'embedded' ? 'on an embedded node' : 'of a coordination server'}`, () => {
    it(
      'reads a checkpoint into its own buffers, and writes a long I/O vector',
      scenario('sa checkpoints', place, async () => {
        const [service, handle] = await openCheckpoint()
        const dataBuffer = bytes(0, 0)
        const { ioVector } = await sa.saCkptCheckpointRead(handle, [{ sectionId: ID, dataBuffer }])
        assert.deepEqual(ioVector, [{ sectionId: ID, dataBuffer: bytes(1, 2, 3), readSize: 3 }])
        assert.deepEqual(dataBuffer, bytes(1, 2))
        assert.deepEqual(await sa.saCkptCheckpointWrite(handle, Array(17_000).fill(ioVector![0])), OK)
        assert.deepEqual(await sa.saCkptFinalize(service), OK)
        assert.equal((await sa.saCkptCheckpointClose(handle)).rc, sa.SA_AIS_ERR_BAD_HANDLE)
      }),
    )

    it(
      'gets the checkpoint API version that it requests, and the functions of version B.02',
      scenario('sa checkpoints', place, async () => {
        for (const version of [VERSION, { ...VERSION, majorVersion: 2, minorVersion: 2 }]) {
          const { ckptHandle = 0n, ...result } = await sa.saCkptInitialize({}, { ...version, minorVersion: 1 })
          assert.deepEqual(result, { ...OK, version })
          const { checkpointHandle = 0n } = await sa.saCkptCheckpointOpen(ckptHandle, 'a', CHECKPOINT, ALL_FLAGS)
          for (const free of [sa.saCkptSectionIdFree, sa.saCkptIOVectorElementDataFree]) {
            assert.deepEqual(await free(checkpointHandle, bytes(1)), OK)
            assert.equal((await free(checkpointHandle, null as never)).rc, sa.SA_AIS_ERR_INVALID_PARAM)
            assert.equal((await free(ckptHandle, bytes(1))).rc, sa.SA_AIS_ERR_BAD_HANDLE)
          }
          await sa.saCkptFinalize(ckptHandle)
        }
      }),
    )

    it(
      'can query the limits and free event patterns with version B.03 of the event API',
      scenario('sa events', place, async () => {
        const version = { ...VERSION, majorVersion: 3 }
        const { evtHandle = 0n, ...result } = await sa.saEvtInitialize({}, version)
        assert.deepEqual(result, { ...OK, version })
        const limits = await Promise.all(([1, 2, 3, 4, 5] as const).map(id => sa.saEvtLimitGet(evtHandle, id)))
        assert.deepEqual(
          limits.map(each => each.limitValue),
          [2 ** 31 - 1, 65_536, 1024, 64, sa.SA_TIME_MAX],
        )
        assert.equal((await sa.saEvtLimitGet(evtHandle, 6 as never)).rc, sa.SA_AIS_ERR_INVALID_PARAM)
        const { channelHandle = 0n } = await sa.saEvtChannelOpen(evtHandle, 'a', ALL_FLAGS)
        const { eventHandle = 0n } = await sa.saEvtEventAllocate(channelHandle)
        assert.deepEqual(await sa.saEvtEventPatternFree(eventHandle, []), OK)
        assert.equal((await sa.saEvtEventPatternFree(eventHandle, null as never)).rc, sa.SA_AIS_ERR_INVALID_PARAM)
        await sa.saEvtFinalize(evtHandle)
        assert.equal((await sa.saEvtEventPatternFree(eventHandle, [])).rc, sa.SA_AIS_ERR_BAD_HANDLE)
        assert.equal((await sa.saEvtLimitGet(evtHandle, 1)).rc, sa.SA_AIS_ERR_BAD_HANDLE)
      }),
    )

    it(
      'gets no grant callback for a lock resource that an earlier callback has closed',
      scenario('sa locks', place, async () => {
        const closing: Promise<unknown>[] = []
        const saLckLockGrantCallback = () => closing.push(sa.saLckResourceClose(resource))
        const { lckHandle = 0n } = await sa.saLckInitialize({ saLckLockGrantCallback }, VERSION)
        const { lockResourceHandle: resource = 0n } = await sa.saLckResourceOpen(lckHandle, 'a', 1)
        for (const n of [1n, 2n]) await sa.saLckResourceLockAsync(resource, n, sa.SA_LCK_PR_LOCK_MODE, 0, 0n)
        await sa.saLckResourceLock(resource, sa.SA_LCK_PR_LOCK_MODE, 0, 0n)
        await sa.saLckDispatch(lckHandle, sa.SA_DISPATCH_ALL)
        assert.deepEqual(await Promise.all(closing), [OK])
        await sa.saLckFinalize(lckHandle)
      }),
    )

    it(
      'leaves its active checkpoint replica in place after it finalizes the service',
      scenario('sa checkpoints', place, async () => {
        const creationFlags = sa.SA_CKPT_WR_ACTIVE_REPLICA | sa.SA_CKPT_CHECKPOINT_COLLOCATED
        for (const call of [sa.saCkptActiveReplicaSet, sa.saCkptCheckpointSynchronize]) {
          const { ckptHandle = 0n } = await sa.saCkptInitialize({}, VERSION)
          const opened = await sa.saCkptCheckpointOpen(ckptHandle, 'a', { ...CHECKPOINT, creationFlags }, ALL_FLAGS)
          assert.deepEqual(await call(opened.checkpointHandle!), OK)
          await sa.saCkptFinalize(ckptHandle)
        }
      }),
    )

    it(
      'skips a checkpoint section that is deleted during an iteration',
      scenario('sa checkpoints', place, async () => {
        const { ckptHandle = 0n } = await sa.saCkptInitialize({}, VERSION)
        const { checkpointHandle: handle = 0n } = await sa.saCkptCheckpointOpen(
          ckptHandle,
          'a',
          { ...CHECKPOINT, maxSections: 20 },
          ALL_FLAGS,
        )
        const ids = [...Array(20).keys()]
        await Promise.all(
          ids.map(id => sa.saCkptSectionCreate(handle, { sectionId: bytes(id), expirationTime: sa.SA_TIME_END })),
        )
        const { sectionIterationHandle = 0n } = await sa.saCkptSectionIterationInitialize(
          handle,
          sa.SA_CKPT_SECTIONS_ANY,
        )
        const next = () => sa.saCkptSectionIterationNext(sectionIterationHandle)
        assert.deepEqual((await next()).sectionDescriptor?.sectionId, bytes(0))
        await sa.saCkptSectionDelete(handle, bytes(1))
        const rest = await Promise.all(ids.slice(2).map(next))
        assert.deepEqual(
          rest.map(each => each.sectionDescriptor?.sectionId[0]),
          ids.slice(2),
        )
        assert.deepEqual(await next(), { rc: sa.SA_AIS_ERR_NO_SECTIONS })
        await sa.saCkptCheckpointClose(handle)
        assert.deepEqual(await next(), { rc: sa.SA_AIS_ERR_BAD_HANDLE })
      }),
    )

    it(
      'gets an error code for a value that cannot be encoded in a request, and keeps its handles',
      scenario('sa checkpoints', place, async () => {
        const [service, handle] = await openCheckpoint()
        const rc = sa.SA_AIS_ERR_INVALID_PARAM
        assert.deepEqual(await sa.saCkptCheckpointRetentionDurationSet(handle, 2n ** 70n), { rc })
        assert.deepEqual(
          await sa.saCkptCheckpointRead(handle, [{ sectionId: ID }, { sectionId: ID, dataSize: Number.NaN }]),
          { rc, erroneousVectorIndex: 1 },
        )
        assert.equal((await sa.saCkptCheckpointUnlink(service, 'x'.repeat(2e6))).rc, sa.SA_AIS_ERR_NAME_TOO_LONG)
        assert.equal((await sa.saCkptFinalize(handle)).rc, sa.SA_AIS_ERR_BAD_HANDLE)
        assert.equal((await sa.saEvtFinalize(service)).rc, sa.SA_AIS_ERR_BAD_HANDLE)
        assert.deepEqual(await sa.saCkptCheckpointSynchronize(handle, 2n ** 70n), OK)
      }),
    )

    it(
      'receives events in priority order, except those that an earlier callback has cancelled',
      scenario('sa events', place, async () => {
        const got: [number, Uint8Array][] = []
        const { evtHandle, channelHandle, eventHandle } = await subscribe((subscription, event) => {
          const data = bytes(9)
          got.push([subscription, data])
          sa.saEvtEventDataGet(event, data)
          sa.saEvtEventUnsubscribe(channelHandle, subscription)
        })
        const { selectionObject } = await sa.saEvtSelectionObjectGet(evtHandle)
        for (const priority of [3, 1, 2]) {
          await sa.saEvtEventAttributesSet(eventHandle, [], priority, 0n)
          await sa.saEvtEventPublish(eventHandle, bytes(priority))
        }
        await selectionObject!.wait()
        assert.deepEqual(await sa.saEvtDispatch(evtHandle, sa.SA_DISPATCH_ALL), OK)
        assert.deepEqual(got, [
          [1, bytes(1)],
          [2, bytes(2)],
        ])
        assert.equal(selectionObject!.pending, false)
      }),
    )

    it(
      'sends a burst of messages in order, even if it reuses one buffer for all of them',
      scenario('sa messages', place, async () => {
        const count = 1100
        const delivered: [bigint, number][] = []
        const { msgHandle = 0n } = await sa.saMsgInitialize(
          { saMsgMessageDeliveredCallback: (...result) => delivered.push(result) },
          VERSION,
        )
        const attributes = { creationFlags: 0, size: [count, count], retentionTime: 0n }
        const { queueHandle = 0n } = await sa.saMsgQueueOpen(msgHandle, 'a', attributes, sa.SA_MSG_QUEUE_CREATE)
        const dispatching = sa.saMsgDispatch(msgHandle, sa.SA_DISPATCH_BLOCKING)
        const data = bytes(1)
        const sends = Array.from({ length: count }, (_, type) =>
          sa.saMsgMessageSendAsync(
            msgHandle,
            BigInt(type),
            'a',
            { type, version: 0, priority: type === count - 1 ? 0 : 1, data },
            sa.SA_MSG_MESSAGE_DELIVERED_ACK,
          ),
        )
        data[0] = 2
        const { message } = await sa.saMsgMessageGet(queueHandle)
        assert.deepEqual([message!.type, message!.data], [count - 1, bytes(1)])
        assert.deepEqual(await Promise.all(sends), Array(count).fill(OK))
        while (delivered.length < count) await new Promise(setImmediate)
        assert.deepEqual(
          delivered,
          sends.map((_, index) => [BigInt(index), sa.SA_AIS_OK]),
        )
        await sa.saMsgFinalize(msgHandle)
        assert.deepEqual(await dispatching, OK)
      }),
    )
  })
}

it(
  'an SA Forum client loses no event of a burst while it waits in a blocking dispatch',
  scenario('sa events', 'thin', async () => {
    let count = 0
    const { evtHandle, eventHandle } = await subscribe(() => count++)
    const dispatching = sa.saEvtDispatch(evtHandle, sa.SA_DISPATCH_BLOCKING)
    await sa.saEvtDispatch(evtHandle, sa.SA_DISPATCH_ALL)
    await Promise.all(Array.from({ length: 1300 }, () => sa.saEvtEventPublish(eventHandle)))
    await sa.saEvtDispatch(evtHandle, sa.SA_DISPATCH_ALL)
    assert.equal(count, 1300)
    await sa.saEvtFinalize(evtHandle)
    assert.deepEqual(await dispatching, OK)
  }),
)

describe('an SA Forum client whose coordination server restarts', () => {
  for (const release of ['new', 'older'] as const) {
    const place = release === 'new' ? 'thin' : 'any'
    const version = release === 'new' ? 'the same release' : 'an older release'
    it(
      `keeps its checkpoint handles (restart with ${version})`,
      scenario('sa checkpoints', place, async restart => {
        const [service, handle] = await openCheckpoint()
        await restart(release)
        const read = () => sa.saCkptCheckpointRead(handle, [{ sectionId: ID }])
        // The first call may still use the old connection.
        await read()
        assert.deepEqual((await read()).ioVector?.[0]?.dataBuffer, bytes(1, 2, 3))
        assert.deepEqual(await sa.saCkptCheckpointClose(handle), OK)
        assert.equal((await read()).rc, sa.SA_AIS_ERR_BAD_HANDLE)
        assert.deepEqual(await sa.saCkptFinalize(service), OK)
        await openCheckpoint()
      }),
    )

    it(
      `does not mistake a new checkpoint for an unlinked one of the same name (restart with ${version})`,
      scenario('sa checkpoints', place, async restart => {
        const [service, unlinked] = await openCheckpoint()
        await sa.saCkptCheckpointUnlink(service, 'a')
        const [, successor] = await openCheckpoint()
        await restart(release)
        // The first call may still use the old connection.
        await sa.saCkptCheckpointStatusGet(successor)
        assert.equal((await sa.saCkptSectionOverwrite(unlinked, ID, bytes(9))).rc, sa.SA_AIS_ERR_BAD_HANDLE)
        const { ioVector } = await sa.saCkptCheckpointRead(successor, [{ sectionId: ID }])
        assert.deepEqual(ioVector?.[0]?.dataBuffer, bytes(1, 2, 3))
      }),
    )

    it(
      `loses its locks and pending lock requests, and can lock again (restart with ${version})`,
      scenario('sa locks', place, async restart => {
        const grants: unknown[] = []
        const { lckHandle = 0n } = await sa.saLckInitialize(
          { saLckLockGrantCallback: (...grant) => grants.push(grant) },
          VERSION,
        )
        const { selectionObject } = await sa.saLckSelectionObjectGet(lckHandle)
        const { lockResourceHandle: handle = 0n } = await sa.saLckResourceOpen(
          lckHandle,
          'a',
          sa.SA_LCK_RESOURCE_CREATE,
        )
        const request = (invocation: bigint) =>
          sa.saLckResourceLockAsync(handle, invocation, sa.SA_LCK_PR_LOCK_MODE, 0, 0n)
        const nextGrant = async () => {
          while (grants.length === 0) {
            await selectionObject!.wait()
            assert.deepEqual(await sa.saLckDispatch(lckHandle, sa.SA_DISPATCH_ONE), OK)
          }
          return grants.shift()
        }
        const { lockId = 0n } = await request(7n)
        await restart(release)
        assert.deepEqual(await nextGrant(), [7n, undefined, sa.SA_AIS_ERR_LIBRARY])
        const next = await request(8n)
        assert.deepEqual(await nextGrant(), [8n, sa.SA_LCK_LOCK_GRANTED, sa.SA_AIS_OK])
        assert.equal((await sa.saLckResourceUnlock(lockId)).rc, sa.SA_AIS_ERR_NOT_EXIST)
        assert.deepEqual(await sa.saLckResourceUnlock(next.lockId!), OK)
      }),
    )
  }

  it(
    'receives a message again if it was not yet acknowledged at the restart',
    scenario('sa messages', 'thin', async (restart, t) => {
      const { msgHandle = 0n } = await sa.saMsgInitialize({}, VERSION)
      const attributes = { creationFlags: sa.SA_MSG_QUEUE_PERSISTENT, size: [9], retentionTime: 0n }
      const open = () => sa.saMsgQueueOpen(msgHandle, 'a', attributes, sa.SA_MSG_QUEUE_CREATE)
      let { queueHandle } = await open()
      await sa.saMsgMessageSend(msgHandle, 'a', { type: 5, version: 0, priority: 0, data: bytes(1) })
      // Stops the timer that acknowledges the message.
      t.mock.timers.enable({ apis: ['setTimeout'] })
      assert.equal((await sa.saMsgMessageGet(queueHandle!)).message?.type, 5)
      await restart('new')
      t.mock.timers.reset()
      do queueHandle = (await open()).queueHandle
      while (queueHandle === undefined)
      assert.equal((await sa.saMsgMessageGet(queueHandle, 0n)).message?.type, 5)
    }),
  )

  it(
    'is notified that its subscriptions are lost',
    scenario('sa events', 'thin', async restart => {
      const { evtHandle, eventHandle } = await subscribe(() => {})
      const dispatching = sa.saEvtDispatch(evtHandle, sa.SA_DISPATCH_BLOCKING)
      await restart('new')
      assert.equal((await dispatching).rc, sa.SA_AIS_ERR_LIBRARY)
      assert.equal((await sa.saEvtEventPublish(eventHandle)).rc, sa.SA_AIS_ERR_LIBRARY)
      assert.deepEqual(await sa.saEvtFinalize(evtHandle), OK)
    }),
  )
})

it('corosync-ts/sa exports the remote-capable variant of each function that takes a server-side handle', () => {
  const routed = Object.entries(ROUTED_API).filter(
    ([name]) => !/^saEvtEvent(Free|PatternFree|Attributes|DataGet)/.test(name),
  )
  for (const [name, value] of routed) assert.equal(Reflect.get(sa, name), value, name)
})
