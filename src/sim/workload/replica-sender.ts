// Sends for one simulated replica what its core has to send, as a program would: not from within the event that woke
// it, and again after a while when the node takes nothing. Joins the group first.

import { CsError } from '../../base/cs-errors.js'
import { CPG_DELIVER_INITIAL_TOTEM_CONF, type CpgConnection } from '../../engine/services/cpg/types.js'
import type { SimHost } from '../host.js'
import type { WorkloadContext } from './types.js'

const GROUP = new TextEncoder().encode('replicas')
/** Between the moment when there is something to send and the moment when the program sends it. */
const WAKE_MS = 0.05
/** Pause before a request that has to wait is tried again. */
export const RETRY_MS = 15

export interface SendingReplica {
  readonly host: SimHost
  readonly pid: number
  readonly connection: CpgConnection
  /** Its node and its membership live. */
  readonly open: boolean
  readonly core: { take(): Uint8Array | undefined }
}

export class ReplicaSender {
  /** It has asked to leave: what the node does not take any more is lost. */
  isLeaving = false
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

  /** There may be something to send. */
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
        host.now = at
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

  /** False when the node takes no more for now. */
  #pump(): boolean {
    const { connection, core, pid } = this.#replica
    if (!this.#joined) {
      this.#joined = connection.join(GROUP, pid, CPG_DELIVER_INITIAL_TOTEM_CONF) === CsError.OK
      if (!this.#joined) return false
    }
    for (;;) {
      this.#unsent ??= core.take()
      if (this.#unsent === undefined) return true
      if (connection.mcast(this.#unsent, 0, this.#unsent.length) !== CsError.OK) return this.isLeaving
      this.#unsent = undefined
    }
  }
}
