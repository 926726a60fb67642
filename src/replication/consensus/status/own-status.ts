// Builds the STATUS message of this replica. In: its kernel, its directory and its host. Out: the fields of codec.ts.

import type { OwnRequest, ReplicaContext } from '../context.js'
import type { MemberLevels } from '../group.js'
import { GroupMessage, type WireStatus } from '../messages.js'
import { NO_REPLICA } from '../replica-id.js'
import { compareLogs, type Term } from '../term.js'
import { reportedHoldOf, supportedLevelOf } from '../upgrade.js'
import { logFieldsOf } from './codec.js'

export function reportedLevels(context: ReplicaContext): MemberLevels {
  const supportedLevel = supportedLevelOf(context.options)
  return { supportedLevel, heldBack: supportedLevel - reportedHoldOf(context) }
}

export function ownStatus(
  context: ReplicaContext,
  ring: Term,
  inTerm: boolean,
  { asks = false, answered = 0, recovery }: OwnRequest,
): WireStatus {
  const { kernel, certainty, rules, options, journal, lineage, transferPhase, isQuorate } = context
  const { log, remembers, sawBeginning, seen, hasRestarted, isDamaged, unreadable } = kernel
  // Any voter may take over, so it is not enough that fewer than a majority have been away. For example, 1 takes over
  // in a partition, writes, and gets a new disk. If 2 were sure, it would continue without the write.
  // rule: takeover-ends-certainty
  const mayBeOvertaken = rules.allowsTakeover && log.isDurable && !certainty.copies.areAccountedFor
  // The directory of an outvoted replica counts as a damaged one: it votes only for a log that has all its entries.
  // Otherwise, if 1 and 3 have acknowledged a command and 1 is down, 2 and 3 would continue without it.
  const isWithheld = kernel.isOutvoted && log.isDurable
  // rule: outvoted-log-bounds-election
  const bound = isWithheld && compareLogs(log.point, unreadable ?? log.point) >= 0 ? log.point : unreadable
  const marker = options.service?.hosts?.local
  return {
    type: GroupMessage.STATUS,
    incarnation: options.self.incarnation,
    term: ring,
    remembers,
    sawBeginning,
    hasRestarted,
    isDamaged: isDamaged || /* rule: outvoted-state-is-last-resort */ isWithheld,
    sure: remembers && certainty.isSureOf(kernel) && !mayBeOvertaken,
    // This waits until the ring has been checked for quorum and for pauses. Otherwise, after 2 and 3 were paused, 2
    // could notice its own pause, and still open a term on the report of 3.
    isInSync: certainty.isInSync && /* rule: report-sync-after-check */ isQuorate,
    seen,
    hasUnreadState: marker?.hasUnreadState ?? false,
    wasDurable: marker?.wasDurable ?? false,
    directoryId: options.directoryId ?? NO_REPLICA,
    promised: journal.promised,
    ...reportedLevels(context),
    ...logFieldsOf(log, bound),
    // A node without a primary component knows no defeated histories, but prefers a log that is in use.
    ...(lineage.isDefeated && { isUnused: true }),
    inTerm,
    hasTransfer: transferPhase === 'receiving' || transferPhase === 'catching up',
    asks,
    answered,
    forcesRecovery: recovery !== undefined,
    isTakeover: recovery === 'takeover',
    isGuarded: recovery === 'guarded',
  }
}
