// The checkpoint service of the SA Forum, B.02.02, under the names of its C header saCkpt.h (spec: ais 4). Clients on
// all nodes write and read the same sections. In: calls. Out: results, and callbacks that the client dispatches. Must
// not know: how nodes agree.

import {
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_NO_RESOURCES,
  SA_AIS_ERR_NO_SECTIONS,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_OK,
  SA_HANDLE_INVALID,
  SA_TIME_END,
  type SaAisErrorT,
  type SaDispatchFlagsT,
  type SaInvocationT,
  type SaNameT,
  type SaSizeT,
  type SaTimeT,
  type SaVersionT,
} from '../common/ais.js'
import { CLIENT_BYTES_MAX } from '../common/client.js'
import { acquireCluster, endingWith } from '../common/cluster.js'
import {
  checkSaName,
  codeOf,
  dataOf,
  registered,
  resultOf,
  SaError,
  type SaSelectionObject,
  waitMsOf,
} from '../common/session.js'
import { callingProcess } from '../fencing/process.js'
import {
  checkBytes,
  checkExpiration,
  checkOpening,
  checkSectionsChosen,
  checkSizes,
  isChosen,
  pieceOf,
} from './checks.js'
import { ckptStateOf } from './replica.js'
import {
  CHECKPOINTS,
  CheckpointSession,
  CKPT,
  type OpenCheckpointRequest,
  SECTION_ITERATIONS,
  sectionDescriptorOf,
  usableCheckpoint,
  VectorError,
} from './session.js'
import {
  SA_CKPT_CHECKPOINT_READ,
  SA_CKPT_CHECKPOINT_WRITE,
  type SaCkptCallbacksT,
  type SaCkptCheckpointCreationAttributesT,
  type SaCkptCheckpointDescriptorT,
  type SaCkptCheckpointHandleT,
  type SaCkptCheckpointOpenFlagsT,
  type SaCkptHandleT,
  type SaCkptIOVectorElementT,
  type SaCkptSectionCreationAttributesT,
  type SaCkptSectionDescriptorT,
  type SaCkptSectionIdT,
  type SaCkptSectionIterationHandleT,
  type SaCkptSectionsChosenT,
} from './types.js'

export * from './types.js'

/**
 * Opens the checkpoint service (CKPT), version B.01.01 or B.02.02. A checkpoint is replicated data from which a standby
 * resumes. See `saCkptCheckpointOpen` for an example.
 *
 * @returns In `rc`: `SA_AIS_ERR_VERSION` for an unsupported version, or `SA_AIS_ERR_TRY_AGAIN` if the service is not
 *   available yet.
 */
export async function saCkptInitialize(
  ckptCallbacks: SaCkptCallbacksT | undefined,
  version: SaVersionT | undefined,
): Promise<{ rc: SaAisErrorT; ckptHandle?: SaCkptHandleT; version?: SaVersionT }> {
  const { handle, ...result } = await CKPT.initialize(version, async () => {
    const process = callingProcess()
    const { cluster, release } = await acquireCluster(true)
    const state = ckptStateOf(cluster)
    // A majority of the nodes must hold a replica, even if their clients use no checkpoint.
    state.replica.keepRunning()
    return endingWith(cluster, new CheckpointSession(state, ckptCallbacks ?? {}, process, release))
  })
  return handle === undefined ? result : { ...result, ckptHandle: handle }
}

/** Returns an object on which to wait for callbacks, in place of the file descriptor of the C API. */
export function saCkptSelectionObjectGet(
  ckptHandle: SaCkptHandleT,
): Promise<{ rc: SaAisErrorT; selectionObject?: SaSelectionObject }> {
  return CKPT.selectionObject(ckptHandle)
}

/** Runs queued callbacks, as `dispatchFlags` selects. Rejects if a callback throws. */
export function saCkptDispatch(
  ckptHandle: SaCkptHandleT,
  dispatchFlags: SaDispatchFlagsT,
): Promise<{ rc: SaAisErrorT }> {
  return CKPT.dispatch(ckptHandle, dispatchFlags)
}

/** Closes the handle, and all checkpoints that were opened with it. */
export function saCkptFinalize(ckptHandle: SaCkptHandleT): Promise<{ rc: SaAisErrorT }> {
  return CKPT.finalize(ckptHandle)
}

