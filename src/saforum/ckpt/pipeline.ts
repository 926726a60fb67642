// The checkpoint writes of one process that are acknowledged but not committed (spec: sa-calls 11). In: writes. Out:
// batches for the guard, which orders them with all other changes, reads and releases; and the loss of a session
// whose writes have failed.

import type { Timers } from '../../connection/core/timers.js'
import { clock } from '../../coordination/time/clock.js'
import { SA_AIS_ERR_BAD_HANDLE, SA_AIS_ERR_TRY_AGAIN, type SaAisErrorT } from '../common/ais.js'
import { lossReasonOf } from '../common/pipelining.js'
import { codeOf, SaError } from '../common/session.js'
import type { ChangeGuard, DeferredChange } from '../fencing/guard.js'
import { encodeCheckpointCommand, piecesOf, type SectionPiece } from './layout.js'
import type { CheckpointRequest, CheckpointState } from './replica.js'
import { type CheckpointRefusal, isUsable } from './state.js'
import { SA_CKPT_WR_ALL_REPLICAS } from './types.js'

export const WRITE_PIPELINING_KEY = 'checkpoint.pipelining'
/** With the size of a batch, this bounds the backlog of a process, and the commits for which a release waits. */
export const WRITE_BATCHES_MAX = 8
export const WRITE_BATCH_BYTES = 128 << 10
/** An estimate of the memory of a write, or of one of its pieces, without the bytes. */
const ITEM_BYTES = 128
const RETRY_MS = 100
/** As long as a command waits for a majority. */
const RETRY_FOR_MS = 10_000
const REASONS: Partial<Record<CheckpointRefusal, string>> = {
  gone: 'the checkpoint was deleted',
  missing: 'a section or the active replica no longer exists',
  full: 'the checkpoint is full',
}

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
  mark: string | undefined,
): boolean {
  if (request.kind !== 'write' && request.kind !== 'overwrite') return false
  const write = { ...request, clock: clock(session.state.replica.timers) }
  const pieces = piecesOf(write)
  const bytes = pieces.reduce((sum, { section, data }) => sum + ITEM_BYTES + section.length + data.length, ITEM_BYTES)
  if (bytes > WRITE_BATCH_BYTES || guard.refusalOf(losses) !== undefined) return false
  if (!mayReturnEarly(session.state, write.checkpoint, pieces)) return false
  const { extensible } = guard
  const fits = extensible instanceof WriteBatch && extensible.accepts(session, losses, mark, bytes)
  // rule: write-backlog-is-bounded
  if (!fits && guard.deferredCount >= WRITE_BATCHES_MAX) return false
  const batch = fits ? extensible : new WriteBatch(session, losses, mark)
  batch.add(encodeCheckpointCommand(write), bytes)
  if (!fits) guard.defer(batch)
  return true
}

/** A write that the local replica would refuse must wait, so that it returns its own error. */
function mayReturnEarly({ replica }: CheckpointState, id: number, pieces: readonly SectionPiece[]): boolean {
  const checkpoint = replica.isActive ? replica.machine.find(id) : undefined
  if (checkpoint === undefined || (checkpoint.attributes.creationFlags & SA_CKPT_WR_ALL_REPLICAS) !== 0) return false
  return isUsable(checkpoint) && checkpoint.sections.canWrite(pieces)
}

/** Consecutive writes of one session, as one command. */
class WriteBatch implements DeferredChange {
  readonly losses: number
  readonly timers: Timers
  readonly #session: PipelinedSession
  readonly #mark: string | undefined
  readonly #commands: Uint8Array[] = []
  readonly #deadlineMs: number
  #bytes = 0

  constructor(session: PipelinedSession, losses: number, mark: string | undefined) {
    this.losses = losses
    this.timers = session.state.replica.timers
    this.#session = session
    this.#mark = mark
    this.#deadlineMs = this.timers.now() + RETRY_FOR_MS
  }

  accepts(session: PipelinedSession, losses: number, mark: string | undefined, bytes: number): boolean {
    const isAlike = session === this.#session && losses === this.losses && mark === this.#mark
    return isAlike && this.#bytes + bytes <= WRITE_BATCH_BYTES
  }

  add(command: Uint8Array, bytes: number): void {
    this.#bytes += bytes
    this.#commands.push(command)
  }

  readEpoch(): Promise<number> {
    return this.#session.state.readEpoch()
  }

  async send(epoch: number | undefined): Promise<unknown> {
    const change = this.#session.state.guarded({ kind: 'batch', commands: this.#commands }, this.losses, send =>
      send(this.#mark),
    )
    try {
      const answer = await change.send(epoch)
      if (answer?.refusal !== undefined) throw new Error(REASONS[answer.refusal] ?? answer.refusal)
      return answer
    } catch (error) {
      // The guard makes the retry, because it must check the locks again.
      if (await this.waitForRetry(codeOf(error))) return undefined
      throw error
    }
  }

  async waitForRetry(rc: SaAisErrorT): Promise<boolean> {
    // Only TRY_AGAIN proves that nothing was applied.
    // rule: unknown-write-is-not-repeated
    if (rc !== SA_AIS_ERR_TRY_AGAIN) return false
    if (this.timers.now() >= this.#deadlineMs) return false
    return new Promise(resolve => this.timers.after(RETRY_MS, () => resolve(true)))
  }

  failed(error: unknown): void {
    const isFenced = error instanceof SaError && error.rc === SA_AIS_ERR_BAD_HANDLE
    this.#session.loseWrites(isFenced ? 'the process has lost a lock' : lossReasonOf(error))
  }
}
