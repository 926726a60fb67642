// Decides an election in which a restored backup meets a state of the cluster from before the restore. In: the choice
// among the remembered logs. Out: that choice, the backup, or a wait for the operator. A restore on one node by mistake
// must not roll back the others, so a backup replaces only unused states.

import { isDurableLog, mayHaveWrites, remembers } from '../status/report.js'
import { chooseWithoutMemory } from './founding.js'
import { type Choice, type ChoiceInput, reportingNodes, votersWithout, waitOn } from './input.js'

export function unlessRestored(choice: Choice, input: ChoiceInput): Choice {
  const { reports, voters, configured } = input
  const isRecovery = input.recovery !== undefined
  const restoredAt = Math.max(0, ...reports.map(({ log }) => log.restoredAt))
  const old = reports.filter(report => remembers(report) && report.log.restoredAt < restoredAt)
  if (old.length === 0) return choice
  // The other voters may have created an unused state since the restore. With a nodelist, that one cannot be durable,
  // because that needs every voter. So a durable state belongs to the old cluster, and counts as used. Otherwise, if 3
  // is restored while 1 and 2 use only maps, the jobs of the backup would appear in their queues.
  const used = old.filter(
    ({ log }) =>
      mayHaveWrites(log) || /* rule: backup-spares-durable-state */ (isDurableLog(log) && configured.length > 0),
  )
  const isReplaced = used.length === 0 && votersWithout(voters, reports).length === 0
  const mayContinue = choice.kind === 'none' ? choice.blockingReason.kind === 'answers' : !isRecovery
  if (mayContinue && !isReplaced) return choice
  const oldVoters = reportingNodes(used).filter(node => voters.includes(node))
  if (oldVoters.length > 0 && !isRecovery) return waitOn('restored', oldVoters)
  return chooseWithoutMemory({ ...input, reports: reports.filter(report => !used.includes(report)) })
}