/**
 * Opens or creates a checkpoint. Writes are atomic, and reads show every acknowledged change. Pass
 * `checkpointCreationAttributes` if and only if the CREATE flag is set. A `timeout` of 0 waits forever, as in openais.
 *
 * @returns In `rc`: `SA_AIS_ERR_NOT_EXIST` for a missing checkpoint without the CREATE flag, or `SA_AIS_ERR_TRY_AGAIN`
 *   without a majority.
 * @example
 * ```ts
 * import * as sa from 'corosync-ts/sa'
 *
 * const { ckptHandle = 0n } = await sa.saCkptInitialize({}, { releaseCode: 'B', majorVersion: 1, minorVersion: 1 })
 * const attributes = {
 *   creationFlags: sa.SA_CKPT_WR_ALL_REPLICAS,
 *   checkpointSize: 1024,
 *   retentionDuration: sa.SA_TIME_ONE_HOUR,
 *   maxSections: 1,
 *   maxSectionSize: 1024,
 *   maxSectionIdSize: 32,
 * }
 * const flags = sa.SA_CKPT_CHECKPOINT_CREATE | sa.SA_CKPT_CHECKPOINT_READ | sa.SA_CKPT_CHECKPOINT_WRITE
 * const { rc, checkpointHandle = 0n } = await sa.saCkptCheckpointOpen(ckptHandle, 'sessions', attributes, flags)
 * if (rc !== sa.SA_AIS_OK) throw new Error(`cannot open the checkpoint: ${rc}`)
 * await sa.saCkptSectionOverwrite(checkpointHandle, sa.SA_CKPT_DEFAULT_SECTION_ID, Buffer.from('state'))
 * ```
 */
export function saCkptCheckpointOpen(
  ckptHandle: SaCkptHandleT,
  checkpointName: SaNameT,
  checkpointCreationAttributes: SaCkptCheckpointCreationAttributesT | undefined,
  checkpointOpenFlags: SaCkptCheckpointOpenFlagsT,
  timeout: SaTimeT = SA_TIME_END,
): Promise<{ rc: SaAisErrorT; checkpointHandle?: SaCkptCheckpointHandleT }> {
  return resultOf(async () => {
    const attributes = checkpointCreationAttributes ?? undefined
    checkOpening(checkpointName, attributes, checkpointOpenFlags)
    const ms = timeout === 0n ? undefined : waitMsOf(timeout)
    const session = CKPT.get(ckptHandle)
    return { checkpointHandle: await session.open(checkpointName, attributes, checkpointOpenFlags, ms) }
  })
}

/** Opens a checkpoint asynchronously. The callback receives the result, including errors for invalid parameters. */
export function saCkptCheckpointOpenAsync(
  ckptHandle: SaCkptHandleT,
  invocation: SaInvocationT,
  checkpointName: SaNameT,
  checkpointCreationAttributes: SaCkptCheckpointCreationAttributesT | undefined,
  checkpointOpenFlags: SaCkptCheckpointOpenFlagsT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    const session = CKPT.get(ckptHandle)
    const opened = registered(session.callbacks.saCkptCheckpointOpenCallback)
    const opening = saCkptCheckpointOpen(ckptHandle, checkpointName, checkpointCreationAttributes, checkpointOpenFlags)
    session
      .background(opening)
      .then(({ rc, checkpointHandle }) =>
        session.later(() => opened(invocation, checkpointHandle ?? SA_HANDLE_INVALID, rc)),
      )
    return {}
  })
}

/** Closes a checkpoint. Its retention time starts when no client has it open. */
export function saCkptCheckpointClose(checkpointHandle: SaCkptCheckpointHandleT): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    const { session, opening } = CHECKPOINTS.get(checkpointHandle)
    await session.close([opening])
    session.checkWrites()
    return {}
  })
}

/** Unlinks a checkpoint, which frees its name immediately. Clients that have it open can keep using it. */
export function saCkptCheckpointUnlink(
  ckptHandle: SaCkptHandleT,
  checkpointName: SaNameT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    checkSaName(checkpointName)
    const { refusal } = await CKPT.get(ckptHandle).change({ kind: 'unlink', name: checkpointName })
    if (refusal !== undefined) throw new SaError(SA_AIS_ERR_NOT_EXIST)
    return {}
  })
}

