// Sample content of the four SA Forum services, as in content.ts. None of it expires.

import assert from 'node:assert/strict'
import type { Cluster } from '../../../src/index.js'
import { SA_AIS_OK, SA_TIME_ONE_MINUTE } from '../../../src/sa.js'
import { eventually } from '../processes/eventually.js'
import type { Release } from './release.js'

const B1 = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const B3 = { ...B1, majorVersion: 3 }
const TIMEOUT = SA_TIME_ONE_MINUTE
const SECTION = Buffer.from('section')

async function ok<Result extends { rc: number }>(call: Promise<Result>): Promise<Required<Result>> {
  const result = await call
  assert.equal(result.rc, SA_AIS_OK)
  return result as Required<Result>
}

export async function writeSaContent(release: Release, cluster: Cluster, name: string): Promise<void> {
  const { sa } = release
  // From feature level 5 on, a checkpoint write under a lock selects version 2 of the snapshots of both services.
  assert.equal(await trySaLock(release, cluster, name), sa.SA_LCK_LOCK_GRANTED)

  sa.saUseCluster(cluster)
  const { ckptHandle } = await ok(sa.saCkptInitialize({}, B1))
  const sizes = { checkpointSize: 200, maxSections: 2, maxSectionSize: 100, maxSectionIdSize: 10 }
  const checkpoint = { ...sizes, creationFlags: sa.SA_CKPT_WR_ALL_REPLICAS, retentionDuration: sa.SA_TIME_END }
  const toWrite = sa.SA_CKPT_CHECKPOINT_CREATE | sa.SA_CKPT_CHECKPOINT_WRITE
  const { checkpointHandle } = await ok(sa.saCkptCheckpointOpen(ckptHandle, name, checkpoint, toWrite, TIMEOUT))
  const section = { sectionId: SECTION, expirationTime: sa.SA_TIME_END }
  await ok(sa.saCkptSectionCreate(checkpointHandle, section, Buffer.from(`${name} section`)))

  const { evtHandle } = await ok(sa.saEvtInitialize({}, B1))
  const toPublish = sa.SA_EVT_CHANNEL_CREATE | sa.SA_EVT_CHANNEL_PUBLISHER
  const { channelHandle } = await ok(sa.saEvtChannelOpen(evtHandle, name, toPublish, TIMEOUT))
  const { eventHandle } = await ok(sa.saEvtEventAllocate(channelHandle))
  await ok(sa.saEvtEventAttributesSet(eventHandle, [], 1, sa.SA_TIME_END))
  await ok(sa.saEvtEventPublish(eventHandle, Buffer.from(`${name} event`)))

  const { msgHandle } = await ok(sa.saMsgInitialize({}, B3))
  const queue = { creationFlags: sa.SA_MSG_QUEUE_PERSISTENT, size: [99, 99, 99, 99], retentionTime: 0n }
  const { queueHandle } = await ok(sa.saMsgQueueOpen(msgHandle, name, queue, sa.SA_MSG_QUEUE_CREATE, TIMEOUT))
  const message = { type: 7, version: 1, priority: 2, data: Buffer.from(`${name} message`) }
  await ok(sa.saMsgMessageSend(msgHandle, name, message, TIMEOUT))
  await ok(sa.saMsgQueueClose(queueHandle))
}

/** Returns the status of the request. The lock becomes an orphan when its node stops. */
export async function trySaLock({ sa }: Release, cluster: Cluster, name: string): Promise<number> {
  sa.saUseCluster(cluster)
  const { lckHandle } = await ok(sa.saLckInitialize({}, B1))
  const { lockResourceHandle } = await ok(sa.saLckResourceOpen(lckHandle, name, sa.SA_LCK_RESOURCE_CREATE, TIMEOUT))
  const flags = sa.SA_LCK_LOCK_ORPHAN | sa.SA_LCK_LOCK_NO_QUEUE
  return (await ok(sa.saLckResourceLock(lockResourceHandle, sa.SA_LCK_EX_LOCK_MODE, flags, 0n, TIMEOUT))).lockStatus
}

/** Checks everything but the lock. */
export async function checkSaContent({ sa }: Release, cluster: Cluster, name: string): Promise<void> {
  sa.saUseCluster(cluster)
  const { ckptHandle } = await ok(sa.saCkptInitialize({}, B1))
  const opened = await ok(sa.saCkptCheckpointOpen(ckptHandle, name, undefined, sa.SA_CKPT_CHECKPOINT_READ, TIMEOUT))
  const { ioVector } = await ok(sa.saCkptCheckpointRead(opened.checkpointHandle, [{ sectionId: SECTION }]))
  assert.equal(`${Buffer.from(ioVector[0]!.dataBuffer!)}`, `${name} section`)

  const events: bigint[] = []
  const { evtHandle } = await ok(
    sa.saEvtInitialize({ saEvtEventDeliverCallback: (_, event) => events.push(event) }, B1),
  )
  const { channelHandle } = await ok(sa.saEvtChannelOpen(evtHandle, name, sa.SA_EVT_CHANNEL_SUBSCRIBER, TIMEOUT))
  await ok(sa.saEvtEventSubscribe(channelHandle, [], 1))
  await eventually('the retained event', async () => {
    await ok(sa.saEvtDispatch(evtHandle, sa.SA_DISPATCH_ALL))
    return events.length > 0
  })
  const data = Buffer.alloc(100)
  const { eventDataSize } = await ok(sa.saEvtEventDataGet(events[0]!, data))
  assert.equal(`${data.subarray(0, eventDataSize)}`, `${name} event`)

  const { msgHandle } = await ok(sa.saMsgInitialize({}, B3))
  const { queueHandle } = await ok(sa.saMsgQueueOpen(msgHandle, name, undefined, 0, TIMEOUT))
  const { message } = await ok(sa.saMsgMessageGet(queueHandle, TIMEOUT))
  assert.deepEqual([message.type, message.priority, `${Buffer.from(message.data)}`], [7, 2, `${name} message`])
}
