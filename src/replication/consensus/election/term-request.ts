// Turns the choice of an election into the winner's request to the kernel. In: the choice, and the reports. Out:
// whether the log continues as it is or under a new state id, why, and with which voters, directories and feature
// level.

import type { ReplicaContext } from '../context.js'
import { BASE_LEVEL, hasRule } from '../feature-rules.js'
import type { NewStateId, TermRequest } from '../kernel/opening.js'
import type { ReplicaId } from '../replica-id.js'
import { assures, isBackup, remembers, type StatusReport } from '../status/report.js'
import {
  commonLevel,
  directoryIdsOf,
  durableDirectoryIds,
  hasOldLog,
  levelOfOldLog,
  lowestLevelOf,
  nodesWithoutDirectory,
} from '../upgrade.js'
import { blockingOf } from '../voters.js'
import type { Choice, ChoiceInput, NoChoice } from './input.js'

export type WinningChoice = Exclude<Choice, NoChoice>

export function termRequestOf(choice: WinningChoice, input: ChoiceInput, context: ReplicaContext): TermRequest {
  const { reports, recovery, term } = input
  const { log } = context.kernel
  const members = context.group.identify(log.members)
  const request = { term, members, holders: choice.kind === 'new' ? [] : choice.holders }
  const cause = causeOf(choice, input)
  if (cause === undefined) return request

  const isNew = choice.kind === 'new'
  const moved = choice.kind === 'log' && choice.best.log.hasMoved ? choice.best.log : undefined
  const voters = moved?.voters ?? votersOf(choice, members, input, context)
  const level = levelOf(cause, voters, input, context)
  const directoryIds = moved?.directoryIds ?? votingDirectoriesOf(choice, level, voters, input, context)
  // A replica that holds the old state may miss this OPEN, and must not block the new state.
  const givesUpState = choice.kind !== 'log' && reports.some(remembers)
  // An absent voter's durable state must not replace this one. For example, 1 creates a durable state, and exits before
  // that reaches another disk. C daemons report no marker, so 2 and 3 start in memory, and write. Without a new era,
  // the empty state of 1 would win when it returns.
  // rule: empty-directories-start-era
  const outranksAbsent = isNew && directoryIds.length === 0 && hasDirectoryMajority(voters, reports)
  // The logs that a recovery discards must lose against it wherever they reappear.
  // rule: forced-recovery-starts-era
  const startsEra = recovery !== undefined || givesUpState || outranksAbsent
  return { ...request, newStateId: { cause, voters, directoryIds, level, startsEra } }
}

function levelOf(
  cause: NewStateId['cause'],
  voters: readonly number[],
  input: ChoiceInput,
  context: ReplicaContext,
): number {
  const { group, kernel, options } = context
  const isNew = cause === 'new state'
  // The administrator wants this state to run, so a hold that was left from an upgrade must not stop it.
  const ignoresHolds = cause === 'restore' || cause === 'forced recovery'
  if (!isNew && hasOldLog(context)) return levelOfOldLog(context, ignoresHolds)
  // The version of an existing log rises only by an UPGRADE entry.
  const knowsLevels = (input.rules.isService || isNew) && input.reports.length === group.members.length
  const lowest = isNew ? lowestLevelOf(options.service) : kernel.log.features.level
  return Math.max(lowest, knowsLevels ? commonLevel(context, voters, input.reports, isNew) : BASE_LEVEL)
}

/** Undefined if the log continues as it is. */
function causeOf(choice: WinningChoice, { recovery }: ChoiceInput): NewStateId['cause'] | undefined {
  if (choice.kind === 'new') return 'new state'
  if (recovery === 'forced') return 'forced recovery'
  if (choice.kind === 'leftover') return isBackup(choice.best.log) ? 'restore' : 'leftover log'
  if (choice.loss !== undefined) return choice.loss
  if (recovery === 'takeover') return 'takeover'
  if (choice.replacesDirectories) return 'new directories'
  return choice.best.log.hasMoved ? 'moved voters' : undefined
}

function votersOf(
  choice: WinningChoice,
  members: readonly ReplicaId[],
  input: ChoiceInput,
  context: ReplicaContext,
): readonly number[] {
  const { voters, isDurable } = context.kernel.log
  if (input.recovery === undefined) return choice.kind === 'new' || voters.length === 0 ? input.voters : voters
  const present = [...new Set(members.map(({ nodeId }) => nodeId))]
  const isTakeover = input.recovery === 'takeover' && choice.kind !== 'new'
  const candidates = isTakeover ? takeoverVotersOf(choice.holders, present, input, context) : [present]
  // Clients on nodes without a directory must not end the durability of a service.
  const withoutDirectories =
    input.rules.isService && isDurable ? nodesWithoutDirectory(present, directoryIdsOf(input.reports)) : []
  const durable = candidates.map(nodes => nodes.filter(node => !withoutDirectories.includes(node)))
  return [...durable, ...candidates].find(nodes => nodes.length > 0) ?? present
}

/** The possible voters after a takeover, the best first. A non-voter may be the only holder after a merge. */
function takeoverVotersOf(
  holders: readonly ReplicaId[],
  present: readonly number[],
  input: ChoiceInput,
  context: ReplicaContext,
): readonly (readonly number[])[] {
  const holding = [...new Set(holders.map(({ nodeId }) => nodeId))]
  const among = (nodes: readonly number[], voters: readonly number[]): readonly number[] =>
    nodes.filter(node => voters.includes(node))
  // rule: takeover-prefers-voters
  const otherVoters = among(present, input.voters)
  return [
    votersBesideSickDisks(input.reports, context),
    among(holding, context.kernel.log.voters),
    among(holding, input.voters),
    otherVoters,
    holding,
  ]
}

/**
 * The voters that continue without those whose disk is sick; empty if there are none. They must be in sync, because
 * otherwise a sick disk may still record that its node continues alone.
 */
function votersBesideSickDisks(reports: readonly StatusReport[], { group, kernel }: ReplicaContext): readonly number[] {
  const { voters, features, isDurable } = kernel.log
  const healthy = voters.filter(node => !group.sickDisks.has(node))
  if (healthy.length === voters.length || !isDurable || !hasRule(features.level, 'sickDiskTakeover')) return []
  const inSync = directoryIdsOf(reports.filter(report => assures(report, 'isInSync')))
  // rule: takeover-omits-sick-disks
  return healthy.filter(node => inSync.some(({ nodeId }) => nodeId === node))
}

/** True if a majority of the voters has reported a directory, but not all of them. */
function hasDirectoryMajority(voters: readonly number[], reports: readonly StatusReport[]): boolean {
  const missing = nodesWithoutDirectory(voters, directoryIdsOf(reports)).length
  return missing > 0 && missing < blockingOf(voters)
}

/** Empty if the state will be in memory only. */
function votingDirectoriesOf(
  choice: WinningChoice,
  level: number,
  voters: readonly number[],
  { reports, rules }: ChoiceInput,
  { kernel, options }: ReplicaContext,
): readonly ReplicaId[] {
  if (!rules.isService) return options.directoryId === undefined ? [] : directoryIdsOf(reports)
  if (choice.kind === 'log' && choice.loss === 'forgotten commits' && !choice.replacesDirectories)
    return kernel.log.directoryIds
  return durableDirectoryIds(level, voters, reports)
}
