// Keeps an application's replicas that disagree about `fsync` out of one state. In: the status reports, and the choice
// of the election. Out: the durability that the replicas need, and the choice with the waits that this adds. A replica
// that does not fit closes before it has written anything. The services move to disk by themselves (../upgrade.ts).

import type { ConsensusOptions } from '../context.js'
import { keepsState } from '../replica-id.js'
import { hasDirectory, isBackup, isDurableLog, type StatusReport, standsAs } from '../status/report.js'
import { type Choice, type ChoiceInput, reportingNodes, votersWithout, waitOn, withBestLog } from './input.js'

export interface DurabilityConflict {
  readonly isDurable: boolean
  /** The replicas that must close. */
  readonly misfits: readonly StatusReport[]
}

export function durabilityConflict(
  choice: Choice,
  input: ChoiceInput,
  options: ConsensusOptions,
): DurabilityConflict | undefined {
  const { reports, rules, recovery, silent, isOverdue } = input
  if (rules.isService || recovery !== undefined || (silent.length > 0 && !isOverdue)) return undefined
  // They may all have changed the option together.
  if (reports.every(hasDirectory) || !reports.some(hasDirectory)) return undefined
  const isDurable = neededDurability(choice, reports, options)
  if (isDurable === undefined) return undefined
  return { isDurable, misfits: reports.filter(report => hasDirectory(report) !== isDurable && !isRunning(report)) }
}

function isRunning(report: StatusReport): boolean {
  return standsAs(report, 'continuous')
}

function neededDurability(
  choice: Choice,
  reports: readonly StatusReport[],
  options: ConsensusOptions,
): boolean | undefined {
  // Without this rule, if 3 started with a durable directory beside the state in memory of 1 and 2, all would wait.
  // rule: running-state-decides-durability
  const running = withBestLog(reports.filter(isRunning))
  const stored = choice.kind === 'log' ? choice.best : withBestLog(reports.filter(({ log }) => log.point.length > 0))
  const best = running ?? stored
  if (best !== undefined) return isBackup(best.log) ? hasDirectory(best) : isDurableLog(best.log)
  if (choice.kind !== 'new') return undefined
  // rule: witness-prevents-durable-state
  if (hasEarlyWitness(reports, options)) return false
  return 2 * reports.filter(hasDirectory).length >= reports.length
}

/** False if the witness has joined after a replica with `fsync`, as far as this member knows. */
function hasEarlyWitness(reports: readonly StatusReport[], { self, joinOrderOf }: ConsensusOptions): boolean {
  if (keepsState(self)) return reports.some(({ replica }) => !keepsState(replica) && joinOrderOf?.(replica) !== 'later')
  return !reports.some(report => hasDirectory(report) && joinOrderOf?.(report.replica) === 'earlier')
}

/** Lets no state start beside a replica that does not fit, or change its durability without all voters. */
export function unlessDurabilityDiffers(
  choice: Choice,
  conflict: DurabilityConflict | undefined,
  { reports, rules, recovery }: ChoiceInput,
): Choice {
  if (choice.kind === 'none' || choice.kind === 'log' || rules.isService || recovery !== undefined) return choice
  // If 1 started a backup beside 2 and 3, which are in memory, that state would lack a majority of directories.
  // rule: misfit-blocks-start
  if (conflict?.misfits.length) return waitOn('answers', reportingNodes(conflict.misfits))
  const { log } = choice.best
  if (choice.kind === 'new' || isBackup(log) || hasDirectory(choice.best) === isDurableLog(log)) return choice
  // Files without fsync may lack the last commands, so 1 and 2 must not become durable without the log of 3. In the
  // other direction, 3 would keep a durable log, which would outrank the later one of 1 and 2 if they changed back.
  // rule: durability-changes-with-all-voters
  const absent = votersWithout(log.voters, reports)
  return absent.length > 0 ? waitOn('unread', absent) : choice
}
