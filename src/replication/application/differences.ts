// Decides whether a replica differs from the others, and whether it must stop. In: its own outcomes, and the reports of
// the other replicas. Out: its finding. It does no I/O; ../outcome-comparison.ts sends the reports, and acts.

import type { Member } from '../../connection/core/events.js'
import { keyOf } from '../../connection/core/members.js'
import { countVoters, majorityOf } from '../consensus/voters.js'
import type { OutcomeFinding, OutcomeReport } from './notices.js'
import { firstMismatch, type Mismatch, Outcomes } from './outcomes.js'

/** Another replica, as this one sees it. */
export interface Opinion extends Member {
  /** Where the two first differ, if they are known to. */
  readonly mismatch?: Mismatch | undefined
  /** The other replica has announced that a majority is against it. */
  readonly isOutvoted?: boolean
}

/**
 * The command at which a majority has outvoted the replica on `nodeId`, if any. `others` lists all other replicas that
 * run, even those that have reported nothing.
 *
 * An outcome has two values, so replicas that first differ from this one at the same command agree with each other up
 * to there. Suppose that 1 throws at 100, 2 at 101, and 3 at 102. Only 1 is outvoted, since 2 differs from 1 at 100 and
 * from 3 at 101. Counting each command by itself would stop all three.
 */
export function outvotedAt(nodeId: number, voters: readonly number[], others: readonly Opinion[]): number | undefined {
  const votesAt = (index: number, { mismatch, isOutvoted }: Opinion): boolean =>
    // If 1 throws and sends its snapshot to 3, their two tallies must not stop the correct replica on 2.
    mismatch?.index === index && /* rule: tally-casts-no-vote */ mismatch.isExact && !isOutvoted
  const isMajorityAt = (index: number): boolean => {
    // Otherwise two replicas on one node could each complete a majority against the other.
    // rule: divided-node-casts-no-vote
    const divided = [nodeId, ...others.filter(other => !votesAt(index, other)).map(other => other.nodeId)]
    const nodes = new Set(others.map(other => other.nodeId).filter(node => !divided.includes(node)))
    return countVoters(voters, nodes) >= majorityOf(voters)
  }
  return others.flatMap(({ mismatch }) => mismatch?.index ?? []).find(isMajorityAt)
}

interface Peer extends Member {
  readonly epoch: number
  readonly outcomes: Outcomes
  history: string
  asked: number
  finding: OutcomeFinding | undefined
  isOutvoted: boolean
  mismatch: Mismatch | undefined
  /** The index up to which its outcomes are known to equal those of this replica, or -1. */
  compared: number
}

/** The reports of the other replicas, compared with the outcomes of this one. */
export class Differences {
  readonly #own: Outcomes
  readonly #all = new Map<string, Peer>()
  /** The replicas that had the same history as this one at the last comparison. */
  #peers: readonly Peer[] = []
  #epoch: number

  constructor(own: Outcomes) {
    this.#own = own
    this.#epoch = own.epoch
  }

  /** A report that does not continue the previous one is dropped. Its sender repeats everything for a new member. */
  hear(from: Member, { history, epoch, range, isWhole, asked, finding }: OutcomeReport): void {
    let peer = this.#all.get(keyOf(from))
    if (peer?.epoch !== epoch) {
      if (!isWhole) return
      const facts = { history, asked, finding, isOutvoted: false, mismatch: undefined, compared: -1 }
      peer = { nodeId: from.nodeId, pid: from.pid, epoch, outcomes: new Outcomes(), ...facts }
      this.#all.set(keyOf(from), peer)
    }
    if (isWhole) peer.outcomes.restart(range.from, range.tally)
    if (range.from <= peer.outcomes.to) peer.outcomes.extend(range)
    peer.history = history
    peer.asked = asked
    peer.finding = finding
    peer.isOutvoted ||= finding?.isOutvoted === true
  }

  membersLeft(left: readonly Member[]): void {
    for (const member of left) this.#all.delete(keyOf(member))
  }

