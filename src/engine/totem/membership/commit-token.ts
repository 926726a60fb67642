// The commit token: the representative proposes a ring with it, and every member adds its entry (spec: totem 4.4).
// These functions fill it and check it; ../single-ring.ts decides when.

import {
  type CommitToken,
  createCommitEntry,
  type Processor,
  type RingId,
  sameRingId,
  type WireGeneration,
} from '../../../base/wire/generation.js'
import { runIdOfEntry, setRunIdOfEntry } from '../../../base/wire/run-id.js'
import { seqLess } from '../sequence.js'

/** Initialises `token` to propose a ring of `members` (in ring order) with the sequence number `ringSeq`. */
export function proposeRing(token: CommitToken, members: Processor[], rep: number, ringSeq: number): void {
  token.members = members
  token.entries = members.map(createCommitEntry)
  token.ring.rep = rep
  token.ring.seq = ringSeq
  token.tokenSeq = 0
  token.retransFlag = 0
  token.partReaders = 0
  token.memberIndex = 0
  token.targetNodeId = 0
}

/** Whether the token proposes exactly the agreed members, and `self` is the next to fill in its entry. */
export function isAgreedProposal(
  token: CommitToken,
  agreed: readonly Processor[],
  self: Processor,
  wire: WireGeneration,
): boolean {
  if (token.members[token.memberIndex] !== self) return false
  if (wire.processorOf(token.ring.rep) !== token.members[0]) return false
  if (agreed.length !== token.members.length || new Set(token.members).size !== agreed.length) return false
  for (const member of agreed) if (!token.members.includes(member)) return false
  return true
}

/**
 * Whether all members have filled in the token, and the entry of `self` names its run and its current old ring. The
 * entry could be from before a restart: a node with a damaged disk forgets its ring sequence number, and may receive
 * its own old token.
 */
export function isComplete(
  token: CommitToken,
  members: readonly Processor[],
  self: Processor,
  oldRing: RingId,
  runId: number | undefined,
): boolean {
  if (token.memberIndex !== token.members.length || token.members.length !== members.length) return false
  for (let i = 0; i < token.members.length; i++) if (token.members[i] !== members[i]) return false
  const own = token.entries[token.members.indexOf(self)]
  if (own === undefined || !sameRingId(own.ring, oldRing)) return false
  // rule: own-entry-names-own-run
  return runIdOfEntry(own) === runId
}

/**
 * Fills this processor's entry. Clears the "received all" flag in every entry of the same old ring whose aru is below
 * the highest one (spec: totem 4.4.3 step 2). Returns this processor's flag.
 */
export function fillCommitEntry(
  token: CommitToken,
  oldRing: RingId,
  oldAru: number,
  oldHigh: number,
  highDelivered: number,
  runId: number | undefined,
): boolean {
  const { memberIndex } = token
  const own = token.entries[memberIndex] ?? createCommitEntry()
  token.entries[memberIndex] = own
  own.ring.rep = oldRing.rep
  own.ring.seq = oldRing.seq
  own.aru = oldAru
  if (runId === undefined) own.highDelivered = highDelivered
  else setRunIdOfEntry(own, runId)
  own.receivedFlag = oldAru === oldHigh ? 1 : 0
  let highest = oldAru
  for (let i = 0; i <= memberIndex; i++) {
    const entry = token.entries[i]
    if (entry && sameRingId(entry.ring, oldRing) && seqLess(highest, entry.aru)) highest = entry.aru
  }
  for (let i = 0; i <= memberIndex; i++) {
    const entry = token.entries[i]
    if (entry && sameRingId(entry.ring, oldRing) && seqLess(entry.aru, highest)) entry.receivedFlag = 0
  }
  return own.receivedFlag === 1
}