/** Sets how long the checkpoint is kept while no client has it open. */
export function saCkptCheckpointRetentionDurationSet(
  checkpointHandle: SaCkptCheckpointHandleT,
  retentionDuration: SaTimeT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    checkExpiration(retentionDuration)
    await CHECKPOINTS.get(checkpointHandle).change({ kind: 'retain', duration: retentionDuration })
    return {}
  })
}

/**
 * Makes the local replica of a collocated checkpoint active. Its sections are then usable until this process exits or
 * its node is partitioned.
 */
export function saCkptActiveReplicaSet(checkpointHandle: SaCkptCheckpointHandleT): Promise<{ rc: SaAisErrorT }> {
  return write(checkpointHandle, () => ({ kind: 'activate' }))
}

/** Returns the checkpoint's status. A partitioned node returns its local status, which may be stale. */
export function saCkptCheckpointStatusGet(
  checkpointHandle: SaCkptCheckpointHandleT,
): Promise<{ rc: SaAisErrorT; checkpointStatus?: SaCkptCheckpointDescriptorT }> {
  return resultOf(async () => {
    const { attributes, sections } = usableCheckpoint(await CHECKPOINTS.get(checkpointHandle).read(true))
    const { count: numberOfSections, memoryUsed } = sections
    const checkpointCreationAttributes = { ...attributes }
    return { checkpointStatus: { checkpointCreationAttributes, numberOfSections, memoryUsed } }
  })
}

/** Creates a section. The result's `sectionId` is the generated id, if one was requested. */
export function saCkptSectionCreate(
  checkpointHandle: SaCkptCheckpointHandleT,
  sectionCreationAttributes: SaCkptSectionCreationAttributesT,
  initialData?: Uint8Array,
  initialDataSize?: SaSizeT,
): Promise<{ rc: SaAisErrorT; sectionId?: SaCkptSectionIdT }> {
  return resultOf(async () => {
    const { sectionId, expirationTime } = sectionCreationAttributes
    checkBytes(sectionId)
    checkExpiration(expirationTime)
    const data = dataOf(initialData, initialDataSize)
    const request = { kind: 'create', section: sectionId, expirationTime, data } as const
    const { section } = await writable(checkpointHandle).change(request)
    return { sectionId: section!.slice() }
  })
}

/** Deletes a section. */
export function saCkptSectionDelete(
  checkpointHandle: SaCkptCheckpointHandleT,
  sectionId: SaCkptSectionIdT,
): Promise<{ rc: SaAisErrorT }> {
  return write(checkpointHandle, () => {
    checkBytes(sectionId)
    return { kind: 'delete', section: sectionId }
  })
}

/** Sets a section's expiration time. The section is deleted at that time, or slightly later. */
export function saCkptSectionExpirationTimeSet(
  checkpointHandle: SaCkptCheckpointHandleT,
  sectionId: SaCkptSectionIdT,
  expirationTime: SaTimeT,
): Promise<{ rc: SaAisErrorT }> {
  return write(checkpointHandle, () => {
    checkBytes(sectionId)
    checkExpiration(expirationTime)
    return { kind: 'limit', section: sectionId, expirationTime }
  })
}

/** Starts an iteration over the sections that exist now. `expirationTime` is used only with LEQ and GEQ. */
export function saCkptSectionIterationInitialize(
  checkpointHandle: SaCkptCheckpointHandleT,
  sectionsChosen: SaCkptSectionsChosenT,
  expirationTime: SaTimeT = SA_TIME_END,
): Promise<{ rc: SaAisErrorT; sectionIterationHandle?: SaCkptSectionIterationHandleT }> {
  return resultOf(async () => {
    checkSectionsChosen(sectionsChosen, expirationTime)
    const opened = CHECKPOINTS.get(checkpointHandle)
    const { sections } = usableCheckpoint(await opened.read(false))
    // Throws BAD_HANDLE if the checkpoint was closed during the read.
    CHECKPOINTS.get(checkpointHandle)
    const chosen = [...sections.all()].filter(section => isChosen(section, sectionsChosen, expirationTime))
    const ids = chosen.map(({ id }) => id).values()
    const sectionIterationHandle = SECTION_ITERATIONS.add(
      { checkpointHandle, opened, sections: ids },
      opened.session.client,
      8 * chosen.length,
    )
    opened.iterations.add(sectionIterationHandle)
    return { sectionIterationHandle }
  })
}

