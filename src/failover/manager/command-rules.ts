// The rule that each newer command, or field of a command, needs. In: a command and the feature level. Out: the command
// as a replica of an older release reads it.

import { type FeatureRule, hasRule } from '../../replication/consensus/feature-rules.js'
import type { AmfCommand } from './manager.js'
import type { JoinRequest } from './node-agents.js'
import { unknownAmfCommand } from './perform.js'

const COMMAND_RULES = new Map<AmfCommand['do'], FeatureRule>([
  ['fence', 'nodeFencing'],
  ['fenced', 'nodeFencing'],
  ['confirm-down', 'nodeFencing'],
  ['absent', 'absentAgents'],
  ['fitness', 'unitFitness'],
  ['fence-tested', 'fenceTests'],
  ['maintenance', 'maintenanceMode'],
  ['maintained', 'maintenanceMode'],
  ['copies', 'possibleCopies'],
  ['strays', 'possibleCopies'],
  ['file', 'modelCopies'],
  ['resolved', 'monitorNames'],
  ['swap', 'swapTargets'],
  ['idle', 'runStates'],
  ['try-monitor', 'monitorTrials'],
  ['monitor-tried', 'monitorTrials'],
  ['stop-notice', 'earlyRelease'],
  ['try-programs', 'programTrials'],
  ['programs-tried', 'programTrials'],
])

const FIELD_RULES = new Map<
  keyof JoinRequest | 'lookups' | 'lacksModel' | keyof Extract<AmfCommand, { do: 'answer' }>,
  FeatureRule
>([
  ['leaseMs', 'absentAgents'],
  ['renewsInMemory', 'absentAgents'],
  ['takeover', 'hostFacts'],
  ['recordPath', 'hostFacts'],
  ['host', 'hostFacts'],
  ['isDiskFull', 'hostFacts'],
  ['lookups', 'monitorNames'],
  ['held', 'maintenanceMode'],
  ['copies', 'possibleCopies'],
  ['probed', 'possibleCopies'],
  ['isInconclusive', 'runStates'],
  ['otherVoters', 'runStates'],
  ['hasNotRun', 'runStates'],
  ['isKillDue', 'reasonCodes'],
  ['doubt', 'doubtRetries'],
  ['isLaunched', 'doubtRetries'],
  ['tracking', 'reportedCertainty'],
  ['unitWaits', 'earlyRelease'],
  ['stopHash', 'earlyRelease'],
  ['triesPrograms', 'programTrials'],
  ['needsCopy', 'requiredCopies'],
  ['unprobed', 'requiredCopies'],
  ['lacksModel', 'requiredCopies'],
  ['others', 'batchedAnswers'],
])

/** Throws if the level lacks the command, and deletes the fields that it lacks. */
export function restrictToLevel(command: AmfCommand, level: number): void {
  const needed = COMMAND_RULES.get(command.do)
  if (needed !== undefined && !hasRule(level, needed)) throw unknownAmfCommand(command)
  for (const [field, rule] of FIELD_RULES) if (!hasRule(level, rule)) Reflect.deleteProperty(command, field)
}
