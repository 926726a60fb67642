// How a term opens: the OPEN that the winner of an election sends, and the replicas that may follow it. OPEN is the
// StartView message of Viewstamped Replication, and becomes the first entry of its term, like the no-op entry in Raft.
// These functions are pure; kernel.ts applies their results.

import { BASE_LEVEL, hasRule } from '../feature-rules.js'
import { type ReadonlyLog, stateIdOf } from '../log.js'
import { GroupMessage, type OpenMessage } from '../messages.js'
import { type ReplicaId, sameReplica } from '../replica-id.js'
import { areInOrder, sameFingerprint, sameLog, type Term } from '../term.js'
import type { OpeningLoss } from './losses.js'

export interface TermRequest {
  readonly term: Term
  /** The replicas that have reported the winner's log. */
  readonly holders: readonly ReplicaId[]
  readonly members: readonly ReplicaId[]
  /** Without it, the log continues as it is. */
  readonly newStateId?: NewStateId
}

/** The changes of voters or directories that no majority of the old ones has to commit, and that lose nothing. */
const RECONFIGURATIONS = ['takeover', 'new directories', 'moved voters'] as const

/** Outside the log's own entries, only a new state id may change its voters, or drop committed entries. */
export interface NewStateId {
  readonly cause: OpeningLoss | (typeof RECONFIGURATIONS)[number]
  readonly voters: readonly number[]
  readonly directoryIds: readonly ReplicaId[]
  readonly level: number
  /** The term then wins over all terms that the reporting replicas know of, on any ring. */
  readonly startsEra: boolean
}

export function openingOf(request: TermRequest, self: ReplicaId, log: ReadonlyLog): OpenMessage {
  const { term, holders, members, newStateId } = request
  const opening = { type: GroupMessage.OPEN, incarnation: self.incarnation, point: log.point, holders, members }
  if (newStateId === undefined) {
    const { stateId, features } = log
    return { ...opening, term, isNew: false, stateId, voters: [], directoryIds: [], level: features.level }
  }
  const { cause, voters, directoryIds, level, startsEra } = newStateId
  const isNew = cause === 'new state'
  return {
    ...opening,
    term: startsEra ? { ...term, era: term.era + 1 } : term,
    isNew,
    stateId: stateIdOf(self, term),
    voters,
    directoryIds,
    level,
    mayHaveLost: !isNew && !RECONFIGURATIONS.some(each => each === cause),
  }
}

/** The facts that a replica has when it reads the first OPEN of a round. */
export interface OpeningFacts {
  /** OPEN names this replica as a holder, or this replica has sent the OPEN of a new state. */
  readonly isHolder: boolean
  /** All nodes of the ring have received OPEN. */
  readonly isCertain: boolean
  /** If they may not have: OPEN is a takeover that no other member can compete with. */
  readonly isSafeTakeover: boolean
  /** False while the primary component keeps this node from storing a log of the sender's history. */
  readonly mayStore: boolean
}

/**
 * - `holder`: the replica follows the term.
 * - `late holder`: it follows too, but must tell the others.
 * - `behind`: it has the log that won, but needs a state transfer.
 * - `other log`: it has not.
 */
export type OpeningRole = 'holder' | 'late holder' | 'behind' | 'other log'

export function roleInTerm(
  message: OpenMessage,
  self: ReplicaId,
  { log, remembers }: { readonly log: ReadonlyLog; readonly remembers: boolean },
  { isHolder, isCertain, isSafeTakeover, mayStore }: OpeningFacts,
): OpeningRole {
  const isBeginning = changesStateId(message, log)
  const continuesLog = sameLog(log.point, message.point) && areInOrder([log.point.term, message.term])
  // A log that its replica does not remember continues only as the chosen leftover.
  const hasLog = message.isNew || (continuesLog && (remembers || (isBeginning && isHolder)))
  if (!hasLog) return 'other log'
  if (!mayStore) return 'behind'
  if (isHolder) {
    // Without this rule, non-voter 3 could follow a takeover that 1 itself ignores, because its ring is ending. The log
    // of 3 would win, and its only voter would not have it.
    // rule: interrupted-takeover-is-followed
    const isKnown = isCertain || isSafeTakeover
    // If only its creator learned of a new state, it would remember one that blocks the creation of the next.
    return /* rule: new-state-must-be-known */ isKnown || !isBeginning ? 'holder' : 'behind'
  }
  // A replica that has just joined may have missed an earlier OPEN of this round. For example, 1 opens a term and
  // commits commands. 2 was busy, and sends its own OPEN. If 3 starts with its old log and reads only that one, it
  // would follow the term without those commands.
  // rule: late-follower-was-member
  const wasMember = message.members.some(member => sameReplica(member, self))
  return isCertain && wasMember && admitsLateHolders(message) ? 'late holder' : 'behind'
}

export function changesStateId({ isNew, stateId }: OpenMessage, log: ReadonlyLog): boolean {
  return isNew || !sameFingerprint(stateId, log.stateId)
}

/** True if a member with the same log may follow without being named. After a possible loss, it may not. */
export function admitsLateHolders({ isNew, mayHaveLost, voters, level = BASE_LEVEL }: OpenMessage): boolean {
  // Without this rule, if the disk of 2 fills up and its process is busy for 0.1 s while 1 takes over, 2 would be
  // `waiting` until it has received the whole state.
  // rule: late-member-follows-takeover
  const isComplete = !isNew && !mayHaveLost && hasRule(level, 'lateMembers')
  return voters.length === 0 || isComplete
}
