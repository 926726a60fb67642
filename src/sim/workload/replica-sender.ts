// Joins the group and sends a simulated replica's outgoing messages. Like a real client, it sends outside the event
// that triggered the send, and retries later if the node's queue is full.

import { CsError } from '../../base/cs-errors.js'
import { isReadBarrier } from '../../base/wire/cpg-safety-ipc.js'
import { CPG_DELIVER_INITIAL_TOTEM_CONF, type CpgConnection } from '../../engine/services/cpg/types.js'
import type { SimHost } from '../host.js'
import type { WorkloadContext } from './types.js'

const GROUP = new TextEncoder().encode('replicas')
/** The delay between a message becoming ready and the client sending it. */
const WAKE_MS = 0.05
/** The delay before retrying a request that the node rejected. */
export const RETRY_MS = 15

export interface SendingReplica {
  readonly host: SimHost
  readonly pid: number
  readonly connection: CpgConnection
  /** True while the replica's node runs and it is a group member. */
  readonly open: boolean
  readonly core: { take(): Uint8Array | undefined }
}

export class ReplicaSender {
  /** True once the replica has asked to leave. Messages that the node then rejects are dropped. */
  isLeaving = false
  /** The number of read barriers that have started a round, and of those that were ordered. */
  readonly barriers = { rounds: 0, ordered: 0 }
  readonly #context: WorkloadContext
  readonly #replica: SendingReplica
  #joined = false
  #unsent: Uint8Array | undefined
  #woken = false

  constructor(context: WorkloadContext, replica: SendingReplica) {
    this.#context = context
    this.#replica = replica
  }

  start(now: number): void {
    this.#retry(now)
  }

  leave(): boolean {
    const { connection, pid } = this.#replica
    this.isLeaving = connection.leave(GROUP, pid) === CsError.OK
    return this.isLeaving
  }

  /** Schedules an attempt to send the core's pending messages. */
  wake(): void {
    if (this.#woken || !this.#replica.open) return
    this.#woken = true
    this.#pumpLater(this.#replica.host.now, WAKE_MS)
  }

  #pumpLater(now: number, afterMs: number): void {
    const { host } = this.#replica
    this.#context.queue.pushAction(now + afterMs, at => {
      if (!this.#replica.open) return
      if (host.state === 'running') {
        host.advance(at)
        this.#woken = false
        if (!this.#pump()) this.#retry(at)
        host.touched()
      } else this.#retry(at)
    })
  }

  #retry(now: number): void {
    this.#woken = true
    this.#pumpLater(now, RETRY_MS)
  }

  /** Sends all pending messages. Returns false if it must be retried. */
  #pump(): boolean {
    const { connection, core, pid } = this.#replica
    if (!this.#joined) {
      this.#joined = connection.join(GROUP, pid, CPG_DELIVER_INITIAL_TOTEM_CONF) === CsError.OK
      if (!this.#joined) return false
    }
    for (;;) {
      this.#unsent ??= core.take()
      if (this.#unsent === undefined) return true
      const { ring } = this.#replica.host.node!
      const rounds = ring?.fastPathCounts?.rounds
      if (connection.mcast(this.#unsent, 0, this.#unsent.length) !== CsError.OK) return this.isLeaving
      if (isReadBarrier(this.#unsent, 0, this.#unsent.length)) {
        this.barriers[ring?.fastPathCounts?.rounds === rounds ? 'ordered' : 'rounds']++
      }
      this.#unsent = undefined
    }
  }
}
