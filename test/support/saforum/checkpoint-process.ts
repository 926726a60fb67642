// A client of the daemon that keeps one text in a checkpoint. Each line of its input is a request, and gets one line
// in reply: "write TEXT" and "read" get "ok TEXT", or "error CODE". Both open the checkpoint first. "lock" tries an
// exclusive lock, and gets "ok granted" or "ok busy". "dispatch" gets "ok" until that lock is lost.

import { createInterface } from 'node:readline'
import * as sa from 'corosync-ts/sa'

const SECTION = sa.SA_CKPT_DEFAULT_SECTION_ID
const OPEN_TIMEOUT = 2n * sa.SA_TIME_ONE_SECOND
const ATTRIBUTES: sa.SaCkptCheckpointCreationAttributesT = {
  creationFlags: sa.SA_CKPT_WR_ALL_REPLICAS,
  checkpointSize: 100,
  retentionDuration: sa.SA_TIME_ONE_HOUR,
  maxSections: 1,
  maxSectionSize: 100,
  maxSectionIdSize: 10,
}

const { ckptHandle = 0n } = await sa.saCkptInitialize({}, { releaseCode: 'B', majorVersion: 1, minorVersion: 1 })

async function serve(text: string | undefined): Promise<string> {
  const flags = sa.SA_CKPT_CHECKPOINT_READ | (text ? sa.SA_CKPT_CHECKPOINT_WRITE | sa.SA_CKPT_CHECKPOINT_CREATE : 0)
  const opened = await sa.saCkptCheckpointOpen(ckptHandle, 'state', text ? ATTRIBUTES : undefined, flags, OPEN_TIMEOUT)
  const handle = opened.checkpointHandle
  if (handle === undefined) return `error ${opened.rc}`
  try {
    if (text) {
      const { rc } = await sa.saCkptSectionOverwrite(handle, SECTION, Buffer.from(text))
      return rc === sa.SA_AIS_OK ? `ok ${text}` : `error ${rc}`
    }
    const { rc, ioVector } = await sa.saCkptCheckpointRead(handle, [{ sectionId: SECTION }])
    return rc === sa.SA_AIS_OK ? `ok ${Buffer.from(ioVector![0]!.dataBuffer!)}` : `error ${rc}`
  } finally {
    await sa.saCkptCheckpointClose(handle)
  }
}

let lckHandle: bigint | undefined

async function lock(): Promise<string> {
  lckHandle ??= (await sa.saLckInitialize({}, { releaseCode: 'B', majorVersion: 3, minorVersion: 1 })).lckHandle
  const opened = await sa.saLckResourceOpen(lckHandle ?? 0n, 'printer', sa.SA_LCK_RESOURCE_CREATE, OPEN_TIMEOUT)
  const handle = opened.lockResourceHandle
  if (handle === undefined) return `error ${opened.rc}`
  const flags = sa.SA_LCK_LOCK_NO_QUEUE
  const { rc, lockStatus } = await sa.saLckResourceLock(handle, sa.SA_LCK_EX_LOCK_MODE, flags, 0n, OPEN_TIMEOUT)
  return rc !== sa.SA_AIS_OK ? `error ${rc}` : lockStatus === sa.SA_LCK_LOCK_GRANTED ? 'ok granted' : 'ok busy'
}

async function dispatch(): Promise<string> {
  const { rc } = await sa.saLckDispatch(lckHandle ?? 0n, sa.SA_DISPATCH_ALL)
  return rc === sa.SA_AIS_OK ? 'ok' : `error ${rc}`
}

for await (const line of createInterface({ input: process.stdin }))
  console.log(await (line === 'lock' ? lock() : line === 'dispatch' ? dispatch() : serve(line.split(' ')[1])))
