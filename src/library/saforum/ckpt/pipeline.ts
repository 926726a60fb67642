// The checkpoint writes of one process that are acknowledged but not committed (spec: sa-calls 11). In: writes. Out:
// merged changes for the guard, which orders them with all other changes, reads and releases; and the loss of a session
// whose writes have failed.

import { SA_AIS_ERR_BAD_HANDLE, SA_AIS_ERR_TRY_AGAIN } from '../common/ais.js'
import { lossReasonOf } from '../common/pipelining.js'
import { codeOf, SaError } from '../common/session.js'
import type { ChangeGuard, DeferredChange, GuardedChange } from '../fencing/guard.js'
import type { SectionPiece } from './layout.js'
import type { CheckpointRequest, CheckpointState } from './replica.js'
import { type CheckpointAnswer, isUsable } from './state.js'
import { SA_CKPT_WR_ALL_REPLICAS } from './types.js'

export const WRITE_PIPELINING_KEY = 'checkpoint.pipelining'
/** With the size of a batch, this bounds the backlog of a process, and the commits for which a release waits. */
export const WRITE_BATCHES_MAX = 8
export const WRITE_BATCH_BYTES = 128 << 10
/** An estimate of the memory of a piece without its bytes. */
const PIECE_BYTES = 128
const RETRY_MS = 100
/** As long as a command waits for a majority. */
const RETRY_FOR_MS = 10_000

type Write = Extract<CheckpointRequest, { readonly kind: 'write' | 'overwrite' }>

export interface PipelinedSession {
  readonly state: CheckpointState
  loseWrites(reason: string): void
}

/** Queues a change. Returns false if its caller must submit it, and wait for the result. */
export function pipelineWrite(
  guard: ChangeGuard,
  session: PipelinedSession,
  request: CheckpointRequest,
  losses: number,
): boolean {
  if (request.kind !== 'write' && request.kind !== 'overwrite') return false
  const pieces = request.kind === 'write' ? request.pieces : [{ ...request, offset: 0 }]
  const bytes = pieces.reduce((sum, { section, data }) => sum + PIECE_BYTES + section.length + data.length, 0)
  if (bytes > WRITE_BATCH_BYTES || guard.refusalOf(losses) !== undefined) return false
  if (!mayReturnEarly(session.state, request.checkpoint, pieces)) return false
  const { extensible } = guard
  if (extensible instanceof WriteBatch && extensible.accepts(session, request, losses, bytes)) {
    extensible.add(pieces, bytes)
    return true
  }
  if (guard.deferredCount >= WRITE_BATCHES_MAX) return false
  const batch = new WriteBatch(session, request, losses)
  batch.add(pieces, bytes)
  guard.defer(batch)
  return true
}

/** A write that the local replica would refuse must wait, so that it returns its own error. */
function mayReturnEarly({ replica }: CheckpointState, id: number, pieces: readonly SectionPiece[]): boolean {
  const checkpoint = replica.isActive ? replica.machine.find(id) : undefined
  if (checkpoint === undefined || (checkpoint.attributes.creationFlags & SA_CKPT_WR_ALL_REPLICAS) !== 0) return false
  return isUsable(checkpoint) && checkpoint.sections.canWrite(pieces)
}

/** Consecutive writes of one checkpoint, or overwrites of one section, as one atomic command. */
class WriteBatch implements DeferredChange {
  readonly losses: number
  readonly #session: PipelinedSession
  readonly #kind: Write['kind']
  readonly #checkpoint: number
  readonly #pieces: SectionPiece[] = []
  readonly #deadlineMs: number
  #bytes = 0

  constructor(session: PipelinedSession, { kind, checkpoint }: Write, losses: number) {
    this.losses = losses
    this.#session = session
    this.#kind = kind
    this.#checkpoint = checkpoint
    this.#deadlineMs = session.state.replica.timers.now() + RETRY_FOR_MS
  }

  accepts(session: PipelinedSession, write: Write, losses: number, bytes: number): boolean {
    if (session !== this.#session || losses !== this.losses || this.#bytes + bytes > WRITE_BATCH_BYTES) return false
    if (write.kind !== this.#kind || write.checkpoint !== this.#checkpoint) return false
    return write.kind === 'write' || Buffer.compare(write.section, this.#pieces[0]!.section) === 0
  }

  add(pieces: readonly SectionPiece[], bytes: number): void {
    this.#bytes += bytes
    for (const { section, offset, data } of pieces) {
      this.#pieces.push({ section: Buffer.from(section), offset, data: Buffer.from(data) })
    }
  }

  async readEpoch(): Promise<number | undefined> {
    for (;;) {
      try {
        return await this.#session.state.readEpoch()
      } catch (error) {
        await this.#beforeRetry(error)
      }
    }
  }

  /** The guard makes the retry, because it must check the locks again. */
  async send(epoch: number | undefined): Promise<unknown> {
    const answer = await this.#change()
      .send(epoch)
      .catch(error => this.#beforeRetry(error))
    if (answer?.refusal !== undefined) throw new Error(`the checkpoint has refused them: ${answer.refusal}`)
    return answer
  }

  failed(error: unknown): void {
    const isFenced = error instanceof SaError && error.rc === SA_AIS_ERR_BAD_HANDLE
    this.#session.loseWrites(isFenced ? 'the process has lost a lock' : lossReasonOf(error))
  }

  #change(): GuardedChange<CheckpointAnswer> {
    const [kind, checkpoint, pieces] = [this.#kind, this.#checkpoint, this.#pieces]
    const request = kind === 'write' ? { kind, checkpoint, pieces } : { kind, checkpoint, ...pieces.at(-1)! }
    return this.#session.state.guarded(request, this.losses)
  }

  /** Only TRY_AGAIN proves that nothing was applied. */
  async #beforeRetry(error: unknown): Promise<undefined> {
    const { timers } = this.#session.state.replica
    if (codeOf(error) !== SA_AIS_ERR_TRY_AGAIN || timers.now() >= this.#deadlineMs) throw error
    await new Promise<void>(resolve => timers.after(RETRY_MS, resolve))
  }
}
