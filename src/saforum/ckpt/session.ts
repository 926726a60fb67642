// The handles of the checkpoint service: sessions, their open checkpoints, and section iterations. In: calls with
// handles. Out: the objects behind them, and state machine results as error codes. Closing a handle closes everything
// that it owns.

import { conditionOf } from '../../connection/core/errors.js'
import type { RoleCalls } from '../../coordination/fencing/role-calls.js'
import {
  SA_AIS_ERR_ACCESS,
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_BAD_OPERATION,
  SA_AIS_ERR_EXIST,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_LIBRARY,
  SA_AIS_ERR_NO_RESOURCES,
  SA_AIS_ERR_NO_SPACE,
  SA_AIS_ERR_NOT_EXIST,
  SA_TIME_ONE_MICROSECOND,
  type SaAisErrorT,
} from '../common/ais.js'
import { Handles, resultOf, type SaCallback, SaError, SaService, SaSession, within } from '../common/session.js'
import type { SaProcess } from '../fencing/process.js'
import type { SharedCheckpoint } from './content.js'
import { pipelineWrite } from './pipeline.js'
import type { CheckpointRequest, CheckpointState, OpenRequest } from './replica.js'
import type { StoredSection } from './sections.js'
import { type CheckpointAnswer, type CheckpointRefusal, type CheckpointTable, isUsable } from './state.js'
import {
  SA_CKPT_CHECKPOINT_WRITE,
  SA_CKPT_SECTION_VALID,
  SA_CKPT_WR_ALL_REPLICAS,
  type SaCkptCallbacksT,
  type SaCkptCheckpointCreationAttributesT,
  type SaCkptCheckpointHandleT,
  type SaCkptSectionDescriptorT,
  type SaCkptSectionIdT,
  type SaCkptSectionIterationHandleT,
} from './types.js'

const CODES: Readonly<Record<CheckpointRefusal, SaAisErrorT>> = {
  gone: SA_AIS_ERR_BAD_HANDLE,
  missing: SA_AIS_ERR_NOT_EXIST,
  exists: SA_AIS_ERR_EXIST,
  invalid: SA_AIS_ERR_INVALID_PARAM,
  full: SA_AIS_ERR_NO_SPACE,
  limited: SA_AIS_ERR_NO_RESOURCES,
  unfit: SA_AIS_ERR_BAD_OPERATION,
}
const LOSS = 'Pipelined checkpoint writes may be lost, and checkpoint calls return LIBRARY until saCkptFinalize.'

type RequestOf<Request> = Request extends { readonly checkpoint: number } ? Omit<Request, 'checkpoint'> : never
/** A request that applies to an open checkpoint. */
export type OpenCheckpointRequest = RequestOf<CheckpointRequest>

/** An SaError that says which element of a vector is wrong. */
export class VectorError extends SaError {
  readonly index: number

  constructor(rc: SaAisErrorT, index: number) {
    super(rc)
    this.index = index
  }
}

export interface SectionIteration {
  readonly checkpointHandle: SaCkptCheckpointHandleT
  readonly opened: OpenCheckpoint
  /** The ids of the sections that have not been returned yet. */
  readonly sections: Iterator<SaCkptSectionIdT>
}

export class OpenCheckpoint {
  readonly iterations = new Set<SaCkptSectionIterationHandleT>()
  /** The queued synchronize callbacks, which closing the checkpoint cancels. */
  readonly callbacks = new Set<SaCallback>()
  readonly session: CheckpointSession
  /** The number that identifies this open handle in the replicated state. */
  readonly opening: number
  /** Distinguishes the checkpoint from others that had or will have its name. */
  readonly id: number
  readonly #flags: number
  /** How many locks the process had lost when it opened the checkpoint. */
  readonly #losses: number
  #recent: Promise<SharedCheckpoint> | undefined

  constructor(session: CheckpointSession, opening: number, id: number, flags: number, losses: number) {
    this.#losses = losses
    this.session = session
    this.opening = opening
    this.id = id
    this.#flags = flags
  }