  /** Compares what is new. `history` is the state id of this replica's outcomes, or undefined if that is unknown. */
  compare(history: string | undefined): void {
    const own = this.#own
    if (own.epoch !== this.#epoch)
      for (const peer of this.#all.values()) Object.assign(peer, { mismatch: undefined, compared: -1 })
    this.#epoch = own.epoch
    // After a forced recovery, a replica that was absent has other commands at the same indexes.
    // rule: outcomes-of-one-history
    this.#peers = [...this.#all.values()].filter(peer => peer.history === history)
    for (const peer of this.#peers) {
      const { outcomes } = peer
      peer.mismatch ??= firstMismatch(own, outcomes, peer.compared)
      const to = Math.min(own.to, outcomes.to)
      if (peer.mismatch === undefined && to >= Math.max(own.from, outcomes.from)) peer.compared = to
    }
  }

  /**
   * Compares the record of a state that is about to be replaced. This replica may have acknowledged up to `unapplied`
   * later commands, whose outcomes it does not know. Only one that threw on the others could then be lost.
   */
  compareReplaced(own: Outcomes, history: string, unapplied: number): 'equal' | 'different' | 'unknown' {
    const records = [...this.#all.values()]
      .filter(peer => peer.history === history && !peer.isOutvoted)
      .map(({ outcomes }) => outcomes)
    if (own.from < own.to && records.some(record => firstMismatch(own, record) !== undefined)) return 'different'
    const isInTail = (index: number): boolean => index > own.to && index <= own.to + unapplied
    if (records.some(({ thrown }) => thrown.some(isInTail))) return 'unknown'
    const isCovered = records.some(({ from, to }) => from <= own.to && to >= own.to)
    return isCovered || (unapplied === 0 && !own.hasOwnCommands) ? 'equal' : 'unknown'
  }

  get hasReports(): boolean {
    return this.#all.size + this.#peers.length > 0
  }

  /** The index up to which the replicas need each other's outcomes, or -1 if none does. */
  get wanted(): number {
    const own = this.#own
    const records = this.#peers.map(({ outcomes }) => outcomes)
    if (own.thrown.length > 0 || own.tally !== 0) records.push(own)
    const asked = this.#peers.map(peer => peer.asked)
    return Math.max(-1, ...asked, ...records.map(({ thrown, from }) => thrown.at(-1) ?? from))
  }

  /** `others` are all other replicas that run. */
  findingOf(
    nodeId: number,
    voters: readonly number[],
    others: readonly Member[],
  ): Omit<OutcomeFinding, 'hasAcknowledged'> | undefined {
    const differing = this.#peers.filter(({ mismatch }) => mismatch !== undefined)
    if (differing.length === 0) return undefined
    const opinions = others.map(other => differing.find(peer => keyOf(peer) === keyOf(other)) ?? other)
    const index = outvotedAt(nodeId, voters, opinions)
    const first = index === undefined ? firstOf(differing.map(({ mismatch }) => mismatch!))! : { index, isExact: true }
    return { ...first, nodes: sortedNodes(differing.map(peer => peer.nodeId)), isOutvoted: index !== undefined }
  }

  /** The findings of the other replicas, each with the node of its sender among `nodes`. */
  get reported(): readonly OutcomeFinding[] {
    return this.#peers.flatMap(({ finding, nodeId }) =>
      finding ? { ...finding, nodes: [nodeId, ...finding.nodes] } : [],
    )
  }

  /** True if the member has reported its outcomes up to this index. */
  hasAnswered(member: Member, index: number): boolean {
    return this.#peers.some(peer => keyOf(peer) === keyOf(member) && peer.outcomes.to >= index)
  }

  /**
   * True if a majority of the voters, with the node of this replica, has applied that command and does not differ. With
   * `mayInherit`, a replica also counts if it has received the command in a snapshot.
   */
  isConfirmed(nodeId: number, voters: readonly number[], index: number, mayInherit = false): boolean {
    const agreeing = this.#peers.filter(
      ({ outcomes, compared, mismatch }) =>
        (mayInherit || outcomes.from < index) && compared >= index && mismatch === undefined,
    )
    return countVoters(voters, new Set([nodeId, ...agreeing.map(peer => peer.nodeId)])) >= majorityOf(voters)
  }
}

export function firstOf<Found extends Mismatch>(mismatches: readonly Found[]): Found | undefined {
  return mismatches.toSorted((a, b) => a.index - b.index || Number(b.isExact) - Number(a.isExact))[0]
}

export function sortedNodes(nodes: readonly number[]): readonly number[] {
  return [...new Set(nodes)].sort((a, b) => a - b)
}