/** Returns the next section, skipping any that were deleted since the iteration began. */
export function saCkptSectionIterationNext(
  sectionIterationHandle: SaCkptSectionIterationHandleT,
): Promise<{ rc: SaAisErrorT; sectionDescriptor?: SaCkptSectionDescriptorT }> {
  return resultOf(async () => {
    const { opened, sections: ids } = SECTION_ITERATIONS.get(sectionIterationHandle)
    const { sections } = await opened.recent()
    for (let next = ids.next(); next.done !== true; next = ids.next()) {
      const section = sections.find(next.value)
      if (section !== undefined) return { sectionDescriptor: sectionDescriptorOf(section) }
    }
    throw new SaError(SA_AIS_ERR_NO_SECTIONS)
  })
}

/** Ends an iteration over sections, and frees its handle. */
export function saCkptSectionIterationFinalize(
  sectionIterationHandle: SaCkptSectionIterationHandleT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    SECTION_ITERATIONS.get(sectionIterationHandle).opened.iterations.delete(sectionIterationHandle)
    SECTION_ITERATIONS.delete(sectionIterationHandle)
    return {}
  })
}

/** Writes all elements atomically. On failure, `erroneousVectorIndex` is the first invalid element. */
export function saCkptCheckpointWrite(
  checkpointHandle: SaCkptCheckpointHandleT,
  ioVector: readonly SaCkptIOVectorElementT[],
): Promise<{ rc: SaAisErrorT; erroneousVectorIndex?: number }> {
  return vectorResultOf(async () => {
    const pieces = mapVector(ioVector, pieceOf)
    await writable(checkpointHandle).change({ kind: 'write', pieces })
    return {}
  })
}

/** Replaces the entire content of the section. */
export function saCkptSectionOverwrite(
  checkpointHandle: SaCkptCheckpointHandleT,
  sectionId: SaCkptSectionIdT,
  dataBuffer: Uint8Array,
  dataSize?: SaSizeT,
): Promise<{ rc: SaAisErrorT }> {
  return write(checkpointHandle, () => {
    checkBytes(sectionId, dataBuffer)
    return { kind: 'overwrite', section: sectionId, data: dataOf(dataBuffer, dataSize) }
  })
}

/**
 * Reads ranges of sections. Returns the elements with new buffers of length `readSize`. The caller's buffers are filled
 * too, up to their size. With `allowStale`, a partitioned node returns its local data instead of TRY_AGAIN.
 */
export function saCkptCheckpointRead(
  checkpointHandle: SaCkptCheckpointHandleT,
  ioVector: readonly SaCkptIOVectorElementT[],
  { allowStale = false }: { readonly allowStale?: boolean } = {},
): Promise<{ rc: SaAisErrorT; ioVector?: readonly SaCkptIOVectorElementT[]; erroneousVectorIndex?: number }> {
  return vectorResultOf(async () => {
    mapVector(ioVector, ({ sectionId, dataBuffer, dataOffset, dataSize }) => {
      checkBytes(sectionId)
      dataOf(dataBuffer)
      checkSizes(dataOffset, dataSize)
    })
    const opened = CHECKPOINTS.get(checkpointHandle)
    opened.checkAccess(SA_CKPT_CHECKPOINT_READ)
    const checkpoint = usableCheckpoint(await opened.read(allowStale))
    const sizeOf = ({ sectionId, dataSize = Number.POSITIVE_INFINITY }: SaCkptIOVectorElementT): number =>
      Math.min(dataSize, checkpoint.sections.find(sectionId)?.size ?? 0)
    const turn = opened.session.client?.turnFor(ioVector.reduce((sum, element) => sum + sizeOf(element), 0))
    const { sections } = turn === undefined ? checkpoint : await turn.then(() => opened.known())
    // Elements may repeat a section, so a short request could otherwise exhaust the memory of the server.
    let bytesLeft = opened.session.client === undefined ? Number.POSITIVE_INFINITY : CLIENT_BYTES_MAX
    const read = mapVector(ioVector, element => {
      const { sectionId, dataOffset = 0, dataSize = Number.POSITIVE_INFINITY } = element
      const section = sections.find(sectionId)
      if (section === undefined) throw new SaError(SA_AIS_ERR_NOT_EXIST)
      if (dataOffset > section.size) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
      const dataBuffer = section.bytes.slice(dataOffset, Math.min(section.size, dataOffset + dataSize))
      bytesLeft -= dataBuffer.length
      if (bytesLeft < 0) throw new SaError(SA_AIS_ERR_NO_RESOURCES)
      return { ...element, dataBuffer, readSize: dataBuffer.length }
    })
    for (const [index, { dataBuffer }] of read.entries()) {
      const own = ioVector[index]?.dataBuffer
      own?.set(dataBuffer.subarray(0, own.length))
    }
    return { ioVector: read }
  })
}

