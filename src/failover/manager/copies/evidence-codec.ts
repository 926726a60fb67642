// Translates between the evidence in memory, which has codes and unions, and that in commands and snapshots, which has
// the sentences and flags of version 0.3.0. Snapshots have codes only from feature level 7 on. In memory nothing
// depends on that, so a replica that has loaded a snapshot equals one that has replayed the log.

import { evidenceCodeOf } from '../../../base/wire/released-sentences.js'
import { hasRule } from '../../../replication/consensus/feature-rules.js'
import type { AmfState, CleanupDoubt, Observation } from '../state.js'

/** An observation in the command of an agent. */
export interface ReportedObservation extends Pick<Observation, 'state' | 'evidence' | 'certainty'> {
  readonly isStuck?: true
  readonly hasStopFailed?: boolean
}

/** The cause of a failed cleanup in an `answer` command. */
export interface ReportedDoubt {
  /** Read from feature level 7 on. */
  readonly doubt?: CleanupDoubt | undefined
  /** A stop and then the monitor have failed. */
  readonly isInconclusive?: boolean
  /** No start has succeeded since the component was last stopped. */
  readonly hasNotRun?: boolean
}

type Entry = readonly [key: string, value: unknown]

/** Each flag, with the field and the value that it stands for. */
const FLAGS: readonly (readonly [flag: string, ...Entry])[] = [
  ['hasStopFailed', 'stop', 'failed'],
  ['isStuck', 'stop', 'stuck'],
  ['isUnconfirmed', 'stop', 'unconfirmed'],
  ['hasNotRun', 'doubt', 'never_up'],
]

export function encodeObservation(observation: Observation): ReportedObservation {
  return withFlags(observation)
}

/** Ignores a code, as replicas of version 0.3.0 do. For a failed cleanup, see `reportsFailedCleanup`. */
export function decodeObservation(
  { state, evidence, hasStopFailed, certainty }: ReportedObservation,
  level: number,
): Observation {
  const suspicion = certainty && hasRule(level, 'reportedCertainty') && { certainty }
  return withCode({ state, evidence, ...(hasStopFailed && { stop: 'failed' }), ...suspicion })
}

export function reportsFailedCleanup(reported: ReportedObservation | undefined): boolean {
  return reported?.isStuck === true
}

export function encodeDoubt(doubt: CleanupDoubt | undefined): ReportedDoubt {
  if (doubt === 'never_up') return { doubt, isInconclusive: true, hasNotRun: true }
  return doubt === 'inconclusive' ? { doubt, isInconclusive: true } : { doubt }
}

export function decodeDoubt({ doubt, isInconclusive, hasNotRun }: ReportedDoubt): CleanupDoubt | undefined {
  return doubt ?? (hasNotRun ? 'never_up' : isInconclusive ? 'inconclusive' : undefined)
}

/** The state as a snapshot of this level stores it. The sentences remain, because they are the evidence. */
export function withStoredEvidence(state: AmfState, level: number): AmfState {
  const storesCodes = hasRule(level, 'reasonCodes')
  // The code comes last, so that the bytes do not depend on how the observation came about.
  return convert(state, withFlags, ({ code, ...rest }) =>
    storesCodes && code !== undefined ? { ...rest, code } : rest,
  )
}

/** Takes the state from a snapshot of any level. */
export function withRestoredEvidence(state: AmfState): AmfState {
  return convert(state, withoutFlags, withCode)
}

function withCode(observation: Observation): Observation {
  const code = observation.code ?? evidenceCodeOf(observation.evidence)
  return code === undefined ? observation : { ...observation, code }
}

function withFlags<Data extends object>(data: Data): Data {
  return mapEntries(data, entry => {
    const flag = FLAGS.find(([, key, value]) => key === entry[0] && value === entry[1])?.[0]
    return flag === undefined ? entry : [flag, true]
  })
}

function withoutFlags<Data extends object>(data: Data): Data {
  return mapEntries(data, entry => {
    const found = FLAGS.find(([flag]) => flag === entry[0])
    return found === undefined ? entry : [found[1], found[2]]
  })
}

/** Keeps the order of the fields, and so the bytes of a snapshot. */
function mapEntries<Data extends object>(data: Data, map: (entry: Entry) => Entry): Data {
  return Object.fromEntries(Object.entries(data).map(map)) as Data
}

function convert(state: AmfState, flags: typeof withFlags, code: (observation: Observation) => Observation): AmfState {
  if (state.observations === undefined) return state
  return {
    ...state,
    components: new Map(Array.from(state.components, ([dn, each]) => [dn, flags(each)])),
    observations: new Map(Array.from(state.observations, ([dn, each]) => [dn, flags(code(each))])),
  }
}
