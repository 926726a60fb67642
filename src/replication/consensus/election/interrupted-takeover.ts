// Decides whether a holder follows a takeover whose OPEN arrives while the ring ends. In: that OPEN and the reports of
// its election. Another holder may have had a safe delivery and follows it, or may never receive it.
//
// Missing the OPEN is harmless only for a member that cannot be in sync. Any other member could take over as well, and
// two logs would then record that their node continues alone. For example, 1 takes over from the sick disk of 2. 2
// misses that, recovers, takes over, writes and dies. 1 would continue without that write.

import type { ReplicaContext } from '../context.js'
import { hasRule } from '../feature-rules.js'
import type { OpenMessage } from '../messages.js'
import { compareAddresses, type ReplicaAddress } from '../replica-id.js'
import { isVoter, type StatusReport } from '../status/report.js'

export function followsInterruptedTakeover(
  { group, kernel: { log }, rules, survivors }: ReplicaContext,
  { isNew, mayHaveLost, voters, holders }: OpenMessage,
  reports: readonly StatusReport[],
): boolean {
  if (!rules.allowsTakeover || !hasRule(log.features.level, 'interruptedTakeovers') || isNew || mayHaveLost)
    return false
  const voter = holders.find(({ nodeId }) => voters.includes(nodeId))?.nodeId
  // A takeover with one holder is simply repeated.
  if (voter === undefined || voters.length > 1 || holders.length === 1) return false
  // A non-voter must not be left with a takeover that the voter has missed.
  if (!survivors?.includes(voter)) return false
  const mayBeInSync = (member: ReplicaAddress): boolean => {
    if (holders.some(holder => compareAddresses(holder, member) === 0)) return log.voters.includes(member.nodeId)
    const report = reports.find(({ replica }) => compareAddresses(replica, member) === 0)
    return report === undefined || isVoter(report)
  }
  // rule: interrupted-takeover-has-no-rival
  return !group.members.some(member => member.nodeId !== voter && mayBeInSync(member))
}
