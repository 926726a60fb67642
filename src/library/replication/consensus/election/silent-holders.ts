// Ends the wait of a lock recovery for replicas that run, but do not report. They may hold locks that the recovery
// forgets, so their leases are revoked first. In: the replicas that an election waits for, and the senders of messages.
// Out: the replicas that may be treated as partitioned.

import type { ReplicaContext } from '../context.js'
import { compareAddresses, type ReplicaAddress } from '../replica-id.js'

interface Revocation {
  readonly replica: ReplicaAddress
  isDone: boolean
  cancel(): void
}

export class SilentHolders {
  readonly #context: ReplicaContext
  #revocations: readonly Revocation[] = []

  constructor(context: ReplicaContext) {
    this.#context = context
  }

  /** Starts to revoke the leases of these replicas. Returns true if that is done for all of them. */
  revoke(replicas: readonly ReplicaAddress[]): boolean {
    for (const replica of replicas) {
      if (this.#find(replica) !== undefined) continue
      const revocation: Revocation = { replica, isDone: false, cancel: () => {} }
      this.#revocations = [...this.#revocations, revocation]
      revocation.cancel = this.#context.options.service!.revokeLeases!(replica, () => {
        revocation.isDone = true
      })
    }
    // rule: recovery-waits-for-revocation
    return replicas.every(replica => this.isRevoked(replica))
  }

  isRevoked(replica: ReplicaAddress): boolean {
    return this.#find(replica)?.isDone === true
  }

  /** A replica that sends messages can read the log, and then renews its leases again. */
  heard(sender: ReplicaAddress): void {
    const revocation = this.#find(sender)
    if (revocation === undefined) return
    revocation.cancel()
    this.#revocations = this.#revocations.filter(each => each !== revocation)
  }

  /** Call this when a term opens, and when this replica may miss messages. */
  reset(): void {
    for (const { cancel } of this.#revocations) cancel()
    this.#revocations = []
  }

  #find(replica: ReplicaAddress): Revocation | undefined {
    // This runs for every message, so avoid a closure.
    for (const each of this.#revocations) if (compareAddresses(each.replica, replica) === 0) return each
    return undefined
  }
}
