// Revokes the checkpoint changes of former lock holders, before their successors are notified of a grant. In: the lock
// state. Out: a new epoch in the log of the checkpoints, and then a command that clears those holders' entries.

import type { ServiceReplica } from '../../coordination/service/service-replica.js'
import { ckptStateOf } from '../ckpt/replica.js'
import { clearLckCommands } from './commands.js'
import type { LckAnswer, LckTable } from './state.js'

/** Entries of resources that are never locked again are cleared when there are more than this many. */
export const FORMER_WRITERS_MAX = 1024

export class Revoker {
  readonly #replica: ServiceReplica<LckTable, LckAnswer>
  #running: Promise<void> | undefined

  constructor(replica: ServiceReplica<LckTable, LckAnswer>) {
    this.#replica = replica
  }

  /** Joins a running revocation, which may not cover the latest losses: callers check the state again. */
  revoke(): Promise<void> {
    this.#running ??= this.#revoke().finally(() => {
      this.#running = undefined
    })
    return this.#running
  }

  /** After a failure, the next call tries again. */
  limitEntries(): void {
    const { writerCount, size } = this.#replica.machine
    if (writerCount > size + FORMER_WRITERS_MAX) this.revoke().catch(() => {})
  }

  async #revoke(): Promise<void> {
    const replica = this.#replica
    const writers = replica.machine.formerWriters()
    // rule: revoke-before-grant
    await ckptStateOf(replica.cluster).endEpoch()
    await Promise.all(clearLckCommands(writers).map(command => replica.submit(command)))
  }
}
