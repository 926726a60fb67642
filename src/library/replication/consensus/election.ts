// One round of a ring until its term opens: collects what the replicas say of their logs, and sends OPEN if it is up to
// this replica. The rules are in choice.ts.

import { type Choice, chooseLog, nextTerm, type Obstacle, type ReplicaStatus } from './choice.js'
import type { ReplicaContext } from './context.js'
import { GroupMessage, type StatusReport } from './messages.js'
import { addressKey, NO_REPLICA, type ReplicaAddress, type ReplicaId, sameReplica } from './replica-id.js'
import { addToFingerprint, NO_FINGERPRINT, type Term } from './term.js'

export class Election {
  readonly #context: ReplicaContext
  readonly #ring: Term
  readonly #statuses = new Map<string, ReplicaStatus>()
  /** Members that have answered this replica's question whether a new state may begin. */
  readonly #answered = new Set<string>()
  #hasAsked = false
  #isOverdue = false
  #isOrdered = false
  #hasProposed = false
  #obstacle: Obstacle | undefined

  constructor(context: ReplicaContext, ring: Term) {
    this.#context = context
    this.#ring = ring
  }

  /** Why no term is open, as far as this replica can tell. */
  get obstacle(): Obstacle | undefined {
    return this.#obstacle
  }

  /** What members have said so far. */
  get statuses(): readonly ReplicaStatus[] {
    return [...this.#statuses.values()]
  }

  hear(sender: ReplicaId, report: StatusReport): void {
    this.#statuses.set(addressKey(sender), { replica: sender, report })
    if (report.answered === this.#context.options.self.incarnation) this.#answered.add(addressKey(sender))
    if (report.asks) this.#context.reportStatus({ answered: sender.incarnation })
    this.#context.memory.expect(this.#nextTerm)
    this.#choose()
  }

  /** Whoever is new has heard nothing yet. */
  membersChanged(left: readonly ReplicaAddress[], hasJoined: boolean): void {
    for (const member of left) {
      this.#statuses.delete(addressKey(member))
      this.#answered.delete(addressKey(member))
    }
    if (hasJoined) {
      this.#hasAsked = false
      this.#context.reportStatus()
    }
    this.#choose()
  }

  /** By an administrator. */
  order(): void {
    this.#isOrdered = true
    this.#choose()
  }

  repliesTimedOut(): void {
    this.#isOverdue = true
    this.#choose()
  }

  get #nextTerm(): Term {
    return nextTerm(
      this.#ring,
      this.statuses.map(({ report }) => report),
    )
  }

  #choose(): void {
    const { group, nodes, options, isCertain } = this.#context
    const { members } = group
    if (this.#hasProposed || !isCertain || members.length === 0) return
    const { configured, voters, self } = options
    const choice = chooseLog({
      members,
      statuses: this.#statuses,
      nodes,
      configured,
      voters,
      isOverdue: this.#isOverdue,
      isOrdered: this.#isOrdered,
      term: this.#nextTerm,
    })
    this.#obstacle = choice.kind === 'none' ? choice.obstacle : undefined
    if (choice.kind === 'none') return
    const proposer = choice.kind === 'log' ? choice.best.replica : choice.founder
    if (addressKey(proposer) !== addressKey(self)) return
    const isRemembered = choice.kind === 'log' && !choice.isLeft
    // A member that has answered cannot get a state from others without this replica's knowledge.
    if (isRemembered || members.every(member => this.#answered.has(addressKey(member)))) this.#propose(choice)
    else if (!this.#hasAsked) {
      this.#hasAsked = true
      this.#context.reportStatus({ asks: true })
    }
  }

  #propose(choice: Exclude<Choice, { readonly kind: 'none' }>): void {
    this.#hasProposed = true
    const { options, memory, group, send } = this.#context
    const { nodeId, pid, incarnation } = options.self
    const isNew = choice.kind === 'new'
    const isOrdered = this.#isOrdered
    const isOther = isNew || choice.isLeft || isOrdered
    const term = this.#nextTerm
    const words = [nodeId, pid, incarnation, term.seq, term.round]
    const members = group.identify(memory.log.members)
    const nodes = [...new Set(members.map(member => member.nodeId))]
    send({
      type: GroupMessage.OPEN,
      incarnation,
      // What is given up by order has to be of an earlier era wherever it comes back.
      // rule: forced-recovery-starts-era
      term: isOrdered ? { ...term, era: term.era + 1 } : term,
      isNew,
      stateId: isOther ? addToFingerprint(NO_FINGERPRINT, words) : memory.log.stateId,
      point: memory.log.point,
      voters: isOrdered ? nodes : isNew ? options.voters : isOther ? memory.log.voters : [],
      homes: isOther && options.home !== undefined ? this.#homes : [],
      holders: isNew ? [] : choice.holders,
      members,
    })
  }

  /** One of each node, where replicas have one. */
  get #homes(): readonly ReplicaId[] {
    const homes = new Map<number, ReplicaId>()
    for (const { replica, report } of this.#statuses.values()) {
      if (!sameReplica(report.home, NO_REPLICA)) homes.set(replica.nodeId, report.home)
    }
    return [...homes.values()]
  }
}
