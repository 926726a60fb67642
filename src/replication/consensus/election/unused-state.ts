// Decides whether an election that only a forced recovery can end concerns a state without data. In: the input of the
// election, and its reason for blocking. Out: a verdict for readiness checks. It never lets a term open: the lost
// directories may have had writes that no remaining replica has seen.

import { isBackup, mayHaveWrites, type StatusReport, standsAs } from '../status/report.js'
import { type BlockingReason, type ChoiceInput, votersWithout } from './input.js'

export function needsRecoveryWithoutData(reason: BlockingReason, input: ChoiceInput): boolean {
  const { reports, silent, busy, excluded } = input
  // An application runs only the replicas that it needs.
  if (reason.kind !== 'memory' || !input.rules.isService) return false
  const voters = [...input.voters, ...reports.flatMap(({ log }) => log.voters)]
  // Suppose that 1 and 2 commit the first write, and 2 then gets a new disk while 1 is down. Only 1 knows of the data.
  const isComplete = votersWithout(voters, reports).length + silent.length + busy.length + excluded.length === 0
  return (
    /* rule: unused-needs-all-reports */ isComplete && /* rule: unused-needs-no-data */ !reports.some(mayKnowOfData)
  )
}

function mayKnowOfData(report: StatusReport): boolean {
  const { log, marker } = report
  return mayHaveWrites(log) || isBackup(log) || marker.hasUnreadState || standsAs(report, 'damaged')
}