/** Exists for code ported from C. There is nothing to free. */
export function saCkptIOVectorElementDataFree(
  checkpointHandle: SaCkptCheckpointHandleT,
  data: Uint8Array,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    checkBytes(data)
    CHECKPOINTS.get(checkpointHandle)
    return {}
  })
}

/** Exists for code ported from C. There is nothing to free. */
export function saCkptSectionIdFree(
  checkpointHandle: SaCkptCheckpointHandleT,
  id: SaCkptSectionIdT,
): Promise<{ rc: SaAisErrorT }> {
  return saCkptIOVectorElementDataFree(checkpointHandle, id)
}

/** Resolves when all earlier writes can be read on all nodes. */
export function saCkptCheckpointSynchronize(
  checkpointHandle: SaCkptCheckpointHandleT,
  timeout: SaTimeT = SA_TIME_END,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    const ms = waitMsOf(timeout)
    const opened = CHECKPOINTS.get(checkpointHandle)
    await opened.checkSynchronizable()
    await opened.synchronize(ms)
    return {}
  })
}

/** Like `saCkptCheckpointSynchronize`, but reports the result by callback. */
export function saCkptCheckpointSynchronizeAsync(
  checkpointHandle: SaCkptCheckpointHandleT,
  invocation: SaInvocationT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    const opened = CHECKPOINTS.get(checkpointHandle)
    const { session } = opened
    const synchronized = registered(session.callbacks.saCkptCheckpointSynchronizeCallback)
    await opened.checkSynchronizable()
    await opened.checkActiveReplica()
    const report = (rc: SaAisErrorT): void => {
      if (CHECKPOINTS.find(checkpointHandle) === undefined) return
      const callback = session.later(() => {
        opened.callbacks.delete(callback)
        synchronized(invocation, rc)
      })
      opened.callbacks.add(callback)
    }
    session.background(opened.synchronize(undefined)).then(
      () => report(SA_AIS_OK),
      error => report(codeOf(error)),
    )
    return {}
  })
}

function writable(checkpointHandle: SaCkptCheckpointHandleT) {
  const opened = CHECKPOINTS.get(checkpointHandle)
  opened.checkAccess(SA_CKPT_CHECKPOINT_WRITE)
  return opened
}

/** Submits a change. `request` validates the parameters, which must happen before the handle is checked. */
function write(
  checkpointHandle: SaCkptCheckpointHandleT,
  request: () => OpenCheckpointRequest,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    const checked = request()
    await writable(checkpointHandle).change(checked)
    return {}
  })
}

/** Maps over an I/O vector, and adds the element's index to any error. */
function mapVector<Result>(
  ioVector: readonly SaCkptIOVectorElementT[],
  act: (element: SaCkptIOVectorElementT) => Result,
): Result[] {
  return ioVector.map((element, index) => {
    try {
      return act(element)
    } catch (error) {
      throw new VectorError(codeOf(error), index)
    }
  })
}

async function vectorResultOf<Result extends object>(call: () => Promise<Result>) {
  let erroneousVectorIndex: number | undefined
  const result = await resultOf(async () => {
    try {
      return await call()
    } catch (error) {
      if (error instanceof VectorError) erroneousVectorIndex = error.index
      throw error
    }
  })
  return erroneousVectorIndex === undefined ? result : { ...result, erroneousVectorIndex }
}