  /** Throws ACCESS if the checkpoint was opened without that flag. */
  checkAccess(flag: number): void {
    if ((this.#flags & flag) === 0) throw new SaError(SA_AIS_ERR_ACCESS)
  }

  async change(request: OpenCheckpointRequest): Promise<CheckpointAnswer> {
    return checked(await this.session.change({ ...request, checkpoint: this.id } as CheckpointRequest, this.#losses))
  }

  /** Reads the checkpoint with all acknowledged writes. With `isLocal`, a partitioned node returns its local copy. */
  async read(isLocal: boolean): Promise<SharedCheckpoint> {
    return this.#find(await this.session.afterChanges(isLocal, () => this.session.state.table(isLocal)))
  }

  /** Rejects with ACCESS, or with BAD_OPERATION for a checkpoint that is replicated synchronously. */
  async checkSynchronizable(): Promise<void> {
    this.checkAccess(SA_CKPT_CHECKPOINT_WRITE)
    const { attributes } = await this.known()
    if ((attributes.creationFlags & SA_CKPT_WR_ALL_REPLICAS) !== 0) throw new SaError(SA_AIS_ERR_BAD_OPERATION)
  }

  /** Rejects with NOT_EXIST if there is no active replica. Only then does it wait for an up-to-date copy. */
  async checkActiveReplica(): Promise<void> {
    if (!isUsable(await this.known())) usableCheckpoint(await this.read(false))
  }

  /** Resolves when all earlier writes are committed. Rejects with TIMEOUT after `ms`. */
  async synchronize(ms: number | undefined): Promise<void> {
    usableCheckpoint(await within(this.session.state.replica.timers, ms, this.read(false)))
  }

  /** Returns the local copy of the checkpoint, which may be stale. */
  async known(): Promise<SharedCheckpoint> {
    return this.#find(await this.session.state.known())
  }

  /**
   * Like `read(true)`, but consecutive calls, as in a loop over many sections, share one round trip. The client cannot
   * have learned of a newer write in between.
   */
  recent(): Promise<SharedCheckpoint> {
    if (this.session.hasUncommittedWrites || !this.session.roleCalls.isReady) return this.read(true)
    this.#recent ??= this.#readOnce()
    return this.#recent
  }

  async #readOnce(): Promise<SharedCheckpoint> {
    try {
      return await this.read(true)
    } finally {
      setImmediate(() => {
        this.#recent = undefined
      })
    }
  }

  #find(table: CheckpointTable): SharedCheckpoint {
    const checkpoint = table.find(this.id)
    if (checkpoint === undefined) throw new SaError(SA_AIS_ERR_BAD_HANDLE)
    return checkpoint
  }
}

/** Returns the checkpoint. Throws NOT_EXIST if it is collocated and has no active replica. */
export function usableCheckpoint(checkpoint: SharedCheckpoint): SharedCheckpoint {
  if (!isUsable(checkpoint)) throw new SaError(SA_AIS_ERR_NOT_EXIST)
  return checkpoint
}

export function sectionDescriptorOf({ id, expirationTime, size, lastUpdate }: StoredSection): SaCkptSectionDescriptorT {
  return {
    sectionId: id.slice(),
    expirationTime,
    sectionSize: size,
    sectionState: SA_CKPT_SECTION_VALID,
    lastUpdate: BigInt(lastUpdate) * SA_TIME_ONE_MICROSECOND,
  }
}

function checked(answer: CheckpointAnswer): CheckpointAnswer {
  const { refusal, index } = answer
  if (refusal === undefined) return answer
  throw index === undefined ? new SaError(CODES[refusal]) : new VectorError(CODES[refusal], index)
}

function refuseFormerActive(error: unknown): never {
  throw conditionOf(error) === 'role_lost' ? new SaError(SA_AIS_ERR_ACCESS) : error
}

export class CheckpointSession extends SaSession {
  readonly state: CheckpointState
  readonly callbacks: SaCkptCallbacksT
  /** Whether writes may return before their commit. */
  isPipelined = false
  readonly #process: SaProcess
  /** The handles, keyed by opening number. Undefined while the open is in flight. */
  readonly #openings = new Map<number, SaCkptCheckpointHandleT | undefined>()

  constructor(state: CheckpointState, callbacks: SaCkptCallbacksT, process: SaProcess, release: () => Promise<void>) {
    super()
    this.#process = process
    process.count('checkpoints', this)
    this.state = state
    this.callbacks = callbacks
    this.onFinalize(release)
    this.onFinalize(() => {
      // rule: finalization-reports-failed-write
      if (process.guard.failedSessions.delete(this)) throw new SaError(SA_AIS_ERR_LIBRARY)
    })
    this.onFinalize(() => this.close([...this.#openings.keys()]))
  }

  get roleCalls(): RoleCalls {
    return this.state.roleCallsOf(this.client?.announcedRoles ?? this.#process.roles)
  }

  /** Rejects if the process has lost a lock (see `LockLedger.refusalOf`), or has been replaced in an active role. */
  change(request: CheckpointRequest, losses = this.#process.ledger.losses): Promise<CheckpointAnswer> {
    const { guard } = this.#process
    const { roleCalls } = this
    if (this.isPipelined && roleCalls.isReady && pipelineWrite(guard, this, request, losses, roleCalls.mark))
      return Promise.resolve({})
    return roleCalls
      .writeLater(write => guard.change(this.state.guarded(request, losses, write, this.client)))
      .catch(refuseFormerActive)
  }

  get hasUncommittedWrites(): boolean {
    return this.#process.guard.deferredCount > 0
  }

  loseWrites(reason: string): void {
    const { failedSessions } = this.#process.guard
    if (failedSessions.has(this)) return
    failedSessions.add(this)
    this.lose()
    this.client?.cluster.context.alert('warning', `${LOSS} pid=${this.client.pid || 'unknown'} reason="${reason}"`)
  }

  /** Throws LIBRARY if a pipelined write of the process has failed. */
  checkWrites(): void {
    // rule: read-reports-failed-write
    if (this.#process.guard.failedSessions.size > 0) throw new SaError(SA_AIS_ERR_LIBRARY)
  }

  /** Starts a call after the earlier changes of the process. Rejects instead if a pipelined one has failed. */
  afterChanges<Result>(isLocal: boolean, call: () => Promise<Result>): Promise<Result> {
    return this.#inOrder(isLocal, async () => {
      this.checkWrites()
      return this.roleCalls.read(call).catch(refuseFormerActive)
    })
  }

  /** With `isLocal`, a partitioned node waits only if a change is already acknowledged. */
  #inOrder<Result>(isLocal: boolean, call: () => Promise<Result>): Promise<Result> {
    // rule: read-follows-writes
    if (isLocal && this.state.isInterrupted && !this.hasUncommittedWrites) return call()
    return this.#process.guard.inOrder(call)
  }

  /** A creation is a change. A process that has lost a lock may only open an existing checkpoint. */
  async #submitOpen(request: OpenRequest): Promise<CheckpointAnswer> {
    const isCreating = request.attributes !== undefined
    const refusal = this.#process.ledger.refusalOf()
    if (isCreating && refusal === undefined) return this.change(request)
    const answer = await this.afterChanges(false, () =>
      this.state.change({ ...request, attributes: undefined }, this.client),
    )
    if (isCreating && answer.refusal === 'missing') throw new SaError(refusal!)
    return answer
  }

  /** Opens a checkpoint by its name or id. `ms`: the timeout, or undefined for none. */
  async open(
    target: string | number,
    attributes: SaCkptCheckpointCreationAttributesT | undefined,
    flags: number,
    ms: number | undefined,
  ): Promise<SaCkptCheckpointHandleT> {
    const { losses } = this.#process.ledger
    const { opening, answer } = this.state.open(target, attributes, this.client, request => this.#submitOpen(request))
    this.#openings.set(opening, undefined)
    try {
      const { checkpoint } = checked(await within(this.state.replica.timers, ms, answer))
      // The client finalized the service while the open was in flight.
      if (!this.#openings.has(opening)) throw new SaError(SA_AIS_ERR_BAD_HANDLE)
      const handle = CHECKPOINTS.add(new OpenCheckpoint(this, opening, checkpoint!, flags, losses), this.client)
      this.#openings.set(opening, handle)
      return handle
    } catch (error) {
      this.close([opening])
      throw error
    }
  }

  close(openings: readonly number[]): Promise<void> {
    for (const opening of openings) {
      const handle = this.#openings.get(opening)
      this.#openings.delete(opening)
      if (handle === undefined) continue
      const { iterations, callbacks } = CHECKPOINTS.get(handle)
      for (const callback of callbacks) this.withdraw(callback)
      for (const iteration of iterations) SECTION_ITERATIONS.delete(iteration)
      CHECKPOINTS.delete(handle)
    }
    return this.#inOrder(true, () => this.roleCalls.afterWaiting(() => this.state.close(openings, this.client)))
  }
}

export const CKPT = new SaService<CheckpointSession>(
  { releaseCode: 'B', majorVersion: 1, minorVersion: 1 },
  { releaseCode: 'B', majorVersion: 2, minorVersion: 2 },
)
export const CHECKPOINTS = new Handles<OpenCheckpoint>()
export const SECTION_ITERATIONS = new Handles<SectionIteration>()

/** Replaces a handle of an earlier coordination server. The result is BAD_HANDLE if the checkpoint is deleted. */
export function reopenCheckpoint(
  ckptHandle: bigint,
  id: number,
  flags: number,
): Promise<{ rc: SaAisErrorT; checkpointHandle?: SaCkptCheckpointHandleT }> {
  return resultOf(async () => ({ checkpointHandle: await CKPT.get(ckptHandle).open(id, undefined, flags, undefined) }))
}
