// Translates between the evidence in memory, which has codes, and that in commands and snapshots. Agents report only
// sentences, and so do snapshots below feature level 7. In memory a code does not depend on the level, so a replica
// that has loaded a snapshot equals one that has replayed the log.

import { evidenceCodeOf } from '../../../../base/wire/released-sentences.js'
import { hasRule } from '../../../replication/consensus/feature-rules.js'
import type { AmfState, Observation } from '../state.js'

/** Ignores a code in the observation, as replicas of version 0.3.0 do. */
export function translateEvidence({ code: _, ...observation }: Observation): Observation {
  const code = evidenceCodeOf(observation.evidence)
  return code === undefined ? observation : { ...observation, code }
}

/** The state as a snapshot of this level stores it. The sentences remain, because older clients compare them. */
export function withStoredEvidence(state: AmfState, level: number): AmfState {
  const storesCodes = hasRule(level, 'reasonCodes')
  // The code comes last, so that the bytes do not depend on how the observation came about.
  return mapObservations(state, ({ code, ...rest }) => (storesCodes && code !== undefined ? { ...rest, code } : rest))
}

/** Takes the state from a snapshot of any level. */
export function withRestoredEvidence(state: AmfState): AmfState {
  return mapObservations(state, each => (each.code === undefined ? translateEvidence(each) : each))
}

function mapObservations(state: AmfState, convert: (observation: Observation) => Observation): AmfState {
  if (state.observations === undefined) return state
  return { ...state, observations: new Map(Array.from(state.observations, ([dn, each]) => [dn, convert(each)])) }
}
