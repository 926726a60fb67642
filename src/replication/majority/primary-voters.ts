// Brings the voters of a log in line with the primary component, one vote at a time. In: the members of the primary,
// and the core after each event. Out: calls of `changeVoters`. The log stays an ordinary majority log, so a primary
// that shrinks faster than its voters can only make it wait.

import type { PrimaryView, ServiceOptions } from '../consensus/context.js'
import type { ConsensusCore } from '../consensus/core.js'
import { needsElectionForMoves } from '../consensus/election/moved-directories.js'
import {
  compareAddresses,
  NO_REPLICA,
  type ReplicaAddress,
  type ReplicaId,
  sameReplica,
} from '../consensus/replica-id.js'
import { countVoters, majorityOf, votesOf } from '../consensus/voters.js'
import { saltedDirectoryId } from '../primary/identities.js'

/** The id under which a directory votes. After a move, no log has recorded it yet. */
export function votingIdOf(stored: ReplicaId, service: ServiceOptions | undefined): ReplicaId {
  const identity = service?.primaryLabel?.identity
  return identity === undefined ? stored : saltedDirectoryId(stored, identity)
}

export class PrimaryVoters {
  readonly #core: ConsensusCore
  readonly #primary: PrimaryView
  /** The lists of the last review that has found them equal. */
  #done: { readonly members?: readonly number[]; readonly voters?: readonly number[]; readonly holders?: unknown } = {}
  /** The term of the last proposal, and the index of the list that it was to replace. */
  #proposed: { readonly term?: unknown; readonly votersAt?: number } = {}

  constructor(core: ConsensusCore, primary: PrimaryView) {
    this.#core = core
    this.#primary = primary
  }

  /** True while a replica that closes must stay, because its vote is being passed on. */
  get isChanging(): boolean {
    const core = this.#core
    const { log } = core.kernel
    if (!core.follows || core.blockingReason !== undefined || !this.#canCommit(log.voters)) return false
    return (
      this.#primary.isChanging ||
      log.votersMayChange ||
      core.securedLength < log.votersAt ||
      this.#steps.length > 0 ||
      this.#awaitsDirectory
    )
  }

  review(): void {
    const core = this.#core
    const { voters, votersAt } = core.kernel.log
    const { members } = this.#primary
    const { holders } = core.group
    if (this.#done.members === members && this.#done.voters === voters && this.#done.holders === holders) return
    const lacksDisks = core.follows && core.isCertain && !this.#canStore(voters)
    // Suppose that the log adds voter 4 while 4 and 6 exchange their addresses. The new voters could record no
    // directory.
    // rule: late-moves-restart-election
    if (lacksDisks && needsElectionForMoves(core, this.#primary)) return void core.electAgain()
    if (voters.join() === votesOf(members).join() && this.#wanted.length === members.length)
      this.#done = { members, voters, holders }
    const term = core.committingTerm
    if (term === undefined || !core.group.speaks(core.options.self)) return
    if (this.#proposed.term === term && this.#proposed.votersAt === votersAt) return
    const next = this.#steps.find(step => /* rule: step-needs-recorded-directories */ this.#canStore(step))
    if (next !== undefined && core.changeVoters(next) === 'proposed') this.#proposed = { term, votersAt }
  }

  /** While the setting is added or removed, the nodes without it keep their votes. */
  get #wanted(): readonly number[] {
    const { group } = this.#core
    const others = group.staying.map(({ nodeId }) => nodeId).filter(node => !this.#primary.takesPart(node))
    return [...new Set([...this.#primary.members, ...others])].sort((a, b) => a - b)
  }

  /** The members that cannot get a vote yet. */
  get #unready(): readonly number[] {
    const { group, kernel } = this.#core
    const { voters, directoryIds, isDurable } = kernel.log
    const added = this.#wanted.filter(node => !voters.includes(node))
    return isDurable ? group.withoutStored(added, directoryIds) : group.withoutHolder(added)
  }

  /** The nodes with a replica that can vote. A server follows the log of its agent without a directory. */
  get #able(): ReadonlySet<number> {
    const { group, kernel } = this.#core
    const hasDirectory = (member: ReplicaAddress): boolean =>
      group.stored.some(({ replica }) => compareAddresses(replica, member) === 0) ||
      !sameReplica(group.reportOf(member)?.directoryId ?? NO_REPLICA, NO_REPLICA)
    const able = group.staying.filter(member => !kernel.log.isDurable || hasDirectory(member))
    return new Set(able.map(({ nodeId }) => nodeId))
  }

  #canCommit(voters: readonly number[]): boolean {
    return this.#core.group.isQuorate(voters) && countVoters(voters, this.#able) >= majorityOf(voters)
  }

  /** A voter's new directory counts only once the log has recorded it, which needs a majority without that voter. */
  #canStore(voters: readonly number[]): boolean {
    const { group, kernel } = this.#core
    const lacking = kernel.log.isDurable ? group.withoutStored(voters, kernel.log.directoryIds) : []
    return voters.length - lacking.length >= majorityOf(voters)
  }

  get #awaitsDirectory(): boolean {
    return this.#unready.some(node => this.#able.has(node) && !this.#core.group.sickDisks.has(node))
  }

  /** Adds votes first, and removes those of absent nodes before the others. */
  get #steps(): readonly (readonly number[])[] {
    const { group, kernel } = this.#core
    const { voters } = kernel.log
    const unready = this.#unready
    const target = votesOf(this.#wanted.filter(node => !unready.includes(node)))
    const isProposed = this.#primary.takesPart(group.holders[0]?.nodeId ?? 0)
    if (!isProposed || !this.#core.isInPrimary || !this.#canCommit(target)) return []
    const surplus = (node: number): number =>
      voters.filter(each => each === node).length - target.filter(each => each === node).length
    const steps = [
      ...target.filter(node => surplus(node) < 0).map(node => [...voters, node].sort((a, b) => a - b)),
      ...[...group.withoutHolder(voters), ...voters]
        .filter(node => surplus(node) > 0)
        .map(node => voters.toSpliced(voters.indexOf(node), 1)),
    ]
    return steps.filter(next => this.#canCommit(next))
  }
}
