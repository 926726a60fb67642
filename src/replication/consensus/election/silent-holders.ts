// Ends the wait of a lock recovery for replicas that run, but do not report. They may hold locks that the recovery
// forgets, so their leases are revoked first. In: the input of an election that waits, and the senders of messages.
// Out: the choice without those replicas.

import type { ReplicaContext } from '../context.js'
import { compareAddresses, type ReplicaAddress } from '../replica-id.js'
import { chooseLog } from './choice.js'
import type { Choice, ChoiceInput } from './input.js'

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

  /**
   * The recovery of locks that this replica would open if the busy replicas were partitioned. Undefined until their
   * leases are revoked.
   */
  chooseWithout(input: ChoiceInput): Choice | undefined {
    const { self, service } = this.#context.options
    const { reports, busy, isOverdue } = input
    // rule: silent-holders-are-revoked
    if (service?.revokeLeases === undefined || !isOverdue) return undefined
    if (busy.length === 0) return undefined
    const voters = [...input.voters, ...reports.flatMap(({ log }) => log.voters)]
    // A voter may be the only one that remembers the locks. For example, 3 restarts while the application on 2 is
    // blocked, and 1 is partitioned for a moment. No majority has crashed, so all holders must keep their locks.
    // rule: silent-voter-is-awaited
    if (busy.some(({ nodeId }) => voters.includes(nodeId))) return undefined
    const isPresent = (node: number): boolean => !busy.some(({ nodeId }) => nodeId === node)
    const choice = chooseLog({
      ...input,
      silent: input.silent.filter(member => !busy.some(each => compareAddresses(each, member) === 0)),
      busy: [],
      nodes: input.nodes.filter(isPresent),
      excluded: input.excluded.filter(isPresent),
    })
    if (choice.kind === 'none' || compareAddresses(choice.best.replica, self) !== 0) return undefined
    const mayLoseLocks = choice.kind !== 'log' || choice.loss !== undefined
    return mayLoseLocks && this.#revoke(busy) ? choice : undefined
  }

  /** Starts to revoke the leases of these replicas. Returns true if that is done for all of them. */
  #revoke(replicas: readonly ReplicaAddress[]): boolean {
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
